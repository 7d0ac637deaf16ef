"""Replaces the kubelets, the container runtime, the volume driver, the cluster's DNS and its node ports.

A pod is a process with its own network and PID namespaces and a new address. It runs as the user of its security context,
in a read-only root directory with bash, BusyBox and the binary under test. Resource limits, capabilities and seccomp are
not applied.
"""

import base64
import contextlib
import http.client
import http.server
import itertools
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import threading
import time
from pathlib import Path

from chart import REPOSITORY
from control_plane import background, collection, run

NODES = {"node-a": "192.0.2.1", "node-b": "192.0.2.2", "node-c": "192.0.2.3"}
KUBELET_PORT = 10250


def expand(text, variables):
    """Kubernetes' expansion of $(NAME) and $$."""
    return re.sub(r"\$\$|\$\(([^)]*)\)", lambda it: "$" if it[0] == "$$" else variables.get(it[1], it[0]), text)


def http_get(address, port, path, timeout=10):
    """The status and the body; the status is 0 without a response."""
    try:
        with contextlib.closing(http.client.HTTPConnection(address, port, timeout=timeout)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()
    except (OSError, http.client.HTTPException) as error:
        return 0, str(error)


def bind(source, target, read_only):
    target.mkdir(parents=True, exist_ok=True)
    run("mount", "--rbind", source, target)
    if read_only:
        run("mount", "-o", "remount,bind,ro", target)


def terminate(container):
    for child in Path(f"/proc/{container.pid}/task/{container.pid}/children").read_text().split():
        os.kill(int(child), signal.SIGTERM)


def replace_file(path, content):
    temporary = path.with_name(f".{path.name}.new")
    temporary.write_bytes(content)
    temporary.replace(path)


class Image:
    """The root directory of all containers, with the variables of the Containerfile."""

    def __init__(self, root, dns):
        self.root = root
        for name in ["usr/bin", "etc", "proc", "dev"]:
            (root / name).mkdir(parents=True)
        (root / "bin").symlink_to("usr/bin")
        for name in subprocess.check_output(["busybox", "--list"], text=True).split():
            if name != "busybox":
                (root / "usr/bin" / name).symlink_to("busybox")
        programs = {name: shutil.which(name) for name in ["bash", "busybox"]}
        for name, source in {**programs, "jackdaw": os.environ["JACKDAW_BIN"]}.items():
            shutil.copy(source, root / "usr/bin" / name)
            libraries = subprocess.run(["ldd", source], capture_output=True, text=True).stdout  # noqa: PLW1510
            for library in re.findall(r"/\S+", libraries):
                copy = root / library.lstrip("/")
                copy.parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(library, copy)
        for device in ["dev/null", "dev/random", "dev/urandom"]:
            (root / device).touch()
            run("mount", "--bind", f"/{device}", root / device)
        (root / "dev/fd").symlink_to("/proc/self/fd")
        bind(dns, root / "dns", read_only=True)
        (root / "etc/hosts").symlink_to("/dns/hosts")
        (root / "etc/host.conf").write_text("multi on\n")
        containerfile = (REPOSITORY / "packaging/Containerfile").read_text()
        self.variables = {"PATH": "/usr/bin", **dict(re.findall(r"(JACKDAW_IMAGE_\w+)=(\S+)", containerfile))}


class Pod:
    def __init__(self, nodes, manifest, number):
        self.nodes, self.api, self.manifest = nodes, nodes.api, manifest
        self.name, self.namespace = manifest["metadata"]["name"], manifest["metadata"]["namespace"]
        self.path = f"{collection('v1', 'Pod', self.namespace)}/{self.name}"
        self.spec = manifest["spec"]
        (self.container,) = self.spec["containers"]
        self.address, self.network = f"192.0.2.{number}", f"pod{number}"
        self.directory = nodes.directory / f"{self.namespace}.{self.name}.{number}"
        self.directory.mkdir()
        self.root, self.log = self.directory / "root", self.directory / "pod.log"
        self.log.touch()
        self.deleted = threading.Event()
        self.is_ready, self.init_failures = False, 0
        self.exit_codes, self.stop_hook = [], None

    def run(self):
        self.connect()
        self.mount()
        self.nodes.before_start(self)
        self.variables = self.environment()
        for container in self.spec.get("initContainers", []):
            self.run_init_container(container)
        while not self.deleted.is_set():
            self.run_container()
            if self.spec["restartPolicy"] == "Never":
                self.report("Failed" if self.exit_codes[-1] else "Succeeded")
                self.deleted.wait()
            self.deleted.wait(3)
        run("ip", "link", "delete", self.network)
        precondition = {"uid": self.manifest["metadata"]["uid"]}
        self.api.send("DELETE", self.path, {"gracePeriodSeconds": 0, "preconditions": precondition}).read()

    def connect(self):
        run("ip", "netns", "add", self.network)
        run("ip", "link", "add", self.network, "type", "veth", "peer", "eth0", "netns", self.network)
        run("ip", "link", "set", self.network, "master", "pods", "up")
        self.ip("address", "add", f"{self.address}/24", "dev", "eth0")
        self.ip("link", "set", "eth0", "up")
        self.ip("link", "set", "lo", "up")

    def ip(self, *arguments):
        run("ip", "-netns", self.network, *arguments)

    def mount(self):
        mounts = {mount["name"]: mount["mountPath"].lstrip("/") for mount in self.container["volumeMounts"]}
        for path in mounts.values():
            (self.nodes.image.root / path).mkdir(parents=True, exist_ok=True)
        bind(self.nodes.image.root, self.root, self.container["securityContext"]["readOnlyRootFilesystem"])
        for volume in self.spec["volumes"]:
            source = self.directory / volume["name"]
            if claim := volume.get("persistentVolumeClaim"):
                source = self.nodes.directory / f"{self.namespace}.{claim['claimName']}"
                (source / "lost+found").mkdir(mode=0o700, parents=True, exist_ok=True)
            source.mkdir(exist_ok=True)
            os.chown(source, 0, self.spec["securityContext"]["fsGroup"])
            source.chmod(0o2775)
            bind(source, self.root / mounts[volume["name"]], read_only="secret" in volume or "configMap" in volume)
        self.update_files()

    def update_files(self):
        """Writes the current contents of the mounted Secrets and ConfigMaps."""
        for volume in self.spec["volumes"]:
            if source := volume.get("secret"):
                data = self.data("Secret", source["secretName"], source.get("optional"))
            elif source := volume.get("configMap"):
                data = self.data("ConfigMap", source["name"], source.get("optional"))
            else:
                continue
            for item in source.get("items", [{"key": key, "path": key} for key in data]) if data else []:
                replace_file(self.directory / volume["name"] / item["path"], data[item["key"]].encode())

    def data(self, kind, name, optional=False):
        found = self.api.get(f"{collection('v1', kind, self.namespace)}/{name}")
        if not found and not optional:
            raise LookupError(f"{self.name} needs the {kind} {name}")
        data = found["data"] if found else {}
        return {key: base64.b64decode(value).decode() for key, value in data.items()} if kind == "Secret" else data

    def environment(self):
        fields = {"metadata.name": self.name, "status.hostIP": NODES[self.spec["nodeName"]]}
        variables = {}
        for source in self.container.get("envFrom", []):
            data = self.data("ConfigMap", source["configMapRef"]["name"], source["configMapRef"].get("optional"))
            variables.update({source["prefix"] + key: value for key, value in data.items()})
        for variable in self.container.get("env", []):
            source = variable.get("valueFrom", {})
            if secret := source.get("secretKeyRef"):
                value = self.data("Secret", secret["name"])[secret["key"]]
            elif source:
                path = source["fieldRef"]["fieldPath"]
                label = re.fullmatch(r"metadata.labels\['(.*)'\]", path)
                value = self.manifest["metadata"]["labels"].get(label[1], "") if label else fields[path]
            else:
                value = expand(variable.get("value", ""), variables)
            variables[variable["name"]] = value
        return variables

    def inside(self, command):
        """The arguments of `subprocess.Popen` that run a command in the container."""
        context = self.spec["securityContext"]
        enter = [shutil.which("nsenter"), f"--net=/run/netns/{self.network}", shutil.which("unshare")]
        enter += ["--pid", "--fork", "--mount-proc", f"--root={self.root}"]
        enter += [f"--setuid={context['runAsUser']}", f"--setgid={context['runAsGroup']}"]
        return {"args": [*enter, *command], "env": {**self.nodes.image.variables, **self.variables}, "text": True}

    def exec(self, *command, stdin=""):
        return subprocess.run(**self.inside(command), input=stdin, capture_output=True, timeout=300)  # noqa: PLW1510

    def spawn(self, container):
        words = container["command"] + container.get("args", [])
        with open(self.log, "a") as log:
            command = self.inside([expand(word, self.variables) for word in words])
            return subprocess.Popen(**command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def run_init_container(self, container):
        """Repeats it until it succeeds. It gets the variables and mounts of the main container, as in the chart."""
        while not self.deleted.is_set():
            process = self.spawn(container)
            while process.poll() is None:
                if self.deleted.wait(0.2):
                    terminate(process)
                    break
            if process.wait(self.spec["terminationGracePeriodSeconds"]) == 0:
                return
            self.init_failures += 1
            self.deleted.wait(3)

    def run_container(self):
        process = self.spawn(self.container)
        # Only this report publishes the pod's DNS name, so the process starts before its own name resolves.
        self.report("Running")
        probes = [name for name in ["readinessProbe", "livenessProbe"] if name in self.container]
        due = {name: time.monotonic() + self.container[name].get("initialDelaySeconds", 0) for name in probes}
        failed = dict.fromkeys(probes, 0)
        while process.poll() is None and not self.deleted.wait(0.2):
            for name in [name for name in probes if due[name] <= time.monotonic()]:
                probe = self.container[name]
                due[name] = time.monotonic() + probe["periodSeconds"]
                failed[name] = 0 if self.passes(probe) else failed[name] + 1
                has_failed = failed[name] >= probe["failureThreshold"]
                if name == "readinessProbe":
                    self.set_ready(failed[name] == 0 or (self.is_ready and not has_failed))
                elif has_failed:
                    raise RuntimeError(f"the liveness probe of {self.name} has failed")
        if process.poll() is None:
            if hook := self.container.get("lifecycle", {}).get("preStop"):
                self.stop_hook = self.exec(*hook["exec"]["command"])
            self.nodes.before_stop(self)
            self.set_ready(False)
            terminate(process)
        self.exit_codes.append(process.wait(self.spec["terminationGracePeriodSeconds"]))
        self.set_ready(False)

    def passes(self, probe):
        ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        request = probe["httpGet"]
        return 200 <= http_get(self.address, ports[request["port"]], request["path"], probe["timeoutSeconds"])[0] < 400

    def set_ready(self, is_ready):
        if is_ready != self.is_ready:
            self.is_ready = is_ready
            self.report("Running")

    def report(self, phase):
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        ready = {"type": "Ready", "status": str(self.is_ready), "lastTransitionTime": now}
        status = {"phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}], "conditions": [ready]}
        self.api.request("PATCH", f"{self.path}/status", {"status": status})


class Nodes:
    """Three nodes in three zones. A test may replace `before_start` and `before_stop`, which get a Pod."""

    def __init__(self, api, directory):
        self.api, self.directory = api, directory
        self.before_start = self.before_stop = lambda pod: None
        self.pods, self.slices, self.node_ports = {}, {}, {}
        self.numbers = itertools.count(10)
        (directory / "dns").mkdir(parents=True)
        self.hosts = directory / "dns/hosts"
        self.image = Image(directory / "image", directory / "dns")
        run("mount", "-t", "tmpfs", "tmpfs", "/run")
        run("ip", "link", "add", "pods", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        for name, address in NODES.items():
            run("ip", "address", "add", f"{address}/24", "dev", "pods")
            self.register(name, address)
        for number in range(45):
            storage = {"capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"]}
            api.create(
                "PersistentVolume", {"name": f"disk-{number}"}, spec={**storage, "hostPath": {"path": "/unused"}}
            )
        self.serve_logs()
        api.watch(collection("v1", "Pod"), self.on_pod)
        api.watch(collection("v1", "Service"), self.on_service)
        api.watch(collection("discovery.k8s.io/v1", "EndpointSlice"), self.on_slice)

    def register(self, name, address):
        labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": name.replace("node", "zone")}
        resources = {"cpu": "64", "memory": "256Gi", "pods": "100"}
        status = {
            "capacity": resources,
            "allocatable": resources,
            "addresses": [{"type": "InternalIP", "address": address}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": KUBELET_PORT}},
        }
        self.api.create("Node", {"name": name, "labels": labels}, status=status)

    def pod(self, namespace, prefix):
        """The newest pod whose name begins with `prefix`."""
        matching = [
            pod for pod in list(self.pods.values()) if pod.namespace == namespace and pod.name.startswith(prefix)
        ]
        return matching[-1] if matching else None

    def on_pod(self, is_deleted, manifest):
        uid = manifest["metadata"]["uid"]
        if uid not in self.pods and "nodeName" in manifest["spec"]:
            self.pods[uid] = Pod(self, manifest, next(self.numbers))
            background(self.pods[uid].run)
        if uid in self.pods and (is_deleted or "deletionTimestamp" in manifest["metadata"]):
            self.pods[uid].deleted.set()

    def endpoints(self):
        """The namespace, Service, endpoint and ports of each endpoint that DNS and kube-proxy would use."""
        for item in list(self.slices.values()):
            service = item["metadata"]["labels"]["kubernetes.io/service-name"]
            for endpoint in item.get("endpoints") or []:
                if endpoint["conditions"]["ready"]:
                    yield item["metadata"]["namespace"], service, endpoint, item["ports"]

    def on_slice(self, is_deleted, item):
        self.slices[item["metadata"]["uid"]] = {**item, "endpoints": []} if is_deleted else item
        lines = ["127.0.0.1 localhost"]
        for namespace, service, endpoint, _ in self.endpoints():
            domain = f"{service}.{namespace}.svc.cluster.local"
            own = f"{endpoint['hostname']}.{domain}" if "hostname" in endpoint else ""
            lines.append(f"{endpoint['addresses'][0]} {own} {domain}")
        replace_file(self.hosts, "\n".join([*lines, ""]).encode())

    def on_service(self, is_deleted, service):
        port = service["spec"]["ports"][0].get("nodePort")
        if port and port not in self.node_ports:
            self.node_ports[port] = socket.create_server(("", port))
            background(
                self.forward, self.node_ports[port], service["metadata"]["namespace"], service["metadata"]["name"]
            )

    def forward(self, listener, *service):
        def copy(source, target):
            with contextlib.suppress(OSError):
                while data := source.recv(65536):
                    target.sendall(data)
            with contextlib.suppress(OSError):
                target.shutdown(socket.SHUT_RDWR)

        while True:
            client, _ = listener.accept()
            targets = [(it[2]["addresses"][0], it[3][0]["port"]) for it in self.endpoints() if it[:2] == service]
            try:
                server = socket.create_connection(targets[0])
            except IndexError, OSError:
                client.close()
                continue
            background(copy, client, server)
            background(copy, server, client)

    def serve_logs(self):
        """Serves the one path of a kubelet through which Helm shows the output of a failed hook."""
        nodes = self

        class Logs(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                _, _, namespace, name, _ = self.path.split("/")
                body = nodes.pod(namespace, name).log.read_bytes()
                self.send_response_only(200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.api.directory / "server.crt", self.api.directory / "server.key")
        server = http.server.HTTPServer(("", KUBELET_PORT), Logs)
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        background(server.serve_forever)
