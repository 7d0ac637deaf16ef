//! `kafka-producer-perf-test`: produces generated records, and prints their throughput and latency.

mod statistics;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use indicatif::ProgressBar;
use jackdaw_records::produce::batches;
use jackdaw_records::produce::input::{Chunk, Input, Line};
use jackdaw_records::produce::transaction::Transactions;
use jackdaw_terminal::output::CliError;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::mpsc;

use crate::client_properties::ClientProperties;
use crate::options::{Flag, Options, Syntax, Tool, usage};
use crate::printing::{print, talk};
use statistics::Statistics;

/// Records are generated in chunks of about this size. Their latency includes the wait in the chunk.
const CHUNK_BYTES: usize = 64 << 10;
/// What a record adds to a chunk besides its value.
const RECORD_OVERHEAD: usize = 64;
const MAX_RECORD_BYTES: usize = 128 << 20;

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-producer-perf-test",
    about: "Measure the throughput and latency of a producer",
    syntax: Syntax::Argparse,
    flags: &[&[
        Flag::value("bootstrap-server", "HOST:PORT,...", "The brokers to connect to; overrides bootstrap.servers"),
        Flag::value("topic", "TOPIC", "The topic to produce to"),
        Flag::value("num-records", "COUNT", "The number of records"),
        Flag::value("throughput", "RATE", "Records per second, or -1 for no limit"),
        Flag::value("record-size", "BYTES", "Send random values of this size"),
        Flag::value("payload-file", "FILE", "Send values chosen at random from this file"),
        Flag::value("payload-delimiter", "REGEX", "The separator in --payload-file; a line feed by default"),
        Flag::switch("payload-monotonic", "Send the numbers from 0"),
        Flag::value("key-distribution", "none|range|random", "Send no keys, or numbers in order or at random"),
        Flag::value("record-key-range", "COUNT", "The number of different keys"),
        Flag::value("random-seed", "SEED", "The seed of random keys and values; 0 by default"),
        Flag::several("command-property", "KEY=VALUE", "Producer properties").or(&["producer-props"]),
        Flag::value("command-config", "FILE", "Producer properties").or(&["producer.config"]),
        Flag::value("transactional-id", "ID", "Produce in transactions with this id"),
        Flag::value("transaction-duration-ms", "MS", "Produce in transactions of this duration; 3000 by default"),
        Flag::value("warmup-records", "COUNT", "Also print a summary without this many first records"),
        Flag::value("reporting-interval", "MS", "The time between progress lines; 5000 by default"),
    ]],
    run: |options| talk(run(options)),
};

async fn run(options: &Options) -> Result<(), CliError> {
    let topic = options.required("topic")?;
    for flag in ["num-records", "throughput"] {
        options.required(flag)?;
    }
    let count = positive(options, "num-records")?.unwrap_or_default();
    let throughput = options.parsed::<f64>("throughput")?.unwrap_or_default();
    if throughput == 0.0 || throughput.is_nan() {
        return Err(usage(format!("--throughput {throughput} sends nothing; give a rate, or -1 for no limit")));
    }
    let warmup = options.parsed::<u64>("warmup-records")?.unwrap_or(0);
    if warmup >= count {
        return Err(usage(format!("--warmup-records {warmup} must be less than --num-records {count}")));
    }
    let interval = Duration::from_millis(positive(options, "reporting-interval")?.unwrap_or(5000));
    let mut properties = ClientProperties::read(options, "perf-producer-client")?;
    let mut settings = properties.producer_settings()?;
    let transaction_ms = positive(options, "transaction-duration-ms")?;
    properties.set_from("transactional.id", options, "transactional-id")?;
    if transaction_ms.is_some() {
        properties.set_default("transactional.id", &format!("performance-producer-{:x}", rand::random::<u128>()));
    }
    if properties.get("transactional.id").is_some() && settings.acks != -1 {
        return Err(usage(format!("Transactions need acks=all, but acks is {}", settings.acks)));
    }
    let records = Records::new(options)?;
    if warmup > 0 {
        print(&format!(
            "Warmup first {warmup} records. Steady state results will print after the complete test summary."
        ))?;
    }
    let (client, topic) = properties.producer(options, topic).await?;
    if let Some(id) = properties.get("transactional.id") {
        let duration = Duration::from_millis(transaction_ms.unwrap_or(3000));
        let timeout_ms = properties.parsed("transaction.timeout.ms", 60_000)?;
        settings.transactions = Some(Transactions::init(&client, id.to_owned(), duration, timeout_ms).await?);
    }

    let statistics = Statistics::new(Instant::now(), interval, warmup);
    let meter = Arc::new(Mutex::new(Meter { in_flight: HashMap::new(), statistics }));
    let (observed, generated) = (Arc::clone(&meter), Arc::clone(&meter));
    settings.observer = Some(Arc::new(move |numbers: &[u64]| observed.lock().acknowledged(numbers)));
    let (sender, chunks) = mpsc::channel(1);
    std::thread::spawn(move || generate(records, count, throughput, &generated, &sender));
    let written = batches::write(&client, topic, settings, chunks, &ProgressBar::hidden()).await;
    let summaries = meter.lock().statistics.summaries(Instant::now());
    summaries.iter().try_for_each(|line| print(line))?;
    match written?.stopped_after {
        Some(sent) => Err(CliError::Failed(format!("Stopped after {sent} of {count} records"))),
        None => Ok(()),
    }
}

fn positive(options: &Options, flag: &str) -> Result<Option<u64>, CliError> {
    match options.parsed::<i64>(flag)? {
        Some(..=0) => Err(usage(format!("--{flag} should be greater than zero."))),
        number => Ok(number.map(i64::unsigned_abs)),
    }
}

/// Generates the keys and values of the records.
struct Records {
    keys: Keys,
    payload: Payload,
    random: StdRng,
}

impl Records {
    fn new(options: &Options) -> Result<Records, CliError> {
        let seed = options.parsed::<i64>("random-seed")?.unwrap_or(0);
        let random = StdRng::seed_from_u64(seed.cast_unsigned());
        Ok(Records { keys: Keys::new(options)?, payload: Payload::new(options)?, random })
    }

    fn key(&mut self, index: u64) -> Option<Vec<u8>> {
        let number = match self.keys {
            Keys::None => return None,
            Keys::InOrder(count) => index % count,
            Keys::Random(count) => self.random.random_range(0..count),
        };
        Some(number.to_string().into_bytes())
    }

    fn value(&mut self, index: u64) -> Vec<u8> {
        match &self.payload {
            Payload::Random(size) => {
                let mut value = vec![0_u8; *size];
                self.random.fill(&mut value[..]);
                value.iter_mut().for_each(|byte| *byte = b'A' + *byte % 26);
                value
            }
            Payload::OneOf(values) => values[self.random.random_range(0..values.len())].clone().into_bytes(),
            Payload::Monotonic => index.to_string().into_bytes(),
        }
    }
}

/// The keys of the records: the numbers below a count, which is positive.
enum Keys {
    None,
    InOrder(u64),
    Random(u64),
}

impl Keys {
    fn new(options: &Options) -> Result<Keys, CliError> {
        match (options.value("key-distribution")?.unwrap_or("none"), positive(options, "record-key-range")?) {
            ("none", None) => Ok(Keys::None),
            ("range", Some(count)) => Ok(Keys::InOrder(count)),
            ("random", Some(count)) => Ok(Keys::Random(count)),
            ("none", Some(_)) => Err(usage("--record-key-range needs --key-distribution range or random")),
            (name @ ("range" | "random"), None) => {
                Err(usage(format!("--key-distribution {name} needs --record-key-range")))
            }
            (name, _) => Err(usage(format!("--key-distribution is {name}, but must be none, range or random"))),
        }
    }
}

/// The values of the records.
enum Payload {
    /// Random uppercase characters.
    Random(usize),
    /// Never empty.
    OneOf(Vec<String>),
    Monotonic,
}

impl Payload {
    fn new(options: &Options) -> Result<Payload, CliError> {
        match (positive(options, "record-size")?, options.value("payload-file")?, options.has("payload-monotonic")) {
            (Some(size), None, false) if size > MAX_RECORD_BYTES as u64 => {
                Err(usage(format!("--record-size {size} exceeds the limit of {MAX_RECORD_BYTES} bytes")))
            }
            (Some(size), None, false) => Ok(Payload::Random(size as usize)),
            (None, Some(path), false) => Payload::read(path, options.value("payload-delimiter")?.unwrap_or("\n")),
            (None, None, true) => Ok(Payload::Monotonic),
            _ => Err(usage("Exactly one of --record-size, --payload-file and --payload-monotonic is required")),
        }
    }

    fn read(path: &str, delimiter: &str) -> Result<Payload, CliError> {
        let absolute = std::path::absolute(path).map_err(CliError::io(path))?;
        print(&format!("Reading payloads from: {}", absolute.display()))?;
        let text = std::fs::read_to_string(path).map_err(CliError::io(path))?;
        let invalid = |error: fancy_regex::Error| usage(format!("--payload-delimiter {delimiter}: {error}"));
        let regex = fancy_regex::Regex::new(delimiter).map_err(invalid)?;
        let values: Result<Vec<String>, _> = regex.split(&text).map(|value| value.map(str::to_owned)).collect();
        let mut values = values.map_err(invalid)?;
        // A delimiter at the end of the file starts no value.
        values.pop_if(|last| last.is_empty());
        if values.is_empty() {
            return Err(usage(format!("--payload-file {path} is empty")));
        }
        print(&format!("Number of records read: {}", values.len()))?;
        Ok(Payload::OneOf(values))
    }
}

/// Times each record from its generation to its acknowledgment.
struct Meter {
    /// The send time and the size of each record, by its number.
    in_flight: HashMap<u64, (Instant, usize)>,
    statistics: Statistics,
}

impl Meter {
    fn acknowledged(&mut self, numbers: &[u64]) {
        let now = Instant::now();
        for number in numbers {
            if let Some((sent, bytes)) = self.in_flight.remove(number) {
                self.statistics.record(*number, bytes, sent, now);
            }
        }
        for line in self.statistics.progress(now) {
            // If standard output fails, the summary reports that.
            let _ = print(&line);
        }
    }
}

/// Generates `count` records, numbered from 1, at `throughput` per second unless that is negative.
fn generate(
    mut records: Records,
    count: u64,
    throughput: f64,
    meter: &Mutex<Meter>,
    chunks: &mpsc::Sender<Result<Chunk, CliError>>,
) {
    let (started, mut sent) = (Instant::now(), 0);
    while sent < count {
        let mut due = count;
        if throughput > 0.0 {
            let next = Duration::try_from_secs_f64(sent as f64 / throughput).unwrap_or(Duration::MAX);
            std::thread::sleep(next.saturating_sub(started.elapsed()));
            due = ((started.elapsed().as_secs_f64() * throughput) as u64).saturating_add(1).clamp(sent + 1, count);
        }
        let (mut lines, mut sizes, mut bytes) = (Vec::new(), Vec::new(), 0);
        while sent < due && bytes < CHUNK_BYTES {
            let key = records.key(sent);
            let value = records.value(sent);
            sent += 1;
            bytes += value.len() + RECORD_OVERHEAD;
            sizes.push((sent, value.len()));
            lines.push(Line { number: sent, parsed: Ok(Input { key, value: Some(value), ..Input::default() }) });
        }
        let now = Instant::now();
        meter.lock().in_flight.extend(sizes.into_iter().map(|(number, size)| (number, (now, size))));
        if chunks.blocking_send(Ok(Chunk { lines, position: 0 })).is_err() {
            return;
        }
    }
}
