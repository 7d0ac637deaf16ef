"""The applications of `rolling-migration`, and what their instances report.

One process for each client library runs all its instances. It reads commands and prints events, one in each line:

    produce ID BOOTSTRAP TOPICS VARIANT -       send `ID:SEQUENCE:MILLISECONDS` ten times a second, to each partition in turn
    consume ID BOOTSTRAP TOPICS PROTOCOL GROUP  join a group, with automatic commits
    count ID BOOTSTRAP TOPICS PROTOCOL GROUP    run Kafka Streams, which counts the records by the second in their values
    stop ID                                     flush or commit, and close
    kill ID                                     end a stopped member of franz-go or Streams that does not close

    ack ID TOPIC PARTITION OFFSET VALUE         OFFSET is -1 if librdkafka infers the success from that of a later batch
    read ID TOPIC PARTITION OFFSET
    count ID SECOND COUNT
    error ID TEXT                               an error that reached the application
    stopped ID
"""

import os
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from node_faults import POLL_S
from rolling_clusters import TIMEOUT, Cluster, Position, Run
from runner import ROOT
from waiting import wait_for

TOPICS = ["orders", "payments"]
PARTITIONS = 3
# The seconds after which a stopped instance is killed: one that is known not to close, and any other.
SHORT_GRACE_PERIOD, GRACE_PERIOD = 5, 45


class Value(NamedTuple):
    producer: str
    sequence: int
    sent_at: float

    @staticmethod
    def parse(text: str) -> Value:
        producer, sequence, milliseconds = text.split(":")
        return Value(producer, int(sequence), int(milliseconds) / 1000)


class Ack(NamedTuple):
    position: Position
    value: Value
    received_at: float


class Event(NamedTuple):
    """An error or a repeated record."""

    time: float
    instance: str
    text: str


@dataclass
class Instance:
    name: str
    application: Application
    cluster: Cluster
    # The time of its last acknowledgement, record or count.
    active_at: float = 0
    stopped: threading.Event = field(default_factory=threading.Event)


class Library:
    """The process of a client library."""

    def __init__(self, processes: Run, name: str, *command: object) -> None:
        self.name, self.log, self.lock = name, processes.log, threading.Lock()
        self.process = processes.spawn(name, *command, is_piped=True)
        self.instances: dict[str, Instance] = {}
        threading.Thread(target=self.read_events, daemon=True).start()

    def send(self, *words: str) -> None:
        self.log(" ".join(words))
        with self.lock:
            print(*words, file=self.process.stdin, flush=True)

    def read_events(self) -> None:
        """Handles all available lines at once. With a system call for each, this thread falls behind on a busy host."""
        rest = b""
        while received := os.read(self.process.stdout.fileno(), 1 << 16):
            now = time.time()
            complete, _, rest = (rest + received).rpartition(b"\n")
            lines = complete.decode().splitlines()
            for line in lines:
                self.on_event(now, *line.split())
            self.log(*lines)

    def on_event(self, now: float, event: str, name: str, *fields: str) -> None:
        instance = self.instances[name]
        if event == "stopped":
            instance.stopped.set()
        elif event == "error":
            instance.application.errors.append(Event(now, name, " ".join(fields)))
        else:
            instance.application.on_progress(Event(now, name, event), list(fields))
            instance.active_at = now


def start_libraries(processes: Run, scratch: Path) -> list[Library]:
    """Java, librdkafka, franz-go and sarama."""
    jars = Path(os.environ.get("CLIENTS_HOME") or Path.home() / ".cache/clients") / "streams-and-connect-4.3.1/jars/*"
    java = ["java", "-Xmx384M", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.showDateTime=true", "-cp", jars]
    java += ["-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS"]
    others = {"librdkafka": "confluent-kafka", "franz-go": "franz-go", "sarama": "sarama-1.63.0"}
    return [
        Library(processes, "java", *java, ROOT / "tests/scenarios/RollingClients.java", scratch / "streams"),
        *(Library(processes, name, ROOT / "tests/clients" / it / "rolling", "serve") for name, it in others.items()),
    ]


class Application:
    role: str
    size = 1

    def __init__(self, library: Library, name: str, variant: str, topics: list[str] = TOPICS) -> None:
        self.library, self.name, self.variant, self.topics = library, name, variant, topics
        self.instances: list[Instance] = []
        self.started = 0
        self.errors: list[Event] = []
        # The instances that should have closed, and were killed.
        self.unclosed: list[str] = []
        # The periods of faults and of a group's rollback, in which the design allows errors and repeated records.
        self.disturbances: list[tuple[float, float]] = []

    def on_progress(self, event: Event, fields: list[str]) -> None:
        raise NotImplementedError

    def start_instance(self, cluster: Cluster) -> Instance:
        self.started += 1
        instance = Instance(f"{self.name}-{self.started}", self, cluster)
        self.library.instances[instance.name] = instance
        self.instances.append(instance)
        self.library.send(self.role, instance.name, cluster.bootstrap, ",".join(self.topics), self.variant, self.name)
        return instance

    def stop_instance(self, instance: Instance, may_kill: bool = False) -> None:
        self.library.send("stop", instance.name)
        if not instance.stopped.wait(SHORT_GRACE_PERIOD if may_kill else GRACE_PERIOD):
            self.library.send("kill", instance.name)
            if not may_kill:
                self.unclosed.append(instance.name)
        self.wait_for(f"{instance.name} to stop", instance.stopped.is_set)
        self.instances.remove(instance)

    def stop(self) -> None:
        for instance in list(self.instances):
            self.stop_instance(instance)

    def wait_for(self, what: str, condition: Callable[[], object]) -> None:
        def last_errors() -> str:
            return f"the last errors of {self.name}: {self.errors[-3:]}"

        wait_for(what, condition, seconds=TIMEOUT, pause=POLL_S, details=last_errors)

    def wait_until_active(self, *instances: Instance) -> None:
        now, chosen = time.time(), instances or self.instances
        self.wait_for(
            f"{[it.name for it in chosen]} to make progress", lambda: all(it.active_at > now for it in chosen)
        )

    @contextmanager
    def disturbed(self) -> Iterator[None]:
        start = time.time()
        yield
        self.disturbances.append((start, time.time()))

    def is_disturbed(self, moment: float, margin: float = 0) -> bool:
        return any(start - margin <= moment <= end for start, end in self.disturbances)


class Producer(Application):
    role = "produce"

    def __init__(self, library: Library, name: str, variant: str, topics: list[str] = TOPICS) -> None:
        super().__init__(library, name, variant, topics)
        self.is_idempotent = variant == "idempotent"
        self.acks: list[Ack] = []

    def on_progress(self, event: Event, fields: list[str]) -> None:
        topic, partition, offset, value = fields
        self.acks.append(Ack((topic, int(partition), int(offset)), Value.parse(value), event.time))

    def catch_up(self) -> None:
        """Waits until each partition has acknowledged a record that was sent after this call."""
        now, first = time.time(), len(self.acks)

        def have_all_acknowledged() -> bool:
            partitions = {it.position[:2] for it in self.acks[first:] if it.value.sent_at > now}
            return len(partitions) == len(self.topics) * PARTITIONS

        self.wait_for("an acknowledgement from each partition", have_all_acknowledged)


class Consumer(Application):
    """A group or a Streams application."""

    def has_processed(self, acks: list[Ack]) -> bool:
        raise NotImplementedError

    def skipped(self, records: dict[Position, Value]) -> list[object]:
        raise NotImplementedError

    def repeated(self, records: dict[Position, Value]) -> list[object]:
        """What it has processed twice, except in a disturbance."""
        raise NotImplementedError


class Group(Consumer):
    role, size = "consume", 3

    def __init__(self, library: Library, name: str, variant: str, topics: list[str] = TOPICS) -> None:
        super().__init__(library, name, variant, topics)
        self.read_at: dict[Position, float] = {}
        self.repeats: list[tuple[Event, Position]] = []

    def on_progress(self, event: Event, fields: list[str]) -> None:
        position = (fields[0], int(fields[1]), int(fields[2]))
        if position in self.read_at:
            self.repeats.append((event, position))
        else:
            self.read_at[position] = event.time

    def has_processed(self, acks: list[Ack]) -> bool:
        last = {it.position[:2]: it.position for it in acks if it.position[0] in self.topics}
        return all(it in self.read_at for it in last.values())

    def skipped(self, records: dict[Position, Value]) -> list[object]:
        return [it for it in records if it not in self.read_at]

    def repeated(self, records: dict[Position, Value]) -> list[object]:
        return [(event.instance, position) for event, position in self.repeats if not self.is_disturbed(event.time)]


class StreamsCount(Consumer):
    role = "count"

    def __init__(self, library: Library, name: str, variant: str) -> None:
        super().__init__(library, name, variant)
        self.counts: dict[int, int] = {}
        self.updates: list[tuple[Event, int, int]] = []

    def on_progress(self, event: Event, fields: list[str]) -> None:
        second, count = map(int, fields)
        self.counts[second] = max(count, self.counts.get(second, 0))
        self.updates.append((event, second, count))

    def has_processed(self, acks: list[Ack]) -> bool:
        # Only the last seconds, so that a wrong count fails its own check instead of this wait.
        expected = sorted(Counter(int(it.value.sent_at) for it in acks).items())
        return all(self.counts.get(second, 0) >= count for second, count in expected[-3:])

    def skipped(self, records: dict[Position, Value]) -> list[object]:
        expected = Counter(int(it.sent_at) for it in records.values())
        return [(it, self.counts.get(it), count) for it, count in expected.items() if self.counts.get(it, 0) < count]

    def repeated(self, records: dict[Position, Value]) -> list[object]:
        expected = Counter(int(it.sent_at) for it in records.values())
        first_excess: dict[int, Event] = {}
        for event, second, count in self.updates:
            if count > expected[second]:
                first_excess.setdefault(second, event)
        # The excess of a second that began in a disturbance shows only once that second is complete.
        return [
            (event.instance, second, self.counts[second], expected[second])
            for second, event in first_excess.items()
            if not self.is_disturbed(event.time) and not self.is_disturbed(second)
        ]
