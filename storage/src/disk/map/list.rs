//! The maps of this process by address, so that a slice, or the address of a fault, leads back to its file.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard, TryLockError, Weak};
use std::time::Duration;

use rustix::io::Errno;

use crate::disk::in_flight::InFlight;
use crate::disk::kept_file::KeptFile;
use crate::error::StorageError;

type Maps = BTreeMap<usize, Arc<MappedFile>>;

/// By first address. The SIGBUS handler takes this lock: its holders never read a map, and unlike `parking_lot`'s, it is only
/// an atomic and a futex. Only mapping and unmapping take it exclusively.
static MAPS: RwLock<Maps> = RwLock::new(BTreeMap::new());
/// The number of maps that have ever failed. It rises before a map's pages become zeros.
pub(super) static FAILURES: AtomicUsize = AtomicUsize::new(0);
/// The number of failed maps that still exist. It rises at the same time.
pub(super) static FAILED_MAPS: AtomicUsize = AtomicUsize::new(0);
/// The value of [`FAILURES`] up to which the directories were taken offline.
static REPORTED: AtomicUsize = AtomicUsize::new(0);

/// How often, and at what interval, the handler tries to take the lock. Only a foreign fault can interrupt its holder.
const LOCK_ATTEMPTS: u32 = 100_000;
const LOCK_INTERVAL: Duration = Duration::from_micros(100);

/// The log directory of a mapped file.
pub(super) trait Directory: Send + Sync {
    /// Takes it offline.
    fn fail(&self, error: &StorageError);
    /// The operations by which a hung disk is detected.
    fn operations(&self) -> &InFlight;
}

/// Whether a read failed because of the device or the file system, and not because of the process or a socket.
pub(crate) fn is_unreadable(error: &io::Error) -> bool {
    // ext4 and XFS report corrupt metadata as EBADMSG and EUCLEAN; XFS passes on the block layer's ENODATA and EREMOTEIO.
    let errors = [Errno::IO, Errno::BADMSG, Errno::UCLEAN, Errno::NODATA, Errno::REMOTEIO, Errno::STALE];
    Errno::from_io_error(error).is_some_and(|errno| errors.contains(&errno))
}

pub(crate) struct MappedFile {
    len: usize,
    pub(crate) path: Arc<Path>,
    pub(crate) inode: (u64, u64),
    disk: Weak<dyn Directory>,
    has_failed: AtomicBool,
    /// For `sendfile`, from its first use until the file is unmapped.
    pub(crate) descriptor: OnceLock<KeptFile>,
}

impl MappedFile {
    pub(super) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::SeqCst)
    }

    /// Counts `read` as an operation of the file's disk while it runs.
    pub(crate) fn while_reading<T>(&self, read: impl FnOnce() -> T) -> T {
        let disk = self.disk.upgrade();
        let _running = disk.as_ref().map(|disk| disk.operations().begin());
        read()
    }

    /// Takes the file's log directory offline, because the file cannot be read.
    pub(crate) fn take_offline(&self, cause: io::Error) -> StorageError {
        let error = StorageError::io("read", &self.path, cause);
        if let Some(disk) = self.disk.upgrade() {
            disk.fail(&error);
        }
        error
    }

    /// The same after a fault, of which the kernel reports no cause.
    pub(super) fn report_fault(&self) -> StorageError {
        self.take_offline(io::Error::other("the disk returned an error, or another program truncated the file"))
    }
}

/// A map's entry in the list. It must be dropped before the map is: the next map may get the same addresses.
pub(super) struct Listed {
    start: usize,
    pub(super) file: Arc<MappedFile>,
}

impl Listed {
    pub(super) fn new(map: &[u8], file: &File, path: &Arc<Path>, disk: Weak<dyn Directory>) -> io::Result<Listed> {
        let (path, inode) = (Arc::clone(path), inode_of(file)?);
        let start = map.as_ptr().addr();
        let (has_failed, descriptor) = Default::default();
        let file = Arc::new(MappedFile { len: map.len(), path, inode, disk, has_failed, descriptor });
        maps_mut().insert(start, file.clone());
        Ok(Listed { start, file })
    }
}

impl Drop for Listed {
    fn drop(&mut self) {
        // A thread that read zeros from this map may check its directory only after this.
        report_failures();
        maps_mut().remove(&self.start);
        if self.file.has_failed() {
            FAILED_MAPS.fetch_sub(1, Ordering::SeqCst);
        }
    }
}

fn maps() -> RwLockReadGuard<'static, Maps> {
    MAPS.read().unwrap_or_else(PoisonError::into_inner)
}

fn maps_mut() -> RwLockWriteGuard<'static, Maps> {
    MAPS.write().unwrap_or_else(PoisonError::into_inner)
}

fn containing(maps: &Maps, address: usize) -> Option<(usize, &Arc<MappedFile>)> {
    let (start, file) = maps.range(..=address).next_back()?;
    (address - start < file.len).then_some((*start, file))
}

/// Device and number: while a map holds the file, no other has them.
pub(crate) fn inode_of(file: &File) -> io::Result<(u64, u64)> {
    file.metadata().map(|metadata| (metadata.dev(), metadata.ino()))
}

/// The file that `bytes` are mapped from, and their position in it; `None` if they belong to no map.
pub(crate) fn file_of(bytes: &[u8]) -> Option<(Arc<MappedFile>, u64)> {
    let address = bytes.as_ptr().addr();
    containing(&maps(), address).map(|(start, file)| (file.clone(), (address - start) as u64))
}

/// Marks the map that contains `address` as failed, and returns its addresses. Safe in a signal handler: it neither allocates
/// nor blocks for ever.
pub(super) fn mark_failed(address: usize) -> Option<Range<usize>> {
    // Exclusively, so that a thread that finds the counters raised also finds the map marked.
    let maps = (0..LOCK_ATTEMPTS).find_map(|_| match MAPS.try_write() {
        Ok(maps) => Some(maps),
        Err(TryLockError::Poisoned(poisoned)) => Some(poisoned.into_inner()),
        Err(TryLockError::WouldBlock) => {
            std::thread::sleep(LOCK_INTERVAL);
            None
        }
    })?;
    let (start, file) = containing(&maps, address)?;
    if !file.has_failed() {
        FAILED_MAPS.fetch_add(1, Ordering::SeqCst);
        FAILURES.fetch_add(1, Ordering::SeqCst);
        file.has_failed.store(true, Ordering::SeqCst);
    }
    Some(start..start + file.len)
}

/// Takes the directories of all failed maps offline, which a signal handler cannot do.
#[inline]
pub(super) fn report_failures() {
    let failures = FAILURES.load(Ordering::SeqCst);
    if failures != REPORTED.load(Ordering::SeqCst) {
        report_up_to(failures);
    }
}

#[cold]
fn report_up_to(failures: usize) {
    let failed: Vec<_> = maps().values().filter(|file| file.has_failed()).cloned().collect();
    for file in failed {
        file.report_fault();
    }
    REPORTED.fetch_max(failures, Ordering::SeqCst);
}
