//! The availability of the cluster: acknowledgements over time, and the outage that each fault caused.

use std::collections::BTreeMap;

use jackdaw_terminal::output;
use serde::Serialize;

use crate::run::workloads::history::Sample;

/// A fault as it happened. Milliseconds since the run began.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Happened {
    pub(crate) kind: String,
    pub(crate) nodes: Vec<usize>,
    pub(crate) began_ms: u64,
    pub(crate) healed_ms: u64,
    /// From the heal until every partition had its leader and all replicas in sync; none if that was waited for in vain.
    pub(crate) back_after_ms: Option<u64>,
    /// The slowest send that was under way while it lasted, acknowledged or not.
    pub(crate) slowest_send_ms: u64,
    /// Whether a send that was under way while it lasted failed, or took more than a second.
    pub(crate) clients_noticed: bool,
    /// Whether it was seen to do what it is for; none where nobody looked.
    pub(crate) bit: Option<bool>,
    /// It bit if clients noticed, which is known when the run is over.
    #[serde(skip)]
    pub(crate) is_judged_by_clients: bool,
    pub(crate) note: String,
}

impl Happened {
    /// One that could not be done, for this reason.
    pub(crate) fn not_done(kind: String, at_ms: u64, why: String) -> Happened {
        let note = format!("not injected: {why}");
        let nodes = Vec::new();
        Happened {
            kind,
            nodes,
            began_ms: at_ms,
            healed_ms: at_ms,
            back_after_ms: None,
            slowest_send_ms: 0,
            clients_noticed: false,
            bit: Some(false),
            is_judged_by_clients: false,
            note,
        }
    }

    /// Whether it bit is whether clients noticed: where nobody else can tell.
    fn judge_by_clients(&mut self) {
        self.bit = Some(self.clients_noticed);
        if !self.clients_noticed {
            let separator = if self.note.is_empty() { "" } else { "; " };
            self.note = format!("no effect: no client was affected{separator}{}", self.note);
        }
    }
}

/// What happened within [`Timeline::bucket_ms`].
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(crate) struct Bucket {
    pub(crate) acknowledged: u32,
    pub(crate) failed: u32,
    /// Of the sends that were acknowledged here.
    pub(crate) slowest_ms: u64,
    /// Partitions with a send under way for longer than a second.
    pub(crate) stalled: u32,
}

/// How long the faults of one kind kept writers waiting: the longest time in which some partition acknowledged nothing,
/// and the longest in which none did. Of faults that overlapped nobody can tell whose it was: they count for all kinds
/// together only.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Silence {
    pub(crate) kind: String,
    pub(crate) faults: usize,
    pub(crate) median_ms: u64,
    pub(crate) longest_ms: u64,
    /// Without any acknowledgement.
    pub(crate) total_median_ms: u64,
    pub(crate) total_longest_ms: u64,
}

/// All of it.
#[derive(Debug, Serialize)]
pub(crate) struct Timeline {
    pub(crate) target: String,
    pub(crate) seed: u64,
    pub(crate) nodes: usize,
    pub(crate) bucket_ms: u64,
    pub(crate) faults: Vec<Happened>,
    pub(crate) buckets: Vec<Bucket>,
    /// By kind, and `all` of them at the end.
    pub(crate) silences: Vec<Silence>,
}

const BUCKET_MS: u64 = 250;
/// A send that takes longer shows that its partition was not there.
const STALL_MS: u64 = 1000;

impl Timeline {
    pub(crate) fn new(target: &str, seed: u64, nodes: usize, faults: Vec<Happened>, samples: &[Sample]) -> Timeline {
        let (target, buckets, silences) = (target.to_owned(), Vec::new(), silences(&faults, samples));
        let mut timeline = Timeline { target, seed, nodes, bucket_ms: BUCKET_MS, faults, buckets, silences };
        let last = samples.iter().map(|sample| millis(sample.ended)).max().unwrap_or(0);
        timeline.buckets = vec![Bucket::default(); usize::try_from(last / BUCKET_MS + 1).unwrap_or(0)];
        let mut stalled = std::collections::BTreeSet::new();
        for sample in samples {
            let (began, ended) = (millis(sample.began), millis(sample.ended));
            let bucket = &mut timeline.buckets[at(ended)];
            if sample.acknowledged {
                bucket.acknowledged += 1;
                bucket.slowest_ms = bucket.slowest_ms.max(ended - began);
            } else {
                bucket.failed += 1;
            }
            stalled.extend((at(began + STALL_MS)..at(ended)).map(|at| (at, sample.key)));
            for fault in &mut timeline.faults {
                if began < fault.healed_ms && ended > fault.began_ms {
                    fault.slowest_send_ms = fault.slowest_send_ms.max(ended - began);
                    fault.clients_noticed |= !sample.acknowledged || ended - began > STALL_MS;
                }
            }
        }
        stalled.into_iter().for_each(|(at, _)| timeline.buckets[at].stalled += 1);
        timeline.faults.iter_mut().filter(|fault| fault.is_judged_by_clients).for_each(Happened::judge_by_clients);
        timeline
    }

    /// Writes how long writers waited.
    pub(crate) fn print_silences(&self) -> Result<(), output::CliError> {
        let ms = |ms: u64| format!("{ms} ms");
        let row = |of: &Silence| -> Vec<String> {
            let times = [of.median_ms, of.longest_ms, of.total_median_ms, of.total_longest_ms].map(ms);
            [of.kind.clone(), of.faults.to_string()].into_iter().chain(times).collect()
        };
        let rows: Vec<Vec<String>> = self.silences.iter().map(row).collect();
        let head = ["FAULT", "TIMES", "SOME PARTITION SILENT, MEDIAN", "LONGEST", "ALL SILENT, MEDIAN", "LONGEST"];
        output::table(&head, &rows)?;
        output::line("")
    }
}

/// What all faults of a kind come to.
fn silences(faults: &[Happened], samples: &[Sample]) -> Vec<Silence> {
    let mut acknowledged: BTreeMap<u32, Vec<u64>> = BTreeMap::new();
    for sample in samples.iter().filter(|sample| sample.acknowledged) {
        acknowledged.entry(sample.key).or_default().push(millis(sample.ended));
    }
    let last = samples.iter().map(|sample| millis(sample.ended)).max().unwrap_or(0);
    acknowledged.values_mut().for_each(|times| {
        times.push(last);
        times.sort_unstable();
    });
    let mut of_all: Vec<u64> = acknowledged.values().flatten().copied().collect();
    of_all.sort_unstable();
    let (mut by_kind, mut all) = (BTreeMap::<&str, Vec<(u64, u64)>>::new(), Vec::new());
    for fault in faults.iter().filter(|fault| fault.healed_ms > fault.began_ms) {
        // Where there is none, nobody wrote any more.
        let of_one = acknowledged.values().filter_map(|times| longest_pause(times, fault)).max();
        let Some(longest) = of_one.zip(longest_pause(&of_all, fault)) else { continue };
        all.push(longest);
        let is_beside = |other: &&Happened| is_during(fault, other.began_ms, other.healed_ms);
        if faults.iter().filter(is_beside).count() == 1 {
            by_kind.entry(&fault.kind).or_default().push(longest);
        }
    }
    by_kind.into_iter().chain([("all", all)]).filter_map(|(kind, pauses)| silence(kind, pauses)).collect()
}

fn is_during(fault: &Happened, from: u64, to: u64) -> bool {
    from < fault.healed_ms && to > fault.began_ms
}

/// The longest time between two of these that reaches into the fault.
fn longest_pause(times: &[u64], fault: &Happened) -> Option<u64> {
    let within = times.windows(2).filter(|pause| is_during(fault, pause[0], pause[1]));
    within.map(|pause| pause[1] - pause[0]).max()
}

/// Of each fault: the longest pause of one partition, and of all together.
fn silence(kind: &str, pauses: Vec<(u64, u64)>) -> Option<Silence> {
    let faults = pauses.len();
    let (of_one, of_all) = pauses.into_iter().unzip();
    let ((median_ms, longest_ms), (total_median_ms, total_longest_ms)) = (spread(of_one)?, spread(of_all)?);
    Some(Silence { kind: kind.to_owned(), faults, median_ms, longest_ms, total_median_ms, total_longest_ms })
}

/// The median and the longest.
fn spread(mut times: Vec<u64>) -> Option<(u64, u64)> {
    times.sort_unstable();
    Some((*times.get(times.len() / 2)?, *times.last()?))
}

fn at(ms: u64) -> usize {
    usize::try_from(ms / BUCKET_MS).unwrap_or(usize::MAX)
}

pub(crate) fn millis(nanos: i64) -> u64 {
    u64::try_from(nanos / 1_000_000).unwrap_or(0)
}

#[cfg(test)]
mod tests;
