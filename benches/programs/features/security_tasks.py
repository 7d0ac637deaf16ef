"""The tasks that keep credentials current: certificates, the keys of OAUTHBEARER, and delegation tokens."""

import base64
import json
import shlex
import ssl
import subprocess
import time
from contextlib import closing
from pathlib import Path

from messages import Connection
from side_stages import MARGIN_S, side_stage, task_rows, time_out_together
from stage import PASSWORD, Stage, Step, expect, wait_for

CERTIFICATES = "task certificates: a new keystore"
KEYS = "task signing-keys: a new set of keys"
TOKENS = "task credentials: many delegation tokens expire"
WINDOW_S, TOKEN_NOT_FOUND = 1.5, 62


def openssl(arguments: str, stdin: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *shlex.split(arguments)], input=stdin, check=True, capture_output=True).stdout


def encoded(content: bytes) -> str:
    return base64.urlsafe_b64encode(content).decode().rstrip("=")


def new_keystore() -> bytes:
    """A private key and its certificate."""
    return openssl("req -x509 -newkey rsa:2048 -noenc -keyout - -subj /CN=localhost -days 30")


def key_set(keystore: bytes, names: list[str]) -> bytes:
    modulus = encoded(bytes.fromhex(openssl("rsa -noout -modulus", keystore).decode().partition("=")[2]))
    keys = [{"kty": "RSA", "alg": "RS256", "kid": name, "n": modulus, "e": "AQAB"} for name in names]
    return json.dumps({"keys": keys}).encode()


def replace(file: Path, content: bytes) -> None:
    (new := file.with_suffix(".new")).write_bytes(content)
    new.replace(file)


def authenticates(connection: Connection, mechanism: str, credentials: str) -> bool:
    connection.call("SaslHandshake", {"mechanism": mechanism})
    return not connection.call("SaslAuthenticate", {"auth_bytes": credentials.encode()}).auth_bytes


def accepts_token(stage: Stage, token: str) -> bool:
    connection = Connection(stage.broker.addresses["SASL_PLAINTEXT"])
    with closing(connection):
        return authenticates(connection, "OAUTHBEARER", f"n,,\1auth=Bearer {token}\1\1")


def renew_files(stage: Stage, keystore: Path, keys: Path) -> None:
    content, names = new_keystore(), stage.data.names("key", stage.data.bulk)
    host, port = stage.broker.addresses["SSL"].split(":")
    address = host, int(port)
    # The broker applies a file when two checks have found the same content.
    with task_rows(stage, CERTIFICATES, window_s=2 * WINDOW_S):
        replace(keystore, content)
        wait_for("the certificate", lambda: ssl.get_server_certificate(address).encode() in content, pause=1)
    published, now = key_set(content, names), int(time.time())
    claims = {"sub": "admin", "iss": "bench", "aud": "bench", "iat": now, "exp": now + 600}
    signed = ".".join(encoded(json.dumps(it).encode()) for it in ({"alg": "RS256", "kid": names[-1]}, claims))
    signature = encoded(openssl(f"dgst -sha256 -sign '{keystore}'", signed.encode()))
    with task_rows(stage, KEYS, window_s=WINDOW_S):
        replace(keys, published)
        wait_for("the keys", lambda: accepts_token(stage, f"{signed}.{signature}"), pause=1)


def expire_tokens(stage: Stage) -> None:
    connection, tokens = Connection(stage.broker.addresses["SASL_PLAINTEXT"]), []
    expect(authenticates(connection, "PLAIN", f"\0admin\0{PASSWORD}"), "authentication")

    def create(_: str, lifetime_ms: int) -> None:
        request = {"owner_principal_type": None, "owner_principal_name": None, "max_lifetime_ms": lifetime_ms}
        tokens.append(connection.call("CreateDelegationToken", request).hmac)

    with closing(connection):
        time_out_together(stage, create)
        with task_rows(stage, TOKENS, window_s=WINDOW_S + MARGIN_S):
            pass
        # A token that has expired, but still exists, has another error code.
        renewal = connection.call("RenewDelegationToken", {"hmac": tokens[-1]}, [TOKEN_NOT_FOUND])
    expect(renewal.error_code == TOKEN_NOT_FOUND, "a removed token")


class SecureStage(Stage):
    def start(self) -> None:
        self.keystore, self.keys = self.directory / "keystore.pem", self.directory / "keys.json"
        self.keystore.write_bytes(content := new_keystore())
        self.keys.write_bytes(key_set(content, ["first"]))
        self.broker.protocols = [*self.broker.protocols, "SSL"]
        oauth = [f"jwks.endpoint.url=file://{self.keys}", "jwks.endpoint.refresh.ms=1000"]
        self.settings += [
            f"sasl.oauthbearer.{it}" for it in (*oauth, "expected.issuer=bench", "expected.audience=bench")
        ]
        self.settings += [f"ssl.keystore.location={self.keystore}", "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER"]
        self.settings += ["delegation.token.expiry.check.interval.ms=1000"]
        super().start()


def run(main: Stage) -> None:
    with side_stage(main, SecureStage) as stage:
        renew_files(stage, stage.keystore, stage.keys)
        expire_tokens(stage)


STEPS = [Step([CERTIFICATES, KEYS, TOKENS], run, repeatable=False)]
