"""The heavy clients of `benches/neighbours`. They run kcat, as fast as it can."""

import base64
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import count
from threading import Event
from typing import NamedTuple

from launcher import RUNNING, TIMEOUT_S


class Shape(NamedTuple):
    """The records of a topic. `key` maps a record's number to its key."""

    partitions: int
    record_bytes: int
    key: Callable[[int], int] | None = None

    def lines(self) -> Iterator[bytes]:
        """Endless blocks of records, one on each line."""
        value = base64.b64encode(os.urandom(self.record_bytes))[: self.record_bytes] + b"\n"
        each = max(1, 200_000 // self.record_bytes)
        for first in count(0, each):
            keys = (b"%d:" % self.key(it) if self.key else b"" for it in range(first, first + each))
            yield value.join(keys) + value


@contextmanager
def kcat(bootstrap: str, *arguments: str) -> Iterator[subprocess.Popen[bytes]]:
    """Kills it on exit, and raises RuntimeError if it had failed."""
    with tempfile.TemporaryFile("w+") as log:
        command, pipe = ["kcat", "-b", bootstrap, *arguments], subprocess.PIPE
        with subprocess.Popen(command, bufsize=0, stdin=pipe, stdout=pipe, stderr=log) as process:
            RUNNING.add(process.pid)
            try:
                yield process
            finally:
                failed = process.poll()
                process.kill()
                RUNNING.discard(process.pid)
                if failed:
                    log.seek(0)
                    raise RuntimeError(f"{' '.join(command)} failed: {log.read()[-500:]}")


class Client:
    """Runs on its own thread. `bytes` counts the values that it has passed to kcat, or received from it."""

    def __init__(self) -> None:
        self.bytes, self.stopping = 0, Event()
        self.began, self.ended = time.monotonic(), 0.0
        thread = ThreadPoolExecutor(1)
        self.result = thread.submit(self.run)
        thread.shutdown(wait=False)

    def run(self) -> None:
        raise NotImplementedError

    def rate(self) -> float:
        """Waits until the client has ended, and returns its bytes per second."""
        self.result.result()
        return self.bytes / (self.ended - self.began)


class Writer(Client):
    """Has five requests in flight, like Java. It ends when all its records are acknowledged."""

    def __init__(self, bootstrap: str, topic: str, shape: Shape, acks: str, most_bytes: float) -> None:
        self.bootstrap, self.shape, self.most_bytes = bootstrap, shape, most_bytes
        self.arguments = ["-P", "-t", topic, *(["-K:"] if shape.key else [])]
        for setting in (f"acks={acks}", "max.in.flight=5", "queue.buffering.max.kbytes=32768"):
            self.arguments += ["-X", setting]
        super().__init__()

    def run(self) -> None:
        with kcat(self.bootstrap, *self.arguments) as process:
            assert process.stdin
            for block in self.shape.lines():
                if self.stopping.is_set() or self.bytes >= self.most_bytes:
                    break
                process.stdin.write(block)
                self.bytes += len(block)
            process.stdin.close()
            process.wait(TIMEOUT_S)
            self.ended = time.monotonic()


class Reader(Client):
    """Reads the `records` of a topic repeatedly, and calls `evict` before each pass."""

    def __init__(self, bootstrap: str, topic: str, shape: Shape, records: int, evict: Callable[[], None]) -> None:
        self.bootstrap, self.shape, self.evict = bootstrap, shape, evict
        self.arguments = ["-C", "-t", topic, "-o", "beginning", "-c", str(records), "-q", "-u", "-f", "."]
        super().__init__()

    def run(self) -> None:
        while not self.stopping.is_set():
            self.evict()
            with kcat(self.bootstrap, *self.arguments) as process:
                assert process.stdout
                while not self.stopping.is_set() and (dots := process.stdout.read(4096)):
                    self.bytes += len(dots) * self.shape.record_bytes
                self.ended = time.monotonic()
                if not self.stopping.is_set():
                    process.wait(TIMEOUT_S)
