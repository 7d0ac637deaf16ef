//! Runs one round of a periodic task that visits all log directories, so that a directory that hangs does not end the task.

use std::sync::Arc;
use std::time::Duration;

use crate::partition::DirHandle;
use crate::spawn;

const CHECK_EVERY: Duration = Duration::from_millis(500);

/// Runs `round` on a blocking thread. It must skip the directories that are not [available](DirHandle::is_available).
///
/// Returns `None` after a panic, which the panic hook has logged, and when a directory begins to hang. The round may be stuck in
/// that directory, and then finishes concurrently with later rounds.
pub(crate) async fn run<T: Send + 'static>(
    dirs: &[Arc<DirHandle>],
    round: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    let hung = || dirs.iter().map(|dir| dir.health.is_hung()).collect::<Vec<_>>();
    let mut before = hung();
    let mut running = spawn::blocking(round);
    loop {
        if let Ok(result) = tokio::time::timeout(CHECK_EVERY, &mut running).await {
            return result.ok();
        }
        let now = hung();
        if now.iter().zip(&before).any(|(is_hung, was_hung)| *is_hung && !was_hung) {
            return None;
        }
        before = now;
    }
}
