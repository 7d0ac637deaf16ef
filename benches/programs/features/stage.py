"""One broker with its data, and the timed operations on it. A `Step` uses them to measure its rows."""

import os
import re
import secrets
import shlex
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from http.client import HTTPConnection, HTTPResponse
from pathlib import Path
from typing import Any, NamedTuple

import waiting
from bystander import Bystander
from dataset import LONG, Dataset
from launcher import Broker, Server, free_ports, settle
from messages import TIMEOUT_S, Connection, Failure, Fields
from runner import PEER, amount
from usage import Counters, Sample, run_command

PASSWORD = secrets.token_hex(8)
JAAS = "org.apache.kafka.common.security.plain.PlainLoginModule required"
COMMON = [
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found=true",
    "auto.create.topics.enable=false",
]
SETTINGS = [
    *COMMON,
    "group.initial.rebalance.delay.ms=0",
    "sasl.enabled.mechanisms=PLAIN",
    f'listener.name.sasl_plaintext.plain.sasl.jaas.config={JAAS} user_admin="{PASSWORD}";',
    f"delegation.token.secret.key={secrets.token_hex(16)}",
]

wait_for = partial(waiting.wait_for, seconds=amount(TIMEOUT_S, quick=20))


class Step(NamedTuple):
    """`rows` are named `KIND ENTRY` or `KIND ENTRY: CASE`. A row that `run` does not measure has failed."""

    rows: Sequence[str]
    run: Callable[[Stage], object]
    on_kafka: bool = False
    repeatable: bool = True


class Stage:
    def __init__(self, system: str, directory: Path, binary: str, data: Dataset, without: Sequence[str]) -> None:
        self.without = without
        self.bystander: Bystander | None = None
        self.system, self.directory, self.binary, self.data = system, directory, binary, data
        self.samples: dict[tuple[str, str], list[Sample]] = {}
        port = free_ports()
        self.metrics, self.registry, self.console = (f"127.0.0.1:{port + offset}" for offset in range(3))
        self.registry_url = f"http://admin:{PASSWORD}@{self.registry}"
        self.settings = list(SETTINGS)
        self.broker = Broker(system, directory, binary, self.settings, ("PLAINTEXT", "SASL_PLAINTEXT"))
        self.console_process = Server("console", directory / "console.log")
        self.console_headers: dict[str, str] = {}
        # More brokers whose work counts, such as the target of a mirror.
        self.other_brokers: list[Broker] = []

    def start(self) -> None:
        self.connection = Connection(self.broker.start().address)
        self.data.load(self.connection)
        if self.system == "jackdaw":
            self.data.load_schemas(self.connection)
            self.broker.stop()
            self.settings += ["delete.topic.undo.enable=true"]
            self.settings += [f"metrics.listener={self.metrics}", f"schema.registry.listener={self.registry}"]
            self.broker.start()
        self.connect()
        segments = len(list(self.partition_directory(LONG).glob("*.log")))
        if segments < self.data.sizes.segments:
            raise Failure(f"the topic {LONG} has {segments} segments instead of {self.data.sizes.segments}")

    def connect(self) -> None:
        """After a startup: waits until the broker serves all its data."""
        self.connection = Connection(self.broker.address)
        self.connection.call("ListOffsets", self.data.offsets_request(self.data.topics, -1))
        self.connection.call("ListGroups", {})
        self.connection.call("ListTransactions", {})
        self.bystander = Bystander(self.broker.address)
        self.broker.settle()

    def close(self) -> None:
        """Ends the concurrent producer, which `connect` starts."""
        if self.bystander:
            self.bystander.close()
            self.bystander = None

    def partition_directory(self, topic: str) -> Path:
        return next(self.directory.glob(f"**/{topic}-0"))

    def environment(self) -> dict[str, str]:
        """Commands reach only this stage, and never the caller's own profiles or clusters."""
        inherited = {k: v for k, v in os.environ.items() if not k.startswith(("JACKDAW_", "SCHEMA_REGISTRY_", "KCAT_"))}
        return {
            **inherited,
            "XDG_CONFIG_HOME": str(self.directory / "config"),
            "JACKDAW_BOOTSTRAP_SERVER": self.broker.address,
            "SCHEMA_REGISTRY_URL": self.registry_url,
        }

    def broker_pids(self) -> list[int]:
        """The brokers whose work counts."""
        return [it.pid for it in (self.broker, *self.other_brokers)]

    def request_count(self) -> int:
        series = re.findall(rb"\njackdaw_requests_total\{[^}]*\} (\d+)", fetch(self.metrics, "GET", "/metrics"))
        return sum(map(int, series))

    def await_idle(self) -> None:
        """Keeps the aftermath of one operation out of the next one, unless it takes too long."""
        settle(self.broker_pids(), window_s=0.01, seconds=amount(1, quick=0))

    @contextmanager
    def measure(
        self, row: str, requests: int | None = None, system: str = "", has_begun: bool = False
    ) -> Iterator[Sample]:
        """Times the block, once the brokers are idle unless its work `has_begun`. Unless their number is known, the
        requests of a row's first sample are counted."""
        key, sample = (row, system or self.system), Sample(requests=requests)
        counts = requests is None and self.system == "jackdaw" and key not in self.samples
        earlier = self.request_count() if counts else 0
        if not has_begun:
            self.await_idle()
        brokers = [Counters(pid, self.system == "kafka") for pid in self.broker_pids()]
        console = Counters(self.console_process.pid, False) if row.startswith("console ") else None
        assert self.bystander
        self.bystander.resume()
        began = time.perf_counter()
        try:
            yield sample
            sample.seconds = time.perf_counter() - began
            for counters in brokers:
                counters.add_to(sample, is_broker=True)
            if console:
                console.add_to(sample, is_broker=False)
        finally:
            writes, sample.longest_wait = self.bystander.pause()
        if counts:
            sample.requests = self.request_count() - earlier - writes
        self.samples.setdefault(key, []).append(sample)

    def count_as_growing(self, row: str) -> None:
        """For a row whose work grows with the data, although its input and its result do not."""
        self.samples[row, self.system][-1].payload = self.data.sizes.partitions

    def request(self, row: str, fields: Fields, expected: Iterable[int] = (), over: Connection | None = None) -> Any:
        """Times one request of the API that the row names. Encoding and decoding do not count."""
        api, connection = row.split()[1].rstrip(":"), over or self.connection
        frame = connection.encode(api, fields)
        with self.measure(row, requests=1) as sample:
            response = connection.exchange(frame)
        sample.payload = len(frame) + len(response)
        return connection.decode(api, response, expected)

    def words(self, line: str) -> list[str]:
        """A line is for `jackdaw`, unless it starts with `kcat`. Kafka runs its own `kafka-*` tools."""
        words = shlex.split(line.replace("BROKER", self.broker.address))
        if words[0] == "kcat":
            return [*words, "-b", self.broker.address]
        return [PEER, "tool", *words] if self.system == "kafka" else [self.binary, *words]

    def command(self, row: str, line: str, stdin: str = os.devnull, codes: Sequence[int] = (0,)) -> str:
        """Runs a command, which is timed if it has a row, and returns its output."""
        if not row:
            return self.run(line, Sample(), stdin, codes)
        words = self.words(line)
        with self.measure(row, system="kcat" if words[0] == "kcat" else "") as sample:
            result = run_command(words, self.directory, self.environment(), sample, stdin)
        return checked(line, codes, *result)

    def run(self, line: str, sample: Sample, stdin: str = os.devnull, codes: Sequence[int] = (0,)) -> str:
        return checked(line, codes, *run_command(self.words(line), self.directory, self.environment(), sample, stdin))

    def http(self, row: str, address: str, method: str, path: str, body: str | None = None, **headers: str) -> str:
        with self.measure(row, requests=None if address == self.console else 1) as sample:
            content = fetch(address, method, path, body, **headers)
        sample.payload = len(content) + len(body or "")
        return content.decode(errors="replace")


def checked(line: str, codes: Sequence[int], code: int, output: str, errors: str) -> str:
    # Some of Kafka's tools print an exception and exit with 0.
    if code not in codes or "Exception" in errors or output.lstrip().startswith("Error"):
        raise Failure(f"`{line[:60]}` exited with {code}: {' '.join((errors or output).split())[:600]}")
    return output


def send(address: str, method: str, path: str, body: str | None = None, **headers: str) -> tuple[HTTPResponse, bytes]:
    connection = HTTPConnection(address, timeout=TIMEOUT_S)
    try:
        connection.request(method, path, body, {name.replace("_", "-"): value for name, value in headers.items()})
        response = connection.getresponse()
        return response, response.read()
    finally:
        connection.close()


def fetch(address: str, method: str, path: str, body: str | None = None, **headers: str) -> bytes:
    response, content = send(address, method, path, body, **headers)
    if response.status not in (200, 204):
        text = re.sub(r"(<[^>]*>|\s)+", " ", content.decode(errors="replace").split("<main")[-1])
        raise Failure(f"{method} {path} returned {response.status}: {text[:300]}")
    return content


def expect(condition: object, what: str) -> None:
    if not condition:
        raise Failure(f"expected {what}")
