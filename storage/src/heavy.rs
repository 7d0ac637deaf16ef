//! The one meaning of *heavy*. The header of `broker/core/src/bulk_io.rs` describes what follows from it.

use std::collections::HashMap;
use std::hash::Hash;

/// A topic is heavy if more than this many of its bytes wait at once, for a sync or in a response, in however many partitions.
pub const HEAVY_BYTES: u64 = 128 << 10;

/// The heavy topics and their bytes. `waiting` has the topic and the bytes of each partition.
pub fn heavy_topics<T: Eq + Hash>(waiting: impl Iterator<Item = (T, u64)> + Clone) -> HashMap<T, u64> {
    let mut totals = HashMap::new();
    if waiting.clone().map(|(_, bytes)| bytes).sum::<u64>() > HEAVY_BYTES {
        waiting.for_each(|(topic, bytes)| *totals.entry(topic).or_default() += bytes);
        totals.retain(|_, bytes| *bytes > HEAVY_BYTES);
    }
    totals
}
