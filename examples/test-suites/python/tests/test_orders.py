import os

from kafka import KafkaConsumer, KafkaProducer

BOOTSTRAP = os.environ["KAFKA_BOOTSTRAP_SERVERS"]


def test_an_order_is_delivered() -> None:
    producer = KafkaProducer(bootstrap_servers=BOOTSTRAP)
    producer.send("orders", b"one coffee").get(timeout=10)
    producer.close()

    consumer = KafkaConsumer(
        "orders",
        bootstrap_servers=BOOTSTRAP,
        group_id="billing",
        auto_offset_reset="earliest",
        consumer_timeout_ms=30_000,
    )
    assert next(consumer).value == b"one coffee"
    consumer.close()
