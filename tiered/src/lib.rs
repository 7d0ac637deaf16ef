//! Tiered storage: the object layout, the object store and the block cache.
//!
//! # Reading order
//!
//! - `layout`: pure. The names of objects, the segment object with its footer, and the paged manifest.
//! - `store`: [`Store`], a bucket or a directory, with deadlines, retries, counters and a runtime of its own.
//! - `cache`: the blocks of records and the decoded metadata in memory; shared downloads.
//! - `remote`: [`Remote`], the remote part of all partitions: uploads, reads, read-ahead, lookups by time, verification.
//! - [`owner`], [`checkpoint`], [`sweep`]: who owns the bucket, the objects that a restore reads, and garbage collection.
//! - [`mock`]: an S3 server in memory with scripted faults, for tests and chaos runs.
//!
//! # Invariants
//!
//! - Objects are immutable and no name is used twice, so nothing in the cache is ever stale.
//! - This crate does not decide which objects count. Callers name the manifest that the quorum has committed.
//! - Every downloaded byte is verified by a checksum before it is used, and no decoder trusts a length.
//! - A read never skips records. If an object is missing or corrupt, the read fails.
//! - A block is charged to the cache from before its download until the last reference to its bytes is dropped.
//! - Every request has a deadline. IO runs on the store's runtime, so futures may be awaited on any other.

#![warn(missing_docs)]

mod cache;
pub mod checkpoint;
mod error;
mod layout;
pub mod mock;
pub mod owner;
mod remote;
mod store;
pub mod sweep;

pub use cache::CacheStats;
pub use error::{Error, Result};
pub use layout::envelope::{FORMAT, seal, unseal};
pub use layout::manifest::{Manifest, PageRef};
pub use layout::names::{Kind, ObjectId, PartitionId, TOPICS_DIR, parse_key, topic_dir};
pub use layout::segment::{EndState, SegmentRef};
pub use layout::writer::NewSegment;
pub use remote::{Records, Remote, View};
pub use store::{Listed, Store, StoreConfig, StoreStats};
