//! A disk on which chosen operations hang.

use std::path::Path;
use std::sync::Arc;

use jackdaw_storage::Operation;
use parking_lot::{Condvar, Mutex};

use super::until;
use crate::topics::log_dirs::tests::inject;

/// Dropping it resumes the operations, so that a failed test ends.
pub(crate) struct Hang(Arc<(Mutex<State>, Condvar)>);

#[derive(Default)]
struct State {
    /// The operation that hangs, and a part of its path.
    rule: Option<(Operation, String)>,
    hanging: usize,
}

impl Hang {
    /// For the log directories that are opened below `root` from now on.
    pub(super) fn below(root: &Path) -> Hang {
        let shared = Arc::<(Mutex<State>, Condvar)>::default();
        let hang = Hang(shared.clone());
        let before = move |operation: Operation, path: &Path| -> std::io::Result<()> {
            let matches = |(wanted, part): &(Operation, String)| {
                *wanted == operation && path.to_string_lossy().contains(part.as_str())
            };
            let mut state = shared.0.lock();
            while state.rule.as_ref().is_some_and(matches) {
                state.hanging += 1;
                shared.1.wait(&mut state);
                state.hanging -= 1;
            }
            Ok(())
        };
        inject(root, Arc::new(before));
        hang
    }

    /// From now on, this operation hangs on paths that contain `part`.
    pub(crate) fn begin(&self, operation: Operation, part: &str) {
        self.0.0.lock().rule = Some((operation, part.to_owned()));
    }

    /// Returns when an operation hangs.
    pub(crate) async fn reached(&self) {
        until("an operation hangs", || self.0.0.lock().hanging > 0).await;
    }

    pub(crate) fn resume(&self) {
        self.0.0.lock().rule = None;
        self.0.1.notify_all();
    }
}

impl Drop for Hang {
    fn drop(&mut self) {
        self.resume();
    }
}
