//! The only unsafe code of the crate: read-only memory maps of segment and index files.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use memmap2::{Advice, Mmap, MmapOptions};

use super::DataFile;
use super::sendfile::Listed;

/// A read-only map. It may be longer than its file: bytes appended later by `pwrite` show up in it, so a segment is
/// mapped once in its life. Only ranges below the published end of the segment may be touched; beyond the end of the
/// file there is nothing but SIGBUS.
#[derive(Clone)]
pub(crate) struct Map(Arc<Inner>);

struct Inner {
    /// Stands before the map, and so goes before it.
    _listed: Listed,
    mmap: Mmap,
}

impl AsRef<[u8]> for Map {
    fn as_ref(&self) -> &[u8] {
        &self.0.mmap
    }
}

impl Map {
    /// Maps `len` bytes from the start of the file.
    pub(crate) fn new(file: &DataFile, len: usize) -> io::Result<Map> {
        #[expect(unsafe_code, reason = "no safe crate maps a file that is still being appended to")]
        // SAFETY: a map is unsound if its bytes change or vanish while they are read. Ours do not: appends go after the
        // published end of a segment, a truncation shortens a file only above all live slices and after the reads in
        // flight (`segment/readers.rs`), unlinked files live on under their maps, and the log directory is locked against
        // other brokers. Bytes above the published end do change, and no slice covers them. One danger remains, which
        // ARCHITECTURE.md documents: an unreadable sector raises SIGBUS.
        let map = unsafe { MmapOptions::new().len(len).map(file.as_file())? };
        let listed = Listed::new(&map, file.as_file(), file.path())?;
        Ok(Map(Arc::new(Inner { _listed: listed, mmap: map })))
    }

    /// The map as one `Bytes`, to be sliced without copying; it keeps the map alive.
    pub(crate) fn to_bytes(&self) -> Bytes {
        Bytes::from_owner(self.clone())
    }

    /// Whether the page of the byte at `position` is in the page cache; `true` if the kernel does not report it.
    ///
    /// Unlike a read with `RWF_NOWAIT`, this starts no readahead, which would bring in exactly the pages that are probed.
    pub(crate) fn is_cached(&self, position: usize) -> bool {
        let page = position - position % page_size();
        let Some(bytes) = self.as_ref().get(page..=page) else { return true };
        let mut state = 0u8;
        #[expect(unsafe_code, reason = "neither rustix nor memmap2 wraps mincore")]
        // SAFETY: the range is one byte at a page boundary of this map, so the kernel writes one byte, to `state`. It does
        // not access the page.
        let result = unsafe { libc::mincore(bytes.as_ptr().cast_mut().cast(), 1, &raw mut state) };
        result != 0 || state & 1 == 1
    }

    /// Reads the pages of a range in, so that touching them will not wait for the disk. Failure is no harm.
    pub(crate) fn populate(&self, position: usize, len: usize) {
        self.populate_by(position, len, |advice, start, len| self.0.mmap.advise_range(advice, start, len));
    }

    /// The same, the kernel being `advise`: before Linux 5.14, it does not know how to populate.
    fn populate_by(&self, position: usize, len: usize, advise: impl Fn(Advice, usize, usize) -> io::Result<()>) {
        let start = position / PAGE * PAGE;
        let len = position + len - start;
        match advise(Advice::PopulateRead, start, len) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                // It reads ahead what it can, and a byte of each page brings the rest.
                let _ = advise(Advice::WillNeed, start, len);
                let pages = self.as_ref()[start..start + len].iter().step_by(PAGE);
                std::hint::black_box(pages.fold(0, |sum: u8, byte| sum ^ byte));
            }
            Err(error) => tracing::debug!(%error, "cannot populate a memory map"),
        }
    }
}

/// At least: a larger page only rounds further down.
const PAGE: usize = 4096;

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;

/// The kernel's page size. rustix's function for it reads the vDSO, and crashes under valgrind, which unmaps that.
fn page_size() -> usize {
    #[expect(unsafe_code, reason = "libc has no safe wrapper")]
    // SAFETY: `sysconf` takes no pointer and has no precondition.
    let size = unsafe { libc::sysconf(libc::_SC_PAGESIZE) };
    usize::try_from(size).unwrap_or(PAGE)
}
