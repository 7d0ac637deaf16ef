//! Share groups: the delivery state of records. Pure. Their membership is in [`group`](crate::group).
//!
//! [`state`] is what the leader of a partition and the share coordinator exchange. The leader runs a [`partition`] for each
//! group, and has a [`session`] for each member.

pub mod coordinator;
pub mod history;
pub mod partition;
pub mod session;
pub mod state;
