"""For scenarios that slow single nodes: a network namespace for each, and a library that delays its syncs."""

import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

# The pause between the polls of a condition.
POLL_S = 0.3
SHIM = r"""
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
/* The size of the file $SYNC_DELAY is the delay in milliseconds. Truncating it releases the syncs that wait. */
static void delay(void) {
    struct stat file;
    for (long ms = 0; !stat(getenv("SYNC_DELAY"), &file) && ms < file.st_size; ms += 10) usleep(10000);
}
int fsync(int fd) { delay(); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { delay(); return syscall(SYS_fdatasync, fd); }
int msync(void *address, size_t length, int flags) { delay(); return syscall(SYS_msync, address, length, flags); }
"""


class Failure(RuntimeError):
    """A row cannot continue."""


def shell(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


@contextmanager
def applied(script: str, undo: str) -> Iterator[None]:
    shell(script)
    try:
        yield
    finally:
        shell(undo)


def compile_shim(scratch: Path) -> None:
    subprocess.run(f"cc -shared -fPIC -x c -o {scratch}/shim.so -".split(), input=SHIM, text=True, check=True)


def create_network(scratch: Path, hosts: dict[int, str], cleanup: ExitStack) -> None:
    """This namespace holds the clients and routes between the nodes, so a `blackhole` rule drops packets silently."""
    shell("cd /proc/sys/net/ipv4; echo 1 >ip_forward; echo 0 >conf/all/rp_filter; echo 0 >conf/default/rp_filter")
    for node, host in hosts.items():
        namespace, router = scratch / f"net-{node}", f"10.99.{node}.1"
        cleanup.enter_context(applied(f"touch {namespace}; unshare --net={namespace} true", f"umount {namespace}"))
        shell(f"""ip link add name node{node} type veth peer name eth0 netns {namespace}
            ip address add {router}/24 dev node{node}; ip link set node{node} up
            nsenter --net={namespace} sh -ec 'ip link set lo up; ip link set eth0 up
                ip address add {host}/24 dev eth0; ip route add default via {router}'""")


def wrapper(scratch: Path, node: int, delay_file: Path) -> list[str]:
    """Runs a node in its namespace, with syncs that `delay_file` delays."""
    return [
        "nsenter",
        f"--net={scratch}/net-{node}",
        "env",
        f"LD_PRELOAD={scratch}/shim.so",
        f"SYNC_DELAY={delay_file}",
    ]
