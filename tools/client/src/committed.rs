//! What a consumer of committed records leaves out of a fetch: batches of aborted transactions, and markers.

use std::collections::HashSet;

use jackdaw_protocol::records::{Batch, ControlRecord, ControlType, records};

/// Of a marker's batch, decompressed.
const MARKER_MAX: usize = 1 << 20;

/// Which batches belong to aborted transactions: the broker lists where they begin, markers show where they end.
pub struct Committed {
    /// By first offset, the last one first.
    ahead: Vec<(i64, i64)>,
    open: HashSet<i64>,
}

impl Committed {
    /// For one partition of an answer: first offset and producer id of each aborted transaction in it.
    pub fn new(aborted: &[(i64, i64)]) -> Committed {
        let mut ahead = aborted.to_vec();
        ahead.sort_unstable_by(|left, right| right.cmp(left));
        Committed { ahead, open: HashSet::new() }
    }

    /// Whether the records of the next batch are for the consumer.
    pub fn admits(&mut self, batch: &Batch) -> bool {
        let header = batch.header();
        while let Some((_, producer)) = self.ahead.pop_if(|(first, _)| *first <= header.last_offset()) {
            self.open.insert(producer);
        }
        let producer = header.producer_id();
        if header.is_control() {
            if is_abort(batch) {
                self.open.remove(&producer);
            }
            return false;
        }
        !(header.is_transactional() && self.open.contains(&producer))
    }
}

fn is_abort(batch: &Batch) -> bool {
    let Ok(decoded) = records(batch, MARKER_MAX) else { return false };
    let first = decoded.iter().next();
    first.and_then(Result::ok).and_then(|record| ControlRecord::parse(&record).ok()).map(|control| control.kind)
        == Some(Some(ControlType::Abort))
}
