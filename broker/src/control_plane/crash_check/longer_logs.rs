//! Finds the [successors](jackdaw_broker_core::controller::registration::successors) of this broker's replicas: both sides of
//! [`LONGER_LOGS_TAG`].

use std::collections::BTreeMap;

use bytes::Bytes;
use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::controller::registration::successors::Successor;
use jackdaw_broker_core::controller::registration::suspects::{REPORTED_AT_ONCE, is_counted_on};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::rewinds;
use jackdaw_protocol::extensions::{LONGER_LOGS_TAG, read_partition_values, write_partition_values};
use jackdaw_protocol::messages::ListOffsetsRequest;

use super::{ACTIVE_TIMEOUT, UNKNOWN, epoch_before};
use crate::broker::Broker;
use crate::replication::leader_offsets::LIST_OFFSETS_VERSION;

/// A replica that has the whole log of this broker and more, or an eligible one that has replaced its tail.
pub(super) struct Candidate {
    successor: Successor,
    last_epoch: i64,
    end: i64,
}

/// The candidates on broker `other`, which is running.
pub(super) async fn candidates(broker: &Broker, other: i32, partitions: &[PartitionId]) -> Option<Vec<Candidate>> {
    let position = |&(id, index): &PartitionId| {
        // A mirror copies its tail again, and a longer log would undo a rewind.
        let log = broker.topics.partition_by_id(id, index).filter(|it| !it.mirror().is_read_only())?.log();
        let (start, end, committed) = (log.log_start_offset(), log.log_end_offset(), log.high_watermark());
        let position = [start, end, epoch_before(&log, end), committed, epoch_before(&log, committed)];
        log.quarantine().is_none().then_some(((id, index), position))
    };
    let positions = write_partition_values(partitions.iter().filter_map(position));
    let request = ListOffsetsRequest::default().with_unknown_tagged_field(LONGER_LOGS_TAG, positions);
    let peer = broker.channel.broker(&broker.topics.image(), other)?;
    let response = peer.call(&request, LIST_OFFSETS_VERSION, ACTIVE_TIMEOUT).await.inspect_err(|error| {
        tracing::warn!(other_broker = other, %error, "cannot compare log ends after an unclean shutdown; trusting the local logs");
    });
    let longer = read_partition_values(response.ok()?.unknown_tagged_fields.get(&LONGER_LOGS_TAG)?);
    let candidate = |(partition, [broker_epoch, last_epoch, end]): (PartitionId, [i64; 3])| Candidate {
        successor: Successor { partition, broker: other, broker_epoch },
        last_epoch,
        end,
    };
    Some(longer.into_iter().map(candidate).collect())
}

/// One successor for each partition. An eligible one comes first, because a later epoch alone does not show that a log has
/// every committed record.
pub(super) fn best(image: &Image, mut candidates: Vec<Candidate>) -> BTreeMap<PartitionId, Successor> {
    candidates
        .sort_by_key(|it| (is_eligible(image, it.successor.partition, it.successor.broker), it.last_epoch, it.end));
    candidates.into_iter().map(|it| (it.successor.partition, it.successor)).collect()
}

fn is_eligible(image: &Image, (id, index): PartitionId, broker: i32) -> bool {
    let partition = image.topic_by_id(id).and_then(|topic| topic.partitions.get(usize::try_from(index).ok()?));
    partition.is_some_and(|partition| is_counted_on(partition, broker))
}

/// The response to [`LONGER_LOGS_TAG`]. A log that continues the caller's adopts its log start offset, if that is later.
/// May wait for a sync.
pub(crate) fn longer_logs(broker: &Broker, requested: &Bytes) -> Bytes {
    let requested = read_partition_values(requested).into_iter().take(REPORTED_AT_ONCE);
    write_partition_values(requested.filter_map(|(id, position)| Some((id, continuation(broker, id, position)?))))
}

fn continuation(broker: &Broker, id: PartitionId, position: [i64; 5]) -> Option<[i64; 3]> {
    let [start, end, last_epoch, committed, committed_epoch] = position;
    let partition = broker.topics.partition_by_id(id.0, id.1)?;
    let (log, flusher, node, image) = (partition.log(), partition.flusher(), broker.node_id(), broker.topics.image());
    if !(0..=end).contains(&start) || log.quarantine().is_some() || !flusher.dir().is_online() {
        return None;
    }
    let (own_start, own_end) = (log.log_start_offset(), log.log_end_offset());
    let (own_epoch, is_eligible) = (epoch_before(&log, own_end), is_eligible(&image, id, node));
    let has_prefix =
        |end: i64, epoch: i64| epoch != UNKNOWN && (1..=own_end).contains(&end) && epoch_before(&log, end) == epoch;
    let next_epoch = if end < own_end { epoch_before(&log, end + 1) } else { UNKNOWN };
    let is_prefix = if start == end {
        is_eligible || own_start == start
    } else if own_start == end {
        (0..=next_epoch).contains(&last_epoch)
    } else {
        has_prefix(end, last_epoch)
    };
    let (leader, leader_epoch) = partition.leader_and_epoch();
    let is_better = if is_prefix {
        // A leader knows which records of its own epoch are committed, and has reported its high watermark.
        let is_uncommitted = leader == node && next_epoch == i64::from(leader_epoch);
        let rewound = rewinds::truncated_since_epoch(&image, id.0, id.1, next_epoch.try_into().ok()?);
        end < own_end && !is_uncommitted && (is_eligible || rewound.is_none_or(|offset| offset > end))
    } else {
        // The caller's tail was replaced in a later epoch. Only eligibility shows that it was not committed after that.
        is_eligible
            && (0..own_epoch).contains(&last_epoch)
            && (committed <= start || has_prefix(committed, committed_epoch))
    };
    if !is_better {
        return None;
    }
    if log.tiering().is_some() || log.local_start_offset() > own_start {
        // A leader adopts the start of the head. A later one may be that of a replica that has lost track of its remote part.
        let is_in_head = image.tiered.head(id.0, id.1).is_some_and(|head| own_start.max(start) <= head.log_start);
        if own_start != start && !is_eligible && !is_in_head {
            return None;
        }
    } else if own_start < start && start < end && has_prefix(end, last_epoch) && leader != node {
        // Otherwise this replica would serve deleted records. An empty log has no epoch to show that they are the same.
        log.set_high_watermark(start);
        log.follow_log_start(start).ok()?;
    }
    if !is_eligible && log.flushed_offset() < end {
        flusher.dir().finish_recovery().ok()?;
    }
    Some([broker.lifecycle.epoch(), own_epoch, own_end])
}
