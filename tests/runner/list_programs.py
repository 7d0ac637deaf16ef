#!/usr/bin/env python3
"""The Rust test programs. The unit tests of the library `jackdaw_broker` are `unit-broker`; others have their target's name.

names             prints all of them
options NAME...   prints the options with which `cargo test` compiles these
executables       reads cargo's JSON messages, and prints `NAME<TAB>DIRECTORY<TAB>EXECUTABLE` for each that was compiled
"""

import json
import subprocess
import sys
from pathlib import Path


def name_of(target):
    name = target["name"]
    return name if target["kind"] == ["test"] else "unit-" + name.removeprefix("jackdaw_").replace("_", "-")


def options_by_name():
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"]))
    options = {}
    for package in metadata["packages"]:
        for target in package["targets"]:
            kind = target["kind"][0]
            if target["test"] or kind == "test":
                selection = "--lib" if kind == "lib" else f"--{kind}={target['name']}"
                options[name_of(target)] = [f"--package={package['name']}", selection]
    return options


def print_names():
    print(*options_by_name(), sep="\n")


def print_options(*names):
    options = options_by_name()
    for name in set(names) - set(options):
        sys.exit(f"FAIL {name} is not a test program; the programs are: {' '.join(sorted(options))}")
    print(*sorted({option for name in names for option in options[name]}))


def print_executables():
    for message in map(json.loads, sys.stdin):
        if message.get("executable") and message["profile"]["test"]:
            print(name_of(message["target"]), Path(message["manifest_path"]).parent, message["executable"], sep="\t")


{"names": print_names, "options": print_options, "executables": print_executables}[sys.argv[1]](*sys.argv[2:])
