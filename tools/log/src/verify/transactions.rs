//! Derives the aborted transactions of a partition from its batches, for comparison with the transaction indexes.

use std::collections::HashMap;

use jackdaw_protocol::records::{Batch, ControlRecord, ControlType, records};
use jackdaw_storage::inspect::{BatchAt, Check};

/// The largest control batch that is decoded; a marker has a few bytes.
const MARKER_MAX: usize = 1 << 16;

/// The offset of the first remaining record of each open transaction, by producer id.
#[derive(Default)]
pub(super) struct OpenTransactions(HashMap<i64, i64>);

impl OpenTransactions {
    /// Takes the next batch. If it aborts a transaction that still has records, returns the offset of the first of them.
    pub(super) fn apply(&mut self, batch: &BatchAt) -> Option<i64> {
        let header = batch.header();
        match &batch.check {
            Check::Bad(_) => self.forget(),
            Check::Whole(whole) if header.is_control() => {
                return self.0.remove(&header.producer_id()).filter(|_| is_abort(whole));
            }
            _ if header.is_transactional() && header.record_count() > 0 => {
                self.0.entry(header.producer_id()).or_insert(header.base_offset());
            }
            _ => {}
        }
        None
    }

    /// Called at unreadable bytes, which may have ended any transaction.
    pub(super) fn forget(&mut self) {
        self.0.clear();
    }
}

fn is_abort(batch: &Batch) -> bool {
    let Ok(decoded) = records(batch, MARKER_MAX) else { return false };
    let Some(Ok(record)) = decoded.iter().next() else { return false };
    ControlRecord::parse(&record).is_ok_and(|control| control.kind == Some(ControlType::Abort))
}
