"""A Debian virtual machine with its own kernel. It is in the test's network namespace, and can reach nothing outside that."""

import os
import subprocess
import sys
import time
import traceback
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "benches/shared"))

import waiting

REPOSITORY = Path(__file__).resolve().parents[2]
PACKAGES = Path(os.environ["PACKAGES"])
# The guest's own address, and the one at which it reaches 127.0.0.1 of the test.
ADDRESS, HOST = "10.0.2.15", "10.0.2.2"

failures = []
wait_for = partial(waiting.wait_for, seconds=600, pause=1)


def check(name, passed, details=""):
    if not passed:
        failures.append(name)
    print(f"ok hosts {name}" if passed else f"FAIL hosts {name}: {details}")


class Guest:
    """Each of `ports` of 127.0.0.1 leads to the same port of the guest. Its /dev/vdb and /dev/vdc are empty disks."""

    def __init__(self, directory, ports=()):
        self.home, self.directory, self.ports = Path(os.environ["GUEST_HOME"]), directory, ports
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        overlay = ["-b", self.home / "disk", "-F", "raw", directory / "vda"]
        for disk in [overlay, [directory / "vdb", "4G"], [directory / "vdc", "4G"]]:
            subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", *disk], check=True)
        self.boot()

    def boot(self):
        forwards = "".join(f",hostfwd=tcp:127.0.0.1:{port}-:{port}" for port in [22, *self.ports])
        # AVX is much slower than SSE under emulation.
        command = [
            "qemu-system-x86_64",
            "-accel",
            "tcg,thread=multi,tb-size=1024",
            "-cpu",
            "max,-avx,-avx2",
            "-smp",
            "2",
        ]
        command += ["-m", "6G", "-display", "none", "-no-reboot", "-serial", f"file:{self.directory}/console.log"]
        command += ["-kernel", self.home / "kernel", "-initrd", self.home / "initrd", "-device", "virtio-rng-pci"]
        command += ["-append", "root=/dev/vda rw console=ttyS0 quiet mitigations=off"]
        command += ["-nic", f"user,model=virtio-net-pci,ipv6=off{forwards}"]
        for disk in ["vda", "vdb", "vdc"]:
            command += ["-drive", f"file={self.directory / disk},if=virtio"]
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL)
        # One connection carries all commands, because a key exchange takes seconds under emulation.
        master = self.ssh("-o", "ControlMaster=yes", "-o", "ConnectTimeout=10", "-fN")
        quiet = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.DEVNULL)
        (self.directory / "ssh").unlink(missing_ok=True)
        wait_for("the guest to boot", lambda: subprocess.run(master, **quiet).returncode == 0)  # noqa: PLW1510

    def cut_power(self):
        """The guest's page cache is lost, and its disks keep what it has written to them."""
        self.process.kill()
        self.process.wait()

    def reboot(self):
        self.attempt("systemctl reboot")
        self.process.wait(600)
        self.boot()

    def ssh(self, *options):
        options += ("-o", "StrictHostKeyChecking=no", "-o", f"UserKnownHostsFile={os.devnull}", "-o", "BatchMode=yes")
        identity = ["-F", "none", "-i", self.home / "key", "-S", self.directory / "ssh"]
        return ["ssh", "-q", *identity, *options, "root@127.0.0.1"]

    def forward(self, forwarding):
        """Reaches a socket that is local to the guest. The syntax is that of `ssh -L`."""
        subprocess.run(self.ssh("-O", "forward", "-L", forwarding), check=True)

    def attempt(self, script, stdin=""):
        command = [*self.ssh(), f"set -eo pipefail\n{script}"]
        return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=1200)  # noqa: PLW1510

    def run(self, script, stdin=""):
        """The standard output of a script that must succeed."""
        result = self.attempt(script, stdin)
        if result.returncode != 0:
            raise RuntimeError(f"{script} exited with {result.returncode}:\n{result.stdout}{result.stderr}")
        return result.stdout

    def succeeds(self, script):
        return self.attempt(script).returncode == 0

    def feed(self, script, path):
        """Runs a script with a file of this machine as its standard input."""
        with open(path, "rb") as file:
            subprocess.run([*self.ssh(), script], stdin=file, stdout=subprocess.DEVNULL, check=True)

    def put(self, path):
        """Copies a file to the guest's home directory."""
        name = Path(path).name
        self.feed(f"cat >{name} && chmod 755 {name}", path)


def main(prepare, scenarios, diagnosis, ports):
    """Runs `prepare` in a new guest, and then the scenarios that the arguments name after the directory, or all. After a failure,
    it prints the output of the script `diagnosis`. It is process 1, so its exit ends all other processes."""
    guest, by_name = None, {scenario.__name__: scenario for scenario in scenarios}
    try:
        chosen = [by_name[name] for name in sys.argv[2:] or by_name]
        guest = Guest(Path(sys.argv[1]), ports)
        for scenario in [prepare, *chosen]:
            print(f"{time.strftime('%X')} {scenario.__name__}")
            scenario(guest)
    except Exception as error:
        traceback.print_exc(file=sys.stdout)
        check("the test was aborted", False, repr(error)[:200])
    if failures and guest and guest.process.poll() is None:
        print(guest.attempt(diagnosis).stdout)
    os._exit(bool(failures))
