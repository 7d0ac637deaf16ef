//! The lag of a group, in every partition of the topics that it reads.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jackdaw_protocol::messages::ResponseError;
use serde::Serialize;
use tokio::time::Instant;

use crate::client::{Client, ClientError, EARLIEST, LATEST, Offsets, READ_UNCOMMITTED, ShareOffsets};

/// The id of the member that each partition is assigned to.
pub(super) type Owners<'a> = BTreeMap<(String, i32), &'a str>;

#[derive(Debug, PartialEq, Eq, Serialize)]
pub(super) struct PartitionLag {
    pub(super) topic: String,
    pub(super) partition: i32,
    /// The committed offset, or the start offset of a share group.
    pub(super) current_offset: Option<i64>,
    pub(super) log_end_offset: Option<i64>,
    /// Unknown without a committed offset, unless the partition is empty: the consumer's `auto.offset.reset` decides.
    pub(super) lag: Option<i64>,
    /// The lag, or without a committed offset the lag of a consumer that starts at the beginning.
    pub(super) max_lag: Option<i64>,
    pub(super) member: Option<String>,
}

impl PartitionLag {
    fn new(key: (String, i32), committed: Option<i64>, start: Option<i64>, end: Option<i64>) -> PartitionLag {
        let max_lag = committed.or(start).zip(end).map(|(from, end)| (end - from).max(0));
        PartitionLag {
            topic: key.0,
            partition: key.1,
            current_offset: committed,
            log_end_offset: end,
            lag: max_lag.filter(|lag| committed.is_some() || *lag == 0),
            max_lag,
            member: None,
        }
    }

    /// The lag of a share group excludes the finished records after its start offset, which only the broker can count.
    /// A partition is shared, so it has no single member.
    fn in_share_group(self, reported: Option<i64>) -> PartitionLag {
        let lag = reported.or(self.lag.filter(|&lag| lag == 0));
        PartitionLag { lag, max_lag: lag.or(self.max_lag), member: None, ..self }
    }
}

/// Looks up offsets, and collects the errors that left some unknown.
pub(super) struct Lookup<'a> {
    client: &'a Client,
    /// How long to wait for partitions without a leader; zero after the first wait that timed out.
    patience: Duration,
    pub(super) errors: Vec<ClientError>,
}

impl<'a> Lookup<'a> {
    pub(super) fn new(client: &'a Client, patience: Duration) -> Lookup<'a> {
        Lookup { client, patience, errors: Vec::new() }
    }

    /// One entry for each partition of each topic in which the group has a committed offset or an assignment.
    pub(super) async fn lags(&mut self, committed: &Offsets, owners: &Owners<'_>) -> Vec<PartitionLag> {
        self.lags_including(&[], committed, owners).await
    }

    /// One entry for each partition of each topic in which a share group has state or an assignment.
    pub(super) async fn share_lags(&mut self, share: ShareOffsets, owners: &Owners<'_>) -> Vec<PartitionLag> {
        self.errors.extend(share.errors);
        let convert = |partition: PartitionLag| {
            let reported = share.lags.get(&(partition.topic.clone(), partition.partition)).copied();
            partition.in_share_group(reported)
        };
        self.lags_including(&share.partitions, &share.starts, owners).await.into_iter().map(convert).collect()
    }

    async fn lags_including(
        &mut self,
        others: &[(String, i32)],
        committed: &Offsets,
        owners: &Owners<'_>,
    ) -> Vec<PartitionLag> {
        let mut topics: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
        for (topic, partition) in committed.keys().chain(owners.keys()).chain(others) {
            topics.entry(topic).or_default().insert(*partition);
        }
        let mut lags = Vec::new();
        for (topic, mut partitions) in topics {
            let key = |partition: i32| (topic.to_owned(), partition);
            let existing = self.partitions(topic).await;
            let ends = self.offsets(topic, existing.iter().map(|&index| (index, LATEST)).collect()).await;
            let uncommitted = ends.keys().filter(|&&index| !committed.contains_key(&key(index)));
            let starts = self.offsets(topic, uncommitted.map(|&index| (index, EARLIEST)).collect()).await;
            partitions.extend(existing);
            for index in partitions {
                let member = owners.get(&key(index)).map(|owner| (*owner).to_owned());
                let (start, end) = (starts.get(&index).copied(), ends.get(&index).copied());
                let lag = PartitionLag::new(key(index), committed.get(&key(index)).copied(), start, end);
                lags.push(PartitionLag { member, ..lag });
            }
        }
        lags
    }

    async fn partitions(&mut self, topic: &str) -> Vec<i32> {
        match self.client.ready_topic(topic, false).await {
            Ok(topic) => topic.partitions.into_keys().collect(),
            Err(error) => {
                self.failed(error);
                Vec::new()
            }
        }
    }

    /// The offsets that could be found; a partition without a leader hides no other.
    async fn offsets(&mut self, topic: &str, wanted: Vec<(i32, i64)>) -> BTreeMap<i32, i64> {
        let (mut found, deadline) = (BTreeMap::new(), Instant::now() + self.patience);
        if let Err(error) = self.client.list_offsets_until(deadline, topic, &wanted, READ_UNCOMMITTED, &mut found).await
        {
            self.failed(error);
        }
        found
    }

    fn failed(&mut self, error: ClientError) {
        // A deleted topic is shown without end offsets.
        if error.code() == Some(ResponseError::UnknownTopicOrPartition) {
            return;
        }
        if error.is_retriable() {
            self.patience = Duration::ZERO;
        }
        self.errors.push(error);
    }
}

/// The sum of the known lags, the number of partitions whose lag is unknown, and the upper bound if there is one.
pub(super) fn total(partitions: &[PartitionLag]) -> String {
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
