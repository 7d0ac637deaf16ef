//! The coordinators: they connect the pure state machines ([`group`](jackdaw_broker_core::group),
//! [`txn`](jackdaw_broker_core::txn)) to the log and the clock.
//!
//! Reading order: `machine` (the interface of a state machine), `shards` (its partitions, their locks, the timer task),
//! `load` (replays a partition), `batches` (records to batches), `timers` (deadlines); then `groups` with `committed`
//! (committed offsets) and `summaries` (for the metrics), `transactions` and `share_states`; `topic` (creates the internal topics), `placement` (the partition of a group
//! or transactional id), `limit_warning` (logs rejections at a limit).

mod batches;
mod committed;
pub(crate) mod groups;
mod limit_warning;
mod load;
pub(crate) mod machine;
pub(crate) mod outcome;
mod placement;
pub(crate) mod shards;
pub(crate) mod share_calls;
pub(crate) mod share_states;
pub(crate) mod summaries;
mod timers;
mod topic;
pub mod transactions;
pub(crate) mod verification_state;

#[cfg(test)]
mod tests;

pub use committed::{CommittedOffset, CommittedOffsets, FetchedOffsets};
pub use groups::{Groups, TransactionalError, TransactionalProducer, Verdicts};
pub use outcome::Outcome;
pub use placement::partition_for;
pub use topic::{coordinators_topic, offsets_topic};
pub use transactions::{NotAdded, Transactions, missing};
