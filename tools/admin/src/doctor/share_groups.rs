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
    let named = by_group_and_topic.into_iter().map(|((group, topic), partitions)| in_topic(group, topic, &partitions));
    let others = reports().map(|report| report.other_records).fold(0, u64::saturating_add);
    named.chain((others > 0).then(|| unnamed(others))).collect()
}

/// A partition whose leader has changed can be listed once for each leader.
fn in_topic(group: &str, topic: &str, partitions: &[&DroppedInPartition]) -> Finding {
    let records = partitions.iter().map(|dropped| dropped.records).fold(0, u64::saturating_add);
    let mut first_offsets = BTreeMap::new();
    for dropped in partitions {
        let first = first_offsets.entry(dropped.partition).or_insert(dropped.first_offset);
        *first = dropped.first_offset.min(*first);
    }
    let places = first_offsets.iter().map(|(partition, offset)| format!("offset {offset} of partition {partition}"));
    let command = first_offsets.first_key_value().filter(|_| group.len() <= escape::MAX_REPEATED_BYTES).map(
        |(partition, offset)| {
            let names = format!("{} {}", escape::shell_word(group), escape::shell_word(topic));
            format!("jackdaw group reset --offset {offset} --partition {partition} -- {names}")
        },
    );
    let summary = format!("share group {} has dropped {records} records of {topic}", escape::abbreviate(group));
    Finding::new(Severity::Warning, KIND, summary)
        .with_evidence(format!(
            "they reached share.delivery.count.limit without a dead-letter topic, beginning at {}",
            Vec::from_iter(places).join(", ")
        ))
        .with_consequence(CONSEQUENCE)
        .with_fix(
            "Fix the cause, stop the members, and reset each of these partitions to its offset. That also repeats the \
             later records. To keep such records in future, set errors.deadletterqueue.topic.name on the group.",
        )
        .with_optional_command(command)
}

fn unnamed(records: u64) -> Finding {
    Finding::new(Severity::Warning, KIND, format!("share groups that are not listed have dropped {records} records"))
        .with_evidence("you may not describe these groups or their topics, or they are too many to list".to_owned())
        .with_consequence(CONSEQUENCE)
        .with_fix("The brokers' logs name the groups, the partitions and the offsets.")
}
