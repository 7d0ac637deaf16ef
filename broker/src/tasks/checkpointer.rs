//! Drives the checkpointer of one log directory. It sleeps while nothing is written.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_storage::LogDir;
use tokio::sync::Notify;

use crate::spawn;

/// The time between two rounds while logs wait for their age or for a checkpoint.
const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until its task is dropped. `due` must be the same after a restart, because the directory keeps its first waker.
pub(crate) async fn run(dir: Arc<LogDir>, due: Arc<Notify>) {
    let waker = due.clone();
    dir.set_checkpointer_waker(move || waker.notify_one());
    while dir.is_online() {
        let on_thread = dir.clone();
        // A full or failed directory reports itself, and a panic is reported by the panic hook.
        if matches!(spawn::blocking(move || on_thread.run_checkpointer()).await, Ok(Ok(false))) {
            due.notified().await;
        } else {
            let _ = tokio::time::timeout(INTERVAL, due.notified()).await;
        }
    }
}
