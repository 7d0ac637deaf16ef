//! What a Fetch needs to remember between requests. Pure: no clock, no socket, no log.

pub mod partitions;
pub mod session;
