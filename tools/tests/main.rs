//! The commands of `jackdaw`, run as a user runs them. Each module is one subject.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![allow(clippy::disallowed_methods, reason = "tests read the clock, and inspect and corrupt files")]

mod bench;
mod chaos;
mod cli;
mod console;
mod dev;
mod faults;
mod kafka_tools;
mod log;
mod pipe;
mod serve;
mod storage_format;
mod top;
mod version;
mod zookeeper_bridge;
