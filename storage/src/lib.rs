//! Partition logs on disk, in Kafka's file layout. All code is synchronous.
//!
//! # Reading order
//!
//! - `config`, `error`: the settings of a log and the limits of a directory; one error enum per operation.
//! - `dir`: [`LogDir`], a log directory: its lock, identity, group flush, checkpoints and clean shutdown. `dir/startup` loads
//!   the logs, `dir/retention_schedule` selects those that retention must check, and `dir/corruption` reports corrupt data.
//! - `log`: [`Log`], the only interface to a partition: append, read, lookup by time, flush, and `log/truncate`.
//! - `segment`: one data file with its indexes and its memory map; also the scan that rebuilds indexes, producer state and
//!   epochs. `index`: the three sparse indexes. `names`: file names.
//! - `discard`: the only way to truncate, restart or remove a log; it sets the records aside first.
//! - `times`: pure. The largest timestamp of a batch, even if its header lacks it.
//! - `sketch`: pure. An estimate of the distinct keys of a segment, stored next to it and merged by `log/keys`.
//! - `producers`, `epochs`, `checkpoint`, `closed`: pure. Sequence windows and transactions; leader epochs; checkpoint files;
//!   the index that replaces them at a startup after a clean shutdown.
//! - `local_start`: pure. The file that separates the local start offset (`log/local`) from the log start offset.
//!   `tiering`, `log/upload`, `log/tiered` and `dir/uploads` are the rest of what tiered storage needs.
//! - `journal`: one sync for small appends to many logs. `log/journaled` and `dir/journal` decide which appends use it.
//! - `recovery`: validates and repairs a partition directory. The only other repair is that of a segment's indexes when they
//!   are read. `walk`: reads batches with `pread`.
//! - `suspects`: the logs that may have lost records, kept across restarts. `dir/strays` takes stray partitions back.
//! - [`inspect`]: parses Jackdaw's and Kafka's files for tools. It changes nothing and opens nothing.
//! - `disk`: the only interface to the file system, with the fail-stop latch, the budgets, delayed deletion and the handling
//!   of a full disk. Tests replace the [`FileSystem`] trait below it to inject failures.
//! - `retention`: pure. Selects the segments to delete. `compaction`: a pure plan, and the rewrite. `log/compaction_pass` runs
//!   them; `swap` and `log/replace` install the new segments.
//!
//! Imports go one way: `disk`, `journal`, `index`, `producers`, `segment`, `discard`, `log`, `recovery`, `dir`. A log reaches its directory
//! through the trait `log::Directory`.
//!
//! # Invariants
//!
//! - An appended batch is never changed. Only its base offset and leader epoch (and, with LogAppendTime, the
//!   max timestamp, its type and the CRC) differ from what the producer sent.
//! - Memory maps are read-only, and bytes that a reader holds change only if their map fails. Truncation shortens a file in place
//!   only above all live slices, once the reads in flight have ended (`segment/readers`); otherwise it creates a new file.
//! - A flush syncs without the append lock. Truncation holds that lock across its syncs.
//! - The recovery point advances only after data, indexes, snapshots and epochs are synced.
//! - Indexes, snapshots and leader epochs can be rebuilt from the `.log` files and `local-start`. A missing index is never
//!   treated as empty.
//! - A read below the local start offset fails. It never skips to the first local record.
//! - Only NotFound means that a file is missing.
//! - A page of a map that cannot be read takes the directory offline, and its map becomes zeros (`disk/map/faults`).
//! - An offline directory still serves reads from this crate, with `pread` and never through its maps.
//!
//! ARCHITECTURE.md has the rules for the journal, corruption, failed writes and full disks; docs/durability.md describes
//! their effects for operators.
//!
//! This crate has no clock (callers pass `now_ms`), no network code and no knowledge of requests. It starts threads only to
//! load the logs of a directory.

#![warn(missing_docs)]

mod checkpoint;
mod closed;
mod compaction;
mod compat;
mod config;
mod dir;
#[doc(hidden)]
pub mod discard;
#[expect(clippy::disallowed_methods, reason = "this module is the one door to the file system")]
mod disk;
mod epochs;
mod error;
mod index;
pub mod inspect;
mod journal;
mod local_start;
mod log;
mod names;
mod producers;
mod recovery;
mod retention;
mod segment;
mod sketch;
mod suspects;
mod swap;
mod tiering;
mod times;
mod walk;

pub use compaction::{CleanerMemory, CompactError, Compacted, CompactionHooks, Dirty, Pace};
#[doc(hidden)]
pub use compat::*;
pub use config::{LogConfig, LogDirOptions, TimestampType};
#[doc(hidden)]
pub use dir::StrayReach;
pub use dir::{
    DAMAGE_REPORT, DamagedRange, FutureLog, Journaled, LoadedLog, LogDir, RecoveryProgress, UNFINISHED_IMPORT,
    cluster_id_of, same_directory,
};
pub use disk::{FileSystem, OpenMode, Operation, ProcessUsage, is_directory, map_budget, send_from_file};
#[doc(hidden)]
pub use disk::{MapFaults, check_records, copy_records, write_records};
pub use epochs::EpochStart;
pub use error::{AppendError, DeleteRecordsError, OpenError, ReadError, StorageError};
pub use index::AbortedTxn;
#[doc(hidden)]
pub use log::PausedLog;
pub use log::{Append, Appended, Dropped, KeyEstimate, Log, Outlook, Retained, Slice, TimestampOffset};
pub use producers::{Origin, ProducerState, Ticket, TxnCheck};
pub use retention::total::{History, Span};
pub use retention::{Hold, Reason};
pub use segment::SENDFILE_MIN;
pub use tiering::{Boundary, LocalSegment, Tiering, Upload};
