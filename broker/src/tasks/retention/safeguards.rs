//! The IO for the rules of [`jackdaw_broker_core::retention`]: reads the other brokers' clocks, warns of suspended deletions, and sets
//! records aside.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::config::TopicConfig;
use jackdaw_broker_core::retention::Policy;
use jackdaw_broker_core::retention::agreement::{Objection, OtherBrokers};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::DescribeNodeRequest;
use jackdaw_storage::{Hold, StorageError};

use crate::broker::Broker;
use crate::partition::Partition;

/// How long a round waits for the clock of another broker.
const CLOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// The defaults and clocks of the other brokers, for a round that began at `now_ms`. They are needed only if a deletion `is_due`.
pub(crate) async fn other_brokers(broker: &Broker, now_ms: i64, is_due: bool) -> OtherBrokers {
    if !is_due {
        return OtherBrokers::default();
    }
    let image = broker.topics.image();
    let unfenced = image.brokers.iter().filter(|(id, known)| **id != broker.node_id() && !known.fenced);
    let peers =
        unfenced.filter_map(|(id, _)| Some(broker.channel.unshared(*id, broker.channel.broker_address(&image, *id)?)));
    let request = &DescribeNodeRequest::default().with_max_topics(0);
    let clocks = Vec::from_iter(peers).into_iter().map(|peer| async move {
        let response = peer.call(request, 0, CLOCK_TIMEOUT).await;
        peer.disconnect();
        response
            .inspect_err(|error| tracing::debug!(%error, "retention cannot read the clock of another broker"))
            .ok()?
            .field(fields::CLOCK)
    });
    let clocks_ms = join_all(clocks).await.into_iter().flatten().collect();
    OtherBrokers::new(&broker.topics.image(), broker.node_id(), now_ms, clocks_ms)
}

/// The deletions that one round has suspended.
#[derive(Default)]
pub(super) struct Suspensions {
    partitions: usize,
    first: Option<Suspension>,
}

struct Suspension {
    topic: Arc<str>,
    partition: i32,
    objection: Objection,
}

impl Suspensions {
    pub(super) fn add(&mut self, partition: &Partition, objection: Objection) {
        self.partitions += 1;
        self.first.get_or_insert_with(|| Suspension {
            topic: partition.topic().clone(),
            partition: partition.index(),
            objection,
        });
    }

    pub(super) fn warn(&self, broker: &Broker) {
        static LOG: LogThrottle = LogThrottle::new();
        let Some(Suspension { topic, partition, objection }) = &self.first else { return };
        if !LOG.is_due(broker.clock.coarse_ms()) {
            return;
        }
        let partitions = self.partitions;
        let config = broker.config();
        let defaults = &config.topic_defaults;
        match objection {
            Objection::Defaults => tracing::warn!(
                %topic, partition, partitions, retention_ms = defaults.retention_ms, retention_bytes = defaults.retention_bytes,
                "retention is suspended, because the defaults of at least half of the other brokers would keep these records; \
                 give all brokers the same log.retention.* and log.cleanup.policy, which `jackdaw doctor` compares, or set them \
                 on the topic"
            ),
            Objection::Clock { lead_ms } => tracing::warn!(
                %topic, partition, partitions, lead_ms,
                "retention is suspended, because this broker's clock is far ahead of the other brokers' clocks; synchronize them"
            ),
        }
    }
}

/// Lets a replica forget an old change of its retention.
pub(crate) fn note_check(broker: &Broker, partition: &Partition, now_ms: i64) {
    partition.retention_history().note_check(now_ms, broker.config().discard_limits.retention_ms);
}

/// Before the leader deletes the expired records below `end`, sets aside the local segments that a shortened retention has made
/// expire. Blocks.
///
/// # Errors
/// The disk fails. The records must not be deleted then.
pub(crate) fn set_aside(
    broker: &Broker,
    partition: &Partition,
    config: &TopicConfig,
    end: i64,
    now_ms: i64,
) -> Result<(), StorageError> {
    // The history must show what a concurrent call has set aside, or these records would be kept twice.
    let _alone = partition.lock_setting_aside();
    let log = partition.log();
    let start = log.local_start_offset();
    let interval_ms = i64::try_from(broker.config().log_retention_check_interval_ms).unwrap_or(i64::MAX);
    let suspicion = partition.retention_history().suspicion(config, interval_ms);
    let Some(suspicion) = suspicion.filter(|_| end > start) else { return Ok(()) };
    let expired_end = |policy: Policy| log.expired_end(&policy.log_config(), now_ms, Hold::NONE);
    if let Some(first) = suspicion.first_offset(start, expired_end)? {
        log.set_aside_expired(first..end)?;
    }
    partition.retention_history().note_handled(end);
    Ok(())
}
