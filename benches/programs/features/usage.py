"""What an operation costs: the counters of running servers, and of a command that runs to its end."""

import os
import subprocess
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from cpu_usage import compiler_seconds
from launcher import cpu_seconds, memory
from messages import TIMEOUT_S, Failure


@dataclass
class Sample:
    seconds: float = 0
    broker_cpu: float = 0
    # That of the command, or of the console.
    client_cpu: float = 0
    requests: float | None = None
    # By system calls that read, in all these processes.
    bytes_read: float = 0
    # The growth of the servers' resident memory at its peak, plus the whole peak of a command.
    memory: float = 0
    longest_wait: float | None = None
    # The bytes of the input and the result. They decide how much the row may grow.
    payload: float = 0
    # The row watches for a fixed time, so only its CPU time can grow.
    has_fixed_time: bool = False


def bytes_read(pid: int) -> int:
    return int(Path(f"/proc/{pid}/io").read_text().split()[1])


class Counters:
    """The counters of one server since this object was created."""

    def __init__(self, pid: int, is_java: bool) -> None:
        self.pid = pid
        Path(f"/proc/{pid}/clear_refs").write_text("5")  # Resets VmHWM.
        self.resident, self.read = memory(pid, "VmRSS"), bytes_read(pid)
        self.compiler = compiler_seconds(pid) if is_java else None
        self.cpu = cpu_seconds(pid)

    def add_to(self, sample: Sample, is_broker: bool) -> None:
        cpu = cpu_seconds(self.pid) - self.cpu
        if self.compiler is not None:
            cpu = max(0, cpu - max(0, compiler_seconds(self.pid) - self.compiler))
        if is_broker:
            sample.broker_cpu += cpu
        else:
            sample.client_cpu += cpu
        sample.bytes_read += bytes_read(self.pid) - self.read
        sample.memory += max(0, memory(self.pid, "VmHWM") - self.resident)


def run_command(
    words: Sequence[str], directory: Path, env: dict[str, str], sample: Sample, stdin: str = os.devnull
) -> tuple[int, str, str]:
    """Adds the command's costs to the sample, and returns its exit code, output and error output."""
    output, errors = directory / "stdout", directory / "stderr"
    with open(directory / stdin, "rb") as source, output.open("wb") as out, errors.open("wb") as err:
        process = subprocess.Popen(words, stdin=source, stdout=out, stderr=err, cwd=directory, env=env)
    ended, deadline, peak = threading.Event(), time.monotonic() + TIMEOUT_S, 0

    def await_exit() -> None:
        with suppress(ChildProcessError):
            os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        ended.set()

    threading.Thread(target=await_exit, daemon=True).start()
    try:
        # The kernel's ru_maxrss would include the memory of this program, which the child had before its exec.
        while not ended.wait(0.002):
            with suppress(StopIteration, OSError):
                peak = max(peak, memory(process.pid, "VmHWM"))
            if time.monotonic() > deadline:
                raise Failure(f"timed out after {TIMEOUT_S} s")
        with suppress(PermissionError):  # Only root can read the counters of a process that has ended.
            sample.bytes_read += bytes_read(process.pid)
        _, status, resources = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    finally:
        process.kill()
        process.wait()
    sample.client_cpu += resources.ru_utime + resources.ru_stime
    sample.memory += peak
    sample.payload += sum(map(len, words[1:])) + output.stat().st_size + (directory / stdin).stat().st_size
    return process.returncode, output.read_text(errors="replace"), errors.read_text(errors="replace")
