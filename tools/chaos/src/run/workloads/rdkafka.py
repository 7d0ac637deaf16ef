"""A librdkafka client for `jackdaw chaos run`. It writes history lines to stdout and reads the harness's responses from stdin."""

import json
import logging
import random
import sys
import time
import traceback

from confluent_kafka import OFFSET_END, Consumer, KafkaError, KafkaException, Producer, TopicPartition

# The least of retry.backoff.ms by default, with its jitter.
RETRY_BACKOFF_SECONDS = 0.08
# Less than the time that the harness waits for a helper to exit.
LAST_REQUEST_SECONDS = 8

options = json.loads(sys.argv[1])
rng = random.Random(options["seed"])
names = {(topic, partition): name for name, topic, partition in options["keys"]}
common = {
    "bootstrap.servers": options["bootstrap"],
    "socket.timeout.ms": 5000,
    "reconnect.backoff.max.ms": 500,
    "topic.metadata.refresh.interval.ms": 5000,
}


def ask(line):
    print(line, flush=True)
    return sys.stdin.readline().strip()


def begin(function, ops=None, **more):
    ask(json.dumps({"time": 0, "type": "invoke", "f": function, **({"ops": ops} if ops else {}), **more}))


def end(kind, function, ops=None, **more):
    print(json.dumps({"time": 0, "type": kind, "f": function, **({"ops": ops} if ops else {}), **more}), flush=True)


def complain(what):
    """Reports an error that no fault can explain."""
    print("complain " + " ".join(str(what).split()), flush=True)


def complain_of_loss(what: object) -> None:
    """Reports missing records, with the code of loss.rs."""
    complain(f"[DATA_LOSS] {what}")


class Log(logging.Handler):
    """librdkafka goes elsewhere by itself where a log lacks the offset it was at, and only its log says so."""

    def emit(self, record):
        text = record.getMessage()
        if "offset reset" in text:
            complain_of_loss(text)


logger = logging.getLogger("librdkafka")
logger.setLevel(logging.WARNING)
logger.propagate = False
logger.addHandler(Log())


def whole(function, **more):
    begin(function, **more)
    end("ok", function, **more)


def produce():
    """One operation sends a few records to one key; librdkafka batches, pipelines and retries them."""
    settings = {"acks": options["acks"], "enable.idempotence": options["acks"] == -1, "linger.ms": 2}
    settings.update({"compression.type": options["codec"], "max.in.flight.requests.per.connection": options["in_flight"]})
    settings.update({"delivery.timeout.ms": 45000, "request.timeout.ms": 5000, "retry.backoff.ms": 50})
    if options["acks"] != -1:
        settings["retries"] = 0
    producer = Producer({**common, **settings})
    gap = KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER
    while True:
        time.sleep(options["pause"] * rng.uniform(0.5, 1.5))
        count = rng.randint(1, 12)
        answer = ask(f"values {count}")
        if answer == "stop" or not answer:
            return
        first = int(answer)
        (topic, partition), name = rng.choice(list(names.items()))
        begin("send", [["send", name, first + i] for i in range(count)])
        offsets, errors = {}, []

        def delivered(error, message, offsets=offsets, errors=errors):
            if error is not None:
                errors.append(str(error))
                if error.code() == gap:
                    complain_of_loss(f"{name}: {error}")
            else:
                offsets[int(message.value().split(b" ")[0])] = message.offset()

        for i in range(count):
            producer.produce(topic, f"{first + i} {'x' * 60}".encode(), partition=partition, on_delivery=delivered)
        producer.flush()
        known = {value: offset for value, offset in offsets.items() if offset >= 0}
        sent = [["send", name, [known.get(first + i), first + i]] for i in range(count)]
        if errors:
            # What was acknowledged of it was.
            end("info", "send", sent, error=errors[0])
            whole("crash")
            producer = Producer({**common, **settings})
        else:
            end("ok", "send", sent)


def finish(producer, commit):
    """Ends a transaction: what came of it, and whether the producer may go on."""
    deadline = time.monotonic() + 40
    doubtful = False
    while True:
        try:
            if commit:
                doubtful = True
                producer.commit_transaction(5)
                return "ok", True
            producer.abort_transaction(5)
            # Who has asked for a commit is refused an abort if that was decided.
            return "fail", True
        except KafkaException as failed:
            error = failed.args[0]
            if error.txn_requires_abort():
                commit = False
            elif error.fatal() or not error.retriable() or time.monotonic() > deadline:
                return ("info" if doubtful else "fail"), False


def transact():
    """Each transaction writes a few records to several keys, and commits, aborts, or is left alone by a producer that ends."""
    settings = {"transactional.id": "librdkafka", "transaction.timeout.ms": options["transaction_ms"], "linger.ms": 2}
    settings.update({"delivery.timeout.ms": options["transaction_ms"], "request.timeout.ms": 5000, "retry.backoff.ms": 50})
    producer = None
    # All that this producer sent was acknowledged: after anything else, a gap may be its own.
    is_whole = True
    while True:
        time.sleep(rng.uniform(0.3, 0.9))
        count = rng.randint(1, 8)
        answer = ask(f"values {count}")
        if answer == "stop" or not answer:
            return
        if producer is None:
            producer, is_whole = Producer({**common, **settings}), True
            try:
                producer.init_transactions(10)
            except KafkaException:
                producer = None
                continue
        first = int(answer)
        sent = [[name, where, first + i] for i in range(count) for where, name in [rng.choice(list(names.items()))]]
        begin("txn", [["send", name, value] for name, _, value in sent])
        offsets, fate = {}, rng.random()

        def delivered(error, message, offsets=offsets, is_whole=is_whole):
            if error is None and message.offset() >= 0:
                offsets[int(message.value().split(b" ")[0])] = message.offset()
            elif error is not None and error.code() == KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER and is_whole:
                complain_of_loss(f"{names[message.topic(), message.partition()]}: {error}")

        kind, goes_on = "fail", True
        try:
            producer.begin_transaction()
            for _, (topic, partition), value in sent:
                producer.produce(topic, f"{value} {'x' * 60}".encode(), partition=partition, on_delivery=delivered)
            producer.flush(options["transaction_ms"] / 1000)
            if fate < 0.06:
                goes_on = False
            else:
                kind, goes_on = finish(producer, fate > 0.15)
        except KafkaException:
            kind, goes_on = finish(producer, False)
        is_whole = is_whole and kind == "ok"
        end(kind, "txn", [["send", name, [offsets.get(value), value]] for name, _, value in sent])
        if not goes_on:
            whole("crash")
            producer = None


class Member:
    """A member of the group; tells which keys a rebalance took or gave."""

    def __init__(self):
        self.rebalanced = set()
        self.consumer = Consumer({
            **common, "group.id": options["group"], "session.timeout.ms": 10000, "heartbeat.interval.ms": 2000,
            "enable.auto.commit": False, "auto.offset.reset": "earliest", "isolation.level": "read_committed",
            "fetch.wait.max.ms": 300, "max.poll.interval.ms": 60000, "partition.assignment.strategy": options["assignor"],
        }, logger=logger)
        begin("subscribe", keys=list(names.values()))
        self.consumer.subscribe(sorted(set(options["topics"])), on_assign=self.moved, on_revoke=self.moved, on_lost=self.moved)
        end("ok", "subscribe", keys=list(names.values()))
        self.positions = {}

    def moved(self, _consumer, partitions):
        for moved in partitions:
            self.rebalanced.add(names.get((moved.topic, moved.partition), f"{moved.topic}-{moved.partition}"))
            self.positions.pop((moved.topic, moved.partition), None)

    def poll(self):
        self.rebalanced = set()
        begin("poll", [["poll"]])
        read = {}
        try:
            for message in self.consumer.consume(500, 0.5):
                if message.error() is None:
                    where = (message.topic(), message.partition())
                    read.setdefault(names[where], []).append([message.offset(), int(message.value().split(b" ")[0])])
                    self.positions[where] = message.offset() + 1
        except KafkaException as error:
            end("info", "poll", error=str(error))
            return False
        end("ok", "poll", [["poll", read]], rebalanced=sorted(self.rebalanced))
        return True

    def commit(self):
        """Commits what was read of the keys that are still ours."""
        if not self.positions:
            return True
        offsets = dict(self.positions)
        begin("poll", [["commit", {names[where]: offset for where, offset in offsets.items()}]])
        began = time.monotonic()
        try:
            done = self.consumer.commit(offsets=[TopicPartition(t, p, o) for (t, p), o in offsets.items()], asynchronous=False)
            failed = [str(part.error) for part in done or [] if part.error is not None]
        except KafkaException as error:
            refused = (KafkaError.ILLEGAL_GENERATION, KafkaError.UNKNOWN_MEMBER_ID, KafkaError.REBALANCE_IN_PROGRESS)
            failed = [str(error)]
            # After its retry backoff, librdkafka may have repeated a commit that had taken effect.
            if error.args[0].code() in refused and time.monotonic() - began < RETRY_BACKOFF_SECONDS:
                end("fail", "poll", error=failed[0])
                # A cooperative member keeps keys through the rebalance, and reads none of them again: it commits them later.
                if options["assignor"] != "cooperative-sticky":
                    self.positions = {}
                return True
        if failed:
            end("info", "poll", error=failed[0])
            return False
        end("ok", "poll")
        return True


def consume():
    while True:
        member = Member()
        born = last = time.monotonic()
        life = rng.uniform(15, 40)
        fine = True
        while fine and time.monotonic() - born < life:
            if ask("values 0") in ("stop", ""):
                member.consumer.close()
                return
            fine = member.poll()
            if fine and time.monotonic() - last > 2:
                fine = member.commit()
                last = time.monotonic()
        whole("crash")
        member.consumer.close()


def outlive() -> None:
    """A producer and a consumer refresh their metadata through all faults, and must still reach a broker after the last one."""
    topic = options["topics"][0]
    consumer = Consumer({**common, "group.id": "long-lived", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, options["keys"][0][2], OFFSET_END)])
    clients = {"producer": Producer(common), "consumer": consumer}

    def reaches_broker(name: str) -> bool:
        try:
            return bool(clients[name].list_topics(topic, timeout=0.5).brokers)
        except KafkaException:
            return False

    while ask("values 0") not in ("stop", ""):
        consumer.consume(500, 0.2)
        for name in clients:
            reaches_broker(name)
    deadline = time.monotonic() + LAST_REQUEST_SECONDS
    while (stuck := [name for name in clients if not reaches_broker(name)]) and time.monotonic() < deadline:
        time.sleep(0.1)
    for name in stuck:
        complain(f"a {name} that has run through all faults reaches no broker")


try:
    {"producer": produce, "writer": transact, "member": consume, "long-lived": outlive}[options["role"]]()
except Exception:
    complain(traceback.format_exc())
    sys.exit(1)
