//! `jackdaw bench produce`: the same batch again and again, to every partition in turn.

use std::path::Path;

use bytes::Bytes;
use serde_json::{Value, json};

use jackdaw_protocol::messages::ProduceRequest;

use crate::args::{BatchShape, Drive, Observe, Target, bytes};
use crate::control::Control;
use crate::frames::{Outgoing, Template, check_produced, produce_error_at};
use crate::load::{self, Measured, Traffic};
use crate::phase::Plan;
use crate::reporter::Reporter;
use crate::topic::Topic;
use crate::{BenchError, batch, report};

#[derive(Debug, clap::Args)]
pub(crate) struct ProduceArgs {
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    drive: Drive,
    #[command(flatten)]
    batch: BatchShape,
    #[command(flatten)]
    observe: Observe,
    #[command(flatten)]
    work: Work,
    /// Required acknowledgments: 0 (no response), 1 (the leader) or all.
    #[arg(long, default_value = "1", value_parser = ["0", "1", "all", "-1"])]
    acks: String,
    /// Version of the Produce API [default: the highest that both sides support].
    #[arg(long, value_name = "VERSION")]
    produce_version: Option<i16>,
}

/// The amount to send; exactly one of these.
#[derive(Debug, Clone, clap::Args)]
#[group(required = true, multiple = false)]
struct Work {
    /// Requests to send, each with one batch.
    #[arg(long)]
    requests: Option<u64>,
    /// Records to send, rounded up to whole batches.
    #[arg(long)]
    records: Option<u64>,
    /// Bytes of batches to send, rounded up to whole batches.
    #[arg(long, value_parser = bytes)]
    bytes: Option<u64>,
}

impl Work {
    fn requests(&self, records: u64, batch_bytes: u64) -> u64 {
        self.requests
            .or_else(|| self.records.map(|wanted| wanted.div_ceil(records)))
            .or_else(|| self.bytes.map(|wanted| wanted.div_ceil(batch_bytes)))
            .unwrap_or(0)
    }
}

/// The measured settings that the report repeats.
pub(crate) fn drive_json(drive: &Drive) -> Value {
    json!({
        "connections": drive.connections,
        "depth": drive.depth,
        "threads": drive.threads,
        "rate": drive.rate,
        "warmup": drive.warmup,
    })
}

pub(crate) fn run(args: &ProduceArgs, html: Option<&Path>) -> Result<(), BenchError> {
    let reporter = Reporter::new(&args.target.bootstrap_server, &args.observe, html)?;
    args.drive.check()?;
    let acks: i16 = match args.acks.as_str() {
        "0" => 0,
        "1" => 1,
        _ => -1,
    };
    let (batch, records) = batch::build(&args.batch)?;
    let address = args.target.address()?;
    let requests = args.work.requests(records, batch.len() as u64);
    let mut control = None;
    let (topic, version) = if args.target.bare {
        (Topic::imagined(&args.target), args.produce_version.unwrap_or(7))
    } else {
        let client = control.insert(Control::connect(address)?);
        let version = client.version::<ProduceRequest>(args.produce_version)?;
        (Topic::create(client, &args.target, "produce")?, version)
    };
    let load = Load { topic: &topic, batch: &batch, acks, version };
    let plan = Plan { name: "produce", unit: "requests", total: requests };
    let outcome =
        load::run(address, &args.drive, plan, Some(&reporter), args.observe.broker_pid, |thread, connections| {
            ProduceTraffic::new(&load, thread, connections)
        });
    if let Some(client) = control.filter(|_| !args.target.keeps()) {
        client.delete_topic(&topic.name, topic.id)?;
    }
    let settings = json!({
        "partitions": topic.partitions,
        "replication_factor": topic.replication_factor,
        "acks": args.acks,
        "version": version,
        "record_size": args.batch.record_size,
        "records_per_batch": records,
        "batch_bytes": batch.len(),
        "codec": args.batch.codec,
        "load": drive_json(&args.drive),
    });
    let report = report_of("produce", settings, &outcome?, records);
    reporter.finish(&report)
}

/// The common part of the reports of `produce` and `consume`.
pub(crate) fn report_of(command: &str, settings: Value, outcome: &Measured, records_per_request: u64) -> Value {
    report_of_records(command, settings, outcome, outcome.requests * records_per_request)
}

/// The report of a run that moved `records` records in total; 0 if they were not counted.
pub(crate) fn report_of_records(command: &str, settings: Value, outcome: &Measured, records: u64) -> Value {
    let seconds = outcome.elapsed.as_secs_f64();
    let mib = outcome.bytes as f64 / f64::from(1 << 20);
    let mut report = json!({
        "command": command,
        "settings": settings,
        "requests": outcome.requests,
        "bytes": outcome.bytes,
        "seconds": seconds,
        "requests_per_second": outcome.requests as f64 / seconds,
        "mib_per_second": mib / seconds,
        "generator_cpu_seconds": outcome.generator_cpu_seconds,
    });
    // With acks=0 there is nothing that could be timed.
    if !outcome.latency.is_empty() {
        report["latency_us"] = report::latency(&outcome.latency);
    }
    if records > 0 {
        report["records"] = json!(records);
        report["records_per_second"] = json!(records as f64 / seconds);
    }
    if let Some(cost) = outcome.broker {
        report["broker"] = cost.to_json(outcome.requests, records, outcome.bytes);
    }
    report
}

/// What all threads of a run send.
pub(crate) struct Load<'a> {
    pub(crate) topic: &'a Topic,
    pub(crate) batch: &'a Bytes,
    pub(crate) acks: i16,
    pub(crate) version: i16,
}

/// One thread's replay: a template per partition, and each connection's place in the round.
pub(crate) struct ProduceTraffic {
    templates: Vec<Template>,
    fence: Template,
    next: Vec<usize>,
    error_at: usize,
    batch_bytes: u64,
    acks: i16,
}

impl ProduceTraffic {
    pub(crate) fn new(load: &Load<'_>, thread: usize, connections: usize) -> Result<Self, BenchError> {
        let template = |partition, acks| Template::produce(load.topic, partition, load.batch, acks, load.version);
        let templates: Vec<Template> = (0..load.topic.partitions.max(1))
            .map(|partition| template(partition, load.acks))
            .collect::<Result<_, _>>()?;
        let count = templates.len();
        Ok(Self {
            // Connections begin at different partitions, so that they do not march in step over one after another.
            next: (0..connections).map(|connection| (thread * connections + connection) % count).collect(),
            templates,
            fence: template(0, 1)?,
            error_at: produce_error_at(load.topic, load.version)?,
            batch_bytes: load.batch.len() as u64,
            acks: load.acks,
        })
    }
}

impl Traffic for ProduceTraffic {
    fn request(&mut self, connection: usize, correlation_id: i32, out: &mut Outgoing) {
        let next = &mut self.next[connection];
        self.templates[*next].put(correlation_id, out);
        *next = if *next + 1 == self.templates.len() { 0 } else { *next + 1 };
    }

    fn answer(&mut self, _connection: usize, answer: &[u8]) -> Result<u64, BenchError> {
        check_produced(answer, self.error_at)?;
        Ok(self.batch_bytes)
    }

    fn unanswered(&self) -> Option<u64> {
        (self.acks == 0).then_some(self.batch_bytes)
    }

    fn fence(&mut self, _connection: usize, correlation_id: i32, out: &mut Outgoing) {
        self.fence.put(correlation_id, out);
    }
}
