//! The seeds that randomized tests run.
//!
//! Fixed seeds make a failure repeatable, and fresh ones find new failures. `tests/run soak` draws the first fresh seed for
//! each run and passes it in `JACKDAW_FRESH_SEED`. Without that variable, only the fixed seeds run.

use std::ops::Range;

/// The fixed seeds `0..count`, followed by a fresh range of a tenth of that length, which is printed.
///
/// # Panics
///
/// If `JACKDAW_FRESH_SEED` is not a number below 2<sup>32</sup>.
pub fn seeds(count: u64) -> impl Iterator<Item = u64> + Send {
    let first = std::env::var_os("JACKDAW_FRESH_SEED").map(|value| {
        let number = value.to_str().and_then(|text| text.parse().ok());
        number.unwrap_or_else(|| panic!("JACKDAW_FRESH_SEED is {value:?}; it must be a number below 2^32"))
    });
    let fresh = fresh_range(count, first);
    if !fresh.is_empty() {
        println!("seeds 0..{count}, and fresh seeds {fresh:?}");
    }
    (0..count).chain(fresh)
}

fn fresh_range(count: u64, first: Option<u32>) -> Range<u64> {
    first.map(u64::from).map_or(0..0, |first| first..first + count.div_ceil(10))
}

#[cfg(test)]
mod tests;
