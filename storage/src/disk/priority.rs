//! The CPU priority of background work.

use rustix::process::{getpid, getpriority_process, setpriority_process};

/// On a busy core, such a thread gets a third of a request worker's time. Less could leave uploads and compaction behind until the
/// disks fill.
const NICENESS: i32 = 5;

/// Lowers the priority of the calling thread for good. Threads that it starts inherit that.
pub fn lower_thread_priority() {
    // On Linux these calls read the main thread and change the caller. Where a sandbox denies them, the work runs at the usual priority.
    let _ = getpriority_process(Some(getpid())).and_then(|usual| setpriority_process(None, usual + NICENESS));
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
