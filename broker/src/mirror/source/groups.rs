//! Reads the groups that one broker of the source coordinates, with their committed offsets or start offsets.
//!
//! ListGroups returns each group from its coordinator, so no FindCoordinator is needed. It lists the groups that the
//! principal may describe; with Describe on the cluster it also lists the others, whose OffsetFetch is then denied.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use futures_util::future::try_join_all;
use jackdaw_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use jackdaw_protocol::messages::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponseGroup;
use jackdaw_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use jackdaw_protocol::messages::{
    DescribeShareGroupOffsetsRequest, GroupId, ListGroupsRequest, OffsetFetchRequest, ResponseError, StrBytes,
};
use jackdaw_protocol::placement::partition_for;

use super::{REQUEST_TIMEOUT, SourceConnection, SourceError, topic_name};

/// The first version of OffsetFetch that takes several groups.
const BATCHED_SINCE: i16 = 8;
/// The groups of one request, and the requests in flight.
const BATCH: usize = 128;
/// The partitions that the requests in flight may name, unless one group has more.
const MAX_NAMED_PARTITIONS: usize = 100_000;
const SHARE_PROTOCOL: &str = "share";
/// The states of a group without members.
const IDLE_STATES: [&str; 2] = ["Empty", "Dead"];

/// How a reading treats the offsets that open transactions hold.
pub(crate) enum Stability {
    /// It returns the last committed ones.
    Ignored,
    /// They are an error, in partitions where the group has committed before.
    Required,
    /// They are an error in all partitions of some topics. The source reports a group's first offset in a partition only to a
    /// request that names the partition.
    RequiredIn {
        /// With their partition counts.
        topics: Vec<(Arc<str>, usize)>,
        /// Whether each partition of `__consumer_offsets` has an open transaction; empty if that is unknown. The groups of the
        /// others are read as with `Required`.
        is_open: Vec<bool>,
    },
}

impl Stability {
    /// Whether the request for this group names partitions.
    fn names_partitions_of(&self, group: &str) -> bool {
        matches!(self, Stability::RequiredIn { is_open, .. } if is_open.is_empty() || is_open[partition_for(group, is_open.len())])
    }

    /// The topics of a request; `None` for all in which the group has offsets.
    fn topics<T>(&self, topic: impl Fn(&str, Vec<i32>) -> T) -> Option<Vec<T>> {
        let Stability::RequiredIn { topics, .. } = self else { return None };
        Some(topics.iter().map(|(name, count)| topic(name, (0..).take(*count).collect())).collect())
    }
}

/// A group of the source.
pub(crate) struct SourceGroup {
    pub(crate) id: Arc<str>,
    /// Whether it is a share group, whose offsets are start offsets. One that the source lacks is -1.
    pub(crate) is_share_group: bool,
    /// Set only in a listing of groups.
    pub(crate) has_members: bool,
    /// Whether it has no offset in any topic, so that its members may use any.
    pub(crate) has_unknown_topics: bool,
    /// The node id of the broker that has listed it, or -1.
    pub(crate) coordinator: i32,
    /// Its offsets in the wanted topics, or the first error among them.
    pub(crate) offsets: Result<Vec<SourceOffset>, ResponseError>,
}

impl SourceGroup {
    fn new(id: &str, offsets: Result<Vec<SourceOffset>, ResponseError>) -> SourceGroup {
        SourceGroup {
            id: id.into(),
            is_share_group: false,
            has_members: false,
            has_unknown_topics: false,
            coordinator: -1,
            offsets,
        }
    }

    /// Whether its members, in either cluster, may use one of the wanted topics.
    pub(crate) fn may_use_topics(&self) -> bool {
        self.offsets.as_ref().is_ok_and(|offsets| self.has_unknown_topics || !offsets.is_empty())
    }
}

/// An offset that a group has committed at the source.
pub(crate) struct SourceOffset {
    pub(crate) topic: Arc<str>,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) leader_epoch: i32,
    pub(crate) metadata: Arc<str>,
}

/// Converts the topics of a response, whose types differ between the versions.
macro_rules! group {
    ($id:expr, $response:expr, $wanted:expr) => {{
        let mut offsets = Vec::new();
        let mut error = ResponseError::try_from_code($response.error_code);
        for topic in &$response.topics {
            let Some((name, _)) = $wanted.get_key_value(topic.name.as_str()) else { continue };
            for partition in &topic.partitions {
                error = error.or(ResponseError::try_from_code(partition.error_code));
                if partition.committed_offset >= 0 {
                    offsets.push(SourceOffset {
                        topic: name.clone(),
                        partition: partition.partition_index,
                        offset: partition.committed_offset,
                        leader_epoch: partition.committed_leader_epoch,
                        metadata: partition.metadata.as_deref().unwrap_or_default().into(),
                    });
                }
            }
        }
        // A response to a request that names topics has them all, so it is never empty.
        let has_unknown_topics = $response.topics.is_empty();
        SourceGroup { has_unknown_topics, ..SourceGroup::new($id.as_str(), error.map_or(Ok(offsets), Err)) }
    }};
}

fn start_offsets<T>(
    group: &DescribeShareGroupOffsetsResponseGroup,
    wanted: &HashMap<Arc<str>, T>,
) -> Result<Vec<SourceOffset>, ResponseError> {
    let (mut offsets, mut error) = (Vec::new(), ResponseError::try_from_code(group.error_code));
    for topic in &group.topics {
        let Some((name, _)) = wanted.get_key_value(topic.topic_name.as_str()) else { continue };
        for found in &topic.partitions {
            error = error.or(ResponseError::try_from_code(found.error_code));
            let (topic, partition, offset) = (name.clone(), found.partition_index, found.start_offset);
            offsets.push(SourceOffset { topic, partition, offset, leader_epoch: -1, metadata: Arc::default() });
        }
    }
    error.map_or(Ok(offsets), Err)
}

impl SourceConnection {
    /// The groups that `is_wanted` selects, with their offsets in the keys of `topics`.
    pub(crate) async fn groups<T: Sync>(
        &self,
        is_wanted: &(dyn Fn(&str) -> bool + Sync),
        topics: &HashMap<Arc<str>, T>,
        stability: &Stability,
    ) -> Result<Vec<SourceGroup>, SourceError> {
        let listed = self.call(&ListGroupsRequest::default()).await?;
        SourceError::check("ListGroups", listed.error_code)?;
        let (mut share_ids, mut ids, mut active) = (Vec::new(), Vec::new(), HashSet::new());
        for group in listed.groups.into_iter().filter(|group| is_wanted(&group.group_id)) {
            if !IDLE_STATES.contains(&group.group_state.as_str()) {
                active.insert(group.group_id.to_string());
            }
            if group.protocol_type.as_str() == SHARE_PROTOCOL { &mut share_ids } else { &mut ids }.push(group.group_id);
        }
        let (named, others): (Vec<_>, Vec<_>) = ids.into_iter().partition(|id| stability.names_partitions_of(id));
        let of_others = if matches!(stability, Stability::Ignored) { stability } else { &Stability::Required };
        let mut groups = self.offsets_of(&named, topics, stability).await?;
        groups.extend(self.offsets_of(&others, topics, of_others).await?);
        for ids in share_ids.chunks(BATCH) {
            groups.extend(self.share_groups(ids, topics).await);
        }
        groups.iter_mut().for_each(|group| group.has_members = active.contains(&*group.id));
        Ok(groups)
    }

    /// Reads the start offsets of share groups. A failed request is an error of each, so that the other groups are copied.
    async fn share_groups<T: Sync>(&self, ids: &[GroupId], topics: &HashMap<Arc<str>, T>) -> Vec<SourceGroup> {
        let requested =
            |id: &GroupId| DescribeShareGroupOffsetsRequestGroup::default().with_group_id(id.clone()).with_topics(None);
        let request = DescribeShareGroupOffsetsRequest::default().with_groups(ids.iter().map(requested).collect());
        let response = self.call(&request).await;
        let group = |id: &GroupId| {
            let offsets = match &response {
                Ok(response) => match response.groups.iter().find(|group| group.group_id == *id) {
                    Some(group) => start_offsets(group, topics),
                    None => Err(ResponseError::NetworkException),
                },
                Err(SourceError::Unsupported { .. }) => Err(ResponseError::UnsupportedVersion),
                Err(_) => Err(ResponseError::NetworkException),
            };
            SourceGroup { is_share_group: true, ..SourceGroup::new(id, offsets) }
        };
        ids.iter().map(group).collect()
    }

    /// Those of the named groups that the principal may not describe. Any broker reports that, not only the coordinator.
    pub(crate) async fn denied_groups(&self, names: Vec<String>) -> Result<Vec<SourceGroup>, SourceError> {
        let ids: Vec<GroupId> = names.into_iter().map(|name| GroupId(StrBytes::from_string(name))).collect();
        let mut groups = self.offsets_of(&ids, &HashMap::<Arc<str>, ()>::new(), &Stability::Ignored).await?;
        groups.retain(|group| matches!(group.offsets, Err(ResponseError::GroupAuthorizationFailed)));
        Ok(groups)
    }

    /// Those of the named groups that this broker coordinates, including the ones that do not exist.
    pub(crate) async fn coordinated_groups<T: Sync>(
        &self,
        names: &[Arc<str>],
        topics: &HashMap<Arc<str>, T>,
    ) -> Result<Vec<SourceGroup>, SourceError> {
        let ids: Vec<GroupId> = names.iter().map(|name| GroupId(StrBytes::from_string(name.to_string()))).collect();
        let mut groups = self.offsets_of(&ids, topics, &Stability::Ignored).await?;
        groups.retain(|group| !matches!(group.offsets, Err(ResponseError::NotCoordinator)));
        Ok(groups)
    }

    async fn offsets_of<T: Sync>(
        &self,
        ids: &[GroupId],
        topics: &HashMap<Arc<str>, T>,
        stability: &Stability,
    ) -> Result<Vec<SourceGroup>, SourceError> {
        let mut groups = Vec::new();
        let named: usize = stability.topics(|_, partitions| partitions.len()).into_iter().flatten().sum();
        let is_batched = self.version::<OffsetFetchRequest>().await? >= BATCHED_SINCE;
        let per_request = if is_batched { BATCH } else { 1 };
        for window in ids.chunks((MAX_NAMED_PARTITIONS / named.max(1)).clamp(1, per_request * BATCH)) {
            let mut calls = Vec::new();
            for ids in window.chunks(per_request) {
                calls.push(self.fetch_offsets(stability, ids, is_batched, topics));
            }
            groups.extend(try_join_all(calls).await?.into_iter().flatten());
        }
        Ok(groups)
    }

    async fn fetch_offsets<T: Sync>(
        &self,
        stability: &Stability,
        ids: &[GroupId],
        is_batched: bool,
        topics: &HashMap<Arc<str>, T>,
    ) -> Result<Vec<SourceGroup>, SourceError> {
        let request = OffsetFetchRequest::default().with_require_stable(!matches!(stability, Stability::Ignored));
        if let (false, [id]) = (is_batched, ids) {
            let named = stability.topics(|name, partitions| {
                OffsetFetchRequestTopic::default().with_name(topic_name(name)).with_partition_indexes(partitions)
            });
            let request = request.with_group_id(id.clone()).with_topics(named);
            let response = self.call_in(&request, BATCHED_SINCE - 1, REQUEST_TIMEOUT).await?;
            return Ok(vec![group!(id, response, topics)]);
        }
        let named = stability.topics(|name, partitions| {
            OffsetFetchRequestTopics::default().with_name(topic_name(name)).with_partition_indexes(partitions)
        });
        let requested =
            |id: &GroupId| OffsetFetchRequestGroup::default().with_group_id(id.clone()).with_topics(named.clone());
        let request = request.with_groups(ids.iter().map(requested).collect());
        let response = self.call(&request).await?;
        Ok(response.groups.iter().map(|group| group!(group.group_id, group, topics)).collect())
    }
}
