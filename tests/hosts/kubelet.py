"""Makes the guest a Kubernetes node, with containerd, kube-proxy, CoreDNS and local volumes. The control plane runs on this machine."""

import base64
import hashlib
import json
import shutil
import subprocess
import tarfile

from control_plane import CONTROLLERS, PORT, ControlPlane
from guest import ADDRESS, HOST, PACKAGES, wait_for

# The API server connects to the node's name, and the guest has that port.
NODE, KUBELET_PORT = "localhost", 10250
VOLUMES = 9
SUBNET = "10.244.0"

SETUP = f"""
modprobe --all br_netfilter nf_conntrack overlay loop
sysctl -q net.ipv4.ip_forward=1
containerd config default | sed -e 's#sandbox_image = .*#sandbox_image = "localhost/pause:1"#' -e 's#/opt/cni/bin#/usr/lib/cni#' \
  -e 's#SystemdCgroup = false#SystemdCgroup = true#' >/etc/containerd/config.toml
systemctl start containerd
for number in $(seq {VOLUMES}); do
  truncate --size 1G /volume$number.img
  mkdir /volume$number
  if ((number % 2)); then mkfs.ext4 -q -m 0 /volume$number.img; else mkfs.xfs -q /volume$number.img; fi
  mount -o loop /volume$number.img /volume$number
done
systemd-run -q -u coredns ~/coredns -conf ~/Corefile
systemd-run -q -u kube-proxy ~/kube-proxy --kubeconfig ~/kubeconfig --hostname-override {NODE} --cluster-cidr {SUBNET}.0/24
systemd-run -q -u kubelet ~/kubelet --kubeconfig ~/kubeconfig --config ~/kubelet.json --hostname-override {NODE} \
  --node-ip {ADDRESS} --housekeeping-interval 60s
"""
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "cgroupDriver": "systemd",
    "clusterDNS": [ADDRESS],
    "clusterDomain": "cluster.local",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "runtimeRequestTimeout": "10m",
}
BRIDGE = {"type": "bridge", "bridge": "pods", "isDefaultGateway": True, "hairpinMode": True}
NETWORK = {
    "cniVersion": "1.0.0",
    "name": "pods",
    "plugins": [{**BRIDGE, "ipam": {"type": "host-local", "subnet": f"{SUBNET}.0/24"}}],
}
# The cache is that of kubeadm's clusters.
COREFILE = (
    f"cluster.local:53 {{\nbind {ADDRESS}\nkubernetes cluster.local {{\nkubeconfig HOME/kubeconfig test\nttl 30\n}}\n"
    "cache 30\n}\n"
)


def pause_image(directory):
    """The archive of the image that holds a pod's namespaces."""
    source = b"int pause(void); int main(void) { for (;;) pause(); }"
    subprocess.run(["cc", "-static", "-x", "c", "-o", directory / "pause", "-"], input=source, check=True)
    with tarfile.open(directory / "layer.tar", "w") as layer:
        layer.add(directory / "pause", "pause")
    digest = hashlib.sha256((directory / "layer.tar").read_bytes()).hexdigest()
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{digest}"]}
    config = {"architecture": "amd64", "os": "linux", "config": {"Entrypoint": ["/pause"]}, "rootfs": rootfs}
    manifest = [{"Config": "config.json", "RepoTags": ["localhost/pause:1"], "Layers": ["layer.tar"]}]
    (directory / "config.json").write_text(json.dumps(config))
    (directory / "manifest.json").write_text(json.dumps(manifest))
    with tarfile.open(directory / "pause.tar", "w") as archive:
        for name in ["layer.tar", "config.json", "manifest.json"]:
            archive.add(directory / name, name)
    return directory / "pause.tar"


def create_volumes(api):
    default = {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
    binding = {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"}
    api.create("StorageClass", default, "storage.k8s.io/v1", **binding)
    any_node = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    for number in range(1, VOLUMES + 1):
        spec = {
            "storageClassName": "local",
            "capacity": {"storage": "1Ti"},
            "accessModes": ["ReadWriteOnce"],
            "local": {"path": f"/volume{number}"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [any_node]}},
        }
        api.create("PersistentVolume", {"name": f"volume{number}"}, spec=spec)


def start(guest):
    """Returns the control plane, when its node is ready and has the image."""
    controllers = f"{CONTROLLERS},root-ca-cert-publisher"
    api = ControlPlane(guest.directory / "control-plane", HOST, "Hostname", controllers)
    authority = base64.b64encode((api.directory / "ca.crt").read_bytes()).decode()
    kubeconfig = api.kubeconfig({"server": f"https://{HOST}:{PORT}", "certificate-authority-data": authority})
    files = {"kubeconfig": kubeconfig, "kubelet.json": KUBELET, "/etc/cni/net.d/pods.conflist": NETWORK}
    for path, contents in files.items():
        guest.run(f"install -D /dev/stdin {path}", json.dumps(contents))
    guest.run('sed "s|HOME|$HOME|" >Corefile', COREFILE)
    for program in ["kubelet", "kube-proxy", "coredns"]:
        guest.put(shutil.which(program))
    guest.run(SETUP)
    for archive in [pause_image(guest.directory), PACKAGES / "image.tar"]:
        guest.feed("ctr --namespace k8s.io images import -", archive)
    create_volumes(api)
    wait_for("the node", lambda: is_ready(api.get(f"/api/v1/nodes/{NODE}")))
    return api


def is_ready(item):
    """Whether a node or a pod exists, and is ready."""
    conditions = item["status"].get("conditions", []) if item else []
    return any(it["type"] == "Ready" and it["status"] == "True" for it in conditions)
