"""Runs `jackdaw doctor` throughout `production-day`."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from day_cluster import Cluster

INTERVAL_SECONDS = 10


class Doctor:
    """Runs at an interval, and after each event. `failures` has the first finding of each kind in each event."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.event = cluster, "before the events"
        self.restarting: int | None = None
        self.failures: dict[tuple[str, str], str] = {}
        self.running, self.ended = threading.Lock(), threading.Event()
        self.polling = cluster.enter_context(ThreadPoolExecutor(1)).submit(self.poll)
        cluster.callback(self.ended.set)

    def poll(self) -> None:
        while not self.ended.wait(INTERVAL_SECONDS):
            self.check()

    def end_event(self) -> None:
        with self.running:
            self.restarting = None
        self.check()

    def stop(self) -> None:
        self.ended.set()
        self.polling.result()

    def check(self) -> None:
        if self.cluster.is_kafka:
            return
        with self.running:
            result = self.cluster.try_jackdaw("doctor --json")
            report = json.loads(result.stdout or '{"findings": [], "checks": []}')
            problems = {
                it["kind"]: f"{it['summary']}: {it['evidence']}" for it in report["findings"] if not self.is_due(it)
            }
            # A node that is down leaves checks unknown.
            if result.returncode and not problems and self.restarting is None:
                unknown = [unknown for check in report["checks"] for unknown in check["unknown"]]
                problems["exit"] = f"exit code {result.returncode}: {result.stderr.strip()} {unknown[:3]}"
            for kind, text in problems.items():
                self.failures.setdefault((self.event, kind), f"{self.event}: doctor: {text}")

    def is_due(self, finding: dict[str, str]) -> bool:
        """Whether it correctly reports the node that is being restarted."""
        node = self.restarting
        if node is None:
            return False
        if finding["kind"] == "under-replicated":
            return f"(broker {node})" in finding["fix"]
        return finding["summary"] in (f"node {node} is down", f"voter {node} is lagging")
