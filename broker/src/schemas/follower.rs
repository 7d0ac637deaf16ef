//! The task that reads `_schemas` into this node's copy: on demand, and from then on once a second.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use jackdaw_broker_core::config::schemas::{TOPIC, is_managed};
use jackdaw_broker_core::metadata::image::TopicImage;
use jackdaw_protocol::records::Batch;

use super::state::{BRIEF_TIMEOUT, LOG_TIMEOUT, Snapshot};
use super::{leader, topic};
use crate::broker::Broker;
use crate::coordinator::load::{Entry, each};
use crate::spawn;

const POLL: Duration = Duration::from_secs(1);
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(25);
const LOGGED_SKIPS: u64 = 100;

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let schemas = &broker.schemas;
    if schemas.rounds_started.load(Ordering::SeqCst) == 0 {
        schemas.round_wanted.notified().await;
    }
    let mut follower = Follower { broker: &broker, read: Arc::default(), current_at: broker.clock.monotonic() };
    let (mut is_logged, mut failing_since) = (false, None);
    loop {
        let round = schemas.rounds_started.fetch_add(1, Ordering::SeqCst) + 1;
        let began = broker.clock.monotonic();
        let error = follower.catch_up().await.err();
        let has_failed = error.is_some();
        failing_since = failing_since.or(Some(began)).filter(|_| has_failed);
        if !has_failed {
            schemas.snapshot.store(follower.read.clone());
            is_logged = false;
        } else if follower.lag() > LOG_TIMEOUT && !std::mem::replace(&mut is_logged, true) {
            tracing::warn!(error, "the Schema Registry cannot read {TOPIC}, and serves only known schemas; retrying");
        }
        schemas.rounds.send_modify(|rounds| {
            rounds.succeeded = if has_failed { rounds.succeeded } else { round };
            rounds.error = error;
            rounds.is_outage = failing_since.is_some_and(|it| it + BRIEF_TIMEOUT < broker.clock.monotonic());
        });
        if has_failed {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        if !has_failed || schemas.rounds.receiver_count() == 0 {
            tokio::select! {
                () = schemas.round_wanted.notified() => {}
                () = broker.pause(POLL) => {}
            }
        }
    }
}

struct Follower<'a> {
    broker: &'a Arc<Broker>,
    /// It is published only when it reaches the high watermark.
    read: Arc<Snapshot>,
    /// When it last did, or when it was empty.
    current_at: Duration,
}

impl Follower<'_> {
    fn lag(&self) -> Duration {
        self.broker.clock.monotonic().saturating_sub(self.current_at)
    }

    fn restart(&mut self, topic: Option<&TopicImage>) {
        let is_old = |it: &TopicImage| is_managed(&it.configs) && it.partitions.iter().any(|it| it.leader_epoch > 0);
        self.read = Arc::new(Snapshot {
            registry: self.read.registry.without_records(),
            topic_id: topic.map(|it| it.id).unwrap_or_default(),
            expects_records: topic.is_some_and(is_old),
            ..Snapshot::default()
        });
        self.current_at = self.broker.clock.monotonic();
    }

    async fn catch_up(&mut self) -> Result<(), String> {
        let broker = self.broker;
        let Some(found) = broker.topics.topic(TOPIC) else {
            if broker.schemas.rounds.receiver_count() > 0 {
                topic::confirm_missing(broker).await?;
            }
            self.restart(None);
            return Ok(());
        };
        topic::check_partitions(&found.image)?;
        let tombstone_lifetime = Duration::from_millis(found.config.delete_retention_ms.unsigned_abs());
        if found.id() != self.read.topic_id || self.lag() > tombstone_lifetime.max(2 * LOG_TIMEOUT) {
            self.restart(Some(&found.image));
        }
        loop {
            let response = leader::call(broker, self.read.request()).await.map_err(|failure| {
                if failure.error == leader::DIVERGED {
                    let offset = self.read.offset;
                    tracing::error!(offset, "{TOPIC} has lost records, so schemas may be missing; reading it again");
                    self.restart(Some(&found.image));
                }
                failure.reason()
            })?;
            let end = response.high_watermark;
            if self.read.offset < end {
                let mut next = Snapshot::clone(&self.read);
                let applied = spawn::blocking(move || apply(&mut next, response.records, end).map(|()| next)).await;
                self.read = Arc::new(applied.map_err(|error| error.to_string())??);
            }
            if self.read.offset >= end {
                self.current_at = broker.clock.monotonic();
                return Ok(());
            }
        }
    }
}

/// Applies the batches of a read that had the limit `end`.
fn apply(snapshot: &mut Snapshot, batches: Bytes, end: i64) -> Result<(), String> {
    if batches.is_empty() {
        // Compaction has removed the rest.
        (snapshot.offset, snapshot.last_epoch) = (end, None);
    }
    for batch in Batch::split_all(batches) {
        let first = snapshot.offset;
        let corrupt = |reason: String| format!("the batch at or after offset {first} is corrupt: {reason}");
        let batch = batch.map_err(|error| corrupt(error.to_string()))?;
        let timestamp_ms = Some(batch.header().max_timestamp()).filter(|it| *it >= 0);
        let visit = |entry: Entry<'_>| {
            if let Entry::Record(offset, record) = entry
                && offset >= first
                && let Err(reason) =
                    snapshot.registry.apply_at(offset, timestamp_ms, record.key.unwrap_or_default(), record.value)
            {
                snapshot.skipped_records += 1;
                if snapshot.skipped_records <= LOGGED_SKIPS {
                    tracing::warn!(offset, reason, "skipped a record of {TOPIC}");
                }
            }
        };
        each(&batch, visit).map_err(corrupt)?;
        snapshot.offset = batch.header().last_offset() + 1;
        snapshot.ends_with_marker = batch.header().is_control();
        snapshot.last_epoch = Some(batch.header().leader_epoch());
    }
    Ok(())
}
