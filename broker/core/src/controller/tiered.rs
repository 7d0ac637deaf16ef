//! Decides which uploads and log start offsets of tiered partitions count. Pure.
//!
//! An upload counts only if the partition's current leader built it on the current head and it begins where that head ends.
//! So objects have no gaps and no overlaps, and a deposed leader can leave only garbage. An upload for a backup may replace
//! objects, but never lowers the end.

use std::collections::BTreeMap;
use std::sync::Arc;

use uuid::Uuid;

use crate::config::ConfigError;
use crate::config::remote::{DELETE_ON_DISABLE, ENABLE};
use crate::metadata::backups;
use crate::metadata::image::{Configs, Image, TopicImage};
use crate::metadata::record::Record;
use crate::metadata::tiered::{Head, Series, is_enabled};

/// Bounds what one head adds to the metadata.
const MAX_MANIFEST_ID_LEN: usize = 128;

/// A change that a leader proposes for the head of its partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advance {
    /// The topic's id.
    pub topic: Uuid,
    /// The partition's index, as the request encodes it.
    pub partition: i32,
    /// The epoch in which the broker leads the partition.
    pub leader_epoch: i32,
    /// The change.
    pub change: Change,
}

/// The ways in which a head advances. Repeating one is harmless.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Objects and their manifest are in the store.
    Upload(Upload),
    /// Retention or DeleteRecords raises the log start offset.
    LogStart {
        /// The new log start offset.
        offset: i64,
        /// The generation of the head from which `bytes` was computed.
        generation: u64,
        /// The size of the objects that remain, if it is known.
        bytes: Option<u64>,
    },
}

/// Contiguous objects, and a manifest that lists them after those of the current head.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Upload {
    /// The generation of the head that it extends, plus one.
    pub generation: u64,
    /// The offset at which the first new object begins.
    pub first_offset: i64,
    /// The offset at which the last one ends, exclusive.
    pub end: i64,
    /// The leader epoch of the last batch.
    pub last_epoch: i32,
    /// The size of the partition's objects, old and new.
    pub bytes: u64,
    /// The id of the manifest.
    pub manifest: Arc<str>,
    /// The time of the upload, in milliseconds since the epoch.
    pub uploaded_ms: i64,
}

/// Why a change of a head is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// The topic was deleted, or has no such partition.
    #[error("the partition does not exist")]
    UnknownPartition,
    /// `remote.storage.enable` is false, or a mirror may truncate the partition.
    #[error("the topic is not tiered")]
    NotTiered,
    /// Another broker leads the partition, or this one in another epoch.
    #[error("the broker does not lead the partition in that epoch")]
    NotLeader,
    /// The store belongs to another cluster, or does not match the metadata.
    #[error("this cluster is fenced from the object store")]
    Fenced,
    /// The head has changed since the upload began.
    #[error("the upload does not extend the current head")]
    StaleGeneration,
    /// The upload would leave a gap or an overlap.
    #[error("the upload does not begin at the end of the tiered records")]
    NotContiguous,
    /// The upload has no records, or its manifest id is empty or too long.
    #[error("the upload is malformed")]
    Malformed,
}

/// The records that apply the advances of `broker`, and the result of each advance. The caller has checked the broker epoch.
pub fn decide(image: &Image, broker: i32, advances: &[Advance]) -> (Vec<Record>, Vec<Result<(), Rejection>>) {
    let none = Head::default();
    let mut changed = BTreeMap::new();
    let apply = |advance: &Advance| -> Result<(), Rejection> {
        let series = Series::decode(advance.partition);
        check_leader(image, broker, advance, series)?;
        let key = (advance.topic, series);
        let before = changed.get(&key).or(image.tiered.head_in(advance.topic, series)).unwrap_or(&none);
        let after = match (series, &advance.change) {
            (Series::Backup(_), Change::Upload(upload)) => with_backup(before, upload)?,
            (_, change) => advanced(before, change)?,
        };
        if after != *before {
            changed.insert(key, after);
        }
        Ok(())
    };
    let results = advances.iter().map(apply).collect();
    let records = changed.into_iter().map(|((id, series), head)| Record::head_changed(id, series, head));
    (records.collect(), results)
}

fn check_leader(image: &Image, broker: i32, advance: &Advance, series: Series) -> Result<(), Rejection> {
    let topic = image.topic_by_id(advance.topic).ok_or(Rejection::UnknownPartition)?;
    let partition = usize::try_from(series.partition()).ok().and_then(|index| topic.partitions.get(index));
    let partition = partition.ok_or(Rejection::UnknownPartition)?;
    if partition.leader != broker || partition.leader_epoch != advance.leader_epoch {
        return Err(Rejection::NotLeader);
    }
    if image.tiered.owner.fenced {
        return Err(Rejection::Fenced);
    }
    let is_wanted = match series {
        Series::Backup(_) => backups::are_accepted(image, topic),
        Series::Tiered(index) => is_enabled(&topic.configs) && !image.mirrors.may_rewind(topic.id, index),
    };
    if is_wanted { Ok(()) } else { Err(Rejection::NotTiered) }
}

/// The head after a change by the partition's leader.
///
/// # Errors
/// An upload does not extend this head.
pub(crate) fn advanced(head: &Head, change: &Change) -> Result<Head, Rejection> {
    match *change {
        Change::Upload(ref upload) => with_upload(head, upload),
        Change::LogStart { offset, .. } if offset < head.log_start => Ok(head.clone()),
        // The manifest goes with its last record. That uses a generation, so that no upload can revive expired objects.
        Change::LogStart { offset, .. } if offset >= head.end => Ok(Head {
            generation: head.generation + u64::from(!head.is_empty()),
            log_start: offset,
            end: offset,
            uploaded_ms: head.uploaded_ms,
            ..Head::default()
        }),
        Change::LogStart { offset, generation, bytes } => {
            let bytes = bytes.filter(|_| generation == head.generation).unwrap_or(head.bytes);
            Ok(Head { log_start: offset, bytes, ..head.clone() })
        }
    }
}

/// The upload describes the whole backup, from its log start offset on.
fn with_backup(head: &Head, upload: &Upload) -> Result<Head, Rejection> {
    if upload.generation == head.generation {
        return with_upload(head, upload);
    }
    let replaced = with_upload(&Head { manifest: None, end: head.log_start, ..*head }, upload)?;
    if replaced.end < head.end { Err(Rejection::NotContiguous) } else { Ok(replaced) }
}

fn with_upload(head: &Head, upload: &Upload) -> Result<Head, Rejection> {
    if upload.end <= upload.first_offset || !(1..=MAX_MANIFEST_ID_LEN).contains(&upload.manifest.len()) {
        return Err(Rejection::Malformed);
    }
    if upload.generation == head.generation && head.manifest.as_ref() == Some(&upload.manifest) {
        // A retry after a lost response.
        return Ok(head.clone());
    }
    if upload.generation != head.generation + 1 {
        return Err(Rejection::StaleGeneration);
    }
    // The first object begins at the leader's log start offset, which an empty head may not have reached.
    let is_first = head.is_empty() && upload.first_offset >= head.log_start;
    if !is_first && upload.first_offset != head.next_offset() {
        return Err(Rejection::NotContiguous);
    }
    Ok(Head {
        generation: upload.generation,
        log_start: if is_first { upload.first_offset } else { head.log_start },
        end: upload.end,
        last_epoch: upload.last_epoch,
        bytes: upload.bytes,
        manifest: Some(upload.manifest.clone()),
        uploaded_ms: upload.uploaded_ms,
    })
}

/// Checks that the settings of an existing topic may become `after`.
///
/// # Errors
/// Tiering would be disabled without consent to the deletion, or would delete records of a mirror.
pub fn check_settings(image: &Image, topic: &TopicImage, after: &Configs) -> Result<(), ConfigError> {
    let deletes = after.get(DELETE_ON_DISABLE).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
    let mirrored = image.mirrors.read_only(topic.id);
    let message = match mirrored.filter(|_| image.tiered.heads_of(topic.id).any(|(_, head)| !head.is_empty())) {
        _ if is_enabled(after) || !is_enabled(&topic.configs) => return Ok(()),
        Some(mirrored) => format!(
            "Topic {} is a copy in mirror {}, which would not copy again the records that {ENABLE}=false deletes. Delete \
             the local topic to copy it again, or promote it first.",
            topic.name, mirrored.mirror
        ),
        None if deletes => return Ok(()),
        None => format!(
            "It is invalid to disable remote storage without deleting remote data. If you want to keep the remote data and \
             turn to read only, please set `{ENABLE}=true,remote.log.copy.disable=true`. If you want to disable remote \
             storage and delete all remote data, please set `{ENABLE}=false,{DELETE_ON_DISABLE}=true`."
        ),
    };
    Err(ConfigError::new(ENABLE, after.get(ENABLE).map(String::as_str), message))
}

#[cfg(test)]
mod tests;
