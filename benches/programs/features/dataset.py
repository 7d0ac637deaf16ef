"""The generated contents of a broker. The same seed and sizes give both systems the same names and records."""

import hashlib
import json
import random
import time
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

import bystander
from messages import TIMEOUT_S, Connection, Fields, batch, produce_request

TIMEOUT_MS = TIMEOUT_S * 1000
# `wide` has a twentieth of the partitions, `long` has the segments, and `small` is the same at every size.
WIDE, LONG, SMALL = "wide", "long", "small"
# These groups have offsets for those topics. The subject `deep` has a hundredth of the schemas as its versions.
WIDE_GROUP, SMALL_GROUP, DEEP = "wide-readers", "small-readers", "deep"
RECORDS_PER_BATCH, SEGMENT_MS = 10, 1000
TOPIC, GROUP, LITERAL, ALL, READ, ALLOW = 2, 3, 3, 2, 3, 3


class Sizes(NamedTuple):
    partitions: int = 20_000
    topics: int = 5_000
    groups: int = 5_000
    acls: int = 10_000
    schemas: int = 10_000
    segments: int = 10_000

    def times(self, factor: float) -> Sizes:
        return Sizes(*(max(2, round(count * factor)) for count in self))


def chunks[T](items: Sequence[T], size: int) -> Iterator[list[T]]:
    return (list(items[start : start + size]) for start in range(0, len(items), size))


def schema(name: str, version: int = 0) -> str:
    """Avro schemas of one name are compatible with each other."""
    fields = [{"name": field, "type": "long", "default": 0} for field in ("time", "user", f"added{version}")]
    return json.dumps({"type": "record", "name": name, "fields": fields}, separators=(",", ":"))


def acl(kind: int, name: str, principal: str, operation: int = READ) -> Fields:
    resource = {"resource_type": kind, "resource_name": name, "resource_pattern_type": LITERAL}
    return {**resource, "principal": f"User:{principal}", "host": "*", "operation": operation, "permission_type": ALLOW}


def create_request(topics: dict[str, int], configs: dict[str, str] | None = None) -> Fields:
    shared = {"replication_factor": 1, "configs": [{"name": k, "value": v} for k, v in (configs or {}).items()]}
    entries = [{"name": name, "num_partitions": count, **shared} for name, count in topics.items()]
    return {"topics": entries, "timeout_ms": TIMEOUT_MS}


def quota_request(users: Sequence[str], rate: float) -> Fields:
    ops = [{"key": "producer_byte_rate", "value": rate, "remove": False}]
    return {"entries": [{"entity": [{"entity_type": "user", "entity_name": it}], "ops": ops} for it in users]}


def scram_request(users: Sequence[str]) -> Fields:
    secret = hashlib.pbkdf2_hmac("sha256", b"password", b"salt", 4096)
    shared = {"mechanism": 1, "iterations": 4096, "salt": b"salt", "salted_password": secret}
    return {"upsertions": [{"name": user, **shared} for user in users]}


class Dataset:
    def __init__(self, sizes: Sizes, seed: int) -> None:
        self.sizes, self.rng = sizes, random.Random(seed)
        self.topics = dict.fromkeys(self.names("topic", sizes.topics), 1)
        wide = max(2, sizes.partitions // 20)
        for name in self.rng.choices(list(self.topics), k=max(0, sizes.partitions - wide - sizes.topics)):
            self.topics[name] += 1
        self.topics.update({WIDE: wide, SMALL: 1})
        self.wide = {WIDE: wide}
        self.groups = self.names("group", sizes.groups)
        self.users = self.names("user", max(2, sizes.acls // 10))
        self.transactional_ids = self.names("txn", max(2, sizes.groups // 5))
        self.versions = max(2, sizes.schemas // 100)
        # The number of items in a request that creates or deletes.
        self.bulk = max(2, sizes.topics // 10)
        self.ids: dict[str, Any] = {}
        self.first_timestamp_ms = int(time.time() * 1000) - 2 * SEGMENT_MS * sizes.segments
        self.middle_timestamp_ms = self.first_timestamp_ms + SEGMENT_MS * sizes.segments

    def names(self, prefix: str, count: int) -> list[str]:
        return [f"{prefix}-{self.rng.getrandbits(32):08x}-{number}" for number in range(count)]

    def records(self, count: int = RECORDS_PER_BATCH) -> list[tuple[bytes, bytes]]:
        bits = self.rng.getrandbits
        return [(b"key-%d" % bits(20), b'{"n":%d,"text":"%080x"}' % (bits(16), bits(320))) for _ in range(count)]

    def create(self, connection: Connection, topics: dict[str, int], configs: dict[str, str] | None = None) -> None:
        """Creates topics, and waits until they have leaders."""
        for chunk in chunks(list(topics.items()), 500):
            response = connection.call("CreateTopics", create_request(dict(chunk), configs))
            self.ids.update({topic.name: topic.topic_id for topic in response.topics})
            connection.call("ListOffsets", self.offsets_request(dict(chunk), -1))

    def fill(self, connection: Connection, topics: dict[str, int]) -> None:
        for chunk in chunks(list(topics.items()), 200):
            records = batch(self.records())
            connection.call("Produce", produce_request({name: dict.fromkeys(range(n), records) for name, n in chunk}))

    def fill_segments(self, connection: Connection, topic: str, count: int, age_ms: int = 0) -> None:
        """Each batch is newer than the previous one by more than `segment.ms`, so it starts a segment."""
        for number in range(count):
            records = batch(self.records(), self.first_timestamp_ms - age_ms + 2 * SEGMENT_MS * number)
            connection.call("Produce", produce_request({topic: {0: records}}, acks=1))

    def offsets_request(self, topics: dict[str, int], timestamp: int) -> Fields:
        entries = [
            {"name": name, "partitions": [{"partition_index": it, "timestamp": timestamp} for it in range(count)]}
            for name, count in topics.items()
        ]
        return {"replica_id": -1, "topics": entries, "timeout_ms": TIMEOUT_MS}

    def commit_request(self, group: str, topics: dict[str, int]) -> Fields:
        entries = [
            {
                "name": name,
                "topic_id": self.ids[name],
                "partitions": [{"partition_index": it, "committed_offset": 1} for it in range(count)],
            }
            for name, count in topics.items()
        ]
        return {"group_id": group, "topics": entries}

    def load(self, connection: Connection) -> None:
        # The client is no super user, so each of its requests is checked against the ACLs.
        acls = [acl(kind, "*", user, ALL) for kind in (TOPIC, GROUP) for user in ("ANONYMOUS", "admin")]
        connection.call("CreateAcls", {"creations": acls})
        self.create(connection, {**self.topics, bystander.TOPIC: 1})
        self.fill(connection, self.topics)
        self.create(connection, {LONG: 1}, {"segment.ms": str(SEGMENT_MS)})
        self.fill_segments(connection, LONG, self.sizes.segments)
        for key_type in (0, 1):
            connection.call("FindCoordinator", {"key_type": key_type, "coordinator_keys": ["any"]})
        ordinary = [name for name in self.topics if name not in (WIDE, SMALL)]
        subscriptions = {group: self.rng.choice(ordinary) for group in self.groups}
        for group, topic in {**subscriptions, WIDE_GROUP: WIDE, SMALL_GROUP: SMALL}.items():
            connection.call("OffsetCommit", self.commit_request(group, {topic: self.topics[topic]}))
        for name in self.transactional_ids:
            connection.call("InitProducerId", {"transactional_id": name, "transaction_timeout_ms": 60_000})
        pairs = self.rng.sample(
            range(len(ordinary) * len(self.users)), min(self.sizes.acls, len(ordinary) * len(self.users))
        )
        acls = [acl(TOPIC, ordinary[it % len(ordinary)], self.users[it // len(ordinary)]) for it in pairs]
        for chunk in chunks(acls, 1000):
            connection.call("CreateAcls", {"creations": chunk})
        connection.call("AlterClientQuotas", quota_request(self.users, 1e6))
        connection.call("AlterUserScramCredentials", scram_request(self.users))

    def load_schemas(self, connection: Connection) -> None:
        """Fills `_schemas` in Confluent's format, for a registry that starts later."""
        stored = [(f"{SMALL}-value", 1, schema("Small"))]
        stored += [(DEEP, version, schema("Deep", version)) for version in range(1, self.versions + 1)]
        subjects = self.names("subject", max(0, self.sizes.schemas - len(stored)))
        stored += [(subject, 1, schema(f"Record{number}")) for number, subject in enumerate(subjects)]
        records = []
        for schema_id, (subject, version, text) in enumerate(stored, 1):
            key = {"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}
            value = {"subject": subject, "version": version, "id": schema_id, "schema": text, "deleted": False}
            records.append((json.dumps(key).encode(), json.dumps(value).encode()))
        self.create(
            connection, {"_schemas": 1}, {"cleanup.policy": "compact", "unclean.leader.election.enable": "false"}
        )
        for chunk in chunks(records, 1000):
            connection.call("Produce", produce_request({"_schemas": {0: batch(chunk)}}))
