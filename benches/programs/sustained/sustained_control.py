"""The control loop of `benches/sustained`: plain syncs, which show the stalls that every program on the host had."""

import os
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from threading import Event

from cpu_usage import Sample
from sustained_rates import P99_LIMIT_MS

BLOCK, PAUSE_S = 4096, 0.04


def sync_until(done: Event, descriptor: int) -> Sample:
    """Latency counts from the time at which a sync was due, so it includes a pause of the whole machine."""
    times: list[float] = []
    began = due = time.monotonic()
    while not times or not done.wait(PAUSE_S):
        os.pwrite(descriptor, bytes(BLOCK), 0)
        os.fdatasync(descriptor)
        times.append(1000 * (time.monotonic() - due))
        due = time.monotonic() + PAUSE_S
    times.sort()
    stalled_s = sum(ms for ms in times if ms >= P99_LIMIT_MS) / 1000
    return {
        "control_syncs": len(times),
        "control_p50_ms": times[len(times) // 2],
        "control_p99_ms": times[len(times) * 99 // 100],
        "control_max_ms": times[-1],
        "control_stalled_percent": 100 * stalled_s / (time.monotonic() - began),
    }


@contextmanager
def control_loop(path: Path) -> Iterator[Sample]:
    """The sample is filled on exit."""
    sample: Sample = {}
    done = Event()
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file, ThreadPoolExecutor(1) as thread:
        loop = thread.submit(sync_until, done, file.fileno())
        try:
            yield sample
        finally:
            done.set()
        sample |= loop.result()
