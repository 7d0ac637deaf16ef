//! The only unsafe code of the crate: read-only memory maps of segment and index files, and the SIGBUS handler that keeps an
//! unreadable page from ending the process. `faults` has the rules for readers. [`trim_heap`] and [`set_mmap_threshold`] unmap
//! the free pages of the heap, and [`write_back`] writes the dirty ones of a file.

pub(super) mod faults;
pub(super) mod list;

use std::ffi::{c_int, c_void};
use std::io;
use std::ops::Range;
use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use memmap2::{Advice, Mmap, MmapOptions};

use super::kept_file::KeptFile;
use super::{DataFile, Disk};
use list::Listed;

/// A read-only map. It may be longer than its file: bytes appended later by `pwrite` appear in it, so appends need no new map.
/// Only ranges below the published end of the segment may be read: a page beyond the end of the file fails the map, as an
/// unreadable one does.
#[derive(Clone)]
pub(crate) struct Map(Arc<Inner>);

struct Inner {
    /// Declared before the map, so that it is dropped first.
    listed: Listed,
    mmap: Mmap,
}

/// Returns the free pages of the heap to the system. By itself, glibc's allocator keeps all that precede a live allocation. Locks
/// one arena at a time. Does nothing with other C libraries.
pub fn trim_heap() {
    #[cfg(target_env = "gnu")]
    #[expect(unsafe_code, reason = "rustix does not wrap the allocator")]
    // SAFETY: the function has no precondition, takes the allocator's locks, and touches only free memory.
    let _ = unsafe { libc::malloc_trim(0) };
}

/// Gives each allocation of `bytes` or more a map of its own, which is unmapped when it is freed. By itself, glibc's allocator
/// raises that threshold up to 32 MiB, and then keeps such buffers in each arena. Does nothing with other C libraries.
pub fn set_mmap_threshold(bytes: u32) {
    // As when glibc raises it, an arena keeps twice as much free memory. Otherwise it would shrink after most requests.
    #[cfg(target_env = "gnu")]
    for (parameter, value) in [(libc::M_MMAP_THRESHOLD, bytes), (libc::M_TRIM_THRESHOLD, bytes.saturating_mul(2))] {
        #[expect(unsafe_code, reason = "rustix does not wrap the allocator")]
        // SAFETY: the function takes no pointer, and affects only where later allocations are placed.
        let _ = unsafe { libc::mallopt(parameter, c_int::try_from(value).unwrap_or(c_int::MAX)) };
    }
}

/// Starts to write the dirty pages in a range of a file. With `waits`, returns when they are written, or with the file's first
/// writeback error that this descriptor has not reported yet.
pub(super) fn write_back(file: &impl std::os::fd::AsRawFd, range: Range<u64>, waits: bool) -> io::Result<()> {
    let wait = if waits { libc::SYNC_FILE_RANGE_WAIT_BEFORE | libc::SYNC_FILE_RANGE_WAIT_AFTER } else { 0 };
    let (start, len) = (range.start.cast_signed(), (range.end - range.start).cast_signed());
    #[expect(unsafe_code, reason = "rustix does not wrap sync_file_range")]
    // SAFETY: the call takes no pointer, and changes no content.
    let result = unsafe { libc::sync_file_range(file.as_raw_fd(), start, len, libc::SYNC_FILE_RANGE_WRITE | wait) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

impl AsRef<[u8]> for Map {
    fn as_ref(&self) -> &[u8] {
        &self.0.mmap
    }
}

impl Map {
    /// Maps `len` bytes from the start of the file. If a page cannot be read, `disk` goes offline.
    pub(crate) fn new(file: &DataFile, len: usize, disk: Weak<Disk>) -> io::Result<Map> {
        PREVIOUS_ACTION.get_or_init(install_handler);
        #[expect(unsafe_code, reason = "no safe crate maps a file that is still being appended to")]
        // SAFETY: a map is unsound if its bytes change or vanish while they are read. Ours do not: appends go after the
        // published end of a segment, a truncation shortens a file only above all live slices and after the reads in
        // flight (`segment/readers.rs`), unlinked files live on under their maps, and the log directory is locked against
        // other brokers. Bytes above the published end do change, and no slice covers them. The one exception is a failed map,
        // whose bytes become zeros: its readers index with bounds checks, and discard what they have read (`faults`).
        let map = unsafe { MmapOptions::new().len(len).map(file.as_file())? };
        let listed = Listed::new(&map, file.as_file(), file.path(), disk)?;
        Ok(Map(Arc::new(Inner { listed, mmap: map })))
    }

    /// The map as one `Bytes`, to be sliced without copying; it keeps the map alive.
    pub(crate) fn to_bytes(&self) -> Bytes {
        Bytes::from_owner(self.clone())
    }

    /// The open file, if `sendfile` has used this map and kept its descriptor.
    pub(crate) fn kept_file(&self) -> Option<&KeptFile> {
        self.0.listed.file.descriptor.get()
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

    /// Starts to read the pages of a range, and no others.
    pub(crate) fn request(&self, position: usize, len: usize) {
        // It is advice: without it, `populate` reads the pages.
        let _ = self.0.mmap.advise_range(Advice::WillNeed, position, len);
    }

    /// Reads the pages of a range in, so that touching them will not wait for the disk. An unreadable page fails the map.
    pub(crate) fn populate(&self, position: usize, len: usize) {
        self.populate_by(position, len, |advice, start, len| self.0.mmap.advise_range(advice, start, len));
    }

    /// The same, with `advise` for `madvise`. Linux before 5.14 lacks `MADV_POPULATE_READ`.
    fn populate_by(&self, position: usize, len: usize, advise: impl Fn(Advice, usize, usize) -> io::Result<()>) {
        let start = position / PAGE * PAGE;
        let len = position + len - start;
        // Whatever the error: a page that is really unreadable fails again, in the handler.
        if advise(Advice::PopulateRead, start, len).is_err() {
            // It reads ahead what it can, and a byte of each page brings the rest.
            let _ = advise(Advice::WillNeed, start, len);
            touch_pages(&self.as_ref()[start..start + len]);
        }
    }
}

/// Reads a byte of each page.
fn touch_pages(bytes: &[u8]) {
    let pages = bytes.iter().step_by(PAGE).chain(bytes.last());
    std::hint::black_box(pages.fold(0, |sum: u8, byte| sum ^ byte));
}

type Handler = extern "C" fn(c_int, *mut libc::siginfo_t, *mut c_void);

/// The handler of SIGBUS before ours, if it takes the details of a signal.
static PREVIOUS_ACTION: OnceLock<Option<Handler>> = OnceLock::new();

#[expect(unsafe_code, reason = "no safe crate installs a handler that can repair a fault")]
fn install_handler() -> Option<Handler> {
    // SAFETY: zeros are a valid `sigaction`, with an empty mask. With `SA_SIGINFO`, its address is a `Handler`, unless it is one
    // of the two constants.
    unsafe {
        let [mut action, mut previous]: [libc::sigaction; 2] = std::mem::zeroed();
        (action.sa_sigaction, action.sa_flags) = (on_sigbus as Handler as usize, libc::SA_SIGINFO);
        libc::sigaction(libc::SIGBUS, &raw const action, &raw mut previous);
        let is_function = ![libc::SIG_DFL, libc::SIG_IGN].contains(&previous.sa_sigaction);
        (is_function && previous.sa_flags & libc::SA_SIGINFO != 0)
            .then(|| std::mem::transmute::<usize, Handler>(previous.sa_sigaction))
    }
}

/// Lets a read of one of our maps continue with zeros. Any other fault goes to the previous handler, or ends the process, as does
/// a signal that a program sent.
#[expect(unsafe_code, reason = "a signal handler gets raw pointers")]
extern "C" fn on_sigbus(signal: c_int, info: *mut libc::siginfo_t, context: *mut c_void) {
    // SAFETY: the kernel passes a valid `info`, and each thread has an `errno`. The address is used only for a fault.
    let (code, address, errno) = unsafe { ((*info).si_code, (*info).si_addr().addr(), *libc::__errno_location()) };
    let is_fault = matches!(code, libc::BUS_ADRERR | libc::BUS_MCEERR_AR);
    if is_fault && list::mark_failed(address).is_some_and(replace_with_zeros) {
        // SAFETY: as above.
        unsafe { *libc::__errno_location() = errno };
        return;
    }
    match PREVIOUS_ACTION.get() {
        Some(Some(previous)) if code > 0 => previous(signal, info, context),
        // SAFETY: both calls are allowed in a handler. The signal is delivered when this returns.
        _ => unsafe {
            libc::signal(signal, libc::SIG_DFL);
            libc::raise(signal);
        },
    }
}

/// Replaces a whole map, not one page: that needs no further entry in the kernel's table, and no further read of a failing disk.
fn replace_with_zeros(map: Range<usize>) -> bool {
    faults::wait_for_writes();
    let (start, flags) = (map.start as *mut c_void, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED);
    #[expect(unsafe_code, reason = "only MAP_FIXED replaces pages that are in use")]
    // SAFETY: the range is exactly one of our maps, which the faulting thread keeps alive. It stays readable, and is unmapped as
    // before.
    let replaced = unsafe { libc::mmap(start, map.len(), libc::PROT_READ, flags, -1, 0) };
    replaced == start
}

/// The smallest page size. A larger page only rounds further down.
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
