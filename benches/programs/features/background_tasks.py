"""Background tasks. A row has the costs of the whole broker while that task has work, so it includes an idle broker's."""

import time

from dataset import SEGMENT_MS, TOPIC
from runner import amount
from stage import Stage, Step, wait_for

IDLE = "task housekeeping: an idle broker"
IDLE_S, ROUNDS_S = amount(10, quick=0.1), amount(3, quick=0.1)
RETENTION = ["log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0"]
CLEANER = ["log.cleaner.backoff.ms=1000"]


def restart_with(stage: Stage, settings: list[str]) -> None:
    """The next restart drops these settings again."""
    stage.close()
    stage.broker.stop()
    stage.broker.settings = [*stage.settings, *settings]
    stage.broker.start()
    stage.broker.settings = stage.settings
    stage.connect()


def watch(stage: Stage, row: str, seconds: float) -> None:
    with stage.measure(row, requests=0) as sample:
        time.sleep(seconds)
    sample.has_fixed_time = True
    if row != IDLE:
        stage.count_as_growing(row)


def rounds(task: str, settings: list[str]) -> Step:
    row = f"task {task}: a check every second, without work"

    def run(stage: Stage) -> None:
        restart_with(stage, settings)
        watch(stage, row, ROUNDS_S)

    return Step([row], run, repeatable=False)


def removal(task: str, settings: list[str], configs: dict[str, str]) -> Step:
    """The time runs from the change of the topic's settings until its segments have become fewer than half. Most of
    it is the wait for the next check, so the gap compares CPU time."""
    row = f"task {task}: a tenth of the segments"

    def run(stage: Stage) -> None:
        data, count = stage.data, max(10, stage.data.sizes.segments // 10)
        (name,) = data.names("new", 1)
        restart_with(stage, settings)
        data.create(stage.connection, {name: 1}, {"segment.ms": str(SEGMENT_MS)})
        data.fill_segments(stage.connection, name, count, age_ms=86_400_000)
        directory = stage.partition_directory(name)
        changes = [{"name": key, "value": value} for key, value in configs.items()]
        resource = {"resource_type": TOPIC, "resource_name": name, "configs": changes}
        with stage.measure(row, requests=1) as sample:
            stage.connection.call("IncrementalAlterConfigs", {"resources": [resource]})
            wait_for("fewer segments", lambda: len(list(directory.glob("*.log"))) < count / 2)
        sample.payload, sample.has_fixed_time = count, True

    return Step([row], run, repeatable=False)


STEPS = [
    Step([IDLE], lambda stage: watch(stage, IDLE, IDLE_S), repeatable=False),
    rounds("retention", RETENTION),
    removal("retention", RETENTION, {"retention.ms": "1000"}),
    rounds("log-cleaner", CLEANER),
    removal("log-cleaner", CLEANER, {"cleanup.policy": "compact", "segment.ms": str(10**9)}),
    rounds("producer-expiry", ["producer.id.expiration.check.interval.ms=1000"]),
    rounds("offset-expiry", ["offsets.retention.check.interval.ms=1000"]),
    rounds("leader-balance", ["leader.imbalance.check.interval.seconds=1"]),
]
