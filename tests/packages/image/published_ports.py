"""Uses the compose files and `dev` from outside their containers. $COMPOSE is the program that parses the files."""

import contextlib
import json
import os
import re
import subprocess
import urllib.request
from pathlib import Path

from engine import PATIENCE, wait_for
from network import Network

REPOSITORY = Path(__file__).resolve().parents[3]


def on_host(image, arguments, text=""):
    command = [image.root / "usr/bin/jackdaw", *arguments.split()]
    env = {"JACKDAW_BOOTSTRAP_SERVER": "localhost:9092", "SCHEMA_REGISTRY_URL": "http://localhost:8081"}
    return subprocess.check_output(command, input=text, env=env, text=True, timeout=PATIENCE)


@contextlib.contextmanager
def compose_up(image, file, volumes):
    """Yields the containers when they are healthy. `volumes` keeps the named volumes for the next call."""
    command = [os.environ["COMPOSE"], "--file", REPOSITORY / "packaging/compose" / file, "config", "--format=json"]
    services = json.loads(subprocess.check_output(command))["services"]
    assert [it["build"]["context"] for it in services.values() if "build" in it] == [str(REPOSITORY)]
    with Network(services) as network:
        containers = []
        for name, service in services.items():
            for port in service["ports"]:
                assert port["host_ip"] == "127.0.0.1"
                network.publish(name, int(port["published"]), port["target"])
            mounts = {
                it["target"]: volumes.setdefault(it["source"], image.volume(it["target"], it["source"]))
                for it in service["volumes"]
            }
            containers.append(
                network.run(name, image, env=service["environment"], command=service["command"], volumes=mounts)
            )
        for container, service in zip(containers, services.values()):
            wait_for("the health check", lambda: container.exec(*service["healthcheck"]["test"][1:]).returncode == 0)  # noqa: B023
        yield containers


def check_broker_registry_and_console(image, token):
    schema = image.scratch / "order.avsc"
    schema.write_text('"int"')
    on_host(image, f"schema register orders-value {schema}")
    on_host(image, "produce orders --value-schema orders-value", "7\n")
    assert on_host(image, "consume orders --group billing --from-beginning --exit --decode value") == "7\n"
    origin = "http://localhost:9080"
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
    browser.open(urllib.request.Request(f"{origin}/sign-in", f"token={token}".encode(), {"Origin": origin})).read()
    for page in ["topics", "schemas"]:
        assert b"orders" in browser.open(f"{origin}/{page}").read()


def single_node(image):
    volumes = {}
    with compose_up(image, "single.yaml", volumes) as (node,):
        check_broker_registry_and_console(image, "local-development")
        node.stop()
    with compose_up(image, "single.yaml", volumes) as (node,):
        read = node.shell("jackdaw consume orders -b jackdaw:19092 --from-beginning --exit --decode value")
        assert read == "7\n", f"a new container on the volume has {read!r}"


def three_nodes(image):
    with compose_up(image, "cluster.yaml", {}) as nodes:
        assert "replication factor 3" in on_host(image, "topic create orders --partitions 3")
        on_host(image, "produce orders", "1\n")
        assert nodes[2].shell("jackdaw consume orders --group inside --from-beginning --exit") == "1\n"
        nodes[0].stop()
        on_host(image, "produce orders -b localhost:9093", "2\n")
        read = on_host(image, "consume orders -b localhost:9094 --from-beginning --exit")
        assert sorted(read.split()) == ["1", "2"], f"two of three nodes have {read!r}"


def dev(image):
    with Network(["dev"]) as network:
        for port in [9092, 9080, 8081]:
            network.publish("dev", port, port)
        container = network.run("dev", image, command=["dev"])
        container.wait_for_log("ready:")
        check_broker_registry_and_console(image, re.search(r"console token: (\S+)", container.log())[1])
        container.stop()
