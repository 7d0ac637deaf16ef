//! The settings that limit the state which clients can make a broker keep.

use super::values::Values;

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
        }
    }
}
