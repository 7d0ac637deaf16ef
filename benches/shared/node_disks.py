"""The disks of a cluster's nodes, and their counters. benches/README.md describes the kinds."""

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from threading import Event
from typing import NamedTuple

from launcher import MEMORY, cpu_seconds
from runner import dirty_expire_seconds, say

KINDS = {
    "shared": "one shared file system",
    "own": "a file system for each node",
    "cloud": "cloud-like disks",
    "uneven": "cloud-like disks with an uneven latency",
    "fast": "fast cloud-like disks",
    "nvme": "disks like local NVMe drives",
    "distant": "disks like distant network storage",
    "slow": "slow disks with few operations",
    "periodic": "cloud-like disks with periodic refills",
}
LARGEST_IMAGE, LEAST_MEMORY = 128 << 30, 2 << 30
# Linux's default for vm.dirty_expire_centisecs.
DIRTY_EXPIRE_S = 30
# The default interval of ext4's commits.
COMMIT_S = 5


class Limits(NamedTuple):
    """The arguments of cloud_disk.c."""

    latency_us: int
    operations_per_s: int
    bytes_per_s: int
    refill_ms: int = 0
    spread: float = 0

    def slowed(self, factor: int) -> Limits:
        return self._replace(
            latency_us=self.latency_us * factor,
            operations_per_s=self.operations_per_s // factor,
            bytes_per_s=self.bytes_per_s // factor,
            refill_ms=self.refill_ms * factor,
        )


EMULATED = {
    "cloud": Limits(1000, 3000, 125_000_000),
    "uneven": Limits(1000, 3000, 125_000_000, spread=0.7),
    "fast": Limits(600, 16_000, 1_000_000_000, spread=0.5),
    "nvme": Limits(50, 200_000, 2_000_000_000, spread=0.5),
    "distant": Limits(4000, 7500, 500_000_000, spread=0.8),
    "slow": Limits(6000, 250, 65_000_000, spread=0.5),
    "periodic": Limits(1000, 3000, 125_000_000, refill_ms=50),
}


class Counters(NamedTuple):
    """Totals of block devices. `writes` excludes flushes."""

    writes: int
    written_bytes: int
    flushes: int
    reads: int
    read_bytes: int

    def since(self, earlier: Counters) -> Counters:
        return Counters(*(now - then for now, then in zip(self, earlier)))


class Disks(NamedTuple):
    """`capacity` is the bytes for each node, and `pids` are the processes that emulate cloud-like disks."""

    directories: list[Path]
    capacity: int
    pids: list[int]

    def sync(self) -> None:
        for process in [subprocess.Popen(["sync", "--file-system", it]) for it in self.directories]:
            if process.wait():
                raise RuntimeError(f"{process.args!r} failed")

    def counters(self) -> Counters | None:
        """None on a file system without a block device, such as tmpfs."""
        devices = {it.stat().st_dev for it in self.directories}
        files = [Path(f"/sys/dev/block/{os.major(it)}:{os.minor(it)}/stat") for it in devices]
        if not all(it.exists() for it in files):
            return None
        stat = [sum(map(int, column)) for column in zip(*(it.read_text().split() for it in files))]
        return Counters(stat[4] - stat[15], stat[6] * 512, stat[15], stat[0], stat[2] * 512)

    def cpu(self) -> float:
        return sum(map(cpu_seconds, self.pids))


def run(*command: str | Path) -> str:
    try:
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()
    except (FileNotFoundError, subprocess.CalledProcessError) as error:
        cause = str(getattr(error, "stderr", error)).strip()
        raise RuntimeError(f"{command[0]} failed: {cause}; only the disk `shared` works without it") from None


def await_exit(process: subprocess.Popen[bytes]) -> None:
    """The emulator must outlive its file system, which a process that was left running can keep in use."""
    with suppress(subprocess.TimeoutExpired):
        process.wait(10)


def mount(
    directory: Path, size: int, emulator: tuple[Path, Limits] | None, cleanup: ExitStack, slowdown: int = 1
) -> list[int]:
    """Only the mount refers to the image, the loop device and the emulator afterwards, so `umount` releases them."""
    image, pids = directory.with_suffix(".image"), []
    with ExitStack() as setup:
        image.touch(exist_ok=False)
        setup.callback(image.unlink)
        os.truncate(image, size)
        run("mkfs.ext4", "-q", "-b4096", "-m0", "-E", "lazy_itable_init=1,lazy_journal_init=1,nodiscard", image)
        if emulator:
            program, limits = emulator
            command = [str(it) for it in (program, image, image, *limits.slowed(slowdown))]
            # In its own session, because Ctrl-C must not stop it before the unmount.
            process = subprocess.Popen(command, stdout=subprocess.PIPE, start_new_session=True)
            cleanup.callback(await_exit, process)
            if not (process.stdout and process.stdout.readline()):
                raise RuntimeError("cannot start the cloud-like disk: it needs root and /dev/fuse")
            setup.callback(run, "umount", "--lazy", image)
            pids.append(process.pid)
        device = run("losetup", "--find", "--show", "--direct-io=on", image)
        setup.callback(run, "losetup", "--detach", device)
        run("mount", "-t", "ext4", "-o", f"noinit_itable,commit={COMMIT_S * slowdown}", device, directory)
        cleanup.callback(run, "umount", "--lazy", directory)
    return pids


def is_in_memory(directory: Path) -> bool:
    return MEMORY.exists() and directory.stat().st_dev == MEMORY.stat().st_dev


def free_space(directory: Path) -> int:
    """A file system in memory may be as large as the machine's memory, which the programs need too."""
    free = shutil.disk_usage(directory).free
    if not is_in_memory(directory):
        return free
    words = Path("/proc/meminfo").read_text().split()
    return min(free, 1024 * int(words[words.index("MemAvailable:") + 1]) * 3 // 4)


def default_parent() -> Path | None:
    """Disks in memory do not have the stalls of the host's disk. None is the temporary directory."""
    if os.access(MEMORY, os.W_OK) and free_space(MEMORY) >= LEAST_MEMORY:
        return MEMORY
    say(f"the nodes use the host's disk, because {MEMORY} has under {LEAST_MEMORY >> 30} GiB of free space")
    return None


@contextmanager
def mounted(kind: str, parent: Path, nodes: Sequence[int], size: int = 0, slowdown: int = 1) -> Iterator[Disks]:
    """Creates `parent` with a directory for each node on that kind of disk, and deletes it on exit.

    By default, even full disks fit into `parent`. A caller that passes a larger `size` must limit what it writes.
    `slowdown` is the factor of slow_motion.py.
    """
    parent.mkdir()
    with ExitStack() as cleanup:
        cleanup.callback(shutil.rmtree, parent, ignore_errors=True)
        size = size or min(free_space(parent) // (len(nodes) + 1), LARGEST_IMAGE) >> 20 << 20
        disks = Disks([parent / str(node) for node in nodes], size, [])
        emulator = None
        if kind in EMULATED:
            # A file system in memory is often mounted with noexec.
            program = Path(cleanup.enter_context(tempfile.TemporaryDirectory())) / "cloud_disk"
            run("cc", "-O2", "-fno-strict-aliasing", "-o", program, Path(__file__).with_name("cloud_disk.c"), "-lm")
            emulator = program, EMULATED[kind]
        for directory in disks.directories:
            directory.mkdir()
            if kind != "shared":
                disks.pids.extend(mount(directory, size, emulator, cleanup, slowdown))
        yield disks


@contextmanager
def usual_writeback(disks: Disks) -> Iterator[None]:
    """Where the host keeps dirty pages for longer than Linux's default, writes those of these disks at that interval."""
    done = Event()

    def write_back() -> None:
        while dirty_expire_seconds() > DIRTY_EXPIRE_S and not done.wait(DIRTY_EXPIRE_S):
            disks.sync()

    with ThreadPoolExecutor(1) as thread:
        loop = thread.submit(write_back)
        try:
            yield
        finally:
            done.set()
        loop.result()


def check(kind: str, directory: Path) -> None:
    """Raises RuntimeError if this machine does not allow that kind."""
    with mounted(kind, directory / "check", [1]):
        pass


def default_kind(directory: Path) -> str:
    try:
        check("own", directory)
    except RuntimeError as error:
        say(f"the nodes share one file system, because {error}")
        return "shared"
    return "own"
