//! Verifies the batches of one fetch as a follower does. Reads themselves compute no checksums.

use super::Log;
use crate::error::StorageError;
use crate::segment::scan::as_storage;
use crate::segment::{End, Segment};
use crate::walk::{Walker, Want};

impl Log {
    /// The offset of the first corrupt batch among those that a fetch of `max_bytes` at `from` gets in `leader_epoch`. Reports
    /// the corruption as a read does. Blocks.
    ///
    /// # Errors
    /// The segment cannot be read.
    pub fn find_corrupt_batch(
        &self,
        from: i64,
        max_bytes: usize,
        leader_epoch: i32,
    ) -> Result<Option<i64>, StorageError> {
        let segments = self.segments.load_full();
        let segment = segments.iter().find(|segment| segment.end().offset > from && segment.end().size > 0);
        let Some(segment) = segment.filter(|_| from >= self.local_start_offset()) else { return Ok(None) };
        // Use the latest leader epoch as the limit, because it may have risen since the caller read `leader_epoch`.
        let end = segment.end();
        let max_epoch = leader_epoch.max(self.latest_epoch().unwrap_or(-1));
        let mut intact_until = from.max(segment.base());
        match verify(segment, end, max_bytes, max_epoch, &mut intact_until) {
            // A truncation or compaction may have changed the file during the walk.
            Err(_) if segment.is_gone() => Ok(None),
            Err(error @ StorageError::Corrupt { .. }) => {
                if let Some(shared) = self.shared.upgrade() {
                    shared.note_damage(self, intact_until, &error);
                }
                Ok(Some(intact_until))
            }
            result => result.map(|()| None),
        }
    }
}

/// Advances `offset` over the intact batches below `end`.
fn verify(segment: &Segment, end: End, max_bytes: usize, max_epoch: i32, offset: &mut i64) -> Result<(), StorageError> {
    let (file, from) = (segment.open_read()?, *offset);
    // Start one batch early, to check that the leader epoch of the first fetched batch does not decrease.
    let start = segment.walk_start((from - 1).max(segment.base()))?;
    let mut walker = Walker::new(&file, start.into(), end.size.into(), segment.base());
    let (mut bytes, mut previous_epoch) = (0, -1);
    // The base offset of a batch after an offset gap is confirmed only by the next batch, so `offset` stays before the gap until
    // then.
    let mut next = from;
    loop {
        let step = walker.next(|header| if header.last_offset() < from { Want::Header } else { Want::Checked });
        let Some(step) = step.map_err(|error| as_storage(segment, error))? else { break };
        *offset = next;
        // Stop only after reading the first batch past `max_bytes`, because a fetch also depends on that batch.
        if bytes > max_bytes {
            break;
        }
        segment.check_order(&step.header, step.position as u32, segment.base(), end)?;
        let epoch = step.header.leader_epoch();
        if step.header.last_offset() >= from {
            // Check the leader epoch explicitly, because the CRC does not cover it.
            if epoch > max_epoch || (0..previous_epoch).contains(&epoch) {
                return Err(segment.corrupt(step.position, &format!("leader epoch {epoch} of a batch is out of order")));
            }
            bytes += step.bytes.len();
            next = step.header.last_offset() + 1;
            if step.header.base_offset() <= *offset {
                *offset = next;
            }
        }
        previous_epoch = epoch;
    }
    Ok(())
}
