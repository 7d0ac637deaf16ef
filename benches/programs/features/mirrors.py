"""A mirror of all generated topics and groups, into a second broker. The costs of both brokers count."""

from contextlib import closing

import console_pages
from dataset import SMALL, WIDE, scram_request
from launcher import Broker
from messages import Connection, Rejected
from stage import COMMON, Stage, Step, wait_for

COPY = "task mirror-copier: the first copy of all partitions"
# The arguments of each command, in the order in which they run.
LINES = {
    "list": "",
    "describe": "copy",
    "alter": "copy --throttle 100MiB --yes",
    "pause": "copy --yes",
    "resume": "copy --yes",
    "verify": "copy",
    "copy-acls": "copy --yes",
    "copy-quotas": "copy --yes",
    "check": "copy --quiet 0s",
    "failover": f"copy {SMALL} --yes",
    "promote": "copy --quiet 0s --yes",
    "delete": "copy --yes",
}


def end_offsets(connection: Connection, frame: bytes) -> int:
    try:
        response = connection.decode("ListOffsets", connection.exchange(frame))
    except Rejected:
        return -1
    return sum(partition.offset for topic in response.topics for partition in topic.partitions)


def migrate(stage: Stage, target: Broker) -> None:
    frame = stage.connection.encode("ListOffsets", stage.data.offsets_request(stage.data.topics, -1))
    total, connection = end_offsets(stage.connection, frame), Connection(target.address)
    # `mirror check` requires the users of the source.
    users = stage.connection.call("DescribeUserScramCredentials", {"users": None}).results
    connection.call("AlterUserScramCredentials", scram_request([it.user for it in users]))
    topics = f"--topics 'topic-*,{WIDE},{SMALL}' --groups 'group-*'"
    stage.command("command mirror create", f"mirror create copy --from BROKER {topics} --yes -b {target.address}")
    with closing(connection), stage.measure(COPY, requests=0, has_begun=True):
        wait_for("all records at the target", lambda: end_offsets(connection, frame) == total, pause=0.25)
    try:
        console_pages.start(stage, target.address)
        console_pages.get(stage, "/mirrors/detail", query="?name=copy")
    finally:
        console_pages.stop(stage)
    for verb, arguments in LINES.items():
        stage.command(f"command mirror {verb}", f"mirror {verb} {arguments} -b {target.address}")
    for row in (COPY, *(f"command mirror {verb}" for verb in ("create", "verify", "check", "promote"))):
        stage.count_as_growing(row)


def run(stage: Stage) -> None:
    target = Broker("jackdaw", stage.directory / "target", stage.binary, COMMON).start()
    stage.other_brokers.append(target)
    try:
        migrate(stage, target)
    finally:
        stage.other_brokers.pop().stop()


STEPS = [
    Step(
        [*(f"command mirror {verb}" for verb in ("create", *LINES)), COPY, "console GET /mirrors/detail"],
        run,
        repeatable=False,
    )
]
