//! Detects a hot key in the sampled batches of a connection. Pure and bounded.
//!
//! One dominant key is not enough: a broker may lead only that key's partition, or each of many producers may have its
//! own key. So the key's records are also compared with the growth of the topic's other replicas on this node.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use jackdaw_protocol::misuse::Misuse;
use uuid::Uuid;

use super::observation::{Observation, Threshold};

/// The samples of one connection and topic that are judged together.
const SAMPLES: Threshold = Threshold { count: 16, within_ms: 120_000 };
/// The least share of a hot key in the sampled records.
const HOT_SHARE: f64 = 0.5;
/// The fewest records of a hot key in a second.
const HOT_RATE: u64 = 200;
/// A hot key has at least this multiple of the records of any other partition.
const SKEW: u64 = 3;
const MAX_CANDIDATES: usize = 256;

/// The keys of one sampled batch.
pub(crate) struct Keys<'a> {
    pub(crate) connection: u64,
    pub(crate) topic: Uuid,
    pub(crate) partition: i32,
    /// A hash for each record; `None` for a null key.
    pub(crate) hashes: &'a [Option<u64>],
    /// The records that the connection has produced since its previous sample.
    pub(crate) records: u64,
}

impl Keys<'_> {
    fn share(&self, key: u64) -> f64 {
        self.hashes.iter().filter(|hash| **hash == Some(key)).count() as f64 / self.hashes.len().max(1) as f64
    }

    /// The key of most records, by Boyer and Moore's majority vote.
    fn majority(&self) -> Option<u64> {
        let vote = |(leader, lead): (Option<u64>, usize), hash: &Option<u64>| match lead {
            0 => (*hash, 1),
            _ if leader == *hash => (leader, lead + 1),
            _ => (leader, lead - 1),
        };
        self.hashes.iter().fold((None, 0), vote).0.filter(|key| self.share(*key) >= HOT_SHARE)
    }
}

/// A key that had the majority of one sample. The following samples confirm or refute it.
struct Candidate {
    key: u64,
    partition: i32,
    started_ms: u64,
    end_offsets: Vec<(i32, i64)>,
    samples: u64,
    /// The sum of the key's shares in the samples.
    shares: f64,
    /// The estimated number of records with the key in its partition.
    records: f64,
}

#[derive(Default)]
pub(crate) struct HotKeys {
    candidates: HashMap<(u64, Uuid), Candidate>,
}

impl HotKeys {
    /// Takes a sample. `end_offsets` returns those of the topic's replicas on this node, by ascending partition.
    pub(crate) fn sample(
        &mut self,
        keys: &Keys<'_>,
        end_offsets: impl FnOnce() -> Vec<(i32, i64)>,
        now_ms: u64,
    ) -> Option<Observation> {
        self.candidates.retain(|_, candidate| now_ms.saturating_sub(candidate.started_ms) <= SAMPLES.within_ms);
        let is_full = self.candidates.len() >= MAX_CANDIDATES;
        match self.candidates.entry((keys.connection, keys.topic)) {
            Entry::Vacant(vacant) => {
                let (key, partition) = (keys.majority().filter(|_| !is_full)?, keys.partition);
                let end_offsets = Some(end_offsets()).filter(|replicas| replicas.len() > 1)?;
                let started_ms = now_ms;
                vacant.insert(Candidate {
                    key,
                    partition,
                    started_ms,
                    end_offsets,
                    samples: 0,
                    shares: 0.0,
                    records: 0.0,
                });
                None
            }
            Entry::Occupied(mut occupied) => {
                let candidate = occupied.get_mut();
                let share = if keys.partition == candidate.partition { keys.share(candidate.key) } else { 0.0 };
                candidate.samples += 1;
                candidate.shares += share;
                candidate.records += share * keys.records as f64;
                if candidate.samples < SAMPLES.count {
                    return None;
                }
                occupied.remove().judge(&end_offsets(), now_ms)
            }
        }
    }
}

impl Candidate {
    fn judge(self, end_offsets: &[(i32, i64)], now_ms: u64) -> Option<Observation> {
        let growth = |(partition, end): &(i32, i64)| {
            let at = self.end_offsets.binary_search_by_key(partition, |(partition, _)| *partition).ok()?;
            Some(u64::try_from(end - self.end_offsets[at].1).unwrap_or(0))
        };
        let others = end_offsets.iter().filter(|(partition, _)| *partition != self.partition);
        let busiest_other = others.filter_map(growth).max()?;
        let (share, records) = (self.shares / self.samples as f64, self.records as u64);
        let elapsed_ms = now_ms.saturating_sub(self.started_ms);
        let is_hot = share >= HOT_SHARE && records >= HOT_RATE * elapsed_ms / 1_000 && records >= SKEW * busiest_other;
        is_hot.then(|| {
            Observation::new(Misuse::HotKey, records, "records with one key", elapsed_ms)
                .with(" ({} % of those sampled)", "percent", (share * 100.0).round() as u64)
                .with(" went to partition {}", "partition", u64::from(self.partition.unsigned_abs()))
                .with("; the next busiest partition on this broker got {}", "other_records", busiest_other)
        })
    }
}

#[cfg(test)]
mod tests;
