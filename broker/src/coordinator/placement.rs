//! Pure: which partition of `__consumer_offsets` a group lives in.

/// The partition of `__consumer_offsets` that a group lives in: Java's hash of the name, because tools compute it too.
pub fn partition_for(group: &str, partitions: usize) -> usize {
    let hash = group.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    // Java's absolute value of its smallest integer is negative; Kafka takes 0 there.
    hash.checked_abs().unwrap_or(0) as usize % partitions.max(1)
}

#[cfg(test)]
mod tests;
