//! The verdict of a run, from the checker's report, the replica comparison and the recovery times.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::time::Duration;

use jackdaw_checker::{Limits, Report, Weight};
use jackdaw_terminal::output;
use serde::Serialize;

use super::bucket::Contents;
use super::replicas::{Comparison, Replica};
use super::restores::Restored;
use super::timeline::{Happened, Timeline};
use super::{incidents, loss, plot};
use crate::run::args::RunArgs;
use crate::run::environment::node::Target;
use crate::run::exit::RunError;
use crate::run::faults::nemesis::Nemesis;
use crate::run::faults::schedule::Kind;
use crate::run::random_config::Drawn;
use crate::run::session;
use crate::run::workloads::diskless::Activity;
use crate::run::workloads::history::Recorder;
use crate::run::workloads::load::key_name;
use crate::run::workloads::{compacted_topic, offset_checks, table};

/// What is left when the nodes have stopped.
#[derive(Default)]
pub(crate) struct Ended {
    pub(crate) faults: Vec<Happened>,
    /// Whatever went wrong that is neither in the history nor in the logs.
    pub(crate) complaints: Vec<String>,
    /// Each partition's folder, high watermark and replicas.
    pub(crate) ends: Vec<(String, i64, Vec<usize>)>,
    /// The kinds of fault that were to come.
    pub(crate) kinds: Vec<Kind>,
    /// What this machine could not do.
    pub(crate) left_out: Vec<String>,
    /// The bucket of a run with a store.
    pub(crate) bucket: Option<Contents>,
    pub(crate) diskless: Option<Activity>,
    pub(crate) restores: Vec<Restored>,
}

/// Consumers come to all that was acknowledged within this time, in which no fault lasted: a group may have to miss a member first.
const LAG_MAX: Duration = Duration::from_secs(30);
/// A request that its client gave up may wait so long for a broker that stands still; then others have taken over.
const REQUEST_MAX: Duration = Duration::from_secs(10);

/// All of it, as it is written to `report.json`.
#[derive(Serialize)]
struct Verdict {
    well: bool,
    /// Whether an anomaly, a complaint or a difference between replicas shows lost, corrupt or duplicated records.
    data_loss: bool,
    target: String,
    seed: u64,
    nodes: usize,
    /// What the seed drew beside the faults.
    drawn: Drawn,
    kinds: usize,
    faults: usize,
    complaints: Vec<String>,
    /// What was wanted and did not come about: nothing is shown for it.
    not_exercised: Vec<String>,
    replicas: Comparison,
    #[serde(skip_serializing_if = "Option::is_none")]
    bucket: Option<Contents>,
    #[serde(skip_serializing_if = "Option::is_none")]
    diskless: Option<Activity>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    restores: Vec<Restored>,
    checker: Report,
}

/// Judges, writes the results into `out`, and prints them; whether all is well.
pub(crate) fn judge(
    args: &RunArgs,
    seed: u64,
    out: &Path,
    nemesis: &Nemesis,
    recorder: &Recorder,
    ended: Ended,
) -> Result<bool, RunError> {
    let Ended { faults, mut complaints, ends, kinds: wanted, left_out, bucket, diskless, restores } = ended;
    let dir_with = |id: usize, name: &str| nemesis.nodes.get(id - 1).map(|node| node.data_with(name));
    let replicas = compare_replicas(&dir_with, &ends, bucket.as_ref().filter(|_| args.drawn.tiered), out)?;
    let target = match &nemesis.plan.target {
        Target::Jackdaw(_) => "Jackdaw",
        Target::Kafka(_) => "Apache Kafka",
    };
    let timeline = Timeline::new(target, seed, args.drawn.nodes, faults, &recorder.samples());
    complaints.extend(timeline.faults.iter().filter_map(|fault| late(fault, args.back_within)));
    complaints.append(&mut recorder.complaints());
    let may_discard = args.acks != "all" || incidents::are_allowed(args.settings.iter().chain(&args.topic_configs));
    for node in &nemesis.nodes {
        let log = out.join(format!("node-{}.log", node.id));
        complaints.extend(panics(&log, node.id));
        complaints.extend(incidents::unexplained(&log, node.id, &node.lost_writes).filter(|_| !may_discard));
    }
    let checker = check(&out.join("history.jsonl"))?;
    if checker.summary.acknowledged_sends == 0 {
        complaints.push("no record was acknowledged, so the run tested nothing".to_owned());
    }
    let mut kinds: Vec<&str> = timeline.faults.iter().map(|fault| fault.kind.as_str()).collect();
    kinds.sort_unstable();
    kinds.dedup();
    let verdict = Verdict {
        well: complaints.is_empty() && replicas.differences.is_empty() && checker.valid,
        data_loss: loss::is_in(&checker)
            || !replicas.differences.is_empty()
            || complaints.iter().any(|complaint| loss::is_marked(complaint)),
        target: target.to_owned(),
        seed,
        nodes: args.drawn.nodes,
        drawn: args.drawn.clone(),
        kinds: kinds.len(),
        faults: timeline.faults.len(),
        complaints,
        not_exercised: not_exercised(&wanted, left_out, &timeline.faults),
        replicas,
        bucket,
        diskless,
        restores,
        checker,
    };
    let json = |value: serde_json::Result<String>| value.map_err(|error| RunError::Broken(error.to_string()));
    session::write(&out.join("timeline.json"), &json(serde_json::to_string(&timeline))?)?;
    session::write(&out.join("report.json"), &json(serde_json::to_string_pretty(&verdict))?)?;
    plot::draw(&timeline, &out.join("timeline.svg")).map_err(RunError::Broken)?;
    let printed = if args.output.is_json() { output::json(&verdict) } else { print(&verdict, &timeline, out) };
    printed.map_err(|error| RunError::Broken(error.to_string()))?;
    Ok(verdict.well)
}

/// `dir_with` returns the log directory in which a node has a partition.
pub(crate) fn compare_replicas(
    dir_with: &dyn Fn(usize, &str) -> Option<PathBuf>,
    ends: &[(String, i64, Vec<usize>)],
    tiered: Option<&Contents>,
    out: &Path,
) -> Result<Comparison, RunError> {
    let mut replicas = Comparison::default();
    // The table's replicas remove aborted records and tombstones at different times; its restores are checked instead.
    for (name, end, nodes) in ends.iter().filter(|(name, ..)| *name != key_name(table::TOPIC, 0)) {
        let data: Vec<_> = nodes.iter().filter_map(|id| Some((*id, dir_with(*id, name)?))).collect();
        let compared: Vec<_> = data.iter().map(|(node, data)| Replica { node: *node, data }).collect();
        let before = replicas.differences.len();
        if *name == key_name(compacted_topic::TOPIC, 0) {
            replicas.compacted(name, *end, &compared);
        } else {
            // Topics of the cluster's own are compacted.
            let is_tiered = tiered.is_some_and(|bucket| bucket.partitions.contains(name));
            let may_delete = is_tiered || name.starts_with("__") || *name == key_name(offset_checks::RECENT, 0);
            replicas.partition(name, *end, &compared, may_delete);
        }
        if replicas.differences.len() > before {
            keep(&out.join("different"), name, &data)?;
        }
    }
    Ok(replicas)
}

/// What a broker said when it panicked, if it did: whatever it caught, it is a fault of its own.
pub(crate) fn panics(log: &Path, node: usize) -> Option<String> {
    let mut lines = BufReader::new(File::open(log).ok()?).split(b'\n').map_while(Result::ok);
    let text = |line: Vec<u8>| String::from_utf8_lossy(&line).trim().to_owned();
    let is_panic = |line: &Vec<u8>| line.windows(11).any(|part| part == b"panicked at");
    let place = text(lines.find(is_panic)?);
    let why = lines.next().map(text).unwrap_or_default();
    let more = lines.filter(is_panic).count();
    let more = if more > 0 { format!("; further panics: {more}") } else { String::new() };
    Some(format!("node {node} panicked: {place} {why}{more}"))
}

/// Kinds of fault that were possible and never came, or never bit, and what was not possible.
fn not_exercised(wanted: &[Kind], left_out: Vec<String>, faults: &[Happened]) -> Vec<String> {
    let came = |kind: &str| faults.iter().any(|fault| fault.kind == kind && fault.bit != Some(false));
    let missing: Vec<String> = wanted.iter().map(|kind| kind.name()).filter(|name| !came(name)).collect();
    let short = format!("faults that were not injected or had no effect: {}", missing.join(", "));
    let was_killed = faults.last().is_none_or(|last| last.kind != Kind::PowerCutAll.name());
    let killed = "no power cut after the last acknowledgement: the nodes were killed instead".to_owned();
    left_out.into_iter().chain((!missing.is_empty()).then_some(short)).chain(was_killed.then_some(killed)).collect()
}

/// Copies the logs that differ: the disks are gone when the run is.
fn keep(to: &Path, name: &str, data: &[(usize, PathBuf)]) -> Result<(), RunError> {
    for (node, data) in data {
        let to = to.join(format!("node-{node}")).join(name);
        let failed = |error| RunError::system(&to.display().to_string(), error);
        std::fs::create_dir_all(&to).map_err(failed)?;
        for file in std::fs::read_dir(data.join(name)).into_iter().flatten().flatten() {
            std::fs::copy(file.path(), to.join(file.file_name())).map_err(failed)?;
        }
    }
    Ok(())
}

fn late(fault: &Happened, within: u64) -> Option<String> {
    let Happened { kind, began_ms, note, .. } = fault;
    let at = *began_ms as f64 / 1000.0;
    match fault.back_after_ms {
        None => Some(format!("{kind} at {at:.1} s: the cluster did not fully recover: {note}")),
        Some(ms) if ms > within * 1000 => Some(format!(
            "{kind} at {at:.1} s: recovery took {:.1} s after the fault was healed; --back-within is {within} s",
            ms as f64 / 1000.0
        )),
        Some(_) => None,
    }
}

pub(crate) fn check(history: &Path) -> Result<Report, RunError> {
    let file = File::open(history).map_err(|error| RunError::system(&history.display().to_string(), error))?;
    let history = jackdaw_checker::read(BufReader::with_capacity(1 << 20, file));
    let nanos = |time: Duration| i64::try_from(time.as_nanos()).unwrap_or(i64::MAX);
    let limits = Limits {
        realtime_lag_max: Some(nanos(LAG_MAX)),
        // Whatever is left open is aborted long before.
        lso_wait_max: nanos(LAG_MAX),
        request_max: nanos(REQUEST_MAX),
        ..Limits::default()
    };
    let report = history.and_then(|history| jackdaw_checker::check(&history, &limits));
    report.map_err(|error| RunError::Broken(format!("cannot check the history: {error}")))
}

fn print(verdict: &Verdict, timeline: &Timeline, out: &Path) -> Result<(), output::CliError> {
    let row = |fault: &Happened| {
        let nodes: Vec<String> = fault.nodes.iter().map(ToString::to_string).collect();
        vec![
            format!("{:.1} s", fault.began_ms as f64 / 1000.0),
            fault.kind.clone(),
            nodes.join(","),
            format!("{} ms", fault.healed_ms - fault.began_ms),
            if fault.slowest_send_ms > 0 { format!("{} ms", fault.slowest_send_ms) } else { "no send".to_owned() },
            if fault.clients_noticed { "yes" } else { "no" }.to_owned(),
            fault.back_after_ms.map_or_else(|| "never".to_owned(), |ms| format!("{ms} ms")),
            fault.note.clone(),
        ]
    };
    let rows: Vec<Vec<String>> = timeline.faults.iter().map(row).collect();
    output::table(&["AT", "FAULT", "NODES", "LASTED", "SLOWEST SEND", "NOTICED", "BACK AFTER", "NOTE"], &rows)?;
    output::line("")?;
    timeline.print_silences()?;
    let mut checker = verdict.checker.clone();
    // What is allowed happens in every run with transactions; report.json shows it.
    checker.findings.iter_mut().filter(|kind| kind.weight == Weight::Allowed).for_each(|kind| kind.shown.clear());
    crate::check::print(&out.join("history.jsonl").to_string_lossy(), &checker)?;
    let Comparison { partitions, replicas, bytes, differences } = &verdict.replicas;
    let same = if differences.is_empty() { "identical" } else { "DIFFERENT" };
    output::line(&format!(
        "Compared {replicas} replicas of {partitions} partitions below their high watermarks ({bytes} bytes, excluding the first replica of each): {same}."
    ))?;
    verdict.replicas.differences.iter().try_for_each(|line| output::line(&format!("    {line}")))?;
    if let Some(Contents { partitions, segments, bytes, orphans }) = &verdict.bucket {
        let partitions = partitions.len();
        output::line(&format!(
            "Verified {segments} segments of {partitions} partitions in the bucket ({bytes} bytes): {orphans} orphans."
        ))?;
    }
    if let Some(activity) = &verdict.diskless {
        let [objects, downloaded, direct] =
            ["uploaded_objects", "downloaded_bytes", "fallback_bytes"].map(|name| activity.count(name));
        output::line(&format!(
            "Switched diskless.enable {} times: {objects} objects uploaded, {downloaded} bytes downloaded, {direct} bytes sent directly.",
            activity.switches
        ))?;
    }
    for Restored { end_offset, records, compacted } in &verdict.restores {
        let topic = table::TOPIC;
        output::line(&format!(
            "Restored {topic}-0 to offset {end_offset}: {records} records, {compacted} more were compacted."
        ))?;
    }
    verdict.not_exercised.iter().try_for_each(|line| output::line(&format!("not exercised: {line}")))?;
    verdict.complaints.iter().try_for_each(|line| output::line(&format!("COMPLAINT: {line}")))?;
    if verdict.data_loss {
        output::line(&loss::mark("records were lost, corrupted or duplicated"))?;
    }
    output::line(&closing(verdict, timeline))?;
    output::line(&format!("Again: --seed {} {}", verdict.seed, verdict.drawn.flags()))?;
    output::line(&format!("Timeline: {}", out.join("timeline.svg").display()))
}

/// The run in one sentence.
fn closing(verdict: &Verdict, timeline: &Timeline) -> String {
    let Verdict { faults, kinds, target, seed, checker, replicas, .. } = verdict;
    let anomalies: u64 =
        checker.findings.iter().filter(|kind| kind.weight == Weight::Error).map(|kind| kind.count).sum();
    let (operations, sent, polled) =
        (checker.summary.operations, checker.summary.acknowledged_sends, checker.summary.polled);
    let slowest = timeline.faults.iter().max_by_key(|fault| fault.back_after_ms.unwrap_or(u64::MAX));
    let slowest = slowest.map_or_else(String::new, |fault| match fault.back_after_ms {
        Some(ms) => format!(", slowest recovery {ms} ms ({})", fault.kind),
        None => format!(", no recovery after {}", fault.kind),
    });
    let judged = if verdict.well { "passed" } else { "FAILED" };
    format!(
        "{faults} faults of {kinds} kinds on {target}, seed {seed}: {operations} operations, {sent} records acknowledged, {polled} \
         polled, {anomalies} anomalies, {} replicas compared, {} differences{slowest}: {judged}.",
        replicas.replicas,
        replicas.differences.len()
    )
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
