//! The Jackdaw broker: the sockets and tasks that drive the state machines of [`jackdaw_broker_core`].
//!
//! The path of one request: `server` reads a frame; [`api`] finds the row of the API, lets the guard check the body,
//! decodes it and calls the handler; the handler works on a [`partition`], the [`topics`] or a [`coordinator`] through its
//! [`api::Context`] and returns the response; `server` writes the responses of a connection in the order of its requests.
//!
//! Imports go one way: each layer may use those before it, and none after it.
//!
//! 1. [`partition`], [`topics`]: the replicas that this broker hosts, and the metadata; `spawn` starts tasks
//! 2. the parts of a broker: [`net`], [`peer`], [`authentication`], [`authorizer`], [`cleaner`], `clients`, [`cluster`],
//!    [`coordinator`], `loggers`, [`metrics`]
//! 3. [`broker`]: the state that all parts share
//! 4. what works with that state: `control_plane`, [`replication`], `transactions`, `tasks`, `http`;
//!    [`errors`] has the wire codes
//! 5. [`api`]: the request handlers
//! 6. `server`: listeners and connections
//! 7. [`start`]: the order of startup and shutdown
//!
//! Five features have a directory each, with modules in several layers: [`tiering`], `diskless`, `share`, `mirror` and `schemas`.
//!
//! Files are opened through `jackdaw_storage`, and the time comes from [`jackdaw_broker_core::clock`].

pub mod api;
mod authentication;
pub mod authorizer;
mod balancer;
mod broker;
mod budgets;
mod cleaner;
mod clients;
mod cluster;
mod control_plane;
mod coordinator;
mod diskless;
mod errors;
mod http;
pub mod loggers;
mod metrics;
mod mirror;
pub mod net;
pub mod partition;
pub mod peer;
mod replication;
mod schemas;
mod server;
mod share;
mod spawn;
pub mod start;
mod tasks;
#[cfg(test)]
mod testing;
pub mod tiering;
pub mod topics;
mod transactions;

pub use broker::Broker;
pub use metrics::symptoms::count_logged_error;
