//! The Kafka protocol server.
//!
//! - `listener`, `startup_listener`: accept connections after and during startup.
//! - `connection`: the task of each connection.
//! - `large_requests`: keeps their work off the request workers.
//! - `identity`: records the client of a connection.
//! - `pre_auth`: the limits that apply before authentication.

pub(crate) mod connection;
mod identity;
pub(crate) mod large_requests;
pub(crate) mod listener;
pub(crate) mod pre_auth;
pub(crate) mod startup_listener;

#[cfg(test)]
mod tests;
