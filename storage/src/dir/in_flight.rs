//! Whether the file operations of a log directory complete. The caller has the clock, and decides when one hangs.

use super::LogDir;

impl LogDir {
    /// Internal to Jackdaw. Whether every read, write, sync, creation, rename and removal of one file has ended that began before
    /// the last call that returned true. Never blocks. For one caller at a time.
    #[doc(hidden)]
    pub fn poll_operations(&self) -> bool {
        self.shared.disk.operations.poll()
    }

    /// Internal to Jackdaw. [`LogDir::poll_operations`] for those whose size has no limit: syncs of the whole file system,
    /// and removals of a partition's directory.
    #[doc(hidden)]
    pub fn poll_bulk_operations(&self) -> bool {
        self.shared.disk.bulk_operations.poll()
    }
}
