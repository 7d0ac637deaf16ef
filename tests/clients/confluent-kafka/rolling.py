"""librdkafka's producers and group members for the scenario rolling-migration. rolling_clients.py there has the commands and events."""

import itertools
import os
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, Message, Producer


class Instance(threading.Thread):
    def __init__(self, role: str, name: str, bootstrap: str, topics: str, variant: str, group: str) -> None:
        super().__init__(name=name, daemon=True)
        self.role, self.topics, self.variant, self.group = role, topics.split(","), variant, group
        self.settings = {"bootstrap.servers": bootstrap, "client.id": name, "error_cb": self.report_error}
        self.is_running = True

    def report(self, event: str, *fields: object) -> None:
        os.write(1, f"{event} {self.name} {' '.join(map(str, fields))}\n".encode())

    def report_error(self, error: KafkaError | None, _partitions: object = None) -> None:
        if error and error.code() != KafkaError._NO_OFFSET:  # nothing to commit
            self.report("error", error)

    def report_delivery(self, error: KafkaError | None, sent: Message) -> None:
        self.report_error(error)
        if not error:
            offset = -1 if sent.offset() is None else sent.offset()
            self.report("ack", sent.topic(), sent.partition(), offset, sent.value().decode())

    def produce(self) -> None:
        producer = Producer(self.settings | {"enable.idempotence": self.variant == "idempotent"})
        for n in itertools.takewhile(lambda _: self.is_running, itertools.count()):
            now, topic = time.time(), self.topics[n % len(self.topics)]
            value = f"{self.name}:{n}:{int(now * 1000)}"
            producer.produce(topic, value, partition=n % 3, on_delivery=self.report_delivery)
            while (left := now + 0.1 - time.time()) > 0.001:
                producer.poll(left)
        producer.flush()

    def consume(self) -> None:
        group = {"group.id": self.group, "group.protocol": self.variant, "on_commit": self.report_error}
        consumer = Consumer(self.settings | group | {"auto.offset.reset": "earliest", "fetch.min.bytes": 100_000})
        consumer.subscribe(self.topics)
        while self.is_running:
            record = consumer.poll(0.2)
            if record is not None and record.error():
                self.report_error(record.error())
            elif record is not None:
                self.report("read", record.topic(), record.partition(), record.offset())
        consumer.close()

    def run(self) -> None:
        try:
            getattr(self, self.role)()
        except Exception as error:
            self.report("error", repr(error))
        self.report("stopped")


instances: dict[str, Instance] = {}
for words in map(str.split, sys.stdin):
    if words[0] == "stop":
        instances[words[1]].is_running = False
    elif words[0] != "kill":
        instances[words[1]] = Instance(*words)
        instances[words[1]].start()
