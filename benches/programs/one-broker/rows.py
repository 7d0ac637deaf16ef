"""The rows that `benches/run` measures: what is asked of each system, and what is aimed at.

`work` gives each system its amount. The amounts differ since the systems do: figures are per request, GiB or second.
Besides kafka and jackdaw there are the limits, each a program of `jackdaw bench limit`: `echo` answers frames, `store`
also checksums and writes them, `sendfile` answers with that many bytes from a cached file.

An aim is `of` another system in its row, or of (row, system). With `rests`, the disk first ends what earlier runs have left to it.
"""

from runner import amount

SMALL = "produce --record-size 100 --warmup 20000"
BATCHES = "produce --record-size 1KiB --connections 8 --depth 5 --partitions 16 --warmup 500"

MANY = "produce --record-size 1KiB --batch-size 16KiB --connections 16 --depth 32 --warmup 500 --acks all"
SINGLE = "produce --record-size 1KB --connections 16 --partitions 100 --warmup 500 --acks all"
FLUSH = "--config flush.messages=1"

# Kafka before it is measured: each kind of work, until the time is up.
WARM_UP = [
    "produce --requests 100000 --connections 16 --depth 5 --partitions 4",
    "produce --bytes 256MiB --record-size 1KiB --batch-size 16KiB --connections 8 --depth 5 --partitions 16",
    f"{SINGLE} --depth 5 --requests 3000 {FLUSH}",
    "consume --fill 64MiB --bytes 1GiB --depth 2 --connections 2",
    "latency --records 5000 --warmup 0",
]

CPU_REQUEST, CPU_GIB = "broker.cpu_us_per_request", "broker.cpu_seconds_per_gib"
RATE, MIB = "requests_per_second", "mib_per_second"


def cpu(metric, share):
    return {"text": f"CPU ≤ {share} of Kafka's", "metric": metric, "of": "kafka", "most": eval_share(share)}


def eval_share(share):
    top, bottom = share.split("/")
    return int(top) / int(bottom)


def most(metric, of, factor, text):
    return {"text": text, "metric": metric, "of": of, "most": factor}


def least(metric, of, factor, text):
    return {"text": text, "metric": metric, "of": of, "least": factor}


def ratio(metric, of, text):
    """A comparison that is reported, but has no target."""
    return {"text": text, "metric": metric, "of": of}


def durable(name, title, unsynced, partitions, more_aims=()):
    """Two rows: batches that are acknowledged from the disk, and from the page cache."""
    both = {"kind": "produce", "show": [CPU_GIB, MIB], "rests": True}
    synced = {
        "name": name,
        "title": title,
        "command": f"{MANY} --partitions {partitions}",
        "work": {"kafka": f"--bytes 64MiB {FLUSH}", "jackdaw": "--bytes 1GiB"},
        "aims": [
            *more_aims,
            least(MIB, "kafka", 10, "≥ 10 × Kafka's throughput"),
            ratio(MIB, (unsynced, "jackdaw"), "throughput relative to that without fsync"),
        ],
    }
    cached = {
        "name": unsynced,
        "title": "the same from the page cache (write.caching=true)",
        "command": f"{MANY} --partitions {partitions} --write-caching",
        "work": {"jackdaw": "--bytes 1GiB"},
        "aims": [],
    }
    return [both | synced, both | cached]


def connections(count: int) -> dict[str, object]:
    return {
        "name": f"{count:,} connections",
        "title": f"1 KiB records in 16 KiB batches, {count:,} connections, depth 1, 100 partitions",
        "kind": "produce",
        "command": f"produce --record-size 1KiB --batch-size 16KiB --connections {amount(count, quick=count // 100)}"
        f" --depth 1 --partitions 100 --warmup {2 * count} --write-caching",
        "work": {"kafka": "--bytes 1GiB", "jackdaw": "--bytes 1GiB"},
        "show": [CPU_GIB, MIB, "latency_us.p99"],
        "aims": [
            ratio(CPU_GIB, "kafka", "CPU relative to Kafka's"),
            ratio(MIB, "kafka", "throughput relative to Kafka's"),
            most("latency_us.p99", "kafka", 1, "p99 ≤ Kafka's"),
        ],
        "rests": True,
    }


def of_sync(metric, row, text):
    """A latency relative to the same quantile of a row of `limit fdatasync`."""
    return ratio(metric, (row, "disk"), text) | {"of_metric": f"fdatasync_us.{metric.partition('.')[2]}"}


ROWS = [
    {
        "name": "small, 16 connections",
        "title": "100 B records, unbatched, 16 connections, depth 5",
        "kind": "produce",
        "command": f"{SMALL} --connections 16 --depth 5 --write-caching",
        "work": {"kafka": "--requests 100000", "jackdaw": "--requests 700000", "echo": "--requests 1000000"},
        "show": [CPU_REQUEST, RATE],
        "aims": [
            cpu(CPU_REQUEST, "1/7"),
            ratio(RATE, "echo", "rate relative to the echo baseline"),
        ],
        "count_syscalls": True,
    },
    {
        "name": "small, 16 partitions",
        "title": "the same over 16 partitions",
        "kind": "produce",
        "command": f"{SMALL} --connections 16 --depth 5 --partitions 16 --write-caching",
        "work": {"kafka": "--requests 100000", "jackdaw": "--requests 700000"},
        "show": [CPU_REQUEST, RATE],
        "aims": [ratio(CPU_REQUEST, "kafka", "CPU relative to Kafka's")],
    },
    {
        "name": "small, deep",
        "title": "100 B records, unbatched, 4 connections, depth 64",
        "kind": "produce",
        "command": f"{SMALL} --connections 4 --depth 64 --write-caching",
        "work": {"kafka": "--requests 60000", "jackdaw": "--requests 2000000", "echo": "--requests 5000000"},
        "show": [CPU_REQUEST, RATE],
        "aims": [least(RATE, "kafka", 20, "rate ≥ 20 × Kafka's")],
    },
    {
        "name": "small, alone",
        "title": "100 B records, unbatched, 1 connection, depth 1",
        "kind": "produce",
        "command": "produce --record-size 100 --connections 1 --depth 1 --write-caching --warmup 5000",
        "work": {"kafka": "--requests 15000", "jackdaw": "--requests 50000", "echo": "--requests 50000"},
        "show": [CPU_REQUEST, "latency_us.p50", "latency_us.p99"],
        "aims": [
            cpu(CPU_REQUEST, "1/2"),
            ratio(CPU_REQUEST, "echo", "CPU relative to the echo baseline"),
            ratio("latency_us.p50", "echo", "p50 relative to the echo baseline"),
        ],
        "count_syscalls": True,
    },
    {
        "name": "batches of 16 KiB",
        "title": "1 KiB records in 16 KiB batches, 8 connections, 16 partitions",
        "kind": "produce",
        "command": f"{BATCHES} --batch-size 16KiB --write-caching",
        "work": {"kafka": "--bytes 512MiB", "jackdaw": "--bytes 1GiB", "store": "--bytes 1GiB"},
        "show": [CPU_GIB, MIB],
        "aims": [
            ratio(CPU_GIB, "kafka", "CPU relative to Kafka's"),
            ratio(CPU_GIB, "store", "CPU relative to receive + CRC + pwrite"),
        ],
        "rests": True,
    },
    {
        "name": "batches of 64 KiB",
        "title": "1 KiB records in 64 KiB batches",
        "kind": "produce",
        "command": f"{BATCHES} --batch-size 64KiB --write-caching",
        "work": {"kafka": "--bytes 1GiB", "jackdaw": "--bytes 1GiB", "store": "--bytes 1GiB"},
        "show": [CPU_GIB, MIB],
        "aims": [ratio(CPU_GIB, "kafka", "CPU relative to Kafka's"), most(CPU_GIB, "store", 1.3, "≤ 1.3 × (receive + CRC + pwrite)")],
    },
    {
        "name": "batches of 800 KB",
        "title": "100 B records in 800 KB batches, 4 connections",
        "kind": "produce",
        "command": "produce --record-size 100 --batch-size 800KB --connections 4 --depth 2 --partitions 16"
        " --warmup 50 --write-caching",
        "work": {"kafka": "--bytes 1GiB", "jackdaw": "--bytes 1GiB", "store": "--bytes 1GiB"},
        "show": [CPU_GIB, MIB],
        "aims": [cpu(CPU_GIB, "1/3"), most(CPU_GIB, "store", 1.2, "≤ 1.2 × (receive + CRC + pwrite)")],
    },
    connections(2_000),
    connections(10_000),
    *durable(
        "durable",
        "durable: acks=all, 16 KiB batches, 16 partitions, 16 connections, depth 32; Kafka with flush.messages=1",
        "acks=all unsynced",
        16,
        [cpu(CPU_GIB, "1/8")],
    ),
    *durable("durable, 100 partitions", "durable, 16 KiB batches over 100 partitions", "acks=all unsynced, 100 partitions", 100),
    {
        "name": "durable, small",
        "title": "durable, 1 KB records, unbatched, 100 partitions, 16 connections, depth 5",
        "kind": "produce",
        "command": f"{SINGLE} --depth 5",
        "work": {"kafka": f"--requests 5000 {FLUSH}", "jackdaw": "--requests 50000"},
        "show": [CPU_REQUEST, RATE, "latency_us.p99"],
        "aims": [],
        "rests": True,
    },
    {
        "name": "durable, paced",
        "title": "the same at 1,000 records/s (open loop)",
        "kind": "produce",
        "command": f"{SINGLE} --depth 64 --rate 1000",
        "work": {"kafka": f"--requests 2000 {FLUSH}", "jackdaw": "--requests 5000"},
        "show": ["latency_us.p50", "latency_us.p99"],
        "aims": [
            of_sync("latency_us.p50", "fdatasync, reused", "p50 relative to the fdatasync of a reused file"),
            of_sync("latency_us.p99", "fdatasync, reused", "p99 relative to the fdatasync of a reused file"),
        ],
        "rests": True,
    },
    {
        "name": "fdatasync, reused",
        "title": "baseline: overwrite 1 KB of a reused file and fdatasync",
        "kind": "machine",
        "work": {"disk": "limit fdatasync --write-size 1KB --reuse 16MiB --count 5000"},
        "show": ["fdatasync_us.p50", "fdatasync_us.p99"],
        "aims": [],
        "rests": True,
    },
    {
        "name": "durable, alone",
        "title": "durable, one 16 KiB batch at a time",
        "kind": "latency",
        "command": "latency --record-size 1KiB --batch-size 16KiB --acks all --warmup 200",
        "work": {"kafka": f"--records 1000 {FLUSH}", "jackdaw": "--records 2000"},
        "show": ["round_trip_us.p50", "round_trip_us.p99"],
        "aims": [of_sync("round_trip_us.p99", "fdatasync", "p99 relative to the disk's fdatasync p99")],
        "rests": True,
    },
    {
        "name": "fdatasync",
        "title": "baseline: append 16 KiB and fdatasync",
        "kind": "machine",
        "work": {"disk": "limit fdatasync --write-size 16KiB --count 2000"},
        "show": ["fdatasync_us.p50", "fdatasync_us.p99"],
        "aims": [],
    },
    {
        "name": "fetch 1 MiB",
        "title": "fetch 1 MiB from the page cache, 1 connection, depth 2",
        "kind": "consume",
        "command": "consume --fetch-size 1MiB --depth 2 --verify headers --warmup 500",
        "work": {"kafka": "--bytes 4GiB", "jackdaw": "--bytes 4GiB", "sendfile 1MiB": "--bytes 4GiB"},
        "show": [CPU_GIB, MIB],
        "aims": [
            most(CPU_GIB, "kafka", 0.45, "CPU ≤ 0.45 of Kafka's"),
            most(CPU_GIB, "sendfile 1MiB", 1.15, "CPU ≤ 1.15 × bare sendfile"),
            least(MIB, ("loopback", "kernel"), 0.8, "≥ 80 % of the raw loopback rate"),
        ],
    },
    {
        "name": "loopback",
        "title": "baseline: 1 MiB writes through a loopback socket",
        "kind": "machine",
        "work": {"kernel": "limit loopback --write-size 1MiB --bytes 4GiB"},
        "show": [MIB],
        "aims": [],
    },
    {
        "name": "fetch 64 KiB",
        "title": "fetch 64 KiB, 4 connections, depth 2",
        "kind": "consume",
        "command": "consume --fetch-size 64KiB --connections 4 --depth 2 --verify headers --warmup 2000",
        "work": {"kafka": "--bytes 2GiB", "jackdaw": "--bytes 4GiB", "sendfile 64KiB": "--bytes 4GiB"},
        "show": [CPU_GIB, MIB],
        "aims": [
            ratio(CPU_GIB, "kafka", "CPU relative to Kafka's"),
            most(CPU_GIB, "sendfile 64KiB", 1.15, "CPU ≤ 1.15 × bare sendfile"),
        ],
    },
    {
        "name": "end to end",
        "title": "one record at a time to a waiting consumer",
        "kind": "latency",
        "command": "latency --write-caching",
        "work": {"kafka": "--records 5000", "jackdaw": "--records 20000", "echo": "--records 20000"},
        "show": ["end_to_end_us.p50", "end_to_end_us.p99", "round_trip_us.p50"],
        "aims": [
            most("end_to_end_us.p50", "kafka", 0.5, "p50 ≤ 1/2 of Kafka's"),
            ratio("end_to_end_us.p99", "kafka", "p99 relative to Kafka's"),
            {
                "text": "p50 ≤ 3 × the echo round trip",
                "metric": "end_to_end_us.p50",
                "of": "echo",
                "of_metric": "round_trip_us.p50",
                "most": 3,
            },
        ],
    },
    {
        "name": "start",
        "title": "startup on an empty directory, then idle, then 1,000 idle connections",
        "kind": "start",
        "work": {"kafka": "--idle 3", "jackdaw": "--idle 10 --idle-alone 10"},
        "show": [
            "first_answer_ms", "idle.anonymous_kib", "idle.cpu_percent", "idle.wakeups_per_second",
            "idle_alone.anonymous_kib", "idle_alone.wakeups_per_second", "idle_connections.anonymous_bytes_each",
        ],
        "aims": [
            {"text": "first response ≤ 20 ms", "metric": "first_answer_ms", "most": 20},
            {"text": "≤ 2 wake-ups/s, one connection", "metric": "idle.wakeups_per_second", "most": 2},
            {"text": "≤ 2 wake-ups/s, no connections", "metric": "idle_alone.wakeups_per_second", "most": 2},
            {"text": "idle CPU ≤ 0.1 % of a core", "metric": "idle.cpu_percent", "most": 0.1},
            {"text": "≤ 8 KiB per idle connection", "metric": "idle_connections.anonymous_bytes_each", "most": 8192},
        ],
    },
]
