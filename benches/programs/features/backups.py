"""One broker backs up its topics to an object store, is restored from it, and takes over other buckets."""

import re
import shutil

from api_reads import BROKER, configs
from background_tasks import restart_with
from dataset import LONG
from life_cycle import record_since_startup
from messages import Connection, Failure
from mirrors import end_offsets
from object_store import Store, object_store
from side_stages import growing_command, series, side_stage, task_rows
from stage import Stage, Step, expect, wait_for

BACKUPS = "task backups: the first backup of all partitions"
CHECKPOINT = "task bucket: a checkpoint after a change of the metadata"
SCHEMAS = "task schema-backups: an upload after a new schema"
VERIFY, RESTORE = "command cluster verify-backup", "command cluster restore"
UNDO, CONFIRM = "command cluster undo-restore", "command cluster confirm-restore"
CLAIM, ABANDON = "command cluster claim-bucket", "command cluster abandon-bucket"
DOWNLOAD = "task tiered-replica-steps: startup after a restore until all backups are downloaded"
SETTINGS = ["log.remote.backup.interval.ms=1000"]


def upload_change(stage: Stage, store: Store, row: str, line: str, pattern: str) -> None:
    before = set(store.keys(pattern))
    with task_rows(stage, row, window_s=2):
        stage.command("", line)
        wait_for("a new object", lambda: set(store.keys(pattern)) - before, pause=0.5)


def upload(stage: Stage, store: Store) -> None:
    wait_for("the first uploads", lambda: store.keys("checkpoints/*") and store.keys("schemas/*"))
    with task_rows(stage, BACKUPS):
        stage.command("", "config set --all-brokers log.remote.backup.enable=true --yes")
        store.await_partitions("*-backup/*.manifest", sum(stage.data.topics.values()))
    await_backup(stage, store)
    (stage.directory / "new.avsc").write_text('"string"')
    upload_change(stage, store, CHECKPOINT, "topic create new -p 1", "checkpoints/*")
    upload_change(stage, store, SCHEMAS, "schema register new new.avsc", "schemas/*")
    growing_command(stage, VERIFY, verification(store))


def verification(store: Store) -> str:
    return f"cluster verify-backup --from {store.url} --config {store.config}"


def await_backup(stage: Stage, store: Store) -> None:
    def is_complete() -> bool:
        try:
            return bool(stage.command("", verification(store)))
        except Failure:
            return False

    wait_for("a complete backup", is_complete, pause=0.25)


def is_fenced(stage: Stage) -> bool:
    return any(series(stage.metrics, "jackdaw_tiered_fenced"))


def restoration(store: Store, directory: str) -> str:
    options = f"--from {store.url} --config {store.config} --data-dir {directory} --without-authorizer"
    return f"cluster restore {options} --fence-running-cluster --yes"


def undo(stage: Stage, store: Store) -> None:
    growing_command(stage, RESTORE, restoration(store, "unused"))
    wait_for("a fenced cluster", lambda: is_fenced(stage), pause=0.25)
    growing_command(stage, UNDO, f"cluster undo-restore --url {store.url} --config {store.config} --yes")
    wait_for("the original owner", lambda: not is_fenced(stage), pause=0.25)
    await_backup(stage, store)


def holds_deletions(stage: Stage) -> bool:
    (broker,) = stage.connection.call("DescribeConfigs", configs(BROKER, [""])).results
    return any(it.name == "log.deletion.hold.until.ms" for it in broker.configs)


def restore(stage: Stage, store: Store) -> None:
    request = stage.data.offsets_request({**stage.data.topics, LONG: 1}, -1)
    frame = stage.connection.encode("ListOffsets", request)
    ends = end_offsets(stage.connection, frame)
    stage.close()
    stage.broker.stop()
    shutil.rmtree(stage.directory / "data")
    stage.command("", restoration(store, "data"))
    stage.connection = Connection(stage.broker.start().address)
    wait_for("all records", lambda: end_offsets(stage.connection, frame) == ends, pause=0.1)
    record_since_startup(stage, DOWNLOAD)
    stage.connect()
    expect(holds_deletions(stage), "an unconfirmed restore")
    stage.command(CONFIRM, "cluster confirm-restore --yes")
    expect(not holds_deletions(stage), "a confirmed restore")


def take_over(stage: Stage, store: Store, row: str) -> None:
    """Restarts the broker with this store, and runs the command that its log advises."""
    verb, offset = row.split()[-1], stage.broker.log.stat().st_size

    def advice() -> list[str]:
        return re.findall(f"`jackdaw (cluster {verb} [^`]+)`", stage.broker.log.read_bytes()[offset:].decode())

    restart_with(stage, store.settings)
    wait_for(f"the advice to run {verb}", advice)
    growing_command(stage, row, f"{advice()[0]} --config {store.config} --yes")
    wait_for("the new owner", lambda: not is_fenced(stage), pause=0.25)


def run(main: Stage) -> None:
    with object_store(main) as store, side_stage(main, Stage, [*store.settings, *SETTINGS]) as stage:
        upload(stage, store)
        undo(stage, store)
        restore(stage, store)
        with object_store(main) as empty:
            take_over(stage, empty, CLAIM)
            await_backup(stage, empty)
            stage.command("", restoration(empty, "abandoned"))
            take_over(stage, empty, ABANDON)


ROWS = [BACKUPS, CHECKPOINT, SCHEMAS, VERIFY, RESTORE, UNDO, DOWNLOAD, CONFIRM, CLAIM, ABANDON]
STEPS = [Step(ROWS, run, repeatable=False)]
