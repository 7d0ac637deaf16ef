//! Pure: which transactions were aborted, and which markers nobody needs any more, as a walk from the log's start sees it.
//!
//! A marker is needed as long as a batch of its transaction is in the log, and for the delete retention after that.

use std::collections::{HashMap, HashSet};

use jackdaw_protocol::records::Header;

use crate::index::AbortedTxn;

/// What a control batch says to a cleaner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Control {
    Abort,
    Commit,
    /// Not of a transaction: to be kept.
    Other,
    /// Its record was dropped before.
    Empty,
}

/// The walk's state.
#[derive(Debug, Default)]
pub(crate) struct Transactions {
    /// Not come to yet; the one with the lowest first offset last.
    ahead: Vec<AbortedTxn>,
    /// By producer, and whether a batch of it was met.
    aborted: HashMap<i64, (AbortedTxn, bool)>,
    committed: HashSet<i64>,
    kept: Vec<AbortedTxn>,
}

impl Transactions {
    /// A walk over a range that these aborted transactions reach into.
    pub(crate) fn new(mut aborted: Vec<AbortedTxn>) -> Transactions {
        aborted.sort_unstable_by_key(|txn| std::cmp::Reverse(txn.first_offset));
        Transactions { ahead: aborted, ..Transactions::default() }
    }

    /// Goes on at `offset`. Records dropped below it are not met any more, nor are their markers: transactions that
    /// ended there say nothing of what their producers wrote since.
    pub(crate) fn go_on_at(&mut self, offset: i64) {
        self.ahead.retain(|txn| txn.last_offset >= offset);
        self.aborted.retain(|_, (txn, _)| txn.last_offset >= offset);
    }

    fn advance(&mut self, offset: i64) {
        while let Some(txn) = self.ahead.pop_if(|txn| txn.first_offset <= offset) {
            self.aborted.entry(txn.producer_id).or_insert((txn, false));
        }
    }

    /// Takes in a batch of records; whether it was aborted.
    pub(crate) fn data(&mut self, header: &Header<'_>) -> bool {
        self.advance(header.last_offset());
        if !header.is_transactional() {
            return false;
        }
        match self.aborted.get_mut(&header.producer_id()) {
            Some((_, met)) => {
                *met = true;
                true
            }
            None => {
                self.committed.insert(header.producer_id());
                false
            }
        }
    }

    /// Takes in a control batch; whether its marker is of no use any more, but for readers who are on their way to it.
    pub(crate) fn control(&mut self, header: &Header<'_>, control: Control) -> bool {
        self.advance(header.last_offset());
        match control {
            Control::Abort => match self.aborted.remove(&header.producer_id()) {
                Some((txn, true)) => {
                    self.kept.push(txn);
                    false
                }
                _ => true,
            },
            Control::Commit => !self.committed.remove(&header.producer_id()),
            Control::Other => false,
            Control::Empty => true,
        }
    }

    /// The aborted transactions whose markers were met since the last call, and still have batches: what the transaction
    /// index of the new segment holds.
    pub(crate) fn take_kept(&mut self) -> Vec<AbortedTxn> {
        std::mem::take(&mut self.kept)
    }
}

#[cfg(test)]
mod tests;
