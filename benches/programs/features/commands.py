"""The commands, each with the line that does the same with Kafka's tools or kcat."""

import json
import os
import re
from collections.abc import Sequence
from functools import partial

from dataset import LONG, WIDE, schema
from stage import JAAS, PASSWORD, Stage, Step, expect

RECORDS_PER_PARTITION = 10
B = "--bootstrap-server BROKER"
SASL = "-b {sasl} --command-config sasl.properties"


def variables(stage: Stage) -> dict[str, object]:
    """What a line can name in braces. `new` and `bulk` are names that are not in use yet."""
    data = stage.data
    return {
        "topics": " ".join(data.topics),
        "groups": " ".join(data.groups),
        "txns": " ".join(data.transactional_ids),
        "new": data.names("new", 1)[0],
        "bulk": " ".join(data.names("bulk", data.bulk)),
        "width": data.topics[WIDE],
        "records": RECORDS_PER_PARTITION * data.sizes.partitions,
        "wide_records": 10 * data.topics[WIDE],
        "long_records": 10 * data.sizes.segments,
        "middle": data.middle_timestamp_ms,
        "sasl": stage.broker.addresses["SASL_PLAINTEXT"],
    }


def write_inputs(stage: Stage) -> None:
    data = stage.data
    if (stage.directory / "records").exists():
        return
    partitions = [{"topic": WIDE, "partition": it} for it in range(data.topics[WIDE])]
    records = data.records(RECORDS_PER_PARTITION * data.sizes.partitions)
    files = {
        "records": "".join(f"{key.decode()}\t{value.decode()}\n" for key, value in records),
        "deep.avsc": schema("Deep", 0),
        "password": PASSWORD,
        "trim.json": json.dumps({"version": 1, "partitions": [{**it, "offset": 0} for it in partitions]}),
        "plan.json": json.dumps({"version": 1, "partitions": [{**it, "replicas": [1]} for it in partitions]}),
        "sasl.properties": "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
        f'sasl.jaas.config={JAAS} username="admin" password="{PASSWORD}";\n',
    }
    for name, content in files.items():
        (stage.directory / name).write_text(content)


def command(
    name: str,
    arguments: str = "",
    kafka: str = "",
    kcat: str = "",
    before: Sequence[str] = (),
    after: Sequence[str] = (),
    stdin: str = os.devnull,
    codes: Sequence[int] = (0,),
    lines: str = "0",
    inputs: Sequence[str] = (),
) -> Step:
    """`before` and `after` are not timed; `LINE > FILE` saves an output. The command must print at least `lines`.

    `inputs` are the files that it reads, which count like its arguments and its standard input.
    """
    row, entry = f"command {name}", name.split(":")[0]
    own = f"{entry} {arguments}"
    kafka = kafka or (own if entry.startswith("kafka-") else "")

    def run(stage: Stage) -> None:
        write_inputs(stage)
        values = variables(stage)

        def untimed(steps: Sequence[str]) -> None:
            for step in steps:
                line, _, file = step.format_map(values).partition(" > ")
                output = stage.command("", line)
                if file:
                    (stage.directory / file).write_text(output)

        untimed(before)
        timed = [kafka] if stage.system == "kafka" else [own, "" if "kcat" in stage.without else kcat]
        for line in filter(None, timed):
            output = stage.command(row, line.format_map(values), stdin, codes)
            expect(output.count("\n") >= int(lines.format_map(values)), f"{lines.format_map(values)} lines of output")
        stage.samples[row, stage.system][-1].payload += sum((stage.directory / it).stat().st_size for it in inputs)
        untimed(after)

    return Step([row], run, on_kafka=bool(kafka))


def log_dump(stage: Stage) -> None:
    directory = stage.partition_directory(LONG)
    for name in ("log dump", "log verify"):
        stage.command(f"command {name}: many segments", f"{name} {directory}")
        stage.count_as_growing(f"command {name}: many segments")


def tokens(stage: Stage) -> None:
    write_inputs(stage)
    sasl = SASL.format_map(variables(stage))
    output = stage.command("command token create", f"token create {sasl} --format json")
    token = re.findall(r'"(?:token_)?id": ?"([^"]+)"', output)
    expect(token, "a token's id")
    stage.command("command token list", f"token list {sasl}")
    stage.command("command token renew", f"token renew {sasl} -- {token[0]}")
    stage.command("command token expire", f"token expire --yes {sasl} -- {token[0]}")


def profiles(stage: Stage) -> None:
    for line in ("create bench -b BROKER", "list", "use bench", "clear", "delete bench --yes"):
        stage.command(f"command profile {line.split()[0]}", f"profile {line}")


TOPICS, GROUPS, CONFIGS = f"kafka-topics {B}", f"kafka-consumer-groups {B}", f"kafka-configs {B}"
CREATE, CREATE_WIDE = "topic create {new} -p 1", "topic create {new} -p {width}"
DELETE = "topic delete {new} --yes --purge"
JOIN = "group reset {new} wide --offset beginning --yes"
UPGRADE = "feature upgrade transaction.version=2 --yes"
REGISTER = "schema register {new} deep.avsc"
ACL = "--topic {new} --allow-principal User:{new} --operation read"
QUOTA = "--user {new} producer_byte_rate"
# These exit with 1 if they have a finding.
diagnosis = partial(command, codes=(0, 1), lines="1")

READS = [
    command("topic list", kafka=f"{TOPICS} --list", kcat="kcat -L"),
    command("topic describe: all topics", "{topics}", f"{TOPICS} --describe"),
    command("topic describe: one topic", "small", f"{TOPICS} --describe --topic small", "kcat -L -t small"),
    command("topic describe: a wide topic", "wide", lines="{width}"),
    command("topic describe: many segments", "long"),
    command("topic reassign: a plan", "wide --replication-factor 1 --dry-run"),
    command("topic elect: none needed", "--yes"),
    command(
        "consume: a wide topic",
        "wide --from-beginning --exit",
        f"kafka-console-consumer {B} --topic wide --from-beginning --max-messages {{wide_records}}",
        "kcat -C -q -e -t wide -c {wide_records}",
        lines="{wide_records}",
    ),
    command(
        "consume: many segments",
        "long --from-beginning --exit",
        kcat="kcat -C -q -e -t long -c {long_records}",
        lines="{long_records}",
    ),
    command("consume: one record by time", "long --timestamp {middle} --max-messages 1", lines="1"),
    command("group list", kafka=f"{GROUPS} --list"),
    command("group describe: all groups", "{groups}", f"{GROUPS} --describe --all-groups"),
    command("group describe: one group", "small-readers", f"{GROUPS} --describe --group small-readers"),
    command("group export", "wide-readers"),
    command("schema list"),
    command("schema show", "deep"),
    command("schema diff", "deep:1 deep:2", codes=(0, 1), lines="2"),
    command("schema check", "deep deep.avsc"),
    command("schema config", "deep"),
    command("cluster status", kafka=f"kafka-metadata-quorum {B} describe --status"),
    command("cluster health"),
    command("cluster rebalance: a plan", "--dry-run"),
    command("cluster balancer status"),
    command("broker list"),
    command("log-dir list"),
    command("log-dir replicas", kafka=f"kafka-log-dirs {B} --describe"),
    command("config get: one topic", "--topic small", f"{CONFIGS} --describe --all --topic small"),
    command("config get: the broker", "--broker 1"),
    command("feature list", kafka=f"kafka-features {B} describe"),
    command("export"),
    command("apply: nothing to change", "all.yaml", before=["export > all.yaml"], inputs=["all.yaml"]),
    diagnosis("doctor"),
    command("top", "--once"),
    command("client list"),
    command("txn list", kafka=f"kafka-transactions {B} list"),
    command("txn describe: all", "{txns}"),
    command("txn producers", "wide"),
    command("txn find-hanging", kafka=f"kafka-transactions {B} find-hanging --broker-id 1"),
    Step(["command log dump: many segments", "command log verify: many segments"], log_dump),
    command("log discarded: none", "data"),
    command("user list", kafka=f"{CONFIGS} --describe --entity-type users"),
    command("acl list: all", kafka=f"kafka-acls {B} --list"),
    command("acl list: one topic", "--topic small"),
    command("quota list"),
    command("completion", "bash"),
    command("man", "manual"),
    command("kafka-topics: describe all", f"{B} --describe"),
    command("kafka-configs: describe all topics", f"{B} --describe --entity-type topics"),
    command("kafka-consumer-groups: describe all", f"{B} --describe --all-groups"),
    command("kafka-get-offsets: all", B),
    command("kafka-broker-api-versions", B),
    command("kafka-console-consumer", f"{B} --topic wide --from-beginning --max-messages {{wide_records}}"),
    command("kafka-acls: list", f"{B} --list"),
    command("kafka-cluster", f"cluster-id {B}"),
    command("kafka-metadata-quorum", f"{B} describe --replication"),
    command("kafka-features", f"{B} describe"),
    command("kafka-leader-election: none needed", f"{B} --election-type preferred --all-topic-partitions"),
    command("kafka-delete-records: nothing to delete", f"{B} --offset-json-file trim.json", inputs=["trim.json"]),
    command("kafka-log-dirs", f"{B} --describe"),
    command(
        "kafka-reassign-partitions: verify",
        f"{B} --verify --preserve-throttles --reassignment-json-file plan.json",
        inputs=["plan.json"],
    ),
    command("kafka-storage", "random-uuid"),
]

WRITES = [
    command("topic create: one topic", "{new} -p 1", f"{TOPICS} --create --topic {{new}} --partitions 1"),
    command("topic create: many topics", "{bulk} -p 1", after=["topic delete {bulk} --yes --purge"]),
    command("topic alter", "{new} -p 2 -c retention.ms=86400000 --yes", before=[CREATE], after=[DELETE]),
    command("topic delete: one topic", "{new} --yes", before=[CREATE]),
    command("topic delete: many topics", "{bulk} --yes --purge", before=["topic create {bulk} -p 1"]),
    *(
        command(
            f"produce: {case}",
            "{new} -K",
            kcat="kcat -P -t {new} -K '\t' -X enable.idempotence=true",
            before=[create],
            after=[DELETE],
            stdin="records",
        )
        for case, create in (("one partition", CREATE), ("a wide topic", CREATE_WIDE))
    ),
    command(
        "kafka-console-producer",
        f"{B} --topic {{new}}",
        before=[f"{TOPICS} --create --topic {{new}} --partitions 1"],
        stdin="records",
    ),
    command(
        "topic trim",
        "{new} --offset end --yes",
        before=[CREATE_WIDE, "produce {new} -K --file records"],
        after=[DELETE],
    ),
    *(
        command(
            f"topic {verb}",
            "{new} --yes",
            before=[CREATE, "produce {new} --file deep.avsc", "topic delete {new} --yes"],
        )
        for verb in ("undelete", "purge")
    ),
    command(
        "group reset",
        "{new} wide --offset beginning --yes",
        f"{GROUPS} --reset-offsets --group {{new}} --topic wide --to-earliest --execute",
    ),
    command("group import", "{new} offsets --yes", before=["group export wide-readers > offsets"], inputs=["offsets"]),
    command("group delete-offsets", "{new} wide --yes", before=[JOIN]),
    command("group delete", "{new} --yes", before=["group reset {new} small --offset beginning --yes"]),
    command("schema register", "{new} deep.avsc"),
    command("schema delete", "{new} --yes", before=[REGISTER]),
    command("cluster balancer pause", after=["cluster balancer resume"]),
    command("cluster balancer resume", before=["cluster balancer pause"]),
    command(
        "config set",
        "--topic small max.message.bytes=2000000 --yes",
        f"{CONFIGS} --alter --topic small --add-config max.message.bytes=2000000",
        after=[f"{CONFIGS} --alter --topic small --delete-config max.message.bytes"],
    ),
    command(
        "config set: all brokers",
        "--all-brokers log.retention.ms=864000000 --yes",
        after=["config unset --all-brokers log.retention.ms --yes"],
    ),
    command(
        "config unset", "--topic small segment.ms --yes", before=["config set --topic small segment.ms=9000000 --yes"]
    ),
    command("feature downgrade", "transaction.version=1 --yes", after=[UPGRADE]),
    command("feature disable", "transaction.version --yes", after=[UPGRADE]),
    command("feature upgrade", "transaction.version=2 --yes", before=["feature downgrade transaction.version=1 --yes"]),
    command("user add", "{new} --password-file password"),
    command("user remove", "{new} --yes", before=["user add {new} --password-file password"]),
    command("acl add", ACL, f"kafka-acls {B} --add {ACL}"),
    command("acl remove", f"{ACL} --yes", before=[f"acl add {ACL}"]),
    command(
        "quota set", f"{QUOTA}=1000000", f"{CONFIGS} --alter --user {{new}} --add-config producer_byte_rate=1000000"
    ),
    command("quota remove", f"{QUOTA} --yes", before=[f"quota set {QUOTA}=1000000"]),
    Step([f"command token {verb}" for verb in ("create", "list", "renew", "expire")], tokens),
    Step([f"command profile {verb}" for verb in ("create", "list", "use", "clear", "delete")], profiles),
]
