"""The image and the compose files on a real Docker Engine, with cgroups 2. Compose runs on this machine, through the engine's socket."""

import base64
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

from clients import Client, Load, console_page
from guest import PACKAGES, REPOSITORY, check, main, wait_for

OWN, OTHERS = REPOSITORY / "packaging/compose", REPOSITORY / "tests/hosts/compose"
# Unlike those of the compose files, this port is published on all of the guest's addresses.
LARGE_PORT = 19092
local = Client("-b", "localhost:9092")


def compose(file, *arguments):
    result = subprocess.run(["docker-compose", "--file", file, *arguments], capture_output=True, text=True)  # noqa: PLW1510
    if result.returncode != 0:
        raise RuntimeError(f"compose {arguments} of {file.name} exited with {result.returncode}:\n{result.stderr}")


def recreate(file):
    compose(file, "down")
    compose(file, "up", "--wait")


def engine(guest):
    guest.run("systemctl start docker")
    guest.feed("docker load", PACKAGES / "image.tar")
    os.environ["DOCKER_HOST"] = f"unix://{guest.directory}/docker"
    guest.forward(f"{guest.directory}/docker:/run/docker.sock")
    for port in [9092, 9093, 9094, 8081, 9080]:
        guest.forward(f"{port}:127.0.0.1:{port}")


def single(guest):
    file, registry = OWN / "single.yaml", "--schema-registry=http://localhost:8081"
    compose(file, "up", "--wait")
    Client().run("schema", "register", "typed-value", "-", registry, stdin='"int"')
    local.run("produce", "typed", "--value-schema=typed-value", registry, stdin="7\n")
    page = console_page("http://localhost:9080", "schemas", token="local-development")
    check("single.yaml serves the registry and the console", "typed-value" in page, page)
    recreate(file)
    read = local.run("consume", "typed", "--exit", "--decode=value", registry)
    check("its volume outlasts the container", read == "7\n", repr(read))
    compose(file, "down")


def cluster(guest):
    file = OWN / "cluster.yaml"
    client = Client("-b", "localhost:9092,localhost:9093,localhost:9094")
    compose(file, "up", "--wait")
    check("cluster.yaml has three replicas", "factor 3" in client.run("topic", "create", "orders", "--partitions=6"))
    load = Load(client, "orders", 20)
    compose(file, "kill", "jackdaw-1")
    client.produce("meanwhile", range(10))
    compose(file, "up", "--wait")
    load.stop()
    recreate(file)
    load.check_records("it keeps each record through a kill and new containers")
    client.wait_until_healthy()
    compose(file, "down")


def other_images(guest):
    properties = guest.directory / "shop.properties"
    module = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="shop" password="shop-secret";'
    properties.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={module}\n")
    clients = {
        "confluent": Client("-b", "localhost:9092", "--command-config", properties),
        "bitnami": Client("-b", "localhost:9094"),
    }
    for name, client in clients.items():
        file = OTHERS / f"{name}.yaml"
        compose(file, "up", "--wait")
        client.produce("orders", range(100))
        recreate(file)
        client.check_records(f"{file.name} runs, and its volume outlasts the container", "orders", 100)
        compose(file, "down")


def memory_limit(guest):
    settings = f"-e KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:{LARGE_PORT} -e KAFKA_MESSAGE_MAX_BYTES=30000000"
    guest.run(f"docker run -d --name small --memory 256m --memory-swap 256m -p {LARGE_PORT}:9092 {settings} jackdaw")
    client = Client("-b", f"127.0.0.1:{LARGE_PORT}")
    wait_for("the broker", lambda: client.attempt("topic", "create", "files", "--partitions=6").returncode == 0)
    check("a node reads the limit of cgroup 2", "With 256 MiB of memory" in guest.run("docker logs small 2>&1"))
    record = base64.b64encode(os.urandom(21_000_000)).decode() + "\n"

    def produce(number):
        return client.attempt("produce", "files", f"--partition={number % 6}", "--timeout=600", stdin=record)

    with ThreadPoolExecutor(12) as pool:
        errors = [result.stderr for result in pool.map(produce, range(12)) if result.returncode != 0]
    state = guest.run("docker inspect --format '{{.State.Running}} {{.State.OOMKilled}}' small").split()
    check("twelve records of 28 MB at once stay within that limit", not errors and state == ["true", "false"], errors)
    guest.run("docker stop --time 300 small")
    check("the node exits with 0 on SIGTERM", guest.run("docker inspect --format '{{.State.ExitCode}}' small") == "0\n")


main(
    engine,
    [single, cluster, other_images, memory_limit],
    diagnosis="for it in $(docker ps -aq); do docker logs --tail 25 $it 2>&1; done",
    ports=[LARGE_PORT],
)
