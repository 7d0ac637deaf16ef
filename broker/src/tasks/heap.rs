//! Returns the heap's free pages to the system, so that a node's memory falls again after a burst.

use std::time::Duration;

use crate::spawn;

/// A busy node faults the pages in again, so this is rare.
const INTERVAL: Duration = Duration::from_secs(10);

/// Runs until its task is dropped.
pub(crate) async fn run() {
    loop {
        tokio::time::sleep(INTERVAL).await;
        // At the normal priority, because requests wait for the allocator's locks. It cannot panic.
        let _ = spawn::blocking(jackdaw_storage::trim_heap).await;
    }
}
