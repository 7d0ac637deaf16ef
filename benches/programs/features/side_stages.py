"""Stages for the steps that need their own brokers. They have a twentieth of the data, and report to the main stage."""

import re
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from dataset import Dataset
from launcher import server_scope
from stage import Stage, fetch
from usage import Sample

SHARE = 0.05
# The time between the end of a preparation and the timeouts that it has set.
MARGIN_S = 0.4


@contextmanager
def side_stage[S: Stage](main: Stage, kind: type[S], settings: Sequence[str] = ()) -> Iterator[S]:
    directory = Path(tempfile.mkdtemp(prefix="side-", dir=main.directory))
    data = Dataset(main.data.sizes.times(SHARE), main.data.rng.getrandbits(32))
    with server_scope():
        stage = kind(main.system, directory, main.binary, data, main.without)
        stage.samples = main.samples
        stage.settings += settings
        try:
            stage.start()
            yield stage
        finally:
            stage.close()
    shutil.rmtree(directory)


@contextmanager
def task_rows(stage: Stage, *rows: str, window_s: float = 0) -> Iterator[None]:
    """Times the block for tasks that work on the same event. Work that waits for a timer is watched for `window_s`."""
    with stage.measure(rows[0], requests=0) as sample:
        end = time.monotonic() + window_s
        yield
        time.sleep(max(0, end - time.monotonic()))
    sample.has_fixed_time, sample.requests = window_s > 0, None
    stage.count_as_growing(rows[0])
    for row in rows[1:]:
        stage.samples.setdefault((row, stage.system), []).append(replace(sample))


def time_out_together(stage: Stage, begin: Callable[[str, int], object]) -> None:
    """Calls `begin` with as many names as there are groups, and timeouts in ms that end shortly after this returns."""
    seconds_each = 0.01
    while True:
        names = stage.data.names("expiring", stage.data.sizes.groups)
        deadline = time.monotonic() + 2 * MARGIN_S + seconds_each * len(names)
        while names and (left := deadline - time.monotonic()) > MARGIN_S:
            begin(names.pop(), int(left * 1000))
        if not names:
            time.sleep(max(0, deadline - MARGIN_S - time.monotonic()))
            return
        seconds_each *= 3  # The machine is busy. Those that have begun time out before the next attempt ends.


def growing_command(stage: Stage, row: str, line: str) -> str:
    """Times a command whose work grows with the data, although its output may not."""
    output = stage.command(row, line)
    stage.count_as_growing(row)
    return output


def offline_command(stage: Stage, row: str, line: str) -> str:
    """Like `growing_command`, while the stage's brokers are stopped."""
    sample, began = Sample(), time.perf_counter()
    output = stage.run(line, sample)
    sample.seconds = time.perf_counter() - began
    stage.samples[row, stage.system] = [sample]
    stage.count_as_growing(row)
    return output


def series(address: str, name: str, label: str = "") -> list[float]:
    """The values of a metric on one node."""
    page = fetch(address, "GET", "/metrics").decode()
    return [float(value) for labels, value in re.findall(rf"\n{name}(\{{.*\}})? (\S+)", page) if label in labels]
