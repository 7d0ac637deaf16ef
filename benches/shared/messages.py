"""The one encoder of Kafka requests for the Python tests and benchmarks. A request is a dictionary of its fields.

The codec is kafka-python's, which is installed on first use. Its own message definitions cover most APIs. The other
APIs and the latest versions are defined in Kafka's client jar, which needs Maven. This file also runs on Python 3.11.
"""

import fcntl
import importlib
import os
import socket
import subprocess
import sys
import time
import zipfile
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from functools import cache, partial
from pathlib import Path
from typing import Any

from waiting import wait_for

LIBRARY_VERSION = "3.0.13"
HOME = Path(os.environ.get("CLIENTS_HOME", Path.home() / ".cache/clients")) / f"messages-{LIBRARY_VERSION}"
OWN_DEFINITIONS = "kafka.protocol.schemas.resources"
CLIENT_ID = "scripts"
TIMEOUT_S = 120
# A coordinator is loading, a new partition has no leader yet, or the previous transaction is being completed.
RETRIABLE = {3, 5, 6, 14, 15, 16, 51, 100}
# Later versions of AddPartitionsToTxn are for brokers, and later ones of the others take topic ids.
HIGHEST_VERSIONS = {"AddPartitionsToTxn": 3, "Produce": 11, "TxnOffsetCommit": 5}
# The position of a batch's leader epoch, which its checksum does not cover.
LEADER_EPOCH = slice(12, 16)
Fields = dict[str, Any]


class Failure(RuntimeError):
    """An operation did not do its work, so its time is no result."""


class Rejected(Failure):
    def __init__(self, api: str, codes: Counter[int]) -> None:
        super().__init__(f"{api} returned " + ", ".join(f"error {code} ({count}x)" for code, count in codes.items()))
        self.codes = set(codes)


class Retriable(Rejected):
    """The broker is not ready for the request."""


def install_once(name: str, install: Callable[[], object]) -> None:
    """Concurrent tests share the directory, so one process installs and the others wait."""
    marker = HOME / f"{name}.installed"
    if marker.exists():
        return
    HOME.mkdir(parents=True, exist_ok=True)
    with (HOME / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not marker.exists():
            install()
            marker.touch()


def install_library() -> None:
    pip = ["python3", "-m", "pip", "install", "--quiet", "--upgrade", "--target", str(HOME)]
    pip += ["--disable-pip-version-check", "--root-user-action=ignore", f"kafka-python=={LIBRARY_VERSION}", "crc32c"]
    install_once(
        "library", partial(subprocess.run, pip, check=True, stdin=subprocess.DEVNULL, stdout=sys.stderr, timeout=300)
    )


@cache
def library(module: str) -> Any:
    """A module of kafka-python."""
    install_library()
    if str(HOME) not in sys.path:
        sys.path.append(str(HOME))
    return importlib.import_module(f"kafka.{module}")


@cache
def jar_definitions() -> str:
    """The name of a package with the message definitions in Kafka's client jar."""
    from runner import KAFKA_VERSION, kafka_client  # Python 3.11 cannot import that module.

    package = HOME / f"kafka_{KAFKA_VERSION.replace('.', '_')}_definitions"

    def extract() -> None:
        package.mkdir(exist_ok=True)
        (package / "__init__.py").touch()
        with zipfile.ZipFile(kafka_client().split(":")[0]) as jar:
            for name in jar.namelist():
                if name.startswith("common/message/") and name.endswith(".json"):
                    (package / Path(name).name).write_bytes(jar.read(name))
        importlib.invalidate_caches()

    install_once(package.name, extract)
    return package.name


@cache
def message(name: str, is_latest: bool) -> Any:
    """The class of a request or a response. With `is_latest`, it has all versions of Kafka's current release."""
    base = library("protocol.api_message").ApiMessage
    is_own = not is_latest and Path(*library("protocol.schemas.resources").__path__, f"{name}.json").exists()
    return type(base)(name, (base,), {}, load_json=OWN_DEFINITIONS if is_own else jar_definitions())


def build(kind: Any, fields: Fields) -> Any:
    def convert(name: str, value: Any) -> Any:
        if isinstance(value, dict):
            return build(kind.fields[name].data_class, value)
        if isinstance(value, list) and value and isinstance(value[0], dict):
            return [convert(name, item) for item in value]
        return value

    return kind(**{name: convert(name, value) for name, value in fields.items()})


@cache
def error_paths(kind: Any) -> tuple[list[str], list[str]]:
    """The error codes of a structure, and its members that contain more of them."""
    nested = [name for name, it in kind.fields.items() if it.is_struct() or it.is_struct_array()]
    codes = [name for name in kind.fields if name.endswith("error_code")]
    return codes, [name for name in nested if any(error_paths(kind.fields[name].data_class))]


def count_errors(value: Any, found: Counter[int]) -> None:
    if isinstance(value, list):
        for item in value:
            count_errors(item, found)
    elif value is not None:
        codes, members = error_paths(value.__class__)
        found.update(code for name in codes if (code := getattr(value, name)))
        for name in members:
            count_errors(getattr(value, name), found)


def batch(
    records: Iterable[tuple[bytes | None, bytes]],
    timestamp_ms: int | None = None,
    producer: tuple[int, int] = (-1, -1),
    sequence: int = -1,
    is_transactional: bool = False,
) -> bytes:
    """A batch of records with these keys and values. `producer` is an id and an epoch."""
    builder = library("record.default_records").DefaultRecordBatchBuilder(
        2, 0, is_transactional, *producer, sequence, 1 << 30
    )
    for offset, (key, value) in enumerate(records):
        builder.append(offset, int(time.time() * 1000) if timestamp_ms is None else timestamp_ms, key, value, [])
    data = builder.build()
    data[LEADER_EPOCH] = (-1).to_bytes(4, signed=True)  # as Java and librdkafka send it
    return bytes(data)


def framed(data: bytes) -> bytes:
    return len(data).to_bytes(4) + data


class Codec:
    """Encodes the requests and decodes the responses of one version of an API."""

    def __init__(self, api: str, version: int, is_latest: bool = False) -> None:
        self.api = api
        self.version = version
        self.request = message(f"{api}Request", is_latest)
        self.response = message(f"{api}Response", is_latest)
        self.header_bytes = 5 if self.response.flexible_version_q(version) and api != "ApiVersions" else 4

    def encode(self, fields: Fields, client_id: str | None = CLIENT_ID) -> bytes:
        """A request with its size and its header. A timed loop can send it repeatedly."""
        request = build(self.request, fields)
        request.API_VERSION = self.version
        request.with_header(client_id=client_id)
        return bytes(request.encode(header=True, framed=True))

    def parse(self, data: bytes | bytearray) -> Any:
        """A response, whatever its error codes. `data` starts after the size."""
        return self.response.decode(memoryview(data)[self.header_bytes :], version=self.version)

    def decode(self, data: bytes | bytearray, expected: Iterable[int] = ()) -> Any:
        """Raises `Rejected` for an error code anywhere in the response, except the expected ones."""
        response = self.parse(data)
        errors: Counter[int] = Counter()
        count_errors(response, errors)
        for code in expected:
            del errors[code]
        if errors:
            raise (Retriable if errors.keys() <= RETRIABLE else Rejected)(self.api, errors)
        return response


@cache
def ready_codec(api: str, version: int) -> Codec:
    """The library compiles an encoder and a decoder on first use, which must not happen in a timed operation."""
    codec = Codec(api, version)
    codec.encode({})
    codec.response.decode(codec.response().encode(version=version), version=version)
    return codec


class Connection:
    """A connection to one broker. Only `exchange`, or `send` and `receive`, need to be timed.

    It uses `versions`, which maps API names to versions. Without that, it uses the highest that both sides have.
    """

    def __init__(
        self,
        address: str,
        versions: Mapping[str, int] | None = None,
        timeout: float = TIMEOUT_S,
        client_id: str | None = CLIENT_ID,
    ) -> None:
        self.client_id = client_id
        self.codecs = {api: ready_codec(api, version) for api, version in (versions or {"ApiVersions": 3}).items()}
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # The broker's highest version for each API key.
        self.offered: dict[int, int] = {}
        if not versions:
            response = self.call("ApiVersions", {"client_software_name": CLIENT_ID, "client_software_version": "1"})
            self.offered = {api.api_key: api.max_version for api in response.api_keys}
            self.codecs.clear()

    def close(self) -> None:
        self.socket.close()

    def codec(self, api: str) -> Codec:
        if api not in self.codecs:
            kind = message(f"{api}Request", True)
            if kind.API_KEY not in self.offered:
                raise Failure(f"this connection has no version of {api}")
            highest = HIGHEST_VERSIONS.get(api, kind.max_version)
            self.codecs[api] = Codec(api, min(highest, self.offered[kind.API_KEY]), is_latest=True)
        return self.codecs[api]

    def encode(self, api: str, fields: Fields) -> bytes:
        return self.codec(api).encode(fields, self.client_id)

    def parse(self, api: str, data: bytearray) -> Any:
        return self.codec(api).parse(data)

    def decode(self, api: str, data: bytearray, expected: Iterable[int] = ()) -> Any:
        return self.codec(api).decode(data, expected)

    def send(self, frame: bytes) -> None:
        self.socket.sendall(frame)

    def receive(self) -> bytearray:
        """The next response, without its size."""
        return self.read(int.from_bytes(self.read(4)))

    def read(self, size: int) -> bytearray:
        data = bytearray(size)
        filled = 0
        while filled < size:
            received = self.socket.recv_into(memoryview(data)[filled:])
            if not received:
                raise ConnectionError("the broker closed the connection")
            filled += received
        return data

    def exchange(self, frame: bytes) -> bytearray:
        self.send(frame)
        return self.receive()

    def attempt(self, api: str, fields: Fields) -> Any:
        """Sends a request once, and returns its response whatever the error codes."""
        return self.parse(api, self.exchange(self.encode(api, fields)))

    def call(self, api: str, fields: Fields, expected: Iterable[int] = ()) -> Any:
        """An untimed request, which is retried while the broker is not ready for it."""
        return self.retry(api, self.encode(api, fields), expected)

    def retry(self, api: str, frame: bytes, expected: Iterable[int] = ()) -> Any:
        def succeed() -> Any:
            return self.decode(api, self.exchange(frame), expected)

        return wait_for(f"{api} to succeed", succeed, seconds=TIMEOUT_S, pause=0.05, ignoring=Retriable)


def produce_request(batches: dict[str, dict[int, bytes]], acks: int = -1, timeout_ms: int = TIMEOUT_S * 1000) -> Fields:
    topics = [
        {"name": name, "partition_data": [{"index": index, "records": it} for index, it in partitions.items()]}
        for name, partitions in batches.items()
    ]
    return {"transactional_id": None, "acks": acks, "timeout_ms": timeout_ms, "topic_data": topics}
