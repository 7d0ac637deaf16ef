//! The coordinators: where pure machines ([`group`](jackdaw_broker_core::group), [`txn`](jackdaw_broker_core::txn)) meet the log and the clock.
//!
//! Reading order: `machine` (what the runtime asks of a machine), `shards` (its partitions, their locks, the timer task),
//! `load` (a machine from its partition), `batches` (records to batches), `timers` (deadlines); then `groups` with
//! `committed` (what groups have consumed) and `transactions`; `topic` (how the internal topics come to be), `placement` (which partition a
//! group or transaction lives in).

mod batches;
mod committed;
pub(crate) mod groups;
mod limit_warning;
mod load;
pub(crate) mod machine;
pub(crate) mod outcome;
mod placement;
pub(crate) mod shards;
mod timers;
mod topic;
pub mod transactions;

#[cfg(test)]
mod tests;

pub use committed::{CommittedOffset, CommittedOffsets, FetchedOffsets};
pub use groups::{Groups, TransactionalError, TransactionalProducer, Verdicts};
pub use outcome::Outcome;
pub use placement::partition_for;
pub use topic::{coordinators_topic, offsets_topic};
pub use transactions::{NotAdded, Transactions, missing};
