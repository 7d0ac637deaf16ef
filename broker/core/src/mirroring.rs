//! The pure parts of copying a partition from another cluster.
//!
//! - `batches`: which bytes of a Fetch response may be appended.
//! - `gaps`: whether compaction at the source has removed a tombstone or a marker that the log needs.
//! - `progress`: how far a partition is behind its source.
//! - `fetch_size`: how much to request at once.

pub mod batches;
pub mod fetch_size;
#[doc(hidden)]
pub mod gaps;
pub mod progress;
