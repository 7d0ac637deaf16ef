//! Offsets: what partitions hold, and how far groups have come.

use std::collections::BTreeMap;

use jackdaw_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use jackdaw_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use jackdaw_protocol::messages::{ListOffsetsRequest, OffsetFetchRequest, OffsetFetchResponse, ResponseError};
use tokio::time::Instant;

use crate::{Client, ClientError, Connection, PATIENCE, RETRY_BACKOFF, group_id, topic_name};

/// Where a list-offsets lookup begins: timestamps with a meaning of their own.
pub const LATEST: i64 = -1;
pub const EARLIEST: i64 = -2;

/// An offset for each partition of some topics.
pub type Offsets = BTreeMap<(String, i32), i64>;

impl Client {
    /// The offset of the first record at or after a time, for each `(partition, time)`; -1 where there is none.
    pub async fn list_offsets(
        &self,
        topic: &str,
        wanted: &[(i32, i64)],
        isolation: i8,
    ) -> Result<BTreeMap<i32, i64>, ClientError> {
        let (mut found, deadline) = (BTreeMap::new(), Instant::now() + self.wait_limit(PATIENCE));
        loop {
            let left: Vec<(i32, i64)> =
                wanted.iter().filter(|(index, _)| !found.contains_key(index)).copied().collect();
            if left.is_empty() {
                return Ok(found);
            }
            match self.list_offsets_once(topic, &left, isolation, &mut found).await {
                Err(error) if !error.is_retriable() || Instant::now() > deadline => return Err(error),
                Err(_) => tokio::time::sleep(RETRY_BACKOFF).await,
                Ok(()) => {}
            }
        }
    }

    /// The same without a second try. It gives all offsets that could be found, also where it ends in an error.
    async fn list_offsets_once(
        &self,
        name: &str,
        wanted: &[(i32, i64)],
        isolation: i8,
        found: &mut BTreeMap<i32, i64>,
    ) -> Result<(), ClientError> {
        let topic = self.topic(name).await?;
        let mut result = Ok(());
        let mut by_leader: BTreeMap<i32, Vec<(i32, i64)>> = BTreeMap::new();
        for &(index, timestamp) in wanted {
            match topic.leader(index) {
                Ok(leader) => by_leader.entry(leader).or_default().push((index, timestamp)),
                Err(error) => result = worse(result, error),
            }
        }
        for (leader, partitions) in by_leader {
            if let Err(error) = self.list_offsets_at(leader, name, &partitions, isolation, found).await {
                result = worse(result, error);
            }
        }
        result
    }

    /// The same of partitions that this broker leads.
    pub async fn list_offsets_at(
        &self,
        leader: i32,
        name: &str,
        wanted: &[(i32, i64)],
        isolation: i8,
        found: &mut BTreeMap<i32, i64>,
    ) -> Result<(), ClientError> {
        let partition = |&(index, timestamp): &(i32, i64)| {
            ListOffsetsPartition::default().with_partition_index(index).with_timestamp(timestamp)
        };
        let asked = ListOffsetsTopic::default()
            .with_name(topic_name(name))
            .with_partitions(wanted.iter().map(partition).collect());
        let request = ListOffsetsRequest::default()
            .with_replica_id((-1).into())
            .with_isolation_level(isolation)
            .with_topics(vec![asked]);
        let answer = self.broker(leader).await?.send(&request).await?;
        let mut result = Ok(());
        for partition in answer.topics.iter().flat_map(|topic| &topic.partitions) {
            let what = format!("offsets of {name}[{}]", partition.partition_index);
            match ClientError::check(what, partition.error_code, None) {
                Ok(()) => drop(found.insert(partition.partition_index, partition.offset)),
                Err(error) => result = worse(result, error),
            }
        }
        result
    }
}

/// The error that decides whether another try may help: the first that says no, or else the first.
fn worse(before: Result<(), ClientError>, error: ClientError) -> Result<(), ClientError> {
    match before {
        Err(before) if !before.is_retriable() || error.is_retriable() => Err(before),
        _ => Err(error),
    }
}

/// What a group has committed: for these partitions of a topic, once no transaction is open there, or all there is.
/// Nothing where the group is not known.
pub(crate) async fn committed(
    coordinator: &Connection,
    group: &str,
    wanted: Option<(&str, &[i32])>,
) -> Result<Offsets, ClientError> {
    let version = coordinator.version::<OffsetFetchRequest>()?;
    let answer = coordinator.send(&committed_request(version, group, wanted)).await?;
    committed_in(&answer, group)
}

/// The requests for all committed offsets of these groups: one from version 8 on, and one for each group before.
pub fn all_committed_requests(version: i16, groups: &[&str]) -> Vec<OffsetFetchRequest> {
    let requests = groups.iter().map(|group| committed_request(version, group, None));
    if version < 8 || groups.is_empty() {
        return requests.collect();
    }
    vec![OffsetFetchRequest::default().with_groups(requests.flat_map(|request| request.groups).collect())]
}

/// The committed offsets of each group in the response to one of [`all_committed_requests`].
pub fn committed_by_group(
    request: &OffsetFetchRequest,
    response: OffsetFetchResponse,
) -> Vec<(String, Result<Offsets, ClientError>)> {
    if request.groups.is_empty() {
        return vec![(request.group_id.to_string(), committed_in(&response, request.group_id.as_str()))];
    }
    let groups = response.groups.into_iter().map(|group| {
        let name = group.group_id.to_string();
        let offsets = committed_in(&OffsetFetchResponse::default().with_groups(vec![group]), &name);
        (name, offsets)
    });
    groups.collect()
}

fn committed_request(version: i16, group: &str, wanted: Option<(&str, &[i32])>) -> OffsetFetchRequest {
    let request = OffsetFetchRequest::default().with_require_stable(wanted.is_some() && version >= 7);
    // Several groups at a time, since KIP-709.
    if version >= 8 {
        let topic = |(name, partitions): (&str, &[i32])| {
            vec![
                OffsetFetchRequestTopics::default()
                    .with_name(topic_name(name))
                    .with_partition_indexes(partitions.to_vec()),
            ]
        };
        let one = OffsetFetchRequestGroup::default().with_group_id(group_id(group)).with_member_id(None);
        return request.with_groups(vec![one.with_topics(wanted.map(topic))]);
    }
    let topic = |(name, partitions): (&str, &[i32])| {
        vec![OffsetFetchRequestTopic::default().with_name(topic_name(name)).with_partition_indexes(partitions.to_vec())]
    };
    request.with_group_id(group_id(group)).with_topics(wanted.map(topic))
}

fn committed_in(answer: &OffsetFetchResponse, group: &str) -> Result<Offsets, ClientError> {
    let what = || format!("offsets of group {group}");
    let code = answer.groups.first().map_or(answer.error_code, |group| group.error_code);
    if code == ResponseError::GroupIdNotFound.code() {
        return Ok(Offsets::new());
    }
    ClientError::check(what(), code, None)?;
    let of_old = answer.topics.iter().flat_map(|topic| {
        let one = |partition: &jackdaw_protocol::messages::offset_fetch_response::OffsetFetchResponsePartition| {
            (&topic.name, partition.partition_index, partition.committed_offset, partition.error_code)
        };
        topic.partitions.iter().map(one)
    });
    let of_new = answer.groups.iter().flat_map(|group| &group.topics).flat_map(|topic| {
        let one = |partition: &jackdaw_protocol::messages::offset_fetch_response::OffsetFetchResponsePartitions| {
            (&topic.name, partition.partition_index, partition.committed_offset, partition.error_code)
        };
        topic.partitions.iter().map(one)
    });
    let mut committed = Offsets::new();
    for (name, partition, offset, code) in of_old.chain(of_new) {
        if code != 0 {
            return Err(ClientError::kafka(what(), code, None));
        }
        if offset >= 0 {
            committed.insert((name.to_string(), partition), offset);
        }
    }
    Ok(committed)
}

#[cfg(test)]
mod tests;
