//! Kafka's tools that prepare or start a broker on this machine.
//!
//! `kafka-storage format` only records its arguments, and `serve` adds them to the configuration (`serve/formatted.rs`).

mod server_start;
mod storage;

use jackdaw_kafka_tools::options::Tool;

pub(crate) const TOOLS: &[&Tool] = &[&server_start::TOOL, &storage::TOOL];
