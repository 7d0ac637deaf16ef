//! Maps groups and transactional ids to the partitions of their coordinators' topics, as Kafka does.

use std::collections::BTreeMap;

/// The partition of `__consumer_offsets` or `__transaction_state` that stores a key, by Java's hash of that key.
pub fn partition_for(key: &str, partitions: usize) -> usize {
    let hash = key.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    // Java's absolute value of its smallest integer is negative; Kafka takes 0 there.
    hash.checked_abs().unwrap_or(0) as usize % partitions.max(1)
}

/// One key for each of `partitions`, in order. A request for such a key shows whether a broker serves that partition.
pub fn probe_keys(partitions: usize) -> Vec<String> {
    let mut keys = BTreeMap::new();
    let mut number = 0_u64;
    while keys.len() < partitions {
        // Java's hash reads a string as a number in base 31, so consecutive numbers have consecutive hashes.
        let digits = (0..7).rev().map(|place| char::from(b'A' + (number / 31_u64.pow(place) % 31) as u8));
        let key: String = "jackdaw-probe-".chars().chain(digits).collect();
        keys.entry(partition_for(&key, partitions)).or_insert(key);
        number += 1;
    }
    keys.into_values().collect()
}

#[cfg(test)]
mod tests;
