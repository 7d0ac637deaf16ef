"""A broker joins a cluster, gets replicas, loses its disk, is drained in each possible way, and is unregistered."""

import json
import shutil
import signal

import console_pages
from cluster_stage import JOINER, POLL_S, ClusterStage
from side_stages import growing_command, side_stage, task_rows
from stage import Stage, Step, expect, wait_for

OBSERVER = "task metadata-fetcher: startup of a new broker until it is active"
REASSIGN = "api AlterPartitionReassignments: a tenth of the partitions to another broker"
REBALANCE = "command cluster rebalance: to a new broker"
COPY_IDS = "task copy-ids: startup with an empty disk until every ISR is full"
DRAIN, UNCORDON = "command broker drain", "command broker uncordon"
PAGES = ["/brokers/*/drain", "/brokers/*/uncordon"]
BALANCER, REPORTS = "task balancer: until a cordoned broker is empty", "task load-reports: a report every second"
UNREGISTER, REQUEST = "command cluster unregister", "api UnregisterBroker"
SETTINGS = ["balancer.report.interval.ms=1000", "balancer.stabilization.ms=0", "balancer.max.moves.per.broker=500"]


def join(stage: ClusterStage) -> None:
    stage.start_suspended(JOINER)
    with task_rows(stage, OBSERVER):
        stage.nodes.signal(JOINER, signal.SIGCONT)
        stage.await_broker(JOINER)
    expect(len(stage.nodes.topics(list(stage.data.topics), JOINER)) == len(stage.data.topics), "all topics")


def fill(stage: ClusterStage, row: str = "") -> None:
    moved = list(stage.partitions(stage.data.topics))[::10]
    request = stage.reassignment({it: [stage.home, stage.spare, JOINER] for it in moved})
    if row:
        stage.request(row, request)
    else:
        stage.connection.call("AlterPartitionReassignments", request)
    stage.await_reassignments()
    wait_for("replicas on the new broker", lambda: stage.isr_count(JOINER) >= len(moved), pause=POLL_S)


def await_empty(stage: ClusterStage) -> None:
    wait_for("an empty broker", lambda: stage.isr_count(JOINER) == 0, pause=POLL_S)


def is_cordoned(stage: ClusterStage) -> bool:
    with stage.connection_to(JOINER) as connection:
        return bool(connection.call("DescribeLogDirs", {"topics": []}).results[0].is_cordoned)


def replace_disk(stage: ClusterStage) -> None:
    count = stage.isr_count(JOINER)
    stage.stop_node(JOINER)
    shutil.rmtree(stage.data_directory(JOINER))
    await_empty(stage)
    stage.start_suspended(JOINER)
    with task_rows(stage, COPY_IDS):
        stage.nodes.signal(JOINER, signal.SIGCONT)
        wait_for("full ISRs", lambda: stage.isr_count(JOINER) == count, pause=POLL_S)
    expect(len(list(stage.data_directory(JOINER).glob("*/copy-id"))) >= count, "a copy id for each log")


def drain_by_command(stage: ClusterStage) -> None:
    growing_command(stage, DRAIN, f"broker drain {JOINER} --yes")
    await_empty(stage)
    expect(is_cordoned(stage), "a cordoned broker")
    stage.command(UNCORDON, f"broker uncordon {JOINER}")
    wait_for("no cordoned broker", lambda: not is_cordoned(stage))


def drain_by_console(stage: ClusterStage) -> None:
    for route in PAGES:
        console_pages.submit(stage, route, route.replace("*", str(JOINER)), {"confirm": str(JOINER)})
        await_empty(stage)
    console_pages.stop(stage)
    wait_for("no cordoned broker", lambda: not is_cordoned(stage))


def drain_by_balancer(stage: ClusterStage) -> None:
    def reported_bytes() -> int:
        return sum(it["bytes"] for it in json.loads(stage.command("", "cluster balancer status --json"))["brokers"])

    before = reported_bytes()
    with task_rows(stage, REPORTS, window_s=2.5):
        stage.write(stage.data.topics)
    expect(reported_bytes() > before, "reports of larger logs")
    stage.command("", f"config set --broker {JOINER} cordoned.log.dirs=* --yes")
    with task_rows(stage, BALANCER):
        stage.command("", "cluster balancer resume")
        await_empty(stage)


def unregister(stage: ClusterStage) -> None:
    def is_registered() -> bool:
        brokers = stage.connection.call("DescribeCluster", {"include_fenced_brokers": True}).brokers
        return any(it.broker_id == JOINER for it in brokers)

    stage.stop_node(JOINER)
    stage.command(UNREGISTER, f"cluster unregister {JOINER} --yes")
    wait_for("an unregistered broker", lambda: not is_registered())
    stage.start_node(JOINER)
    stage.await_broker(JOINER)
    stage.stop_node(JOINER)
    stage.request(REQUEST, {"broker_id": JOINER})
    wait_for("an unregistered broker", lambda: not is_registered())


def run(main: Stage) -> None:
    with side_stage(main, ClusterStage, SETTINGS) as stage:
        stage.command("", "cluster balancer pause")
        join(stage)
        fill(stage, REASSIGN)
        replace_disk(stage)
        drain_by_command(stage)
        fill(stage)
        drain_by_console(stage)
        growing_command(stage, REBALANCE, "cluster rebalance --yes")
        expect(stage.isr_count(JOINER), "replicas on the new broker")
        drain_by_balancer(stage)
        unregister(stage)


CONSOLE = [f"console POST {route}: {case}" for route in PAGES for case in ("preview", "confirmation")]
ROWS = [OBSERVER, REASSIGN, COPY_IDS, DRAIN, UNCORDON, *CONSOLE, REBALANCE, REPORTS, BALANCER, UNREGISTER, REQUEST]
STEPS = [Step(ROWS, run, repeatable=False)]
