"""Confluent's Python serializers: client.py BOOTSTRAP REGISTRY write | read COUNT. See ../README.md."""

import json
import sys
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.json_format import MessageToDict, ParseDict
from order_pb2 import Order

EXTENSIONS = {"avro": "avsc", "protobuf": "proto", "json": "json"}
IN_HEADER = {"schema.id.serializer": header_schema_id_serializer}
BOOTSTRAP, URL = sys.argv[1:3]
ORDERS = [json.loads(line) for line in Path("orders").read_text().splitlines()]

# The retries outlast an election.
registry = SchemaRegistryClient({"url": URL, "max.retries": 100, "retries.max.wait.ms": 500})
producer = Producer({"bootstrap.servers": BOOTSTRAP, "enable.idempotence": True})


def order_schema(topic):
    """Registers the schemas that it references."""
    references = []
    for name in "address", "customer":
        file = f"{name}.{EXTENSIONS[topic]}"
        registry.register_schema(file, Schema(Path(file).read_text(), topic.upper(), references))
        references = [SchemaReference(f"shop.{name.title()}" if topic == "avro" else file, file, 1)]
    return Schema(Path(f"order.{EXTENSIONS[topic]}").read_text(), topic.upper(), references)


def serialize(topic, order, conf):
    """Returns the value and the headers."""
    if topic == "avro":
        serializer = AvroSerializer(registry, order_schema(topic), conf=conf)
    elif topic == "json":
        serializer = JSONSerializer(order_schema(topic), registry, conf=conf)
    else:
        serializer, order = ProtobufSerializer(Order, registry, conf), ParseDict(order, Order())
    headers = []
    return serializer(order, SerializationContext(topic, MessageField.VALUE, headers)), headers


def produce(topic, value, headers=None):
    """Returns the error, if any."""
    errors = []
    producer.produce(topic, value, headers=headers, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(30) == 0, f"no delivery report from {topic} in 30 s"
    return errors[0]


def write():
    for topic in EXTENSIONS:
        for order, conf in zip(ORDERS, ({}, IN_HEADER)):
            error = produce(topic, *serialize(topic, order, conf))
            assert error is None, f"{topic}: {error}"


def read(count):
    protobuf = ProtobufDeserializer(Order, schema_registry_client=registry)
    deserializers = {
        "avro": AvroDeserializer(registry),
        "protobuf": lambda value, context: MessageToDict(protobuf(value, context)),
        "json": JSONDeserializer(None, schema_registry_client=registry),
    }
    consumer = Consumer(
        {"bootstrap.servers": BOOTSTRAP, "group.id": "python", "enable.auto.commit": False, "fetch.wait.max.ms": 50}
    )
    for topic, deserialize in deserializers.items():
        consumer.assign([TopicPartition(topic, 0, 0)])
        records = consumer.consume(int(count), 30)
        assert len(records) == int(count), f"{len(records)} records from {topic} in 30 s"
        for record in records:
            assert not record.error(), record.error()
            context = SerializationContext(topic, MessageField.VALUE, record.headers())
            print(json.dumps(deserialize(record.value(), context)))
    consumer.close()


if __name__ == "__main__":
    {"write": write, "read": read}[sys.argv[3]](*sys.argv[4:])
