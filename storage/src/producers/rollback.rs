//! Pure: the producer state after a truncation, from the batches that it removes and a window of those before them.
//!
//! Only producers with removed batches change. Most of them still remember a batch that stays, or began in the removed
//! part. The others are replayed from the window, if it reaches back far enough to determine their state.

use std::collections::HashMap;

use jackdaw_protocol::records::Header;

use super::{BATCHES_MAX, Producer, Producers};

/// What a range of batches shows of one producer.
struct Trace {
    first_offset: i64,
    first_epoch: i16,
    /// Of its first batch; negative for a marker.
    first_sequence: i32,
    is_transactional: bool,
    /// The offset of its first marker.
    marker: Option<i64>,
}

impl Trace {
    /// Whether the range has the first batch that the producer wrote to this log. Sequence numbers can restart, so in a
    /// transaction that batch must also be the known `txn_start`.
    fn has_beginning(&self, txn_start: Option<i64>) -> bool {
        (self.first_epoch, self.first_sequence) == (0, 0)
            && (!self.is_transactional || txn_start == Some(self.first_offset))
    }
}

/// A producer whose state at the truncation offset is still unknown.
struct Pending {
    is_transactional: bool,
    /// Where the transaction of its first removed batch began, if that is known.
    txn_start: Option<i64>,
}

/// The producers in a range of batches.
#[derive(Default)]
pub(crate) struct Traces {
    by_id: HashMap<i64, Trace>,
    may_have_reset: bool,
}

impl Traces {
    /// Adds the next batch of the range.
    pub(crate) fn add(&mut self, header: &Header<'_>) {
        if header.producer_id() < 0 {
            self.may_have_reset |= header.is_control();
            return;
        }
        let trace = self.by_id.entry(header.producer_id()).or_insert(Trace {
            first_offset: header.base_offset(),
            first_epoch: header.producer_epoch(),
            first_sequence: if header.is_control() { -1 } else { header.base_sequence() },
            is_transactional: false,
            marker: None,
        });
        trace.is_transactional |= header.is_transactional();
        trace.marker = trace.marker.or(header.is_control().then(|| header.last_offset()));
    }

    /// Whether the range may include a producer reset. Only a replay from a snapshot restores what that has cleared.
    pub(crate) fn may_have_reset(&self) -> bool {
        self.may_have_reset
    }
}

/// A rollback in progress.
pub(crate) struct Rollback {
    producers: Producers,
    offset: i64,
    pending: HashMap<i64, Pending>,
}

impl Rollback {
    /// Begins to roll `producers` back to `offset`. `removed` must cover all batches from there on.
    pub(crate) fn new(mut producers: Producers, offset: i64, removed: Traces) -> Rollback {
        let mut pending = HashMap::new();
        let txn_starts: HashMap<i64, i64> =
            producers.unreplicated.iter().map(|(first, marker)| (*marker, *first)).collect();
        for (id, trace) in removed.by_id {
            let current = producers.by_id.remove(&id);
            let txn_start = match trace.marker {
                Some(marker) => txn_starts.get(&marker).copied(),
                None => current.as_ref().and_then(|producer| producer.txn_first_offset),
            };
            // A marker has overwritten the coordinator epoch, which only the previous marker has.
            match current.filter(|_| trace.marker.is_none()).and_then(|producer| producer.below(offset)) {
                Some(producer) => _ = producers.by_id.insert(id, producer),
                None if trace.has_beginning(txn_start) => {}
                None => _ = pending.insert(id, Pending { is_transactional: trace.is_transactional, txn_start }),
            }
        }
        Rollback { producers, offset, pending }
    }

    /// Whether no producer needs a window.
    pub(crate) fn is_complete(&self) -> bool {
        self.pending.is_empty()
    }

    /// Takes the states that a window determines. The window ends at the offset; `replayed` is its replay from nothing.
    pub(crate) fn apply_window(&mut self, window: &Traces, mut replayed: Producers) {
        self.pending.retain(|id, removed| {
            let (Some(trace), Some(producer)) = (window.by_id.get(id), replayed.by_id.remove(id)) else { return true };
            let knows_batches = producer.batches().count() == BATCHES_MAX
                || trace.first_sequence == 0
                || trace.first_epoch != producer.epoch;
            let knows_transaction = trace.marker.is_some()
                || trace.has_beginning(removed.txn_start)
                || !(trace.is_transactional || removed.is_transactional);
            let is_known = knows_batches && knows_transaction;
            if is_known {
                self.producers.by_id.insert(*id, producer);
            }
            !is_known
        });
    }

    /// The producers at the offset; `None` if only a replay from a snapshot can determine them.
    pub(crate) fn finish(self) -> Option<Producers> {
        let Rollback { mut producers, offset, pending } = self;
        // Compaction may have deleted a removed batch that the state still reflects.
        let is_ahead = |producer: &Producer| {
            producer.last_batch().is_some_and(|batch| batch.last_offset >= offset)
                || producer.txn_first_offset.is_some_and(|first| first >= offset)
        };
        if !pending.is_empty() || producers.by_id.values().any(is_ahead) {
            return None;
        }
        let open = producers.by_id.iter().filter_map(|(id, producer)| Some((producer.txn_first_offset?, *id)));
        producers.ongoing = open.collect();
        producers.unreplicated.retain(|_, marker_offset| *marker_offset < offset);
        producers.questions = None;
        Some(producers)
    }
}

impl Producer {
    /// The state without the data batches from `offset` on; `None` if no remembered batch remains.
    ///
    /// The batches that have left the window need not return: a producer has at most [`BATCHES_MAX`] in flight, so it
    /// had their responses before it sent the removed ones.
    fn below(mut self, offset: i64) -> Option<Producer> {
        self.batches = self.batches.map(|batch| batch.filter(|batch| batch.last_offset < offset));
        self.last_timestamp = self.last_batch()?.timestamp;
        self.txn_first_offset = self.txn_first_offset.filter(|first| *first < offset);
        Some(self)
    }
}
