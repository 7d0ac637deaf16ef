"""Shared by all benchmarks: options, the binary, the machine's description, progress messages and number formatting."""

import argparse
import datetime
import os
import platform
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = ROOT / "benches" / "programs"
PEER = str(ROOT / "benches" / "peers" / "kafka")
CLIENTS = Path(os.environ.get("CLIENTS_HOME", Path.home() / ".cache" / "clients"))
KAFKA_VERSION = (ROOT / "benches" / "peers" / "kafka-version").read_text().strip()
CONFLUENT = "confluent-kafka==2.17.0"


# The files of a topic that was deleted are gone by then.
DELETED_WITHIN_S = 0.3

QUICK = "--quick" in sys.argv[1:]
# What a load of `jackdaw bench` may do then.
LITTLE = {
    "--bytes": "2MiB", "--fill": "2MiB", "--requests": "200", "--records": "200", "--warmup": "20", "--count": "20",
    "--idle": "1", "--idle-alone": "1", "--idle-connections": "20",
}


def parser_for(about: str | None, several_binaries: bool = False) -> argparse.ArgumentParser:
    """A parser of the options that every program has; `about` is what the program says of itself."""
    parser = argparse.ArgumentParser(description=about, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "--quick", action="store_true", help="check in seconds that every part runs; the results are meaningless and are not saved"
    )
    if several_binaries:
        parser.add_argument("--binary", nargs="+", action="extend", help="the jackdaw binaries to measure (default: build this tree)")
    else:
        parser.add_argument("--binary", help="the jackdaw binary to measure (default: build this tree)")
    return parser


def add_memory_option(parser: argparse.ArgumentParser) -> None:
    """For the programs that fill the page cache: see warm_memory.py."""
    parser.add_argument("--no-touch", dest="touch", action="store_false", help="do not pre-fault free memory before the run")


def amount[T](full: T, quick: T) -> T:
    """How much there is of something that costs time."""
    return quick if QUICK else full


def load(command):
    """The words of a `jackdaw bench` command, with less to do if it is to be quick."""
    words = command.split()
    return [amount(word, LITTLE.get(option, word)) for option, word in zip([None, *words], words)]


def rest(seconds: float) -> None:
    """Lets the disk end what it was asked for, so that the next load does not pay for the last one."""
    if not QUICK:
        time.sleep(DELETED_WITHIN_S)
        os.sync()
        time.sleep(seconds)


def say(text: str) -> None:
    print(f"{datetime.datetime.now():%H:%M:%S} {text}", file=sys.stderr, flush=True)


def build() -> str:
    say("building the release binary")
    subprocess.run(["cargo", "build", "--release", "-p", "jackdaw", "--quiet"], cwd=ROOT, check=True)
    target = os.environ.get("CARGO_TARGET_DIR", ROOT / "target")
    return str(Path(target) / "release" / "jackdaw")


def executable(binary: str) -> str:
    """The absolute path of a `--binary`."""
    path = str(Path(binary).resolve())
    if not shutil.which(path):
        raise RuntimeError(f"--binary {path} is not an executable file")
    return path


def kafka_client() -> str:
    """The class path of Apache Kafka's own client, and no more: each jar makes the start of Java longer."""
    jars = Path(subprocess.run([PEER, "install"], check=True, stdout=subprocess.PIPE, text=True, timeout=600).stdout.strip())
    return ":".join(str(jar) for name in ("kafka-clients", "slf4j-api") for jar in jars.glob(f"{name}-*.jar"))


def librdkafka_python() -> str:
    """A Python interpreter that has confluent-kafka, which is installed on first use."""
    home = CLIENTS / "confluent-kafka"
    if not (home / "installed").exists():
        say(f"installing {CONFLUENT}")
        subprocess.run([sys.executable, "-m", "venv", str(home)], check=True, timeout=300)
        subprocess.run([str(home / "bin" / "pip"), "install", "--quiet", CONFLUENT], check=True, timeout=300)
        (home / "installed").write_text(f"venv {CONFLUENT}\n")
    return str(home / "bin" / "python")


def dirty_expire_seconds() -> float:
    return int(Path("/proc/sys/vm/dirty_expire_centisecs").read_text()) / 100


def machine() -> dict[str, Any]:
    model = next((l.split(":")[1].strip() for l in open("/proc/cpuinfo") if l.startswith("model name")), "?")
    memory = int(open("/proc/meminfo").readline().split()[1]) >> 20
    commit = subprocess.run(["git", "rev-parse", "--short", "HEAD"], cwd=ROOT, capture_output=True, text=True).stdout
    return {
        "cpu": model,
        "cores": os.cpu_count(),
        "memory_gib": memory + 1,
        "kernel": platform.release(),
        "dirty_expire_s": dirty_expire_seconds(),
        "commit": commit.strip(),
        "kafka": KAFKA_VERSION,
        "date": f"{datetime.datetime.now():%Y-%m-%d %H:%M}",
    }


def number(x: float) -> str:
    if abs(x) >= 1000:
        return f"{x:,.0f}"
    return f"{x:.1f}" if abs(x) >= 10 else f"{x:.3g}"
