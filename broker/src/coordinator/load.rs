//! A machine from its partition: everything in the log, applied in order.

use std::ops::Range;

use jackdaw_protocol::records::{Batch, ControlRecord, ControlType, Record, records};
use jackdaw_storage::{Log, ReadError, StorageError};

use super::machine::Machine;

/// Bytes taken from the log at a time.
const READ_BYTES: usize = 1 << 20;
/// What one batch may decompress to; far above what any coordinator writes, far below what would hurt.
const DECOMPRESSED_CAP: usize = 128 << 20;

/// Why a partition cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LoadError {
    /// The log cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// A batch is damaged.
    #[error("the batch at or after offset {offset} is corrupt: {reason}")]
    Batch {
        /// The first offset not applied.
        offset: i64,
        /// What is wrong with it.
        reason: String,
    },
}

impl LoadError {
    /// Whether it speaks of what is on the disk, which is the same when it is read again.
    pub(super) fn is_damage(&self) -> bool {
        matches!(self, LoadError::Batch { .. } | LoadError::Read(ReadError::Storage(StorageError::Corrupt { .. })))
    }
}

/// Reads the whole log.
pub(super) fn load<M: Machine>(log: &Log) -> Result<M, LoadError> {
    let end = log.log_end_offset();
    let mut machine = M::written_up_to(end);
    each_batch(log, log.log_start_offset()..end, &mut |batch| machine.apply(batch))?;
    Ok(machine)
}

/// Passes the batches with these offsets to `apply`, in order.
pub(crate) fn each_batch(
    log: &Log,
    offsets: Range<i64>,
    apply: &mut dyn FnMut(&Batch) -> Result<(), String>,
) -> Result<(), LoadError> {
    let Range { start: mut offset, end } = offsets;
    while offset < end {
        let batches = log.read_copy(offset, READ_BYTES, end)?;
        let before = offset;
        for batch in Batch::split_all(batches) {
            let batch = batch.map_err(|error| LoadError::Batch { offset, reason: error.to_string() })?;
            apply(&batch).map_err(|reason| LoadError::Batch { offset, reason })?;
            offset = batch.header().last_offset() + 1;
        }
        if offset == before {
            // Nothing but what compaction left out lies between here and the end.
            break;
        }
    }
    Ok(())
}

/// What a batch holds.
pub(crate) enum Entry<'a> {
    /// A record with its offset.
    Record(i64, Record<'a>),
    /// The end of a transaction: whether it was committed.
    End(bool),
}

/// Shows each record of a batch.
pub(crate) fn each(batch: &Batch, mut show: impl FnMut(Entry<'_>)) -> Result<(), String> {
    let header = batch.header();
    if header.record_count() == 0 {
        return Ok(());
    }
    let decoded = records(batch, DECOMPRESSED_CAP).map_err(|error| error.to_string())?;
    for record in decoded.iter() {
        let record = record.map_err(|error| error.to_string())?;
        if !header.is_control() {
            show(Entry::Record(decoded.offset(&record), record));
            continue;
        }
        match ControlRecord::parse(&record).map_err(|error| error.to_string())?.kind {
            Some(ControlType::Commit) => show(Entry::End(true)),
            Some(ControlType::Abort) => show(Entry::End(false)),
            _ => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
