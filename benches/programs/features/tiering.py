"""Tiered and diskless topics in a cluster with an object store."""

from cluster_stage import JOINER, POLL_S, ClusterStage
from dataset import TOPIC, WIDE
from object_store import Store, object_store
from side_stages import side_stage, task_rows
from stage import Stage, Step, expect, wait_for

DISKLESS = "task diskless-uploads: a write with acks=all to all partitions"
SWEEPER = "task diskless-sweeper: until the shared objects are deleted"
UPLOADS = [f"task {task}: a segment of each partition" for task in ("tiered-uploads", "head-commits")]
DESCRIBE = "command topic describe: a wide tiered topic"
REPLICAS = "task tiered-replicas: new replicas for a tenth of the partitions"
SETTINGS = ["remote.log.sweep.grace.ms=2000", "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0"]
TIERED = {"diskless.enable": "false", "remote.storage.enable": "true", "remote.upload.max.age.ms": "1000"}


def configure(stage: ClusterStage, configs: dict[str, str]) -> bytes:
    """The request that sets these on all topics."""
    changes = [{"name": key, "value": value} for key, value in configs.items()]
    resources = [{"resource_type": TOPIC, "resource_name": name, "configs": changes} for name in stage.data.topics]
    return stage.connection.encode("IncrementalAlterConfigs", {"resources": resources})


def diskless(stage: ClusterStage, store: Store) -> None:
    def writes_through_store() -> float:
        stage.write(stage.data.topics)
        return stage.metric("jackdaw_diskless_downloads_total")

    stage.connection.retry("IncrementalAlterConfigs", configure(stage, {"diskless.enable": "true"}))
    wait_for("downloads by followers", writes_through_store)
    requests, before = stage.write_requests(stage.data.topics), stage.metric("jackdaw_diskless_downloaded_bytes_total")
    with task_rows(stage, DISKLESS):
        responses = stage.exchange(requests)
    stage.check_writes(responses)
    downloaded = stage.metric("jackdaw_diskless_downloaded_bytes_total") - before
    expect(downloaded > sum(map(len, requests.values())), "followers to download the records")
    expect(store.keys("diskless/*"), "shared objects")
    with task_rows(stage, SWEEPER, window_s=4):
        wait_for("no shared objects", lambda: not store.keys("diskless/*"), pause=POLL_S)


def tier(stage: ClusterStage, store: Store) -> None:
    total, request = sum(stage.data.topics.values()), configure(stage, TIERED)
    with task_rows(stage, *UPLOADS):
        stage.connection.retry("IncrementalAlterConfigs", request)
        store.await_partitions("topics/*.manifest", total)
        wait_for("commits", lambda: sum(map(bool, stage.values("jackdaw_tiered_remote_bytes"))) == total, pause=POLL_S)
    expect("tiered" in stage.command(DESCRIBE, f"topic describe {WIDE}"), "the tiers of the topic")
    stage.connection.retry("IncrementalAlterConfigs", configure(stage, {"local.retention.ms": "1"}))
    stage.start_node(JOINER)
    stage.await_broker(JOINER)
    wait_for("no local records", lambda: stage.metric("jackdaw_tiered_local_bytes") == 0, pause=5 * POLL_S)
    moved = list(stage.partitions(stage.data.topics))[::10]
    request = stage.connection.encode(
        "AlterPartitionReassignments", stage.reassignment({it: [1, 2, 3, JOINER] for it in moved})
    )
    with task_rows(stage, REPLICAS):
        stage.connection.retry("AlterPartitionReassignments", request)
        wait_for("new replicas", lambda: stage.isr_count(JOINER) == len(moved), pause=POLL_S)


def run(main: Stage) -> None:
    with object_store(main) as store, side_stage(main, ClusterStage, [*store.settings, *SETTINGS]) as stage:
        stage.command("", "cluster balancer pause")
        diskless(stage, store)
        tier(stage, store)


STEPS = [Step([DISKLESS, SWEEPER, *UPLOADS, DESCRIBE, REPLICAS], run, repeatable=False)]
