"""The tasks that process written records: flushes, key sketches and the detection of hot keys."""

import time
from contextlib import closing

from dataset import SEGMENT_MS, WIDE
from messages import Connection, batch, produce_request
from side_stages import series, task_rows
from stage import Stage, Step, expect, wait_for

WRITEBACK = "task writeback: a segment rolls in each partition of a wide topic"
SKETCHES = "task key-sketches: a tenth of the segments"
HOT_KEY = "task hot-keys: until one key of a wide topic is reported"
# A description reads this much itself, and leaves the older segments to the task.
READ_AT_ONCE, VALUE_BYTES = 32 << 20, 512 << 10


def writeback(stage: Stage) -> None:
    """A log is flushed 20 s after a write, or as soon as a segment rolls. Its first flush stores its leader epochs."""
    data, count = stage.data, stage.data.topics[WIDE]
    (name,) = data.names("new", 1)

    def write(timestamp_ms: int) -> bytes:
        batches = dict.fromkeys(range(count), batch(data.records(), timestamp_ms))
        return stage.connection.encode("Produce", produce_request({name: batches}, acks=1))

    data.create(stage.connection, {name: count}, {"segment.ms": str(SEGMENT_MS)})
    stage.connection.retry("Produce", write(data.first_timestamp_ms))
    directory, roll = stage.partition_directory(name).parent, write(data.first_timestamp_ms + 2 * SEGMENT_MS)
    files = [directory / f"{name}-{index}" / "leader-epoch-checkpoint" for index in range(count)]
    expect(not any(it.exists() for it in files), "no flush before the row begins")
    with task_rows(stage, WRITEBACK):
        stage.connection.retry("Produce", roll)
        wait_for("flushed logs", lambda: all(it.exists() for it in files), pause=0.005)
    stage.command("", f"topic delete {name} --yes --purge")


def sketches(stage: Stage) -> None:
    data, count = stage.data, max(2, stage.data.sizes.segments // 10)
    (name,) = data.names("new", 1)
    data.create(stage.connection, {name: 1}, {"segment.ms": str(SEGMENT_MS)})
    data.fill_segments(stage.connection, name, count)
    large = produce_request({name: {0: batch([(b"key", bytes(VALUE_BYTES))])}}, acks=1)
    for _ in range(READ_AT_ONCE // VALUE_BYTES + 1):
        stage.connection.call("Produce", large)
    directory = stage.partition_directory(name)
    with task_rows(stage, SKETCHES, window_s=3):
        stage.command("", f"topic describe {name}")
        wait_for("a sketch of each segment", lambda: len(list(directory.glob("*.keys"))) >= count, pause=0.1)
    stage.command("", f"topic delete {name} --yes --purge")


def hot_key(stage: Stage) -> None:
    """Only the first batches of a connection are sampled in quick succession."""
    (name,) = stage.data.names("new", 1)
    stage.data.create(stage.connection, {name: stage.data.topics[WIDE]})
    connection = Connection(stage.broker.address)
    frame = connection.encode("Produce", produce_request({name: {0: batch([(b"key", b"value")] * 1000)}}, acks=1))
    with closing(connection):
        with task_rows(stage, HOT_KEY, window_s=2):
            for _ in range(30):
                connection.retry("Produce", frame)
                time.sleep(0.06)
        wait_for("a finding", lambda: any(series(stage.metrics, "jackdaw_client_misuse", name)), pause=0.25)
    stage.command("", f"topic delete {name} --yes --purge")


STEPS = [
    Step([WRITEBACK], writeback, repeatable=False),
    Step([SKETCHES], sketches, repeatable=False),
    Step([HOT_KEY], hot_key, repeatable=False),
]
