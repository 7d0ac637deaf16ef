//! What the rounds of local and of tiered retention share: the groups' offsets, holds, warnings and metrics.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::config::TopicConfig;
use jackdaw_broker_core::limits;
use jackdaw_broker_core::retention::agreement::Objection;
use jackdaw_storage::{Hold, Outlook};

use super::remote_offsets::{self, add};
use super::safeguards::Suspensions;
use super::unread_loss::{Loss, Warned, losses};
use crate::broker::Broker;
use crate::coordinator::{CommittedOffset, CommittedOffsets};
use crate::metrics::AtRisk;
use crate::partition::Partition;
use crate::share;

/// The gauges that one round found.
#[derive(Clone, Default)]
pub(super) struct Gauges {
    pub(super) at_risk: Vec<AtRisk>,
    pub(super) held: Vec<(Arc<str>, i32, u64)>,
}

/// One round over all partitions.
pub(crate) struct Round<'a> {
    pub(crate) broker: &'a Arc<Broker>,
    pub(crate) now_ms: i64,
    warned: &'a mut Warned,
    /// The lines that may still be logged.
    lines_left: usize,
    silent: usize,
    gauges: Gauges,
    suspensions: Suspensions,
}

impl<'a> Round<'a> {
    pub(super) fn new(broker: &'a Arc<Broker>, warned: &'a mut Warned) -> Round<'a> {
        let now_ms = broker.clock.now_ms();
        Round {
            broker,
            now_ms,
            warned,
            lines_left: limits::RETENTION_LINES,
            silent: 0,
            gauges: Gauges::default(),
            suspensions: Suspensions::default(),
        }
    }

    pub(super) fn finish(self) -> Gauges {
        if self.silent > 0 {
            tracing::warn!(
                more = self.silent,
                "further unconsumed records lost to retention are reported only in the metrics"
            );
        }
        self.suspensions.warn(self.broker);
        self.warned.end_round();
        self.gauges
    }

    pub(crate) fn note_suspended(&mut self, partition: &Partition, objection: Objection) {
        self.suspensions.add(partition, objection);
    }

    pub(crate) fn note_held(&mut self, partition: &Partition, bytes: u64) {
        if bytes > 0 {
            self.gauges.held.push((partition.topic().clone(), partition.index(), bytes));
        }
    }

    /// Reports the groups that have not consumed the records from `log_start` on which are nearly due.
    pub(crate) fn warn_ahead(
        &mut self,
        partition: &Partition,
        outlook: Outlook,
        log_start: i64,
        committed: &[CommittedOffset],
    ) {
        let config = partition.topic_config();
        for loss in losses(committed, log_start, outlook.near_until) {
            self.gauges.at_risk.push(AtRisk {
                group: loss.group.clone(),
                topic: partition.topic().clone(),
                partition: partition.index(),
                records: loss.records,
            });
            let is_held = config.retention_hold_groups.iter().any(|held| **held == *loss.group);
            if self.warned.is_news(partition.topic_id(), partition.index(), &loss) && self.may_log() {
                log_warning(partition, &loss, outlook, self.now_ms, is_held);
            }
        }
    }

    /// Reports the groups that had not consumed the deleted offsets.
    pub(crate) fn report_lost(&mut self, partition: &Partition, deleted: Range<i64>, committed: &[CommittedOffset]) {
        for loss in losses(committed, deleted.start, deleted.end) {
            self.broker.metrics.records_lost(&loss.group, partition.topic(), partition.index(), loss.records);
            if self.may_log() {
                let Loss { group, is_active, from, until, records } = &loss;
                tracing::warn!(
                    %group, active = is_active, topic = %partition.topic(), partition = partition.index(), records, from,
                    until, "retention deleted records that the group had not consumed"
                );
            }
        }
    }

    /// Counts a line; `false` when there have been enough.
    fn may_log(&mut self) -> bool {
        let may = self.lines_left > 0;
        if may {
            self.lines_left -= 1;
        } else {
            self.silent += 1;
        }
        may
    }
}

/// The offsets of all groups in these partitions. None while groups are loading, because those may hold something. A group
/// whose coordinator does not respond is held as one that has read nothing.
pub(crate) async fn committed_offsets(broker: &Arc<Broker>, partitions: &[Arc<Partition>]) -> Option<CommittedOffsets> {
    if partitions.is_empty() {
        return Some(CommittedOffsets::default());
    }
    let topics: HashSet<Arc<str>> = partitions.iter().map(|partition| partition.topic().clone()).collect();
    let mut committed = broker.blocking(|| broker.groups.committed(&topics))?;
    let partitions =
        partitions.iter().map(|partition| TopicPartition::new(partition.topic().clone(), partition.index())).collect();
    add(&mut committed, share::retention::start_offsets(broker, &partitions).await?);
    add(&mut committed, remote_offsets::committed(broker, &partitions).await);
    Some(committed)
}

/// The offset of the first local record from `offset` on that is not a transaction marker, or else the high watermark. `None` after
/// an error. Waits for the disk.
pub(crate) fn next_local_record(partition: &Partition, offset: i64) -> Option<i64> {
    let log = partition.log();
    let high_watermark = log.high_watermark();
    Some(log.first_record_from(offset).ok()?.map_or(high_watermark, |record| record.offset.min(high_watermark)))
}

fn log_warning(partition: &Partition, loss: &Loss, outlook: Outlook, now_ms: i64, is_held: bool) {
    let Loss { group, is_active, from, until, records } = loss;
    let in_seconds = outlook.goes_at_ms.map(|at_ms| at_ms.saturating_sub(now_ms).max(0) / 1000);
    let (topic, partition) = (partition.topic(), partition.index());
    if is_held {
        tracing::warn!(
            %group, active = is_active, %topic, partition, records, from, until,
            "the group has not consumed records that retention would delete soon; they are held for it within \
             retention.hold.max.ms and retention.hold.max.bytes"
        );
    } else {
        tracing::warn!(
            %group, active = is_active, %topic, partition, records, from, until, in_seconds,
            "retention will soon delete records that the group has not consumed; to keep them, raise retention.ms or \
             retention.bytes, or name the group in the topic's retention.hold.groups"
        );
    }
}

/// What the topic's groups hold of a partition that begins at `log_start`.
pub(crate) fn hold(config: &TopicConfig, committed: &[CommittedOffset], log_start: i64) -> Hold {
    let offset_of = |group: &String| committed.iter().find(|own| *own.group == **group).map(|own| own.offset);
    // A group that never committed has read nothing.
    let keep_from = config.retention_hold_groups.iter().map(|group| offset_of(group).unwrap_or(log_start)).min();
    match keep_from {
        None => Hold::NONE,
        Some(keep_from) => {
            Hold { keep_from, max_ms: config.retention_hold_max_ms, max_bytes: config.retention_hold_max_bytes }
        }
    }
}
