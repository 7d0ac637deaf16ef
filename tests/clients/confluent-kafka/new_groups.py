"""Checks of consumer groups (KIP-848) and share groups (KIP-932). One thread polls all members in turn."""

from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any

from confluent_kafka import AcknowledgeType, Consumer, ConsumerGroupType, KafkaException, Message, ShareConsumer
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType
from lifecycle import PARTITIONS, expect, make_records, wait_for

BATCH = 300


class Group:
    """A group with a topic of the same name. It counts how often its members process each record."""

    def __init__(self, client: Any, suffix: str) -> None:
        self.client, self.name = client, f"{client.prefix}-{suffix}"
        self.members: list[Any] = []
        self.sent: Counter[bytes | None] = Counter()
        self.processed: Counter[bytes | None] = Counter()
        client.create_topic(self.name, PARTITIONS)

    def poll(self, member: Any) -> None:
        raise NotImplementedError

    def poll_for(self, what: str, condition: Callable[[], bool]) -> None:
        def polled() -> bool:
            for member in self.members:
                self.poll(member)
            return condition()

        wait_for(what, polled)

    def produce(self, label: str) -> None:
        records = make_records(self.client, label, BATCH)
        self.client.produce(self.name, records, "none", "all")
        self.sent.update(record.value for record in records)

    def transfer(self, label: str) -> None:
        """Produces a batch, and expects that the group then has processed every record of the topic once."""
        self.produce(label)
        self.poll_for(f"the records of the batch '{label}'", lambda: self.processed >= self.sent)
        repeated = self.processed - self.sent
        expect(not repeated, f"{len(repeated)} records were processed twice after the batch '{label}'")

    def leave(self) -> None:
        self.members.pop().close()

    def close(self) -> None:
        while self.members:
            self.leave()


def checked(message: Message) -> Message:
    if error := message.error():
        raise KafkaException(error)
    return message


class ConsumerGroup(Group):
    """Its members commit automatically, which includes before they revoke a partition and when they close."""

    def join(self) -> None:
        member = Consumer(
            {
                **self.client.settings,
                "group.id": self.name,
                "group.protocol": "consumer",
                "auto.offset.reset": "earliest",
            }
        )
        member.subscribe([self.name])
        self.members.append(member)

    def poll(self, member: Consumer) -> None:
        while (message := member.poll(0.02)) is not None:
            self.processed[checked(message).value()] += 1

    def is_balanced(self) -> bool:
        assignments = [[p.partition for p in member.assignment()] for member in self.members]
        return all(assignments) and sorted(p for partitions in assignments for p in partitions) == list(
            range(PARTITIONS)
        )


class ShareGroup(Group):
    """Its members release the first record that they receive, and accept all others."""

    def __init__(self, client: Any, suffix: str) -> None:
        super().__init__(client, suffix)
        self.released: Message | None = None
        self.redelivered: list[tuple[bytes | None, int | None]] = []
        self.served: set[ShareConsumer] = set()

    def alter_offset_reset(self, operation: AlterConfigOpType) -> None:
        entry = ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=operation)
        resource = ConfigResource(ResourceType.GROUP, self.name, incremental_configs=[entry])
        self.client.admin.incremental_alter_configs([resource])[resource].result()

    def join(self) -> None:
        member = ShareConsumer(
            {**self.client.settings, "group.id": self.name, "share.acknowledgement.mode": "explicit"}
        )
        member.subscribe([self.name])
        self.members.append(member)

    def poll(self, member: ShareConsumer) -> None:
        for message in map(checked, member.poll(0.1)):
            self.served.add(member)
            if message.delivery_count() != 1:
                self.redelivered.append((message.value(), message.delivery_count()))
            if self.released is None:
                self.released = message
                member.acknowledge(message, AcknowledgeType.RELEASE)
            else:
                self.processed[message.value()] += 1
                member.acknowledge(message, AcknowledgeType.ACCEPT)
        errors = [error for error in member.commit_sync().values() if error]
        expect(not errors, f"acknowledgements failed: {errors}")


def consumer_group(client: Any) -> None:
    with ExitStack() as cleanup:
        group = ConsumerGroup(client, "consumer")
        cleanup.callback(group.close)
        group.join()
        group.transfer("alone")
        group.join()
        group.poll_for("two members to share the partitions", group.is_balanced)
        group.transfer("together")
        found = client.admin.describe_consumer_groups([group.name])[group.name].result()
        expect(
            (found.type, len(found.members)) == (ConsumerGroupType.CONSUMER, 2),
            f"a {found.type} group of {len(found.members)}",
        )
        group.leave()
        group.transfer("takeover")
        group.leave()
        group.join()
        group.transfer("resumed")


def share_group(client: Any) -> None:
    with ExitStack() as cleanup:
        group = ShareGroup(client, "share")
        group.alter_offset_reset(AlterConfigOpType.SET)
        cleanup.callback(group.alter_offset_reset, AlterConfigOpType.DELETE)
        cleanup.callback(group.close)
        group.join()
        group.transfer("alone")
        expect(
            group.released and group.redelivered == [(group.released.value(), 2)],
            f"redelivered: {group.redelivered[:3]}",
        )
        group.join()

        def both_are_served() -> bool:  # A share consumer does not expose its assignment.
            group.transfer(f"together-{len(group.sent)}")
            return len(group.served) == 2

        wait_for("records for the second member", both_are_served)
        group.leave()
        group.transfer("takeover")
        group.leave()
        group.join()
        group.transfer("resumed")
