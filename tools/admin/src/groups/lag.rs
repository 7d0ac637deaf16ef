//! The lag of groups, in every partition of the topics that they read.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jackdaw_client::{ClientError, EARLIEST, LATEST, Offsets};
use serde::Serialize;
use tokio::time::Instant;

use super::age;
use super::find::{Found, Group};
use crate::offsets::{self, Key, Topics};
use crate::survey::{Survey, Unknown};

const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// A group with its members and its lag.
#[derive(Debug, Clone, Default, Serialize)]
pub struct GroupLag {
    #[serde(flatten)]
    pub group: Group,
    /// Every partition of each topic in which the group has an offset or an assignment.
    pub offsets: Vec<PartitionLag>,
    /// Why offsets are missing, if this group was described alone.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<Unknown>,
}

impl GroupLag {
    /// The sum of the known lags, or `None` if none is known. [`total`] also says what is unknown.
    pub fn lag(&self) -> Option<i64> {
        self.offsets.iter().filter_map(|partition| partition.lag).reduce(i64::saturating_add)
    }

    /// The largest known lag in seconds. It is zero only if no partition with a lag has an unknown one.
    pub fn lag_seconds(&self) -> Option<f64> {
        let largest = self.offsets.iter().filter_map(|partition| partition.lag_seconds).reduce(f64::max);
        let is_unknown = |it: &PartitionLag| it.lag_seconds.is_none() && it.lag.is_some_and(|lag| lag > 0);
        largest.filter(|&seconds| seconds > 0.0 || !self.offsets.iter().any(is_unknown))
    }
}

/// The position of a group in one partition.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct PartitionLag {
    pub topic: String,
    pub partition: i32,
    /// The committed offset, or the start offset of a share group.
    pub current_offset: Option<i64>,
    pub log_end_offset: Option<i64>,
    /// Unknown without a committed offset, unless the partition is empty: the consumer's `auto.offset.reset` decides.
    pub lag: Option<i64>,
    /// The lag, or without a committed offset the lag of a consumer that starts at the beginning.
    pub max_lag: Option<i64>,
    pub member: Option<String>,
    /// The age of the oldest unread record by its timestamp, to within a second or 2 %; zero without lag.
    pub lag_seconds: Option<f64>,
    pub log_start_offset: Option<i64>,
}

impl PartitionLag {
    fn new(key: Key, committed: Option<i64>, start: Option<i64>, end: Option<i64>) -> PartitionLag {
        let max_lag = committed.or(start).zip(end).map(|(from, end)| (end - from).max(0));
        PartitionLag {
            topic: key.0,
            partition: key.1,
            current_offset: committed,
            log_end_offset: end,
            lag: max_lag.filter(|lag| committed.is_some() || *lag == 0),
            max_lag,
            member: None,
            lag_seconds: None,
            log_start_offset: start,
        }
    }

    /// The lag of a share group excludes the finished records after its start offset, which only the broker can count.
    /// A partition is shared, so it has no single member.
    fn in_share_group(self, reported: Option<i64>) -> PartitionLag {
        let lag = reported.or(self.lag.filter(|&lag| lag == 0));
        PartitionLag { lag, max_lag: lag.or(self.max_lag), member: None, ..self }
    }

    /// The position of the oldest unread record, if there is a lag.
    fn oldest_unread(&self) -> Option<(Key, i64)> {
        let offset = self.current_offset.filter(|_| self.lag.is_some_and(|lag| lag > 0))?;
        Some(((self.topic.clone(), self.partition), offset))
    }
}

/// The lag of each group, and the errors that left some of it unknown. The number of round trips does not depend on
/// the number of groups. Waits up to `patience` for partitions without a leader.
pub(super) async fn of_groups(
    survey: &Survey<'_>,
    found: Vec<Found>,
    patience: Duration,
    with_seconds: bool,
) -> (Vec<GroupLag>, Vec<ClientError>) {
    let names: BTreeSet<String> = found.iter().flat_map(partitions_of).map(|(topic, _)| topic).collect();
    let mut logs = Logs::describe(survey, &names, patience).await;
    let mut errors = std::mem::take(&mut logs.errors);
    let mut groups = Vec::new();
    for found in found {
        let offsets = logs.lags(&found);
        errors.extend(found.share.into_iter().flat_map(|share| share.errors));
        groups.push(GroupLag { group: found.group, offsets, unknown: Vec::new() });
    }
    if !with_seconds {
        return (groups, errors);
    }
    let mut positions = age::Positions::new();
    for partition in groups.iter().flat_map(|group| &group.offsets) {
        positions.extend(partition.oldest_unread().zip(partition.lag));
    }
    let ages = age::of_records(survey, &logs.topics, positions).await;
    for partition in groups.iter_mut().flat_map(|group| &mut group.offsets) {
        let age = partition.oldest_unread().and_then(|position| ages.get(&position).copied());
        partition.lag_seconds = if partition.lag == Some(0) { Some(0.0) } else { age.map(|ms| ms as f64 / 1000.0) };
    }
    (groups, errors)
}

/// The partitions in which a group has an offset, share state or an assignment.
fn partitions_of(found: &Found) -> BTreeSet<Key> {
    let shared = found.share.iter().flat_map(|share| &share.partitions);
    found.committed.keys().chain(shared).cloned().chain(owners(&found.group).into_keys()).collect()
}

/// The id of the member that each partition is assigned to.
fn owners(group: &Group) -> BTreeMap<Key, &str> {
    let mut owners = BTreeMap::new();
    for member in &group.members {
        for (topic, partitions) in &member.partitions {
            owners.extend(partitions.iter().map(|&partition| ((topic.clone(), partition), member.member.as_str())));
        }
    }
    owners
}

/// The topics that groups read, with their start and end offsets. A deleted topic is missing.
#[derive(Default)]
struct Logs {
    topics: Topics,
    starts: Offsets,
    ends: Offsets,
    errors: Vec<ClientError>,
}

impl Logs {
    async fn describe(survey: &Survey<'_>, names: &BTreeSet<String>, patience: Duration) -> Logs {
        let (mut logs, deadline) = (Logs::default(), Instant::now() + patience);
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        while !names.is_empty() {
            logs.errors = logs.add_missing(survey, &names).await.unwrap_or_else(|error| vec![error]);
            logs.errors.retain(|error| !error.is_unknown_topic());
            if !logs.errors.iter().any(ClientError::is_retriable) || Instant::now() >= deadline {
                break;
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
            survey.retry_skipped();
        }
        logs
    }

    /// Looks up the offsets that are still unknown, and returns the errors of topics and partitions.
    async fn add_missing(&mut self, survey: &Survey<'_>, names: &[&str]) -> Result<Vec<ClientError>, ClientError> {
        let (topics, mut errors) = survey.client.topics_named(names).await?;
        self.topics = topics;
        let mut lookups = offsets::everywhere(&self.topics, &[EARLIEST, LATEST]);
        lookups.retain(|(key, _)| !self.starts.contains_key(key) || !self.ends.contains_key(key));
        let listed = offsets::list(survey, &self.topics, &lookups).await;
        self.starts.extend(listed.offsets(EARLIEST));
        self.ends.extend(listed.offsets(LATEST));
        errors.extend(listed.errors);
        Ok(errors)
    }

    fn lags(&self, found: &Found) -> Vec<PartitionLag> {
        let (mut partitions, owners) = (partitions_of(found), owners(&found.group));
        let names: BTreeSet<&String> = partitions.iter().map(|(topic, _)| topic).collect();
        let topics: Vec<_> = names.into_iter().filter_map(|name| self.topics.get(name)).collect();
        for topic in topics {
            partitions.extend(topic.partitions.keys().map(|&index| (topic.name.clone(), index)));
        }
        let lag = |key: Key| {
            let at = |offsets: &Offsets| offsets.get(&key).copied();
            let lag = PartitionLag::new(key.clone(), at(&found.committed), at(&self.starts), at(&self.ends));
            match &found.share {
                Some(share) => lag.in_share_group(at(&share.lags)),
                None => PartitionLag { member: owners.get(&key).map(|owner| (*owner).to_owned()), ..lag },
            }
        };
        partitions.into_iter().map(lag).collect()
    }
}

/// The sum of the known lags, the number of partitions whose lag is unknown, and the upper bound if there is one.
pub fn total(partitions: &[PartitionLag]) -> String {
    let known: Vec<i64> = partitions.iter().filter_map(|partition| partition.lag).collect();
    let sum: i64 = known.iter().sum();
    let bound: Option<i64> = partitions.iter().map(|partition| partition.max_lag).sum();
    let bound = bound.map(|bound| format!("; at most {bound} in total")).unwrap_or_default();
    match partitions.len() - known.len() {
        _ if partitions.is_empty() => "unknown (no committed offsets)".to_owned(),
        0 => sum.to_string(),
        unknown if known.is_empty() => format!("unknown ({unknown} partitions){bound}"),
        unknown => format!("{sum}, and unknown for {unknown} partitions{bound}"),
    }
}

#[cfg(test)]
mod tests;
