//! Bounds the cost of a group's assignment.
//!
//! The leader of a classic group writes the assignment, and the broker stores it unchecked. It may name any topics and
//! partitions, so nothing here copies a name for each partition, and what exceeds a limit is omitted from that group alone.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use jackdaw_client::consumer::assignor;
use jackdaw_client::{Client, ClientError, Topic};
use jackdaw_protocol::messages::MetadataRequest;

/// Partitions by topic, or tasks by subtopology.
pub type Partitions = BTreeMap<String, Vec<i32>>;

/// No topic has a longer name.
const MAX_TOPIC_NAME_BYTES: usize = 249;
/// The largest assignment of one member that is decoded.
const MAX_ENCODED_BYTES: usize = 4 << 20;
/// The memory for the assignments of one group.
const MAX_GROUP_BYTES: usize = 32 << 20;
/// What a topic costs in [`Partitions`], beyond its name and its partitions.
const TOPIC_OVERHEAD: usize = 128;
/// The most assigned partitions of a group that are shown although Metadata lacks them, as it does after a deletion
/// or without a permission.
const MAX_UNLISTED_PARTITIONS: usize = 10_000;
/// The most topics that one Metadata request names.
const MAX_NAMED_TOPICS: usize = 1_000;

/// Accounts for the assignments of one group.
#[derive(Default)]
pub(super) struct Budget {
    used: usize,
    /// Why a part of the assignment was omitted.
    pub(super) omission: Option<&'static str>,
}

impl Budget {
    /// Whether a member's partitions in a topic are kept.
    pub(super) fn admits(&mut self, topic: &str, partitions: usize) -> bool {
        if topic.len() > MAX_TOPIC_NAME_BYTES {
            self.omission = Some("it has a topic name of more than 249 bytes");
            return false;
        }
        self.used += TOPIC_OVERHEAD + topic.len() + partitions * size_of::<i32>();
        if self.is_exhausted() {
            self.omission = Some("it takes more than 32 MiB");
        }
        !self.is_exhausted()
    }

    pub(super) fn is_exhausted(&self) -> bool {
        self.used > MAX_GROUP_BYTES
    }

    /// Decodes the assignment of a member of a classic consumer group.
    pub(super) fn decode(&mut self, bytes: &Bytes) -> Partitions {
        if bytes.len() > MAX_ENCODED_BYTES {
            self.omission = Some("it has more than 4 MiB for one member");
            return Partitions::new();
        }
        let mut assigned = assignor::assigned_partitions(bytes).unwrap_or_default();
        assigned.retain(|topic, partitions| self.admits(topic, partitions.len()));
        assigned
    }
}

/// The partitions of a group, with their members.
#[derive(Default)]
pub struct Owners<'a> {
    /// The index of the member, by topic and partition.
    pub by_topic: BTreeMap<&'a str, BTreeMap<i32, Option<usize>>>,
    /// Why a part of the assignment was omitted.
    pub omission: Option<&'static str>,
}

impl<'a> Owners<'a> {
    /// `stored` are the partitions in which the coordinator has offsets or share state; none of them is omitted.
    pub(super) fn new(
        stored: impl Iterator<Item = &'a (String, i32)>,
        assignments: impl Iterator<Item = &'a Partitions>,
        topics: &BTreeMap<String, Topic>,
    ) -> Owners<'a> {
        let (mut owners, mut unlisted) = (Owners::default(), 0);
        for (topic, index) in stored {
            owners.by_topic.entry(topic.as_str()).or_default().insert(*index, None);
        }
        for (member, assignment) in assignments.enumerate() {
            for (name, indexes) in assignment {
                let (topic, owned) = (topics.get(name), owners.by_topic.entry(name.as_str()).or_default());
                for index in indexes {
                    let is_known =
                        owned.contains_key(index) || topic.is_some_and(|it| it.partitions.contains_key(index));
                    unlisted += usize::from(!is_known);
                    if is_known || unlisted <= MAX_UNLISTED_PARTITIONS {
                        owned.insert(*index, Some(member));
                    }
                }
            }
        }
        owners.by_topic.retain(|_, owned| !owned.is_empty());
        if unlisted > MAX_UNLISTED_PARTITIONS {
            owners.omission = Some("it has more than 10,000 partitions that do not exist or cannot be described");
        }
        owners
    }
}

/// Describes topics that groups name. The requests stay small however many names there are, because a rejected one would
/// affect every group; only the first topics that cannot be described have an error.
pub async fn describe_topics(
    client: &Client,
    names: &BTreeSet<&str>,
) -> Result<(BTreeMap<String, Topic>, Vec<ClientError>), ClientError> {
    let mut topics = if names.len() > MAX_NAMED_TOPICS { client.topics().await? } else { BTreeMap::new() };
    topics.retain(|name, _| names.contains(name.as_str()));
    let mut missing: Vec<&str> = names.iter().copied().collect();
    missing.retain(|name| name.len() <= MAX_TOPIC_NAME_BYTES && !topics.contains_key(*name));
    missing.truncate(MAX_NAMED_TOPICS);
    let mut errors = Vec::new();
    missing.retain(|name| client.denial::<MetadataRequest>(name).map(|error| errors.push(error)).is_none());
    if !missing.is_empty() {
        let (named, more) = client.topics_named(&missing).await?;
        topics.extend(named);
        errors.extend(more);
    }
    Ok((topics, errors))
}
