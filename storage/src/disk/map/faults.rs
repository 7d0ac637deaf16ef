//! Keeps the zeros of a failed map from being taken for records.
//!
//! A page can be evicted at any time, and then fail to load. The SIGBUS handler marks its map as failed and replaces all of its
//! pages with zeros, so that the reader continues. Therefore, whatever was read from a map counts only after a check:
//!
//! | reader | check |
//! |---|---|
//! | a segment, for its batch headers and its index | [`Disk::check_maps`] afterwards |
//! | code that walks the headers of a slice | [`check_records`] afterwards |
//! | code that decodes records or writes them to a file | works on [`copy_records`] |
//! | an encoder or TLS, which copy slices and release them | [`check_records`] first, and [`MapFaults`] around both |
//! | the kernel, in a write to a socket | [`write_records`] |
//!
//! A failed map (a disk error, or a truncation by another program) takes its directory offline. The handler first waits for the
//! socket writes in flight. A fault outside these maps ends the process.

use std::io::{self, IoSlice};
use std::sync::atomic::{AtomicUsize, Ordering, fence};
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use rustix::io::Errno;

use super::list::{Directory, FAILED_MAPS, FAILURES, file_of, is_unreadable, report_failures};
use super::touch_pages;
use crate::disk::Disk;
use crate::disk::in_flight::InFlight;
use crate::error::StorageError;

/// Threads count their socket writes in one of so many cache lines.
const STRIPES: usize = 64;
const WRITE_POLL_INTERVAL: Duration = Duration::from_micros(100);

#[repr(align(128))]
struct Stripe(AtomicUsize);

/// The calls of [`write_records`] in flight.
static WRITES: [Stripe; STRIPES] = [const { Stripe(AtomicUsize::new(0)) }; STRIPES];
static NEXT_STRIPE: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static STRIPE: &'static Stripe = &WRITES[NEXT_STRIPE.fetch_add(1, Ordering::Relaxed) % STRIPES];
}

struct WriteInFlight(&'static Stripe);

impl WriteInFlight {
    #[inline]
    fn begin() -> WriteInFlight {
        let stripe = STRIPE.with(|stripe| *stripe);
        // SeqCst pairs with `FAILED_MAPS`: either this write sees the failure, or the handler sees this write.
        stripe.0.fetch_add(1, Ordering::SeqCst);
        WriteInFlight(stripe)
    }
}

impl Drop for WriteInFlight {
    #[inline]
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Waits for the socket writes that began before a map was marked as failed: they would send its zeros.
pub(super) fn wait_for_writes() {
    for stripe in &WRITES {
        while stripe.0.load(Ordering::SeqCst) > 0 {
            std::thread::sleep(WRITE_POLL_INTERVAL);
        }
    }
}

/// Detects whether any map of the process has failed since a moment.
#[derive(Clone, Copy, Debug)]
pub struct MapFaults(usize);

impl MapFaults {
    /// Begins to watch.
    #[inline]
    #[must_use]
    pub fn watch() -> MapFaults {
        MapFaults(FAILURES.load(Ordering::SeqCst))
    }

    /// Fails if the bytes that were copied since then may have been zeros instead of records.
    #[inline]
    pub fn check(self) -> io::Result<()> {
        fence(Ordering::Acquire); // after the reads of the map
        if FAILURES.load(Ordering::SeqCst) == self.0 {
            return Ok(());
        }
        report_failures();
        Err(io::Error::other("a log file became unreadable while records were copied"))
    }
}

/// Fails if `records` belong to a failed map, whose directory is then offline. Otherwise, everything that was read
/// from them so far came from their file.
#[inline]
pub fn check_records(records: &[u8]) -> Result<(), StorageError> {
    if has_failed_maps() { check_map_of(records) } else { Ok(()) }
}

#[inline]
fn has_failed_maps() -> bool {
    fence(Ordering::Acquire); // after the reads of the map
    FAILED_MAPS.load(Ordering::SeqCst) > 0
}

#[cold]
fn check_map_of(records: &[u8]) -> Result<(), StorageError> {
    match file_of(records) {
        Some((file, _)) if file.has_failed() && !records.is_empty() => Err(file.report_fault()),
        _ => Ok(()),
    }
}

/// A copy of `records`, which no later read error can change. Fails as [`check_records`] does.
pub fn copy_records(records: &[u8]) -> Result<Bytes, StorageError> {
    let copy = Bytes::copy_from_slice(records);
    check_records(records).map(|()| copy)
}

/// Calls `write`, which passes `slices` to the kernel, unless one belongs to a failed map. If the kernel cannot read
/// one, its directory goes offline.
///
/// `write` must neither wait for the socket nor read the slices itself: the SIGBUS handler waits for it. So if the kernel waits
/// for a page of a disk that hangs, a thread that meets a read error on another disk waits too.
#[inline]
pub fn write_records(
    slices: &[IoSlice<'_>],
    write: impl FnOnce() -> Poll<io::Result<usize>>,
) -> Poll<io::Result<usize>> {
    let in_flight = WriteInFlight::begin();
    if has_failed_maps() {
        slices.iter().try_for_each(|slice| check_map_of(slice)).map_err(io::Error::other)?;
    }
    let written = write();
    drop(in_flight);
    if matches!(&written, Poll::Ready(Err(error)) if Errno::from_io_error(error) == Some(Errno::FAULT)) {
        find_unreadable(slices).map_err(io::Error::other)?;
    }
    written
}

/// EFAULT does not name the slice, so this repeats the fault.
#[cold]
fn find_unreadable(slices: &[IoSlice<'_>]) -> Result<(), StorageError> {
    slices.iter().try_for_each(|slice| {
        touch_pages(slice);
        check_records(slice)
    })
}

impl Directory for Disk {
    fn fail(&self, error: &StorageError) {
        self.take_offline(error);
        self.is_unreadable.store(true, Ordering::Release);
    }

    fn operations(&self) -> &InFlight {
        &self.operations
    }
}

impl Disk {
    /// Fails if the directory is offline, as it is if anything that was read from its maps so far may have been zeros.
    #[inline]
    pub(crate) fn check_maps(&self) -> Result<(), StorageError> {
        fence(Ordering::Acquire); // after the reads of the maps
        report_failures();
        self.check_online()
    }

    /// Takes the directory offline if `error` is a read error of its device.
    pub(crate) fn note_read_error(&self, error: &StorageError) {
        if matches!(error, StorageError::Io { source, .. } if is_unreadable(source)) {
            self.fail(error);
        }
    }

    /// Fails once a read has failed. A directory that only rejects writes is offline, but readable.
    #[inline]
    pub(crate) fn check_readable(&self) -> Result<(), StorageError> {
        if self.is_unreadable.load(Ordering::Acquire) { self.check_online() } else { Ok(()) }
    }
}
