//! Pure: what of a log is dirty, where cleaning must stop, and which segments become one. As Kafka decides it.

use super::Dirty;

/// What the plan wants to know of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Facts {
    pub(crate) base: i64,
    pub(crate) size: u32,
    /// Bytes of the offset index and of the time index.
    pub(crate) index_sizes: (u32, u32),
}

/// Where a log stands.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bounds {
    pub(crate) log_start: i64,
    pub(crate) log_end: i64,
    pub(crate) last_stable: i64,
    /// Below it the last cleaning ended; `None` if there was none.
    pub(crate) cleaned: Option<i64>,
}

impl Bounds {
    /// The first dirty offset, and whether what was remembered of it made no sense.
    pub(crate) fn first_dirty(&self) -> (i64, bool) {
        match self.cleaned {
            None => (self.log_start, false),
            Some(cleaned) if (self.log_start..=self.log_end).contains(&cleaned) => (cleaned, false),
            Some(_) => (self.log_start, true),
        }
    }
}

/// What is dirty in a log of these sealed segments, before an active one that begins at `active_base`.
///
/// `lagging`: base of the first dirty segment with a record younger than `min.compaction.lag.ms`.
pub(crate) fn dirty(sealed: &[Facts], active_base: i64, bounds: &Bounds, lagging: Option<i64>) -> Dirty {
    let (first_dirty, was_reset) = bounds.first_dirty();
    let limit = bounds.last_stable.min(active_base).min(lagging.unwrap_or(i64::MAX)).max(first_dirty);
    // Cleaning ends where a segment begins: the one that holds the limit is left alone.
    let uncleanable = if limit >= active_base { sealed.len() } else { holder_of(sealed, limit) };
    let first_uncleanable = sealed.get(uncleanable).map_or(active_base, |s| s.base);
    let dirty_from = if first_dirty >= first_uncleanable { uncleanable } else { holder_of(sealed, first_dirty) };
    let bytes = |segments: &[Facts]| segments.iter().map(|s| u64::from(s.size)).sum();
    Dirty {
        first_dirty_offset: first_dirty,
        first_uncleanable_offset: first_uncleanable,
        // A segment that is dirty in part counts on both sides.
        clean_bytes: bytes(&sealed[..sealed.partition_point(|s| s.base < first_dirty)]),
        cleanable_bytes: bytes(&sealed[dirty_from..uncleanable]),
        overdue_ms: 0,
        was_reset,
    }
}

/// Index of the segment that holds `offset`; the first one if it lies before all.
pub(crate) fn holder_of(sealed: &[Facts], offset: i64) -> usize {
    sealed.partition_point(|s| s.base <= offset).saturating_sub(1)
}

/// Which segments become one: neighbours that together are not larger than a segment may be, in data, in index, and in
/// span of offsets. `next_base` is where the segment after the last one begins.
pub(crate) fn groups(
    segments: &[Facts],
    next_base: i64,
    segment_bytes: u32,
    segment_index_bytes: u32,
) -> Vec<std::ops::Range<usize>> {
    let mut groups: Vec<std::ops::Range<usize>> = Vec::new();
    let (mut size, mut index_size, mut time_size) = (0u64, 0u64, 0u64);
    for (i, segment) in segments.iter().enumerate() {
        let end = segments.get(i + 1).map_or(next_base, |s| s.base);
        let (index, time) = (u64::from(segment.index_sizes.0), u64::from(segment.index_sizes.1));
        let fits = |first: usize| {
            size + u64::from(segment.size) <= u64::from(segment_bytes)
                && index_size + index <= u64::from(segment_index_bytes)
                && time_size + time <= u64::from(segment_index_bytes)
                && (segment.size == 0 || end - 1 - segments[first].base <= i64::from(i32::MAX))
        };
        match groups.last_mut() {
            Some(group) if fits(group.start) => {
                group.end = i + 1;
                size += u64::from(segment.size);
                index_size += index;
                time_size += time;
            }
            _ => {
                groups.push(i..i + 1);
                (size, index_size, time_size) = (u64::from(segment.size), index, time);
            }
        }
    }
    groups
}

#[cfg(test)]
mod tests;
