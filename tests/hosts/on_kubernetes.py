"""The Helm chart on a real kubelet. The scenarios between `installation` and `dedicated_controllers` share one release and its load."""

import json
import subprocess

import kubelet
from clients import Client, Load, console_page
from control_plane import collection, issue_certificate
from guest import REPOSITORY, check, main, wait_for
from kubelet import KUBELET_PORT, NODE, SUBNET, is_ready

PASSWORD = "admin-secret"
NODE_PORTS = range(30092, 30096)
SMALL = {"resources": {"requests": {"cpu": "100m", "memory": "256Mi"}}}
TOPIC = "{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: orders}, spec: {partitions: 6}}"


def run(*command, stdin=""):
    result = subprocess.run(list(map(str, command)), input=stdin, capture_output=True, text=True)  # noqa: PLW1510
    if result.returncode != 0:
        raise RuntimeError(f"{command[:3]} exited with {result.returncode}:\n{result.stdout}{result.stderr}")
    return result.stdout


class Release:
    """The release `jackdaw` in its own namespace, with TLS, SASL and a node port for each broker."""

    def __init__(self, namespace, brokers, **values):
        self.namespace, self.brokers = namespace, brokers
        self.values = {
            "image": {"repository": "jackdaw", "tag": "latest"},
            "tls": {"secretName": "tls"},
            "auth": {"secretName": "users"},
            "external": {"enabled": True, "type": "NodePort", "host": "127.0.0.1"},
            "minReadySeconds": 5,
            "stopWaitSeconds": 10,
            **values,
        }
        api.create_namespace(namespace)
        services = [
            f"{name}.{namespace}.svc.cluster.local" for name in ["jackdaw", "*.jackdaw", "*.jackdaw-controller"]
        ]
        issue_certificate(api.directory, "tls", ",".join(["IP:127.0.0.1", *(f"DNS:{it}" for it in services)]))
        files = {name: (api.directory / name).read_text() for name in ["tls.crt", "tls.key", "ca.crt"]}
        api.put_secret(namespace, "tls", files)
        api.put_secret(namespace, "users", {"node": "node-secret", "admin": PASSWORD})
        properties = api.directory / "client.properties"
        module = "org.apache.kafka.common.security.plain.PlainLoginModule"
        properties.write_text(
            f"security.protocol=SASL_SSL\nssl.truststore.location={api.directory}/ca.crt\nsasl.mechanism=PLAIN\n"
            f'sasl.jaas.config={module} required username="admin" password="{PASSWORD}";\n'
        )
        bootstrap = ",".join(f"127.0.0.1:{port}" for port in NODE_PORTS[:brokers])
        self.client = Client("-b", bootstrap, "--command-config", properties)

    def helm(self, action, **changes):
        self.values.update(changes)
        values = json.dumps({**self.values, "brokers": {**SMALL, "replicas": self.brokers}})
        options = ["--namespace", self.namespace, "--values", "-", "--wait", "--timeout", "20m"]
        run("helm", action, "jackdaw", REPOSITORY / "packaging/helm/jackdaw", *options, stdin=values)

    def kubectl(self, *arguments):
        return run("kubectl", "--namespace", self.namespace, *arguments)

    def pod(self, suffix):
        return api.get(f"{collection('v1', 'Pod', self.namespace)}/jackdaw-{suffix}")

    def uids(self):
        return {self.pod(number)["metadata"]["uid"] for number in range(self.brokers)}

    def wait_for_pods(self):
        wait_for("the pods", lambda: all(is_ready(self.pod(number)) for number in range(self.brokers)))
        self.client.wait_until_healthy()

    def restarts(self):
        pods = api.get(collection("v1", "Pod", self.namespace))["items"]
        return sum(it["restartCount"] for pod in pods for it in pod["status"].get("containerStatuses", []))


def node(guest):
    global api
    api = kubelet.start(guest)


def installation(guest):
    global release, load
    release = Release("combined", 3, console={"enabled": True})
    release.helm("install", apply={"documents": TOPIC})
    release.wait_for_pods()
    status = json.loads(release.kubectl("exec", "jackdaw-0", "--", "jackdaw", "cluster", "status", "--json"))
    check("three brokers start with TLS and SASL", status["brokers"] == 3 and release.restarts() == 0, status)
    check("the chart creates its topics", "orders" in release.client.run("topic", "list"))
    load = Load(release.client, "orders", 4)


def console(guest):
    command = ["kubectl", "--namespace", release.namespace, "port-forward", "service/jackdaw-console", "8080"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as forwarding:
        forwarding.stdout.readline()
        try:
            page = console_page("http://127.0.0.1:8080", "topics", user="admin", password=PASSWORD, mechanism="PLAIN")
        finally:
            forwarding.terminate()
    check("the console signs in a Kafka user", "orders" in page, page)


def update(guest):
    before = release.uids()
    release.helm("upgrade", config={"log.retention.hours": 72}, apply={}, console={})
    release.wait_for_pods()
    check("an update replaces all pods, and none crashes", not before & release.uids() and release.restarts() == 0)


def scaling(guest):
    def replicas_of_added():
        topic = json.loads(release.client.run("topic", "describe", "orders", "--json"))[0]
        return sum(3 in partition["replicas"] for partition in topic["partitions"])

    before, release.brokers = release.uids(), 4
    release.helm("upgrade")
    release.wait_for_pods()
    release.client.run("cluster", "rebalance", "--yes")
    check("an added broker gets replicas, and no pod restarts", replicas_of_added() > 0 and before < release.uids())
    release.client.run("broker", "drain", "3", "--yes")
    release.brokers = 3
    release.helm("upgrade")
    wait_for(
        "its unregistration", lambda: release.client.attempt("cluster", "unregister", "3", "--yes").returncode == 0
    )
    release.wait_for_pods()
    check("a drained broker is removed", release.client.status()["brokers"] == 3 and release.uids() == before)


def swapped_addresses(guest):
    """Broker 0 keeps running, and resolves the former addresses until the DNS cache expires."""
    addresses = {number: release.pod(3 - number)["status"]["podIP"] for number in [1, 2]}
    release.kubectl("cordon", NODE)
    release.kubectl("delete", "pod", "jackdaw-1", "jackdaw-2")
    for number, address in addresses.items():
        previous = f"{SUBNET}.{int(address.split('.')[-1]) - 1}"
        wait_for("the free address", lambda: not guest.succeeds(f"test -e /var/lib/cni/networks/pods/{address}"))  # noqa: B023
        guest.run(f"printf {previous} >/var/lib/cni/networks/pods/last_reserved_ip.0")
        name = wait_for("the pending pod", lambda: release.pod(number))["metadata"]["name"]  # noqa: B023
        binding = {"apiVersion": "v1", "kind": "Binding", "metadata": {"name": name}, "target": {"name": NODE}}
        api.request("POST", f"{collection('v1', 'Pod', release.namespace)}/{name}/binding", binding)
        wait_for("its address", lambda: guest.succeeds(f"test -e /var/lib/cni/networks/pods/{address}"))  # noqa: B023
    release.kubectl("uncordon", NODE)
    release.wait_for_pods()
    found = {number: release.pod(number)["status"]["podIP"] for number in [1, 2]}
    check("two pods that swap addresses rejoin", found == addresses and release.restarts() == 0, found)


def full_volume(guest):
    claim = api.get(f"{collection('v1', 'PersistentVolumeClaim', release.namespace)}/data-jackdaw-2")
    filler = f"/{claim['spec']['volumeName']}/filler"
    release.client.run("topic", "create", "large", "--partitions=3")
    guest.run(f"fallocate --length $(($(df -B1 --output=avail $(dirname {filler}) | tail -1) - 2 ** 21)) {filler}")
    release.client.run("produce", "large", "--timeout=600", stdin=f"{'x' * 100_000}\n" * 100)
    wait_for("the broker to leave an ISR", lambda: not is_ready(release.pod(2)))
    guest.run(f"rm {filler}")
    release.wait_for_pods()
    check("writes continue while a volume is full, and its broker rejoins without a restart", release.restarts() == 0)


def all_pods_deleted(guest):
    before = release.uids()
    release.kubectl("delete", "pod", "jackdaw-0", "jackdaw-1", "jackdaw-2")
    release.wait_for_pods()
    check("the cluster returns after all pods are deleted", not before & release.uids() and release.restarts() == 0)


def records(guest):
    load.stop()
    load.check_records("each record exists once after all of that")
    run("helm", "uninstall", "jackdaw", "--namespace", release.namespace, "--wait")


def dedicated_controllers(guest):
    release = Release("dedicated", 1, controllers={**SMALL, "dedicated": True})
    release.helm("install")
    release.wait_for_pods()
    nodes = release.client.status()["nodes"]
    voters = [it["id"] for it in nodes if it["quorum"] in ["leader", "follower"]]
    check("dedicated controllers form the quorum", voters == [9000, 9001, 9002], nodes)
    release.client.produce("orders", range(100))
    leader = next(it["id"] for it in nodes if it["quorum"] == "leader")
    release.kubectl("delete", "pod", f"jackdaw-controller-{leader - 9000}")
    release.client.run("topic", "create", "later")
    release.client.check_records("the cluster continues without its active controller", "orders", 100)


main(
    node,
    [
        installation,
        console,
        update,
        scaling,
        swapped_addresses,
        full_volume,
        all_pods_deleted,
        records,
        dedicated_controllers,
    ],
    diagnosis="journalctl --unit=kubelet --lines=10; tail -n 25 /var/log/pods/*/*/*.log",
    ports=[KUBELET_PORT, *NODE_PORTS],
)
