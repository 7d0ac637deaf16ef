#!/usr/bin/env python3
"""Reads cargo's JSON messages and prints `NAME<TAB>DIRECTORY<TAB>EXECUTABLE` for each test program.

The unit tests of the library `jackdaw_broker` are named `unit-broker`; other programs have their target's name.
"""

import json
import sys
from pathlib import Path

for message in map(json.loads, sys.stdin):
    if message.get("executable") and message["profile"]["test"]:
        name = message["target"]["name"]
        if message["target"]["kind"] != ["test"]:
            name = "unit-" + name.removeprefix("jackdaw_").replace("_", "-")
        print(name, Path(message["manifest_path"]).parent, message["executable"], sep="\t")
