//! Counts the memory of large responses that clients have not read yet, over all connections of the process.

use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::{Bytes, BytesMut};
use tokio::sync::Notify;

static UNSENT_BYTES: AtomicUsize = AtomicUsize::new(0);
static RELEASED: Notify = Notify::const_new();

/// The bytes of all buffers from [`counted`] that still exist.
pub(super) fn bytes() -> usize {
    UNSENT_BYTES.load(Ordering::Relaxed)
}

/// Waits until `is_enough` returns true. It is checked whenever a counted buffer is released.
pub(super) async fn until(is_enough: impl Fn() -> bool) {
    loop {
        let released = RELEASED.notified();
        if is_enough() {
            return;
        }
        released.await;
    }
}

/// Counts `buffer` as unsent memory until it has been written or its connection is closed.
pub(crate) fn counted(buffer: BytesMut) -> Bytes {
    UNSENT_BYTES.fetch_add(buffer.len(), Ordering::Relaxed);
    Bytes::from_owner(Counted(buffer))
}

struct Counted(BytesMut);

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        UNSENT_BYTES.fetch_sub(self.0.len(), Ordering::Relaxed);
        RELEASED.notify_waiters();
    }
}
