//! The problems that this broker reports to `doctor`, because only an operator can fix them.

use std::sync::Arc;

use jackdaw_protocol::problem_report::{DroppedInPartition, DroppedRecords, Partitions, ProblemReport, RejectedTls};
use jackdaw_security::acl::{Operation, ResourceType};

use crate::api::Context;
use crate::transactions::blocking::Blocking;

/// The most partitions that are named for one problem.
const MAX_EXAMPLES: usize = 20;
/// The most bytes of names in the report of dropped records. A group id can have 32 KiB.
const MAX_DROPPED_NAME_BYTES: usize = 64 * 1024;

/// Visits every partition of this broker, so it must not run on a request worker.
pub(super) fn report(ctx: &Context<'_>) -> ProblemReport {
    let (broker, registry) = (ctx.broker, ctx.broker.topics.registry());
    let (mut late, mut idle) = (Vec::new(), Vec::new());
    for partition in registry.topics().flat_map(|topic| topic.partitions()) {
        let list = match Blocking::of(broker, partition) {
            Some(Blocking::Late) => &mut late,
            Some(Blocking::Idle) => &mut idle,
            None => continue,
        };
        list.push((partition.topic().clone(), partition.index()));
    }
    let uncleanable = broker.cleaner.uncleanable().into_iter().map(|it| (it.topic, it.partition)).collect();
    let rejected_tls = broker.tls.rejections().filter_map(|(listener, rejection)| {
        Some(RejectedTls { listener: listener.to_owned(), reason: rejection?.to_string() })
    });
    ProblemReport {
        late_transactions: summarize(ctx, late),
        idle_transactions: summarize(ctx, idle),
        uncleanable: summarize(ctx, uncleanable),
        rejected_tls: rejected_tls.collect(),
        dropped_records: Some(dropped_records(ctx)),
    }
}

fn dropped_records(ctx: &Context<'_>) -> DroppedRecords {
    let mut report = DroppedRecords::default();
    let mut name_bytes = 0;
    for (key, dropped) in ctx.broker.share_leader.drops.current(ctx.broker.clock.monotonic().as_millis() as u64) {
        let needed = key.group.len() + dropped.topic.len();
        if name_bytes + needed <= MAX_DROPPED_NAME_BYTES
            && ctx.would_be_allowed(Operation::Describe, ResourceType::Group, &key.group)
            && ctx.would_be_allowed(Operation::Describe, ResourceType::Topic, &dropped.topic)
        {
            name_bytes += needed;
            report.partitions.push(DroppedInPartition {
                group: key.group.to_string(),
                topic: dropped.topic.to_string(),
                partition: key.partition,
                records: dropped.records,
                first_offset: dropped.first_offset,
            });
        } else {
            report.other_records += dropped.records;
        }
    }
    report
}

fn summarize(ctx: &Context<'_>, mut partitions: Vec<(Arc<str>, i32)>) -> Partitions {
    partitions.sort_unstable();
    let visible =
        partitions.iter().filter(|(topic, _)| ctx.would_be_allowed(Operation::Describe, ResourceType::Topic, topic));
    let examples = visible.take(MAX_EXAMPLES).map(|(topic, index)| (topic.to_string(), *index)).collect();
    Partitions { count: partitions.len(), examples }
}
