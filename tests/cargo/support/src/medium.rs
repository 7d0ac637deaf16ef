//! Where a test keeps its files.

use std::path::Path;

use tempfile::TempDir;

/// The file system of a temporary directory.
#[derive(Debug, Clone, Copy, Default)]
pub enum Medium {
    /// The host's disk, which may be nearly full.
    #[default]
    Disk,
    /// Shared memory, if the host has it. It suits a test that needs a file system under 80 % full.
    Memory,
}

impl Medium {
    /// A new directory, which is removed when it is dropped.
    pub fn temp_dir(self) -> TempDir {
        let memory = Path::new("/dev/shm");
        match self {
            Medium::Memory if memory.is_dir() => TempDir::new_in(memory).unwrap(),
            _ => TempDir::new().unwrap(),
        }
    }
}
