//! What an operation allocates does not grow with the state that it leaves alone, and budgets are charged what is allocated.
//!
//! The allocator counts for each thread, so a test measures only work on its own thread.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod charges;
mod large_batches;
mod log_budgets;
mod metadata_changes;
mod metadata_responses;

/// The number of allocations of some work, and their bytes.
#[derive(Clone, Copy, Debug)]
struct Cost {
    count: u64,
    bytes: u64,
}

impl Cost {
    fn of(work: impl FnOnce()) -> Cost {
        let measured = allocation_counter::measure(work);
        Cost { count: measured.count_total, bytes: measured.bytes_total }
    }
}
