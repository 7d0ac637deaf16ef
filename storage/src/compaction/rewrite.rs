//! The file that takes the place of some segments, as it grows. Its name ends in `.cleaned` until it is whole.
//!
//! Nothing is written before the first change: a segment of which everything stays costs its reading only. Each
//! write first claims its disk space (`disk/background`).

use std::path::PathBuf;
use std::sync::Arc;

use jackdaw_protocol::records::Header;

use super::sink::Sink;
use crate::disk::{Claim, DataFile, Disk};
use crate::error::StorageError;
use crate::index::AbortedTxn;
use crate::index::{IndexEntry, OffsetIndex, TimeIndex, encode_txns};
use crate::segment::Segment;
use crate::times::{newest_known, newest_of};

/// Why a batch was not taken.
#[derive(Debug)]
pub(crate) enum WriteError {
    /// The segment would be larger than Kafka's 31-bit positions allow.
    TooLarge,
    Storage(StorageError),
}

impl From<StorageError> for WriteError {
    fn from(error: StorageError) -> WriteError {
        WriteError::Storage(error)
    }
}

/// A segment being written.
pub(crate) struct Output {
    disk: Arc<Disk>,
    topic: Arc<str>,
    /// Names the files: the first of the segments that are replaced.
    first: Arc<Segment>,
    /// `None` before the first change.
    file: Option<Sink>,
    /// The disk space of the file.
    claim: Claim,
    /// Bytes in the file and in the buffer; before the first change, how far the source has been found unchanged.
    size: u64,
    /// Bytes that wait to be written.
    pub(crate) buffer: Vec<u8>,
    buffer_max: usize,
    /// The pages are not expected to be read soon.
    is_cold: bool,
    index: OffsetIndex,
    times: TimeIndex,
    since_index: u64,
    interval: u64,
}

/// What was written, whole and on the disk.
pub(crate) struct Written {
    pub(crate) size: u32,
    pub(crate) has_txns: bool,
    pub(crate) claim: Claim,
}

/// The path of a file of `segment` while it is being written.
pub(crate) fn cleaned_path(segment: &Segment, suffix: &str) -> PathBuf {
    segment.path(&format!("{suffix}.cleaned"))
}

impl Output {
    /// A segment that will take the place of `first` and maybe others.
    pub(crate) fn new(
        (disk, topic): (&Arc<Disk>, &Arc<str>),
        first: &Arc<Segment>,
        interval: u32,
        buffer: Vec<u8>,
        buffer_max: usize,
    ) -> Output {
        Output {
            disk: Arc::clone(disk),
            topic: Arc::clone(topic),
            first: Arc::clone(first),
            file: None,
            claim: Claim::default(),
            size: 0,
            buffer,
            buffer_max,
            is_cold: false,
            index: OffsetIndex::default(),
            times: TimeIndex::default(),
            since_index: 0,
            interval: u64::from(interval),
        }
    }

    /// Whether anything has changed.
    pub(crate) fn is_started(&self) -> bool {
        self.file.is_some()
    }

    /// Bytes of the batches taken so far.
    pub(crate) fn size(&self) -> u64 {
        self.size
    }

    /// The source is not in memory: the written bytes must not push out those that are.
    pub(crate) fn set_cold(&mut self, is_cold: bool) {
        self.is_cold = is_cold;
    }

    /// The first change: creates the file, and copies what has been found unchanged of `source`.
    pub(crate) fn start(&mut self, source: &DataFile) -> Result<(), StorageError> {
        if self.is_started() {
            return Ok(());
        }
        let mut file =
            Sink::new(&self.disk, &self.topic, self.disk.open_data(&cleaned_path(&self.first, "log"), true)?);
        let mut position = 0;
        while position < self.size {
            let wanted = (self.size - position).min(self.buffer_max.max(4096) as u64) as usize;
            self.buffer.resize(wanted, 0);
            if source.read_at(&mut self.buffer, position)? < wanted {
                return Err(StorageError::io("read", source.path(), std::io::ErrorKind::UnexpectedEof.into()));
            }
            self.claim_space(wanted)?;
            file.append(&mut self.buffer, self.is_cold)?;
            position += wanted as u64;
        }
        self.file = Some(file);
        Ok(())
    }

    fn claim_space(&mut self, bytes: usize) -> Result<(), StorageError> {
        self.disk.claim_for_copy(&mut self.claim, bytes as u64, &cleaned_path(&self.first, "log"))
    }

    /// A batch of the source that stays as it is.
    pub(crate) fn keep(&mut self, batch: &[u8], header: &Header<'_>) -> Result<(), WriteError> {
        if self.is_started() {
            self.buffer.extend_from_slice(batch);
        }
        self.note(header, newest_of(header, batch))
    }

    /// Takes account of a batch that was written to the end of the buffer.
    pub(crate) fn took(&mut self, header: &Header<'_>) -> Result<(), WriteError> {
        self.note(header, newest_known(header))
    }

    fn note(&mut self, header: &Header<'_>, newest: i64) -> Result<(), WriteError> {
        let len = header.size_in_bytes() as u64;
        let position = u32::try_from(self.size).map_err(|_| WriteError::TooLarge)?;
        if self.size + len > i32::MAX as u64 {
            return Err(WriteError::TooLarge);
        }
        let relative_offset =
            u32::try_from(header.last_offset() - self.first.base()).map_err(|_| WriteError::TooLarge)?;
        self.times.observe(newest, relative_offset);
        if self.since_index > self.interval {
            self.index.push(IndexEntry { relative_offset, position });
            self.times.mark();
            self.since_index = 0;
        }
        self.since_index += len;
        self.size += len;
        if !self.is_started() || self.buffer.len() < self.buffer_max {
            return Ok(());
        }
        self.claim_space(self.buffer.len())?;
        Ok(self.file.as_mut().map_or(Ok(()), |file| file.append(&mut self.buffer, self.is_cold))?)
    }

    /// Brings everything to the disk; `None` if there was no change, and the source stays.
    pub(crate) fn finish(
        mut self,
        txns: &[AbortedTxn],
        last_source: &DataFile,
    ) -> Result<(Option<Written>, Vec<u8>), StorageError> {
        let Some(file) = self.file.take() else { return Ok((None, self.buffer)) };
        self.times.mark();
        let (index, times) = (self.index.encode(), self.times.encode());
        self.claim_space(self.buffer.len() + index.len() + times.len())?;
        file.finish(&mut self.buffer, last_source, self.is_cold)?;
        let write = |suffix: &str, bytes: &[u8]| {
            let path = cleaned_path(&self.first, suffix);
            self.disk.write_file(&path, bytes)?;
            self.disk.sync_path(&path)
        };
        write("index", &index)?;
        write("timeindex", &times)?;
        if !txns.is_empty() {
            write("txnindex", &encode_txns(txns))?;
        }
        Ok((Some(Written { size: self.size as u32, has_txns: !txns.is_empty(), claim: self.claim }), self.buffer))
    }
}
