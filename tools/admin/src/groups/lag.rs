//! The lag of groups, in every partition of the topics that they read.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_client::{ClientError, EARLIEST, LATEST, Offsets, escape};
use serde::Serialize;
use tokio::time::Instant;

use super::find::{Found, Group};
use super::{age, assignment};
use crate::figure::Figure;
use crate::offsets::{self, Key, Topics};
use crate::survey::{Cause, Survey, Unknown};

const RETRY_BACKOFF: Duration = Duration::from_millis(100);
/// The most rows without an offset in a list of groups. One commit gives a group a row for each partition of the topic.
pub(super) const MAX_UNCOMMITTED_ROWS: usize = 250_000;

/// A group with its members and its lag.
#[derive(Debug, Clone, Default, Serialize)]
pub struct GroupLag {
    #[serde(flatten)]
    pub group: Group,
    /// Every partition of each topic in which the group has an offset or an assignment.
    pub offsets: Vec<PartitionLag>,
    /// Why rows were omitted. [`super::describe`] adds why offsets are missing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<Unknown>,
    /// Whether rows were omitted, so that their sum is only a lower bound.
    #[serde(skip)]
    pub is_partial: bool,
}

impl GroupLag {
    /// The total lag in records. [`total`] describes it in words.
    pub fn lag(&self) -> Figure<i64> {
        Figure::sum(self.offsets.iter().map(PartitionLag::lag)).at_least_unless(self.is_complete())
    }

    /// The largest lag in seconds.
    pub fn lag_seconds(&self) -> Figure<f64> {
        Figure::largest(self.offsets.iter().map(|it| it.lag_seconds.into())).at_least_unless(self.is_complete())
    }

    fn is_complete(&self) -> bool {
        !self.is_partial && !self.offsets.is_empty()
    }

    /// Whether any of its offsets is beyond the log end.
    pub fn is_beyond_end(&self) -> bool {
        self.offsets.iter().any(|partition| partition.beyond_end)
    }

    /// A warning that names the first offset beyond the log end, if there is one.
    pub fn beyond_end_warning(&self) -> Option<String> {
        let mut all = self.offsets.iter().filter(|partition| partition.beyond_end);
        let (first, others) = (all.next()?, all.count());
        let others = if others > 0 { format!(", as in {others} more partitions") } else { String::new() };
        Some(format!(
            "offset {} of group {} in {}[{}] is beyond the log end {}{others}, so its lag is unknown",
            first.current_offset?,
            escape::abbreviate(&self.group.group),
            first.topic,
            first.partition,
            first.log_end_offset?
        ))
    }
}

/// The position of a group in one partition.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct PartitionLag {
    pub topic: Arc<str>,
    pub partition: i32,
    /// The committed offset, or the start offset of a share group.
    pub current_offset: Option<i64>,
    pub log_end_offset: Option<i64>,
    /// Unknown without a committed offset, unless the partition is empty: the consumer's `auto.offset.reset` decides.
    pub lag: Option<i64>,
    /// The lag, or without a committed offset the lag of a consumer that starts at the beginning.
    pub max_lag: Option<i64>,
    /// The member id, abbreviated if it is very long.
    pub member: Option<Arc<str>>,
    /// The index of that member in its group.
    #[serde(skip)]
    pub member_index: Option<usize>,
    /// The age of the oldest unread record by its timestamp, to within a second or 2 %; zero without lag.
    pub lag_seconds: Option<f64>,
    pub log_start_offset: Option<i64>,
    /// Whether the offset is above the log end offset, as after the topic was recreated. The lag is unknown then. Offsets are
    /// read before log ends, so a consumer that keeps up never appears so.
    pub beyond_end: bool,
}

impl PartitionLag {
    /// The lag, or its bounds without a committed offset.
    pub fn lag(&self) -> Figure<i64> {
        match (self.lag, self.max_lag) {
            (None, Some(bound)) => Figure::Between(0, bound),
            (lag, _) => lag.into(),
        }
    }

    fn new(key: (Arc<str>, i32), committed: Option<i64>, start: Option<i64>, end: Option<i64>) -> PartitionLag {
        let beyond_end = committed.zip(end).is_some_and(|(committed, end)| committed > end);
        let max_lag = committed.or(start).zip(end).filter(|_| !beyond_end).map(|(from, end)| (end - from).max(0));
        PartitionLag {
            topic: key.0,
            partition: key.1,
            current_offset: committed,
            log_end_offset: end,
            lag: max_lag.filter(|lag| committed.is_some() || *lag == 0),
            max_lag,
            member: None,
            member_index: None,
            lag_seconds: None,
            log_start_offset: start,
            beyond_end,
        }
    }

    /// The lag of a share group excludes the finished records after its start offset, which only the broker can count.
    /// A partition is shared, so it has no single member.
    fn in_share_group(self, reported: Option<i64>) -> PartitionLag {
        let lag = reported.filter(|_| !self.beyond_end).or(self.lag.filter(|&lag| lag == 0));
        PartitionLag { lag, max_lag: lag.or(self.max_lag), member: None, ..self }
    }

    /// The position of the oldest unread record, if there is a lag.
    fn oldest_unread(&self) -> Option<(Key, i64)> {
        let offset = self.current_offset.filter(|_| self.lag.is_some_and(|lag| lag > 0))?;
        Some(((self.topic.to_string(), self.partition), offset))
    }
}

/// The lag of each group, and the errors that left some of it unknown. The number of round trips does not depend on
/// the number of groups. Waits up to `patience` for partitions without a leader. Beyond `max_uncommitted_rows`, the
/// groups with the most such rows keep only the partitions in which they have an offset.
pub(super) async fn of_groups(
    survey: &Survey<'_>,
    found: Vec<Found>,
    patience: Duration,
    with_seconds: bool,
    max_uncommitted_rows: usize,
) -> (Vec<GroupLag>, Vec<ClientError>) {
    let names: BTreeSet<&str> = found.iter().flat_map(Found::topics).collect();
    let mut logs = Logs::describe(survey, &names, patience).await;
    let mut errors = std::mem::take(&mut logs.errors);
    let mut groups = Vec::new();
    let rows: Vec<usize> = found.iter().map(|found| logs.uncommitted_rows(found)).collect();
    for (found, fits) in found.into_iter().zip(smallest_within(&rows, max_uncommitted_rows)) {
        let (offsets, unknown) = logs.lags(&found, fits);
        errors.extend(found.share.into_iter().flat_map(|share| share.errors));
        groups.push(GroupLag { group: found.group, offsets, is_partial: !unknown.is_empty(), unknown });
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

/// Whether each size fits into the budget, if the smallest ones are taken first.
fn smallest_within(sizes: &[usize], mut budget: usize) -> Vec<bool> {
    let (mut order, mut fits) = (Vec::from_iter(0..sizes.len()), vec![false; sizes.len()]);
    order.sort_by_key(|&index| sizes[index]);
    for index in order {
        let Some(left) = budget.checked_sub(sizes[index]) else { break };
        (budget, fits[index]) = (left, true);
    }
    fits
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
    async fn describe(survey: &Survey<'_>, names: &BTreeSet<&str>, patience: Duration) -> Logs {
        let (mut logs, deadline) = (Logs::default(), Instant::now() + patience);
        while !names.is_empty() {
            logs.errors = logs.add_missing(survey, names).await.unwrap_or_else(|error| vec![error]);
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
    async fn add_missing(
        &mut self,
        survey: &Survey<'_>,
        names: &BTreeSet<&str>,
    ) -> Result<Vec<ClientError>, ClientError> {
        let (topics, mut errors) = assignment::describe_topics(survey.client, names).await?;
        self.topics = topics;
        let mut lookups = offsets::everywhere(&self.topics, &[EARLIEST, LATEST]);
        lookups.retain(|(key, _)| !self.starts.contains_key(key) || !self.ends.contains_key(key));
        let listed = offsets::list(survey, &self.topics, &lookups).await;
        self.starts.extend(listed.offsets(EARLIEST));
        self.ends.extend(listed.offsets(LATEST));
        errors.extend(listed.errors);
        Ok(errors)
    }

    /// Counts the rows of a group that have no offset, without creating them.
    fn uncommitted_rows(&self, found: &Found) -> usize {
        let mut rows = 0;
        for (name, owned) in found.owners(&self.topics).by_topic {
            rows += self.topics.get(name).map_or(owned.len(), |topic| {
                topic.partitions.len() + owned.keys().filter(|index| !topic.partitions.contains_key(*index)).count()
            });
        }
        rows.saturating_sub(found.stored().len())
    }

    /// The rows of a group, and why some were omitted.
    fn lags(&self, found: &Found, with_uncommitted: bool) -> (Vec<PartitionLag>, Vec<Unknown>) {
        let (group, owners) = (&found.group, found.owners(&self.topics));
        let mut unknown = Vec::from_iter(owners.omission.map(|reason| group.unknown_assignment(reason)));
        if !with_uncommitted {
            let what = format!("the lag of group {} in partitions without an offset", escape::abbreviate(&group.group));
            let reason = format!("the groups have more than {MAX_UNCOMMITTED_ROWS} such partitions; describe it alone");
            unknown.push(Unknown::because(what, Cause::Limited, reason));
        }
        let members: Vec<Arc<str>> = group.members.iter().map(|it| escape::abbreviate(&it.member).into()).collect();
        let mut rows = Vec::new();
        for (name, mut owned) in owners.by_topic {
            if with_uncommitted && let Some(topic) = self.topics.get(name) {
                for &index in topic.partitions.keys() {
                    owned.entry(index).or_default();
                }
            }
            let (topic, mut key) = (Arc::<str>::from(name), (name.to_owned(), 0));
            for (index, member_index) in owned {
                key.1 = index;
                let at = |offsets: &Offsets| offsets.get(&key).copied();
                let committed = at(&found.committed);
                if committed.is_none() && !with_uncommitted {
                    continue;
                }
                let lag = PartitionLag::new((Arc::clone(&topic), index), committed, at(&self.starts), at(&self.ends));
                let member = member_index.map(|index| Arc::clone(&members[index]));
                rows.push(match &found.share {
                    Some(share) => lag.in_share_group(at(&share.lags)),
                    None => PartitionLag { member, member_index, ..lag },
                });
            }
        }
        rows.shrink_to_fit();
        (rows, unknown)
    }
}

/// The sum of the known lags, the number of partitions whose lag is unknown, and the upper bound if there is one.
pub fn total(partitions: &[PartitionLag]) -> String {
    let known: Vec<i64> = partitions.iter().filter_map(|partition| partition.lag).collect();
    let sum: i64 = known.iter().sum();
    let bound: Option<i64> = partitions.iter().map(|partition| partition.max_lag).sum();
    let bound = bound.map(|bound| format!("; at most {bound} in total")).unwrap_or_default();
    let beyond = partitions.iter().filter(|partition| partition.beyond_end).count();
    match partitions.len() - known.len() {
        _ if partitions.is_empty() => "unknown (no committed offsets)".to_owned(),
        0 => sum.to_string(),
        _ if beyond > 0 => format!("unknown ({beyond} partitions beyond the log end); at least {sum}"),
        unknown if known.is_empty() => format!("unknown ({unknown} partitions){bound}"),
        unknown => format!("{sum}, and unknown for {unknown} partitions{bound}"),
    }
}

#[cfg(test)]
mod tests;
