//! Decides the changes of mirrors. Pure: what the source has comes in as [`SourceTopic`]s.
//!
//! - `definition`: a mirror is created, altered and deleted.
//! - `follow`: local topics, partitions, settings and leader epochs follow those of the source.
//! - `states`: an operator pauses, resumes, promotes, fails over or rewinds topics.
//! - `reports`: what partition leaders and the poller observe.
//! - `lineage`: the ids and leader epochs that relate a mirror topic to its source.
//! - `plan`: the records of a decision, and its effect on each topic.

mod definition;
mod error;
mod follow;
mod lineage;
mod plan;
mod reports;
mod states;

pub use definition::{Definition, alter, altered, create, defined, delete};
pub use error::{MirrorError, TopicError};
pub use follow::{SourceTopic, Surroundings, follow};
pub use lineage::{EPOCH_MARGIN, is_epoch_too_close};
pub use plan::{Outcome, Plan, Previous};
pub use reports::{Event, Report, fail, report};
pub use states::{failover, pause, promote, resume, rewind};

#[cfg(test)]
mod tests;
