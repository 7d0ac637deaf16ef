"""The metadata quorum of a cluster: snapshots, failover, changes of the voters, and recovery from a lost majority."""

import shutil
import signal
import time
import uuid
from collections.abc import Callable, Sequence

from api_reads import entries
from cluster_nodes import IDS
from cluster_stage import POLL_S, ClusterStage
from dataset import SMALL, TIMEOUT_MS
from launcher import CONTROLLER_OFFSET
from side_stages import growing_command, offline_command, side_stage, task_rows
from stage import Stage, Step, expect, wait_for

SNAPSHOT = "task quorum-upkeep: a snapshot of the metadata every second"
GROWTH = "task internal-topics: the group offsets lose two replicas and regain them"
FAILOVER = [
    f"task {task}: from a kill of the active controller until the next one is logged"
    for task in ("controller-watch", "quorum-leadership", "state-change-log")
]
REMOVE, ADD = "command cluster remove-voter", "command cluster add-voter"
REMOVE_API, UNREGISTER_API, ADD_API = "api RemoveRaftVoter", "api UnregisterController", "api AddRaftVoter"
RECOVER = "command cluster recover"
ELECTIONS = [
    f"task {task}: startup after a recovery until all partitions have leaders"
    for task in ("log-reports", "log-elections")
]
SNAPSHOTS = ["metadata.log.max.snapshot.interval.ms=1000", "broker.heartbeat.interval.ms=250"]
OFFSETS = "__consumer_offsets"


def snapshots(stage: ClusterStage) -> None:
    """The concurrent producer causes commits of write times."""

    file, began = stage.data_directory(stage.home) / "quorum" / "quorum.snapshot", time.time()
    with task_rows(stage, SNAPSHOT, window_s=2):
        pass
    expect(file.stat().st_mtime > began, "a new snapshot")


def grow_internal_topic(stage: ClusterStage) -> None:
    data, call = stage.data, stage.connection.call
    coordinators = call("FindCoordinator", {"key_type": 0, "coordinator_keys": data.groups}).coordinators
    for node in IDS:
        with stage.connection_to(node) as connection:
            for group in (it.key for it in coordinators if it.node_id == node):
                connection.call("OffsetCommit", data.commit_request(group, {SMALL: 1}))
    alone = {it: [leader] for it, (leader, _) in stage.partitions([OFFSETS]).items()}
    with task_rows(stage, GROWTH, window_s=2):
        call("AlterPartitionReassignments", stage.reassignment(alone))
        wait_for("fewer replicas", lambda: stage.metric("jackdaw_isr_removals_total", "reassignment"), pause=POLL_S)
        wait_for(
            "replicas", lambda: all(len(isr) == 3 for _, isr in stage.partitions([OFFSETS]).values()), pause=POLL_S
        )


def fail_over(stage: ClusterStage) -> None:
    controller, log = stage.nodes.controller(), stage.nodes.directory / f"{stage.home}.log"
    expect(controller != stage.home, "the first active controller")
    elections = log.read_text().count("active controller elected")
    process = stage.nodes.processes.pop(controller)  # Its counters end with it.
    try:
        with task_rows(stage, *FAILOVER):
            process.kill()
            wait_for("an election", lambda: log.read_text().count("active controller elected") > elections, pause=0.005)
    finally:
        stage.nodes.processes[controller] = process
    stage.stop_node(controller, signal.SIGKILL)
    stage.start_node(controller)
    stage.command("", "cluster health --wait 1m")


def controller_port(stage: ClusterStage, node: int) -> int:
    return stage.nodes.port + CONTROLLER_OFFSET + node - 1


def voters(stage: ClusterStage) -> dict[int, uuid.UUID]:
    request = {"topics": entries({"__cluster_metadata": 1}, "topic_name", "partition_index")}
    (quorum,) = stage.connection.call("DescribeQuorum", request).topics[0].partitions
    return {it.replica_id: it.replica_directory_id for it in quorum.current_voters}


def replace_metadata(stage: ClusterStage, node: int) -> None:
    """The node returns without metadata, so it has to copy all of it when it is added."""
    stage.stop_node(node, signal.SIGKILL)
    shutil.rmtree(stage.data_directory(node) / "quorum")
    log = stage.nodes.directory / f"{node}.log"
    log.unlink()
    stage.start_node(node)
    wait_for("the controller listener", lambda: "controller listener started" in log.read_text())


def change_voters(stage: ClusterStage) -> None:
    node = next(it for it in IDS if it not in (stage.home, stage.nodes.controller()))
    port = controller_port(stage, node)
    stage.command(REMOVE, f"cluster remove-voter {node} --yes")
    expect(node not in voters(stage), "two voters")
    replace_metadata(stage, node)
    growing_command(stage, ADD, f"cluster add-voter {node} 127.0.0.1:{port}")
    stage.command("", "cluster health --wait 1m")
    voter = {"cluster_id": None, "voter_id": node, "voter_directory_id": voters(stage)[node]}
    stage.request(REMOVE_API, voter)
    expect(node not in voters(stage), "two voters")
    stage.request(UNREGISTER_API, {"controller_id": node})
    replace_metadata(stage, node)
    listeners = [{"name": "CONTROLLER", "host": "127.0.0.1", "port": port}]
    stage.request(ADD_API, {**voter, "voter_directory_id": None, "timeout_ms": TIMEOUT_MS, "listeners": listeners})
    stage.count_as_growing(ADD_API)
    expect(node in voters(stage), "three voters")
    stage.command("", "cluster health --wait 1m")


def recover(stage: ClusterStage) -> None:
    """The other nodes return as brokers only. Each partition waits for the logs of all its replicas."""
    stage.close()
    offline_command(stage, RECOVER, f"cluster recover --data-dir {stage.data_directory(stage.home)} --yes")
    stage.start_node(stage.home)
    stage.nodes.wait("the recovered node", lambda: stage.home in stage.nodes.brokers())
    stage.connect()
    expect(list(voters(stage)) == [stage.home], "one voter")
    others = [it for it in IDS if it != stage.home]
    voter = f"controller.quorum.voters={stage.home}@127.0.0.1:{controller_port(stage, stage.home)}"
    for node in others:
        shutil.rmtree(stage.data_directory(node) / "quorum")
        stage.start_suspended(node, "process.roles=broker", f"listeners=PLAINTEXT://{stage.nodes.address(node)}", voter)

    topics = stage.data.topics
    expect(stage.leader_count(topics) == 0, "partitions without leaders")
    with task_rows(stage, *ELECTIONS):
        for node in others:
            stage.nodes.signal(node, signal.SIGCONT)
        wait_for("leaders", lambda: stage.leader_count(topics) == sum(topics.values()), pause=POLL_S)


def step(rows: list[str], parts: list[Callable[[ClusterStage], None]], settings: Sequence[str] = ()) -> Step:
    def run(main: Stage) -> None:
        with side_stage(main, ClusterStage, settings) as stage:
            for part in parts:
                part(stage)

    return Step(rows, run, repeatable=False)


STEPS = [
    step([SNAPSHOT, GROWTH], [snapshots, grow_internal_topic], SNAPSHOTS),
    step(
        [*FAILOVER, REMOVE, ADD, REMOVE_API, UNREGISTER_API, ADD_API, RECOVER, *ELECTIONS],
        [fail_over, change_voters, recover],
    ),
]
