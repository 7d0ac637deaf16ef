//! Tracks whether the disk is full. A write that does not fit waits for free space, because openraft would shut down at
//! the first storage error, and the node could not vote until an operator restarted it.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustix::io::Errno;
use tokio::sync::watch;

/// The pause before a write that found the disk full is retried.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Whether an error reports a lack of disk space or file descriptors. Such an error is temporary, and the operation can
/// safely be retried.
pub(crate) fn is_out_of_space(error: &io::Error) -> bool {
    let descriptors = [Errno::MFILE, Errno::NFILE].map(|errno| Some(errno.raw_os_error()));
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
        || descriptors.contains(&error.raw_os_error())
}

/// Tracks whether a node's writes are waiting for disk space.
#[derive(Default)]
pub struct DiskSpace {
    /// The file system's error message, while a write is waiting for space.
    shortage: watch::Sender<Option<String>>,
    closed: AtomicBool,
}

impl DiskSpace {
    /// Whether writes fail instead of waiting for space, because the node is shutting down.
    pub(crate) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::SeqCst)
    }

    /// Records the error of a write that is waiting for space, or `None` once it has succeeded. Logs each transition.
    pub(crate) fn report(&self, shortage: Option<&io::Error>) {
        self.shortage.send_if_modified(|known| {
            let changes = known.is_some() != shortage.is_some();
            match shortage {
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
                *known = shortage.map(io::Error::to_string);
            }
            changes
        });
    }

    /// Watches the file system's error message, which is set while a write is waiting for space.
    pub(crate) fn shortage(&self) -> watch::Receiver<Option<String>> {
        self.shortage.subscribe()
    }

    /// Makes writes fail on a full disk from now on, instead of waiting for space.
    pub(crate) fn close(&self) {
        self.closed.store(true, Ordering::SeqCst);
    }
}
