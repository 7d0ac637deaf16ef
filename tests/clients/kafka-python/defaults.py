"""Produces numbered records with the default settings, until its input ends. Prints `ok N` or `failed N ERROR` for each."""

import itertools
import select
import sys

from kafka import KafkaProducer
from kafka.errors import KafkaError

producer = KafkaProducer(bootstrap_servers=sys.argv[1].split(","))
for number in itertools.count():
    try:
        producer.send(sys.argv[2], str(number).encode()).get(timeout=60)
        print("ok", number, flush=True)
    except KafkaError as error:
        print("failed", number, type(error).__name__, flush=True)
    if select.select([sys.stdin], [], [], 0.005)[0]:
        break
producer.close()
