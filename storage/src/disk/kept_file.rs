//! Descriptors that stay open between calls of `sendfile`, within a small share of the process's limit.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use rustix::process::{Resource, getrlimit};

/// Logs get half of the limit, and connections need the rest.
const LIMIT_SHARE: u64 = 128;

static MAX_KEPT: LazyLock<u64> =
    LazyLock::new(|| getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX) / LIMIT_SHARE);
static KEPT: AtomicU64 = AtomicU64::new(0);

pub(crate) struct KeptFile(File);

impl KeptFile {
    /// Returns the file if too many are kept already.
    pub(crate) fn new(file: File) -> Result<KeptFile, File> {
        match KEPT.try_update(Ordering::Relaxed, Ordering::Relaxed, |kept| (kept < *MAX_KEPT).then_some(kept + 1)) {
            Ok(_) => Ok(KeptFile(file)),
            Err(_) => Err(file),
        }
    }

    pub(crate) fn file(&self) -> &File {
        &self.0
    }

    pub(crate) fn read_exact_at(&self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        self.0.read_exact_at(buffer, position)
    }
}

impl Drop for KeptFile {
    fn drop(&mut self) {
        KEPT.fetch_sub(1, Ordering::Relaxed);
    }
}
