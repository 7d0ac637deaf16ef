#!/usr/bin/env python3
"""names.py BINARY: a node keeps a controller's address while its name server fails, and drops it when the name is removed.

Needs root. The node, a mock name server and a mock controller run in their own mount and network namespaces.
"""

import os
import socket
import struct
import subprocess
import sys
import tempfile
import threading
from functools import partial
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[2] / "benches/shared"))

import waiting
from launcher import Nodes

NO_ERROR, SERVER_FAILURE, NO_SUCH_NAME, REFUSED = 0, 2, 3, 5
REMOVED = "cannot resolve a name that no longer exists"
ADDRESS = "127.0.0.2"

wait_for = partial(waiting.wait_for, seconds=120)


class Mocks:
    def __init__(self):
        self.code = NO_ERROR  # None: the name server does not respond
        self.queries = self.connections = 0
        self.name_server = socket.socket(type=socket.SOCK_DGRAM)
        self.name_server.bind(("127.0.0.1", 53))
        self.controller = socket.create_server((ADDRESS, 9093))
        for serve in (self.serve_names, self.count_connections):
            threading.Thread(target=serve, daemon=True).start()

    def serve_names(self):
        while True:
            query, client = self.name_server.recvfrom(512)
            code, end = self.code, query.index(0, 12) + 5
            self.queries += 1
            if code is None:
                continue
            record = b""
            if code == NO_ERROR and query[end - 4 : end - 2] == b"\0\1":
                record = struct.pack(">HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(ADDRESS)
            header = struct.pack(">5H", 0x8580 | code, 1, bool(record), 0, 0)
            self.name_server.sendto(query[:2] + header + query[12:end] + record, client)

    def count_connections(self):
        while True:
            self.controller.accept()[0].close()
            self.connections += 1

    def wait_for_lookups(self):
        """Waits until a lookup that has begun after this call has ended. Each has at most eight queries."""
        queries = self.queries
        wait_for("lookups", lambda: self.queries > queries + 16)


def check(mocks, log):
    wait_for("a connection", lambda: mocks.connections > 0)
    for mocks.code in (SERVER_FAILURE, REFUSED, None):
        mocks.wait_for_lookups()
        before = mocks.connections
        wait_for(f"connections despite the code {mocks.code}", lambda before=before: mocks.connections > before + 2)
    assert REMOVED not in log.read_text()

    mocks.code = NO_SUCH_NAME
    wait_for("the warning", lambda: REMOVED in log.read_text())
    mocks.wait_for_lookups()
    before = mocks.connections
    mocks.wait_for_lookups()
    assert mocks.connections == before, "the node connects to the address of a removed name"

    mocks.code = NO_ERROR
    wait_for("a connection after the name has returned", lambda: mocks.connections > before)


def main(binary, scratch):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    files = {
        "nsswitch.conf": "hosts: files dns\n",
        "resolv.conf": "nameserver 127.0.0.1\noptions timeout:1 attempts:1\n",
    }
    for name, text in files.items():
        (scratch / name).write_text(text)
        subprocess.run(["mount", "--bind", scratch / name, f"/etc/{name}"], check=True)
    mocks = Mocks()
    settings = ["node.id=2", "process.roles=broker", "controller.quorum.voters=1@controller.test:9093"]
    nodes = Nodes("jackdaw", scratch, binary)
    nodes.add(2, [*settings, "listeners=PLAINTEXT://127.0.0.1:0", f"log.dirs={scratch}/data"])
    nodes.start_all()
    try:
        check(mocks, nodes.log(2))
    except AssertionError, waiting.TimedOut:
        print(nodes.log(2).read_text()[-2000:], file=sys.stderr)
        raise
    finally:
        nodes.kill()


if sys.argv[1] != "--inside":
    os.execvp("unshare", ["unshare", "--mount", "--net", sys.executable, __file__, "--inside", sys.argv[1]])
with tempfile.TemporaryDirectory() as directory:
    main(sys.argv[2], Path(directory))
