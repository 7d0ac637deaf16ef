"""The Kafka APIs of the coordinators: each kind of group, and transactions. Members read the wide topic."""

from typing import Any

from api_reads import entries, indexes
from api_writes import api_step
from dataset import SMALL, WIDE
from messages import Fields, batch, produce_request
from stage import Stage, Step, expect, wait_for

MEMBER_ID_REQUIRED, LEAVE, ACCEPT = 79, -1, 1
COMPLETION, ABORT = "task transaction-markers: a commit on a wide topic", "command txn abort: a wide topic"


def offsets(stage: Stage) -> None:
    data = stage.data
    (group,) = data.names("new", 1)
    stage.request("api OffsetCommit: one partition", data.commit_request(group, {SMALL: 1}))
    stage.request("api OffsetCommit: all partitions", data.commit_request(group, data.topics))
    topics = entries(data.topics, "name", "partition_index")
    stage.request("api OffsetDelete: all partitions", {"group_id": group, "topics": topics})
    groups = data.names("new", data.bulk)
    for name in groups:
        stage.connection.call("OffsetCommit", data.commit_request(name, {SMALL: 1}))
    stage.request("api DeleteGroups: many groups", {"groups_names": groups})


def classic(stage: Stage) -> None:
    member: Fields = {"group_id": stage.data.names("classic", 1)[0]}
    protocols = {"protocol_type": "bench", "protocols": [{"name": "any", "metadata": b"subscription"}]}
    join = {"session_timeout_ms": 30_000, "rebalance_timeout_ms": 30_000, **protocols}
    member["member_id"] = stage.connection.call("JoinGroup", {**member, **join}, [MEMBER_ID_REQUIRED]).member_id
    current = {**member, "generation_id": stage.request("api JoinGroup", {**member, **join}).generation_id}
    assignments = [{"member_id": member["member_id"], "assignment": b"assignment"}]
    stage.request(
        "api SyncGroup", {**current, "protocol_type": "bench", "protocol_name": "any", "assignments": assignments}
    )
    stage.request("api Heartbeat", current)
    stage.request("api LeaveGroup", {"group_id": member["group_id"], "members": [{"member_id": member["member_id"]}]})


def join(stage: Stage, kind: str, subscription: Fields) -> Fields:
    """Times the first heartbeat of a new group and its description, and returns the member."""
    (group,) = stage.data.names(kind.lower(), 1)
    member = {"group_id": group, "member_id": group}
    response = stage.request(f"api {kind}GroupHeartbeat: join", {**member, "member_epoch": 0, **subscription})
    stage.request(f"api {kind}GroupDescribe", {"group_ids": [group]})
    return {**member, "member_epoch": response.member_epoch}


def consumer(stage: Stage) -> None:
    subscription = {"rebalance_timeout_ms": 30_000, "topic_partitions": []}
    member = join(stage, "Consumer", {**subscription, "subscribed_topic_names": list(stage.data.topics)})
    stage.request("api ConsumerGroupHeartbeat: unchanged", member)
    stage.connection.call("ConsumerGroupHeartbeat", {**member, "member_epoch": LEAVE})


def streams(stage: Stage) -> None:
    topology = {"epoch": 0, "subtopologies": [{"subtopology_id": "0", "source_topics": [WIDE]}]}
    tasks: Fields = {f"{role}_tasks": [] for role in ("active", "standby", "warmup")}
    member = join(stage, "Streams", {"rebalance_timeout_ms": 30_000, "topology": topology, "process_id": "p", **tasks})
    stage.connection.call("StreamsGroupHeartbeat", {**member, "member_epoch": LEAVE})


def share_members(stage: Stage) -> None:
    member = join(stage, "Share", {"subscribed_topic_names": [WIDE]})
    stage.connection.call("ShareGroupHeartbeat", {**member, "member_epoch": LEAVE})


def share_records(stage: Stage) -> None:
    data, call = stage.data, stage.connection.call
    (name,) = data.names("share", 1)
    group = {"group_id": name}
    call("FindCoordinator", {"key_type": 2, "coordinator_keys": [f"{name}:AAAAAAAAAAAAAAAAAAAAAQ:0"]})
    starts = entries(data.wide, "topic_name", "partition_index", start_offset=0)
    stage.request("api AlterShareGroupOffsets", {**group, "topics": starts})
    stage.request("api DescribeShareGroupOffsets", {"groups": [{**group, "topics": None}]})
    member: Fields = {**group, "member_id": "AAAAAAAAAAAAAAAAAAAAAQ", "member_epoch": 0}

    def is_assigned() -> Any:
        response = call("ShareGroupHeartbeat", {**member, "subscribed_topic_names": [WIDE]})
        member["member_epoch"] = response.member_epoch
        return response.assignment and response.assignment.topic_partitions

    wait_for("an assignment", is_assigned)
    session = {**group, "member_id": member["member_id"]}
    wanted = {"topic_id": data.ids[WIDE], "partitions": [{"partition_index": it} for it in range(data.topics[WIDE])]}
    limits = {"max_wait_ms": 5000, "min_bytes": 1, "max_bytes": 50 << 20, "max_records": 500, "batch_size": 500}
    response = stage.request("api ShareFetch: a new session", {**session, **limits, "topics": [wanted]})
    accepted = [
        {
            "partition_index": partition.partition_index,
            "acknowledgement_batches": [
                {"first_offset": it.first_offset, "last_offset": it.last_offset, "acknowledge_types": [ACCEPT]}
                for it in partition.acquired_records
            ],
        }
        for topic in response.responses
        for partition in topic.partitions
        if partition.acquired_records
    ]
    expect(accepted, "acquired records")
    topics = [{**wanted, "partitions": accepted}]
    stage.request("api ShareAcknowledge", {**session, "share_session_epoch": LEAVE, "topics": topics})
    call("ShareGroupHeartbeat", {**member, "member_epoch": LEAVE})
    stage.request("api DeleteShareGroupOffsets", {**group, "topics": [{"topic_name": WIDE}]})


def add_request(stage: Stage, producer: Fields) -> Fields:
    fields = {**producer, "topics": indexes(stage.data.wide, "name", "partitions")}
    return {f"v3_and_below_{name}": value for name, value in fields.items()}


def write_request(stage: Stage, producer: Fields) -> Fields:
    identity = producer["producer_id"], producer["producer_epoch"]
    records = batch(stage.data.records(), producer=identity, sequence=0, is_transactional=True)
    request = produce_request({WIDE: dict.fromkeys(range(stage.data.topics[WIDE]), records)})
    return {**request, "transactional_id": producer["transactional_id"]}


def transaction(stage: Stage) -> None:
    data = stage.data
    (name,) = data.names("txn", 1)
    it = stage.request("api InitProducerId", {"transactional_id": name, "transaction_timeout_ms": 60_000})
    producer = {"transactional_id": name, "producer_id": it.producer_id, "producer_epoch": it.producer_epoch}
    stage.request("api AddPartitionsToTxn: a wide topic", add_request(stage, producer))
    stage.request("api Produce: a transaction on a wide topic", write_request(stage, producer))
    stage.request("api AddOffsetsToTxn", {**producer, "group_id": name})
    committed = entries(data.wide, "name", "partition_index", committed_offset=1)
    stage.request("api TxnOffsetCommit: a wide topic", {**producer, "group_id": name, "topics": committed})
    stage.request("api EndTxn", {**producer, "committed": True})


def open_transaction(stage: Stage) -> tuple[Fields, int]:
    """Writes to every partition of the wide topic. Returns the producer, and its first offset in partition 0."""
    data, call = stage.data, stage.connection.call
    (name,) = data.names("txn", 1)
    it = call("InitProducerId", {"transactional_id": name, "transaction_timeout_ms": 60_000})
    producer = {"transactional_id": name, "producer_id": it.producer_id, "producer_epoch": it.producer_epoch}
    call("AddPartitionsToTxn", add_request(stage, producer))
    partitions = call("Produce", write_request(stage, producer)).responses[0].partition_responses
    return producer, next(it.base_offset for it in partitions if it.index == 0)


def completion(stage: Stage) -> None:
    producer, _ = open_transaction(stage)
    described = {"transactional_ids": [producer["transactional_id"]]}

    def is_complete() -> bool:
        (state,) = stage.connection.call("DescribeTransactions", described).transaction_states
        return bool(state.transaction_state == "CompleteCommit")

    with stage.measure(COMPLETION):
        stage.connection.call("EndTxn", {**producer, "committed": True})
        wait_for("a complete transaction", is_complete, pause=0.002)
    stage.count_as_growing(COMPLETION)


def abort(stage: Stage) -> None:
    stage.command(ABORT, f"txn abort {WIDE} 0 --start-offset {open_transaction(stage)[1]} --yes")
    stage.count_as_growing(ABORT)


def markers(stage: Stage) -> None:
    """As an administrator aborts a hanging transaction."""
    it = stage.connection.call("InitProducerId", {"transactional_id": None})
    topics = indexes(stage.data.wide, "name", "partition_indexes")
    marker = {"producer_id": it.producer_id, "producer_epoch": it.producer_epoch, "topics": topics}
    stage.request("api WriteTxnMarkers: a wide topic", {"markers": [marker]})


STEPS = [
    api_step(
        offsets,
        "OffsetCommit: one partition",
        "OffsetCommit: all partitions",
        "OffsetDelete: all partitions",
        "DeleteGroups: many groups",
    ),
    api_step(classic, "JoinGroup", "SyncGroup", "Heartbeat", "LeaveGroup"),
    api_step(consumer, "ConsumerGroupHeartbeat: join", "ConsumerGroupDescribe", "ConsumerGroupHeartbeat: unchanged"),
    api_step(streams, "StreamsGroupHeartbeat: join", "StreamsGroupDescribe"),
    api_step(
        share_records,
        "AlterShareGroupOffsets",
        "DescribeShareGroupOffsets",
        "ShareFetch: a new session",
        "ShareAcknowledge",
        "DeleteShareGroupOffsets",
    ),
    api_step(share_members, "ShareGroupHeartbeat: join", "ShareGroupDescribe"),
    api_step(
        transaction,
        "InitProducerId",
        "AddPartitionsToTxn: a wide topic",
        "Produce: a transaction on a wide topic",
        "AddOffsetsToTxn",
        "TxnOffsetCommit: a wide topic",
        "EndTxn",
    ),
    api_step(markers, "WriteTxnMarkers: a wide topic"),
    Step([COMPLETION], completion, on_kafka=True),
    Step([ABORT], abort),
]
