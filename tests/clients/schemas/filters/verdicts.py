"""verdicts.py JACKDAW BOOTSTRAP REGISTRY CONSOLE SEED CONDITIONS: see tests/scenarios/filter-verdicts.

Confluent's serializers write random records. Google's protobuf, fastavro and Python's json read them back,
and each record becomes a dict from a filter's path to the Python objects there. Python's own operators then decide
which records a condition matches.
"""

import json
import operator
import random
import subprocess
import sys
import urllib.parse
import urllib.request
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from legacy_pb2 import Legacy
from sale_pb2 import Sale

JACKDAW, BOOTSTRAP, REGISTRY, CONSOLE = sys.argv[1:5]
SEED, CONDITIONS = int(sys.argv[5]), int(sys.argv[6])
RECORDS = 40
OPERATORS = {"=": operator.eq, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
SINGLE_VALUES = {
    "google.protobuf.Timestamp": lambda message: message.ToDatetime(UTC),
    "google.protobuf.Duration": lambda message: message.ToTimedelta(),
    "google.protobuf.Int32Value": lambda message: message.value,
    "google.type.Date": lambda message: date(message.year, message.month, message.day),
    "google.type.Decimal": lambda message: Decimal(message.value),
}
rng = random.Random(SEED)


def one_of(*choices):
    return rng.choice(choices)


def some(generate):
    return [generate() for _ in range(rng.randrange(4))]


def word():
    return one_of("", "tea", "Käse", "a b", 'say "hi"')


def small():
    return one_of(0, 0, 1, 5, -4, 2**31 - 1)


def long():
    return one_of(0, 7, 2**53 + rng.randrange(3), -(2**63) + rng.randrange(3), 2**63 - 1 - rng.randrange(3))


def double():
    return one_of(0.0, -0.0, 12.5, 0.1, rng.uniform(1, 1000), rng.uniform(-1, 1) * 10.0 ** rng.randrange(-30, 30))


def decimal():
    return Decimal(f"{one_of(0, 1250, -5, 10**31 + rng.randrange(3), rng.randrange(10**6))}e-2")


def instant(unit):
    """Many differ only in their fraction, which a comparison of texts gets wrong."""
    base = datetime(one_of(1969, 2027, 2027), 1, 1, one_of(0, 0, 23), tzinfo=UTC)
    return base + timedelta(seconds=rng.randrange(2), **{unit: one_of(0, 1, 500)})


def fill(message, **fields):
    """Sets each field with a probability of two thirds."""
    return message(**{name: value for name, value in fields.items() if rng.randrange(3)})


def new_sale():
    def item():
        return fill(Sale.Item, sku=word(), quantity=abs(small()), is_gift=one_of(True, False))

    day = instant("days")
    return fill(
        Sale,
        status=rng.randrange(3),
        is_paid=one_of(True, False),
        total=double(),
        weight=double(),
        id=long(),
        serial=long() % 2**64,
        note=word(),
        discount=small(),
        first=item(),
        items=some(item),
        sizes=some(small),
        stock=dict(some(lambda: (one_of("north", "south"), small()))),
        created=instant("microseconds"),
        delay=timedelta(seconds=one_of(0, 9, 90, -1), milliseconds=one_of(0, 500)),
        rating={"value": small()},
        due={"year": day.year, "month": day.month, "day": day.day},
        price={"value": str(decimal())},
        **one_of({"card": word()}, {"voucher": small()}),
    )


def new_legacy():
    message = fill(Legacy, retries=small(), is_open=one_of(True, False), note=word(), samples=some(double))
    message.id = small()
    return message


def new_avro():
    return {
        "status": one_of("NEW", "PAID", "SHIPPED"),
        "is_paid": one_of(True, False),
        "id": long(),
        "total": double(),
        "weight": double(),
        "note": one_of(None, word()),
        "count": (one_of("int", "long"), small()),
        "created": instant("milliseconds"),
        "shipped": one_of(None, instant("microseconds")),
        "printed": instant("microseconds").replace(tzinfo=None),
        "due": instant("days").date(),
        "opens": instant("milliseconds").time(),
        "closes": instant("microseconds").time(),
        "price": decimal(),
        "stock": dict(some(lambda: (one_of("north", "south"), small()))),
        "items": some(lambda: {"sku": word(), "packed": instant("milliseconds")}),
    }


def new_json():
    sizes = ",".join(some(lambda: str(small())))
    fields = f'"id": {10**29 + rng.randrange(4)}, "price": {decimal()}, "total": {double()!r}, "sizes": [{sizes}]'
    return f'{{{fields}, "created": "{iso(instant("milliseconds"))}"}}'


def parse_json(data, _context):
    record = json.loads(data, parse_float=Decimal)
    return record | {"created": datetime.fromisoformat(record["created"])}


def from_protobuf(message):
    """A field is absent only if the library reports that."""
    if convert := SINGLE_VALUES.get(message.DESCRIPTOR.full_name):
        return convert(message)

    def single(field, value):
        if field.enum_type:
            return field.enum_type.values_by_number[value].name
        return from_protobuf(value) if field.message_type else value

    def whole(field, value):
        if field.message_type and field.message_type.GetOptions().map_entry:
            return dict(value)
        return [single(field, item) for item in value] if field.is_repeated else single(field, value)

    present = [field for field in message.DESCRIPTOR.fields if not field.has_presence or message.HasField(field.name)]
    return {field.name: whole(field, getattr(message, field.name)) for field in present}


def flatten(value, path, found):
    if value is not None:
        found.setdefault(path, []).append(value)
    if isinstance(value, dict):
        for name, member in value.items():
            flatten(member, f"{path}.{name}", found)
    elif isinstance(value, list):
        for index, item in enumerate(value):
            for step in "*", index, index - len(value):
                flatten(item, f"{path}[{step}]", found)
    return found


def iso(value):
    zone = timezone(timedelta(minutes=one_of(0, 0, 330, -480)))
    text = value.astimezone(zone).isoformat(timespec=one_of("auto", "microseconds"))
    return text.replace("+00:00", one_of("Z", "+00:00"))


def spell(value, raw_unit):
    """One of the literals for a value."""
    if isinstance(value, (bool, str)):
        return json.dumps(value)
    if raw_unit and not rng.randrange(4):
        return str((value - EPOCH) // raw_unit)
    if isinstance(value, datetime):
        return iso(value) if value.tzinfo else f'"{value}"'
    if isinstance(value, (date, time)):
        return value.isoformat()
    if isinstance(value, timedelta):
        return f"{value.total_seconds()}s"
    if isinstance(value, float):
        return one_of(repr(value), f"{value:.17g}")
    return one_of(str(value), f"{Decimal(value):e}", f"{Decimal(value):.60f}")


def new_condition(records, raw_times):
    """Returns its text, and its test of a record."""
    path = rng.choice(sorted({path for record in records for path in record}))
    value = rng.choice([value for record in records for value in record.get(path, [])])
    if isinstance(value, (dict, list)) or not rng.randrange(8):
        return f"{path} exists", lambda record: path in record
    name = one_of("=", "!=") if isinstance(value, bool) else one_of("=", "!=", *OPERATORS)
    text = f"{path} {name} {spell(value, raw_times.get(path))}"
    if name == "!=":
        return text, lambda record: value not in record.get(path, [])
    return text, lambda record: any(OPERATORS[name](own, value) for own in record.get(path, []))


def of_command(topic, text):
    decode = [] if topic == "json" else ["--decode", "--schema-registry", REGISTRY]
    command = [JACKDAW, "consume", topic, "-b", BOOTSTRAP, "--exit", "--format", "%o ", "--filter", text, *decode]
    return [int(offset) for offset in subprocess.check_output(command).split()]


def of_console(topic, text):
    query = urllib.parse.urlencode({"filter": text, "view": one_of("auto", "text", "json", "hex", "integer")})
    with urllib.request.urlopen(f"{CONSOLE}/topics/{topic}/messages.jsonl?{query}") as response:
        return [json.loads(line)["offset"] for line in response]


def check(topic, generate, serialize, deserialize, raw_times):
    """`raw_times` has the unit of each time that may also be compared with its number."""
    context = SerializationContext(topic, MessageField.VALUE)
    values = [serialize(generate(), context) for _ in range(RECORDS)]
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "enable.idempotence": True})
    for value in values:
        producer.produce(topic, value, partition=0)
    assert producer.flush(30) == 0, f"{topic} was not written in 30 s"
    records = [flatten(deserialize(value, context), "value", {}) for value in values]
    wrong = []
    for _ in range(CONDITIONS):
        conditions = [new_condition(records, raw_times) for _ in range(one_of(1, 1, 1, 2))]
        text = " and ".join(text for text, _ in conditions)
        expected = [offset for offset, record in enumerate(records) if all(holds(record) for _, holds in conditions)]
        for search in of_command, of_console:
            if (found := search(topic, text)) != expected:
                wrong.append(f"{search.__name__} with `{text}` finds {found}, not {expected}")
    verdict = f"filter-verdicts {topic} agrees with the reference library"
    print(f"FAIL {verdict}: {len(wrong)} wrong with seed {SEED}; {wrong[0]}" if wrong else f"ok {verdict}")
    return not wrong


def check_protobuf(topic, message, generate):
    deserialize = ProtobufDeserializer(message)
    serialize = ProtobufSerializer(message, registry)
    return check(topic, generate, serialize, lambda data, context: from_protobuf(deserialize(data, context)), {})


registry = SchemaRegistryClient({"url": REGISTRY})
avro = AvroSerializer(registry, Path("sale.avsc").read_text()), AvroDeserializer(registry)
units = {"value.created": timedelta(milliseconds=1), "value.shipped": timedelta(microseconds=1)}
results = [
    check_protobuf("proto3", Sale, new_sale),
    check_protobuf("proto2", Legacy, new_legacy),
    check("avro", new_avro, *avro, units),
    check("json", new_json, lambda text, _: text.encode(), parse_json, {}),
]
sys.exit(not all(results))
