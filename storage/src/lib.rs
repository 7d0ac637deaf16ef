//! Partition logs on disk, in Kafka's file layout. All code is synchronous.
//!
//! # Reading order
//!
//! Each module's header has its own rules. Paths that begin with `broker/` are in the broker's crate.
//!
//! | subject | modules |
//! |---|---|
//! | settings and errors | `config`, `error` |
//! | a log directory | [`LogDir`] in `dir`; `checkpoint` (file formats), `checkpointer` (background flushes) |
//! | a partition | [`Log`] in `log`: `log/append`, `log/read`, `log/roll`, `log/reserve`, `log/flush`, `log/truncate` |
//! | a segment | `segment`, `index`, `names`, `walk`, `times`, `sketch` |
//! | producer state and leader epochs | `producers`, `epochs` |
//! | one sync for many logs | `journal`, `log/journaled`, `log/buffering`, `broker/src/partition/flusher.rs` |
//! | bulk IO and back-pressure | `heavy`, `disk/pacing`, `disk/writeback`, `checkpointer/backlog`, `broker/core/src/bulk_io.rs` |
//! | startup and recovery | `dir/startup`, `closed`, `dir/known_times`, `recovery`, `dir/corruption` |
//! | lost data | `segment_list`, `suspects`, `dir/lost_logs`, `dir/strays`, `write_time` |
//! | retention | `retention`, `dir/retention_schedule`, `broker/src/tasks/retention` |
//! | compaction | `compaction`, `log/compaction_pass`, `log/replace`, `swap`, `log/overdue`, `broker/src/cleaner.rs` |
//! | discarded records | `discard`, `broker/src/tasks/discarded.rs` |
//! | moves between log directories | `dir/future`, `broker/src/topics/moves.rs` |
//! | tiering, backups | `local_start`, `log/local`, `tiering`, `log/upload`, `log/tiered`, `dir/uploads`, `log/excerpt` |
//! | the file system | `disk`, `disk/background` (the space of background work), and [`FileSystem`] to inject failures |
//! | tools | [`inspect`] |
//!
//! In this crate, a *checkpoint* is one write of a directory's offset checkpoint files, which have the recovery point, the high
//! watermark and the log start offset of each log. The *checkpointer* is the background task that flushes logs; it writes a
//! checkpoint only now and then. The *metadata checkpoints* in a bucket are unrelated (`jackdaw_tiered::checkpoint`).
//!
//! Imports go one way: `disk`, `journal`, `index`, `producers`, `segment`, `discard`, `log`, `recovery`, `dir`. A log reaches its
//! directory through the trait `log::Directory`.
//!
//! `docs/durability.md` describes what users see of acknowledgements, the journal, full disks and corruption.
//!
//! # Invariants across modules
//!
//! - Only retention, compaction and DeleteRecords erase records by themselves. Every other truncation, restart or
//!   removal of a log goes through `discard`, with its reason, which keeps the records durably first. A lack of space
//!   never stops it. `tests/cargo/tidy` checks this.
//! - There is no gap in the offsets above the checkpointed recovery point, because recovery takes such a gap for a lost
//!   tail and truncates. So compaction first moves that point and never touches what is above it, and a moved log is
//!   checkpointed before it takes over.
//! - A crash may keep only the first of several changes to a directory, and may bring back the names of deleted files.
//!   So recovery syncs a truncation before the first append, a file is deleted only after a sync, and nothing is
//!   concluded from files below the log start offset.
//! - After a crash, startup replays the journal into the segments and syncs them. Nothing else is synced before
//!   requests are served.
//! - A crash during a move, or a failed disk that returns, leaves two logs of one name. Startup takes the one with the later
//!   leader epoch, or else the larger end offset (`broker/src/topics/verdict/found_logs.rs`).
//! - Indexes, producer snapshots and leader epochs can be rebuilt (`docs/reference/files.md`) from the `.log` files and
//!   `local-start`. A missing index is never treated as empty. A missing `.txnindex` means "nothing was aborted" only if the
//!   segment has an `.index` and no `.aborts` file.
//! - An offline directory still serves reads from this crate, but the broker rejects fetches once a read has failed. It is
//!   never read through its maps, but with `pread` (`segment/unmapped.rs`), as `jackdaw log verify`, recovery, uploads,
//!   lookups by time and compaction read every directory.
//! - A failed directory affects only its own partitions. A missing partition is recreated empty only if every known log
//!   directory is present (`broker/src/topics/verdict/known_dirs.rs`), or if other replicas have everything and none of them
//!   depends on this broker.
//!
//! This crate has no clock (callers pass `now_ms`), no network code and no knowledge of requests. It starts threads only to
//! load or flush many logs.

#![warn(missing_docs)]

mod checkpoint;
mod checkpointer;
mod closed;
mod compaction;
mod config;
mod dir;
pub mod discard;
#[expect(clippy::disallowed_methods, reason = "this module is the only interface to the file system")]
mod disk;
mod epochs;
mod error;
mod heavy;
mod index;
pub mod inspect;
mod journal;
mod local_start;
mod log;
mod log_start;
mod names;
mod producers;
mod recovery;
mod retention;
mod segment;
mod segment_list;
mod sketch;
mod suspects;
mod swap;
mod synced_logs;
mod tiering;
mod times;
mod walk;
mod write_time;

pub use compaction::{CleanerMemory, CompactError, Compacted, CompactionHooks, Dirty, Pace};
pub use config::{LogConfig, LogDirOptions, TimestampType};
pub use dir::has_unfinished_restore;
pub use dir::{
    DAMAGE_REPORT, DamagedRange, FutureLog, Journaled, LoadedLog, LogDir, RecoveryProgress, UNFINISHED_IMPORT,
    cluster_id_of, same_directory,
};
pub use dir::{LogOrigin, StrayReach, WrittenGroup};
pub use disk::{FileSystem, OpenMode, Operation, ProcessUsage, is_directory, map_budget, send_from_file};
pub use disk::{MapFaults, check_records, copy_records, write_records};
pub use disk::{Pacer, Permit, Work};
pub use disk::{is_locked, lower_thread_priority, set_mmap_threshold, trim_heap};
pub use epochs::EpochStart;
pub use error::{AppendError, DeleteRecordsError, OpenError, ReadError, StorageError};
pub use heavy::{HEAVY_BYTES, heavy_topics};
pub use index::AbortedTxn;
pub use journal::fuzzing;
pub use log::excerpt::Excerpt;
pub use log::{Append, Appended, Dropped, KeyEstimate, Log, Outlook, Retained, Slice, TimestampOffset};
pub use log::{AppendOptions, Arrival, Buffering, Gate, PausedLog, Preview};
pub use producers::{Origin, ProducerState, Ticket, TxnCheck};
pub use retention::total::{History, Span};
pub use retention::{Hold, Reason};
pub use segment::BufferBudget;
pub use segment::SENDFILE_MIN;
pub use segment::order::confirmed_batches;
pub use tiering::{Boundary, LocalSegment, Tiering, Upload};
