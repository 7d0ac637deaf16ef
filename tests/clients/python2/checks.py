"""The checks of the clients that run on Python 2.7, and their `write` and `read` modes (see ../README.md).

A client is a class with these attributes:
  producers    a list of (name, codecs, produce); produce(topic, codec, pairs of key and value) waits for the acknowledgements
  consumers    a list of (name, consume); consume(topic, group, count) returns at least `count` records, commits and closes
  more_checks  a list of (description, check); check(topic) raises an exception if it fails
"""

from __future__ import print_function

import logging
import os
import sys
import time
from collections import namedtuple

Record = namedtuple("Record", "partition offset key value")

COUNT = 1000
PARTITIONS = 3
TIMEOUT = 30  # seconds


def expect(condition, message):
    if not condition:
        raise AssertionError(message)


def wait_for(condition, message):
    deadline = time.time() + TIMEOUT
    while not condition():
        expect(time.time() < deadline, "%s (waited %d s)" % (message, TIMEOUT))
        time.sleep(0.05)


def pairs(label, count):
    return [("%s/%d" % (label, i % 50), "%s %d %s" % (label, i, "x" * 100)) for i in range(count)]


def verify(sent, consumed):
    """Each key's values came back once, unchanged, in order and from one partition."""
    expect(len(consumed) == len(sent), "sent %d records, %d came back" % (len(sent), len(consumed)))
    by_key = [(record.key, record.value) for record in sorted(consumed, key=lambda record: record.key)]
    for want, got in zip(sorted(sent, key=lambda pair: pair[0]), by_key):
        expect(want == got, "sent %r, got %r" % (want, got))
    places = {(record.key, record.partition) for record in consumed}
    expect(len(places) == len(dict(sent)), "a key is in two partitions")


class Checks(object):
    def __init__(self, name, client, prefix):
        self.name, self.client, self.prefix = name, client, prefix
        self.topic, self.sent, self.failed = prefix + "-life", [], False

    def check(self, what, body, *arguments):
        try:
            result = body(*arguments)
        except Exception as error:
            self.failed = True
            print("FAIL %s %s: %r" % (self.name, what, error))
            return None
        print("ok %s %s" % (self.name, what))
        return result

    def produce(self, produce, codec, records):
        produce(self.topic, codec, records)
        self.sent += records

    def resume(self, consume, group):
        _, _, produce = self.client.producers[0]
        more = pairs(group, 100)
        self.produce(produce, "none", more)
        verify(more, consume(self.topic, group, len(more)))

    def run(self):
        for api, codecs, produce in self.client.producers:
            for codec in codecs:
                what = "%s produces %d records, %s [TRANSFER]" % (api, COUNT, codec)
                self.check(what, self.produce, produce, codec, pairs("%s-%s" % (api, codec), COUNT))
        for api, consume in self.client.consumers:
            group, total = "%s-%s" % (self.prefix, api), len(self.sent)
            what = "%s consumes and commits %d records [TRANSFER]" % (api, total)
            consumed = self.check(what, consume, self.topic, group, total) or []
            self.check("%s returns the records unchanged and in order [READBACK]" % api, verify, self.sent, consumed)
            self.check("%s resumes from the committed offsets" % api, self.resume, consume, group)
        for what, check in self.client.more_checks:
            self.check(what, check, self.topic)

    def write(self, topic):
        for api, codecs, produce in self.client.producers:
            for codec in codecs:
                label = "%s-%s-%s" % (self.name, api, codec)
                produce(topic, codec, pairs(label, COUNT))
                print(label, COUNT)

    def read(self, topic, count):
        for api, consume in self.client.consumers:
            for record in consume(topic, "%s-%s" % (self.prefix, api), int(count)):
                print("%s-%s" % (self.name, api), *record, sep="\t")


def run(client_class):
    """The program's arguments are NAME BOOTSTRAP PREFIX [write TOPIC | read TOPIC COUNT]."""
    logging.basicConfig(level=os.environ.get("CLIENT_LOG", "CRITICAL"))
    name, bootstrap, prefix = sys.argv[1:4]
    checks = Checks(name, client_class(bootstrap), prefix)
    mode = sys.argv[4:] or ["run"]
    {"run": checks.run, "write": checks.write, "read": checks.read}[mode[0]](*mode[1:])
    sys.exit(checks.failed)
