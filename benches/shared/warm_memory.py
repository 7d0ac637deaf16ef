"""Touches the machine's free memory: all of it once, and what a load will fill just before it.

A new virtual machine is given each page when it is first used, which costs many times the usual page fault. Whoever fills the page cache
first would pay for that. A machine that reports free pages to its host loses them again within seconds.
"""

import mmap
import re
import subprocess
import sys
import time
from pathlib import Path

from runner import QUICK, say

STEP, LEFT_FREE, MOST, MOST_SECONDS = 128 << 20, 1 << 30, 64 << 30, 60
UNITS = {"": 1, "KB": 10**3, "MB": 10**6, "GB": 10**9, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}
# Of a batch with one record, beside its value.
BATCH_OVERHEAD = 70


def free() -> int:
    """Bytes that nobody has, and that a container's limit allows."""
    line = next(line for line in Path("/proc/meminfo").read_text().splitlines() if line.startswith("MemFree:"))
    found = int(line.split()[1]) << 10
    try:
        limit, used = (int(Path("/sys/fs/cgroup", name).read_text()) for name in ("memory.max", "memory.current"))
    except (OSError, ValueError):
        return found
    return min(found, limit - used)


def touched(size: int) -> mmap.mmap:
    return mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE)


def warm_next(size: int) -> None:
    """For a load that begins now and fills so many bytes of the page cache: the pages that were freed last are given out first."""
    size = min(size + size // 8 + (32 << 20), free() - LEFT_FREE)
    if size > 0 and not QUICK:
        touched(size).close()


def written_by(command: str) -> int:
    """About how many bytes a broker stores while this `jackdaw bench` command is measured."""

    def option(name: str) -> int:
        found = re.search(rf"--{name} (\d+)(\w*)", command)
        return int(found[1]) * UNITS[found[2]] if found else 0

    if command.startswith("consume"):
        return 0
    batch = option("batch-size") or (option("record-size") or 100) + BATCH_OVERHEAD
    return option("bytes") or (option("requests") + option("records")) * batch


def touch() -> None:
    # If others need memory meanwhile, this process is the one to go.
    Path("/proc/self/oom_score_adj").write_text("1000")
    held: list[mmap.mmap] = []
    began = time.monotonic()
    while free() > LEFT_FREE + STEP and len(held) * STEP < MOST and time.monotonic() < began + MOST_SECONDS:
        held.append(touched(STEP))
    gib = 1 << 30
    say(f"pre-faulted {len(held) * STEP / gib:.1f} GiB of free memory in {time.monotonic() - began:.0f} s; {free() / gib:.1f} GiB left untouched")


def warm_memory(wanted: bool) -> None:
    """In a process of its own, whose end gives all of it back."""
    if wanted and not QUICK:
        subprocess.run([sys.executable, __file__], check=False)


if __name__ == "__main__":
    touch()
