"""A three-node cluster on loopback, Jackdaw or Apache Kafka, and the admin requests that the benchmarks send to it."""

import http.client
import shutil
import signal
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from pathlib import Path

from launcher import METRICS_OFFSET, RUNNING, Nodes, cpu_seconds, memory
from runner import ROOT

sys.path.insert(0, str(ROOT / "tests" / "clients"))

from wire import Broker, Reader, string  # noqa: E402

METADATA, LIST_OFFSETS, CREATE_TOPICS, DELETE_TOPICS, DESCRIBE_CONFIGS = 3, 2, 19, 20, 32
ELECT_LEADERS, ALTER_CONFIGS, DESCRIBE_QUORUM = 43, 44, 55
TOPIC_RESOURCE = 2
IDS = (1, 2, 3)
# Index, error, leader, ISR and leader epoch.
PartitionState = tuple[int, int, int, tuple[int, ...], int]
# Every wait ends after so long.
PATIENCE_S = {"jackdaw": 60, "kafka": 180}


class Connection(Broker):
    """A connection on which answers may also be awaited later."""

    def __init__(self, port: int, timeout: float = 10) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def send(self, api: int, version: int, body: bytes) -> None:
        request = struct.pack(">hhi", api, version, 1) + string("figures") + body
        self.socket.sendall(struct.pack(">i", len(request)) + request)

    def answer(self):
        return Reader(self.receive(struct.unpack(">i", self.receive(4))[0])[4:])

    def receive(self, size: int) -> bytes:
        data, at = bytearray(size), 0
        while at < size:
            got = self.socket.recv_into(memoryview(data)[at:])
            if not got:
                raise ConnectionError("the broker closed the connection")
            at += got
        return bytes(data)

    def close(self):
        self.socket.close()


def metadata_body(topics):
    return struct.pack(">i", len(topics)) + b"".join(map(string, topics)) + b"\0"


def read_metadata(reply):
    """Topic -> (error, [(index, error, leader, in-sync replicas, leader epoch)]), of Metadata 7."""
    reply.take("i")
    reply.array(lambda: (reply.take("i"), reply.string(), reply.take("i"), reply.string()))
    reply.string(), reply.take("i")
    numbers = struct.Struct(">hiii")

    def integers():
        (count,) = struct.unpack_from(">i", reply.data, reply.at)
        found = struct.unpack_from(f">{count}i", reply.data, reply.at + 4)
        reply.at += 4 + 4 * count
        return found

    def partition():
        error, index, leader, epoch = numbers.unpack_from(reply.data, reply.at)
        reply.at += numbers.size
        integers()
        isr = integers()
        integers()
        return index, error, leader, isr, epoch

    def topic():
        error, name = reply.take("h"), reply.string()
        reply.take("b")
        return name, (error, reply.array(partition))

    return dict(reply.array(topic))


def compact(text):
    return bytes([len(text) + 1]) + text.encode()


class Cluster:
    """Three nodes, combined brokers and controllers, with the settings that `peers/kafka config` prints."""

    def __init__(self, name: str, folder: Path, binary: str | None = None, settings: Sequence[str] = ()) -> None:
        self.name, self.folder, self.binary, self.settings = name, Path(folder), binary, list(settings)
        self.processes, self.connections = {}, {}
        self.patience = PATIENCE_S[name]

    def start(self, wrappers: Mapping[int, Sequence[str]] | None = None, has_metrics: bool = False) -> Cluster:
        """`wrappers` has the commands that run some of the nodes, such as valgrind."""
        self.nodes = Nodes(self.name, self.folder, self.binary, self.settings)
        for node, wrapper in (wrappers or {}).items():
            self.nodes.commands[node][:0] = wrapper
        self.port = self.nodes.port
        for node in IDS:
            if has_metrics:
                self.nodes.commands[node] += ["--override", f"metrics.listener=127.0.0.1:{self.metrics_port(node)}"]
            self.start_node(node)
        self.wait("three brokers", lambda: len(self.brokers()) == 3)
        return self

    def start_node(self, node: int) -> None:
        self.processes[node] = self.nodes.start(node)

    def signal(self, node: int, how: int) -> float:
        """Ends a node's process; the moment at which it was told to."""
        began = time.monotonic()
        self.processes[node].send_signal(how)
        self.connections.pop(node, None)
        return began

    def reap(self, node: int) -> float:
        """Waits until a node that was told to end has done so; the moment."""
        process = self.processes.pop(node)
        try:
            process.wait(self.patience)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
            raise RuntimeError(f"{self.name} {node} did not exit within {self.patience} s") from None
        finally:
            RUNNING.discard(process.pid)
        return time.monotonic()

    def kill(self) -> None:
        for node in list(self.processes):
            self.signal(node, signal.SIGKILL)
            self.reap(node)

    def stop(self) -> None:
        """Kills the nodes and deletes their data."""
        self.kill()
        shutil.rmtree(self.folder, ignore_errors=True)

    def bootstrap(self) -> str:
        return ",".join(f"127.0.0.1:{self.port + node - 1}" for node in IDS)

    def address(self, node: int) -> str:
        return f"127.0.0.1:{self.port + node - 1}"

    def metrics_port(self, node: int) -> int:
        return self.port + METRICS_OFFSET + node - 1

    def metric(self, name: str, label: str = "") -> float:
        """The sum of all nodes' series with this name and label. Needs `has_metrics`."""
        lines = []
        for node in self.processes:
            with closing(http.client.HTTPConnection("127.0.0.1", self.metrics_port(node), timeout=30)) as server:
                server.request("GET", "/metrics")
                lines += server.getresponse().read().decode().splitlines()
        if not (values := [float(it.split()[-1]) for it in lines if it.startswith(name) and label in it]):
            raise RuntimeError(f"no node exports {name} {label}")
        return sum(values)

    def pids(self) -> list[int]:
        return [process.pid for process in self.processes.values()]

    def cpu(self) -> float:
        """CPU seconds of all nodes together."""
        return sum(cpu_seconds(process.pid) for process in self.processes.values())

    def memory(self, field: str = "RssAnon") -> int:
        """Bytes of all nodes together; anonymous memory by default."""
        return sum(memory(process.pid, field) for process in self.processes.values())

    def wait[T](self, what: str, look: Callable[[], T], pause: float = 0.02, patience: float | None = None) -> T:
        until = time.monotonic() + (patience or self.patience)
        while time.monotonic() < until:
            try:
                if found := look():
                    return found
            except (OSError, struct.error):
                pass  # somebody is just coming or going
            time.sleep(pause)
        logs = {node: (self.folder / f"{node}.log").read_text(errors="replace")[-400:] for node in IDS}
        raise RuntimeError(f"{self.name}: timed out waiting for {what}; the logs end with {logs}")

    def ask(self, node, api, version, body):
        """A request to a node, on the connection that is kept to it."""
        if node not in self.connections:
            self.connections[node] = Connection(self.port + node - 1)
        try:
            return self.connections[node].call(api, version, body)
        except OSError:
            self.connections.pop(node).close()
            raise

    def ask_any(self, api, version, body):
        error = ConnectionError("no node is running")
        for node in list(self.processes):
            try:
                return self.ask(node, api, version, body)
            except OSError as failed:
                error = failed
        raise error

    def brokers(self) -> list[int]:
        reply = self.ask_any(METADATA, 7, metadata_body([]))
        reply.take("i")
        return [row[0] for row in reply.array(lambda: (reply.take("i"), reply.string(), reply.take("i"), reply.string()))]

    def topics(self, names: Sequence[str], node: int | None = None) -> dict[str, tuple[int, list[PartitionState]]]:
        body = metadata_body(names)
        return read_metadata(self.ask(node, METADATA, 7, body) if node else self.ask_any(METADATA, 7, body))

    def create(self, name, leaders, configs=()):
        self.create_all([name], leaders, configs)

    def create_all(self, names: Sequence[str], leaders: Sequence[int], configs: Sequence[tuple[str, str]] = ()) -> None:
        """Creates topics whose partitions have three replicas and these preferred leaders, and waits for full ISRs."""
        assignments = b"".join(
            struct.pack(">iiiii", index, 3, *rotated(leader)) for index, leader in enumerate(leaders)
        )
        settings = b"".join(string(key) + string(value) for key, value in configs)
        layout = struct.pack(">ihi", -1, -1, len(leaders)) + assignments + struct.pack(">i", len(configs)) + settings
        body = struct.pack(">i", len(names)) + b"".join(string(name) + layout for name in names)
        body += struct.pack(">ib", 60_000, 0)

        def created():
            reply = self.ask_any(CREATE_TOPICS, 4, body)
            reply.take("i")
            topics = reply.array(lambda: (reply.string(), reply.take("h"), reply.string()))
            for name, error, text in topics:
                # 36: an earlier attempt created it. 7, 38 and 41 are retried.
                if error not in (0, 7, 36, 38, 41):
                    raise RuntimeError(f"{self.name}: cannot create {name}: {error} {text}")
            return all(error in (0, 36) for _, error, _ in topics)

        for connection in self.connections.values():
            connection.socket.settimeout(self.patience)
        self.wait(f"{names[0]} to be created", created)
        self.wait_whole(names, len(leaders))

    def delete(self, *names: str) -> None:
        body = struct.pack(">i", len(names)) + b"".join(map(string, names)) + struct.pack(">i", 60_000)
        self.ask_any(DELETE_TOPICS, 1, body)

    def configure(self, topic: str, key: str, value: str) -> None:
        resource = struct.pack(">ib", 1, TOPIC_RESOURCE) + string(topic)
        change = struct.pack(">i", 1) + string(key) + b"\0" + string(value)
        reply = self.ask_any(ALTER_CONFIGS, 0, resource + change + b"\0")
        reply.take("i"), reply.take("i")
        if error := reply.take("h"):
            raise RuntimeError(f"{self.name}: cannot set {key} of {topic}: {error} {reply.string()}")

    def wait_whole(self, names: Sequence[str], partitions: int, pause: float = 0.02) -> None:
        """Until every partition of each topic has a leader and three replicas in sync, as every node sees it."""
        def whole(node):
            topics = self.topics(names, node)
            return len(topics) == len(names) and all(
                error == 0 and len(found) == partitions and all(p[1] == 0 and p[2] > 0 and len(p[3]) == 3 for p in found)
                for error, found in topics.values()
            )

        for node in list(self.processes):
            self.wait(f"a full ISR for {names[0]}", lambda: whole(node), pause)

    def controller(self) -> int:
        """The active controller: the leader of the metadata quorum."""
        head = struct.pack(">hhi", DESCRIBE_QUORUM, 0, 1) + string("figures") + b"\0"
        body = head + b"\x02" + compact("__cluster_metadata") + b"\x02" + struct.pack(">i", 0) + b"\0\0\0"

        def ask():
            for node in list(self.processes):
                connection = Connection(self.port + node - 1)
                try:
                    connection.socket.sendall(struct.pack(">i", len(body)) + body)
                    reply = Reader(connection.receive(struct.unpack(">i", connection.receive(4))[0])[5:])
                finally:
                    connection.close()
                if reply.take("h") == 0 and reply.take("b") == 2:
                    name_and_count = reply.take("b")
                    reply.at += name_and_count
                    _, error, leader = reply.take("i"), reply.take("h"), reply.take("i")
                    if error == 0 and leader in self.processes:
                        return leader
            return None

        return self.wait("an active controller", ask)

    def elect_preferred(self) -> None:
        """The first replica of each partition leads it again."""
        self.ask_any(ELECT_LEADERS, 1, struct.pack(">bii", 0, -1, 60_000))

    def unserved(self, node, names, partitions):
        """How many of a node's partitions it does not answer for as their leader: ListOffsets of their ends."""
        body = struct.pack(">ibi", -1, 0, len(names))
        for name in names:
            wanted = b"".join(struct.pack(">iiq", index, -1, -1) for index in partitions[name])
            body += string(name) + struct.pack(">i", len(partitions[name])) + wanted
        reply = self.ask(node, LIST_OFFSETS, 4, body)
        reply.take("i")
        row = struct.Struct(">ihqqi")
        unserved = 0
        for _ in range(reply.take("i")):
            reply.string()
            for _ in range(reply.take("i")):
                unserved += row.unpack_from(reply.data, reply.at)[1] != 0
                reply.at += row.size
        return unserved


def rotated(first: int) -> list[int]:
    """All nodes, `first` first."""
    return [first, *(IDS[(IDS.index(first) + step) % 3] for step in (1, 2))]
