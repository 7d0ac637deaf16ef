//! The age of the record at an offset, for lag in seconds.
//!
//! Kafka's protocol maps a time to an offset, but not an offset to a time. Fetching the records would need the READ
//! permission and would transfer a batch for each group and partition. So this bisects the age with ListOffsets, for all
//! positions at once, in about ten round trips. It assumes that timestamps ascend within a partition.

use std::collections::BTreeMap;
use std::time::Duration;

use jackdaw_client::human;
use tokio::time::Instant;

use crate::offsets::{self, Key, Located, Lookups, Topics};
use crate::survey::{Cause, Survey, Unknown};

/// The most positions whose age is looked up; those with the largest lag are preferred.
const MAX_POSITIONS: usize = 5_000;
/// The most lookups in one partition and round, and thus the most pipelined requests to a broker.
const MAX_LOOKUPS_PER_PARTITION: usize = 64;
/// No round begins after this time.
const BUDGET: Duration = Duration::from_secs(3);
/// An age is precise enough within this many milliseconds, or within this fraction of itself.
const PRECISION_MS: i64 = 1_000;
const PRECISION_DIVISOR: i64 = 50;

/// Offsets in partitions, each with the lag in records there.
pub(super) type Positions = BTreeMap<(Key, i64), i64>;
/// Offsets in partitions, each with the age of its record in milliseconds.
type Ages = BTreeMap<(Key, i64), i64>;

/// The bounds of the age of one record, in milliseconds before the search began.
#[derive(Debug, Clone, Copy)]
struct Search {
    offset: i64,
    at_least: i64,
    /// The age of a record at or before the offset.
    at_most: Option<i64>,
    has_failed: bool,
}

impl Search {
    fn new(offset: i64) -> Search {
        Search { offset, at_least: 0, at_most: None, has_failed: false }
    }

    /// The age, once it is precise enough.
    fn age(&self) -> Option<i64> {
        self.at_most.filter(|age| age - self.at_least <= PRECISION_MS.max(age / PRECISION_DIVISOR))
    }

    /// The timestamp to look up next. The first one ends the search for a consumer that keeps up.
    fn next_time(&self, now: i64) -> Option<i64> {
        let age = match self.at_most {
            _ if self.has_failed || self.age().is_some() => return None,
            None if self.at_least == 0 => PRECISION_MS,
            None => now,
            // The geometric mean, because the wanted precision is relative.
            Some(at_most) => (self.at_least as f64 * at_most as f64).sqrt() as i64,
        };
        Some((now - age).max(0))
    }

    /// Narrows the bounds with the first record at or after `time`.
    fn learn(&mut self, now: i64, time: i64, first: Located) {
        if first.offset < 0 || first.timestamp < 0 {
            self.has_failed = time == 0;
            self.at_least = now - time;
            return;
        }
        let age = (now - first.timestamp.max(time)).max(0);
        // If the record was deleted or compacted away, the consumer continues at the first one that is left.
        if first.offset == self.offset || first.offset > self.offset && time == 0 {
            (self.at_least, self.at_most) = (age, Some(age));
        } else if first.offset < self.offset {
            self.at_most = Some(age);
        } else {
            self.at_least = now - time;
        }
    }
}

/// The ages that could be found. The survey records how many are missing.
pub(super) async fn of_records(survey: &Survey<'_>, topics: &Topics, positions: Positions) -> Ages {
    let (wanted, mut positions) = (positions.len(), Vec::from_iter(positions));
    positions.sort_by_key(|(_, lag)| std::cmp::Reverse(*lag));
    positions.truncate(MAX_POSITIONS);
    let mut searches: Vec<(Key, Search)> =
        positions.into_iter().map(|((key, offset), _)| (key, Search::new(offset))).collect();
    let (now, deadline) = (human::now_ms(), Instant::now() + BUDGET);
    while Instant::now() < deadline {
        let lookups = next_lookups(&searches, now);
        if lookups.is_empty() {
            break;
        }
        let listed = offsets::list(survey, topics, &lookups).await;
        for (key, search) in &mut searches {
            let Some(time) = search.next_time(now) else { continue };
            let lookup = (key.clone(), time);
            match listed.found.get(&lookup) {
                Some(&first) => search.learn(now, time, first),
                None => search.has_failed = lookups.contains(&lookup),
            }
        }
    }
    let ages: Ages =
        searches.into_iter().filter_map(|(key, search)| Some(((key, search.offset), search.age()?))).collect();
    if ages.len() < wanted {
        let what = format!("the lag in seconds at {} of {wanted} offsets", wanted - ages.len());
        let reason = "the lookups by time were too many, too slow or unsuccessful";
        survey.note(Unknown::because(what, Cause::Limited, reason));
    }
    ages
}

/// The lookups of one round. Searches with the same bounds share a lookup.
fn next_lookups(searches: &[(Key, Search)], now: i64) -> Lookups {
    let (mut lookups, mut counts) = (Lookups::new(), BTreeMap::<&Key, usize>::new());
    for (key, search) in searches {
        let Some(time) = search.next_time(now) else { continue };
        let count = counts.entry(key).or_default();
        if *count < MAX_LOOKUPS_PER_PARTITION && lookups.insert((key.clone(), time)) {
            *count += 1;
        }
    }
    lookups
}

#[cfg(test)]
mod tests;
