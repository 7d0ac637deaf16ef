"""A bridge network with published ports, inside the test's own network namespace."""

import contextlib
import itertools
import socket
import subprocess
import threading

from engine import Container

NUMBERS = itertools.count(2)


def ip(arguments):
    subprocess.run(["ip", *arguments.split()], check=True)


def background(target, *arguments):
    threading.Thread(target=target, args=arguments, daemon=True).start()


def copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


def forward(listener, address):
    with contextlib.suppress(OSError):
        while True:
            client, _ = listener.accept()
            server = socket.socket()
            if server.connect_ex(address):
                client.close()
            else:
                background(copy, client, server)
                background(copy, server, client)


class Network(contextlib.ExitStack):
    """Each name has its own address. As with Docker, a published port does not reach a container's loopback interface."""

    def __init__(self, names):
        super().__init__()
        self.addresses = {name: f"192.0.2.{next(NUMBERS)}" for name in names}
        ip("link add containers address 02:00:00:00:00:01 up type bridge")
        self.callback(ip, "link delete containers")
        ip("address add 192.0.2.1/24 dev containers")
        for address in self.addresses.values():
            ip(f"netns add {address}")
            ip(f"link add {address} master containers up type veth peer eth0 netns {address}")
            for command in [f"address add {address}/24 dev eth0", "link set eth0 up", "link set lo up"]:
                ip(f"-netns {address} {command}")

    def publish(self, name, published, target):
        listener = self.enter_context(socket.create_server(("127.0.0.1", published)))
        self.callback(listener.shutdown, socket.SHUT_RDWR)
        background(forward, listener, (self.addresses[name], target))

    def run(self, name, image, **options):
        hosts = "127.0.0.1 localhost\n" + "".join(f"{address} {host}\n" for host, address in self.addresses.items())
        return self.enter_context(
            Container(image, files={"/etc/hosts": hosts}, network=self.addresses[name], **options)
        )
