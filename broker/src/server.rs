//! The Kafka protocol server.
//!
//! - `listener`, `startup_listener`: accept connections after and during startup.
//! - `connection`, `response_queue`: the task of each connection, and the order of its responses.
//! - `pre_auth`: the limits that apply before authentication.

pub(crate) mod connection;
pub(crate) mod listener;
pub(crate) mod pre_auth;
pub(crate) mod response_queue;
pub(crate) mod startup_listener;
