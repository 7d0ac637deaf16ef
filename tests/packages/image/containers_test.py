"""Runs the images as Testcontainers, compose files and init containers do: containers_test.py CONTEXT BARE_CONTEXT. Needs root."""

import contextlib
import os
import signal
import socket
import subprocess
import sys
import tempfile
import traceback
from functools import partial
from pathlib import Path

import published_ports
from engine import Container, Image, wait_for
from modules import CLUSTER_ID, MODULES, node_with_sasl

STARTED = "Kafka Server started"
APACHE = {
    "KAFKA_NODE_ID": "1",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093",
}


def bitnami(node, roles, listeners, **more):
    return {
        "KAFKA_CFG_NODE_ID": str(node),
        "KAFKA_CFG_PROCESS_ROLES": roles,
        "KAFKA_CFG_LISTENERS": listeners,
        "KAFKA_CFG_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
        "KAFKA_KRAFT_CLUSTER_ID": CLUSTER_ID,
        **more,
    }


def passes_a_record(container, address, options=""):
    container.shell(f"kafka-console-producer --bootstrap-server {address} --topic orders {options}", text="first\n")
    consume = f"kafka-console-consumer --bootstrap-server {address} --topic orders --group readers --from-beginning --max-messages 1"
    assert container.shell(f"{consume} {options}") == "first\n"


def is_listening(container, port):
    """Node's module checks from outside, and then with each of three commands inside."""
    with socket.socket() as probe:
        if probe.connect_ex(("127.0.0.1", port)):
            return False
    container.shell(f"cat /proc/net/tcp* | awk '{{print $2}}' | grep -i :0*{port:x} && nc -vz -w 1 localhost {port}")
    return container.exec("/bin/bash", "-c", f"</dev/tcp/localhost/{port}").returncode == 0


@contextlib.contextmanager
def started_by(image, module, files=None):
    wait = ["sh", "-c", f"while [ ! -f {module.path} ]; do sleep 0.1; done; {module.interpreter} {module.path}"]
    entrypoint, command = (wait[:1], wait[1:]) if module.replaces_entrypoint else (None, wait)
    with Container(image, module.env, command, entrypoint, files=files) as container:
        container.copy(
            module.path, "\n".join(["#!/bin/bash", *module.script]).format(host=container.hostname), module.mode
        )
        container.wait_for_log(module.waits_for_log)
        for port in module.waits_for_ports:
            wait_for(f"port {port}", partial(is_listening, container, port))
        yield container


def serves_the_module(image, module):
    with started_by(image, module) as container:
        passes_a_record(container, f"localhost:{module.port}")
        assert " ERROR " not in container.log()


def test_the_node_module_gets_its_scram_user_and_keystore(image):
    directory = Path(tempfile.mkdtemp(dir=image.scratch))
    create = (
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert -subj /CN=localhost "
        "-addext subjectAltName=DNS:localhost -addext basicConstraints=CA:FALSE && "
        "openssl pkcs12 -export -inkey key -in cert -out store -passout pass:hunter2"
    )
    subprocess.run(create, shell=True, cwd=directory, check=True, capture_output=True)
    client = (
        "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\nssl.truststore.type=PEM\nssl.truststore.location=/cert\n"
        'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="app" password="hunter2";\n'
    )
    store, cert = ((directory / name).read_bytes() for name in ("store", "cert"))
    files = {"/etc/kafka/secrets/server.keystore.pfx": store, "/cert": cert, "/client": client}
    with started_by(image, node_with_sasl("hunter2"), files) as container:
        passes_a_record(container, "localhost:9096", "--command-config /client")


def test_usual_health_checks_pass_once_the_broker_serves(image):
    checks = [
        "nc -z localhost 9092",
        "bash -c 'echo > /dev/tcp/localhost/9092'",
        "netstat -ltn | grep -q :9092",
        "timeout 10 /opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092",
        "cub kafka-ready -b localhost:9092 1 0",
        "wget -qT 30 -O /dev/null http://localhost:9404/readyz",
        "wget --no-verbose --tries=1 --timeout=30 --spider http://localhost:9404/readyz",
        "http_proxy=http://127.0.0.1:1 wget -qO- http://127.0.0.1:9404/readyz",
    ]
    with Container(image, command=["sleep", "infinity"]) as idle:
        assert [check for check in checks if idle.exec("sh", "-c", check).returncode == 0] == []
    with Container(image, {"KAFKA_METRICS_LISTENER": "127.0.0.1:9404"}) as container:
        container.wait_for_log(STARTED)
        for check in checks:
            container.shell(check)
        assert container.exec("ub", "kafka-ready", "2", "0", "-b", "localhost:9092").returncode == 1
        container.shell("grep -q 'BEGIN CERTIFICATE' /etc/ssl/certs/ca-certificates.crt && test $(whoami) = jackdaw")
        container.stop()


def test_the_entry_point_runs_commands_of_jackdaw_and_other_programs(image):
    for command, code, expected in [
        (["--version"], 0, "jackdaw "),
        (["top", "--help"], 0, "Usage: jackdaw top"),
        (["bash", "-c", "echo $((6 * 7))"], 0, "42"),
        (["/opt/kafka/bin/kafka-topics.sh", "--help"], 0, "kafka-topics: "),
        (["serv"], 2, "unrecognized subcommand 'serv'"),
    ]:
        with Container(image, command=command) as container:
            assert container.exit_code() == code and expected in container.log()


def test_each_vendors_command_starts_the_broker_as_process_1(image):
    standalone = "[ -f /var/lib/jackdaw/meta.properties ] || kafka-storage.sh format --standalone -t $(kafka-storage.sh random-uuid) -c $0"
    for command in [
        ["/__cacert_entrypoint.sh", "/etc/kafka/docker/run"],
        ["/etc/confluent/docker/run", "KAFKA_NUM_PARTITIONS=2"],
        ["/opt/bitnami/scripts/kafka/entrypoint.sh", "/opt/bitnami/scripts/kafka/run.sh"],
        [
            "sh",
            "-ec",
            f"{standalone}; {standalone}; exec kafka-server-start.sh $0",
            "/opt/kafka/config/server.properties",
        ],
    ]:
        with Container(image, command=command) as container:
            container.wait_for_log(STARTED)
            container.stop()


def test_records_on_a_vendors_volume_outlive_the_container(image):
    for point in ["/tmp/kafka-logs", "/tmp/kraft-combined-logs", "/var/lib/kafka/data", "/bitnami/kafka"]:
        volumes = {point: image.volume(point, "named")}
        for offset in (1, 2):
            with Container(image, APACHE, volumes=volumes) as container:
                container.wait_for_log(STARTED)
                container.shell("jackdaw produce orders -b localhost:9092", text="record\n")
                offsets = container.shell("kafka-get-offsets --bootstrap-server localhost:9092 --topic orders")
                assert offsets == f"orders:0:{offset}\n", f"with a volume at {point}: {offsets}"
                assert "IS NOT USED" not in container.log()
                container.stop()


def test_an_unused_data_volume_fails_the_first_startup(image):
    volumes = {"/var/lib/kafka/data": image.volume("/var/lib/kafka/data", "named")}
    with Container(image, APACHE | {"KAFKA_LOG_DIRS": "/tmp/kraft-combined-logs"}, volumes=volumes) as container:
        assert container.exit_code() == 1
        assert "set KAFKA_LOG_DIRS=/var/lib/kafka/data" in container.log()


def test_bitnami_commands_name_the_nodes_of_one_cluster(image):
    hosts = [f"kafka-{node}" for node in range(3)]
    commands = {
        "KAFKA_NODE_ID_COMMAND": "hostname | cut -d - -f 2",
        "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND": "for n in 0 1 2; do echo $n@kafka-$n:919$n; done | paste -sd ,",
    }
    with contextlib.ExitStack() as stack:
        nodes = []
        for node, host in enumerate(hosts):
            env = bitnami("", "controller,broker", f"PLAINTEXT://:909{node},CONTROLLER://:919{node}", **commands)
            nodes.append(stack.enter_context(Container(image, env, hostname=host, hosts=hosts)))
        nodes[0].shell("cub kafka-ready -b kafka-0:9090 3 50")
        brokers = nodes[0].shell("kafka-broker-api-versions --bootstrap-server kafka-0:9090")
        assert all(f"kafka-{node}:909{node} (id: {node} " in brokers for node in range(3)), brokers
        for node in nodes:
            node.signal(signal.SIGTERM)
        assert [node.exit_code() for node in nodes] == [0, 0, 0]


def test_a_command_without_a_result_stops_the_startup(image):
    for command in ("cat /missing", "true"):
        with Container(
            image, bitnami(0, "controller,broker", "PLAINTEXT://:9092", KAFKA_INITIAL_CONTROLLERS_COMMAND=command)
        ) as container:
            assert (
                container.exit_code() == 1
                and "KAFKA_INITIAL_CONTROLLERS_COMMAND failed or printed nothing" in container.log()
            )


def test_a_bitnami_broker_with_a_dedicated_controller_serves_groups(image):
    voters = {"KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": "0@controller:9093"}
    controller = Container(image, bitnami(0, "controller", "CONTROLLER://:9093", **voters), hostname="controller")
    with (
        controller,
        Container(image, bitnami(1, "broker", "PLAINTEXT://:9092", **voters), hosts=["controller"]) as broker,
    ):
        broker.wait_for_log(STARTED)
        passes_a_record(broker, "localhost:9092")


def test_init_scripts_run_once_for_a_volume(image):
    volumes, files = (
        {"/bitnami": image.volume("/bitnami", "named")},
        {"/docker-entrypoint-initdb.d/a.sh": "echo initialized"},
    )
    for is_first in (True, False):
        with Container(image, volumes=volumes, files=files) as container:
            container.wait_for_log(STARTED)
            assert ("initialized" in container.log()) == is_first
            container.stop()


def test_a_start_script_that_hangs_ends_on_sigterm(image):
    hang = "echo hanging >&2; sleep infinity"
    for env, files in [({"KAFKA_NODE_ID_COMMAND": hang}, {}), ({}, {"/docker-entrypoint-initdb.d/a.sh": hang})]:
        with Container(image, env, files=files) as container:
            container.wait_for_log("hanging")
            container.signal(signal.SIGTERM)
            assert container.exit_code() == 143


def test_the_empty_file_of_a_vendor_stands_for_the_mounted_one(image):
    files = {"/mnt/shared/config/server.properties": "node.id=7\nlog.dirs=/tmp/configured\n"}
    start = (
        f"kafka-storage.sh format -t {CLUSTER_ID} -c /opt/kafka/config/server.properties && exec /etc/kafka/docker/run"
    )
    with Container(image, command=["sh", "-c", start], files=files) as container:
        container.wait_for_log(f"node 7 of cluster {CLUSTER_ID}, data in /tmp/configured")


def test_a_zookeeper_in_another_container_stops_the_startup(image):
    with Container(
        image, {"KAFKA_BROKER_ID": "1", "KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181"}, ["/etc/confluent/docker/run"]
    ) as container:
        assert container.exit_code() == 1 and "configures a ZooKeeper cluster" in container.log()


def test_commands_end_on_a_signal_as_process_1(image):
    for command, number in [
        (["kafka-topics", "--bootstrap-server", "localhost:9092", "--list"], signal.SIGTERM),
        (["kafka-configs", "--bootstrap-server", "localhost:9092", "--describe", "--broker", "1"], signal.SIGINT),
    ]:
        with Container(image, command=command) as container:
            container.wait_for_log("Retrying")
            container.signal(number)
            assert container.exit_code() == 128 + number


def test_a_consumer_leaves_its_group_on_sigterm_as_process_1(image):
    consume = [
        "kafka-console-consumer",
        "--bootstrap-server",
        "localhost:9092",
        "--topic",
        "orders",
        "--from-beginning",
        "--group",
        "g",
    ]
    with Container(image, {"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0"}) as broker:
        broker.wait_for_log(STARTED)
        broker.shell("jackdaw produce orders", text="first\n")
        with Container(image, command=consume) as consumer:
            consumer.wait_for_log("first")
            consumer.stop()
        assert broker.shell("jackdaw group export g") == "orders,0,1\n"


def test_the_labels_have_the_version_and_the_commit_of_the_binary(image):
    version, commit = (image.labels[f"org.opencontainers.image.{key}"] for key in ["version", "revision"])
    with Container(image, command=["--version"]) as container:
        assert container.exit_code() == 0
        assert container.log().strip() == f"jackdaw {version} ({commit})".removesuffix(" ()")


def bare_image_rejects_a_command_variable(bare):
    with Container(bare, {"KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND": "cat /voters"}) as container:
        assert container.exit_code() == 1 and "is a shell command" in container.log()
    assert not os.path.lexists(bare.root / "bin/sh")


def main():
    if sys.argv[1] != "--inside":
        os.execvp("unshare", ["unshare", "--net", "--mount", sys.executable, "-B", __file__, "--inside", *sys.argv[1:]])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run"], check=True)  # for the names of network namespaces
    with tempfile.TemporaryDirectory() as scratch:
        image, bare = (Image(Path(context).resolve(), scratch) for context in sys.argv[2:4])
        tests = {
            f"Testcontainers: {name}": partial(serves_the_module, image, module) for name, module in MODULES.items()
        }
        tests |= {
            name[5:].replace("_", " "): partial(test, image)
            for name, test in globals().items()
            if name.startswith("test_")
        }
        tests["the bare image rejects a command variable"] = partial(bare_image_rejects_a_command_variable, bare)
        tests |= {
            "the compose file of one node serves its three ports": partial(published_ports.single_node, image),
            "the compose file of three nodes serves without one": partial(published_ports.three_nodes, image),
            "dev is reachable through published ports": partial(published_ports.dev, image),
            "so is dev in the bare image": partial(published_ports.dev, bare),
        }
        failed = False
        for name, test in tests.items():
            try:
                test()
                print(f"ok {name}", flush=True)
            except Exception:
                failed = True
                print(f"FAIL {name}: {traceback.format_exc()}", flush=True)
    sys.exit(failed)


if __name__ == "__main__":
    main()
