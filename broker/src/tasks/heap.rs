//! Returns the heap's free pages to the system, so that a node's memory falls again after a burst.

use std::time::Duration;

use jackdaw_broker_core::limits;

use crate::spawn;

/// A busy node faults the pages in again, so this is rare.
const INTERVAL: Duration = Duration::from_secs(10);

/// Keeps the freed buffers of large requests from exceeding the memory of a small node. With the full budget, the allocator keeps
/// them for reuse, because fresh pages cost more than the bytes that are read into them.
pub(crate) fn limit_freed_buffers(request_budget: usize) {
    if request_budget < limits::REQUEST_BUDGET_BYTES {
        let threshold = (request_budget / 16).max(limits::POOLED_BUFFER_BYTES);
        jackdaw_storage::set_mmap_threshold(threshold as u32);
    }
}

/// Runs until its task is dropped.
pub(crate) async fn run() {
    loop {
        tokio::time::sleep(INTERVAL).await;
        // At the normal priority, because requests wait for the allocator's locks. It cannot panic.
        let _ = spawn::blocking(jackdaw_storage::trim_heap).await;
    }
}
