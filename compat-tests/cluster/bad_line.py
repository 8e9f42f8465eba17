"""A line between two tap devices that is slow and loses frames: what `tc netem` does, which not every kernel has.

usage: bad_line.py TAP TAP      makes both, prints `ready`, and runs until its stdin ends
"""
import fcntl
import heapq
import os
import random
import select
import struct
import sys
import time

TUNSETIFF, IFF_TAP_NO_PI = 0x400454CA, 0x1002
DELAY_SECONDS = (0.02, 0.06)  # each way; frames overtake each other
LOST, DOUBLED = 0.05, 0.01


def tap(name):
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP_NO_PI))
    return device


def main():
    a, b = tap(sys.argv[1]), tap(sys.argv[2])
    print("ready", flush=True)
    under_way = []
    while True:
        wait = max(0, under_way[0][0] - time.monotonic()) if under_way else None
        for end in select.select([a, b, sys.stdin], [], [], wait)[0]:
            if end is sys.stdin:
                return
            frame, luck = os.read(end, 1 << 16), random.random()
            for _ in range(0 if luck < LOST else 2 if luck < LOST + DOUBLED else 1):
                heapq.heappush(under_way, (time.monotonic() + random.uniform(*DELAY_SECONDS), b if end == a else a, frame))
        while under_way and under_way[0][0] <= time.monotonic():
            try:
                os.write(*heapq.heappop(under_way)[1:])
            except OSError:
                pass  # that end is not up yet


if __name__ == "__main__":
    main()
