"""Checks what the chart renders, without a cluster."""

import json
import re
import sys

import yaml
from chart import (
    CHART,
    NODE_PORTS,
    REGISTRY,
    REPOSITORY,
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

REJECTED = [
    ("a missing image", {"image": {}}, "Set image.repository"),
    ("a release without authentication or a waiver", {"auth": {}}, "auth.allowUnauthenticated=true"),
    ("a misspelled value", {"brokers": {"replica": 5}}, "replica"),
    ("an even number of controllers", {"controllers": {"replicas": 2}}, "controllers"),
    ("the removal of a voter", {"brokers": {"replicas": 2}}, "cannot be removed"),
    ("a setting that would move the data", {"config": {"log.dirs": "/tmp"}}, "sets log.dirs itself"),
    ("one controller for several brokers", {"controllers": {"replicas": 1}}, "controllers.allowSingle"),
    (
        "a secret in the pods' arguments",
        {"config": {"remote.log.storage.secret.access.key": "hunter2"}},
        "KAFKA_REMOTE_LOG_STORAGE_SECRET_ACCESS_KEY",
    ),
    (
        "external passwords without TLS",
        {"external": {"enabled": True, "type": "NodePort"}, "auth": {"secretName": "users"}},
        "clear text",
    ),
    ("a console without authentication", {"console": {"enabled": True}}, "requires authentication"),
    ("external access without authentication", {"external": {"enabled": True, "type": "NodePort"}}, "full access"),
    (
        "one host name for all load balancers",
        {"external": {"enabled": True, "allowUnauthenticated": True, "host": "kafka.example.com"}},
        "its own DNS name",
    ),
    ("an external certificate without TLS", {"external": {**NODE_PORTS, "tlsSecretName": "a"}}, "Set tls.secretName"),
    ("a broker's port for bootstrapping", {**SECURED, "external": {**NODE_PORTS, "firstNodePort": 30089}}, "broker 2"),
    ("a second registry listener", {**REGISTRY, "config": {"schema.registry.listener": ":1"}}, "listener itself"),
    ("a restore without a bucket", {"restore": {"enabled": True}}, "Set remote.log.storage.url"),
]


def pod(objects, kind="StatefulSet", name="jackdaw"):
    return objects[kind, name]["spec"]["template"]


def selects(selector, labels):
    terms = selector.get("matchExpressions", [])
    has_labels = selector.get("matchLabels", {}).items() <= labels.items()
    return has_labels and all(labels.get(term["key"]) in term["values"] for term in terms)


def check_metadata():
    result = helm("lint", "--strict", CHART, values=VARIANTS["complete"])
    check("helm lint passes", result.returncode == 0, result.stdout + result.stderr)
    version = re.search(r'^version = "(.*)"', (REPOSITORY / "Cargo.toml").read_text(), re.MULTILINE)[1]
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    check("the chart has the product's version", chart["appVersion"] == version, chart)


def check_default():
    default = render(REGISTRY)
    larger = render({**REGISTRY, "brokers": {"replicas": 12}})
    check("scaling leaves the pod template unchanged", pod(default) == pod(larger))
    spec = pod(default)["spec"]
    check("Services add no KAFKA_* variables", spec["enableServiceLinks"] is False)
    check("readiness includes the ISR", spec["containers"][0]["readinessProbe"]["httpGet"]["path"] == "/readyz/isr")

    config = {"log.retention.ms": 604800000, "auto.create.topics.enable": False, "text": 'a "b"\n$(POD_NAME)'}
    arguments = pod(render({"config": config}))["spec"]["containers"][0]["args"]
    expected = ["log.retention.ms=604800000", "auto.create.topics.enable=false", 'text=a "b"\n$$(POD_NAME)']
    check("settings keep their values", all(f"--override={pair}" in arguments for pair in expected), arguments)


def check_complete():
    objects = render(VARIANTS["complete"])
    check("rendering is repeatable", objects == render(VARIANTS["complete"]))
    services = {name: item for (kind, name), item in objects.items() if kind == "Service" and "console" not in name}
    published = [name for name, item in services.items() if item["spec"].get("publishNotReadyAddresses")]
    check("unready nodes stay in all their Services", len(published) == len(services) == 8, published)
    annotations = services["jackdaw-4-external"]["metadata"]["annotations"]
    check("annotations have the broker's id", annotations == {"example.com/hostname": "kafka-4.example.com"})
    bootstrap = services["jackdaw-bootstrap-external"]
    check(
        "the bootstrap Service selects all brokers",
        bootstrap["spec"]["selector"] == services["jackdaw"]["spec"]["selector"],
    )
    check("it has its own host name", "kafka-bootstrap.example.com" in bootstrap["metadata"]["annotations"].values())
    has_key = [key for key, item in objects.items() if '"secretName": "external-tls"' in json.dumps(item)]
    check("only brokers mount the external key", has_key == [("StatefulSet", "jackdaw")], has_key)
    labels = pod(objects)["metadata"]["labels"]
    check("podLabels cannot override the selector", labels["app.kubernetes.io/component"] == "broker", labels)
    volumes = json.dumps(pod(objects, "Deployment", "jackdaw-console")["spec"]["volumes"])
    check("the console mounts only the CA", "ca.crt" in volumes and not re.search("tls.key|users", volumes), volumes)

    monitoring = REPOSITORY / "packaging/monitoring"
    rule = objects["PrometheusRule", "jackdaw"]
    check("the alerts are those of alerts.yml", rule["spec"] == yaml.safe_load((monitoring / "alerts.yml").read_text()))
    dashboard = objects["ConfigMap", "jackdaw-dashboard"]["data"]["jackdaw.json"]
    check("the dashboard is dashboard.json", dashboard == (monitoring / "dashboard.json").read_text())
    monitor = objects["PodMonitor", "jackdaw"]
    port = monitor["spec"]["podMetricsEndpoints"][0]["port"]
    for name in ["jackdaw", "jackdaw-controller"]:
        template = pod(objects, name=name)
        is_selected = selects(monitor["spec"]["selector"], template["metadata"]["labels"])
        has_port = {"name": port, "containerPort": 9404} in template["spec"]["containers"][0]["ports"]
        check(f"the PodMonitor scrapes {name}", is_selected and has_port, monitor)
    check("Prometheus can select both", all(it["metadata"]["labels"]["release"] == "metrics" for it in [rule, monitor]))


def check_restore():
    objects = render(VARIANTS["restore"])
    spec = pod(objects, name="jackdaw-controller")["spec"]
    (restore,), (node,) = spec["initContainers"], spec["containers"]
    expected = [*node["args"], "--from=file:///bucket", "--checkpoint=0-7"]
    check("a restore has the node's settings and its own arguments", restore["args"] == expected, restore["args"])
    check("it has the node's credentials", all(restore[key] == node[key] for key in ["env", "volumeMounts"]))
    check("only controllers restore", "initContainers" not in pod(objects)["spec"])
    check("nothing is restored by default", "initContainers" not in pod(render({}))["spec"])


def open_ports(objects, labels, is_in_namespace=True):
    """The ports that the NetworkPolicy opens to a pod."""

    def matches(peer):
        return (is_in_namespace or peer.get("namespaceSelector") == {}) and selects(peer.get("podSelector", {}), labels)

    rules = objects["NetworkPolicy", "jackdaw"]["spec"]["ingress"]
    allowing = [rule for rule in rules if not rule.get("from") or any(map(matches, rule["from"]))]
    ranges = [range(port["port"], port.get("endPort", port["port"]) + 1) for rule in allowing for port in rule["ports"]]
    return set().union(*ranges)


def check_apply():
    values, job = {"apply": {"documents": TOPIC}}, ("Job", "jackdaw-apply")
    default, declared = render({}), render(values)
    check("only documents add the Job that applies them", job in declared and job not in default)
    check("documents leave the pod template unchanged", pod(default) == pod(declared))
    check("nothing is applied during a restore", job not in render({**VARIANTS["restore"], **values}))


def check_network_policy():
    objects = render(VARIANTS["complete"])
    closed = render({"networkPolicy": {"enabled": True, "clients": [], "metrics": []}})
    selector = objects["NetworkPolicy", "jackdaw"]["spec"]["podSelector"]
    for kind, name in [key for key in objects if key[0] in ["StatefulSet", "Deployment", "Job"]]:
        labels = pod(objects, kind, name)["metadata"]["labels"]
        ports, expected = open_ports(closed, labels), {8081, 9092} | (set() if "console" in name else {9093, 9094})
        check(
            f"the NetworkPolicy covers {name}, and lets it connect",
            selects(selector, labels) and ports == expected,
            ports,
        )
    check("it opens no internal port to clients", open_ports(objects, {}) == {8081, 9092, 9095, 9404})
    check("it opens no client port to other namespaces", open_ports(objects, {}, is_in_namespace=False) == {9095, 9404})
    check("it opens the console to its peers", 8080 in open_ports(objects, {"app": "ingress"}))
    check("empty lists of peers open no port", not open_ports(closed, {}))


def check_default_network_policy():
    objects = render({**VARIANTS["complete"], "networkPolicy": {}})
    selector = objects["NetworkPolicy", "jackdaw"]["spec"]["podSelector"]
    ports = set(range(1, 65536))
    for kind, name in [key for key in objects if key[0] in ["StatefulSet", "Deployment", "Job"]]:
        labels = pod(objects, kind, name)["metadata"]["labels"]
        is_node = kind == "StatefulSet"
        check(f"the default policy covers {name} only if it is a node", selects(selector, labels) == is_node)
        check(f"it lets {name} connect", "console" in name or open_ports(objects, labels) == ports)
    for is_in_namespace in [True, False]:
        closed = ports - open_ports(objects, {}, is_in_namespace)
        place = "this namespace" if is_in_namespace else "other namespaces"
        check(f"it closes only the internal ports to {place}", closed == {9093, 9094}, sorted(closed)[:10])
    check("it can be disabled", ("NetworkPolicy", "jackdaw") not in render({"networkPolicy": {"enabled": False}}))


def check_scope():
    def unscoped(*arguments, **values):
        objects = yaml.safe_load_all(succeeded(helm("template", "jackdaw", CHART, *arguments, values=values)))
        return [item["kind"] for item in objects if item and "namespace" not in item["metadata"]]

    check(
        "only the scale-down warning needs more than a namespace", unscoped() and not unscoped(scaleDownWarning=False)
    )
    check("Kubernetes 1.29 gets no admission policy", not unscoped("--kube-version", "1.29.0"))


def check_manual():
    blocks = re.findall(r"```yaml\n(.*?)```", (REPOSITORY / "docs/kubernetes.md").read_text(), re.DOTALL)
    objects = render(yaml.safe_load("".join(blocks)))
    expected = {("Service", "jackdaw-2-external"), ("Deployment", "jackdaw-console"), ("PodMonitor", "jackdaw")}
    check("the manual's values render together", expected <= objects.keys(), list(objects))


def check_rejections():
    for name, values, phrase in REJECTED:
        check_rejected(f"{name} is rejected", helm("template", "jackdaw", CHART, values=values), phrase)
    check_rejected("a long release name is rejected", helm("template", "k" * 34, CHART, values={}), "41 characters")


check_metadata()
check_default()
check_complete()
check_restore()
check_apply()
check_network_policy()
check_default_network_policy()
check_scope()
check_manual()
check_rejections()
sys.exit(bool(failures))
