"""Runs `jackdaw doctor` for the misuse tests."""

import json
import os
import subprocess


def misuse_of(bootstrap: str, client_id: str) -> dict[str, str]:
    """The evidence of each kind of finding that names a client whose id begins with `client_id`."""
    command = [os.environ["JACKDAW_BIN"], "doctor", "--json", "--bootstrap-server", bootstrap]
    # Its exit status is not 0 if it has findings.
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    assert done.stdout, f"doctor failed: {done.stderr}"
    findings = json.loads(done.stdout)["findings"]
    return {finding["kind"]: finding["evidence"] for finding in findings if client_id in finding["summary"]}
