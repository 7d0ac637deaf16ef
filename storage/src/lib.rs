//! Partition logs on disk, in Kafka's file layout. All code is synchronous.
//!
//! # Reading order
//!
//! - `config`, `error`: the settings of a log and the limits of a directory; one error enum per operation.
//! - `dir`: [`LogDir`], a log directory: its lock, identity, group flush, checkpoints and clean shutdown. `dir/startup` loads
//!   the logs, `dir/retention_schedule` selects those that retention must check, and `dir/corruption` reports corrupt data.
//! - `log`: [`Log`], the only interface to a partition: append, read, lookup by time, flush, and `log/truncate`.
//! - `segment`: one data file with its indexes, its memory map and its tail buffer; also the scan that rebuilds indexes, producer state and
//!   epochs. `index`: the three sparse indexes. `names`: file names.
//! - `discard`: the only way to truncate, restart or remove a log; it sets the records aside first.
//! - `times`: pure. The largest timestamp of a batch, even if its header lacks it.
//! - `sketch`: pure. An estimate of the distinct keys of a segment, stored next to it and merged by `log/keys`.
//! - `producers`, `epochs`, `checkpoint`, `closed`: pure. Sequence windows and transactions; leader epochs; checkpoint files;
//!   the index that replaces them at a startup after a clean shutdown.
//! - `local_start`: pure. The file that separates the local start offset (`log/local`) from the log start offset.
//!   `tiering`, `log/upload`, `log/tiered` and `dir/uploads` are the rest of what tiered storage needs; backups read `log/excerpt`.
//! - `journal`: one sync for small appends to many logs. `log/journaled` and `dir/journal` decide which appends use it.
//! - `recovery`: validates and repairs a partition directory. The only other repair is that of a segment's indexes when they
//!   are read. `walk`: reads batches with `pread`.
//! - `segment_list`: pure. The segments that a log must have; `log/listed` writes it, and `recovery/lost` checks it.
//! - `suspects`: the logs that may have lost records, kept across restarts. `dir/strays` takes stray partitions back.
//!   `write_time` lets the cluster detect a directory that was rolled back, and `dir/lost_logs` distinguishes a lost log from a new one.
//! - [`inspect`]: parses Jackdaw's and Kafka's files for tools. It changes nothing and opens nothing.
//! - `disk`: the only interface to the file system, with the fail-stop latch, the budgets, delayed deletion and the handling
//!   of a full disk. Tests replace the [`FileSystem`] trait below it to inject failures.
//! - `retention`: pure. Selects the segments to delete. `compaction`: a pure plan, and the rewrite. `log/compaction_pass` runs
//!   them; `swap` and `log/replace` install the new segments.
//!
//! Imports go one way: `disk`, `journal`, `index`, `producers`, `segment`, `discard`, `log`, `recovery`, `dir`. A log reaches its directory
//! through the trait `log::Directory`.
//!
//! # How it works
//!
//! - **Rolling** (`storage/src/log/roll.rs`). By size, age, full index or offset span. The next file is created in
//!   advance; the sealed segment's indexes and producer snapshot are written later, or rebuilt at startup. No append
//!   waits for either.
//! - **Journal** (`storage/src/journal.rs`). One sync covers copies of the new bytes of all waiting logs. A log with much to sync
//!   (`journal/policy.rs`) or a truncated one is flushed instead. `broker/src/partition/flusher.rs` has the threads.
//! - **Buffering** (`storage/src/log/buffering.rs`). A small append that a sync will follow stays in memory, where the
//!   journal and reads find it, and needs no descriptor. Every reader of a segment sees file and buffer as one.
//! - **Preallocation** (`storage/src/log/reserve.rs`). In steps of about 30 s of writes, at most 128 MiB. A full disk
//!   frees these blocks, and so does an idle log with more than 1 MiB of them.
//! - **Flush** (`storage/src/log/flush.rs`; of many logs, `dir/flush.rs`). Data, indexes, snapshots, epochs and directory
//!   entries; then the recovery point moves.
//! - **Checkpointer** (`storage/src/checkpointer.rs`). Flushes the changed logs in paced groups, and reuses the journal's files.
//! - **Discarding** (`storage/src/discard.rs`, `broker/src/tasks/discarded.rs`). Link whole segments and copy the tail
//!   into a new directory, sync it, and name it; then the caller gets a permit to change the log. A whole log is
//!   renamed. The task compares each entry with the metadata and the log start offset, and applies the limits.
//! - **Truncation** (`storage/src/log/truncate.rs`). Set the records aside, lower the recovery point, remove later
//!   segments, sync the directory, shorten the file, sync it. The indexes are shortened in memory, and the producer
//!   state is rolled back from the batches around that offset (`producers/rollback.rs`).
//! - **Retention** (`storage/src/retention.rs` (pure), `broker/src/tasks/retention`). A pass checks only logs that have
//!   changed or are due (`dir/retention_schedule.rs`). Where records are due, or soon will be, it looks up committed
//!   offsets, to log the groups that lose records and to apply `retention.hold.groups`. `storage/src/times.rs` finds
//!   the time of batches whose header has none.
//! - **Compaction** (`storage/src/compaction`, `broker/src/cleaner.rs`). Map the last offset of each key of the dirty
//!   part in bounded memory, with a bit for each superseded record; rewrite the segments up to there; swap. Readers of
//!   the old segments finish with them. Each replica rolls an idle segment for `max.compaction.lag.ms` by itself
//!   (`storage/src/log/overdue.rs`).
//! - **Move to another log directory** (`storage/src/dir/future.rs`, `broker/src/topics/moves.rs`). A copy grows until
//!   it takes over. A crash at that moment, or a failed disk that returns, leaves two logs of one name; startup takes
//!   the one with the later leader epoch, or else the larger end offset (`broker/src/topics/verdict/found_logs.rs`).
//! - **Startup after a clean shutdown** (`storage/src/dir/startup.rs`). One file (`storage/src/closed.rs`) has the
//!   state of all logs, so an idle partition needs no descriptor or map. Another lists the complete time indexes
//!   (`dir/known_times.rs`).
//! - **Recovery after a crash** (`storage/src/recovery`). The journal is replayed into the segments, which are synced;
//!   nothing else is synced before requests are served. Everything above the recovery point is read from the disk, not
//!   the page cache, and checked, several logs at once. Lost transaction indexes are rebuilt (`recovery/txns.rs`). A
//!   corrupt log gets a file `quarantined`, and the next startup checks it as after a crash.
//!
//! `docs/durability.md` describes what users see of acknowledgements, the journal, full disks and corruption.
//!
//! # Invariants
//!
//! - Bytes that a reader holds never change or vanish, unless their map fails. Each slice registers its end
//!   (`storage/src/segment/readers.rs`), and truncation shortens a file in place only above all live slices, after the
//!   reads in flight; otherwise it copies the part that stays. Committed records that `sendfile` may have left in a
//!   socket count as held. Uncommitted ones go only to followers, which check each batch's CRC and leader epoch.
//! - Nothing is written through a map, and nothing is read through it that is unpublished or only in the buffer.
//! - A buffer is written before its file is shortened, sealed, renamed or loses its preallocated blocks. An append
//!   is deferred only into blocks that the file system guarantees, so a full disk fails neither that write nor a replay
//!   after a kill.
//! - A page that cannot be read (a disk error, or a truncation by another program) fails its map: the SIGBUS handler
//!   replaces the map with zeros, and the directory goes offline. Other faults end the process. So whatever is read
//!   through a map counts only after a check (`storage/src/disk/map/faults.rs`), code that decodes or stores records
//!   works on a checked copy, and the handler waits for socket writes in flight.
//! - An offline directory rejects fetches once a read has failed. It is never read through its maps, but with `pread`
//!   (`storage/src/segment/unmapped.rs`), as `jackdaw log verify`, recovery, uploads, lookups by time and compaction
//!   read every directory.
//! - Only retention, compaction and DeleteRecords erase records by themselves. Every other truncation, restart or
//!   removal of a log goes through `discard`, with its reason, which keeps the records durably first. A lack of space
//!   never stops it. `tests/cargo/tidy` checks this.
//! - Only `Segment::remove` removes segment files: it renames them to `.deleted` at once, and they are unlinked
//!   `file.delete.delay.ms` later.
//! - New segments replace old ones by renames alone, which startup completes or undoes (`storage/src/swap.rs`).
//! - There is no gap in the offsets above the checkpointed recovery point, because recovery takes such a gap for a lost
//!   tail and truncates. So compaction first moves that point and never touches what is above it, and a moved log is
//!   checkpointed before it takes over.
//! - Synced data is never truncated for being unreadable. Above the recovery point, the first incomplete batch ends the
//!   log. Below it, the log has a hole: reads there fail, reads around it succeed, and the log accepts no more records.
//! - A crash may keep only the first of several changes to a directory, and may bring back the names of deleted files.
//!   So recovery syncs a truncation before the first append, a file is deleted only after a sync, and nothing is
//!   concluded from files below the log start offset.
//! - The journal has no valid entry of a file once another file has its name.
//! - Indexes, producer snapshots and leader epochs can be rebuilt (`docs/reference/files.md`) from the `.log` files and
//!   `local-start`. A missing `.txnindex` means "nothing was aborted" only if the segment has an `.index` and no
//!   `.aborts` file.
//! - Only NotFound means that a file is missing. Any other error of `stat` is returned.
//! - Replay never deletes a journal file with a corrupt frame (`storage/src/journal/scan.rs`).
//! - Startup stores that a log may have lost records (`storage/src/suspects.rs`) before it changes the files that show
//!   it.
//! - A segment leaves the segment list before it is removed or shortened. So a listed segment that is missing was lost:
//!   the log is quarantined, and its start offset, which followers would adopt, does not rise.
//! - Recovery makes a log suspect before it truncates more than an interrupted append (`storage/src/recovery/torn.rs`).
//! - The first failed write or sync takes the log directory offline, and nothing on it is retried, because the kernel
//!   may have dropped the data that it could not write. A full disk is no such failure unless a sync meets it: the
//!   append that did not fit is undone (file, producers, epochs).
//! - A failed directory affects only its own partitions. A missing partition is recreated empty only if every known log
//!   directory is present (`broker/src/topics/verdict/known_dirs.rs`), or if other replicas have everything and none of them
//!   depends on this broker.
//! - An appended batch is never changed. Only its base offset and leader epoch (and, with LogAppendTime, the
//!   max timestamp, its type and the CRC) differ from what the producer sent.
//! - A flush syncs without the append lock. Truncation holds that lock across its syncs.
//! - The recovery point advances only after data, indexes, snapshots and epochs are synced.
//! - A missing index is never treated as empty.
//! - A read below the local start offset fails. It never skips to the first local record.
//! - An offline directory still serves reads from this crate, with `pread` and never through its maps.
//!
//! This crate has no clock (callers pass `now_ms`), no network code and no knowledge of requests. It starts threads only to
//! load or flush many logs.

#![warn(missing_docs)]

mod checkpoint;
mod checkpointer;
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
#[doc(hidden)]
pub use compat::*;
pub use config::{LogConfig, LogDirOptions, TimestampType};
#[doc(hidden)]
pub use dir::has_unfinished_restore;
pub use dir::{
    DAMAGE_REPORT, DamagedRange, FutureLog, Journaled, LoadedLog, LogDir, RecoveryProgress, UNFINISHED_IMPORT,
    cluster_id_of, same_directory,
};
#[doc(hidden)]
pub use dir::{LogOrigin, StrayReach};
pub use disk::{FileSystem, OpenMode, Operation, ProcessUsage, is_directory, map_budget, send_from_file};
#[doc(hidden)]
pub use disk::{MapFaults, check_records, copy_records, write_records};
#[doc(hidden)]
pub use disk::{lower_thread_priority, trim_heap};
pub use epochs::EpochStart;
pub use error::{AppendError, DeleteRecordsError, OpenError, ReadError, StorageError};
pub use index::AbortedTxn;
#[doc(hidden)]
pub use journal::fuzzing;
#[doc(hidden)]
pub use log::excerpt::Excerpt;
pub use log::{Append, Appended, Dropped, KeyEstimate, Log, Outlook, Retained, Slice, TimestampOffset};
#[doc(hidden)]
pub use log::{Buffering, PausedLog};
pub use producers::{Origin, ProducerState, Ticket, TxnCheck};
pub use retention::total::{History, Span};
pub use retention::{Hold, Reason};
#[doc(hidden)]
pub use segment::BufferBudget;
pub use segment::SENDFILE_MIN;
#[doc(hidden)]
pub use segment::order::confirmed_batches;
pub use tiering::{Boundary, LocalSegment, Tiering, Upload};
