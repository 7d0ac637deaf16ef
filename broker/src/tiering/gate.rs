//! Withholds the handle that can write the object store until the metadata shows that the cluster is not a restore drill.

use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use super::Tiering;

/// Dereferences to `None` until startup has decided, and in a drill for good.
pub(crate) struct TieringGate {
    withheld: Mutex<Option<Arc<Tiering>>>,
    released: OnceLock<Option<Arc<Tiering>>>,
}

impl TieringGate {
    pub(crate) fn new(tiering: Option<Arc<Tiering>>) -> TieringGate {
        TieringGate { withheld: Mutex::new(tiering), released: OnceLock::new() }
    }

    /// Releases the handle, or drops it. Only the first call has an effect.
    pub(crate) fn decide(&self, is_drill: bool) {
        self.released.get_or_init(|| self.withheld.lock().take().filter(|_| !is_drill));
    }
}

impl Deref for TieringGate {
    type Target = Option<Arc<Tiering>>;

    fn deref(&self) -> &Option<Arc<Tiering>> {
        self.released.get().unwrap_or(&None)
    }
}
