//! Released paths of items that have moved. New code imports them from where they are defined.

pub use jackdaw_broker_core::{clock, config, controller, fetch, group, limits, metadata, quota, txn};
