"""The workload of workload.py with a share group of two. At the first line of input, one member leaves and another joins.

Called as: share_workload.py BOOTSTRAP PREFIX share
"""

import sys
import threading
from typing import Any

from confluent_kafka import AcknowledgeType, ShareConsumer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType
from lifecycle import expect, wait_for
from new_groups import checked
from workload import PARTITIONS, Workload


class ShareWorkload(Workload):
    def __init__(self, *arguments: str) -> None:
        super().__init__(*arguments)
        self.delivered: list[dict[int, int]] = [{} for _ in range(PARTITIONS)]  # each record's offset, by partition
        self.accepted: set[tuple[int, int]] = set()  # the partitions and offsets that a broker has confirmed
        self.repeated: list[tuple[int, int]] = []

    def run(self) -> None:
        admin = AdminClient(self.settings)
        admin.create_topics([NewTopic(self.topic, PARTITIONS, 3)])[self.topic].result()
        earliest = ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET)
        group = ConfigResource(ResourceType.GROUP, self.group, incremental_configs=[earliest])
        admin.incremental_alter_configs([group])[group].result()
        members = [Member(self), Member(self)]
        producer = threading.Thread(target=self.produce, daemon=True)
        producer.start()
        wait_for("records for every member", lambda: all(member.served for member in members))
        print("workload started", flush=True)
        sys.stdin.readline()
        members[0].consuming = False
        members.append(Member(self))
        sys.stdin.readline()
        with self.check("a member leaves, and a new one receives records"):
            wait_for("its records", lambda: members[-1].served)
        self.producing = False
        producer.join()
        self.check_sends()
        with self.check("every acknowledged record is delivered, at its offset [INTEGRITY]"):
            # A member that could not reach its coordinator to leave keeps its partitions for 45 s, and locks last 30 s.
            wait_for(
                "the delivery of exactly the acknowledged records",
                lambda: self.delivered == self.acknowledged,
                seconds=90,
            )
        for member in members:
            member.consuming = False
            member.join()
        with self.check(f"none of {len(self.accepted)} accepted records is delivered again"):
            expect(self.accepted and not self.repeated, f"partitions and offsets: {self.repeated[:10]}")
        with self.check("no poll failed"):
            expect(not self.errors, self.errors)
        sys.exit(self.failed)


class Member(threading.Thread):
    def __init__(self, workload: ShareWorkload) -> None:
        super().__init__(daemon=True)
        self.workload, self.consuming, self.served = workload, True, False
        self.start()

    def run(self) -> None:
        settings = {**self.workload.settings, "group.id": self.workload.group, "share.acknowledgement.mode": "explicit"}
        try:
            with ShareConsumer(settings) as consumer:
                consumer.subscribe([self.workload.topic])
                while self.consuming:
                    self.poll(consumer)
        except Exception as error:
            self.workload.errors.append(f"share consumer: {error}")

    def poll(self, consumer: Any) -> None:
        received = []
        for message in map(checked, consumer.poll(0.1)):
            self.served = True
            received.append((message.partition(), message.offset()))
            self.workload.delivered[message.partition()][int(message.value())] = message.offset()
            consumer.acknowledge(message, AcknowledgeType.ACCEPT)
        self.workload.repeated.extend(record for record in received if record in self.workload.accepted)
        # An acknowledgement fails if the partition's leader has changed. Its record may then be delivered again.
        confirmed = {at.partition for at, error in consumer.commit_sync().items() if not error}
        self.workload.accepted.update(record for record in received if record[0] in confirmed)


if __name__ == "__main__":
    ShareWorkload(*sys.argv[1:]).run()
