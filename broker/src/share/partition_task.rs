//! The task of one share partition. It loads the state, writes its changes, expires locks, watches the log for waiting
//! members, and ends with the leader epoch or the last session.

mod dead_letters;

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

use jackdaw_broker_core::config::group::{SHARE_OFFSET_RESET, ShareOffsetReset};
use jackdaw_broker_core::controller::restore::predates_restore;
use jackdaw_broker_core::share::partition::{Counts, SharePartition, Update};
use jackdaw_broker_core::share::state::{StateError, StateWrite};
use tokio::time::sleep;

use crate::broker::Broker;
use crate::partition::{FetchWaiter, Partition, Reader};
use crate::share;
use crate::share::leader::drops::Dropped;
use crate::share::leader::partition::{Call, LedPartition, Settings, ShareError};
use crate::spawn;
use crate::tiering::reads::Lookup;

/// The pause after a failed call to the share coordinator.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

type Job<'a, T> = Option<Pin<Box<dyn Future<Output = T> + Send + 'a>>>;

struct Task {
    broker: Arc<Broker>,
    led: Arc<LedPartition>,
    partition: Arc<Partition>,
    /// For a mirror topic, the source's latest leader epoch in the stored history; -1 if unknown.
    source_epoch: AtomicI32,
}

/// Starts the task of a new share partition.
pub(crate) fn start(broker: Arc<Broker>, led: Arc<LedPartition>, partition: Arc<Partition>) {
    spawn::task(async move {
        let task = Task { broker, led, partition, source_epoch: AtomicI32::new(-1) };
        let error = tokio::select! {
            biased;
            result = task.run() => result.err(),
            () = task.broker.connections.stopping() => None,
        };
        task.led.close(error.map(ShareError::State));
        task.broker.share_leader.remove(&task.led);
    });
}

/// Waits for a job and clears it. Never returns if there is none.
async fn finish<T>(job: &mut Job<'_, T>) -> T {
    let Some(running) = job else { return std::future::pending().await };
    let result = running.await;
    *job = None;
    result
}

/// Whether the stored state is no longer the one that this leader has read.
fn is_outdated(error: &StateError) -> bool {
    use StateError::{FencedLeaderEpoch, FencedStateEpoch, Uninitialized, UnknownPartition};
    matches!(error, FencedLeaderEpoch | FencedStateEpoch | Uninitialized | UnknownPartition)
}

impl Task {
    fn settings(&self) -> Settings {
        share::leader::settings(&self.broker.config(), &self.broker.topics.glance().image, &self.led.key.group)
    }

    /// Returns the error for the waiting members, if the state cannot be loaded.
    async fn run(&self) -> Result<(), StateError> {
        while self.led.is_current(&self.partition) && !self.broker.share_leader.close_if_unused(&self.led) {
            match self.load().await {
                Ok(state_epoch) => self.serve(state_epoch).await,
                Err(StateError::NotAvailable(_)) => sleep(RETRY_PAUSE).await,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Returns the state epoch.
    async fn load(&self) -> Result<i32, StateError> {
        let (key, leader_epoch) = (&self.led.key, self.led.leader_epoch);
        share::state::truncation::discard_lost_offsets(&self.broker, key, &self.partition, leader_epoch).await?;
        let history = share::state::truncation::history(&self.partition, leader_epoch)?;
        let mut stored = share::state::read(&self.broker, key, leader_epoch, Some(history)).await?;
        let settings = self.settings();
        if stored.start_offset < 0 {
            let reset =
                if self.may_have_lost_state() { ShareOffsetReset::Earliest } else { settings.config.auto_offset_reset };
            stored.start_offset = self.reset_offset(reset).await?;
            // Stored before any delivery: the next leader would choose a later offset, and skip records.
            let update = Update { start_offset: stored.start_offset, delivery_complete_count: 0, batches: Vec::new() };
            self.write(stored.state_epoch, update).await?;
        }
        let state = SharePartition::new(stored.start_offset, &stored.batches, &settings.limits);
        self.led.activate(self.partition.clone(), state, &settings);
        Ok(stored.state_epoch)
    }

    /// A bucket does not name the share groups, so after a restore any group may have a backlog, unless its settings say
    /// where it starts.
    fn may_have_lost_state(&self) -> bool {
        let image = self.broker.topics.image();
        self.broker.config().share_groups.replay_restored_topics
            && predates_restore(self.led.leader_epoch)
            && image.group_configs.get(&*self.led.key.group).is_none_or(|it| !it.contains_key(SHARE_OFFSET_RESET))
    }

    async fn reset_offset(&self, reset: ShareOffsetReset) -> Result<i64, StateError> {
        let partition = &self.partition;
        partition.check_high_watermark().map_err(|error| StateError::NotAvailable(error.to_string()))?;
        let latest = partition.log().high_watermark();
        match reset {
            ShareOffsetReset::Latest => Ok(latest),
            ShareOffsetReset::Earliest => Ok(partition.log().log_start_offset()),
            ShareOffsetReset::ByDuration(ms) => {
                let timestamp = self.broker.clock.now_ms().saturating_sub(ms).max(0);
                let found = partition.on_disk_thread(|| partition.log().offset_for_timestamp(timestamp)).await;
                let found =
                    found.map_err(|error| StateError::Invalid(format!("cannot find the start offset: {error}")))?;
                let found = self.broker.cold_reads.tiered.extend(partition, Lookup::Time(timestamp), found).await;
                let found = found.map_err(|error| StateError::NotAvailable(error.to_string()))?;
                Ok(found.map_or(latest, |found| found.offset.min(latest)))
            }
        }
    }

    /// A mirror's log gets new epochs under one leader. The history must have each before the state covers its records.
    async fn store_source_epoch(&self) -> Result<(), StateError> {
        let leader_epoch = self.led.leader_epoch;
        let latest = self.partition.epoch_end_offset(leader_epoch - 1).map_or(-1, |(epoch, _)| epoch);
        if latest != self.source_epoch.load(Ordering::Relaxed) {
            let history = share::state::truncation::history(&self.partition, leader_epoch)?;
            share::state::read(&self.broker, &self.led.key, leader_epoch, Some(history)).await?;
            self.source_epoch.store(latest, Ordering::Relaxed);
        }
        Ok(())
    }

    async fn write(&self, state_epoch: i32, update: Update) -> Result<(), StateError> {
        if self.partition.mirror().is_read_only() {
            Box::pin(self.store_source_epoch()).await?;
        }
        let Update { start_offset, delivery_complete_count, batches } = update;
        let leader_epoch = self.led.leader_epoch;
        let write = StateWrite { state_epoch, leader_epoch, start_offset, delivery_complete_count, batches };
        share::state::write(&self.broker, &self.led.key, write).await
    }

    /// Returns when the share partition is closed.
    async fn serve(&self, state_epoch: i32) {
        let (mut call, mut archive): (Job<'_, ()>, Job<'_, ()>) = (None, None);
        let (mut timer, mut timer_ms) = (pin!(sleep(Duration::ZERO)), None);
        let mut watch = None;
        let counter = self.broker.share_leader.counters.of(&self.led.key.group, self.partition.topic());
        self.broker.share_leader.drops.forget_if_reset(&self.led.key, state_epoch);
        loop {
            // Registered before the step reads the log, so that no append is missed.
            let (waiter, _) = watch.get_or_insert_with(|| {
                let waiter = FetchWaiter::new(1);
                let watch = self.partition.watch(&waiter, Reader::Consumer);
                (waiter, watch)
            });
            let now_ms = self.broker.clock.monotonic().as_millis() as u64;
            let Some(work) = self.led.step(&self.settings(), now_ms, call.is_none(), archive.is_none()) else { return };
            if work.counts != Counts::default() {
                counter.lock().add_all(&work.counts);
                self.report_dropped(&work.counts, state_epoch, now_ms);
            }
            if !work.has_sessions && self.broker.share_leader.close_if_unused(&self.led) {
                return;
            }
            if let Some(due) = work.call {
                call = Some(Box::pin(self.call(state_epoch, due)));
            }
            if !work.undeliverable.is_empty() {
                archive =
                    Some(Box::pin(dead_letters::archive(&self.broker, &self.led, &self.partition, work.undeliverable)));
            }
            if timer_ms.replace(work.wakes_at_ms) != Some(work.wakes_at_ms) {
                timer.set(sleep(Duration::from_millis(work.wakes_at_ms.saturating_sub(now_ms))));
            }
            tokio::select! {
                () = finish(&mut call) => {}
                () = finish(&mut archive) => {}
                () = self.led.changed.notified() => {}
                () = waiter.satisfied() => watch = None,
                () = &mut timer => timer_ms = None,
            }
        }
    }

    fn report_dropped(&self, counts: &Counts, state_epoch: i32, now_ms: u64) {
        let Some(first_offset) = counts.first_dropped_at_limit else { return };
        let records = counts.dropped.delivery_limit;
        let dropped = Dropped { topic: self.partition.topic().clone(), state_epoch, records, first_offset };
        self.broker.share_leader.drops.add(&self.led.key, dropped, now_ms);
    }

    async fn call(&self, state_epoch: i32, call: Call) {
        match call {
            Call::Write(update, waiters) => {
                let result = self.write(state_epoch, update).await;
                match &result {
                    Err(error) if is_outdated(error) => self.led.close(None),
                    _ => self.led.end_write(result.is_ok()),
                }
                for waiter in waiters {
                    let _ = waiter.send(result.clone());
                }
                if let Some(error) = result.err().filter(|error| !is_outdated(error)) {
                    let (group, topic, partition) =
                        (&self.led.key.group, self.partition.topic(), self.partition.index());
                    tracing::warn!(?group, %topic, partition, %error, "cannot store the state of a share partition");
                    sleep(RETRY_PAUSE).await;
                }
            }
            Call::Verify(start_offset) => {
                let stored = share::state::read(&self.broker, &self.led.key, self.led.leader_epoch, None).await;
                let is_unchanged = match stored {
                    Ok(stored) => (stored.state_epoch, stored.start_offset) == (state_epoch, start_offset),
                    // If the state has changed, the next write is fenced.
                    Err(error) => !is_outdated(&error),
                };
                if is_unchanged { self.led.end_verification() } else { self.led.close(None) }
            }
        }
    }
}
