//! This node's exchanges with the active controller, and its work as the active controller.
//!
//! - `join`, `lifecycle`: startup, registration, heartbeats and controlled shutdown.
//! - `call`: requests to the active controller.
//! - `auto_create`, `producer_ids`, `confirm_coordinator`: topic creation, producer id blocks, coordinator
//!   confirmation.
//! - `mirror_reports`: events of mirror partitions. `tiered_heads`: uploads and log start offsets of tiered partitions.
//! - `log_reports`, `log_elections`: both sides of the elections that compare logs.
//! - `members`, `growth`, `features`: on the active controller, broker fencing, growth from one node, and feature levels.

pub(crate) mod auto_create;
pub(crate) mod call;
pub(crate) mod confirm_coordinator;
mod features;
pub(crate) mod growth;
pub(crate) mod join;
pub(crate) mod lifecycle;
pub(crate) mod log_elections;
pub(crate) mod log_reports;
pub(crate) mod members;
pub(crate) mod mirror_reports;
pub(crate) mod producer_ids;
pub(crate) mod tiered_heads;
