"""The load of `benches/production`: its topics, its client processes, and one measurement at a fixed rate."""

import json
import select
import subprocess
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from typing import Any, Self

from cluster_nodes import Cluster
from cpu_usage import Sample, Usage
from launcher import RUNNING
from runner import PROGRAMS, amount, librdkafka_python
from waiting import TimedOut, wait_for

GROUPS, PRODUCERS = 10, 3
PARTITIONS_PER_TOPIC = amount(30, quick=3)
# Each group subscribes to one active topic and three idle ones.
TOPICS = [[f"active-{group}", *(f"idle-{group}-{number}" for number in range(3))] for group in range(GROUPS)]
ACTIVE_TOPICS = [topics[0] for topics in TOPICS]

# A rate runs for this long before its measurement begins.
RAMP_S = amount(2, quick=0.1)
# How long the consumers may need after a measurement to receive its last records.
DRAIN_S = 20
RESPONSE_TIMEOUT_S = 120


class Client:
    """A process of production_client.py."""

    def __init__(self, *arguments: str) -> None:
        command = [librdkafka_python(), str(PROGRAMS / "production/production_client.py"), *arguments]
        self.role = arguments[0]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        RUNNING.add(self.process.pid)

    def request(self, *call: object) -> None:
        assert self.process.stdin
        print(json.dumps(call), file=self.process.stdin, flush=True)

    def response(self) -> Any:
        assert self.process.stdout
        ready, _, _ = select.select([self.process.stdout], [], [], RESPONSE_TIMEOUT_S)
        if not ready or not (line := self.process.stdout.readline()):
            raise RuntimeError(f"a {self.role} exited, or did not respond within {RESPONSE_TIMEOUT_S} s")
        return json.loads(line)

    def begin_shutdown(self) -> None:
        assert self.process.stdin
        with suppress(BrokenPipeError):
            self.process.stdin.close()

    def wait(self, deadline: float) -> None:
        with suppress(subprocess.TimeoutExpired):
            self.process.wait(max(0, deadline - time.monotonic()))
        self.process.kill()
        self.process.wait()
        RUNNING.discard(self.process.pid)


def call_all(clients: list[Client], *call: object) -> list[Any]:
    for client in clients:
        client.request(*call)
    return [client.response() for client in clients]


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.monotonic()))


class Load:
    """Running producers and consumer groups. Each record is read by `fan_out` groups."""

    def __init__(self, cluster: Cluster, fan_out: int) -> None:
        self.cluster, self.fan_out, self.sent = cluster, fan_out, 0
        self.producers: list[Client] = []
        self.consumers: list[Client] = []

    def __enter__(self) -> Self:
        bootstrap = self.cluster.bootstrap()
        for group in range(GROUPS):
            topics = [topic for step in range(self.fan_out) for topic in TOPICS[(group + step) % GROUPS]]
            self.consumers.append(Client("consumer", bootstrap, f"group-{group}", *topics))
        for seed in range(PRODUCERS):
            self.producers.append(Client("producer", bootstrap, str(PARTITIONS_PER_TOPIC), str(seed), *ACTIVE_TOPICS))
        self.sent = sum(call_all(self.producers, "prime"))
        return self

    def __exit__(self, *_: object) -> None:
        for client in self.clients:
            client.begin_shutdown()
        deadline = time.monotonic() + 10
        for client in self.clients:
            client.wait(deadline)

    @property
    def clients(self) -> list[Client]:
        return self.producers + self.consumers

    def drain(self, timeout: float) -> int:
        """Waits until the groups have received every record that was sent. Returns how many deliveries are missing."""
        missing = 0

        def is_drained() -> bool:
            nonlocal missing
            statuses = call_all(self.clients, "status")
            if errors := [error for status in statuses for error in status["errors"]]:
                raise RuntimeError(f"a client failed: {errors[0]}")
            missing = self.sent * self.fan_out - sum(int(status.get("received", 0)) for status in statuses)
            return missing <= 0

        with suppress(TimedOut):
            wait_for("all deliveries", is_drained, seconds=timeout, pause=0.1)
        return max(0, missing)

    def measure(self, rate: int, seconds: float, observer: Callable[[], AbstractContextManager[object]]) -> Sample:
        """Offers `rate` records a second. `observer` is entered for the measured seconds.

        The sample has no latencies if records are still missing `DRAIN_S` later.
        """
        if missing := self.drain(self.cluster.patience):
            raise RuntimeError(f"{missing} earlier records were not delivered within {self.cluster.patience} s")
        first = time.monotonic() + 0.1
        count = round((RAMP_S + seconds) * rate / PRODUCERS)
        for number, producer in enumerate(self.producers):
            producer.request("send", first + number / rate, PRODUCERS / rate, count)
        self.sent += count * PRODUCERS
        start, end = first + RAMP_S, first + RAMP_S + seconds
        sleep_until(start)
        with observer():
            pids = [client.process.pid for client in self.clients]
            before = Usage.read(self.cluster, pids)
            sleep_until(end)
            sample = Usage.read(self.cluster, pids).since(before)
        sample["producer_delay_ms"] = 1e3 * max(producer.response() for producer in self.producers)
        missing = self.drain(DRAIN_S)
        windows = call_all(self.consumers, "window", start, end)
        sample["offered"] = rate
        sample["delivered"] = sum(window["arrived"] for window in windows) / self.fan_out / seconds
        latencies = sorted(latency for window in windows for latency in window["latencies"])
        if latencies and not missing:
            sample |= {f"p{rank}_ms": 1e3 * latencies[len(latencies) * rank // 100] for rank in (50, 99)}
        return sample
