"""pykafka 2.8.0. By default it assumes Kafka 0.9, and so uses message format 0."""

import functools
import itertools
import os

from checks import PARTITIONS, TIMEOUT, Record, expect, run, wait_for
from pykafka import KafkaClient
from pykafka.common import CompressionType
from pykafka.partitioners import hashing_partitioner


class PyKafka(object):
    def __init__(self, bootstrap):
        self.bootstrap = bootstrap
        self.clients = []  # topics hold only weak references to their client
        self.producers = [("Producer", ["none", "gzip", "snappy", "lz4"], self.produce)]
        kinds = [("managed", self.managed), ("ZooKeeper", self.through_zookeeper)]
        self.consumers = [(name, functools.partial(self.consume, join)) for name, join in kinds]
        self.more_checks = [
            ("%s group of two, one leaves, the other takes over" % name, functools.partial(self.rebalance, name, join))
            for name, join in kinds
        ]

    def topic(self, name, **addresses):
        self.clients.append(KafkaClient(**addresses))
        return self.clients[-1].topics[name]

    def produce(self, topic, codec, records):
        producer = self.topic(topic, hosts=self.bootstrap).get_producer(
            compression=getattr(CompressionType, codec.upper()),
            partitioner=hashing_partitioner,
            required_acks=-1,
            linger_ms=50,
            max_request_size=50000,  # above 64 KiB, its lz4 frames have linked blocks, which Kafka rejects too
            delivery_reports=True,
        )
        for key, value in records:
            producer.produce(value, partition_key=key)
        for _ in records:
            _, error = producer.get_delivery_report(timeout=TIMEOUT)
            expect(error is None, repr(error))
        producer.stop()

    def managed(self, topic, group):
        topic = self.topic(topic, hosts=self.bootstrap)
        return topic.get_balanced_consumer(group, managed=True, consumer_timeout_ms=TIMEOUT * 1000)

    def through_zookeeper(self, topic, group):
        """This client is given no broker address: it finds the brokers in ZooKeeper."""
        zookeeper = os.environ["ZOOKEEPER"]
        topic = self.topic(topic, zookeeper_hosts=zookeeper)
        # Without compacted_topic, this consumer stops at a gap in the offsets, such as a transaction marker leaves.
        return topic.get_balanced_consumer(
            group, zookeeper_connect=zookeeper, consumer_timeout_ms=TIMEOUT * 1000, compacted_topic=True
        )

    def consume(self, join, topic, group, count):
        consumer = join(topic, group)
        records = [
            Record(m.partition_id, m.offset, m.partition_key, m.value) for m in itertools.islice(consumer, count)
        ]
        expect(len(records) == count, "read %d of %d records" % (len(records), count))
        consumer.commit_offsets()
        consumer.stop()
        return records

    def rebalance(self, name, join, topic):
        def held(consumer):
            return list(consumer.partitions or [])

        group = "%s-pair-%s" % (topic, name)
        one, two = join(topic, group), join(topic, group)
        wait_for(
            lambda: held(one) and held(two) and sorted(held(one) + held(two)) == list(range(PARTITIONS)),
            "two members do not share the partitions",
        )
        two.stop()
        wait_for(lambda: len(held(one)) == PARTITIONS, "the remaining member did not take over")
        one.stop()


run(PyKafka)
