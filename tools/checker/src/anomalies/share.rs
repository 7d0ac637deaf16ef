//! Ours: a share group delivers every record, and no record again once it is accepted.
//!
//! An acknowledgement belongs to the latest delivery of the record to the same process from the same broker. A delivery
//! *follows* an acknowledgement if its fetch was sent after the acknowledgement had succeeded.
//!
//! - *share-redelivered*: a delivery follows an accept.
//! - *delivery-count-regressed*: a delivery follows a release, and its count is not above that of the released delivery.
//!   Other counts may fall with a change of leader, because acquisitions are not stored.
//! - *share-stale-delivery*, allowed: either of those, if the delivery came from another broker than the acknowledgement and
//!   was not acknowledged successfully itself. That broker may be a deposed leader, which can acquire but not store.
//! - *share-lost*: the broker reports a record as finished, although no accept of it succeeded or has an unknown outcome, and
//!   it was not delivered with the limit as its count. This assumes that the responses are not lost until the limit is reached.
//!
//! An acquired record must also be the one in the log, or it is a *phantom-read*, an *aborted-read*, *inconsistent-offsets*
//! or, if the final phase finds nothing at its offset, a *lost-write*.
//!
//! Two members may hold one record at the same time, and both accepts may succeed: a lock ends with its connection, its
//! timeout or its leader, and an acknowledgement below the start offset is ignored.

use std::collections::BTreeMap;

use crate::history::{Group, History, Key, Offset, OpId, Outcome, ShareStep};
use crate::report::{Findings, Kind};
use crate::versions::{Fact, Versions};

/// One partition of one share group.
#[derive(Default)]
struct Partition {
    records: BTreeMap<Offset, Record>,
    /// The highest offset below which the broker reported all records as finished, with the delivery limit.
    finished: Option<(Offset, u16, OpId)>,
}

#[derive(Default)]
struct Record {
    deliveries: Vec<Delivery>,
    /// Whether an accept succeeded or has an unknown outcome.
    may_be_accepted: bool,
}

struct Delivery {
    op: OpId,
    value: i64,
    count: u16,
    /// When the fetch was sent.
    since: i64,
    /// The successful acknowledgement, and whether it was an accept.
    acknowledged: Option<(OpId, bool)>,
}

pub(crate) fn check(history: &History, versions: &Versions, findings: &mut Findings<'_>) {
    for ((group, key), partition) in partitions(history) {
        for (&offset, record) in &partition.records {
            for delivery in &record.deliveries {
                content(history, versions, (key, offset), delivery, findings);
                redelivery(history, (group, key, offset), record, delivery, findings);
            }
        }
        losses(history, versions, (group, key), &partition, findings);
    }
}

fn partitions(history: &History) -> BTreeMap<(Group, Key), Partition> {
    let mut partitions: BTreeMap<(Group, Key), Partition> = BTreeMap::new();
    for (id, op) in history.ops().filter(|(_, op)| op.outcome != Outcome::Fail) {
        let Some(group) = op.group else { continue };
        let is_own = |delivery: &&mut Delivery| {
            let fetch = history.op(delivery.op);
            (fetch.process, fetch.rare().node) == (op.process, op.rare().node)
        };
        for &(key, step) in &op.rare().share {
            let partition = partitions.entry((group, key)).or_default();
            match step {
                ShareStep::Acquire { offset, value, count, since } if op.is_ok() => {
                    let delivery = Delivery { op: id, value, count, since, acknowledged: None };
                    partition.records.entry(offset).or_default().deliveries.push(delivery);
                }
                ShareStep::Acknowledge { is_accept, first, last } => {
                    for (_, record) in partition.records.range_mut(first..=last) {
                        record.may_be_accepted |= is_accept;
                        if let Some(delivery) = record.deliveries.iter_mut().rfind(is_own).filter(|_| op.is_ok()) {
                            delivery.acknowledged.get_or_insert((id, is_accept));
                        }
                    }
                }
                ShareStep::Finished { offset, delivery_limit } if op.is_ok() => {
                    partition.finished = partition.finished.max(Some((offset, delivery_limit, id)));
                }
                ShareStep::Acquire { .. } | ShareStep::Finished { .. } => {}
            }
        }
    }
    partitions
}

/// Compares a delivered record with the log.
fn content(
    history: &History,
    versions: &Versions,
    (key, offset): (Key, Offset),
    delivery: &Delivery,
    findings: &mut Findings<'_>,
) {
    let log = versions.key(key);
    let writer = log.fact(delivery.value).and_then(Fact::writer);
    let is_in_log = log.index(offset).map(|index| log.at(index).iter().any(|slot| slot.value == delivery.value));
    let (kind, problem) = match (writer.map(|writer| history.op(writer).outcome), is_in_log) {
        (None, _) => (Kind::PhantomRead, "no producer sent it"),
        (Some(Outcome::Fail), _) => (Kind::AbortedRead, "its writer failed"),
        (_, Some(false)) => (Kind::InconsistentOffsets, "the log has another value there"),
        (_, None) if history.final_phase.is_some() => (Kind::LostWrite, "it is missing in the final phase"),
        _ => return,
    };
    findings.add(kind, Some(key), || {
        let (value, offset, key) = (delivery.value, offset.get(), history.key(key));
        let what = format!("value {value} at offset {offset} of {key} was acquired, but {problem}");
        (what, writer.into_iter().chain([delivery.op]).collect())
    });
}

/// Reports `later` if it contradicts an acknowledgement that it follows.
fn redelivery(
    history: &History,
    (group, key, offset): (Group, Key, Offset),
    record: &Record,
    later: &Delivery,
    findings: &mut Findings<'_>,
) {
    let node = |op: OpId| history.op(op).rare().node;
    let contradicted = record.deliveries.iter().filter_map(|earlier| {
        let (acknowledgement, is_accept) = earlier.acknowledged?;
        let follows = history.op(acknowledgement).ended() < later.since;
        let kind = if later.acknowledged.is_none() && node(later.op) != node(acknowledgement) {
            Kind::ShareStaleDelivery
        } else if is_accept {
            Kind::ShareRedelivered
        } else {
            Kind::DeliveryCountRegressed
        };
        (follows && (is_accept || later.count <= earlier.count)).then_some((kind, earlier, acknowledgement, is_accept))
    });
    // The kinds are declared from the most serious to the allowed one.
    if let Some((kind, earlier, acknowledgement, is_accept)) = contradicted.min_by_key(|(kind, ..)| *kind) {
        findings.add(kind, Some(key), || {
            let (group, key, offset) = (history.group(group), history.key(key), offset.get());
            let (before, now, verb) = (earlier.count, later.count, if is_accept { "accepted" } else { "released" });
            let what = format!(
                "group {group} delivered offset {offset} of {key} with count {now} after it was {verb} with count {before}"
            );
            let own = later.acknowledged.map(|(op, _)| op);
            (what, [earlier.op, acknowledgement, later.op].into_iter().chain(own).collect())
        });
    }
}

fn losses(
    history: &History,
    versions: &Versions,
    (group, key): (Group, Key),
    partition: &Partition,
    findings: &mut Findings<'_>,
) {
    let Some((end, limit, observation)) = partition.finished else { return };
    let log = versions.key(key);
    for slot in log.slots.iter().take_while(|slot| slot.offset < end) {
        let record = partition.records.get(&slot.offset);
        let deliveries = record.map_or(&[][..], |record| &record.deliveries[..]);
        let is_archived = deliveries.iter().any(|delivery| delivery.count >= limit);
        let Some(fact) = log.fact(slot.value).filter(|fact| fact.is_owed) else { continue };
        if is_archived || record.is_some_and(|record| record.may_be_accepted) {
            continue;
        }
        findings.add(Kind::ShareLost, Some(key), || {
            let (group, key, value, offset) = (history.group(group), history.key(key), slot.value, slot.offset.get());
            let what = format!(
                "group {group} finished value {value} at offset {offset} of {key} after {} deliveries and no accept",
                deliveries.len()
            );
            let delivered = deliveries.iter().map(|delivery| delivery.op);
            (what, fact.writer().into_iter().chain(delivered).chain([observation]).collect())
        });
    }
}
