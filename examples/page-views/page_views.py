"""Produces page views, then counts them by page. Arguments: BOOTSTRAP TOPIC GROUP."""

import json
import sys
from collections import Counter

from kafka import KafkaConsumer, KafkaProducer  # type: ignore[import-untyped]

VIEWS = 10_000
COMMIT_EVERY = 1_000
PAGES = ["/"] * 4 + ["/docs"] * 3 + ["/download"] * 2 + ["/about"]


def produce(bootstrap: str, topic: str) -> None:
    with KafkaProducer(bootstrap_servers=bootstrap, acks="all") as producer:
        results = []
        for number in range(VIEWS):
            view = {"user": f"user-{number % 97}", "page": PAGES[number % len(PAGES)]}
            results.append(producer.send(topic, key=view["user"].encode(), value=json.dumps(view).encode()))
        for result in results:
            result.get(timeout=30)  # raises an exception if the record was not stored


def count(bootstrap: str, topic: str, group: str) -> Counter[str]:
    views: Counter[str] = Counter()
    seen = 0
    with KafkaConsumer(
        topic, bootstrap_servers=bootstrap, group_id=group, auto_offset_reset="earliest", enable_auto_commit=False
    ) as consumer:
        while seen < VIEWS:
            # commit() covers all records that poll() has returned, so do not poll past the next commit.
            batches = consumer.poll(timeout_ms=30_000, max_records=COMMIT_EVERY - seen % COMMIT_EVERY)
            records = [record for batch in batches.values() for record in batch]
            views.update(json.loads(record.value)["page"] for record in records)
            seen += len(records)
            if records and seen % COMMIT_EVERY == 0:
                # A real application saves its counts here. After a crash, it then rereads at most 1,000 records.
                consumer.commit()
                print(f"committed after {seen} records")
    return views


if __name__ == "__main__":
    bootstrap, topic, group = sys.argv[1:]
    produce(bootstrap, topic)
    for page, total in count(bootstrap, topic, group).most_common():
        print(f"{total:6} {page}")
