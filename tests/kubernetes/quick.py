"""Checks what the chart renders, without a cluster."""

import json
import re
import sys

import yaml
from chart import CHART, REPOSITORY, VARIANTS, check, check_rejected, failures, helm, render, succeeded

REJECTED = [
    ("a missing image", {"image": {}}, "Set image.repository"),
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
]


def pod(objects, kind="StatefulSet", name="jackdaw"):
    return objects[kind, name]["spec"]["template"]


def check_metadata():
    result = helm("lint", "--strict", CHART, values=VARIANTS["complete"])
    check("helm lint passes", result.returncode == 0, result.stdout + result.stderr)
    version = re.search(r'^version = "(.*)"', (REPOSITORY / "Cargo.toml").read_text(), re.MULTILINE)[1]
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    check("the chart has the product's version", chart["appVersion"] == version, chart)


def check_default():
    default = render({})
    larger = render({"brokers": {"replicas": 12}})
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
    check("unready nodes stay in all their Services", len(published) == len(services) == 7, published)
    annotations = services["jackdaw-4-external"]["metadata"]["annotations"]
    check("annotations have the broker's id", annotations == {"example.com/hostname": "kafka-4.example.com"})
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
        labels, selector = template["metadata"]["labels"], monitor["spec"]["selector"]
        is_selected = selector["matchLabels"].items() <= labels.items()
        is_selected &= all(labels[term["key"]] in term["values"] for term in selector["matchExpressions"])
        has_port = {"name": port, "containerPort": 9404} in template["spec"]["containers"][0]["ports"]
        check(f"the PodMonitor scrapes {name}", is_selected and has_port, monitor)
    check("Prometheus can select both", all(it["metadata"]["labels"]["release"] == "metrics" for it in [rule, monitor]))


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
check_scope()
check_manual()
check_rejections()
sys.exit(bool(failures))
