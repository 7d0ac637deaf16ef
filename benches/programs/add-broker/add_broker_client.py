"""The producer of benches/add-broker: `BOOTSTRAP PARTITIONS MIB`.

Fills the topic with partitions of uneven sizes, prints a line, and then produces steadily. For each line on its input, it prints
the p99 and the maximum of the latencies since the previous one, in ms.
"""

import itertools
import os
import random
import select
import sys
import time
from functools import partial

import confluent_kafka  # type: ignore[import-not-found]

RECORDS_PER_SECOND = 500


def main(bootstrap: str, partitions: int, mib: int) -> None:
    producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 0})
    latencies: list[float] = []

    def delivered(due: float, error: object, _: object) -> None:
        if error:
            sys.exit(f"a record was not delivered: {error}")
        latencies.append(time.monotonic() - due)

    value = os.urandom(1 << 19)
    for partition in random.Random(1).choices(range(partitions), range(1, partitions + 1), k=2 * mib):
        producer.produce("orders", value, partition=partition, on_delivery=partial(delivered, 0))
        while len(producer) > 64:
            producer.poll(0.1)
    producer.flush()
    print("filled", flush=True)
    began = time.monotonic()
    for number in itertools.count():
        due = began + number / RECORDS_PER_SECOND
        while time.monotonic() < due:
            producer.poll(0.001)
        producer.produce("orders", value[:1024], partition=number % partitions, on_delivery=partial(delivered, due))
        if latencies and select.select([sys.stdin], [], [], 0)[0]:
            if not sys.stdin.readline():
                producer.flush()
                return
            latencies.sort()
            print(1000 * latencies[len(latencies) * 99 // 100], 1000 * latencies[-1], flush=True)
            latencies.clear()


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]))
