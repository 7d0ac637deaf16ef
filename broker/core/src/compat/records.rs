//! The released functions that take a [`Record`]. They convert it to an [`AnyRecord`].

use std::collections::BTreeMap;

use crate::config::MemoryLimits;
use crate::metadata::catalog::{ApplyError, Catalog};
use crate::metadata::image::Image;
use crate::metadata::record::Record;
use crate::metadata::{AnyRecord, codec, growth, machine, record_versions};

impl Catalog {
    /// Applies one committed record.
    pub fn apply(&mut self, record: &Record) -> Result<(), ApplyError> {
        self.apply_any(&record.clone().into())
    }
}

/// The command of a change that was decided on version `base`.
pub fn command(base: u64, records: &[Record]) -> jackdaw_quorum::Command {
    codec::encode(&Image::default(), base, &AnyRecord::list(records))
}

/// The records of a change by the commands that they go in. Only independent changes of many partitions are split.
pub fn by_command(records: &[Record]) -> impl Iterator<Item = &[Record]> {
    records.chunks(machine::records_per_command(&AnyRecord::list(records)))
}

/// Checks that applying `records` to `image` does not grow it above `limits`.
pub fn check_growth(image: &Image, records: &[Record], limits: &MemoryLimits) -> Result<(), growth::OverLimit> {
    growth::check_any(image, &AnyRecord::list(records), limits)
}

/// Checks that the registered brokers and the `voters`, other than node `own`, can read the records.
pub fn check_versions(
    image: &Image,
    records: &[Record],
    own: i32,
    voters: impl FnOnce() -> BTreeMap<i32, Option<u16>>,
) -> Result<(), record_versions::Unread> {
    record_versions::check_any(image, &AnyRecord::list(records), own, voters)
}
