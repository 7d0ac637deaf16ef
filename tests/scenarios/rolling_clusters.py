"""The two clusters of `rolling-migration`, and the proxy between them."""

import asyncio
import json
import multiprocessing
import os
import shlex
import signal
import subprocess
import time
from asyncio import StreamReader, StreamWriter
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Any

from launcher import Nodes
from node_faults import POLL_S, Failure
from processes import Processes
from runner import PEER
from waiting import wait_for

NODES = (1, 2, 3)
# Above the port of a Kafka broker; `rolling-migration` configures these.
MIRROR_LISTENER, PROXY, ADMIN_LISTENER = 10, 20, 30
PRODUCE, LIST_OFFSETS = 0, 2
TIMEOUT = 180
SMALL_HEAP = ["env", "KAFKA_TOOL_HEAP=384M"]

# A topic, a partition and an offset.
Position = tuple[str, int, int]


def addresses(first_port: int) -> str:
    return ",".join(f"127.0.0.1:{first_port + node - 1}" for node in NODES)


class Run(Processes):
    """The processes and the logs of one run."""

    def __init__(self, logs: Path) -> None:
        super().__init__(logs)
        self.timeline = os.open(logs / "timeline.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)

    def log(self, *lines: str) -> None:
        """Adds to the timeline of the steps, the commands and the clients' events."""
        now = time.time()
        prefix = f"{time.strftime('%H:%M:%S', time.gmtime(now))}.{int(now % 1 * 1000):03}"
        os.write(self.timeline, "".join(f"{prefix} {line}\n" for line in lines).encode())


class Cluster:
    """Three nodes, which the `jackdaw` command administers."""

    def __init__(self, nodes: Nodes, processes: Run, bootstrap: str, admin_options: list[str]) -> None:
        self.nodes, self.processes, self.bootstrap, self.admin_options = nodes, processes, bootstrap, admin_options
        self.name = nodes.name.capitalize()
        processes.callback(nodes.kill)

    def kill_node(self, node: int) -> None:
        self.processes.log(f"killing {self.name} {node}")
        self.nodes.stop_node(node, signal.SIGKILL)

    def attempt(self, arguments: str) -> subprocess.CompletedProcess[str]:
        command = [os.environ["JACKDAW_BIN"], *shlex.split(arguments), *self.admin_options]
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=2 * TIMEOUT)  # noqa: PLW1510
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
            self.nodes.check_running()
            time.sleep(1)
            result = self.attempt("topic describe '*' __consumer_offsets --json")
            topics = json.loads(result.stdout) if result.returncode == 0 else []
            return bool(topics) and all(
                len(it["in_sync"]) == len(NODES) for topic in topics for it in topic["partitions"]
            )

        wait_for(f"full ISRs in {self.name}", are_full, seconds=TIMEOUT, pause=POLL_S)


class Kafka(Cluster):
    def __init__(self, processes: Run, scratch: Path, version: str, port: int) -> None:
        options = ["-b", addresses(port + ADMIN_LISTENER), "--command-config", f"{scratch}/admin.properties"]
        nodes = Nodes("kafka", processes.directory / "kafka", os.environ["JACKDAW_BIN"], TIMEOUT, version)
        super().__init__(nodes, processes, addresses(port), options)
        self.scratch = scratch
        self.has_zookeeper = version.startswith(("2.", "3."))

    def start(self) -> None:
        if self.has_zookeeper:
            main = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
            java = [*SMALL_HEAP, PEER, "run", *self.nodes.kafka_options]
            self.processes.spawn("zookeeper", *java, main, self.scratch / "zookeeper.properties")
        for node in NODES:
            self.nodes.add(node, (self.scratch / f"kafka-{node}.properties").read_text().splitlines(), SMALL_HEAP)
        self.nodes.start_all()

        def have_registered() -> bool:
            time.sleep(2)
            result = self.attempt("broker list --json")
            return result.returncode == 0 and len(json.loads(result.stdout)) == len(NODES)

        wait_for("Kafka's brokers to register", have_registered, seconds=TIMEOUT, pause=POLL_S)


class Jackdaw(Cluster):
    def __init__(self, processes: Run, scratch: Path, bootstrap: str) -> None:
        nodes = Nodes("jackdaw", processes.directory / "jackdaw", os.environ["JACKDAW_BIN"], TIMEOUT)
        super().__init__(nodes, processes, bootstrap, ["-b", bootstrap])
        self.scratch = scratch

    def start(self) -> None:
        for node in NODES:
            self.nodes.add(node, (self.scratch / f"{node}.properties").read_text().splitlines())
        self.nodes.start_all()
        self.nodes.wait_until_ready()


class Proxy:
    """Relays the mirror's connections to Kafka's brokers, and drops or delays responses.

    It has its own process, so that the scenario's threads add no latency to forwarded writes. Create it before those threads.
    """

    def __init__(self, port: int) -> None:
        self.bootstrap = addresses(port + PROXY)
        context = multiprocessing.get_context("fork")
        self.drops, self.closes = context.RawValue("i"), context.RawValue("b")
        self.list_offsets_delay = context.RawValue("d")
        context.Process(target=lambda: asyncio.run(self.serve(port)), daemon=True).start()

    def drop_responses(self, count: int, closes: bool) -> None:
        """Drops the next Produce responses. Each one's connection is closed, or stays open and silent."""
        self.closes.value, self.drops.value = closes, count
        wait_for("the responses to be dropped", lambda: not self.drops.value, seconds=TIMEOUT, pause=POLL_S)

    async def serve(self, port: int) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        for own in range(port, port + len(NODES)):
            await asyncio.start_server(partial(self.relay, own + MIRROR_LISTENER), "127.0.0.1", own + PROXY)
        await asyncio.to_thread(multiprocessing.parent_process().join)

    async def relay(self, broker_port: int, requests: StreamReader, client: StreamWriter) -> None:
        api_keys: dict[bytes, int] = {}  # by correlation id
        with suppress(OSError, EOFError), closing(client):
            responses, broker = await asyncio.open_connection("127.0.0.1", broker_port)
            task = asyncio.create_task(self.relay_requests(requests, broker, api_keys))
            try:
                await self.relay_responses(responses, client, api_keys)
            finally:
                task.cancel()

    async def relay_requests(self, requests: StreamReader, broker: StreamWriter, api_keys: dict[bytes, int]) -> None:
        with suppress(OSError, EOFError), closing(broker):
            while True:
                frame = await read_frame(requests)
                api_keys[frame[8:12]] = int.from_bytes(frame[4:6], "big")
                broker.write(frame)

    async def relay_responses(self, responses: StreamReader, client: StreamWriter, api_keys: dict[bytes, int]) -> None:
        is_silent = False
        while True:
            frame = await read_frame(responses)
            api_key = api_keys.pop(frame[4:8], None)
            if api_key == PRODUCE and self.drops.value and not is_silent:
                closes = self.closes.value
                self.drops.value -= 1
                if closes:
                    return
                is_silent = True
            if api_key == LIST_OFFSETS:
                await asyncio.sleep(self.list_offsets_delay.value)
            if not is_silent:
                client.write(frame)


async def read_frame(source: StreamReader) -> bytes:
    """A request or a response with its size. Raises EOFError if the connection is closed."""
    size = await source.readexactly(4)
    return size + await source.readexactly(int.from_bytes(size, "big"))
