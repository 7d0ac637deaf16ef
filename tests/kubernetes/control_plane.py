"""A real etcd, API server, controller manager and scheduler on 127.0.0.1, in the test's own network namespace."""

import base64
import http.client
import json
import os
import re
import secrets
import ssl
import subprocess
import sys
import threading
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "benches/shared"))

import waiting

PORT = 6443
CONTROLLERS = (
    "statefulset,deployment,replicaset,job,endpointslice,disruption,serviceaccount,garbagecollector,"
    "persistentvolume-binder"
)

wait_for = partial(waiting.wait_for, seconds=240, pause=0.2)


def run(*command):
    subprocess.run(list(map(str, command)), check=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)


def background(target, *arguments):
    threading.Thread(target=target, args=arguments, daemon=True).start()


def issue_certificate(directory, name, alternative_names=None):
    """Writes NAME.key and NAME.crt. Without alternative names it is a CA; otherwise ca.crt in `directory` signs it."""
    extensions = ["-addext", "basicConstraints=critical,CA:TRUE", "-addext", "keyUsage=keyCertSign"]
    if alternative_names:
        extensions = ["-addext", "basicConstraints=CA:FALSE", "-addext", f"subjectAltName={alternative_names}"]
        extensions += ["-CA", directory / "ca.crt", "-CAkey", directory / "ca.key"]
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", directory / f"{name}.key"]
    output = ["-days", 2, "-subj", f"/CN={name}", "-out", directory / f"{name}.crt"]
    run("openssl", "req", "-x509", "-config", os.devnull, *key, *output, *extensions)


def collection(api_version, kind, namespace=None):
    prefix = "/api/v1" if api_version == "v1" else f"/apis/{api_version}"
    plural = re.sub("ys$", "ies", re.sub("sss$", "sses", f"{kind.lower()}s"))
    return f"{prefix}{f'/namespaces/{namespace}' if namespace else ''}/{plural}"


class ControlPlane:
    def __init__(self, directory, address="192.0.2.1", kubelet_address="InternalIP", controllers=CONTROLLERS):
        """Nodes reach it at `address`, and it reaches each of them at its address of the type `kubelet_address`."""
        directory.mkdir()
        self.directory = directory
        self.token = secrets.token_hex(16)
        issue_certificate(directory, "ca")
        issue_certificate(directory, "server", f"IP:127.0.0.1,IP:{address}")
        self.tls = ssl.create_default_context(cafile=directory / "ca.crt")
        (directory / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        self.write_kubeconfig()
        self.start(
            "etcd",
            f"--data-dir={directory}/etcd",
            "--listen-client-urls=http://127.0.0.1:2379",
            "--advertise-client-urls=http://127.0.0.1:2379",
            "--listen-peer-urls=http://127.0.0.1:2380",
        )
        self.start(
            "kube-apiserver",
            "--etcd-servers=http://127.0.0.1:2379",
            "--bind-address=127.0.0.1",
            f"--secure-port={PORT}",
            f"--advertise-address={address}",
            "--endpoint-reconciler-type=none",
            "--service-cluster-ip-range=198.51.100.0/24",
            f"--tls-cert-file={directory}/server.crt",
            f"--tls-private-key-file={directory}/server.key",
            f"--token-auth-file={directory}/tokens",
            "--service-account-issuer=test",
            f"--service-account-key-file={directory}/server.crt",
            f"--service-account-signing-key-file={directory}/server.key",
            f"--kubelet-preferred-address-types={kubelet_address}",
            # No controller runs that would remove a new node's taint.
            "--disable-admission-plugins=TaintNodesByCondition",
            # It copies a node's zone to its pods, and is the default since Kubernetes 1.35.
            "--feature-gates=PodTopologyLabelsAdmission=true",
        )
        wait_for("the API server", self.is_ready)
        options = [f"--kubeconfig={os.environ['KUBECONFIG']}", "--leader-elect=false", "--secure-port=0"]
        self.start("kube-controller-manager", *options, f"--controllers={controllers}")
        self.start("kube-scheduler", *options)

    def kubeconfig(self, cluster):
        return {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }

    def write_kubeconfig(self):
        cluster = {"server": f"https://127.0.0.1:{PORT}", "certificate-authority": str(self.directory / "ca.crt")}
        with open(os.open(os.environ["KUBECONFIG"], os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
            json.dump(self.kubeconfig(cluster), file)

    def start(self, program, *arguments):
        with open(self.directory / f"{program}.log", "w") as log:
            subprocess.Popen([program, *arguments], stdout=log, stderr=log)

    def is_ready(self):
        try:
            return self.send("GET", "/readyz").status == 200
        except OSError:
            return False

    def send(self, method, path, body=None):
        connection = http.client.HTTPSConnection("127.0.0.1", PORT, context=self.tls)
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": content_type}
        connection.request(method, path, body and json.dumps(body), headers)
        return connection.getresponse()

    def request(self, method, path, body=None):
        """The response's object, or None if the path does not exist."""
        response = self.send(method, path, body)
        text = response.read().decode()
        if response.status == 404 and method != "POST":
            return None
        if response.status >= 300:
            raise RuntimeError(f"{method} {path}: {response.status} {text}")
        return json.loads(text)

    def get(self, path):
        return self.request("GET", path)

    def create(self, kind, metadata, api_version="v1", **fields):
        body = {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}
        return self.request("POST", collection(api_version, kind, metadata.get("namespace")), body)

    def create_namespace(self, name):
        """It enforces the `restricted` Pod Security level, and warns about workloads that would violate it."""
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ["enforce", "warn"]}
        self.create("Namespace", {"name": name, "labels": labels})

    def put_secret(self, namespace, name, values):
        data = {key: base64.b64encode(value.encode()).decode() for key, value in values.items()}
        if not self.request("PATCH", f"{collection('v1', 'Secret', namespace)}/{name}", {"data": data}):
            self.create("Secret", {"name": name, "namespace": namespace}, data=data)

    def watch(self, path, handle):
        """Calls `handle(is_deleted, object)` in a thread, for the existing objects and for each change."""

        def follow():
            while True:
                for line in self.send("GET", f"{path}?watch=1"):
                    event = json.loads(line)
                    if event["type"] != "ERROR":
                        handle(event["type"] == "DELETED", event["object"])

        background(follow)
