"""soak.py DIRECTORY [SCENARIO...]: operates releases of the chart. `run` starts it as process 1 of private namespaces."""

import base64
import http.client
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import sys
import threading
import time
import traceback
import urllib.parse
import urllib.request
from pathlib import Path

from chart import (
    CHART,
    MONITORED,
    NODE_PORTS,
    REGISTRY,
    SECURED,
    TOPIC,
    VARIANTS,
    check,
    check_rejected,
    failures,
    helm,
    render,
    succeeded,
)
from control_plane import ControlPlane, background, collection, issue_certificate, run, wait_for
from nodes import NODES, Nodes, http_get

# The cluster's DNS has no cache here, so a short pause between pods is enough.
QUICK = {"minReadySeconds": 1, "stopWaitSeconds": 60}
NODE_ADDRESSES = [f"IP:{address}" for address in NODES.values()]
BLOCK_REPLICATION = ["ipproto", "tcp", "dport", "9094", "prohibit"]


class Release:
    """The release `jackdaw` in its own namespace."""

    def __init__(self, namespace, values):
        self.namespace, self.values = namespace, {**QUICK, **values}
        api.create_namespace(namespace)

    def helm(self, action, **changes):
        """Installs or upgrades, and keeps `changes` if that succeeds."""
        values = {**self.values, **changes}
        result = helm(action, "jackdaw", CHART, "--namespace", self.namespace, values=values)
        if result.returncode == 0:
            self.values = values
        return result

    def apply(self, action, **changes):
        notes = succeeded(self.helm(action, **changes))
        self.wait_for_rollout()
        return notes

    def rollback(self, *revision):
        return helm("rollback", "jackdaw", *revision, "--namespace", self.namespace)

    def revision(self):
        return json.loads(succeeded(helm("status", "jackdaw", "--namespace", self.namespace, "-o", "json")))["version"]

    def uninstall(self):
        succeeded(helm("uninstall", "jackdaw", "--namespace", self.namespace))
        wait_for("the pods to stop", lambda: not any(self.uids().values()))

    def list(self, api_version, kind):
        return api.get(collection(api_version, kind, self.namespace))["items"]

    def uids(self):
        """Those of the brokers and controllers, by name."""
        pods = [pod["metadata"] for pod in self.list("v1", "Pod")]
        return {pod["name"]: pod["uid"] for pod in pods if "statefulset.kubernetes.io/pod-name" in pod["labels"]}

    def wait_for_rollout(self):
        def is_complete(item):
            counts = [item["status"].get(key) for key in ["replicas", "updatedReplicas", "availableReplicas"]]
            is_current = item["status"].get("observedGeneration") == item["metadata"]["generation"]
            return is_current and counts == [item["spec"]["replicas"]] * 3

        wait_for("the rollout", lambda: all(map(is_complete, self.list("apps/v1", "StatefulSet"))))

    def pod(self, suffix=0):
        return nodes.pod(self.namespace, f"jackdaw-{suffix}")

    def jackdaw(self, *arguments, stdin=""):
        return succeeded(self.pod().exec("jackdaw", *arguments, stdin=stdin))

    def status(self):
        return json.loads(self.jackdaw("cluster", "status", "--json"))

    def run_printed(self, output, subcommand):
        """Runs the `kubectl exec` command that a message gives the operator."""
        pattern = rf"kubectl exec -n {self.namespace} jackdaw-0 -- jackdaw ({subcommand} [^\\\n\"]*)"
        self.jackdaw(*re.search(pattern, output)[1].split())

    def run_rendered_check(self, bootstrap=None, **changes):
        """Runs the upgrade check as Argo CD does, from a rendering without access to the cluster."""
        job = render({**self.values, **changes}, self.namespace)["Job", "jackdaw-check-upgrade"]
        if bootstrap:
            variable = {"name": "JACKDAW_BOOTSTRAP_SERVER", "value": bootstrap}
            job["spec"]["template"]["spec"]["containers"][0]["env"].append(variable)
        name = f"rendered-{len(nodes.pods)}"
        api.create("Job", {"name": name, "namespace": self.namespace}, "batch/v1", spec=job["spec"])
        pod = wait_for("the Job's pod", lambda: nodes.pod(self.namespace, name))
        code = wait_for("the Job", lambda: pod.exit_codes)[0]
        return subprocess.CompletedProcess([name], code, pod.log.read_text(), "")

    def scale_warning(self, replicas, path="jackdaw/scale"):
        """The API server's warning of a trial change. `kubectl scale` uses the default path, and `kubectl edit` the parent."""
        path = f"{collection('apps/v1', 'StatefulSet', self.namespace)}/{path}?dryRun=All"
        response = api.send("PATCH", path, {"spec": {"replicas": replicas}})
        if response.status != 200:
            raise RuntimeError(f"PATCH {path}: {response.status} {response.read().decode()}")
        return response.getheader("Warning", "")

    def check_exit_codes(self):
        pods = [pod for pod in nodes.pods.values() if pod.namespace == self.namespace and "ports" in pod.container]
        codes = [(pod.name, pod.exit_codes) for pod in pods if "console" not in pod.name and pod.exit_codes != [0]]
        check(f"{self.namespace}: each node ran once, and shut down cleanly", not codes, codes)


class Load:
    """Produces numbered records with acks=all to the new topic `orders`, with the mounts and network of a separate pod."""

    def __init__(self, release):
        self.release, self.count, self.is_stopping = release, 0, False
        release.jackdaw("topic", "create", "orders", "--partitions", "6")
        spec = render(release.values, release.namespace)["Job", "jackdaw-check-upgrade"]["spec"]["template"]["spec"]
        container = spec["containers"][0]
        container["command"] = ["bash", "-c", "trap exit TERM; sleep 3600 & wait"]
        api.create(
            "Job", {"name": "client", "namespace": release.namespace}, "batch/v1", spec={"template": {"spec": spec}}
        )
        self.pod = wait_for("the client's pod", lambda: nodes.pod(release.namespace, "client"))
        wait_for("the client's container", lambda: hasattr(self.pod, "variables"))
        properties = (release.pod().directory / "run/command.properties").read_text()
        (self.pod.directory / "run/command.properties").write_text(properties)
        self.bootstrap = f"--bootstrap-server=jackdaw.{release.namespace}.svc.cluster.local:9094"
        command = self.pod.inside(["jackdaw", "produce", "orders", "--acks=all", "--timeout=120", self.bootstrap])
        with open(self.pod.log, "a") as log:
            self.process = subprocess.Popen(**command, stdin=subprocess.PIPE, stderr=log)
        background(self.feed)

    def feed(self):
        try:
            with self.process.stdin as records:
                while not self.is_stopping:
                    records.writelines(f"{number}\n" for number in range(self.count, self.count + 20))
                    records.flush()
                    self.count += 20
                    time.sleep(0.1)
        except BrokenPipeError:
            self.is_stopping = True

    def stop(self):
        """The producer exits with 0 only if every record was acknowledged."""
        self.is_stopping = True
        if self.process.wait(180) != 0 or self.count == 0:
            raise RuntimeError(f"the producer has failed: {self.pod.log.read_text()}")

    def check_records(self, when):
        read = sorted(map(int, self.release.jackdaw("consume", "orders", "--from-beginning", "--exit").split()))
        missing = len(set(range(self.count)) - set(read))
        details = f"{self.count} were acknowledged, {len(read)} read, and {missing} are missing"
        check(f"{self.release.namespace}: each record exists once {when}", read == list(range(self.count)), details)


def objections(objects):
    """The errors and warnings of the API server, with strict validation and Pod Security."""
    found = []
    for (kind, name), item in objects.items():
        path = collection(item["apiVersion"], kind, item["metadata"].get("namespace"))
        response = api.send("POST", f"{path}?dryRun=All&fieldValidation=Strict", item)
        body = response.read().decode()
        if response.status != 201 or response.getheader("Warning"):
            found.append(f"{kind} {name}: {response.getheader('Warning') or body}")
    return found


def variants():
    api.create_namespace("variants")
    for name, values in VARIANTS.items():
        found = objections(render(values, "variants"))
        check(f"the API server accepts the variant '{name}' as restricted", not found, found)
    found = objections(render({"securityContext": {"allowPrivilegeEscalation": True}}, "variants"))
    check("the API server detects a violation of Pod Security", "violate PodSecurity" in str(found), found)


def network_policy():
    release = Release("policy", {})

    def add_policy(name, labels):
        spec = {"podSelector": {"matchLabels": labels}, "policyTypes": ["Ingress"]}
        api.create("NetworkPolicy", {"name": name, "namespace": release.namespace}, "networking.k8s.io/v1", spec=spec)

    def has_policy(**values):
        options = ["--namespace", release.namespace, "--dry-run=server", "--take-ownership"]
        return "kind: NetworkPolicy" in succeeded(helm("install", "jackdaw", CHART, *options, values=values))

    add_policy("jackdaw", {})
    check("the release's own policy does not count as another one", has_policy())
    add_policy("database", {"app.kubernetes.io/name": "postgres"})
    check("the policy of another application leaves the default policy in place", has_policy())
    add_policy("deny-all", {})
    check("the default policy does not reopen what another one closes", not has_policy())
    check("an enabled policy is created nevertheless", has_policy(networkPolicy={"enabled": True}))


def rolling_update(release, while_last_pod_lags=None, **changes):
    """Upgrades, and checks the ISR at the moment when each broker is to be stopped."""
    before, under_replicated = release.uids(), {}

    def record(pod):
        if pod.name in before and "controller" not in pod.name:
            # Without a controller, as during an election, the command fails but still prints the partitions.
            status = json.loads(pod.exec("jackdaw", "cluster", "status", "--json").stdout)
            under_replicated[pod.name] = status["under_replicated"]

    nodes.before_stop = record
    if while_last_pod_lags:
        nodes.before_start = lambda pod: pod.name == "jackdaw-2" and pod.ip("rule", "add", *BLOCK_REPLICATION)
    succeeded(release.helm("upgrade", **changes))
    if while_last_pod_lags:
        wait_for("the new pod", lambda: release.pod(2).manifest["metadata"]["uid"] != before["jackdaw-2"])
        while_last_pod_lags(release)
        release.pod(2).ip("rule", "delete", *BLOCK_REPLICATION)
    release.wait_for_rollout()
    nodes.before_start = nodes.before_stop = lambda pod: None
    after = release.uids()
    check(f"{release.namespace}: the update replaces all pods", not set(before.values()) & set(after.values()))
    is_whole = list(under_replicated.values()) == [0, 0, 0]
    check(f"{release.namespace}: each broker stops with a whole ISR", is_whole, under_replicated)


def evict(release, name):
    """The HTTP status of a trial eviction."""
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
    return api.send("POST", f"{collection('v1', 'Pod', release.namespace)}/{name}/eviction?dryRun=All", eviction).status


def check_lagging_broker(release):
    """The last pod is running but cannot fetch."""
    pod = release.pod(2)
    wait_for("the broker to serve", lambda: http_get(pod.address, 9404, "/readyz")[0] == 200)
    # The controller would act on a wrong probe within one period and minReadySeconds.
    is_stopped = release.pod(1).deleted.wait(8)
    check("the update waits for a broker outside the ISR", not is_stopped and not pod.is_ready)
    check("the disruption budget waits for it too", evict(release, "jackdaw-0") == 429)
    check("its DNS name resolves meanwhile", f"{pod.address} jackdaw-2.jackdaw." in nodes.hosts.read_text())


def check_upgrade_during_outage(release):
    release.pod(0).ip("rule", "add", *BLOCK_REPLICATION)
    wait_for("broker 0 to leave the ISR", lambda: not release.pod(0).is_ready)
    result = release.helm("upgrade", podAnnotations={"restart": "1"}, upgradeCheck={"waitSeconds": 1})
    check_rejected("an upgrade is rejected while another pod is not ready", result, "outside an ISR: 0")
    deleted = release.pod(1)
    api.request("DELETE", deleted.path, {})
    deleted.deleted.wait()
    # Without the hook, the node would get its signal within a fraction of this time.
    time.sleep(5)
    check("a deleted pod keeps running meanwhile", not deleted.stop_hook and not deleted.exit_codes, deleted.stop_hook)
    release.pod(0).ip("rule", "delete", *BLOCK_REPLICATION)
    wait_for("broker 0 to rejoin the ISR", lambda: release.pod(0).is_ready)
    wait_for("the deleted pod's replacement", lambda: release.pod(1) is not deleted and release.pod(1).is_ready)
    check("it stops when the ISR is whole", deleted.stop_hook.returncode == 0, deleted.stop_hook)
    wait_for("the disruption budget to allow an eviction", lambda: evict(release, "jackdaw-1") == 201)


def check_scale_warnings(release):
    """The release has four brokers, of which three are controllers."""
    drain = "kubectl exec -n combined jackdaw-0 -- jackdaw broker drain 3 --yes"
    warnings = [release.scale_warning(3), release.scale_warning(3, "jackdaw")]
    check("scaling down without Helm warns with the drain command", all(drain in it for it in warnings), warnings)
    warning = release.scale_warning(2)
    check("removing a voter warns that it must stay", "cannot be removed" in warning and drain not in warning, warning)
    warnings = [release.scale_warning(replicas) for replicas in [0, 4, 5]]
    check("stopping the cluster and scaling up do not warn", not any(warnings), warnings)


def check_scaling(release):
    release.apply("upgrade")
    before, revision = release.uids(), release.revision()
    notes = release.apply("upgrade", brokers={"replicas": 4})
    check("scaling up restarts no pod", before.items() <= release.uids().items())
    added = release.status()["nodes"][3]
    check(
        "the added pod is a broker only", added["broker"] == "active" and added["quorum"] in [None, "observer"], added
    )
    release.run_printed(notes, "cluster rebalance")

    check_scale_warnings(release)
    before, deployed = release.uids(), release.revision()
    result = release.helm("upgrade", brokers={"replicas": 3})
    check_rejected("scaling down is rejected with the drain command", result, "Broker 3 still has", "broker drain 3")
    check_rejected("so is a rollback to fewer brokers", release.rollback(revision), "broker drain 3")
    succeeded(release.rollback(deployed))
    check("both leave the pods running", release.uids() == before and not release.pod(3).deleted.is_set())
    release.run_printed(result.stdout + result.stderr, "broker drain")
    notes = release.apply("upgrade", brokers={"replicas": 3})
    release.run_printed(notes, "cluster unregister")
    health = release.pod().exec("jackdaw", "cluster", "health", "--wait", "1m")
    check("the printed commands remove a broker", health.returncode == 0, health.stdout + health.stderr)


def check_fixed_values(release):
    message = "The controllers cannot change"
    check_rejected(
        "dedicating the controllers is rejected", release.helm("upgrade", controllers={"dedicated": True}), message
    )
    result = release.run_rendered_check(controllers={"replicas": 1, "allowSingle": True})
    check_rejected("fewer controllers are rejected without lookup", result, message)
    result = release.run_rendered_check(upgradeCheck={"waitSeconds": 1}, bootstrap="127.0.0.1:9094")
    check_rejected(
        "an upgrade is rejected if the status is unknown", result, "Cannot check that a pod can be restarted"
    )
    result = release.helm("upgrade", tls={"secretName": "tls"})
    check_rejected("a rolling change of the protocol is rejected", result, "from PLAINTEXT to SSL")


def check_failed_update(release):
    before, values = release.uids(), release.values
    succeeded(release.helm("upgrade", config={"num.partitions": "many"}))
    pod = wait_for("the last pod to fail", lambda: 1 in release.pod(2).exit_codes and release.pod(2))
    succeeded(release.rollback())
    release.values = values
    release.wait_for_rollout()
    kept = [name for name, uid in release.uids().items() if before[name] == uid]
    check("a bad setting stops one pod, and a rollback fixes it", kept == ["jackdaw-0", "jackdaw-1"], kept)
    del nodes.pods[pod.manifest["metadata"]["uid"]]


def combined():
    release = Release("combined", {})
    release.apply("install")
    status = release.status()
    racks = sorted(node["rack"] or "" for node in status["nodes"])
    check("three brokers start, with their zones as racks", racks == ["zone-a", "zone-b", "zone-c"], racks)

    load = Load(release)
    text = 'a "b" \\ $(POD_NAME) $$\nc'
    config = {"log.retention.ms": 604800001, "sasl.kerberos.kinit.cmd": text}
    rolling_update(release, check_lagging_broker, config=config)
    settings = release.jackdaw("config", "get", "--broker", "0", "--json")
    check("settings arrive unchanged", json.dumps(text) in settings and "604800001" in settings, settings[:2000])
    check_upgrade_during_outage(release)
    check_scaling(release)
    load.stop()
    load.check_records("after the update and scaling")

    check_failed_update(release)
    check_fixed_values(release)
    release.uninstall()
    result = release.helm("install", controllers={"replicas": 1})
    check_rejected("kept volumes need the same controllers", result, "The controllers cannot change")
    release.apply("install")
    check("a reinstallation keeps the cluster id", release.status()["cluster_id"] == status["cluster_id"])
    load.check_records("after a reinstallation")
    release.uninstall()
    release.check_exit_codes()


def failed_install():
    release = Release("failed", {"config": {"log.retention.hours": "three days"}})
    notes = succeeded(release.helm("install"))
    wait_for("all pods to fail", lambda: all(release.pod(n) and release.pod(n).exit_codes for n in range(3)))
    rejected = release.helm("upgrade", config={}, upgradeCheck={"waitSeconds": 1})
    corrected = succeeded(release.helm("upgrade", config={}, upgradeCheck={"waitSeconds": 0}))
    command = re.search(r"kubectl delete pod -n failed -l (\S+)", corrected)
    check_rejected("after a failed installation, the upgrade check prints the fix", rejected, command[0])
    api.request("DELETE", f"{collection('v1', 'Pod', 'failed')}?labelSelector={urllib.parse.quote(command[1])}", {})
    release.wait_for_rollout()
    check_round_trip(release)
    notes += release.apply("upgrade")
    check("other installations and upgrades do not print it", "kubectl delete pod" not in notes, notes)
    release.uninstall()


def check_round_trip(release):
    release.jackdaw("produce", "orders", stdin="first\n")
    read = release.jackdaw("consume", "orders", "--from-beginning", "--exit")
    check(f"{release.namespace}: a record is produced and consumed", read == "first\n", read)


def smoke():
    """The shortest scenario, for the packaged chart."""
    release = Release("smoke", {**VARIANTS["single"], **REGISTRY})
    release.apply("install")
    check_round_trip(release)
    register_schema(release)
    release.uninstall()


def apply():
    release = Release("apply", {"auth": {"secretName": "users"}, "apply": {"documents": TOPIC, "secretName": "files"}})
    api.put_secret("apply", "users", {"node": "one", "admin": "two"})
    user = TOPIC.replace("KafkaTopic", "KafkaUser").replace("partitions: 2", "authentication: {type: scram-sha-512}")
    password = "{apiVersion: v1, kind: Secret, metadata: {name: notes}, stringData: {password: three}}"
    api.put_secret("apply", "files", {"users.yaml": user, "password.yaml": password})
    succeeded(release.helm("install"))
    found = release.jackdaw("export")
    check("Helm returns when the topics and users exist", "replicas: 3" in found and "scram-sha-512" in found, found)
    release.wait_for_rollout()
    pods = release.uids()
    release.apply("upgrade", apply={"documents": TOPIC.replace("2", "4")})
    check("an upgrade adds partitions", "partitions: 4" in release.jackdaw("export") and release.uids() == pods)
    result = release.helm("upgrade", apply={"documents": TOPIC})
    check_rejected("an upgrade to fewer partitions fails", result, "cannot be reduced")
    release.uninstall()


def register_schema(release):
    (release.pod().directory / "run/note.avsc").write_text('"string"')
    release.jackdaw("schema", "register", "notes-value", "/run/jackdaw/note.avsc")
    listed = release.jackdaw("schema", "list")
    check(f"{release.namespace}: commands in a pod reach the Schema Registry", "notes-value" in listed, listed)


def registry_response(release, broker, credentials):
    """The status and the body of a request that registers a schema."""
    connection = http.client.HTTPConnection(f"jackdaw-{broker}.jackdaw.{release.namespace}.svc.cluster.local")
    stream = socket.create_connection((release.pod(broker).address, 8081), 60)
    headers = {"Authorization": b"Basic " + base64.b64encode(credentials.encode()), "Content-Type": "application/json"}
    with api.tls.wrap_socket(stream, server_hostname=connection.host) as connection.sock:
        connection.request("POST", f"/subjects/of-{broker}/versions", json.dumps({"schema": '"int"'}), headers)
        response = connection.getresponse()
        return response.status, response.read()


def endpoints():
    """The Schema Registry, the bootstrap Service and the external certificate."""
    external = {
        **NODE_PORTS,
        "firstNodePort": 31092,
        "bootstrap": {"enabled": True, "nodePort": 31091},
        "tlsSecretName": "public",
    }
    release = Release("endpoints", {**SECURED, **REGISTRY, "external": external, "console": {"enabled": True}})
    api.put_secret("endpoints", "users", {"node": 'a:"b"', "admin": "secret"})
    issue_tls_secret(release, external_names=[])
    certificate = issue_secret(release, "public", NODE_ADDRESSES, ["tls.crt", "tls.key"])
    release.apply("install")
    check_round_trip(release)
    check("external clients get their own certificate", served_certificate(31091) == certificate)
    result = external_client("admin", "secret", "consume", "orders", "--from-beginning", "--exit", port=31091)
    check("a client needs only the bootstrap Service", result.stdout == "first\n", result.stderr)
    result = external_client("node", 'a:"b"', "topic", "list", port=31091)
    check_rejected("the external listener rejects the nodes' user", result, "uthenticat")

    register_schema(release)
    responses = [registry_response(release, broker, "admin:secret") for broker in range(3)]
    check("each broker registers schemas over HTTPS", all(status == 200 for status, _ in responses), responses)
    check("the registry rejects a wrong password", registry_response(release, 0, "admin:wrong")[0] == 401)
    check_console(release, {"user": "admin", "password": "secret", "mechanism": "Automatic"}, "schemas", "notes-value")

    certificate = issue_secret(release, "public", NODE_ADDRESSES, ["tls.crt", "tls.key"])
    release.pod().update_files()
    wait_for("the renewed external certificate", lambda: served_certificate(31092) == certificate)
    release.uninstall()
    release.check_exit_codes()


def issue_tls_secret(release, external_names=NODE_ADDRESSES):
    """Issues a certificate with the names that the manual lists, and returns it in DER."""
    brokers, controllers = (
        f"{name}.{release.namespace}.svc.cluster.local" for name in ["jackdaw", "jackdaw-controller"]
    )
    names = [f"DNS:{brokers}", f"DNS:*.{brokers}", f"DNS:*.{controllers}", *external_names]
    return issue_secret(release, "tls", names, ["tls.crt", "tls.key", "ca.crt"])


def issue_secret(release, secret, names, keys):
    issue_certificate(api.directory, "tls", ",".join(names))
    files = {name: (api.directory / name).read_text() for name in keys}
    api.put_secret(release.namespace, secret, files)
    return ssl.PEM_cert_to_DER_cert(files["tls.crt"])


def served_certificate(port):
    with api.tls.wrap_socket(socket.create_connection(("192.0.2.1", port)), server_hostname="192.0.2.1") as connection:
        return connection.getpeercert(binary_form=True)


def external_client(user, password, *arguments, mechanism="PLAIN", port=30092):
    """Runs a command outside the pods, where the cluster's DNS names do not resolve."""
    module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"
    jaas = f'org.apache.kafka.common.security.{module} required username="{user}" password={json.dumps(password)};'
    settings = {
        "security.protocol": "SASL_SSL",
        "ssl.truststore.location": str(api.directory / "ca.crt"),
        "sasl.mechanism": mechanism,
        "sasl.jaas.config": jaas.replace("\\", "\\\\"),
    }
    path = api.directory / "client.properties"
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    command = [nodes.image.root / "usr/bin/jackdaw", *arguments, "-b", f"192.0.2.1:{port}", "--command-config", path]
    return subprocess.run(command, capture_output=True, text=True, timeout=120)  # noqa: PLW1510


def check_external_clients(release, password, count):
    consume = ["consume", "orders", "--from-beginning", "--exit"]
    result = external_client("admin", password, *consume)
    check("an external client reads from all brokers", len(result.stdout.split()) == count, result.stderr)
    check_rejected("a wrong password is rejected", external_client("admin", "wrong", *consume), "uthenticat")
    release.jackdaw("user", "add", "shop", stdin="shop-secret\n")
    release.jackdaw("acl", "add", "--allow-principal", "User:shop", "--producer", "--topic", "orders")
    release.jackdaw("topic", "create", "payments")

    def topics():
        return external_client("shop", "shop-secret", "topic", "list", mechanism="SCRAM-SHA-512").stdout

    listed = wait_for("the SCRAM user's topic", lambda: "orders" in (listed := topics()) and listed)
    check("ACLs apply to a SCRAM user", "payments" not in listed, listed)


def check_console(release, form, path="topics", expected="orders"):
    pod = wait_for("the console", lambda: (pod := release.pod("console")) and pod.is_ready and pod)
    check(
        f"{release.namespace}: the console needs authentication",
        expected not in http_get(pod.address, 8080, f"/{path}")[1],
    )
    origin = f"http://{pod.address}:8080"
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
    body = urllib.parse.urlencode(form).encode()
    browser.open(urllib.request.Request(f"{origin}/sign-in", body, {"Origin": origin}), timeout=60).read()
    page = browser.open(f"{origin}/{path}", timeout=60).read().decode()
    check(f"{release.namespace}: the console shows the {path} after signing in", expected in page, page)


def check_absent_controller(release):
    """Partitions a follower that is not the last pod."""
    members = release.status()["nodes"]
    node = next(node["id"] for node in members if node["id"] in [9000, 9001] and node["quorum"] == "follower")
    pod = release.pod(f"controller-{node - 9000}")
    for direction in ["sport", "dport"]:
        pod.ip("rule", "add", "ipproto", "tcp", direction, "9093", "prohibit")

    def is_silent():
        return any(it["id"] == node and it["heard_ms_ago"] > 5000 for it in release.status()["nodes"])

    wait_for("the controller to time out", is_silent)
    result = release.helm("upgrade", upgradeCheck={"waitSeconds": 1})
    for direction in ["sport", "dport"]:
        pod.ip("rule", "delete", "ipproto", "tcp", direction, "9093", "prohibit")
    check_rejected("an upgrade is rejected while a controller is unreachable", result, f"outside an ISR: {node}")


def secured():
    external = {"enabled": True, "type": "NodePort"}
    values = {"controllers": {"dedicated": True}, "external": external, "console": {"enabled": True}}
    release = Release("secured", {**SECURED, **MONITORED, **values})
    result = release.run_rendered_check()
    check("the rendered check passes before the first installation", result.returncode == 0, result.stdout)
    password = "a \"b\", \\c $(d) & 'e';"
    api.put_secret("secured", "users", {"node": f"node {password}\n", "admin": password})
    issue_tls_secret(release)
    release.apply("install")
    found = {
        node["id"]: (node["broker"], node["quorum"] in ["leader", "follower"]) for node in release.status()["nodes"]
    }
    expected = {**dict.fromkeys([0, 1, 2], ("active", False)), **dict.fromkeys([9000, 9001, 9002], (None, True))}
    check("dedicated controllers and brokers start with TLS and SASL", found == expected, found)
    metrics = [http_get(release.pod(suffix).address, 9404, "/metrics")[1] for suffix in [0, "controller-0"]]
    check("both kinds of node serve metrics", all("jackdaw_build_info" in text for text in metrics))

    load = Load(release)
    certificate = issue_tls_secret(release)
    for name in release.uids():
        nodes.pod("secured", name).update_files()
    wait_for("the renewed certificate", lambda: all(served_certificate(30092 + n) == certificate for n in range(3)))
    check("a renewed certificate needs no restart", not any(release.pod(n).exit_codes for n in range(3)))
    warning = release.scale_warning(2, "jackdaw-controller/scale")
    check("removing a dedicated controller warns", "statefulset/jackdaw-controller --replicas=3" in warning, warning)
    check_absent_controller(release)
    rolling_update(release, podAnnotations={"restart": "1"})
    notes = release.apply("upgrade", brokers={"replicas": 4})
    release.run_printed(notes, "cluster rebalance")
    load.stop()
    load.check_records("after the update and scaling")
    check_external_clients(release, password, load.count)
    check_console(release, {"mechanism": "PLAIN", "user": "admin", "password": password})
    release.uninstall()
    result = release.helm("install", brokers={"replicas": 3})
    check_rejected("kept volumes need all their brokers", result, "Install with brokers.replicas=4")
    result = release.run_rendered_check(brokers={"replicas": 3})
    check_rejected("they need them without lookup too", result, "Keep brokers.replicas=4")
    release.check_exit_codes()


def single():
    release = Release("single", {**VARIANTS["single"], "console": {"enabled": True, "tokenSecretName": "token"}})
    token = "0123456789abcdef"
    api.put_secret("single", "token", {"token": token})
    release.apply("install")
    load = Load(release)
    check_console(release, {"token": token})
    release.apply("upgrade", brokers={"replicas": 2}, controllers={"replicas": 1, "allowSingle": True})
    load.stop()
    check("a single node grows to two brokers", release.status()["brokers"] == 2)
    load.check_records("after scaling")

    before, path = release.uids(), f"{collection('apps/v1', 'StatefulSet', 'single')}/jackdaw"
    api.request("DELETE", path, {"propagationPolicy": "Orphan"})
    wait_for("the StatefulSet to be deleted", lambda: not api.get(path))
    release.apply("upgrade", brokers={"replicas": 2, "storage": {"size": "200Gi"}})
    check("the manual's steps change the volume size without a restart", release.uids() == before)

    release.uninstall()
    api.put_secret("single", "users", {"node": "secret"})
    release.apply("install", auth={"secretName": "users"}, console={})
    load.check_records("after a reinstallation with authentication")
    release.uninstall()
    release.check_exit_codes()


def lose_backed_up_release(namespace, values):
    """Returns an uninstalled release with empty volumes. Its bucket has 100 records, of which a group has read 40."""
    url = "file:///bucket/kafka"
    config = {
        "remote.log.storage.url": url,
        "log.remote.backup.enable": True,
        "log.remote.backup.interval.ms": 500,
        "remote.log.checkpoint.interval.ms": 500,
        "offsets.topic.num.partitions": 2,
    }
    bucket = {
        "extraVolumes": [{"name": "bucket", "persistentVolumeClaim": {"claimName": "bucket"}}],
        "extraVolumeMounts": [{"name": "bucket", "mountPath": "/bucket"}],
    }
    release = Release(namespace, {**values, **bucket, "config": config, "auth": {"secretName": "users"}})
    api.put_secret(namespace, "users", {"node": "secret"})
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    api.create("PersistentVolumeClaim", {"name": "bucket", "namespace": namespace}, spec=claim)
    release.apply("install")
    release.jackdaw("topic", "create", "orders")
    release.jackdaw("produce", "orders", stdin="".join(f"{number}\n" for number in range(100)))
    release.jackdaw("consume", "orders", "--group", "billing", "--from-beginning", "-n", "40")

    def is_restorable():
        arguments = ["cluster", "restore", "--from", url, "--data-dir", "unused", "--dry-run", "--json"]
        plan = release.pod().exec("jackdaw", *arguments).stdout
        return '"end_offset": 100' in plan and '"offset": 40' in plan

    wait_for("the backup", is_restorable)
    release.uninstall()
    for data in nodes.directory.glob(f"{namespace}.data-*/data"):
        shutil.rmtree(data)
    return release


def check_restored(release):
    read = release.jackdaw("consume", "orders", "--group", "billing", "--exit").split()
    is_complete = list(map(int, read)) == list(range(40, 100))
    check(f"{release.namespace}: the group resumes in the restored topic", is_complete, str(read))


def restore():
    release = lose_backed_up_release("restore", {"stopWaitSeconds": 0})
    succeeded(release.helm("install", restore={"enabled": True, "args": ["--checkpoint=9-9"]}))
    wait_for("the rejection", lambda: "the checkpoint does not exist" in release.pod().log.read_text())
    time.sleep(2)
    check("a rejected restore is not retried", release.pod().init_failures == 0)
    release.uninstall()
    data = nodes.directory / "restore.data-jackdaw-0/data"
    # What an interrupted attempt leaves.
    data.mkdir()
    for name in ["import-unfinished", "meta.properties"]:
        (data / name).touch()
    run("chown", "-R", str(release.pod().spec["securityContext"]["runAsUser"]), data)
    notes = release.apply("install", restore={"enabled": True})
    check_restored(release)
    release.run_printed(notes, "cluster confirm-restore")

    def replace_first_pod():
        before = release.pod()
        api.request("DELETE", before.path, {})
        pod = wait_for("the new pod", lambda: release.pod() is not before and release.pod())
        return wait_for("its init container", lambda: re.search(".*restore.*", pod.log.read_text()))[0]

    line = replace_first_pod()
    check("a restarted pod does not restore again", "the volume has data" in line, line)
    release.wait_for_rollout()
    nodes.before_start = lambda pod: pod.name == "jackdaw-0" and shutil.rmtree(data)
    line = replace_first_pod()
    nodes.before_start = lambda pod: None
    check("a replaced volume does not restore a running cluster", "has a running cluster" in line, line)
    release.uninstall()


def restore_dedicated():
    release = lose_backed_up_release("restore-dedicated", {"controllers": {"dedicated": True}, "stopWaitSeconds": 0})
    notes = release.apply("install", restore={"enabled": True})
    release.run_printed(notes, "broker drain")
    release.run_printed(notes, "cluster confirm-restore")
    release.apply("upgrade", restore={"enabled": False})
    release.run_printed(notes, "cluster unregister")
    status = release.status()
    check(
        "the restoring controller is dedicated again", (status["brokers"], status["fenced_brokers"]) == (3, []), status
    )
    check_restored(release)
    release.uninstall()


def define_prometheus_kinds():
    """The definitions accept any content: the schemas of the Prometheus Operator are not available here."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    for kind in ["PodMonitor", "PrometheusRule"]:
        plural = f"{kind.lower()}s"
        spec = {
            "group": "monitoring.coreos.com",
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        }
        name = f"{plural}.monitoring.coreos.com"
        api.create("CustomResourceDefinition", {"name": name}, "apiextensions.k8s.io/v1", spec=spec)
        wait_for(name, lambda: api.get(collection("monitoring.coreos.com/v1", kind)))  # noqa: B023


def abort(error):
    """Ends the test after an error in any thread. The exit of process 1 ends all other processes."""
    traceback.print_exception(type(error), error, error.__traceback__, file=sys.stdout)
    logs = sorted(directory.glob("nodes/*/pod.log"), key=os.path.getmtime)[-8:]
    for log in logs or directory.glob("control-plane/*.log"):
        print(f"--- {log.relative_to(directory)}", *log.read_text().splitlines()[-15:], sep="\n")
    print(f"FAIL kubernetes the test was aborted: {str(error).splitlines()[0]}")
    os._exit(1)


SCENARIOS = {
    it.__name__: it
    for it in [
        variants,
        network_policy,
        smoke,
        failed_install,
        combined,
        secured,
        endpoints,
        single,
        apply,
        restore,
        restore_dedicated,
    ]
}

directory = Path(sys.argv[1])
threading.excepthook = lambda event: abort(event.exc_value)
try:
    scenarios = [SCENARIOS[name] for name in sys.argv[2:] or SCENARIOS]
    os.umask(0o022)
    run("ip", "link", "set", "lo", "up")
    api = ControlPlane(directory / "control-plane")
    nodes = Nodes(api, directory / "nodes")
    define_prometheus_kinds()
    for scenario in scenarios:
        scenario()
except Exception as error:
    abort(error)
sys.exit(bool(failures))
