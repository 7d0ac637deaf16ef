"""Replication in a cluster: writes, leader changes, and followers and leaders that stop responding."""

import signal
import socket
from collections.abc import Iterator
from contextlib import contextmanager

from api_reads import ELECTION_NOT_NEEDED, indexes
from cluster_stage import JOINER, POLL_S, ClusterStage
from dataset import TIMEOUT_MS
from side_stages import side_stage, task_rows
from stage import Stage, Step, expect, wait_for

DELAYS = "task commit-delays: an idle cluster"
TIMES = ["task write-times: a cluster with one producer", "task write-time-commits: a cluster with one producer"]
FETCHER = "task replica-fetcher: a write with acks=all to all partitions"
ASSIGNMENT = "task fetcher-assignment: new leaders for a third of the partitions, until a write with acks=all"
STALLED = "task stalled-followers: a write with acks=all while a follower hangs"
LAG = "task replica-lag: until a follower that hangs has left every ISR"
REJOIN = "task isr-changes: until a follower has rejoined every ISR"
UNREACHABLE = "task unreachable-leaders: until a new topic has other leaders"
REMOVALS, METADATA_END = "jackdaw_isr_removals_total", "kafka_server_raftmetrics_high_watermark"
STALL_S, LAG_S = 2, 3
# A broker that hangs is not fenced for a sixth of its session, so its leaders have to deal with it.
PATIENT = [
    "broker.session.timeout.ms=120000",
    "broker.heartbeat.interval.ms=1000",
    f"replica.lag.time.max.ms={LAG_S * 1000}",
]

# The controller cannot reach that leader either, and would fence it before its followers' reports are due.
UNPROBED = ["broker.session.timeout.ms=6000", "broker.unresponsive.timeout.ms=6000", "broker.heartbeat.interval.ms=500"]


@contextmanager
def hanging(stage: ClusterStage, node: int) -> Iterator[None]:
    stage.nodes.signal(node, signal.SIGSTOP)
    try:
        yield
    finally:
        stage.nodes.signal(node, signal.SIGCONT)


def idle(stage: ClusterStage) -> None:
    file = stage.data_directory(stage.home) / "last-write-time"
    wait_for("a write time", file.exists)
    stored, committed = file.read_bytes(), stage.metric(METADATA_END)
    with task_rows(stage, DELAYS, *TIMES, window_s=2.5):
        pass
    expect(file.read_bytes() != stored and stage.metric(METADATA_END) > committed, "a later write time, and its commit")


def replicate(stage: ClusterStage) -> None:
    requests = stage.write_requests(stage.data.topics)
    with task_rows(stage, FETCHER):
        responses = stage.exchange(requests)
    stage.check_writes(responses)


def change_leaders(stage: ClusterStage) -> None:
    """The home node takes over from the spare one. It acknowledges no write until its followers fetch from it."""
    topics, connection = stage.data.topics, stage.connection
    moved = [it for it, (leader, _) in stage.partitions(topics).items() if leader == stage.spare]
    order = [stage.home, *{1, 2, 3} - {stage.home}]
    connection.call("AlterPartitionReassignments", stage.reassignment(dict.fromkeys(moved, order)))
    stage.await_reassignments()
    request = {"topic_partitions": indexes(topics, "topic", "partitions"), "timeout_ms": TIMEOUT_MS}
    election, write = connection.encode("ElectLeaders", request), stage.write_request(moved)
    with task_rows(stage, ASSIGNMENT):
        response = connection.exchange(election)
        connection.retry("Produce", write)
    connection.decode("ElectLeaders", response, [ELECTION_NOT_NEEDED])


def stall(stage: ClusterStage) -> None:
    """The spare node leads nothing by now."""
    topics, follower = stage.data.topics, stage.spare
    requests, count = stage.write_requests(topics), sum(topics.values())
    with hanging(stage, follower), task_rows(stage, STALLED, window_s=STALL_S):
        responses = stage.exchange(requests)
    stage.check_writes(responses)
    wait_for("full ISRs", lambda: stage.isr_count(follower) == count, pause=POLL_S)
    stage.command("", "config set --all-brokers replica.slow.removal.enable=false --yes")
    with hanging(stage, follower):
        stage.write(topics, acks=1)
        with task_rows(stage, LAG, window_s=1.5 * LAG_S):
            wait_for("smaller ISRs", lambda: stage.isr_count(follower) == 0, pause=5 * POLL_S)
        expect(follower in stage.active_brokers(), "a follower that is not fenced")
        with task_rows(stage, REJOIN):
            stage.nodes.signal(follower, signal.SIGCONT)
            wait_for("full ISRs", lambda: stage.isr_count(follower) == count, pause=POLL_S)


def followers(main: Stage) -> None:
    with side_stage(main, ClusterStage, PATIENT) as stage:
        for part in (idle, replicate, change_leaders, stall):
            part(stage)


def unreachable_leader(main: Stage) -> None:
    """The new broker sends heartbeats, but advertises a socket on which nothing responds."""
    with side_stage(main, ClusterStage, UNPROBED) as stage, socket.create_server(("127.0.0.1", 0)) as silent:
        listener = f"advertised.listeners=PLAINTEXT://127.0.0.1:{silent.getsockname()[1]}"
        stage.start_node(JOINER, listener)
        stage.await_broker(JOINER)
        (name,) = stage.data.names("new", 1)
        with task_rows(stage, UNREACHABLE, window_s=4):
            stage.create({name: [[JOINER, stage.home, stage.spare]] * stage.data.sizes.topics})
            wait_for("leaders", lambda: all(it != JOINER for it, _ in stage.partitions([name]).values()), pause=POLL_S)
        expect(stage.metric(REMOVALS, "unreachable"), "removals of an unreachable leader")


STEPS = [
    Step([FETCHER, DELAYS, *TIMES, ASSIGNMENT, STALLED, LAG, REJOIN], followers, repeatable=False),
    Step([UNREACHABLE], unreachable_leader, repeatable=False),
]
