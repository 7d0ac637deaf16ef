//! Distinguishes an interrupted append from corruption. The checkpointed recovery point lags, so batches above it may have been
//! synced and acknowledged. But if every torn write made its log suspect, a power failure would leave no replica eligible.

use jackdaw_protocol::crc::crc32c;
use jackdaw_protocol::records::{HEADER_LEN, Header};

use super::resume::find_batches;
use crate::disk::DataFile;
use crate::error::StorageError;

/// The unit that a disk writes atomically.
const SECTOR: u64 = 512;
const CHUNK: u64 = 64 << 10;
/// The position of the CRC in a batch. It covers all that follows it.
const CRC_AT: u64 = 17;
/// The largest tail that is read into memory.
const TAIL_MAX: u64 = 64 << 20;

/// Whether the bytes `position..len` are at most the beginning of one batch, followed by sectors that were never written.
pub(super) fn is_torn(file: &DataFile, position: u64, len: u64, next_offset: i64) -> Result<bool, StorageError> {
    let written = written_end(file, position, len)? - position;
    if written < HEADER_LEN as u64 {
        return Ok(true);
    }
    let mut head = [0; HEADER_LEN];
    file.read_at(&mut head, position)?;
    let is_partial = Header::parse(&head).is_ok_and(|header| header.size_in_bytes() as u64 > written);
    // No checksum covers the length, so a corrupt one can make a complete batch look partial.
    Ok(is_partial && !has_valid_crc(file, position, len)? && find_batches(file, position, len, next_offset)?.is_none())
}

/// The end of the last sector within `position..len` that has more than zeros.
fn written_end(file: &DataFile, position: u64, len: u64) -> Result<u64, StorageError> {
    let (mut buffer, mut end) = (vec![0; CHUNK as usize], len);
    while end > position {
        let from = end.saturating_sub(CHUNK).max(position);
        let read = file.read_at(&mut buffer[..(end - from) as usize], from)?;
        if let Some(last) = buffer[..read].iter().rposition(|byte| *byte != 0) {
            return Ok((from + last as u64 + 1).next_multiple_of(SECTOR).min(len));
        }
        end = from;
    }
    Ok(position)
}

/// Whether `position..len` has the checksum of the batch that begins there.
fn has_valid_crc(file: &DataFile, position: u64, len: u64) -> Result<bool, StorageError> {
    if len - position > TAIL_MAX {
        return Ok(false);
    }
    let mut bytes = vec![0; (len - position - CRC_AT) as usize];
    file.read_at(&mut bytes, position + CRC_AT)?;
    Ok(bytes.split_first_chunk().is_some_and(|(crc, covered)| u32::from_be_bytes(*crc) == crc32c(covered)))
}
