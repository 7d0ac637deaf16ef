//! The Jackdaw broker: sockets, tasks, the clock, and the pure machines they drive.
//!
//! How one request travels: [`net`] reads bytes and cuts frames; [`api`] finds the row of the API, lets the guard walk the
//! body, decodes it and calls the handler (one file per API); the handler works on a [`partition`], the topics or a group
//! coordinator through its [`api::Context`]; the answer goes back by value and [`net`] writes the answers of a connection
//! in the order of its requests.
//!
//! Imports go one way: each of these layers may use those before it, and none after it.
//!
//! 1. [`jackdaw_broker_core`]: settings, metadata, the pure state machines and the controller's decisions
//! 2. [`partition`], [`dirs`], [`topics`]: the logs that this broker has
//! 3. the parts of a broker: [`net`] (but for what serves), [`authentication`], [`authorizer`], [`coordinator`],
//!    [`cleaner`], [`metrics`], and what has no tasks in [`cluster`] and [`verification`]
//! 4. [`broker`]: the state that all parts share
//! 5. what works with it: the rest of [`cluster`], [`replication`], [`verification`], `retention`, `housekeeping` and other tasks;
//!    [`errors`] has the wire codes that they and the requests use
//! 6. [`api`]: the requests
//! 7. [`net::listener`] and its like: who brings requests
//! 8. [`start`]: the order in which all this starts and stops
//!
//! What is not here: files are opened through `jackdaw_storage`, the time comes from [`jackdaw_broker_core::clock`], and
//! only [`net`] names a socket.

pub mod api;
pub mod authentication;
pub mod authorizer;
pub mod broker;
pub mod cleaner;
pub mod cluster;
mod compat;
mod control_plane;
pub mod coordinator;
pub mod errors;
mod http;
pub mod metrics;
pub mod net;
pub mod partition;
pub mod peer;
pub mod replication;
mod server;
pub mod start;
mod tasks;
#[cfg(test)]
mod testing;
pub mod topics;
mod transactions;

pub use broker::Broker;
#[doc(hidden)]
pub use compat::*;
