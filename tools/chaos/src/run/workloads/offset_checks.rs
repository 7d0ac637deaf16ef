//! Two topics that are checked offset by offset: one with size-based retention, and one whose producer mixes acks=0, 1 and all.
//!
//! A record acknowledged with acks=all must stay at its offset until retention deletes it, and the log must have no gaps. These topics
//! are not in the history, which cannot distinguish weaker acknowledgements from acks=all.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_client::ClientError;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::client::{ChaosClient, attempt};
use super::load::Load;
use super::side_topics::{self, Left, PATIENCE, PAUSE, SEGMENT_MS, Side};
use crate::run::admin::Admin;
use crate::run::faults::cluster_changes::{Appended, numbers, send_once};
use crate::run::report::loss;

/// The one from which the oldest records are deleted all the time.
pub(crate) const RECENT: &str = "recent";
pub(crate) const MIXED: &str = "mixed-acks";
/// Bytes of each record: enough for a node that is away for some seconds to miss what is deleted meanwhile, and few where all stay.
const RECENT_PADDING: usize = 1_000;
const MIXED_PADDING: usize = 60;

/// The writers of both.
pub(crate) struct Places {
    recent: Side<Told>,
    mixed: Side<Told>,
}

/// What a writer was told.
#[derive(Debug, Default)]
pub(crate) struct Told {
    /// What acks=all has promised: numbers, by their offsets.
    promised: BTreeMap<i64, i64>,
    /// All numbers below were sent, each once.
    sent: i64,
    /// Bytes of a batch, at most.
    size: usize,
    /// Where the log began, as its leader said last.
    start: Option<i64>,
    /// What no leader may say.
    wrong: Vec<String>,
}

/// Makes the topics, and begins to write.
pub(crate) async fn start(admin: &mut Admin, load: &Load) -> Result<Places, ClientError> {
    let retention = load.drawn.retention.to_string();
    let settings = [("cleanup.policy", "delete"), ("segment.ms", SEGMENT_MS), ("retention.bytes", retention.as_str())];
    let settings = settings.map(|(key, value)| (key.to_owned(), value.to_owned()));
    let tiering = load.drawn.tiering_settings();
    admin.create(RECENT, 1, 3, &[&settings[..], &tiering[..]].concat(), PATIENCE).await?;
    admin.create(MIXED, 1, 3, &tiering, PATIENCE).await?;
    let side = |topic, padding, weak_acks| {
        let (client, random) = (ChaosClient::new(&load.bootstrap, load.seed), StdRng::seed_from_u64(load.seed));
        Side::start(|stop| write(client, random, topic, padding, weak_acks, stop))
    };
    Ok(Places { recent: side(RECENT, RECENT_PADDING, 0), mixed: side(MIXED, MIXED_PADDING, load.drawn.weak_acks) })
}

/// Of a hundred records, `weak_acks` are sent with acks=1 or acks=0.
async fn write(
    mut client: ChaosClient,
    mut random: StdRng,
    topic: &'static str,
    padding: usize,
    weak_acks: u32,
    stop: Arc<AtomicBool>,
) -> Told {
    let mut told = Told::default();
    while !stop.load(Ordering::Relaxed) {
        let value = told.sent;
        let bytes = numbers(value..value + 1, padding, None);
        (told.sent, told.size) = (value + 1, bytes.len());
        let acks = if random.random_range(0..100) < weak_acks { random.random_range(0..=1) } else { -1 };
        // One that is given up may be appended later, once: it is not sent again.
        let answer = attempt(send_once(&mut client, topic, 0, acks, &bytes)).await;
        if answer.is_err() {
            client.forget();
        }
        told.answered(value, acks, answer.ok());
        tokio::time::sleep(PAUSE).await;
    }
    told
}

impl Told {
    /// Takes the answer to a record; none if it failed.
    fn answered(&mut self, value: i64, acks: i16, answer: Option<Appended>) {
        let Some(Appended { offset, log_start, .. }) = answer else {
            // Who leads next may not have heard of the last deletions.
            self.start = None;
            return;
        };
        if acks == 0 {
            // Nobody has said anything.
            return;
        }
        if let Some(before) = self.start.filter(|before| log_start < *before) {
            self.wrong
                .push(format!("the log start offset decreased from {before} to {log_start} under the same leader"));
        }
        self.start = Some(log_start);
        if acks == 1 {
            return;
        }
        if let Some((last, _)) = self.promised.last_key_value().filter(|(last, _)| offset <= **last) {
            self.wrong.push(format!("a record was acknowledged at offset {offset}, after one at {last}"));
        }
        self.promised.insert(offset, value);
    }
}

impl Places {
    /// Stops the writers: what each was told, unless it failed.
    pub(crate) async fn stop(self) -> [Option<Told>; 2] {
        [self.recent.stop().await, self.mixed.stop().await]
    }
}

/// Reads what is left of both, and adds what is wrong with it, and what was not exercised.
pub(crate) async fn judge(
    load: &Load,
    [recent, mixed]: [Option<Told>; 2],
    complaints: &mut Vec<String>,
    not_exercised: &mut Vec<String>,
) {
    for (topic, told, retention) in [(RECENT, recent, Some(load.drawn.retention)), (MIXED, mixed, None)] {
        let Some(told) = told else {
            complaints.push(format!("the producer of {topic} failed"));
            continue;
        };
        match side_topics::read(&load.bootstrap, topic).await {
            Ok(left) => {
                if retention.is_some() && left.start == 0 {
                    not_exercised.push("retention deleted no records during the run".to_owned());
                }
                let wrong = wrong(told, &left, retention).into_iter();
                complaints.extend(wrong.map(|why| loss::mark(format!("{topic}-0 failed verification: {why}"))));
            }
            Err(error) => complaints.push(loss::unreadable(topic, &error)),
        }
    }
}

/// What is wrong with a log of which this is left. Without `retention`, in bytes, nothing may be deleted.
fn wrong(told: Told, left: &Left, retention: Option<u32>) -> Vec<String> {
    let Told { promised, sent, size, mut wrong, .. } = told;
    let Left { start, end, records } = left;
    let count = records.len();
    if !records.iter().map(|record| record.offset).eq(*start..*end) {
        wrong.push(format!("found {count} records from offset {start} to {end}"));
    }
    // Half of it is enough: what the others never got counted too, as long as it was there.
    let is_short = |bytes: u32| *start > 0 && count * size < bytes as usize / 2;
    if let Some(bytes) = retention.filter(|bytes| is_short(*bytes)) {
        wrong.push(format!("retention left {count} records, less than retention.bytes of {bytes}"));
    }
    let there: BTreeMap<i64, i64> = records.iter().map(|record| (record.offset, record.value)).collect();
    let since = if retention.is_some() { *start } else { 0 };
    let mut gone = promised.range(since..).filter(|(offset, value)| there.get(*offset) != Some(*value));
    if let Some((offset, value)) = gone.next() {
        let more = gone.count();
        wrong.push(format!("record {value}, acknowledged at offset {offset}, is missing, as are {more} more"));
    }
    let mut values: Vec<i64> = records.iter().map(|record| record.value).collect();
    values.sort_unstable();
    if let Some(pair) = values.windows(2).find(|pair| pair[0] == pair[1]) {
        wrong.push(format!("record {} is duplicated", pair[0]));
    }
    if let Some(value) = values.last().filter(|value| **value >= sent) {
        wrong.push(format!("record {value} was read but never sent"));
    }
    wrong
}

#[cfg(test)]
mod tests;
