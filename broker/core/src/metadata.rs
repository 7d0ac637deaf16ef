//! What the cluster agrees on: topics, brokers, settings, and who may do what. Pure: records in, one immutable image out.
//!
//! Reading order: `record` (the changes that can happen), `image` (what they add up to), `brokers` (what follows for
//! partitions when brokers come and go), `election` (who leads a partition, and who may), `access` (who may do what),
//! `names` (which names a topic may have), `placement` (on which brokers new partitions live), `catalog` (commands in,
//! records or errors out), `machine` (the catalog as the quorum's state machine), `snapshot` (all of it as bytes),
//! `reads` (what earlier releases cannot read), `growth` (limits on what clients can add).

pub mod access;
mod brokers;
pub mod catalog;
pub mod election;
pub mod features;
pub mod growth;
pub mod image;
pub mod machine;
pub mod names;
mod not_changed;
pub mod placement;
pub mod record;
pub mod record_versions;
pub mod snapshot;

pub use not_changed::{NotChanged, NotChangedCause};

#[doc(hidden)]
pub use crate::compat::metadata::*;
