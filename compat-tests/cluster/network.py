"""A host for each node of a cluster, and cuts between them: network namespaces on one bridge.

enter() starts the program again in namespaces of its own (network, mounts, processes): every host, rule and process that a test
makes is gone when the program ends, however it ends, and nothing of it can be seen from outside. Clients live with the program, on the
bridge; cuts are between nodes. A cut drops packets in one direction, at the receiver.
"""
import contextlib
import os
import subprocess
import sys

INSIDE = "KASK_CLUSTER_TEST_NETWORK"
NAMESPACES = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]


def run(*words):
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode != 0:
        raise RuntimeError("%s: %s" % (" ".join(words), done.stdout.strip()))


def enter():
    """Returns None in the program that runs in namespaces of its own, or why there are none here."""
    if os.environ.get(INSIDE):
        return None
    own = ["unshare", *([] if os.getuid() == 0 else ["--map-root-user"]), *NAMESPACES]
    try:
        # A first host, a rule: whatever is missing shows here.
        run(*own, sys.executable, os.path.abspath(__file__))
    except (OSError, RuntimeError) as problem:
        return str(problem).splitlines()[-1]
    sys.stdout.flush()
    os.execvpe(own[0], [*own, sys.executable, *sys.argv], {**os.environ, INSIDE: "1"})


class Network:
    """Hosts 1 to `count`; those that an earlier one made are used again."""

    hosts = set()

    def __init__(self, count):
        self.count = count
        if not self.hosts:
            os.makedirs("/run/netns", exist_ok=True)
            run("mount", "-t", "tmpfs", "tmpfs", "/run/netns")
            run("ip", "link", "set", "lo", "up")
            run("ip", "link", "add", "cluster", "address", "02:00:00:00:77:fe", "type", "bridge")  # whichever ports it has
            run("ip", "address", "add", "10.77.0.254/24", "dev", "cluster")
            run("ip", "link", "set", "cluster", "up")
        for i in range(1, count + 1):
            if i not in self.hosts:
                self._host(i)
                self.hosts.add(i)

    def _host(self, i):
        name = "n%d" % i
        run("ip", "netns", "add", name)
        run("ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name)
        run("ip", "link", "set", name, "master", "cluster", "up")
        run("ip", "-n", name, "address", "add", self.host(i) + "/24", "dev", "eth0")
        run("ip", "-n", name, "link", "set", "eth0", "up")
        run("ip", "-n", name, "link", "set", "lo", "up")
        run(*self.prefix(i), "nft", "add table inet cuts; add chain inet cuts input { type filter hook input priority 0; }")

    @staticmethod
    def host(i):
        return "10.77.0.%d" % i

    @staticmethod
    def prefix(i):
        """Words before a command that runs on host i."""
        return ["nsenter", "--net=/run/netns/n%d" % i]

    def cut(self, sender, receiver):
        """Nothing that `sender` sends arrives at `receiver`; the other way is open."""
        run(*self.prefix(receiver), "nft", "add rule inet cuts input ip saddr %s drop" % self.host(sender))

    def refuse(self, sender, receiver):
        """As a firewall that rejects: the sender takes the other for dead at once, who hears nothing of it."""
        run(*self.prefix(receiver), "nft", "add rule inet cuts input ip saddr %s meta l4proto tcp reject with tcp reset" % self.host(sender))

    def part(self, a, b):
        """Both ways."""
        self.cut(a, b)
        self.cut(b, a)

    @staticmethod
    @contextlib.contextmanager
    def far_away(i):
        """A bad line lies between host i and everybody else, clients too."""
        program = os.path.join(os.path.dirname(os.path.abspath(__file__)), "bad_line.py")
        with subprocess.Popen([sys.executable, program, "here", "there"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as line:
            assert line.stdout.readline(), "skipped, because there are no tap devices"
            run("ip", "link", "add", "far", "up", "type", "bridge")
            try:
                for device, bridge in (("here", "cluster"), ("there", "far"), ("n%d" % i, "far")):
                    run("ip", "link", "set", device, "master", bridge, "up")
                yield
            finally:
                run("ip", "link", "set", "n%d" % i, "master", "cluster")
                run("ip", "link", "delete", "far")

    def heal(self):
        for i in range(1, self.count + 1):
            run(*self.prefix(i), "nft", "flush chain inet cuts input")


if __name__ == "__main__":
    Network(2).part(1, 2)
