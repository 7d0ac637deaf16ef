"""The timers of the coordinators. Sessions and transactions get timeouts that end together, within a row's window."""

from collections.abc import Callable

from api_groups import MEMBER_ID_REQUIRED
from api_reads import entries, indexes
from dataset import SMALL
from side_stages import series, side_stage, task_rows, time_out_together
from stage import Stage, Step, expect, wait_for

SESSIONS = "task group-coordinator: the sessions of many groups time out"
TRANSACTIONS = "task transaction-coordinator: many transactions time out"
PRUNING = "task share-coordinator: pruning after the offsets of all partitions are deleted"
SETTINGS = ["group.min.session.timeout.ms=1", "share.coordinator.state.topic.prune.interval.ms=1000"]


def expiry(stage: Stage, row: str, begin: Callable[[str, int], object], count_active: Callable[[], int]) -> None:
    time_out_together(stage, begin)
    expect(count_active() == stage.data.sizes.groups, "no timeout before the row begins")
    with task_rows(stage, row, window_s=1):
        wait_for("all timeouts", lambda: count_active() == 0, pause=0.25)


def sessions(stage: Stage) -> None:
    call = stage.connection.call

    def join(name: str, timeout_ms: int) -> None:
        protocols = {"protocol_type": "bench", "protocols": [{"name": "any", "metadata": b""}]}
        request = {"group_id": name, "session_timeout_ms": timeout_ms, "rebalance_timeout_ms": 60_000, **protocols}
        member = {"member_id": call("JoinGroup", request, [MEMBER_ID_REQUIRED]).member_id}
        generation = call("JoinGroup", {**request, **member}).generation_id
        protocol = {"protocol_type": "bench", "protocol_name": "any"}
        call("SyncGroup", {"group_id": name, "generation_id": generation, "assignments": [], **member, **protocol})

    expiry(stage, SESSIONS, join, lambda: len(call("ListGroups", {"states_filter": ["Stable"]}).groups))


def transactions(stage: Stage) -> None:
    call = stage.connection.call

    def begin(name: str, timeout_ms: int) -> None:
        it = call("InitProducerId", {"transactional_id": name, "transaction_timeout_ms": timeout_ms})
        fields = {"transactional_id": name, "producer_id": it.producer_id, "producer_epoch": it.producer_epoch}
        fields["topics"] = indexes({SMALL: 1}, "name", "partitions")
        call("AddPartitionsToTxn", {f"v3_and_below_{key}": value for key, value in fields.items()})

    unfinished = {"state_filters": ["Ongoing", "PrepareEpochFence", "PrepareAbort"]}
    expiry(stage, TRANSACTIONS, begin, lambda: len(call("ListTransactions", unfinished).transaction_states))


def pruning(stage: Stage) -> None:
    call, group, topics = stage.connection.call, {"group_id": "share"}, stage.data.topics
    call("FindCoordinator", {"key_type": 2, "coordinator_keys": ["share:AAAAAAAAAAAAAAAAAAAAAQ:0"]})
    call(
        "AlterShareGroupOffsets", {**group, "topics": entries(topics, "topic_name", "partition_index", start_offset=0)}
    )

    def stored() -> float:
        return sum(series(stage.metrics, "jackdaw_log_offset_span", "__share_group_state"))

    expect(stored() >= sum(topics.values()), "a record for each partition")
    with task_rows(stage, PRUNING, window_s=2):
        call("DeleteShareGroupOffsets", {**group, "topics": [{"topic_name": name} for name in topics]})
    wait_for("fewer records", lambda: stored() < sum(topics.values()), pause=0.25)


def run(main: Stage) -> None:
    with side_stage(main, Stage, SETTINGS) as stage:
        for part in (sessions, transactions, pruning):
            part(stage)


STEPS = [Step([SESSIONS, TRANSACTIONS, PRUNING], run, repeatable=False)]
