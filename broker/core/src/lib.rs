//! The two lowest layers of the broker: settings, metadata and the pure state machines. `jackdaw-broker` drives them.
//!
//! This crate has no async code, so it compiles quickly and its tests need no runtime. The second layer may import the
//! first, and not the reverse.
//!
//! 1. [`limits`], [`budget`], [`clock`], [`latency`], [`config`], [`metadata`], [`TopicPartition`], and the state
//!    machines [`group`], [`txn`], [`share`], [`fetch`], [`mirroring`], [`quota`], [`retention`] and [`bulk_io`]
//! 2. [`controller`]: the active controller's decisions about the metadata
//!
//! Only [`config`] opens a file, and only [`clock`] reads the time.

pub mod budget;
pub mod bulk_io;
pub mod clock;
pub mod config;
pub mod controller;
pub mod fetch;
pub mod group;
pub mod health;
pub mod latency;
pub mod limits;
pub mod metadata;
pub mod mirroring;
pub mod quota;
pub mod retention;
pub mod share;
mod topic_partition;
pub mod txn;
pub mod version;

pub use topic_partition::TopicPartition;
