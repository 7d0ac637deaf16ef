"""A three-node cluster on loopback, Jackdaw or Apache Kafka, and the admin requests that the benchmarks send to it."""

import http.client
import shutil
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any

from launcher import METRICS_OFFSET, Nodes, free_ports, peer
from messages import Connection, Fields
from slow_motion import REAL_TIME, SlowMotion
from waiting import wait_for

VERSIONS = {
    "CreateTopics": 4,
    "DeleteTopics": 1,
    "DescribeQuorum": 0,
    "ElectLeaders": 1,
    "IncrementalAlterConfigs": 0,
    "ListOffsets": 4,
    "Metadata": 7,
}
TOPIC_RESOURCE = 2
LATEST = -1
TIMEOUT_MS = 60_000
IDS = (1, 2, 3)
# Index, error, leader, ISR and leader epoch.
PartitionState = tuple[int, int, int, tuple[int, ...], int]
# The limit of every wait.
PATIENCE_S = {"jackdaw": 60, "kafka": 180}


def metadata_request(topics: Iterable[str]) -> Fields:
    return {"topics": [{"name": name} for name in topics], "allow_auto_topic_creation": False}


def configure_request(topic: str, settings: Mapping[str, str]) -> Fields:
    """The fields of IncrementalAlterConfigs."""
    configs = [{"name": key, "value": value} for key, value in settings.items()]
    return {"resources": [{"resource_type": TOPIC_RESOURCE, "resource_name": topic, "configs": configs}]}


def offsets_request(partitions: Mapping[str, Iterable[int]], timestamp: int = LATEST) -> Fields:
    """The fields of ListOffsets."""
    topics = [
        {"name": name, "partitions": [{"partition_index": index, "timestamp": timestamp} for index in indexes]}
        for name, indexes in partitions.items()
    ]
    return {"replica_id": -1, "topics": topics}


class Cluster(Nodes):
    """Three nodes, combined brokers and controllers, with the settings that `peers/kafka config` prints."""

    def __init__(
        self, name: str, directory: Path, binary: str, settings: Sequence[str] = (), motion: SlowMotion = REAL_TIME
    ) -> None:
        super().__init__(name, directory, binary, PATIENCE_S[name], motion=motion)
        self.settings = list(settings)
        self.has_metrics = False
        self.connections: dict[int, Connection] = {}

    def start(self, wrappers: Mapping[int, Sequence[str]] | None = None, has_metrics: bool = False) -> Cluster:
        """`wrappers` has the commands that run some of the nodes, such as valgrind."""
        self.port = free_ports()
        self.has_metrics = has_metrics
        for node in IDS:
            defaults = peer("config", str(self.directory), str(node), str(len(IDS)), str(self.port)).splitlines()
            self.add(node, defaults + self.settings, (wrappers or {}).get(node, ()))
            self.override(node, self.metrics_settings(node))
        self.start_all()
        self.wait("three brokers", lambda: len(self.brokers()) == 3)
        return self

    def add_broker(self, node: int) -> None:
        """Configures another node like the first, but only as a broker."""
        listener = f"PLAINTEXT://{self.address(node)}"
        self.commands[node] = list(self.commands[1])
        self.override(node, [f"node.id={node}", "process.roles=broker", f"log.dirs={self.directory}/{node}/data"])
        self.override(node, [f"listeners={listener}", f"advertised.listeners={listener}", *self.metrics_settings(node)])

    def override(self, node: int, settings: Iterable[str]) -> None:
        """Adds settings for the later startups of a Jackdaw node."""
        self.commands[node] += [f"--override={it}" for it in settings]

    def signal(self, node: int, how: int) -> float:
        self.connections.pop(node, None)
        return super().signal(node, how)

    def stop(self) -> None:
        """Kills the nodes and deletes their data."""
        self.kill()
        shutil.rmtree(self.directory, ignore_errors=True)

    def bootstrap(self) -> str:
        return ",".join(map(self.address, IDS))

    def address(self, node: int) -> str:
        return f"127.0.0.1:{self.port + node - 1}"

    def metrics_port(self, node: int) -> int:
        return self.port + METRICS_OFFSET + node - 1

    def metrics_settings(self, node: int) -> list[str]:
        return [f"metrics.listener=127.0.0.1:{self.metrics_port(node)}"] if self.has_metrics else []

    def scrape(self) -> list[str]:
        """The lines of all nodes' metrics. Needs `has_metrics`."""
        lines = []
        for node in self.processes:
            with closing(http.client.HTTPConnection("127.0.0.1", self.metrics_port(node), timeout=30)) as server:
                server.request("GET", "/metrics")
                lines += server.getresponse().read().decode().splitlines()
        return lines

    def metric(self, name: str, label: str = "") -> float:
        """The sum of all nodes' series with this name and label."""
        if not (values := [float(it.split()[-1]) for it in self.scrape() if it.startswith(name) and label in it]):
            raise RuntimeError(f"no node exports {name} {label}")
        return sum(values)

    def wait[T](
        self, what: str, condition: Callable[[], T | None], pause: float = 0.02, patience: float | None = None
    ) -> T:
        """`wait_for` while nodes start and stop, so a failed connection is no error."""
        seconds = patience or self.patience
        return wait_for(what, condition, seconds=seconds, pause=pause, ignoring=OSError, details=self.log_ends)

    def request(self, node: int, api: str, fields: Fields) -> Any:
        """Sends a request once, on the connection that is kept to a node."""
        if node not in self.connections:
            self.connections[node] = Connection(self.address(node), VERSIONS, timeout=10 * self.motion.factor)
        try:
            return self.connections[node].attempt(api, fields)
        except OSError:
            self.connections.pop(node).close()
            raise

    def request_any(self, api: str, fields: Fields) -> Any:
        error: OSError = ConnectionError("no node is running")
        for node in list(self.processes):
            try:
                return self.request(node, api, fields)
            except OSError as failed:
                error = failed
        raise error

    def brokers(self) -> list[int]:
        return [it.node_id for it in self.request_any("Metadata", metadata_request([])).brokers]

    def topics(self, names: Sequence[str], node: int | None = None) -> dict[str, tuple[int, list[PartitionState]]]:
        """The error code and the partitions of each topic."""

        def state(it: Any) -> PartitionState:
            return it.partition_index, it.error_code, it.leader_id, tuple(it.isr_nodes), it.leader_epoch

        fields = metadata_request(names)
        response = self.request(node, "Metadata", fields) if node else self.request_any("Metadata", fields)
        return {topic.name: (topic.error_code, list(map(state, topic.partitions))) for topic in response.topics}

    def create(self, name: str, leaders: Sequence[int], configs: Sequence[tuple[str, str]] = ()) -> None:
        self.create_all([name], leaders, configs)

    def create_all(self, names: Sequence[str], leaders: Sequence[int], configs: Sequence[tuple[str, str]] = ()) -> None:
        """Creates topics whose partitions have three replicas and these preferred leaders, and waits for full ISRs."""
        layout = {
            "num_partitions": -1,
            "replication_factor": -1,
            "assignments": [{"partition_index": at, "broker_ids": rotated(it)} for at, it in enumerate(leaders)],
            "configs": [{"name": key, "value": value} for key, value in configs],
        }
        fields = {"topics": [{"name": name, **layout} for name in names], "timeout_ms": TIMEOUT_MS}

        def created() -> bool:
            topics = self.request_any("CreateTopics", fields).topics
            for topic in topics:
                # 36: an earlier attempt created it. 7, 38 and 41 are retried.
                if topic.error_code not in (0, 7, 36, 38, 41):
                    cause = f"{topic.error_code} {topic.error_message}"
                    raise RuntimeError(f"{self.name}: cannot create {topic.name}: {cause}")
            return all(topic.error_code in (0, 36) for topic in topics)

        for connection in self.connections.values():
            connection.socket.settimeout(self.patience)
        self.wait(f"{names[0]} to be created", created)
        self.wait_whole(names, len(leaders))

    def delete(self, *names: str) -> None:
        self.request_any("DeleteTopics", {"topic_names": list(names), "timeout_ms": TIMEOUT_MS})

    def configure(self, topic: str, key: str, value: str) -> None:
        (result,) = self.request_any("IncrementalAlterConfigs", configure_request(topic, {key: value})).responses
        if result.error_code:
            raise RuntimeError(f"{self.name}: cannot set {key} of {topic}: {result.error_code} {result.error_message}")

    def wait_whole(self, names: Sequence[str], partitions: int, pause: float = 0.02) -> None:
        """Waits until every node reports a leader and an ISR of three replicas for every partition of these topics."""

        def is_whole(node: int) -> bool:
            topics = self.topics(names, node)
            return len(topics) == len(names) and all(
                error == 0
                and len(found) == partitions
                and all(code == 0 and leader > 0 and len(isr) == 3 for _, code, leader, isr, _ in found)
                for error, found in topics.values()
            )

        for node in list(self.processes):
            self.wait(f"a full ISR for {names[0]}", partial(is_whole, node), pause)

    def controller(self) -> int:
        """The active controller: the leader of the metadata quorum."""
        fields = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]}

        def leader() -> int | None:
            for node in list(self.processes):
                with closing(Connection(self.address(node), VERSIONS, timeout=10)) as connection:
                    response = connection.attempt("DescribeQuorum", fields)
                if not response.error_code and response.topics:
                    (quorum,) = response.topics[0].partitions
                    if not quorum.error_code and quorum.leader_id in self.processes:
                        return int(quorum.leader_id)
            return None

        return self.wait("an active controller", leader)

    def elect_preferred(self) -> None:
        """The first replica of each partition leads it again."""
        self.request_any("ElectLeaders", {"election_type": 0, "topic_partitions": None, "timeout_ms": TIMEOUT_MS})

    def unserved(self, node: int, partitions: Mapping[str, Iterable[int]]) -> int:
        """The number of these partitions for which a node responds to ListOffsets with an error."""
        response = self.request(node, "ListOffsets", offsets_request(partitions))
        return sum(it.error_code != 0 for topic in response.topics for it in topic.partitions)


def rotated(first: int) -> list[int]:
    """All nodes, `first` first."""
    return [first, *(IDS[(IDS.index(first) + step) % 3] for step in (1, 2))]
