//! The `local-start` file of a partition directory. Pure.
//!
//! The file exists while the first records of the log are only in tiered storage. It keeps recovery from raising the log
//! start offset to the first segment, and has what those records would be needed for: their leader epochs and producers.
//! It has no valid contents, or names an earlier offset, if the disk was full when segments were deleted.
//!
//! ```text
//! version i16 = 1 | crc u32 (CRC-32C of all that follows) | local start offset i64 | log start offset i64 |
//! length of the epochs u32 | epochs, as in leader-epoch-checkpoint | producers, as in a .snapshot
//! ```

use jackdaw_protocol::crc::crc32c;

use crate::checkpoint::{decode_epochs, encode_epochs};
use crate::epochs::Epochs;
use crate::producers::{Producers, decode_snapshot, encode_snapshot};

/// The name of the file.
pub(crate) const LOCAL_START: &str = "local-start";

const VERSION: [u8; 2] = [0, 1];

/// The state of a log at its first local offset.
#[derive(Debug, Clone)]
pub(crate) struct LocalStart {
    pub(crate) offset: i64,
    /// A lower bound of the log start offset.
    pub(crate) log_start: i64,
    /// The epochs that begin below `offset`.
    pub(crate) epochs: Epochs,
    pub(crate) producers: Producers,
}

impl LocalStart {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let epochs = encode_epochs(&self.epochs);
        let body = [
            &self.offset.to_be_bytes()[..],
            &self.log_start.to_be_bytes(),
            &(epochs.len() as u32).to_be_bytes(),
            &epochs,
            &encode_snapshot(&self.producers),
        ]
        .concat();
        [&VERSION[..], &crc32c(&body).to_be_bytes(), &body].concat()
    }

    /// `None` if the file is empty, corrupt, or of another version.
    pub(crate) fn decode(bytes: &[u8]) -> Option<LocalStart> {
        let (crc, body) = bytes.strip_prefix(&VERSION)?.split_first_chunk()?;
        if u32::from_be_bytes(*crc) != crc32c(body) {
            return None;
        }
        let (offset, rest) = body.split_first_chunk()?;
        let (log_start, rest) = rest.split_first_chunk()?;
        let (len, rest) = rest.split_first_chunk()?;
        let (epochs, producers) = rest.split_at_checked(u32::from_be_bytes(*len) as usize)?;
        Some(LocalStart {
            offset: i64::from_be_bytes(*offset),
            log_start: i64::from_be_bytes(*log_start),
            epochs: decode_epochs(epochs).ok()?,
            producers: decode_snapshot(producers).ok()?,
        })
    }
}
