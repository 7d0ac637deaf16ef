//! `jackdaw bench share`: the members of a share group fetch and accept every record of a filled topic.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use jackdaw_client::share::{AcknowledgeType, Delivery, Outcome, ShareConsumer, ShareOptions};
use jackdaw_client::{Client, ClientError, EARLIEST, LATEST, READ_UNCOMMITTED, RESOURCE_GROUP, group_id, human};
use jackdaw_protocol::messages::{DeleteGroupsRequest, ResponseError, ShareGroupDescribeRequest};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::args::{BatchShape, Observe, Target};
use crate::control::Control;
use crate::load::Measured;
use crate::phase::{Phase, Plan, Recorder};
use crate::process::{Watch, own_cpu_seconds};
use crate::reporter::Reporter;
use crate::timeline::Sample;
use crate::topic::Topic;
use crate::{BenchError, consume, produce, report};

/// How long joining may take, and how long a run may go without a new record.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, clap::Args)]
pub(crate) struct ShareArgs {
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    batch: BatchShape,
    #[command(flatten)]
    observe: Observe,
    /// Number of records to produce and then consume, in whole batches of 16 KiB unless --batch-size is given.
    #[arg(long, required_unless_present = "existing", conflicts_with = "existing", value_parser = clap::value_parser!(u64).range(1..))]
    records: Option<u64>,
    /// Number of additional records that are consumed first, and not measured.
    #[arg(long, default_value_t = 0, value_name = "RECORDS")]
    warmup: u64,
    /// Number of members of the share group.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..))]
    consumers: u16,
    /// Number of records that a fetch acquires, like max.poll.records.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(i32).range(1..), value_name = "RECORDS")]
    max_records: i32,
    /// Never exceed --max-records to complete a batch, like share.acquire.mode=record_limit.
    #[arg(long)]
    record_limit: bool,
    /// Group config; may be repeated.
    #[arg(long = "group-config", value_name = "KEY=VALUE", value_parser = human::setting)]
    group_configs: Vec<(String, String)>,
    /// Number of load generator threads.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    threads: u16,
}

pub(crate) fn run(args: &ShareArgs, html: Option<&Path>) -> Result<(), BenchError> {
    let reporter = Reporter::new(&args.target.bootstrap_server, &args.observe, html)?;
    let control = Control::connect(args.target.address()?)?;
    control.version::<ShareGroupDescribeRequest>(None).map_err(|_| {
        BenchError::Arguments(format!("{} does not support share groups", args.target.bootstrap_server))
    })?;
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(args.threads.into()).enable_all().build()?;
    let topic = Topic::create(&control, &args.target, "share")?;
    let produced = match args.records {
        Some(records) => consume::fill(&control, &args.target, &args.batch, &topic, |_, per_batch| {
            records.saturating_add(args.warmup).div_ceil(per_batch)
        }),
        None => Ok(0),
    };
    let report = produced.and_then(|produced| runtime.block_on(run_group(args, &topic, produced, &reporter)));
    if !args.target.keeps() {
        control.delete_topic(&topic.name, topic.id)?;
    }
    reporter.finish(&report?)
}

/// Configures a new group, measures it, and deletes it.
async fn run_group(
    args: &ShareArgs,
    topic: &Topic,
    produced: u64,
    reporter: &Reporter<'_>,
) -> Result<Value, BenchError> {
    let security = args.target.command_config.as_deref().map(jackdaw_client::read_security).transpose();
    let security = security.map_err(BenchError::Arguments)?.unwrap_or_default();
    let client = Arc::new(Client::connect_by(std::slice::from_ref(&args.target.bootstrap_server), security).await?);
    let metadata = client.ready_topic(&topic.name, false).await?;
    let progress = Arc::new(Mutex::new(Progress::of(&client, &metadata, produced).await?));

    let group = format!("bench-share-{}", uuid::Uuid::new_v4().simple());
    let mut configs = vec![("share.auto.offset.reset".to_owned(), "earliest".to_owned())];
    configs.extend_from_slice(&args.group_configs);
    client.alter_configs((RESOURCE_GROUP, &group), &configs, &[], false).await?;
    let options =
        ShareOptions { max_records: args.max_records, is_exact: args.record_limit, ..ShareOptions::default() };
    let start = |_| ShareConsumer::start(&client, &group, metadata.clone(), options);
    let mut consumers: Vec<ShareConsumer> = (0..args.consumers).map(start).collect();
    let measured = match wait_until_stable(&client, &group, &consumers).await {
        Ok(()) => measure(args, &mut consumers, &progress, reporter).await,
        Err(error) => Err(error),
    };
    let closed = consumers.into_iter().map(ShareConsumer::close).collect::<JoinSet<_>>().join_all().await;
    let keys: Vec<String> = configs.into_iter().map(|(key, _)| key).collect();
    let deleted = if args.target.keep { Ok(()) } else { delete_group(&client, &group, &keys).await };
    let (measured, tally) = measured?;
    for (outcomes, left) in closed {
        check(outcomes).and(left)?;
    }
    deleted?;

    let settings = json!({
        "group": group,
        "partitions": topic.partitions,
        "replication_factor": topic.replication_factor,
        "consumers": args.consumers,
        "max_records": args.max_records,
        "record_limit": args.record_limit,
        "record_size": args.records.map(|_| args.batch.record_size),
        "threads": args.threads,
        "warmup": args.warmup,
    });
    let mut report = produce::report_of_records("share", settings, &measured, tally.records);
    report["redelivered_records"] = json!(tally.redelivered);
    if let Some(cost) = measured.broker.filter(|cost| cost.cpu_seconds() > 0.0) {
        report["broker"]["records_per_cpu_second"] = json!(tally.records as f64 / cost.cpu_seconds());
    }
    Ok(report)
}

/// Waits until every member has its final assignment, so that the measurement includes no rebalance.
async fn wait_until_stable(client: &Client, group: &str, consumers: &[ShareConsumer]) -> Result<(), BenchError> {
    let request = ShareGroupDescribeRequest::default().with_group_ids(vec![group_id(group)]);
    let deadline = Instant::now() + STALL_TIMEOUT;
    while Instant::now() < deadline {
        tokio::time::sleep(POLL_INTERVAL).await;
        let assignments = consumers.iter().map(ShareConsumer::assignment).collect::<Result<Vec<_>, _>>()?;
        if assignments.iter().any(|partitions| partitions.is_empty()) {
            continue;
        }
        let Some(found) = client.coordinator(group).await?.send(&request).await?.groups.pop() else { continue };
        ClientError::check(format!("group {group}"), found.error_code, found.error_message.as_deref())?;
        if found.members.iter().all(|member| member.member_epoch == found.group_epoch) {
            return Ok(());
        }
    }
    Err(stalled(consumers.iter().find_map(ShareConsumer::failure).map(|it| it.error), "no stable assignment"))
}

fn stalled(cause: Option<ClientError>, what: &'static str) -> BenchError {
    cause.map_or(BenchError::Stalled { what, seconds: STALL_TIMEOUT.as_secs() }, BenchError::from)
}

async fn delete_group(client: &Client, group: &str, config_keys: &[String]) -> Result<(), ClientError> {
    client.alter_configs((RESOURCE_GROUP, group), &[], config_keys, false).await?;
    let request = DeleteGroupsRequest::default().with_groups_names(vec![group_id(group)]);
    let response = client.coordinator(group).await?.send(&request).await?;
    let code = response.results.first().map_or(ResponseError::GroupIdNotFound.code(), |result| result.error_code);
    ClientError::check(format!("deletion of group {group}"), code, None)
}

/// The counts of one phase.
struct Tally {
    /// The time from the start of a poll to its records, which includes the acknowledgement of the previous ones.
    latency: Histogram<u64>,
    bytes: u64,
    /// First deliveries only.
    records: u64,
    redelivered: u64,
    recorder: Recorder,
}

impl Tally {
    fn new(recorder: Recorder) -> Tally {
        Tally { latency: report::histogram(), bytes: 0, records: 0, redelivered: 0, recorder }
    }
}

/// The offsets that the group has received.
struct Progress {
    /// For each partition, its offsets at the start, and a bit for each of them.
    partitions: BTreeMap<i32, (RangeInclusive<i64>, Vec<u64>)>,
    remaining: u64,
    advanced_at: Instant,
    tally: Tally,
}

impl Progress {
    /// Waits until the high watermarks include the `produced` records.
    async fn of(client: &Client, topic: &jackdaw_client::Topic, produced: u64) -> Result<Progress, BenchError> {
        let all = |time| topic.partitions.keys().map(|&partition| (partition, time)).collect::<Vec<_>>();
        let deadline = Instant::now() + STALL_TIMEOUT;
        let mut ends = client.list_offsets(&topic.name, &all(LATEST), READ_UNCOMMITTED).await?;
        while ends.values().sum::<i64>().unsigned_abs() < produced {
            if Instant::now() > deadline {
                return Err(stalled(None, "unreplicated records in its topic"));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            ends = client.list_offsets(&topic.name, &all(LATEST), READ_UNCOMMITTED).await?;
        }
        let starts = client.list_offsets(&topic.name, &all(EARLIEST), READ_UNCOMMITTED).await?;
        let (mut partitions, mut remaining) = (BTreeMap::new(), 0);
        for ((partition, start), end) in starts.into_iter().zip(ends.into_values()) {
            let count = u64::try_from(end - start).unwrap_or(0);
            partitions.insert(partition, (start..=end - 1, vec![0; count.div_ceil(64) as usize]));
            remaining += count;
        }
        Ok(Progress { partitions, remaining, advanced_at: Instant::now(), tally: Tally::new(Recorder::default()) })
    }

    /// Counts the deliveries of a poll that began at `started`.
    fn add_poll(&mut self, deliveries: &[Delivery], started: Instant) {
        let (latency, records, bytes) = (started.elapsed(), self.tally.records, self.tally.bytes);
        deliveries.iter().for_each(|delivery| self.add(delivery));
        let tally = &mut self.tally;
        tally.latency.saturating_record(u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX));
        let sample = Sample { latency: Some(latency), count: tally.records - records, bytes: tally.bytes - bytes };
        tally.recorder.record(started + latency, sample);
    }

    fn add(&mut self, delivery: &Delivery) {
        self.tally.bytes += delivery.batches.iter().map(|batch| batch.size_in_bytes() as u64).sum::<u64>();
        for range in &delivery.acquired {
            let (first, again) = self.mark(delivery.partition, &range.offsets);
            self.tally.records += first;
            self.tally.redelivered += again;
        }
        for gap in &delivery.gaps {
            self.mark(delivery.partition, gap);
        }
    }

    /// Returns how many of the offsets are new, and how many were received before.
    fn mark(&mut self, partition: i32, offsets: &RangeInclusive<i64>) -> (u64, u64) {
        let Some((all, bits)) = self.partitions.get_mut(&partition) else { return (0, 0) };
        let (mut first, mut again) = (0, 0);
        for offset in *offsets.start().max(all.start())..=*offsets.end().min(all.end()) {
            let index = (offset - all.start()) as usize;
            let (word, bit) = (&mut bits[index / 64], 1 << (index % 64));
            *(if *word & bit == 0 { &mut first } else { &mut again }) += 1;
            *word |= bit;
        }
        if first > 0 {
            self.remaining -= first;
            self.advanced_at = Instant::now();
        }
        (first, again)
    }
}

fn lock(progress: &Mutex<Progress>) -> MutexGuard<'_, Progress> {
    progress.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn measure(
    args: &ShareArgs,
    consumers: &mut Vec<ShareConsumer>,
    progress: &Arc<Mutex<Progress>>,
    reporter: &Reporter<'_>,
) -> Result<(Measured, Tally), BenchError> {
    let after_warmup = lock(progress).remaining.saturating_sub(args.warmup);
    let warmup = Phase::unmeasured(Plan { name: "warm-up", unit: "records", total: args.warmup });
    lock(progress).tally = Tally::new(warmup.recorder());
    let mut tasks = spawn(consumers, progress, after_warmup);
    collect(&mut tasks, consumers, usize::MAX).await?;
    drop(warmup);
    if lock(progress).remaining == 0 {
        return Err(BenchError::Arguments("the topic has no records left to measure after the warm-up".to_owned()));
    }

    let watch = Watch::start(args.observe.broker_pid)?;
    let phase = reporter.measure(Plan { name: "share", unit: "records", total: lock(progress).remaining });
    lock(progress).tally = Tally::new(phase.recorder());
    let (started, own) = (Instant::now(), own_cpu_seconds());
    let mut tasks = spawn(consumers, progress, 0);
    // The first member ends when the last records have been acknowledged. The others wait for their empty fetches.
    let first = collect(&mut tasks, consumers, 1).await;
    let (elapsed, generator_cpu_seconds) = (started.elapsed(), own_cpu_seconds() - own);
    let broker = watch.map(Watch::stop).transpose()?;
    first?;
    collect(&mut tasks, consumers, usize::MAX).await?;
    let tally = std::mem::replace(&mut lock(progress).tally, Tally::new(Recorder::default()));
    let (latency, requests) = (tally.latency.clone(), tally.latency.len());
    Ok((Measured { latency, requests, bytes: tally.bytes, elapsed, broker, generator_cpu_seconds }, tally))
}

type Tasks = JoinSet<(ShareConsumer, Result<(), BenchError>)>;

/// Starts a task for each consumer, which runs until only `remaining` offsets are left.
fn spawn(consumers: &mut Vec<ShareConsumer>, progress: &Arc<Mutex<Progress>>, remaining: u64) -> Tasks {
    lock(progress).advanced_at = Instant::now();
    let task = |mut consumer: ShareConsumer| {
        let progress = Arc::clone(progress);
        async move {
            let result = accept_until(&mut consumer, &progress, remaining).await;
            (consumer, result)
        }
    };
    consumers.drain(..).map(task).collect()
}

/// Takes back the consumers of up to `count` tasks as they end.
async fn collect(tasks: &mut Tasks, consumers: &mut Vec<ShareConsumer>, count: usize) -> Result<(), BenchError> {
    for _ in 0..count {
        let Some(joined) = tasks.join_next().await else { break };
        let (consumer, result) = joined.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
        consumers.push(consumer);
        result?;
    }
    Ok(())
}

async fn accept_until(
    consumer: &mut ShareConsumer,
    progress: &Mutex<Progress>,
    remaining: u64,
) -> Result<(), BenchError> {
    while lock(progress).remaining > remaining {
        let started = Instant::now();
        let polled = consumer.poll(None).await?;
        check(polled.outcomes)?;
        let mut progress = lock(progress);
        if !polled.deliveries.is_empty() {
            progress.add_poll(&polled.deliveries, started);
        } else if progress.advanced_at.elapsed() > STALL_TIMEOUT {
            return Err(stalled(consumer.failure().map(|failure| failure.error), "no new record"));
        }
        for delivery in &polled.deliveries {
            for range in &delivery.acquired {
                consumer.acknowledge(delivery, range.offsets.clone(), AcknowledgeType::Accept);
            }
        }
    }
    Ok(check(consumer.commit().await)?)
}

fn check(outcomes: Vec<Outcome>) -> Result<(), ClientError> {
    outcomes.into_iter().try_for_each(|outcome| outcome.result)
}
