//! A compacted topic in which interleaved transactions overwrite and delete keys, and the model of its contents at any offset.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_client::ClientError;
use jackdaw_protocol::records::{BatchBuilder, Codec};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::client::attempt;
use super::side_topics::{PATIENCE, PAUSE, SEGMENT_MS, Side};
use super::transactional_producer::{Ended, Transactor};
use crate::run::admin::Admin;
use crate::run::operator::clients::Write;
use crate::run::operator::ledger::{Record, Records};

pub(crate) const TOPIC: &str = "table";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Committed,
    Aborted,
    Unknown,
}

/// The acknowledged records, in the order of their offsets. The transactions of all others were aborted.
#[derive(Debug, Default)]
pub(crate) struct Model(BTreeMap<Record, Outcome>);

impl Model {
    /// Checks what a `read_committed` consumer has found in a log that ends at `end`.
    pub(crate) fn check(&self, end: i64, found: &Records) -> Result<(), String> {
        if let Some(it) = found.iter().find(|it| self.0.get(*it).is_none_or(|outcome| *outcome == Outcome::Aborted)) {
            return Err(format!("key {} at offset {} is readable, but was not committed there", it.key, it.offset));
        }
        // A value is identified by its offset.
        let value = |record: &Record| (!record.is_tombstone).then_some(record.offset);
        let latest: BTreeMap<u64, Option<i64>> = found.iter().map(|it| (it.key, value(it))).collect();
        let mut allowed: BTreeMap<u64, Vec<Option<i64>>> = BTreeMap::new();
        for (record, outcome) in &self.0 {
            let values = allowed.entry(record.key).or_insert_with(|| vec![None]);
            match outcome {
                Outcome::Committed if record.offset < end => *values = vec![value(record)],
                Outcome::Unknown if record.offset < end => values.push(value(record)),
                _ => {}
            }
        }
        let text = |value: Option<i64>| value.map_or("no value".to_owned(), |at| format!("the value of offset {at}"));
        for (key, values) in allowed {
            let actual = latest.get(&key).copied().flatten();
            if !values.contains(&actual) {
                return Err(format!("key {key} has {} instead of {}", text(actual), text(values[0])));
            }
        }
        Ok(())
    }

    /// Whether a committed value was deleted, and a record was aborted.
    pub(crate) fn is_exercised(&self) -> bool {
        let (mut written, mut has_deletion) = (BTreeSet::new(), false);
        for record in self.committed() {
            has_deletion |= record.is_tombstone && written.contains(&record.key);
            written.extend((!record.is_tombstone).then_some(record.key));
        }
        has_deletion && self.0.values().any(|outcome| *outcome == Outcome::Aborted)
    }

    /// The number of committed records that compaction has removed from a log that ends at `end`.
    pub(crate) fn removed(&self, end: i64, found: &Records) -> usize {
        self.committed().filter(|it| it.offset < end && !found.contains(*it)).count()
    }

    fn committed(&self) -> impl Iterator<Item = &Record> {
        self.0.iter().filter(|(_, outcome)| **outcome == Outcome::Committed).map(|(record, _)| record)
    }
}

/// Creates the topic, and starts two producers.
pub(crate) async fn start(admin: &mut Admin, bootstrap: &[String], seed: u64) -> Result<Side<Model>, ClientError> {
    let settings = [
        ("cleanup.policy", "compact"),
        ("segment.ms", SEGMENT_MS),
        ("min.cleanable.dirty.ratio", "0.01"),
        // Tombstones and markers expire within an outage of the store.
        ("delete.retention.ms", "2000"),
    ];
    admin.create(TOPIC, 1, 3, &settings.map(|(key, value)| (key.to_owned(), value.to_owned())), PATIENCE).await?;
    let bootstrap = bootstrap.to_vec();
    Ok(Side::start(|stop| async move {
        let (first, second) =
            tokio::join!(write(&bootstrap, "table-1", seed, &stop), write(&bootstrap, "table-2", !seed, &stop));
        Model(first.into_iter().chain(second).collect())
    }))
}

async fn write(bootstrap: &[String], id: &'static str, seed: u64, stop: &AtomicBool) -> Vec<(Record, Outcome)> {
    let mut producer = Transactor::new(bootstrap, id.to_owned(), seed);
    let (mut random, mut written, mut turn) = (StdRng::seed_from_u64(seed), Vec::new(), 0);
    while !stop.load(Ordering::Relaxed) {
        tokio::time::sleep(PAUSE).await;
        producer.take_over().await;
        let Some((producer_id, epoch)) = producer.identity() else { continue };
        turn += 1;
        // High keys change rarely, so their values and deletions must survive many compactions and backups.
        let keys = 1 << random.random_range(0..10);
        let first_key = random.random_range(0..keys);
        let value_bytes = (turn % 3 != 0).then_some(1_000);
        let batch = Write { count: 4, value_bytes, transactional_id: Some(id), ..Write::one(TOPIC) };
        let builder = BatchBuilder::new(Codec::None).producer(producer_id, epoch, 0).transactional(true);
        let Ok(records) = attempt(batch.send(bootstrap, builder, first_key)).await else {
            producer.vanish();
            continue;
        };
        tokio::time::sleep(PAUSE).await;
        let commits = turn % 4 != 0;
        let outcome = match producer.end(commits).await {
            Ended::AsAsked if commits => Outcome::Committed,
            Ended::Unknown(_) if commits => Outcome::Unknown,
            _ => Outcome::Aborted,
        };
        written.extend(records.into_iter().map(|record| (record, outcome)));
    }
    // This aborts a transaction that a failed write has left open.
    producer.take_over().await;
    written
}

#[cfg(test)]
mod tests;
