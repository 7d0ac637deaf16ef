//! Names of the files of a segment, as Kafka gives them.

use std::path::{Path, PathBuf};

use uuid::Uuid;
use uuid::fmt::Simple;

use crate::discard::DISCARDED;

/// Longest name of a file on Linux.
pub(crate) const NAME_MAX: usize = 255;
/// The files that a segment may have.
pub(crate) const SEGMENT_FILES: [&str; 5] = ["log", "index", "timeindex", "txnindex", "snapshot"];
/// The suffix of the empty file that marks a segment as having aborted transactions: see `segment/txns.rs`.
pub(crate) const ABORT_FLAG: &str = "aborts";
/// A segment that began above had no room for its offsets: no log has come so far, and such a name is none of ours.
const BASE_MAX: i64 = i64::MAX - u32::MAX as i64;

/// `00000000000000000042.log`, and its siblings.
pub(crate) fn file_name(base: i64, suffix: &str) -> String {
    format!("{base:020}.{suffix}")
}

/// The offset in the name of a file with this suffix.
pub(crate) fn base_of(name: &str, suffix: &str) -> Option<i64> {
    let (digits, found) = name.split_once('.')?;
    let base = (found == suffix && digits.len() == 20).then(|| digits.parse().ok()).flatten();
    base.filter(|base| *base <= BASE_MAX)
}

/// Splits `<topic>-<partition>`.
pub(crate) fn partition_of(name: &str) -> Option<(&str, i32)> {
    let (topic, number) = name.rsplit_once('-')?;
    let partition = number.parse().ok().filter(|p: &i32| *p >= 0 && p.to_string() == number)?;
    (!topic.is_empty()).then_some((topic, partition))
}

/// A directory name that is no partition's, made from one that is.
pub(crate) fn set_aside_name(topic: &str, partition: i32, fate: &str) -> String {
    format!("{}.{}-{fate}", set_aside_stem(topic, partition, fate), Uuid::new_v4().simple())
}

/// Begins the id in the name of a soft-deleted log, so that startup can skip it without reading a file. Earlier releases have random
/// ids for those too.
const SOFT_DELETED_ID: &str = "00000000";

/// A [`set_aside_name`] that [`is_soft_deleted_name`] recognizes.
pub(crate) fn soft_deleted_name(topic: &str, partition: i32) -> String {
    let (stem, id) = (set_aside_stem(topic, partition, DISCARDED), Uuid::new_v4().simple().to_string());
    format!("{stem}.{SOFT_DELETED_ID}{}-{DISCARDED}", &id[SOFT_DELETED_ID.len()..])
}

pub(crate) fn is_soft_deleted_name(name: &str) -> bool {
    let id = name.strip_suffix(DISCARDED).and_then(|rest| rest.rsplit_once('.'));
    id.is_some_and(|(_, id)| id.starts_with(SOFT_DELETED_ID))
}

/// The part of a [`set_aside_name`] before its id. A long topic is shortened.
fn set_aside_stem(topic: &str, partition: i32, fate: &str) -> String {
    let suffix = format!("-{partition}");
    let topic_len = NAME_MAX - suffix.len() - ".-".len() - Simple::LENGTH - fate.len();
    format!("{}{suffix}", &topic[..topic.floor_char_boundary(topic_len)])
}

/// What the directories of a partition's deleted logs have in common. Startup uses them to tell a deleted log from a lost one.
pub(crate) fn deleted_stem(topic: &str, partition: i32) -> String {
    set_aside_stem(topic, partition, "delete")
}

/// The [`deleted_stem`] in a directory's name.
pub(crate) fn deleted_stem_of(name: &str) -> Option<&str> {
    Some(name.strip_suffix("-delete")?.rsplit_once('.')?.0)
}

/// The name of a directory that Jackdaw and Kafka delete at startup. No topic has this name, so it matches no deleted log.
pub(crate) fn temporary_name() -> String {
    set_aside_name("~", 0, "delete")
}

/// The name that a deleted file waits under.
pub(crate) fn deleted_path(dir: &Path, base: i64, suffix: &str) -> PathBuf {
    dir.join(file_name(base, &format!("{suffix}.deleted")))
}
