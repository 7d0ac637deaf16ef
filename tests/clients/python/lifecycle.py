"""A topic's life as every Python client here plays it: create, produce, consume, share in a group, look up offsets, delete.

A client is a class whose methods are called below; it lacks those that it cannot do, and says in `codecs`, `headers` and
`timestamps` what its records can carry. Called as: program BOOTSTRAP PREFIX, or program BOOTSTRAP PREFIX transact.
"""
import contextlib
import faulthandler
import logging
import os
import sys
import threading
import time
from collections import namedtuple
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[3] / "benches/shared"))

import waiting

Record = namedtuple("Record", "partition offset key value headers timestamp")

COUNT = 3000
PARTITIONS = 3
BASE_TIME = int(time.time() * 1000) - 3_600_000  # recent, or retention would remove the records

wait_for = partial(waiting.wait_for, seconds=30, pause=0.05)


class Checks:
    def __init__(self, name):
        self.name, self.failed = name, False

    def does(self, what):
        """False for a check whose first word is in $WITHOUT: the broker is known not to serve that yet (see ../README.md)."""
        if what.split()[0].rstrip(":") not in os.environ.get("WITHOUT", "").split():
            return True
        print(f"later {self.name} {what}", flush=True)
        return False

    @contextlib.contextmanager
    def check(self, what):
        try:
            yield
            print(f"ok {self.name} {what}", flush=True)
        except Exception as error:
            self.failed = True
            print(f"FAIL {self.name} {what}: {type(error).__name__}: {error}", flush=True)


def expect(condition, message):
    if not condition:
        raise AssertionError(message)


def make_records(client, label, count=COUNT):
    return [
        Record(
            partition=None,
            offset=None,
            key=f"{label}/{i % 50}".encode(),
            value=f"{label} {i} {'x' * 100}".encode(),
            headers=[("number", str(i).encode())] if client.headers else [],
            timestamp=BASE_TIME + i if client.timestamps else None,
        )
        for i in range(count)
    ]


def contents(client, records):
    """What a record carries, without the place where it lies."""
    return sorted((r.key, r.value, r.headers, r.timestamp if client.timestamps else None) for r in records)


def verify(client, label, sent, consumed):
    """All of `sent` came back once and unchanged, each key in one partition, each partition in the order of sending."""
    mine = [r for r in consumed if r.value.startswith(f"{label} ".encode())]
    expect(len(mine) == len(sent), f"sent {len(sent)} records, {len(mine)} came back")
    for got, want in zip(contents(client, mine), contents(client, sent)):
        expect(got == want, f"sent {want}, got {got}")
    last, home = {}, {}
    for r in mine:
        number = int(r.value.split()[1])
        expect(last.get(r.partition, -1) < number, f"partition {r.partition} is out of order at offset {r.offset}")
        expect(home.setdefault(r.key, r.partition) == r.partition, f"key {r.key} is in two partitions")
        last[r.partition] = number


class Member(threading.Thread):
    """One member of a group, polling in a thread of its own as an application would."""

    opened = []

    def __init__(self, client, group, topic):
        super().__init__(daemon=True)
        self.client, self.group, self.topic = client, group, topic
        self.records, self.assigned, self.leaving, self.error = [], set(), False, None
        self.rejected_commits = 0
        self.opened.append(self)
        self.start()

    def run(self):
        try:
            consumer = self.client.group_consumer(self.group, self.topic)
            while not self.leaving or not self.committed(consumer):
                self.records += consumer.poll()
                self.assigned = consumer.assigned()
            consumer.close()
        except Exception as error:
            self.error = error

    def committed(self, consumer):
        """False while the group shares its partitions out again: a member polls then, and commits again."""
        try:
            consumer.commit()
            return True
        except Exception as error:
            if type(error).__name__ != "RebalanceInProgressError":
                raise
            self.rejected_commits += 1
            return False

    def leave(self):
        self.leaving = True
        self.join(30)
        if self.error:
            raise self.error
        if self.is_alive():
            faulthandler.dump_traceback(all_threads=True)
            raise AssertionError(f"a member did not close within 30 s; {self.rejected_commits} commits were rejected by a rebalance")


def group_checks(client, checks, topic, group, sent):
    with checks.check("group of two, one leaves, the other takes over"):
        one, two = Member(client, group, topic), Member(client, group, topic)
        wait_for("two members to share the partitions", lambda: one.error or two.error or one.assigned and two.assigned and len(one.assigned | two.assigned) == PARTITIONS
                 and not one.assigned & two.assigned)
        two.leave()
        wait_for("the remaining member to take over", lambda: one.error or len(one.assigned) == PARTITIONS)
        # Whoever has read what is written now stands at the end of every partition.
        last = make_records(client, "last", 100)
        client.produce(topic, last, "none", "all")
        wait_for("the group to reach the end", lambda: one.error or {r.value for r in one.records} >= {r.value for r in last})
        seen, wanted = {r.value for r in one.records + two.records}, {r.value for r in sent + last}
        expect(seen == wanted, f"the group read {len(seen)} of {len(wanted)} records")
        one.leave()
    with checks.check("group continues from the committed offset"):
        more = make_records(client, "more", 100)
        client.produce(topic, more, "none", "all")
        again = Member(client, group, topic)
        wait_for("the group to read the new records", lambda: again.error or len(again.records) >= len(more))
        again.leave()
        old = [r for r in again.records if not r.value.startswith(b"more ")]
        expect(not old, f"{len(old)} records came again, the first from partition {old and old[0].partition} offset {old and old[0].offset}")
        expect(contents(client, again.records) == contents(client, more), "[DATA_LOSS] records came back changed")
    for member in Member.opened:  # also after a failure, or it would keep the group and the topic alive
        member.leaving = True
        member.join(10)


def offset_checks(client, checks, topic):
    with checks.check("offsets: earliest, latest"):
        ends = [client.end_offsets(topic, partition) for partition in range(PARTITIONS)]
        expect(all(earliest == 0 for earliest, _ in ends), f"earliest offsets are not 0: {ends}")
        total = sum(latest for _, latest in ends)
        expect(total == len(client.consume(topic, total)), f"latest offsets add up to {total}")
    if hasattr(client, "offset_at"):
        with checks.check("offsets: by timestamp"):
            records = [r for r in client.consume(topic, total) if r.partition == 0]
            wanted = BASE_TIME + COUNT // 2
            first = next(r.offset for r in records if r.timestamp >= wanted)
            found = client.offset_at(topic, 0, wanted)
            expect(found == first, f"timestamp {wanted} is at offset {first}, found {found}")


def transaction_checks(client, checks, prefix):
    with checks.check("idempotent produce"):
        topic, records = f"{prefix}-idempotent", make_records(client, "idempotent")
        client.create_topic(topic, PARTITIONS)
        client.produce(topic, records, "none", "all", idempotent=True)
        verify(client, "idempotent", records, client.consume(topic, COUNT))
    what = "transactions: one aborted, one committed, read_committed"
    if not checks.does(what):
        return
    with checks.check(what):
        topic = f"{prefix}-transactions"
        aborted, committed = make_records(client, "aborted", 100), make_records(client, "committed", 100)
        client.create_topic(topic, PARTITIONS)
        transaction = client.transactional(f"{prefix}-id", topic)
        transaction(aborted, False)
        transaction(committed, True)
        found = client.consume(topic, 200)
        expect(contents(client, found) == contents(client, aborted + committed), f"read_uncommitted found {len(found)} records")
        found = client.consume(topic, 100, isolation="read_committed")
        expect(contents(client, found) == contents(client, committed), f"read_committed found {len(found)} records")


def transact(client, checks, topic):
    """One transaction after the other, the second of three aborted, while brokers come and go; until a line of input says `done`."""
    done = threading.Thread(target=lambda: all(line != "done\n" for line in sys.stdin), daemon=True)
    done.start()
    outcomes, number, longest = {True: [], False: [], None: []}, 0, 0
    with checks.check("transactions: none failed"):
        transaction = client.transactional(topic, topic)
        while done.is_alive() or number % 3:  # the last one is committed
            records, start = make_records(client, f"transaction-{number}", 10), time.monotonic()
            outcomes[transaction(records, number % 3 != 1)].append(records)
            if number == 0:
                print("workload started", flush=True)
            number, longest = number + 1, max(longest, time.monotonic() - start)
    if checks.failed:
        return  # what became of that transaction nobody knows
    committed, unknown = outcomes[True], outcomes[None]
    what = f"{len(committed)} of {number} transactions were committed, the longest took {longest * 1000:.0f} ms"
    with checks.check(f"{what}: every acknowledged record is there, and no other [INTEGRITY]"):
        found = client.consume(topic, sum(map(len, committed + unknown)), isolation="read_committed")
        there = {r.value for r in found}
        # Of those that nobody knows of all is there, or nothing.
        sent = [r for records in committed + [u for u in unknown if u[0].value in there] for r in records]
        expect(contents(client, found) == contents(client, sent), f"{len(found)} of {len(sent)} records, or others")
        numbers = [[int(r.value.split()[0].split(b"-")[1]) for r in found if r.partition == p] for p in range(PARTITIONS)]
        expect(all(n == sorted(n) for n in numbers), "transactions are out of order")


def run(name, client_class):
    logging.basicConfig(level=os.environ.get("CLIENT_LOG", "CRITICAL"), format="%(asctime)s %(name)s %(levelname)s %(message)s")
    bootstrap, prefix, *only = sys.argv[1:]
    client, checks, topic = client_class(bootstrap, prefix), Checks(name), f"{prefix}-life"
    if only:
        transact(client, checks, f"{prefix}-{only[0]}")
        sys.exit(checks.failed)
    if hasattr(client, "create_topic"):
        with checks.check(f"create a topic of {PARTITIONS} partitions"):
            client.create_topic(topic, PARTITIONS)

    sent = {}
    for codec, acks in [(codec, "all") for codec in client.codecs] + [("none", "1"), ("none", "0")]:
        label = f"{codec}-acks-{acks}"
        with checks.check(f"produce {COUNT} records, {codec}, acks={acks} [TRANSFER]"):
            client.produce(topic, make_records(client, label), codec, acks)
            sent[label] = make_records(client, label)

    total = sum(map(len, sent.values()))
    consumed = []
    with checks.check(f"consume {total} records [TRANSFER]"):
        consumed = client.consume(topic, total)
    for label, records in sent.items():
        with checks.check(f"records of {label} came back in order [READBACK]"):
            verify(client, label, records, consumed)

    if hasattr(client, "group_consumer"):
        group_checks(client, checks, topic, f"{prefix}-group", [r for records in sent.values() for r in records])
    offset_checks(client, checks, topic)
    if hasattr(client, "transactional"):
        transaction_checks(client, checks, prefix)
    for what, check in getattr(client, "more_checks", lambda: {})().items():
        with checks.check(what):
            check()
    with checks.check("unknown topic is a clear error"):
        client.unknown_topic(f"{prefix}-nobody")
    if hasattr(client, "delete_topic"):
        with checks.check("delete the topic"):
            client.delete_topic(topic)
            wait_for("the deletion of the topic", lambda: not client.topic_exists(topic))
    sys.exit(checks.failed)
