//! Responds to the comparison of logs that a crashed broker of version 0.1.0 requests.

use std::cmp::Ordering;
use std::time::Duration;

use jackdaw_broker_core::controller::log_election::{PartitionId, locate};
use jackdaw_broker_core::controller::registration::suspects::{REPORTED_AT_ONCE, is_counted_on};
use jackdaw_broker_core::metadata::rewinds;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::extensions::values::{Boundary, ComparedLog, LogPosition};
use jackdaw_protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use jackdaw_storage::Log;

use crate::broker::Broker;

/// Syncs and other comparisons hold the append lock briefly.
const LOCK_TIMEOUT: Duration = Duration::from_millis(20);
const UNKNOWN: i64 = -1;
/// In place of the leader epoch of a log that is locked or not open yet.
const PENDING: i64 = -2;

/// How another replica's log relates to that of the crashed broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Relation {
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

/// The response to [`fields::WANTS_COMMITTED_ENDS`], or else to [`fields::WANTS_LONGER_LOGS`]. May wait for a sync.
pub(crate) fn compare_logs(broker: &Broker, request: &ListOffsetsRequest) -> ListOffsetsResponse {
    let Some(requested) = request.field(fields::WANTS_COMMITTED_ENDS) else {
        return longer_logs(broker, &request.field(fields::WANTS_LONGER_LOGS).unwrap_or_default());
    };
    let end_of = |(id, index): PartitionId| {
        let Some(partition) = broker.topics.partition_by_id(id, index) else {
            return Boundary { offset: UNKNOWN, epoch: epoch_of_unreadable(broker, (id, index)) };
        };
        let log = partition.log();
        let high_watermark = log.high_watermark();
        let [epoch] = epochs_before(&log, [high_watermark]).unwrap_or([PENDING]);
        Boundary { offset: high_watermark, epoch }
    };
    let ends: Vec<_> = requested.into_iter().take(REPORTED_AT_ONCE).map(end_of).collect();
    ListOffsetsResponse::default().with_field(fields::COMMITTED_ENDS, ends)
}

/// A log that continues the caller's adopts its log start offset, if that is later.
fn longer_logs(broker: &Broker, requested: &[LogPosition]) -> ListOffsetsResponse {
    let (broker_epoch, mut longer, mut others) = (broker.lifecycle.epoch(), Vec::new(), Vec::new());
    let mut missing = Vec::new();
    for position in requested.iter().take(REPORTED_AT_ONCE) {
        let id = position.partition;
        let log = |last_epoch, end_offset| ComparedLog { partition: id, broker_epoch, last_epoch, end_offset };
        if broker.topics.missing_logs().lacks_disk(id) {
            missing.push(id);
        }
        match relation(broker, position) {
            Some((Relation::Continues, epoch, end)) => longer.push(log(epoch, end)),
            Some((relation, epoch, end)) => others.push((log(epoch, end), relation as i64)),
            None if is_quarantined(broker, id) && !is_offline(broker, id) => {}
            None => others.push((log(epoch_of_unreadable(broker, id), UNKNOWN), Relation::Offline as i64)),
        }
    }
    ListOffsetsResponse::default()
        .with_field(fields::LONGER_LOGS, longer)
        .with_field(fields::RELATIONS, others)
        .with_field(fields::MISSING_LOGS, missing)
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
fn relation(broker: &Broker, position: &LogPosition) -> Option<(Relation, i64, i64)> {
    let LogPosition { partition: id, start, end: Boundary { offset: end, epoch: last_epoch }, .. } = *position;
    let Boundary { offset: committed, epoch: committed_epoch } = position.committed;
    let partition = broker.topics.partition_by_id(id.0, id.1)?;
    let (log, handle, node, image) = (partition.log(), partition.dir_handle(), broker.node_id(), broker.topics.image());
    if !(0..=end).contains(&start) || log.quarantine().is_some() || !handle.dir().is_online() {
        return None;
    }
    let (own_start, own_end) = (log.log_start_offset(), log.log_end_offset());
    let Some([own_epoch, epoch_at_end, epoch_after_end, epoch_at_committed]) =
        epochs_before(&log, [own_end, end, end.saturating_add(1), committed])
    else {
        return Some((Relation::Offline, PENDING, own_end));
    };
    let is_eligible = locate(&image, id).is_some_and(|(_, it)| is_counted_on(it, node));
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
        handle.dir().finish_recovery().ok()?;
    }
    // Eligibility shows that a replaced tail was not committed afterwards.
    Some((if is_replaced && !is_eligible { Relation::Replaces } else { Relation::Continues }, own_epoch, own_end))
}

/// The leader epochs of the records before these offsets; none during a slow write.
fn epochs_before<const N: usize>(log: &Log, offsets: [i64; N]) -> Option<[i64; N]> {
    let log = log.pause(LOCK_TIMEOUT)?;
    Some(offsets.map(|offset| log.epoch_at(offset.saturating_sub(1)).map_or(UNKNOWN, i64::from)))
}

/// The epoch to report for a log that cannot be read. Unless its disk is missing or has failed, it is about to be opened.
fn epoch_of_unreadable(broker: &Broker, id: PartitionId) -> i64 {
    if is_offline(broker, id) || broker.topics.missing_logs().lacks_disk(id) { UNKNOWN } else { PENDING }
}

/// A directory that could not be opened may have any of the logs that are missing.
fn is_offline(broker: &Broker, (id, index): PartitionId) -> bool {
    match broker.topics.partition_by_id(id, index) {
        Some(partition) => !partition.dir_handle().dir().is_online(),
        None => !broker.topics.failed_dirs().is_empty() || broker.dir_handles().iter().any(|it| !it.dir().is_online()),
    }
}
