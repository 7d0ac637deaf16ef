//! What the whole-program tests share.
//!
//! - [`broker`]: the built `jackdaw` binary on a free port, with a data directory of its own, to be stopped, killed and started again.
//! - [`commands`]: programs that take some input and end.
//! - [`cluster`]: three or five of them that are one cluster.
//! - [`fake`]: a broker that answers as a test tells it.
//! - [`wire`]: a blocking client that sends and receives frames, valid or not.
//! - [`batch`]: record batches made and read byte by byte, independently of the codec under test.
//! - [`message_set`]: the same for message formats 0 and 1, with their Produce and Fetch versions.
//! - [`kafka`]: a real Apache Kafka, to compare with.
//! - [`Ledger`]: a producer that remembers what was acknowledged, and compares it with what is there later.
//! - [`log_dirs`]: where partitions are, and moving them.
//! - [`ports`]: ports that are reserved for a server.
//! - [`volume`]: a file system of a test's own, which can lose its power.
//! - [`producer`]: a transactional producer, as clients have it.
//! - [`transactions`]: begun by a write and ended by a marker, without a coordinator.
//! - [`requests`]: the few requests that nearly every test begins with.
//! - [`share_consumer`]: the session of a share group's member on one broker.
//! - [`share_group`]: heartbeats and offsets of share groups.
//! - [`shared`]: one broker for all tests that need nothing special.
//!
//! Everything here panics on surprise: it is called by tests only.
#![allow(clippy::unwrap_used, reason = "a test that meets a surprise should stop right there")]
#![allow(clippy::disallowed_methods, reason = "a test measures how long things take and looks at the files")]

pub mod batch;
pub mod broker;
pub mod cluster;
pub mod commands;
pub mod fake;
pub mod fields;
pub mod kafka;
mod ledger;
pub mod log_dirs;
mod medium;
pub mod message_set;
pub mod ports;
pub mod producer;
pub mod registry;
pub mod requests;
pub mod scrape;
pub mod segments;
pub mod share_consumer;
pub mod share_group;
pub mod shared;
pub mod transactions;
pub mod volume;
pub mod wire;

pub use broker::{Broker, Options, PATIENCE};
pub use cluster::{Cluster, ClusterOptions};
pub use kafka_protocol::messages;
pub use ledger::{Ledger, Over};
pub use medium::Medium;
pub use wire::Client;
