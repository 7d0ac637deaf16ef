//! The settings that limit the state which clients can make a broker keep, and their defaults on a small node.

use super::values::{Given, Origin, Values};
use crate::limits::REQUEST_BUDGET_BYTES;

const NODE_MEMORY: &str = "node.memory.bytes";
const REQUESTS: &str = "queued.max.request.bytes";
const MIB: u64 = 1 << 20;
/// The memory that the table's defaults are meant for. Together they can use about three quarters of it.
const FULL_MEMORY: u64 = 4096 * MIB;
/// The lowest value of `node.memory.bytes`. Smaller budgets would reject ordinary use.
pub const MIN_NODE_MEMORY: u64 = 64 * MIB;

fn node_memory(values: &Values, detected: Option<u64>) -> Option<u64> {
    values.optional_long(NODE_MEMORY).map(i64::unsigned_abs).or(detected)
}

/// The value of [`MemoryLimits::unflushed_bytes`]: half of the share at which Linux begins its own writeback.
pub(super) fn unflushed_bytes(values: &Values, detected: Option<u64>) -> u64 {
    node_memory(values, detected).unwrap_or(FULL_MEMORY).max(MIN_NODE_MEMORY) / 20
}

/// Lowers the budgets that are not set in proportion to the node's memory, and returns a note if it does.
pub(super) fn scale_defaults(values: &mut Values, detected: Option<u64>) -> Option<String> {
    let memory = node_memory(values, detected).filter(|bytes| *bytes < FULL_MEMORY)?;
    // The doctor adds up the same settings (`tools/admin/src/doctor/facts.rs`).
    let floors = [
        ("admin.response.max.bytes", 0),
        ("group.state.max.bytes", 0),
        ("log.cleaner.dedupe.buffer.size", 2 * MIB * values.long("log.cleaner.threads").unsigned_abs()),
        ("log.journal.buffer.bytes", 0),
        ("metadata.max.bytes.per.type", 0),
        ("producer.state.max.bytes", 0),
        (REQUESTS, 0),
        ("remote.log.cache.bytes", 16 * MIB),
        ("remote.log.upload.buffer.bytes", 16 * MIB),
        ("transaction.state.max.bytes", 0),
    ];
    let mut scaled = Vec::new();
    for (name, floor) in floors {
        let full = match values.long(name) {
            ..=0 if name == REQUESTS => REQUEST_BUDGET_BYTES as u64,
            _ if values.given(name).is_some() => continue,
            default => default.unsigned_abs(),
        };
        let value = (full * memory.max(MIN_NODE_MEMORY) / FULL_MEMORY).max(floor).min(full).to_string();
        scaled.push(format!("{name}={value}"));
        values.fixed.insert(name.to_owned(), Given { value, origin: Origin::Derived(NODE_MEMORY) });
    }
    let note = format!("With {} MiB of memory, these defaults apply: {}.", memory / MIB, scaled.join(", "));
    (!scaled.is_empty()).then_some(note)
}

/// The default that [`scale_defaults`] has given to a setting. It is among the static values, but no operator has set it.
pub(super) fn scaled_default<'a>(values: &'a Values, name: &str) -> Option<&'a str> {
    values
        .fixed
        .get(name)
        .filter(|given| given.origin == Origin::Derived(NODE_MEMORY))
        .map(|given| given.value.as_str())
}

/// Limits on client-created state. State that is already stored always loads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemoryLimits {
    /// `group.state.max.bytes`
    pub group_bytes: usize,
    /// `transaction.state.max.bytes`
    pub transaction_bytes: usize,
    /// `transactional.id.eviction.idle.ms`
    pub transactional_id_eviction_idle_ms: i64,
    /// `producer.state.max.bytes`
    pub producer_bytes: usize,
    /// `metadata.max.bytes.per.type`
    pub metadata_bytes_per_type: usize,
    /// `max.partitions.per.broker`
    pub partitions_per_broker: usize,
    /// `admin.response.max.bytes`
    pub response_bytes: usize,
    /// The most bytes that writers may be ahead of the disks.
    pub unflushed_bytes: u64,
}

impl MemoryLimits {
    pub(super) fn from_values(v: &Values) -> MemoryLimits {
        MemoryLimits {
            group_bytes: v.size("group.state.max.bytes"),
            transaction_bytes: v.size("transaction.state.max.bytes"),
            transactional_id_eviction_idle_ms: v.long("transactional.id.eviction.idle.ms"),
            producer_bytes: v.size("producer.state.max.bytes"),
            metadata_bytes_per_type: v.size("metadata.max.bytes.per.type"),
            partitions_per_broker: v.size("max.partitions.per.broker"),
            response_bytes: v.size("admin.response.max.bytes"),
            unflushed_bytes: unflushed_bytes(v, None),
        }
    }
}

#[cfg(test)]
mod tests;
