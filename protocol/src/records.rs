//! Record batches (magic 2).
//!
//! The broker treats a batch as opaque bytes behind a 61-byte header: [`Batch`] is the proof that header, length and
//! checksum are right. Whether its records can be read, [`visit_records`] finds out without unpacking them as a whole;
//! they are taken out ([`records()`]) only where semantics demand it. [`legacy`] converts from and to magic 0 and 1.

mod batch;
mod builder;
mod compression;
mod control;
mod decode;
pub mod legacy;
mod lz4;
mod record;
mod remains;
mod repack;
mod spans;
mod stream;
mod unpack;
mod varint;
mod visit;

pub use batch::{
    Batch, BatchError, Batches, HEADER_LEN, Header, LENGTH_END, PATCHED_LEN, patched_head, stamp_log_append_time,
    stamp_producer, verify_stored,
};
pub use builder::BatchBuilder;
pub use compression::{Codec, CompressionError};
pub use control::{ControlError, ControlRecord, ControlType, EndTransactionMarker};
pub use control::{FIRST_SEPARATE_PRODUCER_ID, ResetScope, producer_reset};
pub use decode::{DecodeError, Decoded, DecodedIter, records};
pub use record::{Record, RecordError, RecordHeader, RecordHeaders, RecordIter};
pub use remains::{Remains, filler};
pub use repack::repack;
pub use spans::{RecordSpan, RecordSpans, write_with_timestamp};
pub use stream::{RecordHead, RecordStream};
pub use visit::{RecordMark, largest_timestamp, visit_records};

#[cfg(test)]
mod tests;
