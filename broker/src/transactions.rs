//! The traffic between transaction coordinators and partition leaders: verification of writes, and markers.

pub(crate) mod marker_sender;
pub(crate) mod verification;
pub(crate) mod write_marker;
