//! Detects hung file operations in a log directory. This module has no clock: the caller polls, and applies its own timeout.

use super::LogDir;

impl LogDir {
    /// Whether all single-file operations (read, write, sync, create, rename, remove) that began before the last call that
    /// returned true have completed. Never blocks. Must not be called concurrently.
    pub fn poll_operations(&self) -> bool {
        self.shared.disk.operations.poll()
    }

    /// Like [`LogDir::poll_operations`], for operations of unbounded size: syncs of the whole file system, and removals of a
    /// partition's directory.
    pub fn poll_bulk_operations(&self) -> bool {
        self.shared.disk.bulk_operations.poll()
    }
}
