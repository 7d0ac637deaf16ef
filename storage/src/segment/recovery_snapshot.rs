//! The recovery snapshot: the result of a scan of the active segment up to some offset, so that recovery continues from there.
//!
//! ```text
//! crc u32 (CRC-32C of all that follows) | version u8 | fingerprint u32 | base i64 | end offset i64 | size u32 |
//! bytes since the last index entry u32 | complete time index u8 | four blobs (u32 length): offset index, time index,
//! aborted transactions, producers
//! ```
//!
//! The file is only an optimization, and neither truncations nor other releases update it. So it is used only if the segment
//! still has the same batch headers before that offset: equal offsets and leader epochs imply an equal log before them.

use bytes::{Buf, BufMut};
use jackdaw_protocol::crc::Crc32c;
use jackdaw_protocol::records::HEADER_LEN;

use super::scan::Scan;
use super::{End, Segment};
use crate::disk::DataFile;
use crate::error::StorageError;
use crate::index::{AbortedTxn, OffsetIndex, TimeIndex, decode_txns, encode_txns};
use crate::producers::{Producers, decode_snapshot, encode_snapshot};
use crate::walk::{WalkError, Walker, Want};

/// The snapshot's file name, in the partition's directory. Earlier releases remove the file because of its suffix.
pub(crate) const RECOVERY_SNAPSHOT: &str = "recovery-snapshot.tmp";

const VERSION: u8 = 0;

/// A snapshot that is not written yet.
pub(crate) struct CapturedSnapshot {
    pub(crate) end: End,
    /// The position of the last index entry.
    last_indexed: u32,
    /// The encoded snapshot, from its `base` field on.
    body: Vec<u8>,
}

/// A snapshot that matches its segment.
pub(crate) struct Restored {
    pub(crate) scan: Scan,
    pub(crate) has_complete_times: bool,
    pub(crate) aborted: Vec<AbortedTxn>,
    pub(crate) producers: Producers,
}

impl Segment {
    /// Captures the indexes and the producer state at the end of the active segment. The caller holds the append lock.
    pub(crate) fn capture(&self, since_index: u64, producers: &Producers) -> Option<CapturedSnapshot> {
        let (index, end, has_complete_times) = (self.index.load_full()?, self.end(), self.leaves_complete_times());
        let mut times = self.times.lock().clone()?;
        times.mark();
        let mut body = Vec::new();
        body.put_i64(self.base);
        body.put_i64(end.offset);
        body.put_u32(end.size);
        body.put_u32(u32::try_from(since_index).unwrap_or(u32::MAX));
        body.put_u8(has_complete_times.into());
        for blob in [index.encode(), times.encode(), encode_txns(&self.txns_in_memory()?), encode_snapshot(producers)] {
            body.put_u32(blob.len().try_into().ok()?);
            body.put_slice(&blob);
        }
        Some(CapturedSnapshot { end, last_indexed: index.last()?.position, body })
    }
}

impl CapturedSnapshot {
    /// The bytes of the file; `None` if `segment` does not have intact headers before the captured end.
    pub(crate) fn encode(&self, segment: &Segment) -> Result<Option<Vec<u8>>, StorageError> {
        let found = fingerprint(&segment.open_read()?, segment.base, self.last_indexed, self.end)?;
        Ok(found.map(|fingerprint| {
            let checked = [&[VERSION][..], &fingerprint.to_be_bytes(), &self.body].concat();
            [&checksum(&checked).to_be_bytes()[..], &checked].concat()
        }))
    }
}

/// Decodes the snapshot in `bytes`; `None` unless it is intact, matches the segment at `base` in `file`, and ends at or below
/// `limit`.
pub(crate) fn restore(bytes: &[u8], file: &DataFile, base: i64, limit: End) -> Result<Option<Restored>, StorageError> {
    let Some((expected, restored)) = decode(bytes, base) else { return Ok(None) };
    let (end, last_indexed) = (restored.scan.end, restored.scan.index.last().unwrap_or_default().position);
    let is_within = end.offset <= limit.offset && end.size <= limit.size;
    Ok((is_within && fingerprint(file, base, last_indexed, end)? == Some(expected)).then_some(restored))
}

fn decode(mut bytes: &[u8], base: i64) -> Option<(u32, Restored)> {
    if bytes.try_get_u32().ok()? != checksum(bytes) || bytes.try_get_u8().ok()? != VERSION {
        return None;
    }
    let fingerprint = bytes.try_get_u32().ok()?;
    bytes.try_get_i64().ok().filter(|stored| *stored == base)?;
    let end = End { offset: bytes.try_get_i64().ok()?, size: bytes.try_get_u32().ok()? };
    let (since_index, has_complete_times) = (bytes.try_get_u32().ok()?.into(), bytes.try_get_u8().ok()? != 0);
    let mut blob = || {
        let len = bytes.try_get_u32().ok()? as usize;
        bytes.split_off(..len)
    };
    let (index, times) = (OffsetIndex::decode(blob()?, end.size), TimeIndex::decode(blob()?)?);
    let (aborted, producers) = (decode_txns(blob()?)?, decode_snapshot(blob()?).ok()?);
    let scan = Scan { index, times, end, since_index, bad: None, after_gap: None };
    Some((fingerprint, Restored { scan, has_complete_times, aborted, producers }))
}

/// A checksum of the batch headers from the position `from` on; `None` unless they end exactly at `end`.
fn fingerprint(file: &DataFile, base: i64, from: u32, end: End) -> Result<Option<u32>, StorageError> {
    let (mut walker, mut crc) = (Walker::new(file, from.into(), end.size.into(), base), Crc32c::default());
    loop {
        match walker.next(|_| Want::Header) {
            Ok(Some(step)) => crc.update(&step.bytes[..HEADER_LEN]),
            Ok(None) => return Ok((walker.next_offset() == end.offset).then(|| crc.finish())),
            Err(WalkError::Bad { .. }) => return Ok(None),
            Err(WalkError::Storage(error)) => return Err(error),
        }
    }
}

fn checksum(bytes: &[u8]) -> u32 {
    let mut crc = Crc32c::default();
    crc.update(bytes);
    crc.finish()
}
