"""Runs Helm on the chart, and reports checks."""

import json
import os
import subprocess
from pathlib import Path

import yaml

REPOSITORY = Path(__file__).resolve().parents[2]
CHART = Path(os.environ.get("JACKDAW_CHART", REPOSITORY / "packaging/helm/jackdaw"))
REQUIRED = {"image": {"repository": "jackdaw"}, "auth": {"allowUnauthenticated": True}}
SECURED = {"tls": {"secretName": "tls"}, "auth": {"secretName": "users"}}
REGISTRY = {"schemaRegistry": {"enabled": True}}
NODE_PORTS = {"enabled": True, "type": "NodePort", "bootstrap": {"enabled": True}}
MONITORED = {"monitoring": {"podMonitor": True, "alerts": True, "dashboard": True, "labels": {"release": "metrics"}}}
TOPIC = "{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: notes}, spec: {partitions: 2}}"

VARIANTS = {
    "default": {},
    "single": {"brokers": {"replicas": 1}, "controllers": {"replicas": 1}},
    "dedicated": {"controllers": {"dedicated": True}, "console": {"enabled": True, "tokenSecretName": "token"}},
    "node ports": {"external": NODE_PORTS, **SECURED},
    "restore": {
        "controllers": {"dedicated": True},
        "config": {"remote.log.storage.url": "file:///bucket"},
        "restore": {"enabled": True, "args": ["--checkpoint=0-7"]},
        **SECURED,
    },
    "complete": {
        **SECURED,
        **MONITORED,
        **REGISTRY,
        "networkPolicy": {"enabled": True, "console": [{"podSelector": {"matchLabels": {"app": "ingress"}}}]},
        "image": {"repository": "jackdaw", "tag": "1.0", "pullSecrets": ["registry"]},
        "brokers": {
            "replicas": 5,
            "storage": {"size": "1Ti", "className": "fast"},
            "nodeSelector": {"pool": "kafka"},
            "tolerations": [{"key": "kafka", "operator": "Exists"}],
        },
        "controllers": {"dedicated": True, "replicas": 5},
        "external": {
            "enabled": True,
            "host": "kafka-{id}.example.com",
            "annotations": {"example.com/hostname": "kafka-{id}.example.com"},
            "loadBalancerSourceRanges": ["192.0.2.0/24"],
            "bootstrap": {"enabled": True},
            "tlsSecretName": "external-tls",
        },
        "console": {"enabled": True, "readOnly": True, "allowHosts": ["console.example.com"]},
        "apply": {"documents": TOPIC, "secretName": "files", "args": ["--update-passwords"]},
        "spread": {"zones": "DoNotSchedule"},
        "serviceAccountName": "kafka",
        "priorityClassName": "high",
        "podLabels": {"team": "data", "app.kubernetes.io/component": "other"},
        "podAnnotations": {"note": 'two "lines"\nof text'},
        "extraEnv": [{"name": "JACKDAW_LOG", "value": "debug"}],
        "extraVolumes": [{"name": "extra", "secret": {"secretName": "extra"}}],
        "extraVolumeMounts": [{"name": "extra", "mountPath": "/etc/extra"}],
    },
}

failures = []


def check(name, passed, details=""):
    if not passed:
        failures.append(name)
    print(f"ok kubernetes {name}" if passed else f"FAIL kubernetes {name}: {details}")


def check_rejected(name, result, *phrases):
    """Checks that a command failed, and that its output has all `phrases`."""
    output = result.stdout + result.stderr
    check(name, result.returncode != 0 and all(phrase in output for phrase in phrases), output)


def helm(*arguments, values=None):
    command = ["helm", *map(str, arguments)]
    if values is not None:
        command += ["--values", "-"]
    stdin = json.dumps({**REQUIRED, **(values or {})})
    return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=600)  # noqa: PLW1510


def succeeded(result):
    """The standard output of a command that must succeed."""
    if result.returncode != 0:
        raise RuntimeError(f"{result.args[-8:]} exited with {result.returncode}:\n{result.stdout}{result.stderr}")
    return result.stdout


def render(values, namespace="kafka"):
    """The objects of the release `jackdaw`, by kind and name."""
    text = succeeded(helm("template", "jackdaw", CHART, "--namespace", namespace, values=values))
    objects = filter(None, yaml.load_all(text, yaml.CSafeLoader))
    return {(item["kind"], item["metadata"]["name"]): item for item in objects}
