//! Finds the [successors](jackdaw_broker_core::controller::registration::successors) of this broker's replicas: both sides of
//! [`LONGER_LOGS_TAG`].

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic;

use bytes::Bytes;
use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::controller::registration::successors::Successor;
use jackdaw_broker_core::controller::registration::suspects::REPORTED_AT_ONCE;
use jackdaw_broker_core::metadata::rewinds;
use jackdaw_protocol::extensions::{
    LONGER_LOGS_TAG, MISSING_LOGS_TAG, RELATIONS_TAG, SUSPENDED_TAG, read_partition_values, read_partitions,
    write_partition_values, write_partitions,
};
use jackdaw_protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use jackdaw_storage::Log;

use super::{
    ACTIVE_TIMEOUT, PENDING, UNKNOWN, epoch_of_unreadable, epochs_before, is_eligible, is_offline, suspensions,
};
use crate::broker::Broker;
use crate::replication::leader_offsets::LIST_OFFSETS_VERSION;

/// How another replica's log relates to that of the crashed broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation {
    /// It is quarantined or empty, or has other records without being able to take over.
    Unknown = 0,
    /// It ends below the high watermark.
    Behind = 1,
    /// It ends at the high watermark.
    Level = 2,
    /// It ends above the high watermark, and has no further record that could be committed.
    Overlaps = 3,
    /// It is not eligible, and has replaced the tail in a later leader epoch.
    Replaces = 4,
    /// It has the whole log and more, or is eligible and has replaced the tail.
    Continues = 5,
    /// It cannot be read now, so it may have any records: its disk is missing or has failed, or it is locked or not open yet.
    Offline = 6,
    /// It has further records, but is not eligible and has a log start offset that it must not impose.
    Skipped = 7,
}

impl Relation {
    fn from_code(code: i64) -> Relation {
        use Relation::{Behind, Level, Offline, Overlaps, Replaces, Skipped, Unknown};
        [Behind, Level, Overlaps, Replaces, Offline, Skipped]
            .into_iter()
            .find(|it| *it as i64 == code)
            .unwrap_or(Unknown)
    }
}

/// The response of another replica.
pub(super) struct Comparison {
    pub(super) replica: Successor,
    pub(super) relation: Relation,
    pub(super) last_epoch: i64,
    /// [`UNKNOWN`] if the log is not open, or the broker runs an earlier release.
    pub(super) end: i64,
    /// It has left the ELR to wait, and proves as much as when it was eligible.
    pub(super) is_suspended: bool,
    /// Its broker has returned without a disk, which may have more of this log.
    pub(super) lacks_disk: bool,
    /// One of the two logs could not be read, and a retry may succeed.
    pub(super) is_pending: bool,
}

/// Whether this broker's log can be compared. A mirror copies its tail again, and a longer log would undo a rewind.
pub(super) fn is_comparable(broker: &Broker, (id, index): PartitionId) -> bool {
    let partition = broker.topics.partition_by_id(id, index);
    partition.is_some_and(|it| {
        !it.mirror().is_read_only() && it.log().quarantine().is_none() && it.flusher().dir().is_online()
    })
}

/// One comparison for each partition with broker `other`; none without a response. Those in `pending` still need the
/// comparison of the high watermarks, so they confirm nothing.
pub(super) async fn comparisons(
    broker: &Broker,
    other: i32,
    partitions: &[PartitionId],
    pending: &BTreeSet<PartitionId>,
) -> Option<Vec<Comparison>> {
    let mut pending = pending.clone();
    let position = |&(id, index): &PartitionId| {
        let log = broker.topics.partition_by_id(id, index)?.log();
        let (start, end, committed) = (log.log_start_offset(), log.log_end_offset(), log.high_watermark());
        let Some([last_epoch, committed_epoch]) = epochs_before(&log, [end, committed]) else {
            pending.insert((id, index));
            return None;
        };
        is_comparable(broker, (id, index))
            .then_some(((id, index), [start, end, last_epoch, committed, committed_epoch]))
    };
    let positions = write_partition_values(partitions.iter().filter_map(position));
    let request = ListOffsetsRequest::default().with_unknown_tagged_field(LONGER_LOGS_TAG, positions);
    let peer = broker.channel.broker(&broker.topics.image(), other)?;
    let response = peer.call(&request, LIST_OFFSETS_VERSION, ACTIVE_TIMEOUT).await.inspect_err(|error| {
        tracing::warn!(other_broker = other, %error, "cannot compare log ends after an unclean shutdown");
    });
    let (tags, mut reported) = (response.ok()?.unknown_tagged_fields, BTreeMap::new());
    for (id, [broker_epoch, last_epoch, end, code]) in
        tags.get(&RELATIONS_TAG).map(read_partition_values::<4>).unwrap_or_default()
    {
        reported.insert(id, (Relation::from_code(code), [broker_epoch, last_epoch, end]));
    }
    for (id, values) in tags.get(&LONGER_LOGS_TAG).map(read_partition_values::<3>).unwrap_or_default() {
        reported.insert(id, (Relation::Continues, values));
    }
    let [suspended, missing] = [SUSPENDED_TAG, MISSING_LOGS_TAG]
        .map(|tag| BTreeSet::from_iter(tags.get(&tag).map(read_partitions).unwrap_or_default()));
    let comparison = |&partition: &PartitionId| {
        let (relation, [broker_epoch, last_epoch, end]) =
            reported.remove(&partition).unwrap_or((Relation::Unknown, [UNKNOWN; 3]));
        let is_pending = last_epoch == PENDING || pending.contains(&partition);
        let relation = if is_pending && relation != Relation::Continues { Relation::Offline } else { relation };
        let replica = Successor { partition, broker: other, broker_epoch };
        let (is_suspended, lacks_disk) = (suspended.contains(&partition), missing.contains(&partition));
        Comparison { replica, relation, last_epoch, end, is_suspended, lacks_disk, is_pending }
    };
    Some(partitions.iter().map(comparison).collect())
}

/// The response to [`LONGER_LOGS_TAG`]. A log that continues the caller's adopts its log start offset, if that is later.
/// May wait for a sync.
pub(crate) fn longer_logs(broker: &Broker, requested: &Bytes) -> ListOffsetsResponse {
    let (broker_epoch, mut longer, mut others) = (broker.lifecycle.epoch(), Vec::new(), Vec::new());
    let (image, mut suspended, mut missing) = (broker.topics.image(), Vec::new(), Vec::new());
    let has_lost_records = broker.lifecycle.has_lost_records.load(atomic::Ordering::Relaxed);
    for (id, position) in read_partition_values(requested).into_iter().take(REPORTED_AT_ONCE) {
        if !has_lost_records && suspensions::can_resume(broker, &image, id) {
            suspended.push(id);
        }
        if broker.lifecycle.missing_logs.lacks_disk(id) {
            missing.push(id);
        }
        match relation(broker, id, position) {
            Some((Relation::Continues, epoch, end)) => longer.push((id, [broker_epoch, epoch, end])),
            Some((relation, epoch, end)) => others.push((id, [broker_epoch, epoch, end, relation as i64])),
            None if is_quarantined(broker, id) && !is_offline(broker, id) => {}
            None => {
                others.push((id, [broker_epoch, epoch_of_unreadable(broker, id), UNKNOWN, Relation::Offline as i64]))
            }
        }
    }
    ListOffsetsResponse::default()
        .with_unknown_tagged_field(LONGER_LOGS_TAG, write_partition_values(longer.into_iter()))
        .with_unknown_tagged_field(RELATIONS_TAG, write_partition_values(others.into_iter()))
        .with_unknown_tagged_field(SUSPENDED_TAG, write_partitions(&suspended))
        .with_unknown_tagged_field(MISSING_LOGS_TAG, write_partitions(&missing))
}

fn is_quarantined(broker: &Broker, (id, index): PartitionId) -> bool {
    broker.topics.partition_by_id(id, index).is_some_and(|it| it.log().quarantine().is_some())
}

/// Whether this broker's own retention may have set the log start offset. It deletes whole segments, so an offset within a segment
/// is from a leader.
fn may_start_by_retention(log: &Log) -> bool {
    let start = log.log_start_offset();
    !log.local_segments().is_ok_and(|all| all.iter().any(|it| it.base_offset < start && start < it.end_offset))
}

/// The relation of this broker's log to the one at `position`, its last leader epoch, and its end offset.
fn relation(broker: &Broker, id: PartitionId, position: [i64; 5]) -> Option<(Relation, i64, i64)> {
    let [start, end, last_epoch, committed, committed_epoch] = position;
    let partition = broker.topics.partition_by_id(id.0, id.1)?;
    let (log, flusher, node, image) = (partition.log(), partition.flusher(), broker.node_id(), broker.topics.image());
    if !(0..=end).contains(&start) || log.quarantine().is_some() || !flusher.dir().is_online() {
        return None;
    }
    let (own_start, own_end) = (log.log_start_offset(), log.log_end_offset());
    let Some([own_epoch, epoch_at_end, epoch_after_end, epoch_at_committed]) =
        epochs_before(&log, [own_end, end, end.saturating_add(1), committed])
    else {
        return Some((Relation::Offline, PENDING, own_end));
    };
    let is_eligible = is_eligible(&image, id, node) || suspensions::can_resume(broker, &image, id);
    let has_prefix = |end: i64, epoch: i64, own: i64| epoch != UNKNOWN && (1..=own_end).contains(&end) && own == epoch;
    let has_whole_log = has_prefix(end, last_epoch, epoch_at_end);
    let has_committed = committed <= start || has_prefix(committed, committed_epoch, epoch_at_committed);
    let next_epoch = if end < own_end { epoch_after_end } else { UNKNOWN };
    let is_prefix = if start == end {
        is_eligible || own_start == start
    } else if own_start == end {
        (0..=next_epoch).contains(&last_epoch)
    } else {
        has_whole_log
    };
    let (leader, leader_epoch) = partition.leader_and_epoch();
    let is_replaced = !is_prefix && (0..own_epoch).contains(&last_epoch);
    let undoes_rewind = |epoch: i64| {
        let rewound = epoch.try_into().ok().and_then(|epoch| rewinds::truncated_since_epoch(&image, id.0, id.1, epoch));
        !is_eligible && rewound.is_some_and(|offset| offset <= end)
    };
    let is_better = if is_prefix {
        // A leader knows which records of its own epoch are committed, and has reported its high watermark.
        let is_uncommitted = leader == node && next_epoch == i64::from(leader_epoch);
        end < own_end && !is_uncommitted && !undoes_rewind(next_epoch)
    } else {
        is_replaced && has_committed && !undoes_rewind(own_epoch)
    };
    let otherwise = match own_end.cmp(&committed) {
        _ if is_replaced => Relation::Unknown,
        // An empty log may have replaced a lost one.
        Ordering::Less if own_end == 0 => Relation::Unknown,
        Ordering::Less => Relation::Behind,
        Ordering::Equal => Relation::Level,
        Ordering::Greater => Relation::Overlaps,
    };
    if !is_better {
        return Some((otherwise, own_epoch, own_end));
    }
    // It has records that the crashed replica lacks, so it confirms nothing.
    let no_successor = Some((Relation::Skipped, own_epoch, own_end));
    if log.tiering().is_some() || log.local_start_offset() > own_start {
        // A leader adopts the start of the head. A later one may be that of a replica that has lost track of its remote part.
        let is_in_head = image.tiered.head(id.0, id.1).is_some_and(|head| own_start.max(start) <= head.log_start);
        if own_start != start && !is_eligible && !is_in_head {
            return no_successor;
        }
    } else if own_start > start && !is_eligible && may_start_by_retention(&log) {
        // As the leader, it would erase the records in between on every replica.
        return no_successor;
    } else if own_start < start
        && ((start < end && has_whole_log) || (is_replaced && start < committed))
        && leader != node
    {
        // Otherwise this replica would serve deleted records. An empty log has no epoch to show that they are the same.
        log.set_high_watermark(start);
        log.follow_log_start(start).ok()?;
    }
    if !is_eligible && log.flushed_offset() < end {
        flusher.dir().finish_recovery().ok()?;
    }
    // Eligibility shows that a replaced tail was not committed afterwards.
    Some((if is_replaced && !is_eligible { Relation::Replaces } else { Relation::Continues }, own_epoch, own_end))
}
