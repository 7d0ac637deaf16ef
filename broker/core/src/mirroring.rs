//! The pure parts of copying a partition from another cluster.
//!
//! - `batches`: which bytes of a Fetch response may be appended.
//! - `gaps`: whether compaction at the source has removed a tombstone that the log needs.
//! - `markers`: the same for transaction markers, which can be replaced.
//! - `probes`: whether a gap is the result of a corrupt base offset.
//! - `progress`: how far a partition is behind its source.
//! - `fetch_size`: how much to request at once.

pub mod batches;
pub mod fetch_size;
pub mod gaps;
pub mod markers;
pub mod probes;
pub mod progress;
pub mod writes;
