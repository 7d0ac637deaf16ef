//! Estimates the number of distinct keys in a log, by merging a key sketch of each segment.
//!
//! No log is read for this until someone requests an estimate. A request that finds sealed segments without a sketch queues the
//! log in its directory; a background thread takes it from there ([`crate::LogDir::take_unsketched`]) and builds them.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use jackdaw_protocol::records::{Batch, CompressionError, DecodeError, RecordStream, records};

use super::Log;
use crate::disk::Work;
use crate::error::StorageError;
use crate::segment::scan::as_storage;
use crate::segment::{End, Segment};
use crate::sketch::KeySketch;
use crate::times::UNPACKED_MAX;
use crate::walk::{Walker, Want};

/// The file suffix of a segment's key sketch.
pub(crate) const KEYS: &str = "keys";
/// A batch that decompresses to more than this is read record by record.
const DECODED_AT_ONCE: usize = 4 << 20;

/// An estimate of the number of distinct keys in the examined part of a log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct KeyEstimate {
    /// The number of distinct keys, with a standard error of 0.6 %.
    pub keys: u64,
    /// The number of records examined, without control records.
    pub records: u64,
    /// The number of examined records that have a key.
    pub keyed: u64,
    /// The bytes of the log that the estimate covers.
    pub seen_bytes: u64,
    /// The total size of the log's segments, in bytes.
    pub size_bytes: u64,
    /// The bytes that had to be read from segments without a sketch.
    pub read_bytes: u64,
}

impl Log {
    /// Estimates the distinct keys of the whole log by merging the sketches of its sealed segments. Segments without a sketch,
    /// which always include the active one, are read newest first, up to `read_max` bytes in total; of a segment that exceeds the
    /// limit, only the beginning is read. Missing sketches are queued, so that a later call can use them.
    ///
    /// Reads files, so call it only on a thread that may block.
    pub fn distinct_keys(&self, read_max: u64) -> Result<KeyEstimate, StorageError> {
        let segments = self.segments.load_full();
        let mut all = KeySketch::default();
        let (mut seen_bytes, mut size_bytes, mut left, mut is_missing) = (0, 0, read_max, false);
        for (at, segment) in segments.iter().enumerate().rev() {
            let end = segment.end();
            size_bytes += u64::from(end.size);
            let is_sealed = at + 1 < segments.len();
            if let Some(sketch) = if is_sealed { segment.read_sketch()? } else { None } {
                seen_bytes += u64::from(end.size);
                all.merge(&sketch);
                continue;
            }
            if left == 0 {
                is_missing |= is_sealed;
                continue;
            }
            let mut read = 0;
            let (sketch, is_whole) = look_at(&self.topic, segment, end, &mut |bytes| {
                let goes_on = read + bytes as u64 <= left;
                read += if goes_on { bytes as u64 } else { 0 };
                goes_on
            })?;
            is_missing |= is_sealed && !is_whole;
            seen_bytes += if is_whole { u64::from(end.size) } else { read };
            left = if is_whole { left.saturating_sub(u64::from(end.size)) } else { 0 };
            all.merge(&sketch);
        }
        if let Some(shared) = self.shared.upgrade().filter(|_| is_missing) {
            shared.queue_for_sketches(self);
        }
        Ok(KeyEstimate {
            keys: all.keys(),
            records: all.records(),
            keyed: all.keyed(),
            seen_bytes,
            size_bytes,
            read_bytes: read_max - left,
        })
    }

    /// Builds the missing key sketches of the sealed segments. `pace` is called with the size of each batch before it is
    /// processed, and stops the work by returning `false`.
    ///
    /// A segment that is removed or replaced meanwhile is skipped. A full disk is an error, but does not take the log directory
    /// offline, because sketches can be rebuilt at any time.
    pub fn make_sketches(&self, pace: &mut dyn FnMut(usize) -> bool) -> Result<(), StorageError> {
        let segments = self.segments.load_full();
        for segment in segments.iter().take(segments.len() - 1) {
            if segment.is_gone() || segment.has_sketch() {
                continue;
            }
            match look_at(&self.topic, segment, segment.end(), pace) {
                Ok((sketch, true)) => segment.write_sketch(&sketch)?,
                Ok((_, false)) => return Ok(()),
                Err(_) if segment.is_gone() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// Builds a sketch of a segment's keys until `pace` returns false. Also returns whether the whole segment was read.
fn look_at(
    topic: &Arc<str>,
    segment: &Segment,
    end: End,
    pace: &mut dyn FnMut(usize) -> bool,
) -> Result<(KeySketch, bool), StorageError> {
    let mut sketch = KeySketch::default();
    let file = segment.open_paced(Work::Scan, topic)?;
    let mut walker = Walker::new(&file, 0, u64::from(end.size), segment.base());
    loop {
        let step = walker.next(|header| if header.is_control() { Want::Header } else { Want::Whole });
        let Some(step) = step.map_err(|error| as_storage(segment, error))? else { return Ok((sketch, true)) };
        if !pace(step.bytes.len()) {
            return Ok((sketch, false));
        }
        if step.header.is_control() {
            continue;
        }
        let Ok(batch) = Batch::from_log(Bytes::copy_from_slice(step.bytes)) else { continue };
        if let Err(error) = add_keys(&batch, &mut sketch) {
            tracing::debug!(base = segment.base(), %error, "cannot count the keys of a batch");
        }
    }
}

fn add_keys(batch: &Batch, sketch: &mut KeySketch) -> io::Result<()> {
    match records(batch, DECODED_AT_ONCE) {
        Ok(decoded) => decoded.iter().flatten().for_each(|record| sketch.add(record.key)),
        Err(DecodeError::Compression(CompressionError::TooLarge { .. })) => {
            let mut stream = RecordStream::new(batch.bytes(), UNPACKED_MAX)?;
            while let Some(record) = stream.advance()? {
                sketch.add(record.key);
            }
        }
        Err(error) => return Err(io::Error::other(error)),
    }
    Ok(())
}

impl Segment {
    /// Reads the segment's key sketch; `None` if the file is missing, invalid, or does not match the segment's base offset and
    /// end.
    pub(crate) fn read_sketch(&self) -> Result<Option<KeySketch>, StorageError> {
        let bytes = self.disk().read_file(&self.path(KEYS))?;
        let sketch = bytes.and_then(|bytes| KeySketch::decode(&bytes, self.base(), self.end()));
        self.set_sketched(sketch.is_some());
        Ok(sketch)
    }

    /// Whether the segment has a valid key sketch. Reads the file only if no sketch has been found or written yet.
    fn has_sketch(&self) -> bool {
        self.is_sketched() || self.read_sketch().is_ok_and(|sketch| sketch.is_some())
    }

    /// Writes the key sketch file of this sealed segment. The sketch must cover all of its records.
    pub(crate) fn write_sketch(&self, sketch: &KeySketch) -> Result<(), StorageError> {
        let path = self.path(KEYS);
        self.disk().write_expendable(&path, &sketch.encode(self.base(), self.end()))?;
        self.set_sketched(true);
        if self.is_gone() {
            // The segment was removed or replaced meanwhile, so the file name no longer belongs to it.
            self.disk().remove_file(&path)?;
        }
        Ok(())
    }
}
