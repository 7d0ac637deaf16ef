"""Serializer settings, rejected records and administration with Confluent's Python client: checks.py BOOTSTRAP REGISTRY.

The schemas in the current directory must have been registered as text, as the latest versions of the topics' subjects.
"""

import json
import sys
import traceback
import uuid

from client import EXTENSIONS, IN_HEADER, ORDERS, produce, registry, serialize
from confluent_kafka import KafkaError
from confluent_kafka.schema_registry import Metadata, RuleSet, Schema, SchemaRegistryError, ServerConfig
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.rule_registry import RuleRegistry
from confluent_kafka.schema_registry.serde import RuleExecutor
from confluent_kafka.serialization import MessageField, SerializationContext

LOOKUP = {"auto.register.schemas": False}
OPTIONAL, REQUIRED = {"name": "size", "type": "int", "default": 0}, {"name": "weight", "type": "int"}
failures = []


def check(what):
    def run(body):
        registry.clear_caches()
        try:
            body()
            print(f"ok schema-registry python: {what}")
        except Exception as error:
            failures.append(what)
            line = traceback.extract_tb(error.__traceback__)[1].line
            print(f"FAIL schema-registry python: {what}: {line}: {error!r}")

    return run


def equal(actual, expected):
    assert actual == expected, f"{actual!r} instead of {expected!r}"


def error_code(method, *arguments, **options):
    registry.clear_caches()
    try:
        method(*arguments, **options)
    except SchemaRegistryError as error:
        return error.error_code
    return None


def record(name, *fields, **contract):
    fields = [{"name": "text", "type": "string"}, *fields]
    return Schema(json.dumps({"type": "record", "name": name, "fields": fields}), **contract)


def prefix(schema_id):
    return b"\0" + schema_id.to_bytes(4, "big")


def check_topic(topic):
    def finds_latest(conf):
        value, _ = serialize(topic, ORDERS[0], conf)
        equal(value[:5], prefix(registry.get_latest_version(f"{topic}-value").schema_id))

    def is_rejected(value, headers=None):
        error = produce(topic, value, headers)
        equal(error and error.code(), KafkaError.INVALID_RECORD)

    @check(f"{topic}: auto.register.schemas=false finds the schema that was registered as text")
    def _():
        finds_latest(LOOKUP)
        registry.clear_caches()
        finds_latest({**LOOKUP, "normalize.schemas": True})

    @check(f"{topic}: use.latest.version")
    def _():
        finds_latest({**LOOKUP, "use.latest.version": True})

    @check(f"{topic}: the header has the schema's GUID")
    def _():
        _, [(_, header)] = serialize(topic, ORDERS[0], {**LOOKUP, **IN_HEADER})
        equal(header[:17], b"\1" + uuid.UUID(registry.get_latest_version(f"{topic}-value").guid).bytes)

    @check(f"{topic}: records with a truncated payload, without an id or with another subject's id are rejected")
    def _():
        for conf in LOOKUP, {**LOOKUP, **IN_HEADER}:
            value, headers = serialize(topic, ORDERS[0], conf)
            is_rejected(value[:-1], headers)
        is_rejected(b"plain text")
        is_rejected(prefix(registry.get_latest_version("address.avsc").schema_id) + b"\x08Oslo")


for name in EXTENSIONS:
    check_topic(name)


@check("a record that violates only a reference's reference is rejected")
def _():
    value, _ = serialize("json", {**ORDERS[0], "customer": {"address": {"city": 7}}}, {**LOOKUP, "validate": False})
    equal(produce("json", value).code(), KafkaError.INVALID_RECORD)


class Append(RuleExecutor):
    def type(self):
        return "APPEND"

    def transform(self, ctx, message):
        return {"text": message["text"] + ctx.rule.expr}


@check("a serializer selects a version by its metadata, and executes its stored rule")
def _():
    rule = {"name": "mark", "kind": "TRANSFORM", "mode": "WRITE", "type": "APPEND", "expr": "!", "params": {"a": "b"}}
    rule_set = RuleSet.from_dict({"domainRules": [rule]})
    old, new = (Metadata.from_dict({"properties": {"major": major}, "tags": {"Note.text": ["PII"]}}) for major in "12")
    first = registry.register_schema("notes-value", record("Note", metadata=old, rule_set=rule_set))
    assert registry.register_schema("notes-value", record("Note", metadata=new)) != first
    registry.clear_caches()
    stored = registry.get_schema(first)
    equal((stored.metadata, stored.rule_set), (old, rule_set))
    rules = RuleRegistry()
    rules.register_executor(Append())
    conf = {**LOOKUP, "use.latest.with.metadata": {"major": "1"}}
    serializer = AvroSerializer(registry, conf=conf, rule_registry=rules)
    equal(serializer({"text": "hi"}, SerializationContext("notes", MessageField.VALUE)), prefix(first) + b"\x06hi!")


@check("subjects, versions, ids and contexts")
def _():
    subjects, schema = ["list/a", "list/b c"], record("Listed")
    first, second = (registry.register_schema_full_response(subject, schema) for subject in subjects)
    equal((second.schema_id, second.guid), (first.schema_id, first.guid))
    registry.clear_caches()
    equal(sorted(registry.get_schema_types()), ["AVRO", "JSON", "PROTOBUF"])
    equal(registry.get_subjects("list/"), subjects)
    equal(registry.get_subjects("list/", offset=1, limit=1), subjects[1:])
    equal(registry.get_subjects_by_schema_id(first.schema_id), subjects)
    equal({it.subject: it.version for it in registry.get_schema_versions(first.schema_id)}, dict.fromkeys(subjects, 1))
    equal(json.loads(registry.get_schema_by_guid(first.guid).schema_str), json.loads(schema.schema_str))
    equal(registry.lookup_schema("list/a", schema).version, 1)
    equal(registry.get_referenced_by("address.avsc"), [registry.get_version("customer.avsc", 1).schema_id])
    equal(registry.register_schema(":.python:a", schema), 1)
    assert {".", ".python"} <= set(registry.get_contexts())
    equal(error_code(registry.get_versions, "missing"), 40401)
    equal(error_code(registry.get_version, "list/a", 2), 40402)
    equal(error_code(registry.get_schema, 999_999), 40403)
    equal(error_code(registry.register_schema, "list/a", Schema("{")), 42201)


@check("compatibility levels and configs")
def _():
    registry.register_schema("levels", record("Level"))
    assert registry.test_compatibility("levels", record("Level", OPTIONAL))
    assert not registry.test_compatibility_all_versions("levels", record("Level", REQUIRED), verbose=True)
    equal(error_code(registry.register_schema, "levels", record("Level", REQUIRED)), 409)
    equal(registry.get_compatibility(), "BACKWARD")
    equal(error_code(registry.get_compatibility, "levels"), 40408)
    equal(error_code(registry.set_compatibility, "levels", "sideways"), 42203)
    equal(registry.set_compatibility("levels", "forward"), {"compatibility": "FORWARD"})
    registry.register_schema("levels", record("Level", REQUIRED))
    registry.set_config("levels", ServerConfig(compatibility_group="major"))
    config = registry.get_config("levels")
    equal((config.compatibility_level, config.compatibility_group), ("FORWARD", "major"))
    equal(registry.delete_config("levels"), config)
    equal(error_code(registry.get_config, "levels"), 40408)


@check("modes")
def _():
    equal(registry.update_mode("modes", "READONLY"), "READONLY")
    equal((registry.get_mode("modes"), registry.get_global_mode()), ("READONLY", "READWRITE"))
    equal(error_code(registry.register_schema, "modes", record("Mode")), 42205)
    equal(registry.delete_mode("modes"), "READONLY")
    registry.register_schema("modes", record("Mode"))
    equal(error_code(registry.update_global_mode, "IMPORT"), 42205)
    equal(registry.update_global_mode("IMPORT", force=True), "IMPORT")
    equal(registry.update_global_mode("READWRITE"), "READWRITE")


@check("soft and permanent deletion")
def _():
    ids = [registry.register_schema("deleted", schema) for schema in (record("Old"), record("Old", OPTIONAL))]
    equal(error_code(registry.delete_version, "address.avsc", 1), 42206)
    equal(error_code(registry.delete_version, "deleted", 1, permanent=True), 40407)
    equal(registry.delete_version("deleted", 1), 1)
    equal((registry.get_versions("deleted"), registry.get_versions("deleted", deleted=True)), ([2], [1, 2]))
    equal(error_code(registry.get_schema, ids[0]), None)
    equal(registry.lookup_schema("deleted", record("Old"), deleted=True).version, 1)
    equal(registry.delete_version("deleted", 1, permanent=True), 1)
    equal(error_code(registry.get_schema, ids[0]), 40403)
    equal(registry.delete_subject("deleted"), [2])
    equal((registry.get_subjects("deleted"), registry.get_subjects("deleted", deleted=True)), ([], ["deleted"]))
    equal(registry.delete_subject("deleted", permanent=True), [2])
    assert registry.register_schema("deleted", record("New")) > max(ids)


sys.exit(1 if failures else 0)
