//! The requests between transaction coordinators and partition leaders.
//!
//! - `verification`: a leader verifies a transactional write with the coordinator.
//! - `marker_sender`, `write_marker`: the coordinator sends markers, and a leader writes them.
//! - `blocking`: a leader reports a transaction whose marker does not arrive.

pub(crate) mod blocking;
pub(crate) mod marker_sender;
pub(crate) mod verification;
pub(crate) mod write_marker;
