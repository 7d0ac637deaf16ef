"""The commands that work with the parts of an older installation: Kafka's metadata log, and ZooKeeper."""

import re
import socket
import struct
import subprocess
from contextlib import ExitStack

from launcher import cpu_seconds, memory
from messages import TIMEOUT_S, batch
from runner import ROOT
from stage import Stage, Step, expect, wait_for

IMPORT, BRIDGE = "command user import", "command zookeeper-bridge: until all topics are published"
ZOOKEEPER = str(ROOT / "tests" / "clients" / "zookeeper")
FRAME_VERSION, USER_SCRAM_CREDENTIAL_RECORD, SCRAM_SHA_256 = 1, 11, 1


def credential_record(user: str) -> bytes:
    def compact(content: bytes) -> bytes:
        return bytes([len(content) + 1]) + content

    head = bytes([FRAME_VERSION, USER_SCRAM_CREDENTIAL_RECORD, 0]) + compact(user.encode()) + bytes([SCRAM_SHA_256])
    return head + compact(b"salt") + 2 * compact(bytes(32)) + struct.pack(">ix", 4096)


def import_users(stage: Stage) -> None:
    users = stage.data.names("imported", len(stage.data.users))
    log = stage.directory / "kafka" / "__cluster_metadata-0" / f"{0:020}.log"
    log.parent.mkdir(parents=True, exist_ok=True)
    log.with_name("quorum-state").touch()
    log.write_bytes(batch((None, credential_record(it)) for it in users))
    stage.command(IMPORT, "user import --from kafka --yes")
    stage.connection.call("DescribeUserScramCredentials", {"users": [{"name": it} for it in users]})
    stage.connection.call(
        "AlterUserScramCredentials", {"deletions": [{"name": it, "mechanism": SCRAM_SHA_256} for it in users]}
    )


def zookeeper(stage: Stage, verb: str) -> str:
    command = [ZOOKEEPER, verb, str(stage.directory / "zookeeper")]
    return subprocess.run(command, check=False, stdout=subprocess.PIPE, text=True, timeout=5 * TIMEOUT_S).stdout.strip()


def count_znodes(address: str) -> int:
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), TIMEOUT_S) as server, server.makefile() as response:
        server.sendall(b"srvr")
        return int(re.findall(r"Node count: (\d+)", response.read())[0])


def bridge(stage: Stage) -> None:
    """ZooKeeper's time is part of the row, but not its CPU time."""
    log = stage.directory / "bridge.log"
    with ExitStack() as cleanup:
        cleanup.callback(zookeeper, stage, "stop")
        expect(address := zookeeper(stage, "start"), "a ZooKeeper server")
        words, output = stage.words(f"zookeeper-bridge --zookeeper {address}"), cleanup.enter_context(log.open("wb"))
        with stage.measure(BRIDGE) as sample:
            process = subprocess.Popen(words, stdout=output, stderr=output, env=stage.environment())
            cleanup.enter_context(process)
            cleanup.callback(process.kill)
            wait_for("the bridge to be ready", lambda: re.search(r"\bready\b", log.read_text()))
            sample.client_cpu, sample.memory = cpu_seconds(process.pid), memory(process.pid, "VmHWM")
        expect(count_znodes(address) > sum(stage.data.topics.values()), "a znode for each partition")
    stage.count_as_growing(BRIDGE)


STEPS = [Step([IMPORT], import_users), Step([BRIDGE], bridge, repeatable=False)]
