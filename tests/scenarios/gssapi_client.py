"""gssapi_client.py PORT [OPTION...]: authenticates to localhost with the default ticket cache, and prints the topics that it may see.

raw: no handshake, as in Kafka 0.9. v0: raw tokens after SaslHandshake 0. one-way: no mutual authentication.
encrypt: chooses a layer that is not offered. as-admin: sends another authorization id. replay, truncate: what happens to the ticket.
for=HOST: presents a ticket for the broker on that host.
"""

import sys
from pathlib import Path

import gssapi

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[2] / "benches/shared"))

from messages import Connection, framed

port, options = int(sys.argv[1]), set(sys.argv[2:])
is_raw = bool(options & {"raw", "v0"})
VERSIONS = {"SaslHandshake": 0 if is_raw else 1, "SaslAuthenticate": 0, "Metadata": 0}


class Client:
    def __init__(self) -> None:
        self.connection = Connection(f"127.0.0.1:{port}", VERSIONS, timeout=30, client_id=None)
        if "raw" not in options:
            assert self.call("SaslHandshake", {"mechanism": "GSSAPI"}).error_code == 0

    def round_trip(self, frame: bytes) -> bytearray:
        try:
            return self.connection.exchange(frame)
        except ConnectionError:
            sys.exit("closed")

    def call(self, api: str, fields: dict):
        frame = self.connection.encode(api, fields)
        response = self.round_trip(frame)
        assert response[:4] == frame[8:12], f"another correlation id: {response}"
        return self.connection.parse(api, response)

    def exchange(self, token: bytes) -> bytes:
        if is_raw:
            return bytes(self.round_trip(framed(token)))
        response = self.call("SaslAuthenticate", {"auth_bytes": token})
        if response.error_code:
            sys.exit(f"error {response.error_code}: {response.error_message}")
        return response.auth_bytes


flags = [gssapi.RequirementFlag.integrity]
if "one-way" not in options:
    flags.append(gssapi.RequirementFlag.mutual_authentication)
host = next((option.removeprefix("for=") for option in options if option.startswith("for=")), "localhost")
service = gssapi.Name(f"kafka@{host}", gssapi.NameType.hostbased_service)
context = gssapi.SecurityContext(name=service, usage="initiate", flags=flags)
ticket = context.step()
if "replay" in options:
    Client().exchange(ticket)
client = Client()
challenge = client.exchange(ticket[:100] if "truncate" in options else ticket)
if not context.complete:
    challenge = client.exchange(context.step(challenge) or b"")
assert context.unwrap(challenge).message == b"\1\0\0\0"
layer = b"\4\0\1\0" if "encrypt" in options else b"\1\0\0\0"
choice = context.wrap(layer + (b"admin@JACKDAW.TEST" if "as-admin" in options else b""), False).message
if is_raw:
    client.connection.send(framed(choice))
else:
    client.exchange(choice)
print("metadata:", [it.name for it in client.call("Metadata", {"topics": []}).topics])
