"""What a node's machine has beside its network: a disk that fills up, fails and loses its power, and a clock that jumps.

A disk is an ext4 on a loop device, whose blocks lie in memory. Nothing is pretended to the node: errors come from the kernel, and pages
that never reached the device are gone. Needs root, within network.enter(): mounts and devices end with the program.
"""
import contextlib
import fcntl
import glob
import mmap
import os
import struct
import uuid

from network import run

DISK_BYTES = 512 << 20
EXT4_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587D, 2
FAKETIME = "/usr/lib/*/faketime/libfaketimeMT.so.1"


def lacking():
    """Why there can be no machines here, or None."""
    if not os.access("/dev/loop-control", os.W_OK):
        return "loop devices need root"
    return None if glob.glob(FAKETIME) else "libfaketime is not installed"


class Machine:
    """Of a node (harness.broker) that has not been started yet; its data directory is empty afterwards."""

    def __init__(self, node):
        self.data = node.data
        self.memory = os.path.join("/run/netns", "disk-" + uuid.uuid4().hex)
        self.image = os.path.join(self.memory, "image")
        self.clock, self.boot_id = (os.path.join(node.directory, name) for name in ("clock", "boot_id"))
        for directory in (self.memory, self.data):
            os.makedirs(directory, exist_ok=True)
        run("mount", "-t", "tmpfs", "-o", "size=%d" % DISK_BYTES, "tmpfs", self.memory)
        run("mkfs.ext4", "-q", "-b", "4096", "-m", "0", self.image, "%dk" % (DISK_BYTES >> 10))
        self._mount()
        self._boot()
        self.set_clock(0)
        node.prefix += ["unshare", "--mount", "--propagation", "unchanged", "sh", "-c",
                        'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"', self.boot_id,
                        "env", "LD_PRELOAD=" + glob.glob(FAKETIME)[0], "FAKETIME_TIMESTAMP_FILE=" + self.clock, "FAKETIME_CACHE_DURATION=1",
                        "FAKETIME_DONT_FAKE_MONOTONIC=1", "FAKETIME_FORCE_MONOTONIC_FIX=0", "NO_FAKE_STAT=1"]

    @staticmethod
    def prepare(directory):
        """Before the first machine below it: a disk that is unmounted is so for every node, though each has mounts of its own."""
        run("mount", "--bind", directory, directory)
        run("mount", "--make-shared", directory)

    def _mount(self):
        run("mount", "-o", "loop", self.image, self.data)
        run("rm", "-rf", os.path.join(self.data, "lost+found"))

    def _boot(self):
        with open(self.boot_id, "w") as out:
            out.write("%s\n" % uuid.uuid4())

    def set_clock(self, ahead_seconds):
        """The time of day, within a second or two."""
        with open(self.clock + ".new", "w") as out:
            out.write("%+d\n" % ahead_seconds)
        os.replace(self.clock + ".new", self.clock)

    @contextlib.contextmanager
    def full(self):
        """Somebody else takes all the room there is."""
        filler = os.open(self.data, os.O_TMPFILE | os.O_WRONLY)
        try:
            for step in (1 << 24, 1 << 18, 1 << 12):
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(filler, os.fstat(filler).st_size, step)
            yield
        finally:
            os.close(filler)

    def fail(self):
        """The device takes no block that is not in use: writes go to the page cache as ever, and fsync answers with an error."""
        run("fstrim", self.data)
        run("sh", "-c", 'head -c %d /dev/zero >"$0" 2>/dev/null; true' % DISK_BYTES, self.image + ".filler")

    def cut_power(self):
        """Nothing reaches the device any more, and the next start is on another boot."""
        directory = os.open(self.data, os.O_RDONLY)
        fcntl.ioctl(directory, EXT4_IOC_SHUTDOWN, struct.pack("I", NOLOGFLUSH))
        os.close(directory)
        self._boot()

    def mend(self):
        """After either, with the node down: the disk is checked and mounted again, and has what had reached it."""
        run("umount", self.data)
        run("rm", "-f", self.image + ".filler")
        run("sh", "-c", 'e2fsck -y "$0"; test $? -lt 4', self.image)
        self._mount()


def first_page(path, flip_at=None):
    """Past the page cache: what another program brings into it, kask takes for what it had there (docs/storage-faults.md)."""
    with open(os.open(path, os.O_RDWR | os.O_DIRECT), "r+b", buffering=0) as f, mmap.mmap(-1, mmap.PAGESIZE) as page:
        assert os.preadv(f.fileno(), [page], 0) == mmap.PAGESIZE
        was = page[:]
        if flip_at is not None:
            page[flip_at] ^= 16
            os.pwrite(f.fileno(), page, 0)
        return was


def flip(path, at):
    """A bit of the first page, on the disk and not in memory. -> a function that says whether the page is as before."""
    was = first_page(path, at)
    return lambda: first_page(path) == was
