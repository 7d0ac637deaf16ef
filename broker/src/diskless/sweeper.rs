//! The active controller deletes shared objects one to two periods after their upload. It finds them by listing the store, so
//! also those of crashed brokers, lost responses and deleted topics. The brokers that have uploaded check its work.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use jackdaw_tiered::diskless::{SweepCheck, Sweeper};

use crate::broker::Broker;
use crate::tiering::Tiering;

/// The bounds of the period, which is otherwise `remote.log.sweep.grace.ms`. Followers download within the shorter one.
const MIN_PERIOD: Duration = Duration::from_secs(2);
const MAX_PERIOD: Duration = Duration::from_secs(60);

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>, tiering: Arc<Tiering>) {
    let (mut sweeper, mut check, stats) = (Sweeper::default(), SweepCheck::default(), &tiering.diskless.stats);
    loop {
        let grace = Duration::from_millis(broker.config().remote.sweep_grace_ms);
        tokio::time::sleep(grace.clamp(MIN_PERIOD, MAX_PERIOD)).await;
        let is_owner = tiering.checkpoints.is_confirmed(broker.topics.image().tiered.owner);
        let error = if is_owner && broker.cluster.is_active_controller() {
            let mut deleted = 0;
            let result = sweeper.round(tiering.remote.store(), &mut deleted).await;
            stats.swept_objects.fetch_add(deleted, Relaxed);
            // In a cluster without diskless topics, only the store's own counters have the error.
            let is_used = || !sweeper.is_empty() || broker.topics.registry().topics().any(|it| it.config.is_diskless());
            result.err().filter(|_| is_used()).map(|error| format!("cannot delete shared objects: {error}"))
        } else {
            sweeper = Sweeper::default();
            let is_uploader = is_owner && stats.uploaded_objects.load(Relaxed) > 0;
            // The uploads report a failing store.
            let overdue = if is_uploader { check.round(tiering.remote.store()).await.ok().flatten() } else { None };
            overdue.map(|key| {
                format!(
                    "the active controller has not deleted {key}: check its log and its remote.log.storage settings"
                )
            })
        };
        if let Some(error) = &error {
            stats.sweep_errors.fetch_add(1, Relaxed);
            tracing::warn!("diskless topics: {error}");
        }
        *stats.sweep_error.lock() = error;
    }
}
