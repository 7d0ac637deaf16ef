//! The metadata record types that nodes can read. A type that a later release added is written only when every node can read
//! it, because a node that cannot would stop applying metadata.

use std::collections::BTreeMap;

use super::image::Image;
use super::record::Record;
use super::{backups, deleted_topics, tiered};
use crate::config::protection;
use crate::config::remote::BACKUP;

/// The generation of this release, which nodes report to the active controller. Generation 1 reads access rules and subscriptions to
/// client metrics. Generation 2 has no new metadata record, and supports the features of consumer, share and Streams groups.
/// Generation 3 reads mirrors, and generation 4 tiered storage. Generation 5 has no new metadata record, and reports its
/// logs for elections. Generation 6 reads backups, and tiers the topics of mirrors. Generation 7 has no new metadata record, and
/// confirms a smaller ISR. Generation 8 reads soft deletions, and protects topics. Generation 9 forwards the writes of mirror topics.
pub const READS: u16 = 9;
/// The generation of the oldest release from which a rolling upgrade starts. A broker of an earlier generation cannot register,
/// because it relies on requests that this release does not serve.
pub const OLDEST_PEER: u16 = 8;
/// A replica of an earlier generation would forget the forwarded producers when its mirror stops.
pub const FORWARDS: u16 = 9;
/// A leader of an earlier generation would rewind a mirror below its tiered records.
const TIERS_MIRRORS: u16 = 6;

/// A node could not read the change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "node {node} cannot read this metadata change, or has not reported that it can: restart it with the release of \
     the active controller, or unregister it, then retry"
)]
pub struct Unread {
    /// Its id.
    pub node: i32,
}

/// The generation that a command needs. `image` is the metadata before or after it.
pub(super) fn of_command(image: &Image, records: &[Record]) -> u16 {
    let is_tiered = |id| image.topic_by_id(id).is_some_and(|topic| tiered::is_enabled(&topic.configs));
    let mut created_tiered = None;
    let tiers_mirror = records.iter().any(|record| match record {
        Record::TopicCreated { id, configs, .. } => {
            created_tiered = tiered::is_enabled(configs).then_some(*id);
            false
        }
        Record::TopicConfigsChanged { id, configs } => {
            tiered::is_enabled(configs) && image.mirrors.read_only(*id).is_some()
        }
        Record::MirrorTopicChanged { id, topic: Some(topic) } => {
            !topic.state.is_final() && (created_tiered == Some(*id) || is_tiered(*id))
        }
        _ => false,
    });
    records.iter().map(generation).fold(if tiers_mirror { TIERS_MIRRORS } else { 0 }, u16::max)
}

/// The generation that a record came with.
fn generation(record: &Record) -> u16 {
    match record {
        Record::AccessChanged { .. } | Record::ClientMetricsChanged { .. } => 1,
        Record::MirrorChanged { mirror: Some(mirror), .. } if mirror.forward => FORWARDS,
        Record::MirrorChanged { .. } | Record::MirrorTopicChanged { .. } => 3,
        Record::TopicCreated { configs, .. } | Record::TopicConfigsChanged { configs, .. }
            if protection::is_enabled(configs) =>
        {
            deleted_topics::GENERATION
        }
        Record::TopicCreated { configs, .. } | Record::TopicConfigsChanged { configs, .. }
            if backups::flag(configs, BACKUP) == Some(true) =>
        {
            backups::GENERATION
        }
        Record::TieredHeadChanged { .. } | Record::TieredOwnerChanged { .. } => 4,
        // An earlier release would delete segments of a tiered topic that are not uploaded.
        Record::TopicCreated { configs, .. } | Record::TopicConfigsChanged { configs, .. }
            if tiered::is_enabled(configs) =>
        {
            4
        }
        Record::BackupChanged { .. } => backups::GENERATION,
        Record::TopicSoftDeleted { .. } | Record::TopicUndeleted { .. } | Record::TopicPurged { .. } => {
            deleted_topics::GENERATION
        }
        Record::TopicCreated { .. }
        | Record::PartitionsAdded { .. }
        | Record::PartitionChanged { .. }
        | Record::LeaderEpochsRaised { .. }
        | Record::TopicRemoved { .. }
        | Record::TopicConfigsChanged { .. }
        | Record::BrokerConfigsChanged { .. }
        | Record::GroupConfigsChanged { .. }
        | Record::ProducerIdsAllocated { .. }
        | Record::FeatureLevelChanged { .. }
        | Record::BrokerStarted { .. }
        | Record::BrokerRegistered { .. }
        | Record::BrokerFenced { .. }
        | Record::BrokerUnfenced { .. }
        | Record::BrokerInControlledShutdown { .. }
        | Record::BrokerCordoned { .. }
        | Record::BrokerUnregistered { .. }
        | Record::LogDirsChanged { .. }
        | Record::StampsChanged(_)
        | Record::CopyIdsChanged(_)
        | Record::WriteTimesReported(_)
        | Record::BalancerChanged(_)
        | Record::SoftDeletionIsDefault => 0,
    }
}

/// The generation that a node needs for this metadata. It never falls: after a mirror is deleted, for example, the metadata
/// log and the partitions still have what it wrote.
pub fn of(image: &Image) -> u16 {
    // The fields are public, so an image may have content that no record has added.
    let of_content = if !image.tiered.is_empty() {
        4
    } else if !image.mirrors.is_empty() {
        3
    } else {
        u16::from(!image.access.is_empty() || !image.client_metrics.is_empty())
    };
    image.generation.max(of_content)
}

/// Whether all nodes can read the records. Brokers have said it when they registered, `voters` when they answered node `own`,
/// which decides.
pub fn check(
    image: &Image,
    records: &[Record],
    own: i32,
    voters: impl FnOnce() -> BTreeMap<i32, Option<u16>>,
) -> Result<(), Unread> {
    let needed = of_command(image, records);
    if needed == 0 || needed <= of(image) {
        return Ok(());
    }
    // A voter that is down must not block the first deletion in a cluster that was created with this generation.
    let is_known = needed == deleted_topics::GENERATION && deleted_topics::is_default(image);
    match with_brokers(image, voters())
        .into_iter()
        .find(|(node, reads)| *node != own && reads.map_or(!is_known, |reads| reads < needed))
    {
        Some((node, _)) => Err(Unread { node }),
        None => Ok(()),
    }
}

/// Adds the generations of the registered brokers to those of `nodes`.
fn with_brokers(image: &Image, mut nodes: BTreeMap<i32, Option<u16>>) -> BTreeMap<i32, Option<u16>> {
    for (id, known) in image.brokers.iter() {
        let reads = nodes.entry(*id).or_default();
        *reads = (*reads).max(Some(known.registration.reads));
    }
    nodes
}

#[cfg(test)]
mod tests;
