//! The Kafka protocol server.
//!
//! - `listener`, `startup_listener`: accept connections after and during startup.
//! - `connection`: the task of each connection.
//! - `identity`: records the client of a connection.
//! - `pre_auth`: the limits that apply before authentication.

pub(crate) mod connection;
mod identity;
pub(crate) mod listener;
pub(crate) mod pre_auth;
pub(crate) mod startup_listener;

#[cfg(test)]
mod tests;
