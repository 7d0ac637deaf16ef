//! One run, from cluster startup to the verdict.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use jackdaw_checker::entry::Mark;
use jackdaw_client::READ_COMMITTED;
use jackdaw_log_tools::bucket::AuditBucket;
use jackdaw_terminal::output;
use rustix::process::Signal;

use super::admin::Admin;
use super::args::RunArgs;
use super::environment::node::Target;
use super::environment::setup::{self, Means};
use super::exit::RunError;
use super::faults::final_phase;
use super::faults::nemesis::Nemesis;
use super::faults::schedule::{Kind, Schedule};
use super::faults::sequence::Course;
use super::report::bucket;
use super::report::verdict::{self, Ended};
use super::store_checks::StoreChecks;
use super::workloads::broker_assigned;
use super::workloads::clients::Workload;
use super::workloads::group_settings::BrokerAssigned;
use super::workloads::history::Recorder;
use super::workloads::load::{Key, Load, key_name};
use super::workloads::transactional_producer::TRANSACTION;
use super::workloads::{compacted_topic, consumer, copier, offset_checks, rdkafka, share_group};

pub(super) const TOPIC: &str = "chaos";
/// What transactions write, and where it is copied to.
pub(super) const SOURCES: (&str, i32) = ("transactions", 3);
pub(super) const COPIES: (&str, i32) = ("copies", 2);
/// How long a whole cluster may take to start, or to be in order again after the last fault.
const START: Duration = Duration::from_secs(180);
/// How often it is looked whether sends are acknowledged again.
const LOOK: Duration = Duration::from_millis(20);
/// Load without a fault, before the first.
const WARM_UP: Duration = Duration::from_secs(4);
/// How long a heal is waited for; beyond, the run goes on, and fails.
pub(super) const HEAL_MAX: Duration = Duration::from_secs(90);
/// How long clients may take to end their last operations.
const LAST_OPERATIONS: Duration = Duration::from_secs(60);
const FINAL_READS: Duration = Duration::from_secs(120);
/// Of our own producers, each with one key.
const PRODUCERS_MAX: u32 = 48;
const CONSUMERS: u32 = 3;
const NO_PYTHON: &str = "skipped librdkafka because no Python installation has confluent-kafka";

/// Runs it; whether all is well.
pub(super) async fn run(args: &RunArgs, means: &Means, audit: AuditBucket) -> Result<bool, RunError> {
    let seed = setup::seed(args);
    let (kinds, left_out) = means.kinds(args);
    let python = rdkafka::python();
    let mut left_out: Vec<String> =
        left_out.into_iter().chain(python.is_none().then(|| NO_PYTHON.to_owned())).collect();
    if kinds.is_empty() || args.strict && !left_out.is_empty() {
        let why = if args.strict { "--strict does not allow skipping" } else { "no fault kinds remain" };
        return Err(RunError::Broken(format!("{why}: {}", left_out.join("; "))));
    }
    std::fs::create_dir_all(&args.out).map_err(|error| RunError::system(&args.out.display().to_string(), error))?;
    let out = setup::absolute(&args.out)?;
    let bar = progress(args.duration);
    say(
        &bar,
        &format!("seed {seed}, {} fault kinds, {} nodes; output in {}", kinds.len(), args.drawn.nodes, out.display()),
    );
    say(&bar, &format!("configuration: {}", args.drawn.flags()));
    left_out.iter().for_each(|line| say(&bar, line));
    let made = setup::make(args, means, &out, seed, &kinds)?;
    let bootstrap: Vec<String> = (1..=args.drawn.nodes).map(|id| made.plan.address(id)).collect();
    let keys = keys_of((TOPIC, args.drawn.partitions));
    let admin = Admin::new(&bootstrap);
    let mut nemesis = Nemesis::new(made.plan, made.nodes, made.links, admin, keys.clone(), seed);
    nemesis.store = made.store;
    bar.set_message("starting");
    nemesis.start_all()?;
    let groups = prepare(args, &mut nemesis, &mut left_out).await?;
    let producers = args.drawn.partitions.unsigned_abs().min(PRODUCERS_MAX);
    let load = Arc::new(Load {
        bootstrap,
        keys,
        sources: if args.drawn.transactional > 0 { keys_of(SOURCES) } else { Vec::new() },
        copies: if args.drawn.copies() { keys_of(COPIES) } else { Vec::new() },
        seed,
        acks: if args.acks == "all" { -1 } else { 1 },
        pause: Duration::from_secs_f64(f64::from(producers) / f64::from(args.rate)),
        producers,
        consumers: CONSUMERS,
        members: args.drawn.members,
        groups,
        drawn: args.drawn.clone(),
        share_of_large: args.drawn.share_of_large(f64::from(args.rate), args.duration as f64),
        enough: Arc::default(),
    });
    let recorder = Arc::new(Recorder::create(&out.join("history.jsonl"))?);
    let mut workload = Workload::start(&load, &recorder, python.as_deref())?;
    let latest = compacted_topic::start(&mut nemesis.admin, &load.bootstrap, seed).await?;
    let places = offset_checks::start(&mut nemesis.admin, &load).await?;
    let mut store_checks = StoreChecks::start(&mut nemesis, &load, args.duration).await?;
    tokio::time::sleep(WARM_UP).await;
    let schedule = Schedule::new(seed, &kinds, args.drawn.nodes, args.overlap);
    let faults = Course::new(&mut nemesis, &recorder, &bar).run(schedule, args.duration).await?;
    let mut ended = Ended { faults, kinds, left_out, ..Ended::default() };
    bar.set_message("healing faults and reading all records");
    nemesis.heal()?;
    store_checks.await_recovery().await?;
    workload.stop_producers(LAST_OPERATIONS).await;
    let (latest, places) = (latest.stop().await, places.stop().await);
    let store_checks = store_checks.stop(&mut nemesis).await?;
    let is_spared = args.without.contains(&Kind::PowerCutAll);
    ended
        .faults
        .push(final_phase::lose_power(&mut nemesis, &recorder, is_spared, "after the last acknowledgement").await?);
    ended.complaints = compacted_topic::judge(&load.bootstrap, latest).await;
    offset_checks::judge(&load, places, &mut ended.complaints, &mut ended.left_out).await;
    let read = finish(&mut nemesis, &mut workload, &load, &recorder, is_spared, &mut ended).await?;
    bar.set_message("checking the bucket");
    store_checks.judge(audit, &mut nemesis, &load, &read, &mut ended).await;
    bar.set_message("stopping nodes and comparing replicas");
    stop_nodes(&mut nemesis, &mut ended)?;
    bar.finish_and_clear();
    verdict::judge(args, seed, &out, &nemesis, &recorder, ended)
}

pub(super) fn keys_of((topic, partitions): (&str, i32)) -> Vec<Key> {
    let key = |partition| Key { name: key_name(topic, partition), topic: topic.to_owned(), partition };
    (0..partitions).map(key).collect()
}

fn progress(seconds: u64) -> ProgressBar {
    let bar = ProgressBar::new(seconds);
    if let Ok(style) = ProgressStyle::with_template("{elapsed_precise} {wide_bar} {pos}/{len} s  {msg}") {
        bar.set_style(style);
    }
    bar.enable_steady_tick(Duration::from_millis(500));
    bar
}

/// A line for people, above the bar if there is one.
pub(super) fn say(bar: &ProgressBar, text: &str) {
    bar.suspend(|| output::complain(&text));
}

/// Waits for the cluster, and creates the topics. Adds the groups that the cluster does not support to `left_out`.
async fn prepare(
    args: &RunArgs,
    nemesis: &mut Nemesis,
    left_out: &mut Vec<String>,
) -> Result<BrokerAssigned, RunError> {
    let failed =
        |why| RunError::Broken(format!("the cluster did not start: {why}; its logs are in {}", args.out.display()));
    nemesis.settle(START).await.map_err(failed)?;
    let groups = broker_assigned::prepare(&mut nemesis.admin, &args.drawn, &args.settings, left_out).await?;
    let given = args.topic_configs.iter().filter_map(|config| config.split_once('='));
    let drawn = args.drawn.topic_settings();
    let mut configs: BTreeMap<String, String> = drawn.iter().cloned().collect();
    configs.extend(given.map(|(key, value)| (key.to_owned(), value.to_owned())));
    let configs: Vec<(String, String)> = configs.into_iter().collect();
    nemesis.admin.create(TOPIC, args.drawn.partitions, 3, &configs, Duration::from_secs(60)).await?;
    if args.drawn.has_store() {
        bucket::create_topic(&mut nemesis.admin, &drawn).await?;
    }
    // The first question about a group makes the internal topic; the same is so with transactional ids.
    nemesis.admin.coordinator("librdkafka", Duration::from_secs(60)).await?;
    if args.drawn.transactional > 0 {
        // What is given may weaken the topic under load: a lost marker would leave transactions open for ever.
        for (name, partitions) in [SOURCES, COPIES] {
            nemesis.admin.create(name, partitions, 3, &drawn, Duration::from_secs(60)).await?;
        }
        nemesis.admin.coordinator_of(TRANSACTION, "writer", Duration::from_secs(60)).await?;
        nemesis.has_transactions = true;
    }
    nemesis.settle(START).await.map_err(failed)?;
    Ok(groups)
}

/// Waits for the heal: all nodes vote, every partition is whole, and, while there is load, has acknowledged a send again. A node
/// whose disk failed may end only now, and is started once more.
pub(super) async fn settle(
    nemesis: &mut Nemesis,
    name: &str,
    may_die: &[usize],
    load: Option<(&Recorder, i64)>,
) -> Result<Duration, String> {
    let started = Instant::now();
    nemesis.bring_in().await;
    nemesis.undo().await;
    loop {
        let mut step = nemesis.settle(Duration::from_secs(2)).await;
        let producers = u32::try_from(nemesis.keys.len()).unwrap_or(u32::MAX).min(PRODUCERS_MAX);
        if let (Ok(_), Some((recorder, healed))) = (&step, load)
            && let Some(key) = recorder.silent_since(healed, producers)
        {
            step = Err(format!("partition {key} has not acknowledged a send since the fault was healed"));
            tokio::time::sleep(LOOK).await;
        }
        nemesis.look(name, may_die);
        nemesis.start_all().map_err(|error| error.to_string())?;
        match step {
            Ok(_) => return Ok(started.elapsed()),
            Err(missing) if started.elapsed() > HEAL_MAX => return Err(missing),
            Err(_) => {}
        }
    }
}

/// Ends the load, and returns the final read of all records.
async fn finish(
    nemesis: &mut Nemesis,
    workload: &mut Workload,
    load: &Load,
    recorder: &Recorder,
    is_spared: bool,
    ended: &mut Ended,
) -> Result<consumer::Read, RunError> {
    ended.complaints.append(&mut nemesis.each_is_of_use().await);
    let ends = stop_consumers(&mut nemesis.admin, workload, load, recorder, ended).await?;
    if !load.copies.is_empty() {
        // Copies were acknowledged since the first time, and so were offsets. Coordinators may write markers again now, past which
        // nobody reads.
        ended.faults.push(final_phase::lose_power(nemesis, recorder, is_spared, "after the last copy").await?);
        ended.complaints.extend(final_phase::catch_up(&ends, load, recorder, workload.number()).await);
    }
    ended.complaints.append(&mut nemesis.complaints);
    read_all(&mut nemesis.admin, workload, load, recorder, ended).await
}

/// Stops the groups once they have caught up, and returns the end offsets that they had to reach.
pub(super) async fn stop_consumers(
    admin: &mut Admin,
    workload: &mut Workload,
    load: &Load,
    recorder: &Recorder,
    ended: &mut Ended,
) -> Result<Vec<(String, i64)>, RunError> {
    ended.complaints.append(&mut final_phase::transactions_end(admin, &load.sources).await?);
    let ends = final_phase::ends(admin, load).await?;
    ended.complaints.extend(final_phase::catch_up(&ends, load, recorder, workload.number()).await);
    if load.groups.share_members > 0 {
        let process = recorder.process(workload.number(), Some(share_group::GROUP));
        ended.complaints.extend(share_group::catch_up(&ends, load, &process, final_phase::CATCH_UP).await);
    }
    workload.stop(LAST_OPERATIONS).await;
    ended.complaints.append(&mut final_phase::transactions_end(admin, &load.copies).await?);
    Ok(ends)
}

/// The final read, which completes the history.
pub(super) async fn read_all(
    admin: &mut Admin,
    workload: &mut Workload,
    load: &Load,
    recorder: &Recorder,
    ended: &mut Ended,
) -> Result<consumer::Read, RunError> {
    recorder.mark(Mark::Final, "");
    let topics = admin.topics_within(START).await.map_err(RunError::Client)?;
    let mut ends = BTreeMap::new();
    // Some node may not have heard yet that what was made for a moment is deleted.
    let is_kept = |name: &String| !name.starts_with("of-use-");
    for (name, topic) in topics.iter().filter(|(name, _)| is_kept(name)) {
        for (index, end) in admin.ends(topic, READ_COMMITTED, START).await? {
            ends.insert(key_name(name, index), end);
            let replicas = topic.partitions.get(&index).map(|partition| partition.replicas.clone()).unwrap_or_default();
            let replicas = replicas.into_iter().filter_map(|id| usize::try_from(id).ok()).collect();
            ended.ends.push((key_name(name, index), end, replicas));
        }
    }
    let process = recorder.process(workload.number(), None);
    let mut reader = consumer::Consumer::new(&load.bootstrap, u64::MAX, load.all_keys().cloned().collect());
    let ends: Vec<i64> = load.all_keys().map(|key| ends.get(&key.name).copied().unwrap_or(0)).collect();
    let (read, unread) = consumer::read_all(&process, &mut reader, &ends, FINAL_READS).await;
    ended.complaints.extend(unread.into_iter().map(|key| format!("the final read did not finish: {key}")));
    if !load.copies.is_empty() {
        ended.complaints.append(&mut copier::judge(load, &read));
    }
    recorder.finish()?;
    Ok(read)
}

fn stop_nodes(nemesis: &mut Nemesis, ended: &mut Ended) -> Result<(), RunError> {
    // All at once: the last of them has no quorum to leave.
    for node in &mut nemesis.nodes {
        node.look("the final phase", false);
        node.signal(Signal::TERM)?;
    }
    for node in &mut nemesis.nodes {
        let before = node.deaths.len();
        node.await_end();
        if matches!(nemesis.plan.target, Target::Kafka(_)) {
            // It waits for a controller that stopped as well.
            node.deaths.truncate(before);
        }
        ended.complaints.append(&mut node.deaths);
    }
    Ok(())
}

/// A file of the results.
pub(super) fn write(path: &Path, text: &str) -> Result<(), RunError> {
    std::fs::write(path, text).map_err(|error| RunError::system(&path.display().to_string(), error))
}
