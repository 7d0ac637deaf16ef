//! Kafka's small text files: offset checkpoints, the leader-epoch checkpoint, `partition.metadata`, and
//! `meta.properties`. Pure: bytes in, values out; `disk` replaces the files atomically.
//!
//! ```text
//! 0                     version
//! 2                     how many lines follow
//! orders 0 17           topic, partition, offset        (offset checkpoints)
//! 3 120                 epoch, its first offset         (leader-epoch-checkpoint)
//! ```

use std::collections::HashMap;
use std::fmt::Write as _;

use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use base64::{Engine as _, alphabet};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::epochs::{Epoch, Epochs};

/// Below which offset each partition is known to be on the disk.
pub(crate) const RECOVERY_POINT: &str = "recovery-point-offset-checkpoint";
/// The high watermarks.
pub(crate) const HIGH_WATERMARK: &str = "replication-offset-checkpoint";
/// Log start offsets that lie above the base of the first segment.
pub(crate) const LOG_START: &str = "log-start-offset-checkpoint";
/// Below which offset each compacted log has been cleaned.
pub(crate) const CLEANER_OFFSETS: &str = "cleaner-offset-checkpoint";
/// Below which offset each replicated log may lack tombstones and markers. Kafka has no such file, and ignores it.
pub(crate) const REMOVAL_OFFSETS: &str = "removal-offset-checkpoint";
/// Leader epochs of one partition.
pub(crate) const LEADER_EPOCHS: &str = "leader-epoch-checkpoint";
/// The topic id of one partition.
pub(crate) const PARTITION_METADATA: &str = "partition.metadata";
/// Whose directory it is.
pub(crate) const META_PROPERTIES: &str = "meta.properties";
/// There, if everything had been synced when the last broker left.
pub(crate) const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";
/// That file from startup until the broker has registered: its broker epoch shows whether the directory is an old copy.
pub(crate) const PREVIOUS_EPOCH: &str = "previous-broker-epoch";

/// Offsets by partition.
pub(crate) type Offsets = HashMap<(String, i32), i64>;

const VERSION: &str = "0";

/// The contents of [`CLEAN_SHUTDOWN`] and [`PREVIOUS_EPOCH`].
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Mark {
    #[serde(skip_deserializing)]
    version: u8,
    broker_epoch: i64,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    incarnation_id: Option<Uuid>,
}

/// What the mark of a clean stop says: the epoch that the broker had (KIP-966).
pub(crate) fn encode_clean_shutdown(broker_epoch: i64) -> Vec<u8> {
    serde_json::to_vec(&Mark { version: 0, broker_epoch, incarnation_id: None }).expect("plain data")
}

/// The same mark in [`PREVIOUS_EPOCH`], with the incarnation id of the startup that has followed.
pub(crate) fn encode_startup(broker_epoch: i64, incarnation: Uuid) -> Vec<u8> {
    serde_json::to_vec(&Mark { version: 0, broker_epoch, incarnation_id: Some(incarnation) }).expect("plain data")
}

/// The broker epoch in the mark of a clean stop, -1 if it has none: Kafka before 3.8, and our first releases, left none.
pub(crate) fn decode_clean_shutdown(bytes: &[u8]) -> i64 {
    // Each member is parsed alone, so that a mark that is truncated or corrupt elsewhere keeps its epoch.
    let mut members = std::str::from_utf8(bytes).unwrap_or_default().split(['{', ',', '}']);
    let mark = members.find_map(|member| serde_json::from_str::<Mark>(&format!("{{{member}}}")).ok());
    mark.map_or(-1, |mark| mark.broker_epoch.max(-1))
}

fn encode_lines(lines: &[String]) -> Vec<u8> {
    let mut text = format!("{VERSION}\n{}\n", lines.len());
    for line in lines {
        text.push_str(line);
        text.push('\n');
    }
    text.into_bytes()
}

/// The lines after the head, which must be as many as it says.
fn decode_lines(bytes: &[u8]) -> Result<Vec<&str>, String> {
    let text = std::str::from_utf8(bytes).map_err(|_| "it is not text".to_owned())?;
    if !text.ends_with('\n') {
        return Err("its last line is truncated".to_owned());
    }
    let mut lines = text.lines();
    match lines.next() {
        Some(VERSION) => {}
        other => return Err(format!("version is {:?}, expected {VERSION:?}", other.unwrap_or(""))),
    }
    let count = lines.next().unwrap_or("");
    let entries: Vec<&str> = lines.filter(|line| !line.trim().is_empty()).collect();
    if count.trim().parse() == Ok(entries.len()) {
        return Ok(entries);
    }
    Err(format!("it declares {count:?} entries but has {}", entries.len()))
}

/// How many lines a file announces, by its beginning.
pub(crate) fn announced_lines(head: &[u8]) -> Option<usize> {
    std::str::from_utf8(head).ok()?.strip_prefix(VERSION)?.lines().nth(1)?.trim().parse().ok()
}

/// An offset checkpoint as it is put together: one buffer, however many partitions there are.
#[derive(Default)]
pub(crate) struct OffsetLines {
    text: String,
    count: usize,
}

impl OffsetLines {
    pub(crate) fn push(&mut self, topic: &str, partition: i32, offset: i64) {
        let _ = writeln!(self.text, "{topic} {partition} {offset}"); // a string takes everything
        self.count += 1;
    }

    /// The file's bytes.
    pub(crate) fn finish(self) -> Vec<u8> {
        let mut bytes = format!("{VERSION}\n{}\n", self.count).into_bytes();
        bytes.extend_from_slice(self.text.as_bytes());
        bytes
    }
}

pub(crate) fn encode_offsets<'a>(offsets: impl IntoIterator<Item = (&'a str, i32, i64)>) -> Vec<u8> {
    let mut lines = OffsetLines::default();
    offsets.into_iter().for_each(|(topic, partition, offset)| lines.push(topic, partition, offset));
    lines.finish()
}

pub(crate) fn decode_offsets(bytes: &[u8]) -> Result<Offsets, String> {
    let lines = decode_offset_lines(bytes)?;
    Ok(lines.into_iter().map(|(topic, partition, offset)| ((topic, partition), offset)).collect())
}

/// The lines in the file's order.
pub(crate) fn decode_offset_lines(bytes: &[u8]) -> Result<Vec<(String, i32, i64)>, String> {
    let entry = |line: &str| {
        let mut fields = line.split_whitespace();
        let topic = fields.next()?.to_owned();
        let partition = fields.next()?.parse().ok()?;
        let offset = fields.next()?.parse().ok().filter(|&o: &i64| o >= 0)?;
        fields.next().is_none().then_some((topic, partition, offset))
    };
    decode_lines(bytes)?.into_iter().map(|line| entry(line).ok_or_else(|| format!("bad line {line:?}"))).collect()
}

pub(crate) fn encode_epochs(epochs: &Epochs) -> Vec<u8> {
    encode_epoch_lines(epochs.entries().iter().map(|e| (e.epoch, e.start_offset)))
}

/// Epochs and their first offsets, as they come.
fn encode_epoch_lines(entries: impl Iterator<Item = (i32, i64)>) -> Vec<u8> {
    let lines: Vec<_> = entries.map(|(epoch, start_offset)| format!("{epoch} {start_offset}")).collect();
    encode_lines(&lines)
}

pub(crate) fn decode_epochs(bytes: &[u8]) -> Result<Epochs, String> {
    decode_epoch_lines(bytes).map(Epochs::from_entries)
}

/// The lines in the file's order, whether or not they rise.
pub(crate) fn decode_epoch_lines(bytes: &[u8]) -> Result<Vec<Epoch>, String> {
    let entry = |line: &str| {
        let mut fields = line.split_whitespace();
        let epoch = fields.next()?.parse().ok()?;
        let start_offset = fields.next()?.parse().ok()?;
        fields.next().is_none().then_some(Epoch { epoch, start_offset })
    };
    decode_lines(bytes)?.into_iter().map(|line| entry(line).ok_or_else(|| format!("bad line {line:?}"))).collect()
}

pub(crate) fn encode_partition_metadata(topic_id: Uuid) -> Vec<u8> {
    format!("version: 0\ntopic_id: {}\n", encode_uuid(topic_id)).into_bytes()
}

pub(crate) fn decode_partition_metadata(bytes: &[u8]) -> Result<Uuid, String> {
    let text = std::str::from_utf8(bytes).map_err(|_| "it is not text".to_owned())?;
    let id = text.lines().find_map(|line| line.strip_prefix("topic_id:")).ok_or("it has no topic_id line")?.trim();
    decode_uuid(id).ok_or_else(|| format!("topic_id {id:?} is not an id of 22 base64url characters"))
}

/// Whose directory it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Meta {
    pub(crate) cluster_id: String,
    pub(crate) node_id: i32,
    pub(crate) directory_id: Uuid,
}

pub(crate) fn encode_meta(meta: &Meta) -> Vec<u8> {
    let mut text = String::new();
    let _ = writeln!(text, "cluster.id={}", meta.cluster_id);
    let _ = writeln!(text, "directory.id={}", encode_uuid(meta.directory_id));
    let _ = writeln!(text, "node.id={}", meta.node_id);
    let _ = writeln!(text, "version=1");
    text.into_bytes()
}

/// Reads version 1, and version 0 of brokers before KRaft, which calls the node `broker.id`. `fresh_id` is for
/// directories from before KIP-858, which have no id.
pub(crate) fn decode_meta(bytes: &[u8], fresh_id: Uuid) -> Result<Meta, String> {
    let text = std::str::from_utf8(bytes).map_err(|_| "it is not text".to_owned())?;
    let properties: HashMap<&str, &str> = text
        .lines()
        .filter(|line| !line.starts_with(['#', '!']))
        .filter_map(|line| line.split_once('='))
        .map(|(key, value)| (key.trim(), value.trim()))
        .collect();
    let version = properties.get("version").copied().unwrap_or("");
    if version != "0" && version != "1" {
        return Err(format!("version={version} is not 0 or 1"));
    }
    let cluster_id = (*properties.get("cluster.id").ok_or("cluster.id is missing")?).to_owned();
    let node = properties.get("node.id").or_else(|| properties.get("broker.id")).ok_or("node.id is missing")?;
    let node_id = node.parse().map_err(|_| format!("node.id={node} is not a number"))?;
    let directory_id = match properties.get("directory.id") {
        Some(id) => decode_uuid(id).ok_or_else(|| format!("directory.id={id} is not an id"))?,
        None => fresh_id,
    };
    Ok(Meta { cluster_id, node_id, directory_id })
}

/// Ignores the four unused bits of an id's last character, which may be set in an id that an operator has invented.
const BASE64_URL: GeneralPurpose =
    GeneralPurpose::new(&alphabet::URL_SAFE, NO_PAD.with_decode_allow_trailing_bits(true));

/// An id as Kafka prints it: base64url without padding, 22 characters.
pub(crate) fn encode_uuid(id: Uuid) -> String {
    BASE64_URL.encode(id)
}

pub(crate) fn decode_uuid(text: &str) -> Option<Uuid> {
    Uuid::from_slice(&BASE64_URL.decode(text).ok()?).ok()
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a panic is a failed test")]
mod tests;
