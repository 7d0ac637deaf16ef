"""Moves of the wide topic to a second log directory and back. The broker keeps that directory, so this runs last."""

from pathlib import Path

from api_reads import indexes
from dataset import WIDE
from launcher import serve_command
from stage import Stage, Step, wait_for

COMMAND, REQUEST = "command log-dir move: a wide topic", "api AlterReplicaLogDirs: a wide topic"
TASK = "task log-mover: a wide topic"


def count_in(stage: Stage, directory: Path) -> int:
    request = {"topics": indexes(stage.data.wide, "topic", "partitions")}
    results = stage.connection.call("DescribeLogDirs", request).results
    topics = [topic for it in results if it.log_dir == str(directory) for topic in it.topics]
    return sum(not partition.is_future_key for topic in topics for partition in topic.partitions)


def run(stage: Stage) -> None:
    first, second = stage.directory / "data", stage.directory / "second"
    stage.close()
    stage.broker.stop()
    command = serve_command(stage.binary, Path(f"{first},{second}"), ["127.0.0.1:0"], stage.settings)
    stage.broker.launch(command, "ready:")
    stage.connect()
    stage.command(COMMAND, f"log-dir move {WIDE} --to {second} --yes")
    stage.request(REQUEST, {"dirs": [{"path": str(first), "topics": indexes(stage.data.wide, "name", "partitions")}]})
    with stage.measure(TASK, requests=0, has_begun=True):
        wait_for("moved replicas", lambda: count_in(stage, first) == stage.data.topics[WIDE], pause=0.1)
    for row in (COMMAND, TASK):
        stage.count_as_growing(row)


STEPS = [Step([COMMAND, REQUEST, TASK], run, repeatable=False)]
