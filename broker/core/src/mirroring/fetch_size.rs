//! The size of a mirror's Fetch responses. A connection carries one response for each round trip, so a distant source needs large
//! ones. A near source is served as fast with small ones, whose buffers are reused.

use std::time::Duration;

/// The size that every fetcher may use.
pub const MIN_BYTES: usize = 1 << 20;
/// The largest size.
pub const MAX_BYTES: usize = 16 << 20;

/// The size grows if full responses take longer than this.
const NEAR: Duration = Duration::from_millis(25);
/// A response that takes this long is limited by the bandwidth, and not by the round trip.
const SLOW: Duration = Duration::from_secs(2);

/// The next size, after a request for `size` bytes has returned `received` bytes in `elapsed`. A power of two stays one.
#[must_use]
pub fn next(size: usize, received: usize, elapsed: Duration) -> usize {
    let wanted = if received < size / 4 || elapsed < NEAR / 2 || elapsed > 2 * SLOW {
        size / 2
    } else if received >= size / 2 && (NEAR..SLOW).contains(&elapsed) {
        size * 2
    } else {
        size
    };
    wanted.clamp(MIN_BYTES, MAX_BYTES)
}

#[cfg(test)]
mod tests;
