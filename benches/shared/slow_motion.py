"""Slow motion: the clocks and timeouts of the nodes, the emulated disks and the clients all run slower by one factor.

In their own time, the nodes then have that many times the machine's CPU, and the host's pauses are that much shorter.
The binaries, the kernel, ext4 and TCP are real. So a delay that remains is caused by a design, and not by shared cores.
It shows nothing about CPU cost, lock contention or the network, and the kernel's writeback timer is not slowed.
"""

import subprocess
import time
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple


class SlowMotion(NamedTuple):
    """`environment` slows the clocks of a dynamically linked process."""

    factor: int
    environment: Mapping[str, str]

    def now(self) -> float:
        """A monotonic clock, in the nodes' seconds."""
        return time.monotonic() / self.factor

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds * self.factor)


REAL_TIME = SlowMotion(1, {})


def slow_motion(factor: int, directory: Path) -> SlowMotion:
    """Compiles the preloaded library into `directory`. The slowed clocks agree with the real ones at this moment."""
    library = directory / "slow_clock.so"
    source = Path(__file__).with_name("slow_clock.c")
    subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", library, source], check=True)
    origin = f"{time.monotonic_ns()} {time.time_ns()}"
    return SlowMotion(factor, {"LD_PRELOAD": str(library), "SLOWDOWN": str(factor), "SLOWDOWN_FROM": origin})
