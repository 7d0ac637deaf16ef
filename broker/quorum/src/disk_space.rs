//! Tracks whether the disk is full. A write that does not fit waits for free space, because openraft would shut down at
//! the first storage error, and the node could not vote until an operator restarted it.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustix::io::Errno;
use tokio::sync::watch;

/// How soon what did not fit is tried again.
pub(crate) const AGAIN: Duration = Duration::from_millis(200);

/// Whether an error goes away when there is room again, on the disk or for descriptors, and leaves nothing behind that
/// nobody can vouch for.
pub(crate) fn is_want_of_room(error: &io::Error) -> bool {
    let descriptors = [Errno::MFILE, Errno::NFILE].map(|errno| Some(errno.raw_os_error()));
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
        || descriptors.contains(&error.raw_os_error())
}

/// What the files of one node wait for.
#[derive(Default)]
pub(crate) struct Room {
    /// Why the journal waits, while it does.
    missing: watch::Sender<Option<String>>,
    closed: AtomicBool,
}

impl Room {
    /// Whether nobody waits any more.
    pub(crate) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::SeqCst)
    }

    /// The journal waits, or no longer.
    pub(crate) fn tell(&self, missing: Option<&io::Error>) {
        self.missing.send_if_modified(|known| {
            let changes = known.is_some() != missing.is_some();
            match missing {
                Some(error) if changes => {
                    tracing::error!(
                        %error,
                        "no disk space for the metadata log; writes resume when space is available"
                    );
                }
                None if changes => tracing::info!("disk space is available again; resuming writes to the metadata log"),
                _ => {}
            }
            if changes {
                *known = missing.map(io::Error::to_string);
            }
            changes
        });
    }

    /// Why the journal waits, while it does.
    pub(crate) fn missing(&self) -> watch::Receiver<Option<String>> {
        self.missing.subscribe()
    }

    /// From now on, what does not fit fails.
    pub(crate) fn close(&self) {
        self.closed.store(true, Ordering::SeqCst);
    }
}
