"""Produces to a topic of its own, and consumes from it in a group of two, until the second line of input; then says whether anything
was to be noticed of what happened to the brokers meanwhile. Record n of a partition has the value n.

Called as: workload.py BOOTSTRAP PREFIX [GROUP_PROTOCOL]
"""
import sys
import threading
import time

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from lifecycle import Checks, expect, wait_for

PARTITIONS = 6
LONGEST_LOAD_SECONDS = 3


class Workload(Checks):
    def __init__(self, bootstrap, prefix, protocol="classic"):
        super().__init__("confluent-kafka" if protocol == "classic" else f"confluent-kafka:{protocol}")
        self.protocol = protocol
        self.settings = {"bootstrap.servers": bootstrap}
        self.topic, self.group = f"{prefix}-workload", f"{prefix}-workload-group"
        self.errors = []  # what an application would have had to handle
        # The offset of each acknowledged record, and those read in their order, by partition.
        self.acknowledged = [{} for _ in range(PARTITIONS)]
        self.read = [[] for _ in range(PARTITIONS)]
        self.sent, self.longest = [0] * PARTITIONS, 0.0
        self.producing = self.consuming = True
        self.crashing = False

    def run(self):
        admin = AdminClient(self.settings)
        admin.create_topics([NewTopic(self.topic, PARTITIONS, 3)])[self.topic].result()
        members = [Member(self), Member(self)]
        share = PARTITIONS // 2
        wait_for("two members to share the partitions", lambda: all(len(m.assigned) == share for m in members))
        changes = sum(m.changes for m in members)
        producer = threading.Thread(target=self.produce)
        producer.start()
        wait_for("the first records", lambda: all(len(records) > 10 for records in self.read))
        print("workload started", flush=True)
        sys.stdin.readline()
        self.crashing = True
        sys.stdin.readline()
        self.producing = False
        producer.join()
        self.ends(admin, members, changes)
        sys.exit(self.failed)

    def check_sends(self):
        total = sum(map(len, self.acknowledged))
        with self.check(f"no send failed of {sum(self.sent)}, the longest took {self.longest * 1000:.0f} ms"):
            expect(total == sum(self.sent), f"{total} were acknowledged; {self.errors}")
            expect(self.longest < 30, "too long")

    def ends(self, admin, members, changes):
        self.check_sends()
        total = sum(map(len, self.acknowledged))
        with self.check("every acknowledged record is read once, in order, at its offset [INTEGRITY]"):
            wait_for(f"all {total} records", lambda: sum(map(len, self.read)) >= total)
            for p, records in enumerate(self.read):
                expect(len(records) == self.sent[p], f"partition {p} has {len(records)} of {self.sent[p]}")
                for n, (value, offset) in enumerate(records):
                    expect(value == str(n).encode(), f"record {n} of partition {p} is {value}")
                    expect(self.acknowledged[p][n] == offset, f"{n} was acknowledged at {self.acknowledged[p][n]}, read at {offset}")
        self.consuming = False
        for member in members:
            member.join()
        with self.check("no poll and no commit failed"):
            expect(not self.errors, self.errors)
        with self.check("no rebalance, as no member came or went"):
            found = sum(m.changes for m in members)
            expect(found == changes, f"{found - changes} changes")
        with self.check("committed offsets are those of the ends"):
            asked = [ConsumerGroupTopicPartitions(self.group)]
            committed = admin.list_consumer_group_offsets(asked)[self.group].result().topic_partitions
            found = {at.partition: at.offset for at in committed}
            last = [member.commits[-3:] for member in members]
            expect(found == dict(enumerate(self.sent)), f"{found}, not {self.sent}; last commits: {last}")

    def produce(self):
        producer = Producer({**self.settings, "enable.idempotence": True, "linger.ms": 2})
        i = 0
        while self.producing:
            p = i % PARTITIONS
            n, start = self.sent[p], time.monotonic()
            self.sent[p] += 1
            i += 1

            def delivered(error, message, p=p, n=n, start=start):
                self.longest = max(self.longest, time.monotonic() - start)
                if error:
                    self.errors.append(f"send: {error}")
                else:
                    self.acknowledged[p][n] = message.offset()

            producer.produce(self.topic, str(n).encode(), partition=p, on_delivery=delivered)
            producer.poll(0.02 if p == PARTITIONS - 1 else 0)
        left = producer.flush(30)
        if left:
            self.errors.append(f"{left} were never delivered")


class Member(threading.Thread):
    def __init__(self, workload):
        super().__init__(daemon=True)
        self.workload, self.assigned, self.changes = workload, set(), 0
        self.commits = []  # librdkafka retries a failed commit with its old offsets, possibly after newer ones
        self.loading_since = None
        self.start()

    def moved(self, assigned):
        def told(_, partitions):
            if self.workload.consuming:
                moved = {p.partition for p in partitions}
                self.changes += bool(moved)
                self.assigned = self.assigned | moved if assigned else self.assigned - moved

        return told

    def committed(self, error, partitions):
        self.commits.append((error and error.name(), [at.offset for at in partitions]))
        # A new coordinator responds with this until it has read its partition, as in Kafka. librdkafka retries a commit only twice.
        if not error:
            self.loading_since = None
        elif error.code() == KafkaError.COORDINATOR_LOAD_IN_PROGRESS:
            self.loading_since = self.loading_since or time.monotonic()
            if time.monotonic() - self.loading_since < LONGEST_LOAD_SECONDS:
                return
        # What is worth another try is tried with the next commit, also when the coordinator was not found yet.
        # With KIP-848, a commit also times out if it delays a heartbeat by one interval, as it does while a killed broker is in the ISR.
        if error and error.code() == KafkaError._TIMED_OUT and self.workload.protocol == "consumer" and self.workload.crashing:
            return
        if error and not error.retriable() and error.code() not in (KafkaError._WAIT_COORD, KafkaError._TRANSPORT):
            self.workload.errors.append(f"commit: {error}")

    def run(self):
        try:
            consumer = Consumer({
                **self.workload.settings, "group.id": self.workload.group, "auto.offset.reset": "earliest",
                "auto.commit.interval.ms": 200, "on_commit": self.committed, "group.protocol": self.workload.protocol,
            })
            consumer.subscribe([self.workload.topic], on_assign=self.moved(True), on_revoke=self.moved(False))
            while self.workload.consuming:
                for message in consumer.consume(500, timeout=0.1):
                    if message.error():
                        raise KafkaException(message.error())
                    self.workload.read[message.partition()].append((message.value(), message.offset()))
            consumer.close()
        except Exception as error:
            self.workload.errors.append(f"consumer: {error}")


if __name__ == "__main__":
    Workload(*sys.argv[1:]).run()
