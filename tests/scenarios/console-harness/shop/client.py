"""A shop's records, through Confluent's Python serializers: client.py write | read FORMAT=TOPIC...

`read` prints each record as a line of JSON, as the deserializer returns it. The module order_pb2 is compiled from order.proto.
"""

import json
import os
import sys
import uuid
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.json_format import MessageToDict
from order_pb2 import Order

RECORDS = 600
START = datetime(2026, 3, 1, 23, 55, tzinfo=UTC)
CITIES = ["Tromsø", "Frankfurt am Main", "Köln", "Llanfairpwllgwyngyll", "São Paulo"]
HERE = Path(__file__).parent
CONNECTION = {"bootstrap.servers": os.environ["JACKDAW_BOOTSTRAP_SERVER"]}

registry = SchemaRegistryClient({"url": os.environ["SCHEMA_REGISTRY_URL"], "max.retries": 20})


def identifier(number):
    return uuid.uuid5(uuid.NAMESPACE_OID, str(number))


def payment(number):
    created = START + timedelta(seconds=number)
    return {
        "id": identifier(number),
        "sequence": 2**53 + number,
        "created": created,
        "due": created.date() + timedelta(days=number % 30),
        "amount": Decimal(number * 1250 - 5000).scaleb(-2),
        "currency": ["EUR", "NOK", "JPY"][number % 3],
        "merchant": {"name": "Nordlicht Tee- und Kaffeehandelsgesellschaft mbH", "city": CITIES[number % 5]},
        **({"channel": "terminal", "coupon": "SPRING-2026"} if number % 40 else {}),
    }


def order(number):
    return Order(
        id=f"ORD-2026-{number:08}",
        status=number % 3,
        paid=number % 5 > 0,
        total=number % 7 * 1106.25,
        items=[Order.Item(sku=f"TEA-{number + item:05}", quantity=(number + item) % 23) for item in range(3)],
        placed=START + timedelta(seconds=number),
        city=CITIES[number % 5],
    )


def shipment(number):
    return {
        "tracking": f"00340434161094{number:06}",
        "weight": number % 50 + 0.25,
        "express": number % 4 == 0,
        "destination": {"city": CITIES[number % 5], "street": f"Friedrich-Ebert-Anlage {number}"},
    }


def write(topics):
    writers = {
        "avro": (payment, AvroSerializer(registry, (HERE / "payment.avsc").read_text())),
        "protobuf": (order, ProtobufSerializer(Order, registry)),
        "json": (shipment, JSONSerializer((HERE / "shipment.json").read_text(), registry)),
    }
    producer = Producer({**CONNECTION, "client.id": "checkout-service-7f9c6d5b8-x2x4q", "enable.idempotence": True})
    errors = []
    for kind, topic in topics:
        create, serialize = writers[kind]
        for number in range(RECORDS):
            value = serialize(create(number), SerializationContext(topic, MessageField.VALUE))
            headers = {"traceparent": f"00-{identifier(number).hex}-00f067aa0ba902b7-01", "id": str(number)}
            producer.produce(
                topic, value, str(identifier(number)), headers=headers, on_delivery=lambda it, _: errors.append(it)
            )
    assert producer.flush(30) == 0 and not any(errors), errors


def records_of(topic):
    consumer = Consumer({**CONNECTION, "group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True})
    unread = set(consumer.list_topics(topic, 30).topics[topic].partitions)
    consumer.assign([TopicPartition(topic, partition, 0) for partition in unread])
    while unread:
        record = consumer.poll(30)
        assert record is not None, f"no record from {topic} in 30 s"
        if record.error():
            assert record.error().code() == KafkaError._PARTITION_EOF, record.error()
            unread.discard(record.partition())
        else:
            yield record
    consumer.close()


def read(topics):
    protobuf = ProtobufDeserializer(Order, schema_registry_client=registry)
    deserializers = {
        "avro": AvroDeserializer(registry),
        "protobuf": lambda *it: MessageToDict(protobuf(*it), always_print_fields_with_no_presence=True),
        "json": JSONDeserializer(None, schema_registry_client=registry),
    }
    for kind, topic in topics:
        for record in records_of(topic):
            value = deserializers[kind](record.value(), SerializationContext(topic, MessageField.VALUE))
            if kind == "avro":
                value["sequence"] = str(value["sequence"])  # JavaScript would round it
            place = {"topic": topic, "partition": record.partition(), "offset": record.offset()}
            print(json.dumps({**place, "key": record.key().decode(), "value": value}, default=str))


if __name__ == "__main__":
    {"write": write, "read": read}[sys.argv[1]]([argument.split("=") for argument in sys.argv[2:]])
