//! Reports records that share groups have archived at their delivery limit, without a dead letter.

use std::collections::BTreeMap;

use jackdaw_client::escape;
use jackdaw_protocol::problem_report::DroppedInPartition;

use super::facts::Facts;
use super::finding::{Finding, Severity};
use super::self_reports;

const KIND: &str = "share-records-dropped";
const CONSEQUENCE: &str = "No member has accepted them, the group does not deliver them again, and its lag omits them.";

pub(super) fn dropped_records(facts: &Facts) -> Vec<Finding> {
    let reports = || self_reports::problems(facts).filter_map(|(_, report)| report.dropped_records.as_ref());
    let mut by_group_and_topic = BTreeMap::<_, Vec<_>>::new();
    for dropped in reports().flat_map(|report| &report.partitions) {
        by_group_and_topic.entry((&dropped.group, &dropped.topic)).or_default().push(dropped);
    }
    let named =
        by_group_and_topic.into_iter().map(|((group, topic), partitions)| in_topic(facts, group, topic, &partitions));
    let others = reports().map(|report| report.other_records).fold(0, u64::saturating_add);
    named.chain((others > 0).then(|| unnamed(others))).collect()
}

/// A partition whose leader has changed can be listed once for each leader.
fn in_topic(facts: &Facts, group: &str, topic: &str, partitions: &[&DroppedInPartition]) -> Finding {
    let records = partitions.iter().map(|dropped| dropped.records).fold(0, u64::saturating_add);
    let mut first_offsets = BTreeMap::new();
    for dropped in partitions {
        let first = first_offsets.entry(dropped.partition).or_insert(dropped.first_offset);
        *first = dropped.first_offset.min(*first);
    }
    let place = |(&partition, &first): (&i32, &i64)| match reset_offset(facts, group, topic, partition, first) {
        Some(offset) => format!("partition {partition} from offset {first} (reset it to {offset})"),
        None => format!("partition {partition} from offset {first}"),
    };
    let places = first_offsets.iter().map(place);
    let command = first_offsets.iter().find_map(|(&partition, &first)| {
        let offset = reset_offset(facts, group, topic, partition, first)?;
        let names = format!("{} {}", escape::shell_word(group), escape::shell_word(topic));
        Some(format!("jackdaw group reset --offset {offset} --partition {partition} -- {names}"))
    });
    let summary = format!("share group {} has dropped {records} records of {topic}", escape::abbreviate(group));
    Finding::new(Severity::Warning, KIND, summary)
        .with_evidence(format!(
            "they reached share.delivery.count.limit without a dead-letter topic, in {}",
            Vec::from_iter(places).join(", ")
        ))
        .with_consequence(CONSEQUENCE)
        .with_fix(
            "Fix the cause, stop the members, and reset each of these partitions. That also repeats the \
             later records. To keep such records in future, set errors.deadletterqueue.topic.name on the group.",
        )
        .with_optional_command(command.filter(|_| group.len() <= escape::MAX_REPEATED_BYTES))
}

/// The offset that delivers the dropped records again, and skips no earlier record that is still unfinished. `None` if the
/// group's start offset is unknown.
fn reset_offset(facts: &Facts, group: &str, topic: &str, partition: i32, first_dropped: i64) -> Option<i64> {
    let group = facts.groups.iter().find(|it| it.group.group == group)?;
    let position = group.offsets.iter().find(|it| &*it.topic == topic && it.partition == partition)?;
    Some(position.current_offset?.min(first_dropped).max(position.log_start_offset.unwrap_or(0)))
}

fn unnamed(records: u64) -> Finding {
    Finding::new(Severity::Warning, KIND, format!("share groups that are not listed have dropped {records} records"))
        .with_evidence("you may not describe these groups or their topics, or they are too many to list".to_owned())
        .with_consequence(CONSEQUENCE)
        .with_fix("The brokers' logs name the groups, the partitions and the offsets.")
}
