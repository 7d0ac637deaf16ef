"""The two clusters of `rolling-migration`, and the proxy between them."""

from __future__ import annotations

import json
import os
import shlex
import socket
import struct
import subprocess
import threading
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

from node_faults import Failure, wait_until

ROOT = Path(__file__).resolve().parents[2]
KAFKA = ROOT / "benches/peers/kafka"
CLUSTER_ID = "rollingMigrationKafkaA"
NODES = (1, 2, 3)
# Above the port of a Kafka broker; `rolling-migration` configures these.
MIRROR_LISTENER, PROXY, ADMIN_LISTENER = 10, 20, 30
PRODUCE, LIST_OFFSETS = 0, 2
TIMEOUT = 180

# A topic, a partition and an offset.
Position = tuple[str, int, int]


def addresses(first_port: int) -> str:
    return ",".join(f"127.0.0.1:{first_port + node - 1}" for node in NODES)


class Processes(ExitStack):
    """Starts processes with their output in a log, and kills them at the end."""

    def __init__(self, logs: Path) -> None:
        super().__init__()
        self.logs, self.lock = logs, threading.Lock()

    def spawn(self, name: str, *command: object, is_piped: bool = False) -> subprocess.Popen[str]:
        environment = os.environ | {"JDK_JAVA_OPTIONS": "-XX:TieredStopAtLevel=1", "KAFKA_TOOL_HEAP": "384M"}
        with open(self.logs / f"{name}.log", "a") as log:
            stdin, stdout = (subprocess.PIPE, subprocess.PIPE) if is_piped else (subprocess.DEVNULL, log)
            process = subprocess.Popen(
                list(map(str, command)), stdin=stdin, stdout=stdout, stderr=log, text=True, env=environment
            )
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def log(self, text: str) -> None:
        """Adds to the timeline of the steps, the commands and the clients' events."""
        now = time.time()
        with self.lock, open(self.logs / "timeline.log", "a") as log:
            print(f"{time.strftime('%H:%M:%S', time.gmtime(now))}.{int(now % 1 * 1000):03} {text}", file=log)


class Cluster:
    """Three nodes, which the `jackdaw` command administers."""

    def __init__(self, name: str, processes: Processes, bootstrap: str, admin_options: list[str]) -> None:
        self.name, self.processes, self.bootstrap, self.admin_options = name, processes, bootstrap, admin_options
        self.nodes: dict[int, subprocess.Popen[str]] = {}

    def start_node(self, node: int) -> None:
        raise NotImplementedError

    def kill_node(self, node: int) -> None:
        self.processes.log(f"killing {self.name} {node}")
        self.nodes[node].kill()
        self.nodes[node].wait()

    def attempt(self, arguments: str) -> subprocess.CompletedProcess[str]:
        command = [os.environ["JACKDAW_BIN"], *shlex.split(arguments), *self.admin_options]
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=2 * TIMEOUT)
        shown = "" if "--json" in arguments or "--format" in arguments else result.stdout
        self.processes.log(
            f"{self.name}: `{arguments}` exited with {result.returncode}\n{shown}{result.stderr}".strip()
        )
        return result

    def succeeds(self, arguments: str) -> bool:
        return self.attempt(arguments).returncode == 0

    def run(self, arguments: str) -> str:
        result = self.attempt(arguments)
        if result.returncode:
            raise Failure(
                f"`{arguments}` on {self.name} exited with {result.returncode}: {result.stdout}{result.stderr}"
            )
        return result.stdout

    def query(self, arguments: str) -> Any:
        return json.loads(self.run(f"{arguments} --json"))

    def records(self, topics: list[str]) -> dict[Position, str]:
        lines = self.run(f"consume {' '.join(topics)} --from-beginning --exit --format '%t %p %o %s\\n'").splitlines()
        return {
            (topic, int(partition), int(offset)): value for topic, partition, offset, value in map(str.split, lines)
        }

    def committed_offsets(self, group: str) -> dict[tuple[str, int], int]:
        (found,) = self.query(f"group describe {group}")
        return {(it["topic"], it["partition"]): it["current_offset"] or 0 for it in found["offsets"]}

    def leader(self, topic: str, partition: int) -> int:
        (found,) = self.query(f"topic describe {topic}")
        return found["partitions"][partition]["leader"]

    def wait_for_full_isrs(self) -> None:
        def are_full() -> bool:
            for node, process in self.nodes.items():
                if process.poll() is not None:
                    raise Failure(f"{self.name} {node} exited with {process.returncode}")
            time.sleep(1)
            result = self.attempt("topic describe '*' __consumer_offsets --json")
            topics = json.loads(result.stdout) if result.returncode == 0 else []
            return bool(topics) and all(
                len(it["in_sync"]) == len(NODES) for topic in topics for it in topic["partitions"]
            )

        wait_until(f"the ISRs of {self.name} are full", are_full, TIMEOUT)


class Kafka(Cluster):
    def __init__(self, processes: Processes, scratch: Path, version: str, port: int) -> None:
        options = ["-b", addresses(port + ADMIN_LISTENER), "--command-config", f"{scratch}/admin.properties"]
        super().__init__("Kafka", processes, addresses(port), options)
        self.scratch, self.java = scratch, [KAFKA, "run", "--version", version]
        self.has_zookeeper = version.startswith(("2.", "3."))

    def start(self) -> None:
        if self.has_zookeeper:
            main = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
            self.processes.spawn("zookeeper", *self.java, main, self.scratch / "zookeeper.properties")
        for node in () if self.has_zookeeper else NODES:
            options = ["format", "-t", CLUSTER_ID, "-c", self.scratch / f"kafka-{node}.properties"]
            if self.processes.spawn(f"kafka-{node}", *self.java, "kafka.tools.StorageTool", *options).wait():
                raise Failure(f"cannot format the log directory of Kafka {node}")
        for node in NODES:
            self.start_node(node)

        def have_registered() -> bool:
            time.sleep(2)
            result = self.attempt("broker list --json")
            return result.returncode == 0 and len(json.loads(result.stdout)) == len(NODES)

        wait_until("Kafka's brokers have registered", have_registered, TIMEOUT)

    def start_node(self, node: int) -> None:
        properties = self.scratch / f"kafka-{node}.properties"
        self.nodes[node] = self.processes.spawn(f"kafka-{node}", *self.java, "kafka.Kafka", properties)


class Jackdaw(Cluster):
    def __init__(self, processes: Processes, scratch: Path, bootstrap: str) -> None:
        super().__init__("Jackdaw", processes, bootstrap, ["-b", bootstrap])
        self.scratch = scratch

    def start(self) -> None:
        for node in NODES:
            self.start_node(node)
        logs = [self.processes.logs / f"node-{node}.log" for node in NODES]
        wait_until("the nodes are ready", lambda: all("ready: " in it.read_text() for it in logs), TIMEOUT)

    def start_node(self, node: int) -> None:
        command = [os.environ["JACKDAW_BIN"], "serve", "--config", self.scratch / f"{node}.properties"]
        self.nodes[node] = self.processes.spawn(f"node-{node}", *command)


class Proxy:
    """Relays the mirror's connections to Kafka's brokers, and drops or delays responses."""

    def __init__(self, port: int) -> None:
        self.bootstrap = addresses(port + PROXY)
        self.lock = threading.Lock()
        # For each of the next Produce responses to drop: whether its connection is closed, or stays open and silent.
        self.drops: list[bool] = []
        self.list_offsets_delay = 0.0
        for own in range(port, port + len(NODES)):
            listener = socket.create_server(("127.0.0.1", own + PROXY))
            threading.Thread(target=self.accept, args=(listener, own + MIRROR_LISTENER), daemon=True).start()

    def accept(self, listener: socket.socket, broker_port: int) -> None:
        while True:
            threading.Thread(target=self.relay, args=(listener.accept()[0], broker_port), daemon=True).start()

    def relay(self, client: socket.socket, broker_port: int) -> None:
        api_keys: dict[bytes, int] = {}  # by correlation id
        with suppress(OSError), client, socket.create_connection(("127.0.0.1", broker_port)) as broker:
            for it in (client, broker):
                it.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            requests = threading.Thread(target=self.relay_requests, args=(client, broker, api_keys), daemon=True)
            requests.start()
            with suppress(OSError):
                self.relay_responses(broker, client, api_keys)
            with suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)
            requests.join()

    def relay_requests(self, client: socket.socket, broker: socket.socket, api_keys: dict[bytes, int]) -> None:
        with suppress(OSError):
            while frame := read_frame(client):
                api_keys[frame[8:12]] = struct.unpack_from(">h", frame, 4)[0]
                broker.sendall(frame)
        with suppress(OSError):
            broker.shutdown(socket.SHUT_RDWR)

    def relay_responses(self, broker: socket.socket, client: socket.socket, api_keys: dict[bytes, int]) -> None:
        is_silent = False
        while frame := read_frame(broker):
            api_key = api_keys.pop(frame[4:8], None)
            with self.lock:
                if api_key == PRODUCE and self.drops and not is_silent:
                    if self.drops.pop():
                        return
                    is_silent = True
            if api_key == LIST_OFFSETS:
                time.sleep(self.list_offsets_delay)
            if not is_silent:
                client.sendall(frame)


def read_frame(source: socket.socket) -> bytes:
    """A request or a response with its size; empty if the connection is closed."""
    frame, size = b"", 4
    while len(frame) < size:
        if not (received := source.recv(size - len(frame))):
            return b""
        frame += received
        if len(frame) == 4:
            size += struct.unpack(">i", frame)[0]
    return frame
