//! Tiered storage: the object layout, the object store and the block cache.
//!
//! # Reading order
//!
//! - `layout`: pure. The names of objects, the segment object with its footer, and the paged manifest.
//! - `store`: [`Store`], a bucket or a directory, with deadlines, retries, counters and a runtime of its own.
//! - `cache`: the blocks of records and the decoded metadata in memory; shared downloads.
//! - `remote`: [`Remote`], the remote part of all partitions: uploads, reads, read-ahead, lookups by time, verification.
//! - [`owner`], [`checkpoint`], [`sweep`]: who owns the bucket, the metadata checkpoints that a restore reads, and garbage
//!   collection.
//! - `ownership`: pure. The rule by which nodes claim a bucket, and restores select its objects.
//! - `schemas`: copies of the Schema Registry's state. `restore_point`: up to which time the uploads are complete.
//! - `diskless`: the shared objects of diskless topics.
//! - `stamps`, `probe`: the renewals of a claim, and the check of a cluster before it gets the bucket.
//! - `copy_marker`: recognizes a backup of a node's directory.
//! - [`mock`]: an S3 server in memory with scripted faults, for tests and chaos runs.
//!
//! # Objects
//!
//! This crate knows objects and bytes, but no heads: callers name the manifest that the quorum has committed. A segment
//! object holds the batches unchanged, then an index of blocks of up to 1 MiB with the aborted transactions, and the
//! epochs and producers at its end (`storage/tiered/src/layout/`). A manifest lists up to 256 objects itself and older ones in
//! pages, which later manifests share. All requests run on the store's own runtime (`store`), so futures may be awaited
//! on any other. Tests, chaos runs and benchmarks inject faults with the S3 server in `storage/tiered/src/mock.rs`.
//!
//! # Invariants
//!
//! - Objects are immutable and no name is used twice, so nothing in the cache is stale. Each manifest, page and footer
//!   section has a format number and its object's name.
//! - An upload verifies each batch, and a download each block and section. A missing or corrupt object fails a read; it
//!   is never skipped.
//! - Every request has a deadline. A missing bucket is a failed request, not a missing object. Before a commit, a store
//!   in a directory must show an older object next to the new ones, because the directory under a lost mount accepts
//!   writes too.
//! - A block is charged to the cache from before its download until the last response drops it (`cache/blocks.rs`).
//!   Readers wait for budget in order and share downloads. Read-ahead pins at most half of the blocks, and does not
//!   start while a reader waits.
//! - A test passes keys and an endpoint on 127.0.0.1 to every client; without keys, the client contacts a cloud's
//!   metadata address.
//! - Every downloaded byte is verified by a checksum before it is used, and no decoder trusts a length.

#![warn(missing_docs)]

mod cache;
pub mod checkpoint;
pub mod copy_marker;
pub mod diskless;
mod error;
pub mod fuzzing;
mod layout;
pub mod mock;
pub mod owner;
pub mod ownership;
pub mod probe;
mod remote;
pub mod restore_point;
pub mod schemas;
pub mod stamps;
mod store;
pub mod store_settings;
pub mod sweep;

pub use cache::CacheStats;
pub use error::{Error, Result};
pub(crate) use layout::envelope::unseal;
pub use layout::envelope::{FORMAT, seal};
pub use layout::manifest::{Manifest, PageRef};
pub use layout::names::{Kind, ObjectId, PartitionId, Purpose, TOPICS_DIR, parse_key, topic_dir};
pub use layout::segment::{EndState, SegmentRef};
pub use layout::writer::NewSegment;
pub use remote::{Records, Remote, View};
pub use store::{Listed, Store, StoreConfig, StoreStats};
