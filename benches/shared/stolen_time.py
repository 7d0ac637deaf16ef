"""The time for which a virtual machine's host ran something else on its cores. A measurement with much of it is repeated."""

import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from cpu_usage import Sample
from runner import QUICK, say

# In percent of one core.
MOST_STOLEN, ATTEMPTS = 10, 4


def stolen_seconds() -> float:
    return int(Path("/proc/stat").read_text().split()[8]) / os.sysconf("SC_CLK_TCK")


@contextmanager
def stolen_time() -> Iterator[Sample]:
    """The sample gets `stolen_percent` on exit."""
    sample: Sample = {}
    began, before = time.monotonic(), stolen_seconds()
    yield sample
    sample["stolen_percent"] = 100 * (stolen_seconds() - before) / (time.monotonic() - began)


def undisturbed(what: str, measure: Callable[[], Sample], attempts: int = ATTEMPTS) -> Sample:
    """The first sample with little stolen time. Nothing else decides, so repeating does not select the best results."""
    for _ in range(attempts):
        sample = measure()
        if sample["stolen_percent"] <= MOST_STOLEN or QUICK:
            return sample
        say(f"{what}: discarded, because the host stole {sample['stolen_percent']:.0f} % of a core")
    raise RuntimeError(f"the host stole over {MOST_STOLEN} % of a core in every attempt at {what}: measure again later")
