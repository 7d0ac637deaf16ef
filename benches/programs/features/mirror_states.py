"""A standby's mirror through its states, to a failover and a failback. The costs of both brokers count."""

import json
from collections import Counter
from contextlib import closing

from dataset import SMALL, WIDE
from launcher import Broker
from messages import Connection
from mirrors import end_offsets
from side_stages import growing_command, side_stage, task_rows
from stage import COMMON, Stage, Step, wait_for

CREATION = [f"task {task}: until a new mirror has all topics" for task in ("mirror-sources", "mirror-poller")]
RESUME = "task mirror-leaders: from a resume until all partitions have caught up"
FAILOVER = [f"task {task}: a failover of all topics" for task in ("mirror-stop", "mirror-reports")]
REWIND = "command mirror rewind: all partitions"
TOPICS = f"--topics 'topic-*,{WIDE},{SMALL}'"


def await_state(stage: Stage, address: str, state: str) -> None:
    def count() -> int:
        topics = json.loads(stage.command("", f"mirror describe copy --json -b {address}", codes=(0, 1)))["topics"]
        return Counter(it["state"] for it in topics)[state]

    wait_for(f"the state {state}", lambda: count() == len(stage.data.topics), pause=0.1)


def fail_over_and_back(stage: Stage, standby: Connection, address: str) -> None:
    data = stage.data
    frame = stage.connection.encode("ListOffsets", data.offsets_request(data.topics, -1))

    def await_copy() -> None:
        total = end_offsets(stage.connection, frame)
        wait_for("all records at the standby", lambda: end_offsets(standby, frame) == total, pause=0.1)

    with task_rows(stage, *CREATION):
        stage.command("", f"mirror create copy --from BROKER {TOPICS} --yes -b {address}")
        wait_for("all topics at the standby", lambda: end_offsets(standby, frame) >= 0, pause=0.1)
    await_copy()
    stage.command("", f"mirror pause copy --yes -b {address}")
    data.fill(stage.connection, data.topics)
    with task_rows(stage, RESUME):
        stage.command("", f"mirror resume copy --yes -b {address}")
        await_copy()
    with task_rows(stage, *FAILOVER):
        stage.command("", f"mirror failover copy --yes -b {address}")
        await_state(stage, address, "stopped")
    data.fill(stage.connection, data.topics)  # The standby lacks these records.
    stage.command("", f"mirror create copy --from {address} {TOPICS} --failback --yes")
    await_state(stage, stage.broker.address, "failed")
    growing_command(stage, REWIND, "mirror rewind copy --yes --timeout 2m")
    wait_for("equal logs", lambda: end_offsets(stage.connection, frame) == end_offsets(standby, frame), pause=0.1)


def run(main: Stage) -> None:
    with side_stage(main, Stage) as stage:
        standby = Broker("jackdaw", stage.directory / "standby", stage.binary, COMMON).start()
        stage.other_brokers.append(standby)
        connection = Connection(standby.address)
        with closing(connection):
            fail_over_and_back(stage, connection, standby.address)


STEPS = [Step([*CREATION, RESUME, *FAILOVER, REWIND], run, repeatable=False)]
