"""kafka-python 1.3.1, with the API from the time of Kafka 0.8 and with the one that replaced it."""

import itertools
import time

from checks import TIMEOUT, Record, expect, run
from kafka import KafkaConsumer, KafkaProducer, KeyedProducer, SimpleClient, SimpleConsumer


class KafkaPython(object):
    def __init__(self, bootstrap):
        self.servers = bootstrap.split(",")
        self.producers = [
            ("KeyedProducer", ["none", "gzip", "snappy"], self.keyed_producer),
            ("KafkaProducer", ["none", "gzip", "snappy", "lz4"], self.kafka_producer),
        ]
        self.consumers = [("SimpleConsumer", self.simple_consumer), ("KafkaConsumer", self.kafka_consumer)]
        self.more_checks = [("KeyedProducer writes to a topic that is created automatically", self.automatic_topic)]

    def keyed_producer(self, topic, codec, records):
        client = SimpleClient(self.servers)
        client.ensure_topic_exists(topic)
        producer = KeyedProducer(client, codec=["none", "gzip", "snappy"].index(codec), req_acks=-1, ack_timeout=30000)
        for key, same_key in itertools.groupby(sorted(records, key=lambda pair: pair[0]), lambda pair: pair[0]):
            producer.send_messages(topic, key, *[value for _, value in same_key])
        client.close()

    def kafka_producer(self, topic, codec, records):
        compression = None if codec == "none" else codec
        producer = KafkaProducer(bootstrap_servers=self.servers, compression_type=compression, acks="all", linger_ms=5)
        for future in [producer.send(topic, value, key=key) for key, value in records]:
            future.get(TIMEOUT)
        producer.close()

    def simple_consumer(self, topic, group, count):
        """Uses version 0 of Fetch, OffsetCommit and OffsetFetch. Its buffer starts at 4 KiB and grows until a message fits."""
        client = SimpleClient(self.servers)
        consumer = SimpleConsumer(client, group, topic, auto_commit=False, max_buffer_size=None)
        consumer.provide_partition_info()
        records, deadline = [], time.time() + 4 * TIMEOUT
        while len(records) < count:
            expect(time.time() < deadline, "read %d of %d records" % (len(records), count))
            for partition, (offset, message) in consumer.get_messages(count - len(records), block=False):
                records.append(Record(partition, offset, message.key, message.value))
        expect(consumer.commit(), "the commit failed")
        client.close()
        return records

    def kafka_consumer(self, topic, group, count):
        consumer = KafkaConsumer(
            topic,
            bootstrap_servers=self.servers,
            group_id=group,
            enable_auto_commit=False,
            auto_offset_reset="earliest",
            consumer_timeout_ms=TIMEOUT * 1000,
        )
        records = [Record(r.partition, r.offset, r.key, r.value) for r in itertools.islice(consumer, count)]
        expect(len(records) == count, "read %d of %d records" % (len(records), count))
        consumer.commit()
        consumer.close()
        return records

    def automatic_topic(self, topic):
        self.keyed_producer(topic + "-auto", "none", [("key", "value")])
        (record,) = self.simple_consumer(topic + "-auto", topic + "-auto", 1)
        expect((record.key, record.value) == ("key", "value"), "read %r" % (record,))


run(KafkaPython)
