"""Kafka requests as dictionaries: kafka-python's codec, with the message definitions in Kafka's client jar."""

import importlib
import socket
import struct
import subprocess
import sys
import time
import zipfile
from collections import Counter
from collections.abc import Iterable
from functools import cache
from pathlib import Path
from typing import Any

from runner import CLIENTS, kafka_client, say

LIBRARY = "kafka-python==3.0.13"
HOME = CLIENTS / "features-kafka-python-3.0.13"
DEFINITIONS = "kafka_definitions"
TIMEOUT_S = 120
# A coordinator is loading, a new partition has no leader yet, or the previous transaction is being completed.
RETRIABLE = {3, 5, 6, 14, 15, 16, 51, 100}
Fields = dict[str, Any]


class Failure(Exception):
    """An operation did not do its work, so its time is no result."""


class Rejected(Failure):
    def __init__(self, api: str, codes: Counter[int]) -> None:
        super().__init__(f"{api} returned " + ", ".join(f"error {code} ({count}x)" for code, count in codes.items()))
        self.codes = set(codes)


@cache
def library(module: str) -> Any:
    """A module of kafka-python, which is installed on first use."""
    if not (HOME / "installed").exists():
        say(f"installing {LIBRARY}")
        pip = [sys.executable, "-m", "pip", "install", "--quiet", "--upgrade", "--target", str(HOME)]
        subprocess.run([*pip, LIBRARY, "crc32c"], check=True, timeout=300)
        (HOME / DEFINITIONS).mkdir(exist_ok=True)
        (HOME / DEFINITIONS / "__init__.py").touch()
        with zipfile.ZipFile(kafka_client().split(":")[0]) as jar:
            for name in jar.namelist():
                if name.startswith("common/message/") and name.endswith(".json"):
                    (HOME / DEFINITIONS / Path(name).name).write_bytes(jar.read(name))
        (HOME / "installed").touch()
    if str(HOME) not in sys.path:
        sys.path.append(str(HOME))
    return importlib.import_module(f"kafka.{module}")


@cache
def message(name: str) -> Any:
    base = library("protocol.api_message").ApiMessage
    return type(base)(name, (base,), {}, load_json=DEFINITIONS)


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
    records: Iterable[tuple[bytes | None, bytes]], timestamp_ms: int = 0, producer: tuple[int, int] = (-1, -1)
) -> bytes:
    """A record batch. With a producer's id and epoch, it is the first of a transaction."""
    is_transactional = producer[0] >= 0
    builder = library("record.default_records").DefaultRecordBatchBuilder(
        2, 0, is_transactional, *producer, 0 if is_transactional else -1, 1 << 30
    )
    for offset, (key, value) in enumerate(records):
        builder.append(offset, timestamp_ms or int(time.time() * 1000), key, value, [])
    return bytes(builder.build())


class Connection:
    """One request at a time, in the highest version that both sides have. Only `exchange` needs to be timed."""

    def __init__(self, address: str) -> None:
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)), TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.versions = {18: 3}
        response = self.call("ApiVersions", {"client_software_name": "features", "client_software_version": "1"})
        self.versions = {api.api_key: api.max_version for api in response.api_keys}

    def version(self, api: str) -> int:
        kind = message(f"{api}Request")
        if kind.API_KEY not in self.versions:
            raise Failure(f"the broker does not offer {api}")
        # Later versions of AddPartitionsToTxn are for brokers, and later ones of Produce take topic ids.
        highest = {"AddPartitionsToTxn": 3, "Produce": 11}.get(api, kind.max_version)
        return int(min(highest, self.versions[kind.API_KEY]))

    def encode(self, api: str, fields: Fields) -> bytes:
        request = build(message(f"{api}Request"), fields)
        request.API_VERSION = self.version(api)
        request.with_header(client_id="features")
        return bytes(request.encode(header=True, framed=True))

    def exchange(self, frame: bytes) -> bytearray:
        self.socket.sendall(frame)
        return self.receive(struct.unpack(">i", self.receive(4))[0])

    def receive(self, size: int) -> bytearray:
        data, filled = bytearray(size), 0
        while filled < size:
            received = self.socket.recv_into(memoryview(data)[filled:])
            if not received:
                raise Failure("the broker closed the connection")
            filled += received
        return data

    def decode(self, api: str, data: bytearray, expected: Iterable[int] = ()) -> Any:
        """Raises `Rejected` for an error code anywhere in the response, except the expected ones."""
        kind, version = message(f"{api}Response"), self.version(api)
        header_bytes = 5 if kind.flexible_version_q(version) and api != "ApiVersions" else 4
        response = kind.decode(bytes(data[header_bytes:]), version=version)
        errors: Counter[int] = Counter()
        count_errors(response, errors)
        for code in expected:
            del errors[code]
        if errors:
            raise Rejected(api, errors)
        return response

    def call(self, api: str, fields: Fields, expected: Iterable[int] = ()) -> Any:
        """An untimed request, which is retried while the broker is not ready for it."""
        return self.retry(api, self.encode(api, fields), expected)

    def retry(self, api: str, frame: bytes, expected: Iterable[int] = ()) -> Any:
        deadline = time.monotonic() + TIMEOUT_S
        while True:
            try:
                return self.decode(api, self.exchange(frame), expected)
            except Rejected as error:
                if not error.codes <= RETRIABLE or time.monotonic() > deadline:
                    raise
                time.sleep(0.05)


def produce_request(batches: dict[str, dict[int, bytes]], acks: int = -1) -> Fields:
    topics = [
        {"name": name, "partition_data": [{"index": index, "records": it} for index, it in partitions.items()]}
        for name, partitions in batches.items()
    ]
    return {"transactional_id": None, "acks": acks, "timeout_ms": TIMEOUT_S * 1000, "topic_data": topics}
