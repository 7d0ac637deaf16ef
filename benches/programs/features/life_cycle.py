"""Startup and shutdown, and the commands that need a stopped broker or start a server."""

import shutil
import signal
import time

import console_pages
from dataset import WIDE
from launcher import cpu_seconds, free_ports, memory
from messages import TIMEOUT_S, Connection, Failure, Rejected, Retriable
from stage import Stage, Step, expect, fetch, wait_for
from usage import Sample, bytes_read
from web_routes import HEADERS

PARTITIONS = "command serve: until every partition responds"
GROUPS = "task coordinator-loading: startup until all groups are listed"
SCHEMAS = "task schema-follower: startup until the last schema is served"
RECOVERY = "task log-recovery: startup after a kill until every partition responds"


def record_since_startup(stage: Stage, row: str) -> None:
    """No producer runs concurrently, and all counters are those of the whole process."""
    pid, seconds = stage.broker.pid, time.monotonic() - stage.broker.started_at
    sample = Sample(seconds, cpu_seconds(pid), bytes_read=bytes_read(pid), memory=memory(pid, "VmHWM"))
    stage.samples.setdefault((row, stage.system), []).append(sample)
    stage.count_as_growing(row)


def has_schemas(stage: Stage) -> bool:
    try:
        return bool(fetch(stage.registry, "GET", f"/schemas/ids/{stage.data.sizes.schemas}", **HEADERS))
    except Failure, ConnectionError:
        return False


def start_and_serve(stage: Stage, row: str) -> None:
    frame = stage.connection.encode("ListOffsets", stage.data.offsets_request(stage.data.topics, -1))
    stage.connection = Connection(stage.broker.start().address)

    def serve() -> object:
        # Decoding takes long, so the sample precedes it, and a response with an error discards that.
        response = stage.connection.exchange(frame)
        record_since_startup(stage, row)
        try:
            return stage.connection.decode("ListOffsets", response)
        except Rejected:
            stage.samples[row, stage.system].pop()
            raise

    wait_for("every partition to respond", serve, seconds=TIMEOUT_S, pause=0, ignoring=Retriable)


def startup(stage: Stage) -> None:
    stage.close()
    stage.broker.stop()
    try:
        start_and_serve(stage, PARTITIONS)
        expect(len(stage.connection.call("ListGroups", {}).groups) > len(stage.data.groups), "all groups")
        record_since_startup(stage, GROUPS)
        wait_for("the last schema", lambda: has_schemas(stage))
        record_since_startup(stage, SCHEMAS)
    finally:
        stage.connect()


def recovery(stage: Stage) -> None:
    stage.data.fill(stage.connection, stage.data.topics)
    stage.close()
    stage.broker.stop(signal.SIGKILL)
    try:
        start_and_serve(stage, RECOVERY)
    finally:
        stage.connect()


def offline(stage: Stage) -> None:
    lines = {
        "log export": "--data-dir data --to exported --yes",
        "log import": "--from exported --data-dir imported --unclean --yes",
    }
    stage.close()
    stage.broker.stop()
    try:
        for name, arguments in lines.items():
            sample, began = Sample(), time.perf_counter()
            stage.run(f"{name} {arguments}", sample)
            sample.seconds = time.perf_counter() - began
            stage.samples[f"command {name}", stage.system] = [sample]
            stage.count_as_growing(f"command {name}")
        expect(any((stage.directory / "imported").glob(f"**/{WIDE}-0")), "an imported partition")
    finally:
        for name in ("exported", "imported"):
            shutil.rmtree(stage.directory / name, ignore_errors=True)
        stage.broker.start()
        stage.connect()


def console(stage: Stage) -> None:
    with stage.measure("command console: until signed in") as sample:
        console_pages.start(stage)
        sample.client_cpu, sample.memory = stage.console_process.cpu(), stage.console_process.memory("VmHWM")
    console_pages.stop(stage)


def dev(stage: Stage) -> None:
    ports = f"--port {free_ports()} --no-console --no-schema-registry"
    stage.command("command dev: startup and shutdown", f"dev {ports} --topic wide:{stage.data.topics[WIDE]} -- true")
    stage.count_as_growing("command dev: startup and shutdown")


STEPS = [
    Step(["command console: until signed in"], console),
    Step(["command dev: startup and shutdown"], dev),
    Step([PARTITIONS, GROUPS, SCHEMAS], startup, repeatable=False),
    Step([RECOVERY], recovery, repeatable=False),
    Step(["command log export", "command log import"], offline, repeatable=False),
]
