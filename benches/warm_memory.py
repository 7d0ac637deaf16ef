"""Touches the machine's free memory once.

A new virtual machine is given each page when it is first used, which costs many times the usual page fault. Whoever fills the page cache
first would pay for that.
"""

import mmap
import subprocess
import sys
import time
from pathlib import Path

from runner import QUICK, say

STEP, LEFT_FREE, MOST, MOST_SECONDS = 128 << 20, 1 << 30, 64 << 30, 60


def free() -> int:
    """Bytes that nobody has, and that a container's limit allows."""
    line = next(line for line in Path("/proc/meminfo").read_text().splitlines() if line.startswith("MemFree:"))
    found = int(line.split()[1]) << 10
    try:
        limit, used = (int(Path("/sys/fs/cgroup", name).read_text()) for name in ("memory.max", "memory.current"))
    except (OSError, ValueError):
        return found
    return min(found, limit - used)


def touch() -> None:
    # If others need memory meanwhile, this process is the one to go.
    Path("/proc/self/oom_score_adj").write_text("1000")
    held: list[mmap.mmap] = []
    began = time.monotonic()
    while free() > LEFT_FREE + STEP and len(held) * STEP < MOST and time.monotonic() < began + MOST_SECONDS:
        held.append(mmap.mmap(-1, STEP, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE))
    gib = 1 << 30
    say(f"touched {len(held) * STEP / gib:.1f} GiB of free memory in {time.monotonic() - began:.0f} s; {free() / gib:.1f} GiB were left out")


def warm_memory(wanted: bool) -> None:
    """In a process of its own, whose end gives all of it back."""
    if wanted and not QUICK:
        subprocess.run([sys.executable, __file__], check=False)


if __name__ == "__main__":
    touch()
