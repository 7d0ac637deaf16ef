"""Runs an image without a container engine: in its root directory, as its user, and in private namespaces."""

import contextlib
import json
import os
import re
import secrets
import shlex
import signal
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path
from string import Template

sys.path.append(str(Path(__file__).resolve().parents[3] / "benches/shared"))

import waiting

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
PATIENCE = 60
WITHOUT_EFFECT = ("#", "FROM ", "EXPOSE ", "STOPSIGNAL ", "RUN apt-get ", "COPY copy-utilities ")

wait_for = partial(waiting.wait_for, seconds=PATIENCE)


class Image:
    """What the Dockerfile of a build context produces. This system stands in for the Debian stage, whose packages it must have."""

    def __init__(self, context, scratch):
        self.scratch, self.root = Path(scratch), Path(tempfile.mkdtemp(dir=scratch))
        self.env, self.volumes, self.labels, arguments = {"PATH": PATH}, [], {}, {}
        utilities = Path(tempfile.mkdtemp(dir=scratch))
        copies = {"COPY root /": context / "root", "COPY --from=utilities /utilities /": utilities}
        for line in (context / "Dockerfile").read_text().replace("\\\n", "").splitlines():
            instruction, _, rest = line.partition(" ")
            if line in copies:
                subprocess.run(["cp", "-a", f"{copies[line]}/.", self.root], check=True)
            elif line == "RUN /copy-utilities /utilities":
                subprocess.run([context / "copy-utilities", utilities], check=True)
            elif instruction == "ENV":
                self.env.update(pair.split("=", 1) for pair in rest.split())
            elif instruction == "ARG":
                arguments.update([rest.split("=", 1)])
            elif instruction == "LABEL":
                self.labels.update(pair.split("=", 1) for pair in shlex.split(Template(rest).substitute(arguments)))
            elif instruction == "USER":
                self.user = rest
            elif instruction == "VOLUME":
                self.volumes.append(rest)
            elif instruction == "ENTRYPOINT":
                self.entrypoint, self.command = json.loads(rest), []
            elif instruction == "CMD":
                self.command = json.loads(rest)
            else:
                assert not line or line.startswith(WITHOUT_EFFECT), f"cannot replay {line!r}"

    def volume(self, mount_point, name=None):
        """A new volume, which inherits the permissions of its mount point. Without a name it is anonymous."""
        directory = Path(tempfile.mkdtemp(dir=self.scratch)) / (name or secrets.token_hex(32))
        directory.mkdir()
        inside = self.root / mount_point.lstrip("/")
        directory.chmod(inside.stat().st_mode if inside.exists() else 0o755)
        return directory


class Container:
    """Without a `network` namespace it shares the caller's, in which `hosts` and its own host name resolve to loopback addresses."""

    def __init__(
        self,
        image,
        env=None,
        command=None,
        entrypoint=None,
        volumes=None,
        files=None,
        hostname=None,
        hosts=(),
        network=None,
    ):
        self.image, self.hostname = image, hostname or secrets.token_hex(6)
        self.env = image.env | {"HOSTNAME": self.hostname} | (env or {})
        directory = Path(tempfile.mkdtemp(dir=image.scratch))
        self.log_file, upper, root = directory / "log", directory / "upper", directory / "root"
        for path in (upper, root, directory / "work"):
            path.mkdir()
        steps = [
            ["hostname", self.hostname],
            [
                "mount",
                "-t",
                "overlay",
                "overlay",
                "-o",
                f"lowerdir={image.root},upperdir={upper},workdir={directory}/work",
                root,
            ],
            ["mkdir", "-p", root / "proc", root / "dev", root / "etc"],
            ["mount", "-t", "proc", "proc", root / "proc"],
            ["mount", "--bind", "/dev", root / "dev"],
        ]
        for point, source in ({point: image.volume(point) for point in image.volumes} | (volumes or {})).items():
            steps += [["mkdir", "-p", f"{root}{point}"], ["mount", "--bind", source, f"{root}{point}"]]
        hosts_file = "127.0.0.1 localhost\n" + "".join(f"127.0.0.2 {name}\n" for name in [self.hostname, *hosts])
        for index, (path, content) in enumerate(({"/etc/hosts": hosts_file} | (files or {})).items()):
            (directory / str(index)).write_bytes(content if isinstance(content, bytes) else content.encode())
            steps.append(["install", "-D", "-m", "644", directory / str(index), f"{root}{path}"])
        arguments = [*(entrypoint or image.entrypoint), *(command or ([] if entrypoint else image.command))]
        steps.append(["exec", "chroot", f"--userspec={image.user}", root, *arguments])
        script = " && ".join(shlex.join(map(str, step)) for step in steps)
        enter = ["nsenter", f"--net=/run/netns/{network}"] if network else []
        with self.log_file.open("w") as log:
            self.process = subprocess.Popen(
                [*enter, "unshare", "--mount", "--uts", "--pid", "--kill-child", "bash", "-c", script],
                env=self.env,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        with contextlib.suppress(OSError):
            self.signal(signal.SIGKILL)
        self.process.wait()
        if kind:
            print(f"--- the log of {self.hostname}\n{self.log()}")

    def pid(self):
        """The id of the container's process 1, once it is in the image's root directory."""

        def probe():
            if self.process.poll() is not None:
                raise ProcessLookupError("the container has exited")
            pids = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()
            return pids and os.stat(f"/proc/{pids[0]}").st_uid != 0 and int(pids[0])

        return wait_for("process 1", probe)

    def log(self):
        return self.log_file.read_text()

    def wait_for_log(self, pattern):
        wait_for(pattern, lambda: self.process.poll() is not None or re.search(pattern, self.log()))
        assert re.search(pattern, self.log()), f"the container exited without logging {pattern}"

    def copy(self, path, content, mode):
        """Like `docker cp`."""
        target = Path(f"/proc/{self.pid()}/root{path}")
        target.parent.mkdir(parents=True, exist_ok=True)
        temporary = target.with_suffix(".tmp")
        temporary.write_text(content)
        temporary.chmod(mode)
        temporary.rename(target)

    def exec(self, *arguments, text=""):
        """Like `docker exec`."""
        user, group = self.image.user.split(":")
        enter = [
            "nsenter",
            f"--target={self.pid()}",
            "--mount",
            "--net",
            "--uts",
            "--pid",
            "--root",
            "--wd",
            "-S",
            user,
            "-G",
            group,
        ]
        return subprocess.run(  # noqa: PLW1510
            [*enter, *arguments], env=self.env, input=text, capture_output=True, text=True, timeout=PATIENCE
        )

    def shell(self, line, text=""):
        """Like a health check in the form CMD-SHELL, which must succeed."""
        result = self.exec("/bin/sh", "-c", line, text=text)
        assert result.returncode == 0, f"{line}: {result}"
        return result.stdout

    def signal(self, number):
        os.kill(self.pid(), number)

    def exit_code(self):
        return self.process.wait(PATIENCE)

    def stop(self):
        self.signal(signal.SIGTERM)
        assert self.exit_code() == 0
