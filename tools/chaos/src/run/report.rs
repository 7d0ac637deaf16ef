//! The result of a run.
//!
//! `replicas` compares the replicas' logs, `bucket` checks the object store, `restores` restores copies of it,
//! `timeline` and `plot` show availability, `incidents` finds discarded committed records, `loss` marks data loss,
//! and `verdict` combines them.

pub(super) mod bucket;
pub(super) mod incidents;
pub(super) mod loss;
pub(super) mod plot;
pub(super) mod replicas;
pub(super) mod restores;
pub(super) mod timeline;
pub(super) mod verdict;
