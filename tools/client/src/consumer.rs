//! What consumers have in common: subscriptions, start and end offsets, and membership in a classic group.

pub mod assignor;
pub mod member;
pub mod range;
pub mod start;
pub mod subscription;
