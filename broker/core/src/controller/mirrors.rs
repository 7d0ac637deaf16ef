//! Decides the changes of mirrors. Pure: what the source has comes in as [`SourceTopic`]s.
//!
//! - `definition`: a mirror is created, altered and deleted.
//! - `follow`: local topics, partitions, settings and leader epochs follow those of the source.
//! - `states`: an operator pauses, resumes, promotes, fails over or rewinds topics.
//! - `reports`: what partition leaders and the poller observe.
//! - `lineage`: the ids and leader epochs that relate a mirror topic to its source.
//! - `plan`: the records of a decision, and its effect on each topic.
//!
//! # States
//!
//! The active controller calls these functions for AlterMirror requests, for polls of the source, and for the reports
//! of partition leaders. `broker/src/topics/mirrors.rs` commits their plans.
//!
//! | state | entered by | the leaders |
//! |---|---|---|
//! | `mirroring` | creation, failback, `resume`, the end of a rewind | fetch |
//! | `paused`, `failed` | `pause`; a problem that needs an operator | wait; before a rewind, find where the logs diverge, and report |
//! | `rewinding` | `rewind` | truncate what the source lacks, and report |
//! | `stopping` | `promote`, `failover` | abort open transactions, append the reset batch, and report |
//! | `stopped` | the last of those reports | accept writes |
//!
//! # Invariants
//!
//! - Every change of state raises the topic's leader epochs, so logs reject late appends and the controller ignores
//!   late reports.
//! - The local leader epoch stays tens of thousands above the source's (`controller/mirrors/lineage.rs`), and batches
//!   keep the source's. So the two clusters never write in the same epoch, and the usual search by epoch finds where
//!   their logs diverge.
//! - A mirror topic has a new id, which shares its first ten bytes with the source's. Failback adopts only topics with
//!   such ids.
//! - Only `rewind` discards diverged records. A topic that must be copied again is recreated, so no replica keeps its
//!   old log.
//! - The first mirror moves the producer ids to a random base above 2^44, and brokers drop their blocks.
//! - The source is never contacted under the command lock, and `pause`, `failover` and `delete` do not need it.
//! - Stored credentials go only to the bootstrap servers that they were sent with, and to the brokers that those name.

mod definition;
mod error;
mod follow;
mod lineage;
mod min_isr;
mod plan;
mod reports;
mod states;
mod tiering;

pub use definition::set_source_brokers;
pub use definition::{Definition, alter, altered, create, defined, delete};
pub use error::{MirrorError, TopicError};
pub use follow::{SourceTopic, Surroundings, follow};
pub use lineage::{EPOCH_MARGIN, is_epoch_too_close};
pub use min_isr::{MIN_ISR, min_isr_warning};
pub use plan::{Outcome, Plan, Previous};
pub use reports::{Event, Report, fail, report};
pub use states::check_compared;
pub use states::{failover, pause, promote, resume, rewind};
pub use tiering::tier_new_topics;

#[cfg(test)]
mod tests;
