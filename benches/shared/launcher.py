"""Starts and stops every server of the Python tests and benchmarks: Jackdaw, Apache Kafka and the baseline programs.

`Broker` is a single broker, and `Nodes` is a cluster. A server listens on free ports of 127.0.0.1 unless its caller
chooses the addresses, so several programs can run on one machine.
"""

import base64
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from signal import SIGTERM

from runner import PEER
from slow_motion import REAL_TIME, SlowMotion
from waiting import TimedOut, wait_for

TIMEOUT_S = 600
SETTLE_TIMEOUT_S = 60
# `peers/kafka` puts a node's controller listener this far above its client listener.
CONTROLLER_OFFSET = 101
METRICS_OFFSET = 150
# A file system in memory.
MEMORY = Path("/dev/shm")

# `end_all` stops these servers, and kills these other processes (cluster nodes, clients).
SERVERS: list[Server] = []
RUNNING: set[int] = set()
RESERVATIONS: list[socket.socket] = []


def is_free(port: int) -> bool:
    with socket.socket() as listener:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            listener.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def free_ports() -> int:
    """Reserves ports for three nodes and their controllers, below the ephemeral range, and returns the first.

    A socket bound inside the block marks it as taken for concurrent benchmarks until this process exits.
    """
    for first in range(21_000, 31_000, 250):
        reservation = socket.socket()
        with suppress(OSError):
            reservation.bind(("127.0.0.1", first + 200))
            offsets = (0, CONTROLLER_OFFSET, METRICS_OFFSET)
            if all(is_free(first + node + offset) for node in range(3) for offset in offsets):
                RESERVATIONS.append(reservation)
                return first
        reservation.close()
    raise RuntimeError("no free ports between 21000 and 31000")


def cpu_seconds(pid: int) -> float:
    """CPU time of all threads, from the process's CPU clock: the ticks in /proc are too coarse."""
    return time.clock_gettime(~pid << 3 | 2)


def memory(pid: int, field: str = "RssAnon") -> int:
    """A memory field of /proc/PID/status in bytes; anonymous memory by default."""
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(f"{field}:")) * 1024


def settle(pids: Sequence[int], window_s: float = 0.5, seconds: float = SETTLE_TIMEOUT_S) -> None:
    """Waits until these processes use under a tenth of a core for `window_s`, but no longer than `seconds`."""

    def are_idle() -> bool:
        before = sum(map(cpu_seconds, pids))
        time.sleep(window_s)
        return sum(map(cpu_seconds, pids)) - before < window_s / 10

    with suppress(TimedOut):
        wait_for("idle servers", are_idle, seconds=seconds, pause=0)


def serve_command(binary: str, data: Path, listeners: Sequence[str], settings: Sequence[str]) -> list[str]:
    command = [binary, "serve", "--data-dir", str(data)]
    command += [word for listener in listeners for word in ("--listen", listener)]
    return command + [word for setting in settings for word in ("--override", setting)]


class Server:
    """A process with one or more listeners. `addresses` maps each security protocol to its HOST:PORT."""

    def __init__(self, name: str, log: Path) -> None:
        self.name, self.log = name, log
        self.pid = 0
        self.process: subprocess.Popen[str] | None = None
        self.addresses: dict[str, str] = {}

    @property
    def address(self) -> str:
        return self.addresses["PLAINTEXT"]

    def launch(self, command: Sequence[str], ready: str) -> None:
        """Runs the command and waits for its line that starts with `ready` and lists the listeners."""
        with self.log.open("ab") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, text=True)
        self.process, self.pid = process, process.pid
        SERVERS.append(self)
        assert process.stdout
        watchdog = threading.Timer(TIMEOUT_S, process.kill)
        watchdog.start()
        try:
            line = next((line for line in process.stdout if line.startswith(ready)), "")
        finally:
            watchdog.cancel()
        listeners = re.findall(r"(?:(\w+)://)?(127\.0\.0\.1:\d+)", line)
        if not listeners:
            self.stop(signal.SIGKILL)
            raise RuntimeError(f"{self.name} failed to start: {self.log.read_text(errors='replace')[-2000:]}")
        self.addresses = {protocol or "PLAINTEXT": address for protocol, address in listeners}

    def cpu(self) -> float:
        return cpu_seconds(self.pid)

    def memory(self, field: str = "RssAnon") -> int:
        return memory(self.pid, field)

    def settle(self) -> None:
        """Waits until the server is idle, so that deleting an earlier topic does not count towards the next load."""
        settle([self.pid])

    def stop(self, how: signal.Signals = signal.SIGTERM) -> float:
        """Sends the signal and returns the seconds until the process has exited."""
        began = time.monotonic()
        self.terminate(how)
        SERVERS.remove(self)
        return time.monotonic() - began

    def terminate(self, how: signal.Signals) -> None:
        assert self.process
        self.process.send_signal(how)
        # wait(timeout) polls, which would round up the measured shutdown time.
        watchdog = threading.Timer(TIMEOUT_S, self.process.kill)
        watchdog.start()
        try:
            self.process.wait()
        finally:
            watchdog.cancel()


class Baseline(Server):
    """A server of `jackdaw bench limit`. It starts immediately."""

    def __init__(self, name: str, directory: Path, binary: str, arguments: Sequence[str]) -> None:
        super().__init__(name, directory / f"{name.replace(' ', '-')}.log")
        self.launch([binary, "bench", "limit", *arguments, "--listen", "127.0.0.1:0"], "listening on")


class Broker(Server):
    """A single broker, "jackdaw" or "kafka", with all its files in `directory`. It can be restarted.

    `wrapper` is a command that runs Jackdaw, such as valgrind. `kafka_version` overrides the release of `peers/kafka`.
    """

    def __init__(
        self,
        system: str,
        directory: Path,
        binary: str,
        settings: Sequence[str] = (),
        protocols: Sequence[str] = ("PLAINTEXT",),
        wrapper: Sequence[str] = (),
        kafka_version: str | None = None,
    ) -> None:
        super().__init__(system, directory / ("1/err.log" if system == "kafka" else "log"))
        self.directory, self.binary, self.settings = directory, binary, settings
        self.protocols, self.wrapper, self.kafka_version = protocols, wrapper, kafka_version
        # Jackdaw binds port 0 and prints the port that it was given.
        self.port = free_ports() if system == "kafka" else 0
        self.started_at = self.startup_seconds = 0.0

    def start(self) -> Broker:
        self.directory.mkdir(parents=True, exist_ok=True)
        self.started_at = time.monotonic()
        if self.name == "kafka":
            self.start_kafka()
        else:
            listeners = [f"{protocol}://127.0.0.1:0" for protocol in self.protocols]
            command = serve_command(self.binary, self.directory / "data", listeners, self.settings)
            self.launch([*self.wrapper, *command], "ready:")
        self.startup_seconds = time.monotonic() - self.started_at
        return self

    def start_kafka(self) -> None:
        self.addresses = {protocol: f"127.0.0.1:{self.port + at}" for at, protocol in enumerate(self.protocols)}
        listeners = ",".join(f"{protocol}://{address}" for protocol, address in self.addresses.items())
        protocols = ",".join(f"{name}:{name}" for name in self.protocols)
        settings = [
            f"listeners={listeners},CONTROLLER://127.0.0.1:{self.port + CONTROLLER_OFFSET}",
            f"advertised.listeners={listeners}",
            f"listener.security.protocol.map=CONTROLLER:PLAINTEXT,{protocols}",
            *self.settings,
        ]
        SERVERS.append(self)
        version = ["--version", self.kafka_version] if self.kafka_version else []
        command = [PEER, "start", str(self.directory), "--port", str(self.port), *version, *settings]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=TIMEOUT_S)
        self.pid = int((self.directory / "pids").read_text().split()[0])

    def terminate(self, how: signal.Signals) -> None:
        if self.name != "kafka":
            super().terminate(how)
            return
        kill = ["--kill"] if how == signal.SIGKILL else []
        subprocess.run([PEER, "stop", str(self.directory), *kill], check=False, timeout=TIMEOUT_S)


class FreshBroker:
    """The command of a broker without topics, for `jackdaw bench start`, which runs and times it."""

    def __init__(self, system: str, directory: Path, binary: str, settings: Sequence[str]) -> None:
        self.directory, self.template = directory, directory.with_name(f"{directory.name}-template")
        if system == "kafka":
            # A first startup formats the directory, so that formatting is not timed.
            broker = Broker(system, directory, binary, settings).start()
            program, *arguments = Path(f"/proc/{broker.pid}/cmdline").read_bytes().decode().split("\0")[:-1]
            broker.stop()
            directory.rename(self.template)
            self.address, self.command = broker.address, [shutil.which(program) or program, *arguments]
        else:
            self.address = f"127.0.0.1:{free_ports()}"
            self.command = serve_command(binary, directory, [self.address], settings)

    def reset(self) -> None:
        """Restores the directory to its state before the first run."""
        shutil.rmtree(self.directory, ignore_errors=True)
        if self.template.exists():
            shutil.copytree(self.template, self.directory)


class Nodes:
    """The processes of a cluster, "jackdaw" or "kafka", of any size. `directory` holds their properties and output.

    `patience` is the seconds that a node may take for its startup or its shutdown. The nodes' clocks run in `motion`.
    """

    def __init__(
        self,
        name: str,
        directory: Path,
        binary: str,
        patience: float = TIMEOUT_S,
        kafka_version: str | None = None,
        motion: SlowMotion = REAL_TIME,
    ) -> None:
        self.name = name
        self.motion = motion
        self.directory = directory
        self.binary = binary
        self.patience = patience * motion.factor
        self.kafka_options = ["--version", kafka_version] if kafka_version else []
        self.cluster_id = base64.urlsafe_b64encode(b"A" + os.urandom(15)).decode().rstrip("=")
        self.commands: dict[int, list[str]] = {}
        # The nodes that were started, and not yet reaped.
        self.processes: dict[int, subprocess.Popen[bytes]] = {}

    def config(self, node: int) -> Path:
        return self.directory / f"{node}.properties"

    def log(self, node: int) -> Path:
        """The standard output and the standard error of all runs of a node."""
        return self.directory / f"{node}.log"

    def log_ends(self) -> str:
        logs = {node: self.log(node) for node in self.commands if self.log(node).exists()}
        ends = {node: log.read_text(errors="replace")[-400:] for node, log in logs.items()}
        return f"the logs of {self.name} end with {ends}"

    def add(self, node: int, settings: Sequence[str], wrapper: Sequence[str] = ()) -> None:
        """Configures a node. Of two settings with the same key, the later one applies.

        `wrapper` is a command that runs the node, such as valgrind, env or nsenter.
        """
        self.directory.mkdir(parents=True, exist_ok=True)
        config = str(self.config(node))
        self.config(node).write_text("".join(f"{setting}\n" for setting in settings))
        if self.name != "kafka":
            self.commands[node] = [*wrapper, self.binary, "serve", "--config", config]
            return
        if not any(setting.startswith("zookeeper.connect=") for setting in settings):
            peer("run", *self.kafka_options, "kafka.tools.StorageTool", "format", "-t", self.cluster_id, "-c", config)
        self.commands[node] = [*wrapper, PEER, "run", *self.kafka_options, "kafka.Kafka", config]

    def start_node(self, node: int) -> None:
        """Starts a node without waiting for it: a node is not ready until a majority runs."""
        # The default heap of Kafka's own scripts. Jackdaw would warn of an unknown setting.
        env = os.environ | self.motion.environment | ({"KAFKA_TOOL_HEAP": "1G"} if self.name == "kafka" else {})
        with self.log(node).open("ab") as log:
            process = subprocess.Popen(self.commands[node], stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=env)
        self.processes[node] = process
        RUNNING.add(process.pid)

    def start_all(self) -> None:
        for node in self.commands:
            self.start_node(node)

    def wait_until_ready(self) -> None:
        """Waits for the first startup of all nodes. It reads a line that only Jackdaw prints."""

        def are_ready() -> bool:
            self.check_running()
            return all(b"ready: " in self.log(node).read_bytes() for node in self.processes)

        wait_for("the nodes to be ready", are_ready, seconds=self.patience, pause=0.1, details=self.log_ends)

    def exited(self) -> list[int]:
        """The nodes that have exited, and were not reaped."""
        return [node for node, process in self.processes.items() if process.poll() is not None]

    def check_running(self) -> None:
        if codes := {node: self.processes[node].returncode for node in self.exited()}:
            raise RuntimeError(f"nodes have exited, with the codes {codes}; {self.log_ends()}")

    def signal(self, node: int, how: int) -> float:
        """Sends a signal to a node, and returns the monotonic time just before that."""
        began = time.monotonic()
        self.processes[node].send_signal(how)
        return began

    def reap(self, node: int) -> float:
        """Waits until a node has exited, and returns the monotonic time."""
        process = self.processes.pop(node)
        try:
            process.wait(self.patience)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
            raise RuntimeError(f"{self.name} {node} did not exit within {self.patience} s") from None
        finally:
            RUNNING.discard(process.pid)
        return time.monotonic()

    def stop_node(self, node: int, how: int = SIGTERM) -> None:
        self.signal(node, how)
        self.reap(node)

    def kill(self) -> None:
        """Kills all nodes, and keeps their data."""
        for node in list(self.processes):
            self.stop_node(node, signal.SIGKILL)

    def pids(self) -> list[int]:
        return [process.pid for process in self.processes.values()]

    def cpu(self) -> float:
        """CPU seconds of all nodes together."""
        return sum(map(cpu_seconds, self.pids()))

    def memory(self, field: str = "RssAnon") -> int:
        """Bytes of all nodes together; anonymous memory by default."""
        return sum(memory(pid, field) for pid in self.pids())


def peer(*arguments: str) -> str:
    return subprocess.run([PEER, *arguments], check=True, capture_output=True, text=True, timeout=TIMEOUT_S).stdout


def end_all() -> None:
    """Kills everything that this process started and that still runs."""
    for pid in RUNNING:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    RUNNING.clear()
    while SERVERS:
        SERVERS[-1].stop(signal.SIGKILL)


@contextmanager
def server_scope() -> Iterator[None]:
    """On exit, kills the servers that the block has started, and releases the ports that it has reserved."""
    earlier, reserved = list(SERVERS), len(RESERVATIONS)
    try:
        yield
    finally:
        for server in [it for it in reversed(SERVERS) if it not in earlier]:
            server.stop(signal.SIGKILL)
        while len(RESERVATIONS) > reserved:
            RESERVATIONS.pop().close()


@contextmanager
def run_directory(parent: Path | str | None = None, keep: bool = False) -> Iterator[Path]:
    """A temporary directory for one run. On exit, also by SIGTERM, all servers stop and the directory is removed."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated by SIGTERM"))
    directory = Path(tempfile.mkdtemp(prefix="jackdaw-bench-", dir=parent)).resolve()
    try:
        yield directory
    finally:
        end_all()
        if keep:
            print(directory, file=sys.stderr)
        else:
            shutil.rmtree(directory, ignore_errors=True)
