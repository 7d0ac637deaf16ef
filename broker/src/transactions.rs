//! The requests between transaction coordinators and partition leaders.
//!
//! - `verification`: a leader verifies a transactional write with the coordinator.
//! - `marker_sender`, `write_marker`: the coordinator sends markers, and a leader writes them.

pub(crate) mod marker_sender;
pub(crate) mod verification;
pub(crate) mod write_marker;
