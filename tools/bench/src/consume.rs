//! `jackdaw bench consume`: raw Fetch requests over a filled log; the answers are checked batch by batch.

use std::collections::VecDeque;
use std::path::Path;

use jackdaw_protocol::messages::{FetchRequest, ProduceRequest};
use jackdaw_protocol::records::{Header, verify_stored};
use serde_json::json;

use crate::args::{BatchShape, Drive, Observe, Target, bytes};
use crate::control::Control;
use crate::frames::{FetchTemplate, Outgoing, Template, fetched};
use crate::load::{self, Traffic};
use crate::phase::Plan;
use crate::produce::{Load, ProduceTraffic, drive_json, report_of};
use crate::reporter::Reporter;
use crate::topic::Topic;
use crate::wire::refuse;
use crate::{BenchError, batch};

#[derive(Debug, clap::Args)]
pub(crate) struct ConsumeArgs {
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    drive: Drive,
    #[command(flatten)]
    batch: BatchShape,
    #[command(flatten)]
    observe: Observe,
    /// Maximum bytes per Fetch request.
    #[arg(long, default_value = "1MiB", value_parser = bytes, value_name = "BYTES")]
    fetch_size: u64,
    /// Total bytes to read; the log is reread from its start as often as needed.
    #[arg(long, value_parser = bytes, value_name = "BYTES")]
    bytes: u64,
    /// Produce this many bytes to the topic first.
    #[arg(long, default_value = "256MiB", value_parser = bytes, value_name = "BYTES")]
    fill: u64,
    /// How to verify each fetched batch: CRC and header, the header only, or not at all.
    #[arg(long, default_value = "crc", value_parser = ["crc", "headers", "none"])]
    verify: String,
    /// Version of the Fetch API [default: the highest that both sides support].
    #[arg(long, value_name = "VERSION")]
    fetch_version: Option<i16>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verify {
    Crc,
    Headers,
    Nothing,
}

pub(crate) fn run(args: &ConsumeArgs, html: Option<&Path>) -> Result<(), BenchError> {
    let reporter = Reporter::new(&args.target.bootstrap_server, &args.observe, html)?;
    args.drive.check()?;
    let verify = match args.verify.as_str() {
        "crc" => Verify::Crc,
        "headers" => Verify::Headers,
        _ => Verify::Nothing,
    };
    let address = args.target.address()?;
    let requests = args.bytes.div_ceil(args.fetch_size);
    let max_bytes = i32::try_from(args.fetch_size).map_err(|error| BenchError::Arguments(error.to_string()))?;
    let mut control = None;
    let (topic, version) = if args.target.bare {
        (Topic::imagined(&args.target), args.fetch_version.unwrap_or(11))
    } else {
        let client = control.insert(Control::connect(address)?);
        let version = client.version::<FetchRequest>(args.fetch_version)?;
        let topic = Topic::create(client, &args.target, "consume")?;
        if !args.target.existing {
            fill(client, &args.target, &args.batch, &topic, |batch_bytes, _| args.fill.div_ceil(batch_bytes))?;
        }
        (topic, version)
    };
    let reading = Reading { topic: &topic, max_bytes, version, verify, bare: args.target.bare };
    let plan = Plan { name: "consume", unit: "requests", total: requests };
    let outcome =
        load::run(address, &args.drive, plan, Some(&reporter), args.observe.broker_pid, |thread, connections| {
            FetchTraffic::new(&reading, thread, connections, args.drive.depth)
        });
    if let Some(client) = control.filter(|_| !args.target.keeps()) {
        client.delete_topic(&topic.name, topic.id)?;
    }
    let settings = json!({
        "partitions": topic.partitions,
        "replication_factor": topic.replication_factor,
        "version": version,
        "fetch_size": args.fetch_size,
        "fill": args.fill,
        "verify": args.verify,
        "load": drive_json(&args.drive),
    });
    let report = report_of("consume", settings, &outcome?, 0);
    reporter.finish(&report)
}

/// Produces the data that is read afterwards, and returns the number of records. `batches` computes the number of
/// batches from the bytes and the records of one.
pub(crate) fn fill(
    client: &Control,
    target: &Target,
    shape: &BatchShape,
    topic: &Topic,
    batches: impl FnOnce(u64, u64) -> u64,
) -> Result<u64, BenchError> {
    let shape = BatchShape { batch_size: shape.batch_size.or(Some(16 << 10)), ..shape.clone() };
    let (batch, records) = batch::build(&shape)?;
    let version = client.version::<ProduceRequest>(None)?;
    let load = Load { topic, batch: &batch, acks: 1, version };
    let drive = Drive { connections: 1, depth: 4, threads: 1, rate: None, warmup: 0 };
    let requests = batches(batch.len() as u64, records).max(topic.partitions.unsigned_abs().into());
    let plan = Plan { name: "fill", unit: "requests", total: requests };
    load::run(target.address()?, &drive, plan, None, None, |thread, connections| {
        ProduceTraffic::new(&load, thread, connections)
    })?;
    Ok(requests * records)
}

struct Reading<'a> {
    topic: &'a Topic,
    max_bytes: i32,
    version: i16,
    verify: Verify,
    bare: bool,
}

/// A place in one partition's log, moved on by each answer.
struct Slot {
    partition: usize,
    offset: i64,
}

/// One thread's reading: each request in flight has a slot of its own, since the next offset is known only from the
/// answer before.
struct FetchTraffic {
    templates: Vec<FetchTemplate>,
    /// By connection: slots not in flight, and those in flight in request order.
    idle: Vec<VecDeque<Slot>>,
    in_flight: Vec<VecDeque<Slot>>,
    version: i16,
    verify: Verify,
    bare: bool,
}

impl FetchTraffic {
    fn new(reading: &Reading<'_>, thread: usize, connections: usize, depth: usize) -> Result<Self, BenchError> {
        let partitions = reading.topic.partitions.max(1);
        let template = |partition| Template::fetch(reading.topic, partition, reading.max_bytes, 500, reading.version);
        let slots = |connection: usize| {
            let first = (thread * connections + connection) * depth;
            let count = partitions.unsigned_abs() as usize;
            (first..first + depth).map(|at| Slot { partition: at % count, offset: 0 }).collect()
        };
        Ok(Self {
            templates: (0..partitions).map(template).collect::<Result<_, _>>()?,
            idle: (0..connections).map(slots).collect(),
            in_flight: (0..connections).map(|_| VecDeque::with_capacity(depth)).collect(),
            version: reading.version,
            verify: reading.verify,
            bare: reading.bare,
        })
    }
}

impl Traffic for FetchTraffic {
    fn request(&mut self, connection: usize, correlation_id: i32, out: &mut Outgoing) {
        let slot = self.idle[connection].pop_front().expect("there are as many slots as requests in flight");
        self.templates[slot.partition].put(correlation_id, slot.offset, &mut out.joined);
        self.in_flight[connection].push_back(slot);
    }

    fn answer(&mut self, connection: usize, answer: &[u8]) -> Result<u64, BenchError> {
        let mut slot = self.in_flight[connection].pop_front().expect("the loop matched this response to a request");
        let bytes = if self.bare {
            answer.len()
        } else {
            let fetched = fetched(answer, self.version)?;
            refuse("Fetch", fetched.error_code, None)?;
            let Whole { next, bytes } = whole_batches(fetched.records, slot.offset, self.verify)?;
            slot.offset = if next >= fetched.high_watermark { 0 } else { next };
            bytes
        };
        self.idle[connection].push_back(slot);
        Ok(bytes as u64)
    }
}

/// The whole batches of an answer. One that is cut off at its end comes again with the next answer, and counts there.
#[derive(Debug, PartialEq, Eq)]
struct Whole {
    /// The offset after the last.
    next: i64,
    bytes: usize,
}

/// Walks whole batches: offsets must follow each other from the one asked for.
fn whole_batches(records: &[u8], asked: i64, verify: Verify) -> Result<Whole, BenchError> {
    let damaged = |offset, why: &dyn ToString| BenchError::Damaged { offset, why: why.to_string() };
    let mut rest = records;
    let mut next = None;
    while let Ok(header) = Header::parse(rest) {
        // A broker may cut the last batch off at the size limit.
        let Some((batch, after)) = rest.split_at_checked(header.size_in_bytes()) else { break };
        let (base, last) = (header.base_offset(), header.last_offset());
        match next {
            None if !(base..=last).contains(&asked) => {
                return Err(damaged(base, &format!("the request was for offset {asked}")));
            }
            Some(expected) if base != expected => {
                return Err(damaged(base, &format!("expected offset {expected}")));
            }
            _ => {}
        }
        if verify == Verify::Crc {
            verify_stored(batch).map_err(|error| damaged(base, &error))?;
        }
        let out_of_range = || damaged(base, &"its last offset is out of range");
        let end = last.checked_add(1).filter(|end| base >= 0 && *end > base).ok_or_else(out_of_range)?;
        next = Some(end);
        rest = after;
        if verify == Verify::Nothing && rest.len() > batch.len() {
            // Equal batches, as this program writes them: the last whole one tells the next offset.
            let skip = (rest.len() / batch.len()).saturating_sub(1);
            let skipped = (end - base).saturating_mul(i64::try_from(skip).unwrap_or(0));
            next = Some(end.checked_add(skipped).ok_or_else(out_of_range)?);
            rest = &rest[skip * batch.len()..];
        }
    }
    let bytes = records.len() - rest.len();
    next.map(|next| Whole { next, bytes })
        .ok_or_else(|| damaged(asked, &format!("the response's {} bytes contain no complete batch", records.len())))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
