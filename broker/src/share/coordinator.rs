//! The share coordinator: runs [`Shard`] on the partitions of `__share_group_state`, and deletes the front of their logs.

mod machine;

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use jackdaw_broker_core::budget::Budget;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::metadata::deleted_topics;
use jackdaw_broker_core::share::coordinator::{Command, Shard, State};
use jackdaw_broker_core::share::state::{ShareKey, StateError};
use uuid::Uuid;

use crate::coordinator::limit_warning::Full;
use crate::coordinator::outcome::Outcome;
use crate::coordinator::shards::{Cell, Shards};
use crate::share::calls::WithHistory;
use crate::topics::{Registry, Topics};
use machine::Outside;

/// All share partitions that this broker coordinates.
pub(crate) struct ShareStates {
    shards: Arc<Shards<Shard>>,
}

/// The key by which FindCoordinator, and the hash that selects the partition of `__share_group_state`, name a share partition.
pub(crate) fn coordinator_key(key: &ShareKey) -> String {
    format!("{}:{}:{}", key.group, BASE64_URL_SAFE_NO_PAD.encode(key.topic_id), key.partition)
}

/// The inverse of [`coordinator_key`]. A group id can contain colons.
pub(crate) fn parse_coordinator_key(key: &str) -> Option<ShareKey> {
    let mut parts = key.rsplitn(3, ':');
    let partition = parts.next()?.parse().ok()?;
    let topic_id = Uuid::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(parts.next()?).ok()?).ok()?;
    let group = parts.next().filter(|group| !group.trim().is_empty())?;
    Some(ShareKey { group: group.into(), topic_id, partition })
}

impl ShareStates {
    /// A coordinator without partitions, whose state counts against `budget`.
    pub(crate) fn new(config: Arc<ArcSwap<Config>>, clock: Arc<Clock>, budget: Arc<Budget>) -> ShareStates {
        let full = Full::new("a new share partition", clock.clone(), budget);
        let outside = Outside { image: ArcSwap::default(), full };
        ShareStates { shards: Arc::new(Shards::new(config, clock, outside)) }
    }

    /// Runs `command`. The result is returned once the state that it reflects is durable and replicated.
    pub(crate) fn execute(
        &self,
        key: &ShareKey,
        command: WithHistory<Command>,
    ) -> Outcome<Result<WithHistory<State>, StateError>> {
        let WithHistory { value: command, history } = command;
        let is_read = matches!(command, Command::Read { .. });
        let name = coordinator_key(key);
        if command != Command::Summary
            && let Err(error) = self.shards.check_min_isr(&name)
        {
            return Outcome::Now(Err(error.into()));
        }
        self.shards.step(&name, |shard, step| {
            let result = shard.execute(key, command, history, step);
            if let Err(StateError::OverBudget(error)) = &result {
                self.shards.outside.full.log_over_budget(&key.group, error);
            }
            let history = if is_read { shard.history(key).cloned() } else { None };
            result.map(|value| WithHistory { value, history })
        })
    }

    /// Takes over the partitions that this broker now leads, resigns from the others, and deletes the state of deleted topics.
    /// To be called after each publication.
    pub(crate) fn follow(&self, registry: &Registry, node: i32) {
        let before = self.shards.outside.image.swap(registry.image.clone());
        self.shards.follow(registry, node);
        let may_be_purged = deleted_topics::changed_since(&registry.image, &before).next().is_some();
        if may_be_purged || registry.image.topics_removed_since(&before).next().is_some() {
            self.shards.housekeep_all(|_, shard, step| shard.forget_deleted_topics(step));
        }
    }

    /// Creates `__share_group_state` if it is missing, as [`Shards::ensure_open`] does.
    pub(crate) fn ensure_open(&self, topics: &Topics, is_alone: bool) -> Result<(), StateError> {
        Ok(self.shards.ensure_open(topics, is_alone)?)
    }

    /// Replays the partitions that [`follow`](ShareStates::follow) took over. Waits for the disk.
    pub(crate) fn load(&self) {
        self.shards.load(|_| {});
    }

    /// Checks that this broker can coordinate the share partition with this [`coordinator_key`].
    pub(crate) fn coordinates(&self, key: &str) -> Result<(), StateError> {
        Ok(self.shards.coordinates(key)?)
    }

    /// Resigns from all partitions.
    pub(crate) fn stop(&self) {
        self.shards.stop();
    }

    /// Loads partitions, renews snapshots and prunes the logs, until it is dropped.
    pub(crate) async fn run(self: Arc<Self>) {
        let loader = self.clone();
        tokio::join!(self.shards.run(move || loader.load()), self.prune_periodically());
    }

    async fn prune_periodically(&self) {
        loop {
            let interval_ms = self.shards.with_config(|config| config.share_coordinator.prune_interval_ms);
            tokio::time::sleep(Duration::from_millis(interval_ms)).await;
            for cell in self.shards.all() {
                if let Err(error) = prune(&cell).await {
                    tracing::debug!(partition = cell.partition.index(), %error, "skipped pruning __share_group_state");
                }
            }
        }
    }
}

/// Deletes the records that later snapshots and tombstones have superseded.
async fn prune(cell: &Arc<Cell<Shard>>) -> Result<(), StateError> {
    let (needed_from, end_offset) =
        cell.ready().map(|inner| (inner.machine.needed_from(), inner.machine.end_offset()))?;
    let partition = &cell.partition;
    if needed_from <= partition.log().log_start_offset() {
        return Ok(());
    }
    // A failover could still lose the records that supersede them.
    cell.when_durable(end_offset, Ok::<(), StateError>(())).wait().await?;
    match partition.on_disk_thread(|| partition.log().delete_records_before(needed_from)).await {
        // Followers learn the new log start offset from their fetches.
        Ok(_) => partition.wake_fetches(),
        Err(error) => tracing::warn!(partition = partition.index(), %error, "cannot prune __share_group_state"),
    }
    Ok(())
}
