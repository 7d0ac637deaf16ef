//! Creates the internal topics of the coordinators.

use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::group::GroupError;
use jackdaw_broker_core::metadata::catalog::{CreateTopic, CreateTopicError};
use jackdaw_broker_core::metadata::names::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};

use super::groups::Groups;
use super::machine::{Machine, Unserved};
use super::shards::Shards;
use crate::topics::Topics;

/// No topic may have smaller segments.
const LEAST_SEGMENT_BYTES: i64 = 1 << 20;

impl Groups {
    /// Creates `__consumer_offsets` if it is missing, as [`Shards::ensure_open`] does.
    pub(crate) fn ensure_open(&self, topics: &Topics, is_alone: bool) -> Result<(), GroupError> {
        Ok(self.shards.ensure_open(topics, is_alone)?)
    }
}

impl<M: Machine> Shards<M> {
    /// Creates the topic if it is missing, on the active controller, and waits for its logs. Fails until the topic's publication
    /// has reached [`Shards::follow`].
    pub(crate) fn ensure_open(&self, topics: &Topics, is_alone: bool) -> Result<(), Unserved> {
        if topics.topic(M::TOPIC).is_none() {
            let is_alone = is_alone && topics.image().brokers.len() <= 1;
            let command = self.with_config(|config| coordinators_topic(config, M::TOPIC, is_alone));
            match command.and_then(|command| topics.create(&[command], false).pop()) {
                // Another connection's request may have been faster.
                None | Some(Ok(_) | Err(CreateTopicError::AlreadyExists { .. })) => {}
                Some(Err(error)) => {
                    return Err(Unserved::Unavailable(format!("{} cannot be created: {error}", M::TOPIC)));
                }
            }
        }
        if topics.topic(M::TOPIC).is_some_and(|topic| self.topic_id() == Some(topic.id())) {
            return Ok(());
        }
        Err(Unserved::Unavailable(format!("{} is being created", M::TOPIC)))
    }
}

/// A topic of the coordinators as it is to be made; `None` for any other name.
pub(crate) fn coordinators_topic(config: &Config, name: &str, is_alone: bool) -> Option<CreateTopic> {
    match name {
        CONSUMER_OFFSETS => Some(offsets_topic(config, is_alone)),
        TRANSACTION_STATE => Some(transactions_topic(config, is_alone)),
        SHARE_GROUP_STATE => Some(share_state_topic(config, is_alone)),
        _ => None,
    }
}

/// `__consumer_offsets` as it is to be made: with `offsets.topic.replication.factor` replicas, however many brokers there are
/// at the moment, so that it is not made with too few while a cluster starts. Only a broker that is a cluster of its own
/// gets by with one.
pub(crate) fn offsets_topic(config: &Config, is_alone: bool) -> CreateTopic {
    let factor = config.offsets_topic_replication_factor;
    CreateTopic {
        name: CONSUMER_OFFSETS.to_owned(),
        partitions: config.offsets_topic_num_partitions,
        replication_factor: if is_alone { factor.min(1) } else { factor },
        assignments: Vec::new(),
        configs: vec![
            set("cleanup.policy", "compact"),
            set("compression.type", "producer"),
            segments_of(config.offsets_topic_segment_bytes),
        ],
    }
}

/// `__transaction_state` as it is to be made, with as many replicas as `transaction.state.log.replication.factor` says; see
/// [`offsets_topic`].
fn transactions_topic(config: &Config, is_alone: bool) -> CreateTopic {
    let settings = &config.transactions;
    let factor = settings.replication_factor;
    let min_isr = if is_alone { settings.min_isr.min(1) } else { settings.min_isr };
    CreateTopic {
        name: TRANSACTION_STATE.to_owned(),
        partitions: settings.partitions,
        replication_factor: if is_alone { factor.min(1) } else { factor },
        assignments: Vec::new(),
        configs: vec![
            set("cleanup.policy", "compact"),
            set("compression.type", "uncompressed"),
            set("min.insync.replicas", min_isr),
            segments_of(settings.segment_bytes),
            set("unclean.leader.election.enable", false),
        ],
    }
}

/// `__share_group_state`, with replicas as in [`offsets_topic`]. Only the share coordinator deletes its records.
fn share_state_topic(config: &Config, is_alone: bool) -> CreateTopic {
    let settings = &config.share_coordinator;
    let factor = settings.replication_factor;
    CreateTopic {
        name: SHARE_GROUP_STATE.to_owned(),
        partitions: settings.partitions,
        replication_factor: if is_alone { factor.min(1) } else { factor },
        assignments: Vec::new(),
        configs: vec![
            set("cleanup.policy", "delete"),
            set("compression.type", "producer"),
            set("min.insync.replicas", if is_alone { settings.min_isr.min(1) } else { settings.min_isr }),
            set("retention.bytes", -1),
            set("retention.ms", -1),
            segments_of(settings.segment_bytes),
            // An outdated replica can lack a reset, and then a group skips records of a topic that has lost none.
            set("unclean.leader.election.enable", false),
        ],
    }
}

/// Kafka takes any size above 0 for these topics.
fn segments_of(bytes: impl Into<i64>) -> (String, Option<String>) {
    set("segment.bytes", bytes.into().max(LEAST_SEGMENT_BYTES))
}

fn set(key: &str, value: impl ToString) -> (String, Option<String>) {
    (key.to_owned(), Some(value.to_string()))
}
