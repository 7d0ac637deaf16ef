//! Checks every `log.cleaner.backoff.ms` whether a log needs compaction, and starts a worker of the [`Cleaner`] if so.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::limits;

use super::disk_round;
use crate::cleaner::Cleaner;

/// Runs until its task is dropped.
pub(crate) async fn run(cleaner: Arc<Cleaner>) {
    if !cleaner.config.load().log_cleaner_enable {
        return;
    }
    loop {
        let backoff = Duration::from_millis(cleaner.config.load().log_cleaner_backoff_ms);
        tokio::time::sleep(backoff.max(limits::CLEANER_REST_MIN)).await;
        let checking = cleaner.clone();
        let round = move || {
            checking.roll_overdue_segments();
            checking.has_work()
        };
        if disk_round::run(&cleaner.dir_handles, round).await == Some(true) {
            cleaner.spawn_worker();
        }
    }
}
