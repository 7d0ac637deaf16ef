//! Validates the base offsets of batches. The CRC does not cover the base offset, because the broker assigns it after the
//! producer has computed the CRC. So it is checked against the neighbouring batches and the segment's bounds.

use jackdaw_protocol::records::{Batch, Header};

use super::end::relative;
use super::{End, Headers, Mapped, Segment};
use crate::error::StorageError;
use crate::index::floor_by_offset_in;

/// The prefix of `batches` whose base offsets can be trusted. The CRC does not cover the base offset, and a read verifies it only
/// for its first batch. So the prefix ends before the first batch that is out of order. Its last batch is also left for the next
/// read if it follows an offset gap, because no successor confirms its offset.
#[must_use]
pub fn confirmed_batches(batches: &[Batch]) -> &[Batch] {
    let in_order = |pair: &&[Batch]| pair[0].header().last_offset() < pair[1].header().base_offset();
    let count = batches.len().min(1 + batches.windows(2).take_while(in_order).count());
    match &batches[..count] {
        [.., before, last] if before.header().last_offset() + 1 < last.header().base_offset() => &batches[..count - 1],
        ordered => ordered,
    }
}

impl Segment {
    /// Verifies that no batch holds `offset` because of a real gap, and not because a batch's base offset is corrupt and too low.
    /// A read that starts at that batch's index entry cannot notice this, so the order is checked from the previous entry on.
    #[cold]
    pub(super) fn check_gap(&self, offset: i64, end: End) -> Result<(), StorageError> {
        let headers = &mut Headers::new(0);
        let mut floor = |offset| {
            let target = relative(self.base, offset);
            self.lookup(headers, end, |index| index.floor_by_offset(target), |bytes| floor_by_offset_in(bytes, target))
        };
        let ((_, entry), (mapped, mut position)) = (floor(offset)?, floor(offset - 1)?);
        let mut next = self.base;
        while position <= entry && position < end.size {
            let header = self.header_at(headers, &mapped, position, end)?;
            self.check_order(&header, position, next, end)?;
            next = header.last_offset() + 1;
            position += header.size_in_bytes() as u32;
        }
        Ok(())
    }

    /// Checks that the offsets of the batch at `position` are at least `next`, and below the segment's end offset.
    pub(crate) fn check_order(
        &self,
        header: &Header<'_>,
        position: u32,
        next: i64,
        end: End,
    ) -> Result<(), StorageError> {
        let (first, last) = (header.base_offset(), header.last_offset());
        if first >= next && last >= first && last < end.offset {
            return Ok(());
        }
        let (above, below) = (next - 1, end.offset);
        let reason = format!("offsets {first}..={last} are not between {above} and {below}");
        Err(self.corrupt(u64::from(position), &reason))
    }

    /// Checks that the batch at `position` begins above `last`, the last offset of its predecessor. Otherwise one of the two is
    /// corrupt, and it is unknown which. An unparsable header is left for the read that starts there to report.
    pub(super) fn check_successor(
        &self,
        headers: &mut Headers,
        mapped: &Mapped,
        position: u32,
        last: i64,
        end: End,
    ) -> Result<(), StorageError> {
        match self.header_at(headers, mapped, position, end) {
            Ok(next) if next.base_offset() <= last => {
                let reason = format!("a batch of offset {} follows offset {last}", next.base_offset());
                Err(self.corrupt(u64::from(position), &reason))
            }
            _ => Ok(()),
        }
    }
}
