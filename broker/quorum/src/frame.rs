//! Frames of the journal.
//!
//! ```text
//! offset  size  what
//!      0     4  magic "JKDQ"
//!      4     4  length of the payload, little-endian
//!      8     8  number of the sync that this frame was written for
//!     16     4  CRC-32C of bytes 4 to 16 and the payload
//!     20     n  payload
//! ```
//!
//! All frames of one write carry the number of the sync that covers them, and the next write begins only after that
//! sync. So the frames after an invalid one reveal the cause. If their number is at most one above that of the last
//! intact frame, a crash tore a write that was never acknowledged. If it is higher, synced data is corrupt.

use crc_fast::{CrcAlgorithm, Digest};

const MAGIC: [u8; 4] = *b"JKDQ";
const HEAD: usize = 20;

/// The size limit of a frame's payload, in bytes. A frame holds one record, which `COMMAND_MAX` keeps smaller.
pub(crate) const PAYLOAD_MAX: usize = 64 << 20;

/// Appends a frame to `out`.
pub(crate) fn encode(sync: u64, payload: &[u8], out: &mut Vec<u8>) {
    let length = u32::try_from(payload.len()).expect("the caller checks PAYLOAD_MAX, which fits");
    let (length, sync) = (length.to_le_bytes(), sync.to_le_bytes());
    out.extend_from_slice(&MAGIC);
    out.extend_from_slice(&length);
    out.extend_from_slice(&sync);
    out.extend_from_slice(&checksum(length, sync, payload).to_le_bytes());
    out.extend_from_slice(payload);
}

fn checksum(length: [u8; 4], sync: [u8; 8], payload: &[u8]) -> u32 {
    let mut digest = Digest::new(CrcAlgorithm::Crc32Iscsi);
    digest.update(&length);
    digest.update(&sync);
    digest.update(payload);
    u32::try_from(digest.finalize()).expect("a CRC of 32 bits")
}

/// A complete frame with a valid checksum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Frame<'a> {
    pub(crate) sync: u64,
    pub(crate) payload: &'a [u8],
}

impl Frame<'_> {
    pub(crate) fn length(&self) -> usize {
        HEAD + self.payload.len()
    }
}

/// Decodes the frame at the start of `bytes`; `None` if it is incomplete or invalid.
pub(crate) fn decode(bytes: &[u8]) -> Option<Frame<'_>> {
    let rest = bytes.strip_prefix(&MAGIC)?;
    let (length, rest) = rest.split_first_chunk::<4>()?;
    let (sync, rest) = rest.split_first_chunk::<8>()?;
    let (crc, rest) = rest.split_first_chunk::<4>()?;
    let wanted = usize::try_from(u32::from_le_bytes(*length)).ok().filter(|wanted| *wanted <= PAYLOAD_MAX)?;
    let payload = rest.get(..wanted)?;
    let right = checksum(*length, *sync, payload) == u32::from_le_bytes(*crc);
    right.then(|| Frame { sync: u64::from_le_bytes(*sync), payload })
}

/// The intact frames of a file.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Scan<'a> {
    pub(crate) frames: Vec<Frame<'a>>,
    /// The length of the file's intact prefix. The bytes after it were torn by a crash.
    pub(crate) intact: usize,
}

/// A frame that had been synced, and is corrupt.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Corruption {
    /// The byte offset of the corrupt frame.
    pub(crate) at: usize,
    /// The byte offset of a frame from a later sync, which proves that the corrupt frame had been synced.
    pub(crate) proof: usize,
}

/// Reads all frames, and ignores a torn tail. An invalid frame before the data of a later sync is an error.
pub(crate) fn scan(bytes: &[u8]) -> Result<Scan<'_>, Corruption> {
    let mut frames: Vec<Frame<'_>> = Vec::new();
    let mut intact = 0;
    while let Some(frame) = decode(&bytes[intact..]) {
        // A sync number equals the previous one, or exceeds it by one. Any other frame is left over from earlier
        // contents of the file.
        let last = frames.last().map(|frame| frame.sync);
        if last.is_some_and(|last| frame.sync != last && frame.sync != last + 1) {
            break;
        }
        intact += frame.length();
        frames.push(frame);
    }
    let last = frames.last().map_or(0, |frame| frame.sync);
    let starts = (intact..bytes.len()).filter(|&at| bytes[at..].starts_with(&MAGIC));
    for at in starts {
        if let Some(frame) = decode(&bytes[at..])
            && frame.sync > last + 1
        {
            return Err(Corruption { at: intact, proof: at });
        }
    }
    Ok(Scan { frames, intact })
}

#[cfg(test)]
mod tests;
