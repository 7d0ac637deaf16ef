"""Everything that needs a row, from the product's own tables, and the reasons why some entries have none."""

import re
import subprocess
from collections.abc import Iterator
from fnmatch import fnmatchcase

from runner import ROOT
from stage import Stage, expect, fetch

REASONS = {
    "only between nodes": [
        *("api AlterPartition", "api Envelope", "api BrokerRegistration", "api BrokerHeartbeat"),
        *("api AllocateProducerIds", "api *ShareGroupState", "api ReadShareGroupStateSummary"),
        *("api ReportMirrorPartitions", "api AdvanceTieredHeads", "api SyncSchemas", "api PrepareHandover"),
    ],
    "only Jackdaw's commands send it, so its cost is part of their rows": [
        *("api DescribeClients", "api DescribeNode", "api AlterMirror", "api DescribeMirrors"),
        *("api DescribeDeletedTopics", "api AlterDeletedTopic", "api DescribeTiering"),
    ],
    "the broker rejects every such request, because it needs a Java plugin": [
        "api StreamsGroupTopologyDescriptionUpdate"
    ],
    "it has work only after an upgrade from version 0.1.0": ["task suspended-replicas"],
    "it runs only if a leader change coincides with a write to the disk, which no client can arrange": [
        "task role-retries"
    ],
    "it has work only near a limit on groups, which no data set reaches": ["task offset-eviction"],
    "the same program as `serve`": ["command kafka-server-start"],
    "it serves requests, so its cost is part of their rows": [
        *("task listener", "task metrics-listener", "task schema-listener", "task flusher"),
        *("task metadata-publisher", "task log-worker", "task leader-confirmations"),
    ],
    "a timer of at most 10 s, so its checks are part of the row of an idle broker": [
        *("task heap-trimming", "task discarded-records", "task watchdog", "task missing-logs"),
        *("task corruption-checks", "task heartbeats", "task fencing"),
    ],
    "a load generator or a test, whose duration the user sets": [
        *("command bench *", "command chaos *", "command kafka-*-perf-test"),
    ],
}


def reason(entry: str) -> str | None:
    return next((why for why, patterns in REASONS.items() if any(fnmatchcase(entry, it) for it in patterns)), None)


def source(path: str) -> str:
    return (ROOT / path).read_text()


def apis(stage: Stage) -> Iterator[str]:
    """ApiVersions has no names, and omits some APIs. So the source's table counts, and must account for every key."""
    names = re.findall(r'row::<\w+>\("(\w+)"\)', source("broker/src/api.rs"))
    expect(len(names) >= len(stage.connection.offered), "the source's table to have all APIs of the binary")
    yield from names


def commands(binary: str, path: tuple[str, ...] = ()) -> Iterator[str]:
    text = subprocess.run([binary, *path, "-h"], check=True, capture_output=True, text=True).stdout
    has_children = re.search(r"^Usage: .*(?<!-- )[<\[]COMMAND[>\]]", text, re.MULTILINE)
    if not has_children:
        yield " ".join(path)
        return
    for name in re.findall(r"^  ([a-z][\w-]*)  ", text, re.MULTILINE):
        if name != "help":
            yield from commands(binary, (*path, name))
    if not path:
        yield from re.findall(r"kafka-[a-z-]+", text.partition("Kafka's tools")[2])


def console_routes() -> Iterator[str]:
    for path, handlers in re.findall(r'\.route\(\s*"([^"]+)",(.*)', source("tools/console/src/pages.rs")):
        # A change has a form and a submission; the submission is what does the work.
        methods = re.findall(r"\b(get|post)\(", handlers) or ["post"]
        yield from (f"{method.upper()} {re.sub(r'{[^}]*}', '*', path)}" for method in methods)


def registry_routes() -> Iterator[str]:
    arms = re.findall(
        r'^ +\(("[A-Z]+"(?: \| "[A-Z]+")*), \[(.*?)\]\)', source("schemas/src/api/request.rs"), re.MULTILINE
    )
    for methods, pattern in arms:
        paths = [""]
        for segment in filter(None, pattern.split(", ")):
            names = [f"/{name}" for name in re.findall(r'"(\w+)"', segment)] or ["/*"]
            paths = [path + name for path in paths for name in (["", "/*"] if segment.endswith("..") else names)]
        yield from (f"{method} {path or '/'}" for method in re.findall(r"\w+", methods) for path in paths)


def tasks(stage: Stage) -> Iterator[str]:
    """The metrics list the tasks that run on this broker. The source adds those of features that are off."""
    yield from re.findall(r'jackdaw_task_stopped\{task="([^"]+)"', fetch(stage.metrics, "GET", "/metrics").decode())
    for path in (ROOT / "broker" / "src").rglob("*.rs"):
        if not any("test" in part for part in path.relative_to(ROOT).parts):
            pattern = r'supervise(?:_thread)?\(\s*"([\w-]+)"|\("([\w-]+)", \|broker, tiering\|'
            yield from map("".join, re.findall(pattern, path.read_text().partition("\nmod tests {")[0]))


def entries(stage: Stage) -> list[str]:
    tables = {
        "api": apis(stage),
        "command": commands(stage.binary),
        "console": console_routes(),
        "registry": registry_routes(),
        "metrics": iter(re.findall(r'"(/[\w/]+)" =>', source("broker/src/http/server.rs"))),
        "task": tasks(stage),
    }
    found = []
    for kind, names in tables.items():
        unique = dict.fromkeys(names)
        expect(unique, f"entries in the table of the kind {kind}")
        found += [f"{kind} {name}" for name in unique]
    return found
