//! The aborted transactions of a segment: in memory while it is active, and searched in its `.txnindex` once it is sealed.
//!
//! As in Kafka, a segment without aborted transactions has no `.txnindex`. An empty `.aborts` file, the abort flag, marks
//! each segment that has one, so that a deleted index is not mistaken for "nothing was aborted".

use std::io::ErrorKind;
use std::sync::Arc;

use parking_lot::MutexGuard;

use super::Segment;
use super::rebuild::store_indexes;
use super::scan::{Replay, Scan, scan};
use super::snapshots::load_producers;
use crate::error::StorageError;
use crate::index::{AbortedTxn, TXN_LEN, collect_txns, decode_txns, encode_txns, txns_between};
use crate::names::ABORT_FLAG;
use crate::producers::Producers;

/// The number of entries that one read of the file returns: about a page.
const CHUNK: usize = 120;

/// Where the aborted transactions of a segment are stored.
pub(super) enum Txns {
    /// In memory, because the segment is active, has no aborted transactions, or its rebuilt index could not be written.
    InMemory(Vec<AbortedTxn>),
    /// In the `.txnindex` file, which has not been validated since startup.
    Unchecked,
    /// In the validated `.txnindex` file, which has this many entries.
    Stored(usize),
    /// Rebuilt from a corrupt segment.
    Partial(Box<PartialTxnIndex>),
}

/// The aborted transactions before the first corrupt batch of a segment.
pub(super) struct PartialTxnIndex {
    txns: Vec<AbortedTxn>,
    /// The outcome of the transactions from this offset on is unknown.
    known_below: i64,
    error: StorageError,
}

impl Segment {
    /// Whether a transaction may have been aborted in this segment.
    pub(crate) fn has_txns(&self) -> bool {
        !matches!(&*self.txns.lock(), Txns::InMemory(txns) if txns.is_empty())
    }

    /// Whether a search would first validate or rebuild the file, or wait for another thread that does; `None` if the segment
    /// has no aborted transactions. Never blocks.
    pub(crate) fn txns_need_loading(&self) -> Option<bool> {
        match self.txns.try_lock().as_deref() {
            Some(Txns::InMemory(txns)) if txns.is_empty() => None,
            Some(Txns::Unchecked) | None => Some(true),
            Some(_) => Some(false),
        }
    }

    /// Locks the list of aborted transactions, and first validates or rebuilds the `.txnindex` if necessary.
    fn loaded_txns(&self, earlier: &[Arc<Segment>]) -> Result<MutexGuard<'_, Txns>, StorageError> {
        let mut state = self.txns.lock();
        if matches!(*state, Txns::Unchecked) {
            *state = self.load_txns(earlier)?;
        }
        Ok(state)
    }

    /// Validates or rebuilds the `.txnindex` in advance, so that [`Segment::find_txns`] does not have to.
    pub(crate) fn check_txns(&self, earlier: &[Arc<Segment>]) -> Result<(), StorageError> {
        self.loaded_txns(earlier).map(drop)
    }

    /// The aborted transactions that remain after a truncation to `offset`. The caller must check that the batches below
    /// `offset` are intact.
    pub(crate) fn txns_below(&self, earlier: &[Arc<Segment>], offset: i64) -> Result<Vec<AbortedTxn>, StorageError> {
        // Transactions whose outcome is unknown do not matter here: the truncation reopens them.
        let partial = match &*self.loaded_txns(earlier)? {
            Txns::Partial(partial) => Some(partial.txns.clone()),
            _ => None,
        };
        let mut txns = Vec::new();
        match partial {
            Some(known) => txns = known,
            None => _ = self.find_txns(earlier, (self.base, offset), &mut txns)?,
        }
        txns.retain(|txn| txn.last_offset < offset);
        Ok(txns)
    }

    /// Whether the aborted transactions were rebuilt from a corrupt segment, so that those after the corruption are missing.
    pub(super) fn has_partial_txns(&self) -> bool {
        matches!(*self.txns.lock(), Txns::Partial(_))
    }

    /// Moves newly aborted transactions into the list of the active segment.
    pub(crate) fn add_txns(&self, aborted: &mut Vec<AbortedTxn>) {
        match &mut *self.txns.lock() {
            Txns::InMemory(txns) => txns.append(aborted),
            _ => unreachable!("cannot append to a sealed segment"),
        }
    }

    /// A copy of the aborted transactions; `None` if they are not in memory.
    pub(super) fn txns_in_memory(&self) -> Option<Vec<AbortedTxn>> {
        match &*self.txns.lock() {
            Txns::InMemory(txns) => Some(txns.clone()),
            _ => None,
        }
    }

    /// Writes the `.txnindex` of a segment that is being sealed or closed, without a sync.
    pub(super) fn write_txns(&self) -> Result<(), StorageError> {
        match self.txns_in_memory() {
            None => Ok(()),
            // Files from before a truncation would list transactions that no longer exist.
            Some(txns) if txns.is_empty() => self.remove_txn_files(),
            Some(txns) => {
                self.write_abort_flag()?;
                self.disk.write_file(&self.path("txnindex"), &encode_txns(&txns))
            }
        }
    }

    /// Frees the in-memory list of aborted transactions after [`Segment::write_txns`].
    pub(super) fn release_txns(&self) {
        let mut state = self.txns.lock();
        if let Txns::InMemory(txns) = &*state
            && !txns.is_empty()
        {
            *state = Txns::Stored(txns.len());
        }
    }

    /// Records that this segment needs a `.txnindex`.
    pub(crate) fn write_abort_flag(&self) -> Result<(), StorageError> {
        let path = self.path(ABORT_FLAG);
        if self.disk.exists(&path)? { Ok(()) } else { self.disk.write_file(&path, &[]) }
    }

    fn remove_txn_files(&self) -> Result<(), StorageError> {
        self.disk.remove_file(&self.path("txnindex"))?;
        self.disk.remove_file(&self.path(ABORT_FLAG))
    }

    /// Adds to `found` the aborted transactions that end in this segment and overlap `from..to`. Returns whether later
    /// segments cannot have any more. `earlier` are the segments before this one, needed if the index must be rebuilt.
    pub(crate) fn find_txns(
        &self,
        earlier: &[Arc<Segment>],
        (from, to): (i64, i64),
        found: &mut Vec<AbortedTxn>,
    ) -> Result<bool, StorageError> {
        let found_before = found.len();
        for _ in 0..2 {
            let state = self.loaded_txns(earlier)?;
            let entries = match &*state {
                Txns::InMemory(txns) => return Ok(collect_txns(txns, from, to, found)),
                Txns::Partial(partial) if to > partial.known_below => return Err(partial.error.clone()),
                Txns::Partial(partial) => return Ok(collect_txns(&partial.txns, from, to, found)),
                Txns::Stored(entries) => *entries,
                Txns::Unchecked => continue,
            };
            drop(state);
            if let Some(is_complete) = self.search_file(entries, (from, to), found)? {
                return Ok(is_complete);
            }
            found.truncate(found_before);
            *self.txns.lock() = Txns::Unchecked;
        }
        Err(StorageError::io("read", &self.path("txnindex"), std::io::Error::other("the file keeps changing")))
    }

    /// [`Segment::find_txns`] by binary search in the file; `None` if the file has changed since it was validated.
    fn search_file(
        &self,
        entries: usize,
        (from, to): (i64, i64),
        found: &mut Vec<AbortedTxn>,
    ) -> Result<Option<bool>, StorageError> {
        let file = match self.disk.open_read(&self.path("txnindex")) {
            Err(error) if error.io_kind() == Some(ErrorKind::NotFound) => return Ok(None),
            opened => opened?,
        };
        let read = |first: usize, count: usize| {
            let mut buffer = [0; CHUNK * TXN_LEN];
            let bytes = &mut buffer[..count * TXN_LEN];
            let is_whole = file.read_at(bytes, (first * TXN_LEN) as u64)? == bytes.len();
            Ok::<_, StorageError>(decode_txns(bytes).filter(|_| is_whole))
        };
        let (mut low, mut high) = (0, entries);
        while high - low > CHUNK {
            let middle = low + (high - low) / 2;
            let Some(txn) = read(middle, 1)?.and_then(|mut txns| txns.pop()) else { return Ok(None) };
            if txn.last_offset < from {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        for first in (low..entries).step_by(CHUNK) {
            let Some(txns) = read(first, CHUNK.min(entries - first))? else { return Ok(None) };
            if collect_txns(&txns, from, to, found) {
                return Ok(Some(true));
            }
        }
        Ok(Some(false))
    }

    /// Validates the `.txnindex`, and rebuilds it if it is missing or corrupt.
    fn load_txns(&self, earlier: &[Arc<Segment>]) -> Result<Txns, StorageError> {
        let stored = self.disk.read_file(&self.path("txnindex"))?;
        if self.is_gone() {
            return Err(self.gone_error()); // the file just read may belong to the segment that replaced this one
        }
        if let Some(txns) = stored.and_then(|bytes| txns_between(&bytes, self.base, self.end().offset)) {
            return Ok(Txns::Stored(txns.len()));
        }
        let mut producers = load_producers(&self.disk, &self.dir, earlier, self.base)?;
        Ok(self.scan_txns(&mut producers, u64::MAX)?.0)
    }

    /// Rebuilds the transaction index at startup, and advances `producers` from the base of the segment to its end. With
    /// `index_interval`, the same scan also rebuilds the offset and time indexes.
    pub(crate) fn rebuild_txns(
        &self,
        producers: &mut Producers,
        index_interval: Option<u64>,
    ) -> Result<(), StorageError> {
        let (txns, scan) = self.scan_txns(producers, index_interval.unwrap_or(u64::MAX))?;
        *self.txns.lock() = txns;
        if index_interval.is_some() {
            // On a full disk, the offset and time indexes are rebuilt again at their first use.
            store_indexes(&self.disk, self, scan, "the offset index is missing")?;
        }
        Ok(())
    }

    fn scan_txns(&self, producers: &mut Producers, index_interval: u64) -> Result<(Txns, Scan), StorageError> {
        let mut replay = Replay { producers: std::mem::take(producers), ..Replay::default() };
        let (file, size) = (self.open_read()?, self.end().size);
        let scan = scan(&file, self.base, size, i64::MAX, index_interval, |step| replay.apply(&step))?;
        *producers = replay.producers;
        producers.on_high_watermark(i64::MAX); // only open transactions matter from here on
        let Some((position, reason)) = &scan.bad else { return Ok((self.store_txns(replay.aborted), scan)) };
        let known_below = producers.first_unstable_offset().unwrap_or(scan.end.offset);
        let error = self.corrupt(*position, reason);
        tracing::error!(
            %error, from_offset = known_below, to_offset = self.end().offset,
            "cannot rebuild the transaction index of a corrupt segment: read_committed fetches of these offsets fail"
        );
        Ok((Txns::Partial(Box::new(PartialTxnIndex { txns: replay.aborted, known_below, error })), scan))
    }

    /// Replaces the `.txnindex` atomically, because a partly written one would pass validation.
    fn store_txns(&self, txns: Vec<AbortedTxn>) -> Txns {
        let path = self.path("txnindex");
        let write = || {
            if txns.is_empty() {
                return self.remove_txn_files();
            }
            tracing::warn!(path = %path.display(), entries = txns.len(), "rebuilding a missing or corrupt transaction index");
            self.write_abort_flag()?;
            self.disk.replace_file(&path, &encode_txns(&txns))?;
            self.disk.sync_dir(&self.dir)
        };
        match self.while_named(write) {
            Some(Ok(())) if !txns.is_empty() => return Txns::Stored(txns.len()),
            Some(Err(error)) => tracing::warn!(%error, "keeping the rebuilt transaction index in memory"),
            _ => {}
        }
        Txns::InMemory(txns)
    }
}
