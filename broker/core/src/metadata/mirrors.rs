//! Mirrors as the metadata stores them: each mirror's source and patterns, and the state of each mirror topic.
//!
//! The progress of a partition is not here: it is the end of its log. `controller::mirrors` decides the changes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

pub use jackdaw_protocol::mirror_state::{Cause, MirrorState};
use jackdaw_protocol::pattern;
pub use jackdaw_protocol::records::FIRST_SEPARATE_PRODUCER_ID;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::footprint::Footprint;
use super::names;
use super::persistent_map::PersistentMap;

/// Kafka's brokers write to this topic for tiered storage, but do not mark it as internal.
const REMOTE_LOG_METADATA: &str = "__remote_log_metadata";

/// All mirrors and their topics. Each part has its own `Arc`, so comparing pointers shows whether it changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Mirrors {
    /// The mirrors by name.
    pub by_name: Arc<PersistentMap<String, Mirror, Footprint>>,
    /// The mirror topics by their local ids. A stopped topic stays here until its mirror is deleted.
    pub topics: Arc<PersistentMap<Uuid, MirrorTopic, ()>>,
}

/// A source cluster, and what is copied from it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Mirror {
    /// `Mirroring`, `Paused` or `Stopped`. Only the first adds new topics.
    pub state: MirrorState,
    /// `HOST:PORT` of brokers of the source.
    pub bootstrap_servers: Vec<String>,
    /// `HOST:PORT` of the brokers that the source last listed, for when no bootstrap server responds.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub source_brokers: Vec<String>,
    /// The client properties for the source.
    pub properties: Properties,
    /// The cluster id that the source had when the mirror was created.
    pub source_cluster_id: String,
    /// The topics to copy, as [`pattern`]s.
    pub topic_patterns: Vec<String>,
    /// The groups whose offsets are copied, as [`pattern`]s.
    pub group_patterns: Vec<String>,
    /// The most bytes per second that each broker fetches; 0 for no limit.
    pub throttle: u64,
    /// Whether local topics that share their history with a source topic become its mirror topics.
    pub failback: bool,
    /// Whether writes and commits are forwarded to the source, and each group runs in one cluster at a time.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub forward: bool,
    /// Topics that were stopped and then deleted. Their names belong to this cluster now, so they are not copied again.
    pub released: BTreeSet<String>,
}

/// Kafka client properties. They contain secrets, so `Debug` shows only their names.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Properties(pub BTreeMap<String, String>);

impl fmt::Debug for Properties {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

/// A topic that is, or was, copied from a source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MirrorTopic {
    /// The name of its mirror.
    pub mirror: String,
    /// The id of the topic at the source; nil if the source has no topic ids.
    pub source_id: Uuid,
    /// Its state.
    pub state: MirrorState,
    /// When it became a mirror topic or last began to rewind, in milliseconds since the epoch. Offsets that were
    /// committed here before then may point into truncated records.
    pub since_ms: i64,
    /// Why it is `Failed` or `Rewinding`, or that the source received records after its promotion.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<Problem>,
    /// By index, without a tail of defaults: see [`MirrorTopic::partition`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub partitions: Vec<MirrorPartition>,
    /// How often the source's leader epochs have overtaken the local ones since the topic was last resumed.
    pub overtaken: u8,
}

/// What the leaders of a mirror partition have reported, and their successors need.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MirrorPartition {
    /// Whether it has completed the topic's `Stopping` or `Rewinding`, or its comparison with the source while `Failed`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_done: bool,
    /// A time at which it had everything that the source had, or its first copy began, in milliseconds since the epoch.
    /// A later increase of `delete.retention.ms` is subtracted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub caught_up_ms: Option<i64>,
    /// Whether it existed before a failback. It then has no `caught_up_ms` until it has matched the source's log.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_adopted: bool,
    /// The first local offset that the source does not have, while the topic is `Failed` or `Rewinding`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub diverged_at: Option<i64>,
    /// How many offsets the source deleted or lost before they were copied. It is set before the log passes its first
    /// gap, to 0 if compaction explains that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost_offsets: Option<i64>,
    /// The source's high watermark at the promotion, or at the first contact after a failover.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source_end: Option<i64>,
}

/// What is wrong with a mirror topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// Its kind.
    pub cause: Cause,
    /// The details and the fix, for an operator.
    pub reason: String,
}

impl Mirrors {
    /// Whether the cluster has no mirror, and so no mirror topic.
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// The mirror of that name.
    pub fn get(&self, name: &str) -> Option<&Mirror> {
        self.by_name.get(name)
    }

    /// The mirror state of the topic with that local id, also if it is stopped.
    pub fn topic(&self, id: Uuid) -> Option<&MirrorTopic> {
        self.topics.get(&id)
    }

    /// The mirror state of the topic with that local id, if clients may not change the topic.
    pub fn read_only(&self, id: Uuid) -> Option<&MirrorTopic> {
        self.topic(id).filter(|topic| topic.state != MirrorState::Stopped)
    }

    /// The mirror state of the topic with that local id, if its mirror forwards writes until the topic is stopped.
    pub fn forwarded(&self, id: Uuid) -> Option<&MirrorTopic> {
        self.topic(id).filter(|topic| self.get(&topic.mirror).is_some_and(|mirror| mirror.forward))
    }

    /// Whether a partition may have records that a rewind is to truncate. They must not be tiered.
    pub fn may_rewind(&self, id: Uuid, partition: i32) -> bool {
        self.read_only(id).is_some_and(|topic| {
            matches!(topic.state, MirrorState::Failed | MirrorState::Rewinding)
                || !topic.partition(partition).is_matched()
        })
    }

    /// The topics of one mirror with their local ids. It visits all mirror topics.
    pub fn topics_of<'a>(&'a self, mirror: &'a str) -> impl Iterator<Item = (Uuid, &'a MirrorTopic)> {
        self.topics.iter().filter(move |(_, topic)| topic.mirror == mirror).map(|(id, topic)| (*id, topic))
    }

    /// Why a topic of this name is not created automatically: it would keep the source's from being copied.
    pub fn reservation(&self, topic: &str) -> Option<String> {
        let (mirror, _) = self.by_name.iter().find(|(_, it)| !it.state.is_final() && it.matches_topic(topic))?;
        let here =
            || format!("it matches mirror {mirror}: create it at the source, or here with `jackdaw topic create`");
        Some(self.exclusive_reservation(topic).unwrap_or_else(here))
    }

    /// Why a topic of this name is not created at all: the clients that use the source would not see it.
    pub fn exclusive_reservation(&self, topic: &str) -> Option<String> {
        let (mirror, _) = self.by_name.iter().find(|(name, it)| it.matches_topic(topic) && self.is_forwarding(name))?;
        Some(format!(
            "it matches mirror {mirror}, which forwards writes: create it at the source, or add '!{topic}' to the patterns \
             with `jackdaw mirror alter --topics`"
        ))
    }

    /// Whether a mirror forwards, and has a topic that is not stopped.
    pub fn is_forwarding(&self, mirror: &str) -> bool {
        self.get(mirror).is_some_and(|it| it.forward && it.state != MirrorState::Stopped)
            && self.topics_of(mirror).any(|(_, topic)| topic.state != MirrorState::Stopped)
    }

    pub(super) fn set(&mut self, name: &str, mirror: Option<Mirror>) {
        let all = Arc::make_mut(&mut self.by_name);
        match mirror {
            Some(mirror) => all.insert(name.to_owned(), mirror),
            None => all.remove(name),
        };
    }

    pub(super) fn set_topic(&mut self, id: Uuid, topic: Option<MirrorTopic>) {
        let all = Arc::make_mut(&mut self.topics);
        match topic {
            Some(topic) => all.insert(id, topic),
            None => all.remove(&id),
        };
    }

    /// Forgets a deleted topic. Its mirror copies it again unless it was stopped.
    pub(super) fn remove_topic(&mut self, id: Uuid, name: &str) {
        let Some(topic) = self.topic(id).cloned() else { return };
        self.set_topic(id, None);
        if topic.state.is_final()
            && let Some(mut mirror) = self.get(&topic.mirror).cloned()
        {
            mirror.released.insert(name.to_owned());
            self.set(&topic.mirror, Some(mirror));
        }
    }
}

impl Mirror {
    /// Whether the writes and commits of local clients reach the source as an authenticated principal.
    pub fn forwards_with_credentials(&self) -> bool {
        self.forward && jackdaw_security::client::has_credentials(&self.properties.0)
    }

    /// Whether a source topic of that name is to be copied. Kafka's internal topics never are.
    pub fn matches_topic(&self, name: &str) -> bool {
        pattern::selects(&self.topic_patterns, name)
            && !names::is_internal(name)
            && ![names::CLUSTER_METADATA, REMOTE_LOG_METADATA].contains(&name)
            && !self.released.contains(name)
    }

    /// Whether the offsets of a source group of that name are to be copied.
    pub fn matches_group(&self, name: &str) -> bool {
        pattern::selects(&self.group_patterns, name)
    }
}

impl MirrorPartition {
    /// Whether its records are known to be the source's.
    pub fn is_matched(&self) -> bool {
        !self.is_adopted || self.caught_up_ms.is_some()
    }
}

impl MirrorTopic {
    /// Whether it awaits a rewind, so that each leader has to find the records that only this cluster has.
    pub fn needs_comparison(&self) -> bool {
        let cause = self.problem.as_ref().map(|problem| problem.cause);
        self.state == MirrorState::Failed && matches!(cause, Some(Cause::Diverged | Cause::TombstonesExpired))
    }

    /// What is stored for the partition of that index.
    pub fn partition(&self, index: i32) -> MirrorPartition {
        usize::try_from(index).ok().and_then(|index| self.partitions.get(index)).copied().unwrap_or_default()
    }
}

/// Whether a topic setting belongs to this cluster: it does not follow the source's, and can be set on a mirror topic.
pub(crate) fn is_local_setting(name: &str) -> bool {
    const NAMES: [&str; 5] = [
        "deletion.protection.enable",
        "min.insync.replicas",
        "unclean.leader.election.enable",
        "write.caching",
        "errors.deadletterqueue.group.enable",
    ];
    const PREFIXES: [&str; 12] = [
        "diskless.",
        "flush.",
        "follower.replication.",
        "leader.replication.",
        "local.",
        "remote.",
        "retention.hold.",
        "internal.",
        "balancer.",
        "preferred.leader.",
        // The validation of records needs the schemas, which may not be in this cluster.
        "confluent.",
        "schema.",
    ];
    NAMES.contains(&name) || PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}
