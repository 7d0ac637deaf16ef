"""gssapi_client.py PORT [OPTION...]: authenticates to localhost with the default ticket cache, and prints the topics that it may see.

raw: no handshake, as in Kafka 0.9. v0: raw tokens after SaslHandshake 0. one-way: no mutual authentication.
encrypt: chooses a layer that is not offered. as-admin: sends another authorization id. replay, truncate: what happens to the ticket.
for=HOST: presents a ticket for the broker on that host.
"""

import socket
import struct
import sys

import gssapi

METADATA, SASL_HANDSHAKE, SASL_AUTHENTICATE = 3, 17, 36
port, options = int(sys.argv[1]), set(sys.argv[2:])
is_raw = bool(options & {"raw", "v0"})


def sized(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


class Connection:
    def __init__(self) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=30)
        self.input = self.socket.makefile("rb")
        if "raw" not in options:
            assert self.call(SASL_HANDSHAKE, 0 if is_raw else 1, b"\0\6GSSAPI")[:2] == b"\0\0"

    def round_trip(self, frame: bytes) -> bytes:
        self.socket.sendall(sized(frame))
        size = self.input.read(4)
        if not size:
            sys.exit("closed")
        return self.input.read(int.from_bytes(size, "big"))

    def call(self, key: int, version: int, body: bytes) -> bytes:
        response = self.round_trip(struct.pack(">hhih", key, version, 7, -1) + body)
        assert response[:4] == b"\0\0\0\7", response
        return response[4:]

    def exchange(self, token: bytes) -> bytes:
        if is_raw:
            return self.round_trip(token)
        response = self.call(SASL_AUTHENTICATE, 0, sized(token))
        code, length = struct.unpack_from(">hh", response)
        if code:
            sys.exit(f"error {code}: {response[4 : 4 + length].decode()}")
        return response[8 + max(length, 0) :]


flags = [gssapi.RequirementFlag.integrity]
if "one-way" not in options:
    flags.append(gssapi.RequirementFlag.mutual_authentication)
host = next((option.removeprefix("for=") for option in options if option.startswith("for=")), "localhost")
service = gssapi.Name(f"kafka@{host}", gssapi.NameType.hostbased_service)
context = gssapi.SecurityContext(name=service, usage="initiate", flags=flags)
ticket = context.step()
if "replay" in options:
    Connection().exchange(ticket)
connection = Connection()
challenge = connection.exchange(ticket[:100] if "truncate" in options else ticket)
if not context.complete:
    challenge = connection.exchange(context.step(challenge) or b"")
assert context.unwrap(challenge).message == b"\1\0\0\0"
layer = b"\4\0\1\0" if "encrypt" in options else b"\1\0\0\0"
choice = context.wrap(layer + (b"admin@JACKDAW.TEST" if "as-admin" in options else b""), False).message
if is_raw:
    connection.socket.sendall(sized(choice))
else:
    connection.exchange(choice)
print("metadata:", connection.call(METADATA, 0, b"\0\0\0\0"))
