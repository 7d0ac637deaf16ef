//! Released names of items that were renamed. New code uses the current ones.
//!
//! Each `pub(crate)` module here is re-exported, hidden from the documentation, by the module that it is named after.

pub(crate) mod produce {
    pub use crate::produce::PartitionResponse as Outcome;
}

#[allow(missing_docs, reason = "the fields are documented")]
pub(crate) mod extensions {
    use bytes::Bytes;

    use crate::PartitionId;
    use crate::extensions::fields::{self, Packed};

    pub const REGISTRATION_TAG: i32 = fields::EXTRAS.tag;
    pub const OFFLINE_TAG: i32 = fields::OFFLINE.tag;
    pub const END_TAG: i32 = fields::METADATA_END.tag;
    pub const CORDONED_TAG: i32 = fields::CORDONED.tag;
    pub const VERSION_TAG: i32 = fields::OLD_METADATA_VERSION.tag;
    pub const MISSED_TAG: i32 = fields::MISSED.tag;
    pub const SURE_TAG: i32 = fields::METADATA_VERSION.tag;
    pub const FULL_TAG: i32 = fields::FULL.tag;
    pub const CONTROLLER_TAG: i32 = fields::CONTROLLER.tag;
    pub const MIN_ISR_TAG: i32 = fields::MIN_ISR.tag;
    pub const RECORD_TIMES_TAG: i32 = fields::RECORD_TIMES.tag;
    pub const TRANSACTION_VERSION_TAG: i32 = fields::TRANSACTION_VERSION.tag;
    pub const REPLICATED_OFFSET_TAG: i32 = fields::REPLICATED_OFFSET.tag;
    pub const REMOVAL_OFFSET_TAG: i32 = fields::REMOVAL_OFFSET.tag;
    pub const START_OVER_TAG: i32 = fields::START_OVER.tag;
    pub const LOG_FACTS_TAG: i32 = fields::LOG_FACTS.tag;

    pub fn write_partitions(partitions: &[PartitionId]) -> Bytes {
        partitions.to_vec().to_packed()
    }

    pub fn read_partitions(bytes: &Bytes) -> Vec<PartitionId> {
        Vec::unpack(&mut &bytes[..]).unwrap_or_default()
    }

    pub fn write_brokers(brokers: &[i32]) -> Bytes {
        brokers.to_vec().to_packed()
    }

    pub fn read_brokers(bytes: &Bytes) -> Vec<i32> {
        Vec::unpack(&mut &bytes[..]).unwrap_or_default()
    }

    pub fn write_longs(longs: &[i64]) -> Bytes {
        longs.to_vec().to_packed()
    }

    pub fn read_longs(bytes: &Bytes) -> Vec<i64> {
        Vec::unpack(&mut &bytes[..]).unwrap_or_default()
    }
}
