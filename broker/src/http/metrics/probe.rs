//! A value that is read in the background, one reading at a time.

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use tokio::sync::Mutex;

use crate::spawn;

/// A reading that hangs, as on a failed disk, occupies one task however often it is requested.
pub(super) struct Probe<T> {
    /// Held by the reading in flight.
    in_flight: Arc<Mutex<()>>,
    latest: Arc<ArcSwapOption<T>>,
}

impl<T> Default for Probe<T> {
    fn default() -> Self {
        Probe { in_flight: Arc::default(), latest: Arc::default() }
    }
}

impl<T: Send + Sync + 'static> Probe<T> {
    /// Starts `read` on its own task, unless a reading is in flight. A result of `None` keeps the previous value.
    pub(super) fn refresh(&self, read: impl Future<Output = Option<T>> + Send + 'static) {
        let Ok(in_flight) = self.in_flight.clone().try_lock_owned() else { return };
        let latest = self.latest.clone();
        spawn::task(async move {
            if let Some(value) = read.await {
                latest.store(Some(Arc::new(value)));
            }
            drop(in_flight);
        });
    }

    /// Waits until no reading is in flight.
    pub(super) async fn finished(&self) {
        drop(self.in_flight.lock().await);
    }

    /// The result of the last reading that finished.
    pub(super) fn latest(&self) -> Option<Arc<T>> {
        self.latest.load_full()
    }
}
