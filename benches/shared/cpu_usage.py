"""The CPU time of brokers, their JIT compilers and their clients."""

import os
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from cluster_nodes import Cluster
from launcher import cpu_seconds

Sample = dict[str, float]
# JIT compilers count as idle below this share of a core.
IDLE_COMPILER_PERCENT = 5


def compiler_seconds(pid: int) -> float:
    """CPU time of a Java process's JIT compiler threads; 0 for other processes."""
    nanoseconds = 0
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):
            if (thread / "comm").read_text().startswith(("C1 Compiler", "C2 Compiler")):
                nanoseconds += int((thread / "schedstat").read_text().split()[0])
    return nanoseconds / 1e9


def busy_seconds() -> float:
    """Of the whole machine, since an arbitrary time: the loop device works in kernel threads."""
    idle = sum(map(int, Path("/proc/stat").read_text().split()[4:6])) / os.sysconf("SC_CLK_TCK")
    return time.monotonic() * (os.cpu_count() or 1) - idle


class Usage(NamedTuple):
    """Cumulative seconds. `brokers` excludes the JIT compiler, which a broker that has run for days no longer needs."""

    wall: float
    brokers: float
    compiler: float
    clients: float
    idle: float

    @staticmethod
    def read(cluster: Cluster, client_pids: list[int]) -> Usage:
        compiler = sum(compiler_seconds(pid) for pid in cluster.pids())
        idle_and_iowait = Path("/proc/stat").read_text().split()[4:6]
        return Usage(
            wall=time.monotonic(),
            brokers=cluster.cpu() - compiler,
            compiler=compiler,
            clients=sum(cpu_seconds(pid) for pid in client_pids),
            idle=sum(map(int, idle_and_iowait)) / os.sysconf("SC_CLK_TCK"),
        )

    def since(self, earlier: Usage) -> Sample:
        """Percentages of one core."""
        wall, *seconds = (now - then for now, then in zip(self, earlier))
        return {f"{name}_percent": 100 * value / wall for name, value in zip(self._fields[1:], seconds)}
