"""The mock object store of `jackdaw bench store`, without a delay. Listing its objects costs the brokers nothing."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from fnmatch import filter as matching
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import IO, NamedTuple

from stage import Stage, expect, wait_for

INTERVALS = ["remote.log.manager.task.interval.ms=500", "remote.log.checkpoint.interval.ms=1000"]


class Store(NamedTuple):
    """`config` is a file with the settings that select this store."""

    config: Path
    commands: IO[str]
    reports: IO[str]

    @property
    def settings(self) -> list[str]:
        return [*self.config.read_text().splitlines(), *INTERVALS]

    @property
    def url(self) -> str:
        return dict(line.split("=", 1) for line in self.settings)["remote.log.storage.url"]

    def keys(self, pattern: str) -> list[str]:
        print("report", file=self.commands, flush=True)
        return matching(json.loads(self.reports.readline())["objects"], f"*/{pattern}")

    def await_partitions(self, pattern: str, count: int) -> None:
        """Waits until so many directories have a key that matches."""
        wait_for(pattern, lambda: len({it.rpartition("/")[0] for it in self.keys(pattern)}) >= count, pause=0.1)


@contextmanager
def object_store(stage: Stage) -> Iterator[Store]:
    with NamedTemporaryFile(dir=stage.directory) as config:
        command = [stage.binary, "bench", "store", "--control", "--settings", config.name]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            assert process.stdin and process.stdout
            try:
                expect(process.stdout.readline().startswith("listening on"), "a mock store")
                yield Store(Path(config.name), process.stdin, process.stdout)
            finally:
                process.kill()
