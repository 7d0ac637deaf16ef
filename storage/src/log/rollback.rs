//! Reads the batches around a truncation point, so that the producer state is rolled back without a replay of the segment.

use std::sync::Arc;

use crate::error::StorageError;
use crate::producers::{Producers, Rollback, Traces};
use crate::segment::Segment;
use crate::segment::scan::{Replay, as_storage};
use crate::walk::{Step, Walker, Want};

/// The number of offsets in the first window that is scanned before the truncation point, and the growth factor of later windows.
const WINDOW: i64 = 8;

/// The producer state at `offset`, which is at `position` in `segment`. `later` are the segments after it, and `current` is the
/// state at the log end. `None` if the batches of `segment` are not enough to determine the state.
pub(super) fn producers_at(
    current: &Producers,
    segment: &Segment,
    later: &[Arc<Segment>],
    (offset, position): (i64, u32),
) -> Result<Option<Producers>, StorageError> {
    let mut removed = Traces::default();
    walk(segment, position, segment.end().size, |step| removed.add(&step.header))?;
    for segment in later {
        walk(segment, 0, segment.end().size, |step| removed.add(&step.header))?;
    }
    if removed.may_have_reset() {
        return Ok(None);
    }
    let mut rollback = Rollback::new(current.clone(), offset, removed);
    let (mut offsets, mut scanned_from) = (WINDOW, position);
    while !rollback.is_complete() && scanned_from > 0 {
        let first = offset.saturating_sub(offsets);
        let start = if first <= segment.base() { 0 } else { segment.walk_start(first)? };
        offsets = offsets.saturating_mul(WINDOW);
        if start >= scanned_from {
            continue;
        }
        let (mut window, mut replay) = (Traces::default(), Replay::default());
        walk(segment, start, position, |step| {
            window.add(&step.header);
            replay.apply(step);
        })?;
        rollback.apply_window(&window, replay.producers);
        scanned_from = start;
    }
    Ok(rollback.finish())
}

/// Visits the batches between two file positions. Reads control batches completely, and only the header of other batches.
fn walk(segment: &Segment, from: u32, to: u32, mut visit: impl FnMut(&Step<'_>)) -> Result<(), StorageError> {
    let file = segment.open_read()?;
    let mut walker = Walker::new(&file, u64::from(from), u64::from(to), segment.base());
    loop {
        let step = walker.next(|header| if header.is_control() { Want::Whole } else { Want::Header });
        let Some(step) = step.map_err(|error| as_storage(segment, error))? else { return Ok(()) };
        segment.check_order(&step.header, step.position as u32, segment.base(), segment.end())?;
        visit(&step);
    }
}
