//! The coordinators: they connect the pure state machines ([`group`](jackdaw_broker_core::group),
//! [`txn`](jackdaw_broker_core::txn)) to the log and the clock.
//!
//! Reading order: `machine` (the interface of a state machine), `shards` (its partitions, their locks, the timer task),
//! `load` (replays a partition), `batches` (records to batches), `timers` (deadlines); then `groups` with `committed`
//! (committed offsets) and `summaries` (for the metrics), `transactions` and `share/coordinator.rs`;
//! `topic` (creates the internal topics), `limit_warning` (logs rejections at a limit).
//!
//! # Groups and transactions
//!
//! The state of groups and transactions is stored in `__consumer_offsets` and `__transaction_state`, in Kafka's record
//! formats. `broker/core/src/group` and `broker/core/src/txn` are pure state machines, and this module is the one
//! runtime of both. A new leader of one of their partitions replays it; a former leader responds to its waiting clients
//! with an error, so that they find the new one.
//!
//! - **A group has one kind** (`broker/core/src/group/shard/membership.rs`), and its offsets are kept separately, so
//!   they survive a conversion. Consumer, share and Streams groups implement the trait in
//!   `broker/core/src/group/modern.rs`. The shard tracks their stored keys, and derives tombstones and memory use from
//!   them. In a load, the kind with the latest record wins, and the keys of other kinds are tombstoned
//!   (`broker/core/src/group/shard/kinds.rs`).
//! - **A consumer group** (`broker/core/src/group/consumer.rs`) reconciles each member in its own heartbeat. A
//!   partition is assigned only when no other member holds it. Large assignments and regular expressions are computed
//!   outside the lock, in one queue each. Heartbeats are not parked; their intervals adapt instead
//!   (`broker/core/src/group/modern/epochs.rs`), except for librdkafka, which times a heartbeat out after one interval.
//! - **A Streams group** (`broker/core/src/group/streams.rs`) does the same with tasks, and gives no process a task
//!   twice. It derives its tasks from the topology whenever one of the topics changes. The heartbeat's handler creates
//!   missing internal topics in the background, as the member's principal.
//! - **A transaction ends in two steps** (`broker/core/src/txn/transaction.rs`, `transactions/marker_sender.rs`). The
//!   decision becomes a record; once that is durable and replicated, each partition is sent its marker until it has
//!   written it.
//! - **The first write to a partition** is verified by the coordinator, or adds the partition there
//!   (`transactions/verification.rs`). The log issues a *ticket* for the verification. A marker that arrives before the
//!   batch voids the ticket, so no record enters the log after the end of its transaction (`TxnCheck`).
//! - **Offsets in a transaction** (`coordinator/groups/transactional.rs`) are appended before they are applied in
//!   memory, because the log knows which producers are fenced.
//!
//! # Invariants
//!
//! - `broker/core/src/group`, `broker/core/src/txn`, `broker/core/src/fetch`, `broker/core/src/metadata/catalog.rs`,
//!   `broker/core/src/config` except `broker/core/src/config/sources.rs`, and the producer and epoch state of `storage`
//!   are pure: a command and the time go in; records, responses and timers come out. They have no async code, channel,
//!   file, clock or thread. `tests/cargo/tidy` checks this.
//! - A command changes a coordinator's state in memory at once, and returns the records that store the change. Loading
//!   replays those records.
//! - A step of a consumer, share or Streams group checks its records for size and budget before it changes memory,
//!   because a failed append stops every group of the partition. Its records fit into one batch, or each prefix of them
//!   is valid. A heartbeat waits for the group's membership records, not for its offsets.
//! - A coordinator responds to OffsetFetch only while a recent heartbeat or follower fetch confirms that it is still
//!   the leader. Otherwise, as after a long pause, it first checks with the controller
//!   (`control_plane/confirm_leadership.rs`).
//! - An error that a client treats as final, such as a fenced epoch, waits until this broker has confirmed that it is still the
//!   coordinator (`partition/confirmation.rs`).
//! - The response to a request that wrote waits for `min.insync.replicas`. The response to one that only read waits
//!   until the records that it depends on are committed.

pub(crate) mod batches;
mod committed;
pub(crate) mod groups;
pub(crate) mod limit_warning;
pub(crate) mod load;
pub(crate) mod machine;
pub(crate) mod outcome;
pub(crate) mod shards;
pub(crate) mod summaries;
mod timers;
mod topic;
pub(crate) mod transactions;
pub(crate) mod verification_state;

#[cfg(test)]
mod tests;

pub(crate) use committed::{CommittedOffset, CommittedOffsets};
pub(crate) use groups::{Groups, NO_PRINCIPAL, TransactionalError, TransactionalProducer, Verdicts};
pub(crate) use outcome::Outcome;
pub(crate) use topic::coordinators_topic;
pub(crate) use transactions::Transactions;
pub(crate) use transactions::{NotAdded, missing};
