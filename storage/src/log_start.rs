//! The file that has a log start offset within a segment. The directory's checkpoint has it only seconds later, and writing that
//! for each deletion would cost as much as the directory has logs. The higher of the two applies. Pure.
//!
//! ```text
//! offset i64 | crc u32 (CRC-32C of the offset)
//! ```

use jackdaw_protocol::crc::crc32c;

/// In a partition directory. Earlier releases would not update it; the suffix makes them remove it when they load the log.
pub(crate) const LOG_START_FILE: &str = "log-start.tmp";

pub(crate) fn encode_log_start(offset: i64) -> Vec<u8> {
    let offset = offset.to_be_bytes();
    [&offset[..], &crc32c(&offset).to_be_bytes()].concat()
}

/// `None` if the file is incomplete or corrupt.
pub(crate) fn decode_log_start(bytes: &[u8]) -> Option<i64> {
    let offset = i64::from_be_bytes(*bytes.first_chunk()?);
    (offset >= 0 && bytes == encode_log_start(offset)).then_some(offset)
}
