//! Share groups: the delivery state of records. Pure. Their membership is in [`group`](crate::group).
//!
//! [`state`] is what the leader of a partition and the share coordinator exchange.

pub mod coordinator;
pub mod partition;
pub mod session;
pub mod state;
