//! Mirrors: copies of another cluster's topics, with the same offsets and bytes.
//!
//! The other cluster is the *source*. The leader of a mirror partition is a consumer of the source, and appends like a
//! follower. The metadata holds each mirror and the state of each mirror topic (`broker/core/src/metadata/mirrors.rs`);
//! progress is the log end.
//!
//! - `source`: the client for the source cluster.
//! - `leaders`: gives each partition that this broker leads (`led`) to a `copier`, which fetches and appends, or to `stop`.
//!   Both send `reports` to the controller (`report_request`).
//! - `tasks`: runs each mirror's `poller`, for the topics that `discovery` finds, and its copier of group `offsets`.
//! - `promotion`: checks that nothing is left to copy, and that no client uses the source. `late_writes` watches it afterwards.
//! - `state`, `replica` (layer 1): the mode of each partition, and its leader's operations on the log.
//! - `forwarding`: sends the writes of local producers to the source, along the copier's `routes`.
//! - `status`, `holds` (layer 2): what this node reports for each mirror, and the groups that may not start here.
//!
//! # Copying records
//!
//! `mirror/leaders.rs` gives the partitions that this broker leads to one task for each mirror (`mirror/copier.rs`).
//! That task has a fetcher, with a connection and a fetch session, for each broker of the source, times
//! `num.replica.fetchers`. A fetcher is a pipeline:
//!
//! 1. It reads the batch headers of a response, and sends the next request at once. Responses grow from 1 to 16 MiB
//!    while the round trip limits the rate.
//! 2. A blocking thread checks the batches (`broker/core/src/mirroring/batches.rs`, pure) and appends them
//!    (`mirror/replica.rs`).
//! 3. Sync and replication follow as for acks=all. With 32 MiB unacknowledged the fetcher waits; a partition that stays
//!    so leaves the session.
//!
//! # Invariants
//!
//! - Batches are stored unchanged. The exception is a batch without a leader epoch, which gets that of the batch before
//!   it.
//! - No open transaction continues past a gap unless the source still has one of its batches, or aborts it next. Otherwise
//!   the leader puts an abort marker into the gap (`broker/core/src/mirroring/markers.rs`).
//! - A transaction that is open across a gap, or in an adopted log, is compared with the source before the first append of a
//!   leadership, and after a partial one (`mirror/copier/transactions.rs`).
//! - A log passes a gap or expired offsets only after the metadata has them, in `lost_offsets` (`mirror/copier/announce.rs`).
//! - A gap at either end of a response is appended only after further fetches have confirmed it.
//! - An append names the offset that it was fetched from and its leader epoch, and is rejected if either has changed.
//! - Nothing from a response that identifies topics by name is used before Metadata has confirmed their ids.
//! - A mirror is the only leader that truncates its log: for a rewind, and when the source's log starts beyond its end.
//!   A lower high watermark never truncates.
//! - A rewind truncates no lower than the stored `diverged_at`, which the operator has seen. Otherwise the topic fails again.
//! - A log that a failback has adopted changes only by a rewind until it has matched the source's by leader epoch.
//! - Routes are refreshed every five seconds, and their leader epochs never fall within one leadership.
//! - A gap is appended only within `delete.retention.ms` of the time when the log was last caught up or empty. Unless
//!   the leader has watched that setting since then, it first compares the logs (`broker/core/src/mirroring/gaps.rs`).
//! - A rewind does not truncate records that the leader has compacted, which may have replaced older values: it copies
//!   the topic again.
//! - Nor does it truncate tiered records, or the markers of their transactions (`mirror/copier/tiers.rs`). No upload is committed
//!   while a rewind is possible, and a new leader takes the markers that it lacks from the source.
//! - An empty log has no leader epoch, so a follower with one rejoins the ISR of a mirrored topic only from the
//!   leader's log start offset.
//! - The log start offset follows the source's, and retention is off until the stop.
//! - A mirror accepts no local write, and acknowledges a local transaction marker without appending it.
//! - Before the stop, no response lets a consumer conclude that the partition ends here, and ListOffsets returns no
//!   local leader epoch.
//! - The stop appends a control batch that clears the state of the source's producers, also on followers and in recovery
//!   (`storage/src/producers/reset.rs`).

mod copier;
pub(crate) mod discovery;
pub(crate) mod forwarding;
pub(crate) mod holds;
mod late_writes;
pub(crate) mod leaders;
mod led;
pub(crate) mod offsets;
mod poller;
pub(crate) mod promotion;
pub(crate) mod replica;
pub(crate) mod report_request;
mod reports;
pub(crate) mod routes;
pub(crate) mod source;
pub(crate) mod state;
pub(crate) mod status;
mod stop;
pub(crate) mod tasks;
