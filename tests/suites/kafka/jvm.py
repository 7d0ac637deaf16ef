"""Starts the JVMs that run the tests, each in namespaces of its own."""

import os
import shutil
import socket
import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple

from results import Target

HERE = Path(__file__).resolve().parent
# Below the ephemeral ports, so that no client takes the port of a stopped node.
FIRST_PORT = 20000
OPENED = ["io", "lang", "nio", "nio.file", "text", "time", "util", "util.concurrent", "util.regex", "util.stream"]


class Batch(NamedTuple):
    """The tests of one JVM, which has the jars of one release of Kafka."""

    release: str
    targets: list[Target]


def isolation() -> list[str]:
    """The prefix of a command that reaches only its own servers, and that leaves no process when we exit.

    Some tests connect to default or invented addresses, so the network namespace has only a loopback interface.
    The kernel kills everything in the PID namespace when the JVM exits, and the JVM when we do, even by SIGKILL.
    """
    unshare = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
    if os.geteuid() != 0:
        unshare.append("--map-root-user")
    return ["setpriv", "--pdeathsig", "KILL", *unshare, "sh", "-ec", 'ip link set lo up; exec "$@"', "sh"]


def run(batches: list[Batch], jvms: int, out: Path, lanes: int, limit: int, reference: bool) -> None:
    """Runs each batch in a JVM, `jvms` at a time. They append to results.tsv in `out`; missing rows fail the run."""
    root = out / "scratch"
    shutil.rmtree(root, ignore_errors=True)
    root.mkdir()
    waiting = list(reversed(batches))
    running: dict[int, tuple[subprocess.Popen[bytes], Path]] = {}
    try:
        while waiting or running:
            if waiting and len(running) < jvms:
                scratch = Path(tempfile.mkdtemp(prefix="", dir=root))
                process = start(waiting.pop(), scratch, out, lanes, limit, reference)
                running[process.pid] = process, scratch
            else:
                shutil.rmtree(running.pop(os.wait()[0])[1], ignore_errors=True)
    finally:
        for process, _ in running.values():
            process.kill()
            process.wait()
        shutil.rmtree(root, ignore_errors=True)


def start(batch: Batch, scratch: Path, out: Path, lanes: int, limit: int, reference: bool) -> subprocess.Popen[bytes]:
    jars = Path(os.environ["SUITE_JARS"]) / batch.release
    classes = Path(os.environ["SUITE_CLASSES"]) / batch.release
    class_path = [classes / "runner", HERE / "runner", *sorted(jars.glob("*.jar"))]
    if not reference:
        class_path.insert(0, classes / "glue")
    properties = {
        "java.io.tmpdir": scratch,
        "java.net.preferIPv4Stack": "true",
        "jdk.net.hosts.file": scratch / "hosts",
        "log4j2.configurationFile": HERE / "runner/log4j2-runner.properties",
        "scala.concurrent.context.numThreads": 64,
        "scala.concurrent.context.maxThreads": 64,
        "runner.out": out,
        "runner.not.applicable": HERE / "not-applicable.txt",
        "runner.first.port": FIRST_PORT,
        "runner.lanes": lanes,
        "runner.limit": limit,
        "runner.reference": reference,
    }
    command = [
        *isolation(),
        *["java", "-ea", "-Xms1g", "-Xmx2g", "-Xss2m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"],
        "-XX:ReservedCodeCacheSize=200m",
        "-XX:-UsePerfData",  # its file is named after the PID, which is 1 in every run
        f"-javaagent:{next(jars.glob('byte-buddy-agent-*.jar'))}",
        *(f"--add-opens=java.base/java.{package}=ALL-UNNAMED" for package in OPENED),
        "--add-opens=java.security.jgss/sun.security.krb5=ALL-UNNAMED",
        *(f"-D{key}={value}" for key, value in properties.items()),
        "jackdaw.runner.Runner",
        *map(str, batch.targets),
    ]
    (scratch / "hosts").write_text(f"127.0.0.1 localhost {socket.gethostname()}\n")
    environment = os.environ | {"CLASSPATH": ":".join(map(str, class_path))}
    return subprocess.Popen(command, cwd=scratch, env=environment, stdin=subprocess.DEVNULL)
