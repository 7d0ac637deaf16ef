//! The balancer's tasks. Its decisions and their invariants are in `jackdaw_broker_core::controller::balancer`.
//!
//! - `reports`: each broker sends its disks and its changed partitions to the active controller.
//! - `rounds`: the active controller plans and commits moves between brokers.
//! - `disks`: each broker moves logs between its own disks.

mod disks;
pub(crate) mod reports;
pub(crate) mod rounds;
