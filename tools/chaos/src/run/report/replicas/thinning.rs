//! Whether compaction explains the difference between two replicas of a log.

use std::collections::{BTreeMap, HashSet};

use jackdaw_protocol::records::{Batch, ControlRecord, ControlType, records};

use super::Entry;
use crate::run::faults::cluster_changes::BATCH_MAX;

#[derive(PartialEq)]
struct Content {
    epoch: i32,
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
}

struct Stored {
    content: Content,
    /// It is a marker or a tombstone, was aborted, or has a later record with its key.
    is_removable: bool,
}

/// The records of both logs must be equal, and each may lack only those that compaction can remove from the other.
pub(super) fn explains(one: &[Entry], other: &[Entry]) -> Result<(), String> {
    let logs = [by_offset(one)?, by_offset(other)?];
    for (log, compared) in [(&logs[0], &logs[1]), (&logs[1], &logs[0])] {
        for (offset, record) in log {
            match compared.get(offset) {
                Some(same) if same.content != record.content => return Err(format!("record {offset} differs")),
                None if !record.is_removable => {
                    return Err(format!("only one has record {offset}, the latest of its key"));
                }
                _ => {}
            }
        }
    }
    Ok(())
}

fn by_offset(log: &[Entry]) -> Result<BTreeMap<i64, Stored>, String> {
    let mut stored = BTreeMap::new();
    let mut later_keys = HashSet::new();
    // The next marker of each producer.
    let mut outcomes = BTreeMap::new();
    for entry in log.iter().rev() {
        let batch = Batch::from_log(entry.bytes.clone()).map_err(|error| error.to_string())?;
        let header = batch.header();
        let decoded = records(&batch, BATCH_MAX).map_err(|error| error.to_string())?;
        let all = decoded.iter().collect::<Result<Vec<_>, _>>().map_err(|error| error.to_string())?;
        for record in all.iter().rev() {
            let key = record.key.map(<[u8]>::to_vec);
            let is_removable = if header.is_control() {
                outcomes.insert(header.producer_id(), ControlRecord::parse(record).ok().and_then(|it| it.kind));
                true
            } else {
                match outcomes.get(&header.producer_id()) {
                    Some(Some(ControlType::Abort)) if header.is_transactional() => true,
                    // An open transaction replaces no earlier value.
                    None if header.is_transactional() => false,
                    _ => !later_keys.insert(key.clone()) || record.value.is_none(),
                }
            };
            let content = Content { epoch: entry.epoch, key, value: record.value.map(<[u8]>::to_vec) };
            stored.insert(decoded.offset(record), Stored { content, is_removable });
        }
    }
    Ok(stored)
}
