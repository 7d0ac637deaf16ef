"""Counts the system calls, context switches and page faults of running processes with perf. Needs root."""

import os
import shutil
import signal
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from launcher import RUNNING

SYSTEM_CALLS, CONTEXT_SWITCHES, PAGE_FAULTS = "system calls", "context switches", "page faults"
TOTALS = {"raw_syscalls:sys_enter": SYSTEM_CALLS, "context-switches": CONTEXT_SWITCHES, "page-faults": PAGE_FAULTS}


def call_events(names: Sequence[str]) -> dict[str, str]:
    """Omits the calls that this architecture lacks."""
    listed = subprocess.run(["perf", "list", "--raw-dump", "tracepoint"], capture_output=True, text=True, check=False)
    return {event: name for name in names if (event := f"syscalls:sys_enter_{name}") in listed.stdout.split()}


@contextmanager
def counting(pids: Sequence[int], calls: Sequence[str] = ()) -> Iterator[dict[str, float]]:
    """The result is filled on exit, with the totals of all threads, and with each of the named `calls`."""
    if not shutil.which("perf"):
        raise RuntimeError("counting system calls needs perf; on Debian, install linux-perf")
    events = TOTALS | (call_events(calls) if calls else {})
    command = ["perf", "stat", "-x,", "--delay=-1", "--control=fd:0,1", "-e", ",".join(events)]
    pipe, counts = subprocess.PIPE, dict[str, float]()
    command += ["-p", ",".join(map(str, pids))]
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, env=os.environ | {"LC_ALL": "C"}) as perf:
        assert perf.stdin and perf.stdout and perf.stderr
        RUNNING.add(perf.pid)
        try:
            os.write(perf.stdin.fileno(), b"enable\n")
            if not perf.stdout.readline():
                raise RuntimeError(f"perf cannot count system calls, which needs root: {perf.stderr.read().decode()}")
            yield counts
        finally:
            perf.send_signal(signal.SIGINT)
            report = perf.stderr.read().decode()
            RUNNING.discard(perf.pid)
    rows = [line.split(",") for line in report.splitlines()]
    counts |= {events[row[2]]: int(row[0]) for row in rows if len(row) > 2 and row[0].isdigit()}
    if SYSTEM_CALLS not in counts:
        raise RuntimeError(f"perf counted no system calls: {report}")
