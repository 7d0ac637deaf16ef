"""The Kafka APIs that change nothing, each with the largest request that a client or a monitoring tool sends."""

from collections.abc import Callable
from typing import Any

from dataset import GROUP, LONG, SMALL, SMALL_GROUP, TIMEOUT_MS, TOPIC, WIDE, Dataset
from messages import Fields
from stage import Stage, Step, expect, wait_for

ANY, MATCH, BROKER, GROUP_CONFIG, ELECTION_NOT_NEEDED = 1, 2, 4, 32, 84
ONE = {SMALL: 1}


def read(name: str, fields: Callable[[Dataset], Fields], check: Callable[[Any, Dataset], object] | None = None) -> Step:
    def run(stage: Stage) -> None:
        response = stage.request(f"api {name}", fields(stage.data), expected=[ELECTION_NOT_NEEDED])
        expect(check is None or check(response, stage.data), "a complete response")

    return Step([f"api {name}"], run, on_kafka=True)


def indexes(topics: dict[str, int], name: str, member: str) -> list[Fields]:
    return [{name: topic, member: list(range(count))} for topic, count in topics.items()]


def entries(topics: dict[str, int], name: str, index: str, **shared: Any) -> list[Fields]:
    return [{name: it, "partitions": [{index: n, **shared} for n in range(count)]} for it, count in topics.items()]


def fetch(data: Dataset, topics: dict[str, int], offset: int = 0, max_bytes: int = 1 << 20) -> Fields:
    wanted = entries(topics, "topic", "partition", fetch_offset=offset, partition_max_bytes=max_bytes)
    return {"max_bytes": 50 << 20, "topics": [{**it, "topic_id": data.ids[it["topic"]]} for it in wanted]}


def has_records(response: Any) -> bool:
    return all(partition.records for topic in response.responses for partition in topic.partitions)


def fetch_step(name: str, fields: Callable[[Dataset], Fields]) -> Step:
    def run(stage: Stage) -> None:
        # A response omits the records that are not in the page cache, and the first one after a startup may omit more.
        for path in stage.directory.glob("**/*-[0-9]*/*.log"):
            path.read_bytes()
        wait_for("records", lambda: has_records(stage.connection.call("Fetch", fields(stage.data))))
        expect(has_records(stage.request(f"api {name}", fields(stage.data))), "records of every partition")

    return Step([f"api {name}"], run, on_kafka=True)


def configs(kind: int, names: list[str]) -> Fields:
    return {"resources": [{"resource_type": kind, "resource_name": it, "configuration_keys": None} for it in names]}


def acl_filter(kind: int = ANY, name: str | None = None, pattern: int = ANY) -> Fields:
    resource = {"resource_type_filter": kind, "resource_name_filter": name, "pattern_type_filter": pattern}
    return {**resource, "principal_filter": None, "host_filter": None, "operation": ANY, "permission_type": ANY}


def metadata(topics: list[Fields] | None, **more: bool) -> Fields:
    return {"topics": topics, "allow_auto_topic_creation": False, **more}


def committed(groups: list[str]) -> Fields:
    return {"groups": [{"group_id": group, "topics": None} for group in groups]}


STEPS = [
    read("ApiVersions", lambda _: {"client_software_name": "features", "client_software_version": "1"}),
    read("Metadata: all topics", lambda _: metadata(None), lambda r, d: len(r.topics) > len(d.topics)),
    read("Metadata: all topics, with permissions", lambda _: metadata(None, include_topic_authorized_operations=True)),
    read("Metadata: all topics by name", lambda d: metadata([{"name": name} for name in d.topics])),
    read("Metadata: one topic", lambda _: metadata([{"name": SMALL}])),
    fetch_step("Fetch: all partitions", lambda d: fetch(d, d.topics)),
    fetch_step("Fetch: one of many segments", lambda d: fetch(d, {LONG: 1}, 5 * d.sizes.segments, 1)),
    read("ListOffsets: all ends", lambda d: d.offsets_request(d.topics, -1)),
    read("ListOffsets: all partitions by time", lambda d: d.offsets_request(d.topics, d.first_timestamp_ms)),
    read("ListOffsets: many segments by time", lambda d: d.offsets_request({LONG: 1}, d.middle_timestamp_ms)),
    read("ListOffsets: highest timestamp of many segments", lambda d: d.offsets_request({LONG: 1}, -3)),
    read("OffsetFetch: all groups", lambda d: committed(d.groups), lambda r, _: all(it.topics for it in r.groups)),
    read("OffsetFetch: one group", lambda _: committed([SMALL_GROUP]), lambda r, _: r.groups[0].topics),
    read("FindCoordinator: all groups", lambda d: {"coordinator_keys": d.groups}),
    read("DescribeGroups: all groups", lambda d: {"groups": d.groups, "include_authorized_operations": True}),
    read("ListGroups", lambda _: {}, lambda r, d: len(r.groups) > len(d.groups)),
    read("ListGroups: none matches", lambda _: {"states_filter": ["CompletingRebalance"]}),
    read(
        "OffsetForLeaderEpoch: all partitions",
        lambda d: {"replica_id": -1, "topics": entries(d.topics, "topic", "partition", leader_epoch=0)},
    ),
    read("DescribeAcls: all", lambda _: acl_filter(), lambda r, _: r.resources),
    read("DescribeAcls: one topic", lambda _: acl_filter(TOPIC, SMALL, MATCH)),
    read("DescribeAcls: one group", lambda _: acl_filter(GROUP, SMALL_GROUP)),
    read("DescribeConfigs: all topics", lambda d: configs(TOPIC, list(d.topics))),
    read("DescribeConfigs: all groups", lambda d: configs(GROUP_CONFIG, d.groups)),
    read("DescribeConfigs: one topic", lambda _: configs(TOPIC, [SMALL])),
    read("DescribeConfigs: the broker", lambda _: configs(BROKER, ["1"])),
    read("DescribeLogDirs: all", lambda _: {"topics": None}, lambda r, d: len(r.results[0].topics) > len(d.topics)),
    read("DescribeLogDirs: all by name", lambda d: {"topics": indexes(d.topics, "topic", "partitions")}),
    read("DescribeLogDirs: one topic", lambda _: {"topics": indexes(ONE, "topic", "partitions")}),
    read(
        "ElectLeaders: all partitions, none needed",
        lambda d: {"topic_partitions": indexes(d.topics, "topic", "partitions"), "timeout_ms": TIMEOUT_MS},
    ),
    read("ListPartitionReassignments: none in progress", lambda _: {"topics": None}),
    read(
        "ListPartitionReassignments: all by name", lambda d: {"topics": indexes(d.topics, "name", "partition_indexes")}
    ),
    read("DescribeClientQuotas", lambda _: {"components": []}, lambda r, d: len(r.entries) >= len(d.users)),
    read("DescribeUserScramCredentials", lambda _: {"users": None}, lambda r, d: len(r.results) >= len(d.users)),
    read("DescribeQuorum", lambda _: {"topics": entries({"__cluster_metadata": 1}, "topic_name", "partition_index")}),
    read("DescribeCluster", lambda _: {"include_cluster_authorized_operations": True}),
    read("DescribeProducers: all partitions", lambda d: {"topics": indexes(d.topics, "name", "partition_indexes")}),
    read("DescribeTransactions: all", lambda d: {"transactional_ids": d.transactional_ids}),
    read("ListTransactions", lambda _: {}, lambda r, d: len(r.transaction_states) >= len(d.transactional_ids)),
    read("ListConfigResources", lambda _: {"resource_types": []}, lambda r, d: len(r.config_resources) > len(d.topics)),
    read("DescribeTopicPartitions: one page of all", lambda _: {"topics": [], "response_partition_limit": 100}),
    read("DescribeTopicPartitions: a wide topic", lambda _: {"topics": [{"name": WIDE}]}),
]
