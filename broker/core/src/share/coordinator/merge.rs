//! Merges overlapping state batches.

use std::collections::BTreeMap;

use crate::share::state::StateBatch;

/// Returns ascending, disjoint batches at or above `start_offset`, in which neighbors of equal state are joined. Where batches
/// overlap, the higher delivery count wins, and then the higher state. So their order does not matter.
pub(in crate::share) fn merge<'a>(batches: impl Iterator<Item = &'a StateBatch>, start_offset: i64) -> Vec<StateBatch> {
    let mut borders = Vec::new();
    for batch in batches {
        let (from, until) = (batch.first_offset.max(start_offset), batch.last_offset.saturating_add(1));
        if from < until {
            let rank = (batch.delivery_count, batch.state);
            borders.extend([(from, rank, 1), (until, rank, -1)]);
        }
    }
    borders.sort_unstable_by_key(|(offset, ..)| *offset);
    // How many batches of each rank cover the offsets from `first_offset` to the next border.
    let mut covering = BTreeMap::new();
    let (mut merged, mut first_offset) = (Vec::<StateBatch>::new(), i64::MIN);
    for (offset, rank, change) in borders {
        if offset > first_offset
            && let Some(&(delivery_count, state)) = covering.keys().next_back()
        {
            let last_offset = offset - 1;
            let continues = |last: &&mut StateBatch| {
                last.last_offset + 1 == first_offset && (last.delivery_count, last.state) == (delivery_count, state)
            };
            match merged.last_mut().filter(continues) {
                Some(last) => last.last_offset = last_offset,
                None => merged.push(StateBatch { first_offset, last_offset, state, delivery_count }),
            }
        }
        first_offset = offset;
        let count = covering.entry(rank).or_insert(0_i64);
        *count += change;
        if *count == 0 {
            covering.remove(&rank);
        }
    }
    merged
}
