"""Jackdaw's commands as clients of the guest. They run on this machine, at full speed, and outlast the guest's power cuts."""

import json
import os
import subprocess
import threading
import time
import urllib.parse
import urllib.request

from guest import check, wait_for


class Client:
    def __init__(self, *options):
        self.command = [os.environ["JACKDAW_BIN"], *map(str, options)]

    def attempt(self, *arguments, stdin=""):
        return subprocess.run([*self.command, *arguments], input=stdin, capture_output=True, text=True, timeout=900)  # noqa: PLW1510

    def run(self, *arguments, stdin=""):
        result = self.attempt(*arguments, stdin=stdin)
        if result.returncode != 0:
            raise RuntimeError(f"jackdaw {arguments} exited with {result.returncode}:\n{result.stdout}{result.stderr}")
        return result.stdout

    def status(self):
        return json.loads(self.run("cluster", "status", "--json"))

    def wait_until_healthy(self):
        wait_for("a healthy cluster", lambda: self.attempt("cluster", "health").returncode == 0)

    def produce(self, topic, numbers):
        self.run("produce", topic, "--timeout=600", stdin="".join(f"{number}\n" for number in numbers))

    def check_records(self, name, topic, count):
        """Checks that the topic has each number below `count` once."""
        read = sorted(map(int, self.run("consume", topic, "--from-beginning", "--exit").split()))
        missing = len(set(range(count)) - set(read))
        details = f"{count} were acknowledged, {len(read)} read, and {missing} are missing"
        check(name, count > 0 and read == list(range(count)), details)


class Load:
    """Produces numbered records with acks=all, and retries through any outage."""

    def __init__(self, client, topic, per_second):
        self.client, self.topic, self.count, self.is_stopping = client, topic, 0, False
        command = [*client.command, "produce", topic, "--acks=all", "--timeout=900", "--key-delimiter=:"]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, text=True)
        threading.Thread(target=self.feed, args=[per_second // 2], daemon=True).start()

    def feed(self, step):
        with self.process.stdin as records:
            while not self.is_stopping:
                records.writelines(f"{number}:{number}\n" for number in range(self.count, self.count + step))
                records.flush()
                self.count += step
                time.sleep(0.5)

    def stop(self):
        """The producer exits with 0 only if every record was acknowledged."""
        self.is_stopping = True
        if self.process.wait(900) != 0:
            raise RuntimeError("the producer has failed")

    def check_records(self, name):
        self.client.check_records(name, self.topic, self.count)


def console_page(origin, path, **form):
    """A page of the console, after signing in with the form's fields."""
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
    body = urllib.parse.urlencode(form).encode()
    browser.open(urllib.request.Request(f"{origin}/sign-in", body, {"Origin": origin}), timeout=120).read()
    return browser.open(f"{origin}/{path}", timeout=120).read().decode()
