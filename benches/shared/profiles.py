"""Records and prints profiles of running brokers with perf."""

import shutil
import signal
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from launcher import RUNNING


@contextmanager
def recording(pids: Sequence[int], output: Path | None) -> Iterator[None]:
    """Records these processes into `output`, if there is one."""
    if output is None:
        yield
        return
    if not shutil.which("perf"):
        raise RuntimeError("--profile needs perf; on Debian, install linux-perf")
    output.parent.mkdir(parents=True, exist_ok=True)
    # Virtual machines often have no hardware counters.
    record = ["perf", "record", "--quiet", "-e", "cpu-clock", "-F", "999", "-g", "-o", str(output)]
    perf = subprocess.Popen([*record, "-p", ",".join(map(str, pids))], stdin=subprocess.DEVNULL)
    RUNNING.add(perf.pid)
    try:
        yield
    finally:
        perf.send_signal(signal.SIGINT)
        perf.wait()
        RUNNING.discard(perf.pid)


def print_profile(part: str, path: str) -> None:
    command = ["perf", "report", "-i", path, "--stdio", "--quiet", "--no-children", "-g", "none", "--sort"]
    print(f"Profile of {part}, in {path}:")
    for key, count in (("dso", 3), ("symbol", 25)):
        lines = subprocess.run([*command, key], check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
        print(*[line.rstrip(" -")[:160] for line in lines if line.strip()][:count], "", sep="\n")
