//! The pure parts of copying a partition from another cluster.
//!
//! - `batches`: which bytes of a Fetch response may be appended.
//! - `progress`: how far a partition is behind its source.
//! - `fetch_size`: how much to request at once.

pub mod batches;
pub mod fetch_size;
pub mod progress;
