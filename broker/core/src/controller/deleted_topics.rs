//! Decides soft deletions, undeletions and purges ([`crate::metadata::deleted_topics`]). Pure.

use uuid::Uuid;

use crate::config::Config;
use crate::metadata::catalog::{Catalog, CheckConfigs, CreateTopicError};
use crate::metadata::growth::SharedLimit;
use crate::metadata::image::{Image, TopicImage};
use crate::metadata::placement::broker_setting;
use crate::metadata::record::{PartitionState, Record};
use crate::metadata::{NotChanged, backups, deleted_topics, names};

/// Bounds the size of a command.
const PURGED_AT_ONCE: usize = 1_000;

/// Why a topic is not undeleted or purged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DeletedTopicError {
    #[error("No deleted topic has this id. It may have been undeleted or purged.")]
    Unknown,
    #[error("{0} is the name of an internal topic: choose another name.")]
    InternalName(String),
    #[error("The topic has {actual} partitions, and the request has {given}.")]
    PartitionCount { actual: usize, given: usize },
    #[error(transparent)]
    Creation(#[from] CreateTopicError),
    #[error(transparent)]
    NotChanged(#[from] NotChanged),
}

/// The best copies of a deleted partition, by the brokers' reports.
#[derive(Clone, Debug, Default)]
pub struct BestCopies {
    pub replicas: Vec<i32>,
    /// Their end offset, if they may lack the last records.
    pub truncated_at: Option<i64>,
}

/// The values of a setting on all brokers. A dedicated controller's file may lack it, and the one that keeps most applies.
fn of_brokers<'a>(image: &'a Image, name: &'a str) -> impl Iterator<Item = &'a str> {
    image.brokers.keys().filter_map(move |broker| Some(broker_setting(image, *broker, name)?.as_str()))
}

/// How long a deleted topic is kept.
pub fn retention_ms(image: &Image, config: &Config) -> i64 {
    let longest = of_brokers(image, "log.discarded.retention.ms").filter_map(|it| it.trim().parse().ok()).max();
    longest.unwrap_or(config.discard_limits.retention_ms)
}

/// `delete.topic.undo.enable`, if any node sets it.
fn configured(image: &Image, config: &Config) -> Option<bool> {
    let of_brokers = of_brokers(image, "delete.topic.undo.enable").map(|it| it.trim().eq_ignore_ascii_case("true"));
    of_brokers.chain(config.delete_topic_undo_enable).max()
}

/// Whether a topic that is deleted now is kept.
pub fn is_enabled(image: &Image, config: &Config) -> bool {
    configured(image, config).unwrap_or_else(|| deleted_topics::is_default(image)) && retention_ms(image, config) > 0
}

/// Whether deleted topics are erased only because the cluster is not marked as new.
pub fn is_off_by_default(image: &Image, config: &Config) -> bool {
    configured(image, config).is_none() && !deleted_topics::is_default(image) && retention_ms(image, config) > 0
}

/// The record that deletes a topic. Internal topics are not kept, because the brokers recreate them at once.
pub fn deletion(image: &Image, config: &Config, topic: &TopicImage, now_ms: i64) -> Record {
    if is_enabled(image, config) && !names::is_internal(&topic.name) {
        Record::TopicSoftDeleted { id: topic.id, deleted_ms: now_ms }
    } else {
        Record::TopicRemoved { id: topic.id }
    }
}

/// The record that brings a topic back as `name`.
pub fn undeletion(
    catalog: &Catalog,
    id: Uuid,
    name: &str,
    best: &[BestCopies],
    check_configs: &CheckConfigs<'_>,
) -> Result<Record, DeletedTopicError> {
    let image = catalog.image();
    let topic = deleted_topics::get(image, id).ok_or(DeletedTopicError::Unknown)?;
    if best.len() != topic.partitions.len() {
        return Err(DeletedTopicError::PartitionCount { actual: topic.partitions.len(), given: best.len() });
    }
    if names::is_internal(name) {
        return Err(DeletedTopicError::InternalName(name.to_owned()));
    }
    catalog.check_free_name(name)?;
    check_configs(name, &topic.configs).map_err(CreateTopicError::InvalidConfig)?;
    let elrs: Vec<_> =
        topic.partitions.iter().zip(best).map(|(partition, best)| elr(image, partition, &best.replicas)).collect();
    // A partition that waits for a stopped replica returns with that one's records.
    let is_known =
        |best: &BestCopies, elr: &[i32]| !best.replicas.is_empty() || elr.iter().any(|it| image.is_active(*it));
    let known = (0..).zip(best).zip(&elrs).filter(|((_, best), elr)| is_known(best, elr));
    let truncated = known.filter_map(|((index, best), _)| {
        let in_bucket = topic.tiered.head(id, index).into_iter().chain(backups::of(&topic.tiered, id, index));
        Some((index, in_bucket.map(|head| head.end).fold(best.truncated_at?.max(0), i64::max)))
    });
    Ok(Record::TopicUndeleted { id, name: name.to_owned(), truncated: truncated.collect(), elrs })
}

/// Without a known copy, the running replicas start empty. If none runs, the partition waits for a former eligible one.
fn elr(image: &Image, partition: &PartitionState, best: &[i32]) -> Vec<i32> {
    let select = |is_wanted: &dyn Fn(&i32) -> bool| {
        Some(Vec::from_iter(partition.replicas.iter().copied().filter(is_wanted))).filter(|it| !it.is_empty())
    };
    let running = select(&|it| best.contains(it)).or_else(|| select(&|it| image.is_active(*it)));
    running.unwrap_or_else(|| [&partition.isr[..], &partition.elr].concat())
}

/// The record that purges a deleted topic before its time.
pub fn purge(image: &Image, id: Uuid) -> Result<Record, DeletedTopicError> {
    deleted_topics::get(image, id).map(|_| Record::TopicPurged { id }).ok_or(DeletedTopicError::Unknown)
}

/// The topics to purge now. Deleted topics may take as much of the metadata as existing ones.
pub fn due_purges(image: &Image, config: &Config, now_ms: i64) -> Vec<Uuid> {
    let [partitions, config_bytes] =
        [SharedLimit::Partitions, SharedLimit::TopicConfigs].map(|limit| limit.usage(image, &config.memory).1);
    let deleted_by_ms = now_ms.saturating_sub(retention_ms(image, config));
    let expired = deleted_topics::expired(image, deleted_by_ms, partitions, config_bytes);
    expired.take(PURGED_AT_ONCE).collect()
}

#[cfg(test)]
mod tests;
