"""The steps and the checks of `rolling-migration`.

rolling_migration.py SCRATCH KAFKA_VERSION KAFKA_PORT JACKDAW_BOOTSTRAP
"""

import os
import random
import re
import signal
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "benches/shared"))

from node_faults import POLL_S, Failure
from rolling_clients import (
    PARTITIONS,
    TOPICS,
    Ack,
    Application,
    Consumer,
    Group,
    Producer,
    StreamsCount,
    Value,
    start_libraries,
)
from rolling_clusters import NODES, TIMEOUT, Cluster, Jackdaw, Kafka, Position, Proxy, Run
from waiting import TimedOut, wait_for

MAX_PAUSE = 2
QUIET = "--quiet 5s"
# A request that is in flight when a fault begins was sent at most this many seconds earlier.
IN_FLIGHT = 2


def in_background(task: Callable[[], object]) -> Future:
    """Unlike an executor's thread, this one does not delay the exit after a failure."""
    future: Future = Future()

    def run() -> None:
        try:
            future.set_result(task())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


def concurrently(tasks: Iterable[Callable[[], object]]) -> None:
    for future in [in_background(it) for it in tasks]:
        future.result()


def names(word: str, text: str) -> bool:
    return bool(re.search(rf"(?<![\w-]){word}(?![\w-])", text))


class Migration:
    def __init__(self, processes: Run, scratch: Path, version: str, port: int, bootstrap: str, seed: int) -> None:
        self.processes, self.scratch, self.random, self.has_failed = processes, scratch, random.Random(seed), False
        self.kafka, self.jackdaw = Kafka(processes, scratch, version, port), Jackdaw(processes, scratch, bootstrap)
        self.proxy = Proxy(port)
        self.as_admin = f"--from-config {scratch}/admin.properties"
        java, librdkafka, franz_go, sarama = start_libraries(processes, scratch)

        self.producers = [
            Producer(java, "java-producer", "idempotent"),
            Producer(librdkafka, "librdkafka-producer", "idempotent"),
            Producer(librdkafka, "librdkafka-plain-producer", "plain"),
            Producer(franz_go, "franz-go-producer", "idempotent"),
            Producer(sarama, "sarama-producer", "plain"),
        ]
        self.consumers: list[Consumer] = [
            Group(it, f"{it.name}-classic", "classic") for it in (java, librdkafka, franz_go, sarama)
        ]
        self.consumers.append(StreamsCount(java, "count-classic", "classic"))
        if not self.kafka.has_zookeeper:  # sarama has only the classic protocol
            self.consumers += [Group(it, f"{it.name}-consumer", "consumer") for it in (java, librdkafka, franz_go)]
            self.consumers.append(StreamsCount(java, "count-streams", "streams"))
        self.applications: list[Application] = [*self.producers, *self.consumers]
        # These stay at the source. The producer has no producer id, so DescribeProducers would not find it.
        self.forgotten_producer = Producer(librdkafka, "forgotten-producer", "plain", ["payments"])
        self.forgotten_group = Group(franz_go, "forgotten-group", "classic", ["orders"])
        self.rejected_producer = Producer(librdkafka, "rejected-producer", "plain")

    def run(self) -> None:
        self.start_at_the_source()
        self.create_the_mirror()
        self.enable_forwarding()

        # During the faults, half of the groups are in each cluster. The producers are all forwarded: Kafka itself
        # would lose records of sarama's, which has acks=1.
        early = self.random.sample(self.consumers, len(self.consumers) // 2)
        self.move(self.applications + early)
        self.inject_faults()
        self.move(self.applications + [it for it in self.applications if it not in early])

        self.find_the_forgotten_clients()
        self.fence_the_source()
        self.check_records("before the promotion, Kafka", self.kafka)
        self.verify("before the promotion")
        self.promote_with_a_killed_node("payments")
        self.promote_without_faults()
        self.finish()

    def report(self, line: str) -> None:
        self.processes.log(line)
        print(line)

    def ok(self, name: str) -> None:
        self.report(f"ok rolling-migration {name}")

    def check(self, name: str, problems: list) -> None:
        """The scenario continues after a failed check, so that one run reports all of them."""
        if problems:
            self.has_failed = True
            self.report(f"FAIL rolling-migration {name}: {len(problems)}, such as {problems[:6]}")
        else:
            self.ok(name)

    def check_failure(self, name: str, command: str, *words: str, unnamed: Iterable[str] = ()) -> None:
        result = self.jackdaw.attempt(command)
        output = result.stdout + result.stderr
        is_expected = all(names(it, output) for it in words) and not any(names(it, output) for it in unnamed)
        self.check(name, [] if result.returncode == 1 and is_expected else [(result.returncode, output)])

    def acks(self) -> list[Ack]:
        return [ack for it in [*self.producers, self.forgotten_producer, self.rejected_producer] for ack in it.acks]

    def catch_up(self, application: Application) -> None:
        """Waits until the application has written or processed a new record of each partition."""
        if isinstance(application, Producer):
            return application.catch_up()
        self.producers[0].catch_up()
        acks = sorted(self.acks())
        application.wait_for("the latest records to be processed", partial(application.has_processed, acks))

    def catch_up_all(self) -> None:
        concurrently(partial(self.catch_up, it) for it in self.producers)
        concurrently(partial(self.catch_up, it) for it in self.consumers)

    # Preparation

    def start_at_the_source(self) -> None:
        self.kafka.start()
        self.kafka.run(f"topic create {' '.join(TOPICS)} --partitions {PARTITIONS}")
        self.kafka.run("acl add --allow-principal User:ANONYMOUS --topic '*' --group '*' --yes")
        self.kafka.run("acl add --allow-principal User:ANONYMOUS --cluster --operation idempotent-write")
        self.grant("--topic '*' --operation read --operation describe-configs")
        self.grant("--group '*' --operation describe")
        for producer in [*self.producers, self.forgotten_producer]:
            producer.start_instance(self.kafka)
        self.forgotten_group.start_instance(self.kafka)

        def start(consumer: Consumer) -> None:
            with consumer.disturbed():  # Kafka creates its internal topics meanwhile
                for _ in range(consumer.size):
                    consumer.wait_until_active(consumer.start_instance(self.kafka))
                self.catch_up(consumer)

        concurrently(partial(start, it) for it in self.consumers)
        self.ok("the applications work with Kafka")

    def grant(self, permission: str, action: str = "add") -> None:
        self.kafka.run(f"acl {action} --allow-principal User:mirror {permission}")
        time.sleep(2)  # no request shows whether all brokers have applied it

    def create_the_mirror(self) -> None:
        self.jackdaw.start()
        source = f"--from {self.proxy.bootstrap} --from-config {self.scratch}/mirror.properties"
        self.jackdaw.run(f"mirror create old {source} --topics '*' --throttle 10MiB")
        self.wait_for_the_copy()
        self.check_rejection("without --forward")

    def wait_for_the_copy(self) -> None:
        def has_caught_up() -> bool:
            time.sleep(1)
            lag = self.jackdaw.query("mirror describe old")["lag"]
            return lag is not None and lag < 50

        wait_for("the mirror to catch up", has_caught_up, seconds=TIMEOUT, pause=POLL_S)

    def check_rejection(self, when: str) -> None:
        producer = self.rejected_producer
        producer.errors.clear()
        producer.start_instance(self.jackdaw)
        producer.wait_for("six results", lambda: len(producer.errors) + len(producer.acks) >= 6)
        producer.stop()
        others = [it for it in producer.errors if "POLICY_VIOLATION" not in it.text]
        self.check(f"{when}, Produce gets POLICY_VIOLATION", others + producer.acks)

    def enable_forwarding(self) -> None:
        forward = "mirror alter old --throttle 0 --forward"
        write, read = "--topic '*' --operation write", "--group '*' --operation read"
        self.grant("--cluster --operation idempotent-write")  # for Kafka 2.8
        self.grant(read)
        self.check_failure("--forward needs Write on the topics", forward, "(?i:write)")
        self.grant(write)
        self.grant(f"{read} --yes", "remove")
        self.check_failure("--forward needs Read on the groups", forward, "(?i:read)")
        self.grant(read)
        self.check_failure("--forward rejects a throttle", "mirror alter old --forward", "(--)?throttle")
        self.jackdaw.run(f"mirror copy-acls old {self.as_admin} --yes")
        self.jackdaw.run(forward)
        self.jackdaw.run("mirror alter old --no-forward --yes")
        time.sleep(2)  # until all nodes have applied it
        self.check_rejection("after --no-forward")
        self.jackdaw.run(forward)
        time.sleep(2)
        self.ok("the mirror forwards")

    # Rolling deployments

    def move(self, applications: list[Application]) -> None:
        """Deploys each application to the other cluster, as often as it is listed. The deployments overlap."""
        moves: dict[Application, Future] = {}
        for application in self.random.sample(applications, len(applications)):
            if application in moves:
                moves[application].result()
            moves[application] = in_background(partial(self.deploy, application))
            time.sleep(self.random.uniform(0.5, 3))
        for future in moves.values():
            future.result()

    def deploy(self, application: Application) -> None:
        target = self.jackdaw if application.instances[0].cluster is self.kafka else self.kafka
        self.processes.log(f"moving {application.name} to {target.name}")
        started = time.monotonic()
        if isinstance(application, Producer):
            (old,) = application.instances
            application.wait_until_active(application.start_instance(target))
            application.stop_instance(old)
            application.catch_up()
        elif target is self.jackdaw:
            self.roll_forward(application)
        else:
            self.roll_back(application)
        self.ok(f"{application.name} moves to {target.name} ({time.monotonic() - started:.0f} s)")

    def roll_forward(self, consumer: Consumer) -> None:
        for old in list(consumer.instances):
            consumer.start_instance(self.jackdaw)
            time.sleep(4)  # long enough to join, if it were not held
            if early := [it.name for it in consumer.instances if it.cluster is self.jackdaw and it.active_at]:
                self.check(f"{consumer.name} is held while it has members at the source", early)
            consumer.stop_instance(old)
            self.catch_up(consumer)
        consumer.wait_until_active()
        self.catch_up(consumer)

    def roll_back(self, consumer: Consumer) -> None:
        committed = self.jackdaw.committed_offsets(consumer.name)

        def are_copied_back() -> bool:
            time.sleep(1)
            at_source = self.kafka.committed_offsets(consumer.name)
            return all(at_source.get(partition, 0) >= offset for partition, offset in committed.items())

        consumer.wait_for("the commits to be copied back", are_copied_back)
        olds, started = list(consumer.instances), time.time()
        with consumer.disturbed():
            for old in olds:
                consumer.wait_until_active(consumer.start_instance(self.kafka))
                consumer.wait_for("the source to win", lambda: all(time.time() - it.active_at > 5 for it in olds))
                # In the classic protocol, franz-go and Streams close only after their join, which is held here.
                consumer.stop_instance(old, may_kill=consumer.name in ("franz-go-classic", "count-classic"))
            self.catch_up(consumer)
        if isinstance(consumer, Group):
            repeats = [position for event, position in consumer.repeats if event.time > started]
            if too_old := [it for it in repeats if it[2] < committed.get(it[:2], 0)]:
                self.check(f"{consumer.name} repeats nothing that it had committed before its rollback", too_old)
            self.report(f"   {consumer.name} repeated {len(repeats)} records in its rollback")

    # Faults

    @contextmanager
    def fault(self, name: str) -> Iterator[None]:
        self.processes.log(f"fault: {name}")
        started = time.time()
        with ExitStack() as stack:
            for application in [*self.applications, self.forgotten_producer]:
                stack.enter_context(application.disturbed())
            yield
            self.catch_up_all()
            for consumer in self.consumers:
                consumer.wait_until_active()
            self.catch_up_all()
        self.ok(f"the applications continue after {name} (longest write: {self.longest_write(started):.1f} s)")

    def longest_write(self, start: float, end: float = float("inf")) -> float:
        """The highest latency of the records that were in flight in this period, in seconds."""
        acks = (ack for it in self.producers for ack in it.acks)
        return max(
            it.received_at - it.value.sent_at for it in acks if it.received_at > start and it.value.sent_at < end
        )

    def recover(self, cluster: Cluster, node: int) -> None:
        """Restarts a killed node, once the applications work without it."""
        self.catch_up_all()
        cluster.nodes.start_node(node)
        cluster.wait_for_full_isrs()
        cluster.run("topic elect --yes")

    def inject_faults(self) -> None:
        def kill_a_leader(cluster: Cluster, topic: str, partition: int) -> None:
            with self.fault(f"the kill of a leader in {cluster.name}"):
                node = cluster.leader(topic, partition)
                cluster.kill_node(node)
                self.recover(cluster, node)

        def drop_responses() -> None:
            with self.fault("dropped responses to forwarded requests"):
                for closes in [True] * 5 + [False]:
                    self.proxy.drop_responses(4, closes)
                    concurrently(it.catch_up for it in self.producers)

        place = self.random.choice(TOPICS), self.random.randrange(PARTITIONS)
        faults = [
            partial(kill_a_leader, self.kafka, *place),
            partial(kill_a_leader, self.jackdaw, *place),
            drop_responses,
        ]
        for inject in self.random.sample(faults, len(faults)):
            inject()

    # Promotion

    def find_the_forgotten_clients(self) -> None:
        moved = [it.name for it in self.consumers]
        promote = f"mirror promote old {QUIET} --timeout 5s --yes"
        self.wait_until_ready("orders --leave-group forgotten-group")
        self.check_failure(
            "promote names the topic of a forgotten producer",
            f"{promote} --leave-group forgotten-group",
            "payments",
            unnamed=["orders", *moved],
        )
        self.forgotten_producer.stop()
        self.wait_until_ready("--leave-group forgotten-group")
        self.check_failure("promote names the group of a forgotten member", promote, "forgotten-group", unnamed=moved)
        self.check_failure("check names that group", f"mirror check old {QUIET} {self.as_admin}", "forgotten-group")
        self.check("a failed promotion stops no topic", self.topics_except("mirroring"))
        self.forgotten_group.stop()

    def wait_until_ready(self, arguments: str = "") -> None:
        def is_ready() -> bool:
            time.sleep(1)
            return self.jackdaw.succeeds(f"mirror check old {arguments} {QUIET} {self.as_admin}")

        wait_for(f"`mirror check old {arguments}` to succeed", is_ready, pause=POLL_S)

    def topics_except(self, state: str) -> list[str]:
        return [it["name"] for it in self.jackdaw.query("mirror describe old")["topics"] if it["state"] != state]

    def fence_the_source(self) -> None:
        self.kafka.run("acl remove --allow-principal User:ANONYMOUS --topic '*' --group '*' --yes")
        self.wait_until_ready()
        self.catch_up_all()
        self.ok("forwarding continues after the applications have lost their permissions at the source")

    def promote_with_a_killed_node(self, topic: str) -> None:
        def are_writes_delayed() -> bool:
            recent = (ack for it in self.producers for ack in it.acks[-20:] if ack.position[0] == topic)
            return time.time() - max(it.received_at for it in recent) > 0.7

        promote = f"mirror promote old {topic} {QUIET} --yes"
        with self.fault("the kill of the promoting node"):
            node = self.jackdaw.query("cluster status")["controller"]
            # The promotion reads the source's end offsets while it delays the writes. This makes it slow enough to hit.
            self.proxy.list_offsets_delay.value = 1
            command = in_background(partial(self.jackdaw.attempt, promote))
            wait_for("delayed writes", lambda: command.done() or are_writes_delayed(), seconds=2 * TIMEOUT, pause=0.05)
            if command.done():
                raise Failure(f"the promotion ended before it delayed a write: {command.result()}")
            self.jackdaw.kill_node(node)
            self.proxy.list_offsets_delay.value = 0
            status = command.result().returncode
            self.recover(self.jackdaw, node)
        state = "stopped" if topic in self.topics_except("mirroring") else "still mirroring"
        self.report(f"   the interrupted command exited with {status}, and {topic} is {state}")
        self.jackdaw.run(promote)
        self.check("a repeated promote stops only its topic", list(set(self.topics_except("mirroring")) ^ {topic}))

    def promote_without_faults(self) -> None:
        self.wait_until_ready()
        before = time.time()
        time.sleep(10)
        started = time.time()
        self.jackdaw.run(f"mirror promote old {QUIET} --yes")
        ended = time.time()
        self.catch_up_all()
        time.sleep(10)  # for a commit and a heartbeat of each member
        self.check("promote stops all topics", self.topics_except("stopped"))

        pause, usual = self.longest_write(started, ended), self.longest_write(before, started - 1)
        errors = [error for it in self.applications for error in it.errors if error.time > started]
        stored = Counter(map(Value.parse, self.jackdaw.records(TOPICS).values()))
        duplicates = [value for value, count in stored.items() if count > 1 and value.sent_at > before]
        self.report(
            f"   promotion without faults: pause {pause:.2f} s, {len(errors)} errors, {len(duplicates)} duplicates; "
            f"the command took {ended - started:.2f} s, and the longest write before it {usual:.2f} s"
        )
        self.check("the promotion causes no client error", errors)
        self.check("the promotion causes no duplicate [INTEGRITY]", duplicates)
        self.check(
            f"the promotion pauses the writes for less than {MAX_PAUSE} s", [pause] if pause >= MAX_PAUSE else []
        )

    # Results

    def verify(self, when: str) -> None:
        result = self.jackdaw.attempt(f"mirror verify old {self.as_admin}")
        self.check(f"verify finds no difference {when}", [result] if result.returncode else [])

    def check_records(self, name: str, cluster: Cluster) -> dict[Position, Value]:
        acks = self.acks()
        records = {position: Value.parse(value) for position, value in cluster.records(TOPICS).items()}
        stored = set(records.items())
        # After a fault, an acknowledgement may lack its offset. The record must then be in its partition.
        stored |= {((topic, partition, -1), value) for (topic, partition, _), value in stored}
        misplaced = [(it, records.get(it.position)) for it in acks if (it.position, it.value) not in stored]
        self.check(f"{name} has each of {len(acks)} acknowledged records at its offset [INTEGRITY]", misplaced)
        return records

    def check_producer(self, producer: Producer, records: dict[Position, Value]) -> None:
        own = [it for it in sorted(records.items()) if it[1].producer.rpartition("-")[0] == producer.name]
        duplicates = [value for value, count in Counter(value for _, value in own).items() if count > 1]
        if not producer.is_idempotent:
            unexplained = [it for it in duplicates if not producer.is_disturbed(it.sent_at, IN_FLIGHT)]
            name = f"{producer.name} has duplicates only from faults ({len(duplicates)}) [INTEGRITY]"
            return self.check(name, unexplained)
        last: dict[tuple[str, str, int], int] = {}
        disordered = []
        for (topic, partition, offset), value in own:
            # Each partition gets every sixth record, so this finds a record that failed, too.
            step, key = len(TOPICS) * PARTITIONS, (value.producer, topic, partition)
            if value.sequence != last.get(key, value.sequence % step - step) + step:
                disordered.append((topic, partition, offset, value))
            last[key] = value.sequence
        self.check(f"{producer.name} has each record once and in order [INTEGRITY]", duplicates + disordered)
        inferred = [it for it in producer.acks if it.position[2] < 0]
        unexplained = [it for it in inferred if not producer.is_disturbed(it.received_at)]
        self.check(f"{producer.name} lacks offsets only in faults ({len(inferred)})", unexplained)
        acknowledged = {it.value for it in producer.acks}
        self.check(f"{producer.name} got each acknowledgement", [it for it in own if it[1] not in acknowledged])

    def finish(self) -> None:
        self.verify("after the promotion")
        for node in NODES:
            self.kafka.kill_node(node)
        self.jackdaw.run("mirror delete old --yes")
        self.catch_up_all()
        self.ok("the applications continue without Kafka and the mirror")
        concurrently(it.stop for it in self.producers)
        records = self.check_records("Jackdaw", self.jackdaw)
        with suppress(TimedOut):
            wait_for("all records", lambda: not any(it.skipped(records) for it in self.consumers), seconds=30, pause=1)

        for producer in self.producers:
            self.check_producer(producer, records)
        for consumer in self.consumers:
            self.check(f"{consumer.name} skips no record [INTEGRITY]", consumer.skipped(records))
            self.check(f"{consumer.name} repeats records only in faults and rollbacks", consumer.repeated(records))
        errors = [error for it in self.applications for error in it.errors if not it.is_disturbed(error.time)]
        self.check("the applications get errors only in faults and rollbacks", errors)
        stopped = [*self.applications, self.forgotten_producer, self.forgotten_group, self.rejected_producer]
        self.check("the stopped instances close", [name for it in stopped for name in it.unclosed])
        logs = map(self.jackdaw.nodes.log, NODES)
        self.check("no node panicked", [it.name for it in logs if "panicked" in it.read_text()])


def main() -> int:
    scratch, version, port, bootstrap = Path(sys.argv[1]), sys.argv[2], int(sys.argv[3]), sys.argv[4]
    seed = int(os.environ.get("JACKDAW_FRESH_SEED") or random.getrandbits(32))
    logs = Path(os.environ.get("JACKDAW_MIGRATION_LOGS") or scratch) / f"{version}-{time.strftime('%Y%m%d-%H%M%S')}"
    logs.mkdir(parents=True)
    print(f"JACKDAW_FRESH_SEED={seed}, logs in {logs}")
    os.environ["JDK_JAVA_OPTIONS"] = "-XX:TieredStopAtLevel=1"
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with Run(logs) as processes:
        migration = Migration(processes, scratch, version, port, bootstrap, seed)
        try:
            migration.run()
        except RuntimeError as failure:
            migration.has_failed = True
            migration.report(f"FAIL rolling-migration {failure}")
    for log in sorted(logs.rglob("*.log")) if migration.has_failed else []:
        print(f"==> {log.relative_to(logs)}", *log.read_text(errors="replace").splitlines()[-10:], sep="\n")
    return int(migration.has_failed)


if __name__ == "__main__":
    sys.exit(main())
