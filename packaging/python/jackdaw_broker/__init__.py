"""Starts Jackdaw brokers with throw-away data, for tests."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tempfile
import warnings
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from importlib import metadata
from pathlib import Path

__all__ = ["Broker", "SettingWarning", "StartupError", "binary", "start"]

# `jackdaw dev` runs this when the brokers are ready, and stops them when it exits. It exits when its standard input
# closes, so no broker outlives a killed test run.
_REPORT_AND_WAIT = 'echo "$KAFKA_BOOTSTRAP_SERVERS $SCHEMA_REGISTRY_URL"; read -r _'


class StartupError(RuntimeError):
    """The broker exited before it was ready. The message has its log."""


class SettingWarning(UserWarning):
    """The broker has warned about one of the given settings, for example because its name is misspelled."""


@dataclass(frozen=True)
class Broker:
    """The addresses of a running broker, or of all nodes of a cluster with commas between them."""

    bootstrap_servers: str
    schema_registry_url: str
    """Empty if the topics include `_schemas`, which disables the built-in registry."""


def binary() -> Path:
    """Returns the path of the installed `jackdaw` command, whether or not it is on the PATH."""
    recorded = [Path(file.locate()) for file in metadata.files("jackdaw-broker") or [] if file.name == "jackdaw"]
    # `pip install --target` moves the command after it has recorded the path.
    for path in [Path(__file__).parent.parent / "bin/jackdaw", *recorded]:
        if path.is_file():
            return path.resolve()
    raise FileNotFoundError("the jackdaw command of the package jackdaw-broker is missing: reinstall the wheel")


def _warn_about_settings(log: int, keys: Collection[str]) -> None:
    """Repeats the broker's warnings that name one of the keys, because pytest hides the log of a passing test."""
    # The broker shares the file's position, which `pread` does not move.
    text = os.pread(log, os.fstat(log).st_size, 0).decode(errors="replace")
    for message in dict.fromkeys(re.findall(r" WARN (.*)", text)):  # each node logs the same
        if any(key in message for key in keys):
            warnings.warn(message, SettingWarning, stacklevel=4)


@contextmanager
def start(
    *, topics: str | Sequence[str] = (), nodes: int = 1, settings: Mapping[str, str | float | bool] | None = None
) -> Iterator[Broker]:
    """Runs `jackdaw dev` on free ports until the block ends, and then writes its log to standard error.

    Each topic is `NAME` or `NAME:PARTITIONS`, and `settings` are broker settings. Raises `StartupError` if the broker
    rejects an argument or is not ready within a minute. A setting without effect causes a `SettingWarning`.
    """
    if isinstance(topics, Mapping):
        raise TypeError(f"topics is {topics!r}: pass a list, as in ['orders:3']")
    command = [str(binary()), "dev", "--port=0", "--no-console", f"--nodes={nodes}"]
    command += [f"--topic={topic}" for topic in ([topics] if isinstance(topics, str) else topics)]
    for key, value in (settings or {}).items():
        command.append(f"--override={key}={str(value).lower() if isinstance(value, bool) else value}")
    with tempfile.TemporaryFile("w+", errors="replace") as log:
        process = subprocess.Popen(
            [*command, "--", "/bin/sh", "-c", _REPORT_AND_WAIT],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=log,
            text=True,
            env={**os.environ, "SCHEMA_REGISTRY_URL": ""},
            start_new_session=True,  # after Ctrl-C, the cleanup of a test can still use the broker
        )
        try:
            assert process.stdout is not None
            addresses = process.stdout.readline()
            if not addresses:
                code = process.wait()
                log.seek(0)
                raise StartupError(f"jackdaw exited with code {code}:\n{log.read()}")
            _warn_about_settings(log.fileno(), settings or ())
            yield Broker(*addresses.rstrip("\n").split(" "))
        finally:
            process.terminate()  # a forked child of the test may hold the standard input open
            process.communicate()
            log.seek(0)
            sys.stderr.write(log.read())
