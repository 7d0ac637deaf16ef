//! The check for discarded records that were committed, or may have been, for strays, and for records that a broker's disks have lost.

use indicatif::HumanBytes;
use jackdaw_client::{escape, human};
use jackdaw_protocol::messages::describe_node_response::StrayPartitions;

use super::facts::Facts;
use super::finding::{Finding, Severity};
use crate::nodes::DiscardIncident;

/// How many incidents the evidence names.
const NAMED: usize = 3;

pub(super) fn findings(facts: &Facts) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (id, stats) in facts.status.nodes.iter().filter_map(|node| Some((node.id, node.stats.as_ref()?))) {
        findings.extend(stats.possible_losses.map(|partitions| possible_loss(id, partitions)));
        findings.extend(stats.rolled_back_to_ms.map(|time_ms| rollback(id, time_ms)));
        findings.extend(stats.strays.iter().map(|it| strays(id, it)));
        for entries in by_dir(&stats.discard_incidents) {
            let summary = format!("broker {id} has discarded committed records in {}", entries[0].log_dir);
            findings.push(explained(Finding::new(Severity::Critical, "committed-records-discarded", summary), entries));
        }
        for entries in by_dir(&stats.unconfirmed_discards) {
            let summary = format!(
                "broker {id} has discarded records in {} that may have been committed, after an unclean election",
                entries[0].log_dir
            );
            findings
                .push(explained(Finding::new(Severity::Warning, "unconfirmed-records-discarded", summary), entries));
        }
    }
    let with_discarded_acks = facts.self_reports.iter().filter(|(_, report)| report.discarded_acks > 0);
    findings.extend(with_discarded_acks.map(|(id, report)| discarded_acks(*id, report.discarded_acks)));
    findings
}

fn discarded_acks(id: i32, records: u64) -> Finding {
    let counted = if records == 1 { "1 record".to_owned() } else { format!("{records} records") };
    let summary = format!("broker {id} has discarded {counted} that it had acknowledged with acks=1");
    Finding::new(Severity::Warning, "acks-1-records-discarded", summary)
        .with_evidence("it was replaced after a failure, before its followers had them; its log names the partitions")
        .with_consequence("The partitions lack them. The broker erases its copy after log.discarded.retention.ms.")
        .with_fix(
            "On the broker's host, print them with `jackdaw log discarded --records`, and produce them again. Producers with \
             acks=all lose nothing. This finding ends after a day, or with a restart.",
        )
}

fn possible_loss(id: i32, partitions: i64) -> Finding {
    let counted = if partitions == 1 { "1 partition".to_owned() } else { format!("{partitions} partitions") };
    let summary = format!("broker {id} may have lost records of {counted} without an intact replica");
    Finding::new(Severity::Critical, "records-may-be-lost", summary)
        .with_evidence(
            "startup found their logs missing, incomplete or rolled back; the file possible-loss.json in one of the broker's log \
             directories lists them",
        )
        .with_consequence("The partitions continue with what is left, and new records reuse the offsets of lost ones.")
        .with_fix(
            "If another disk or a backup has a partition's directory, print its records with `jackdaw log discarded --records DIR \
             --from-offset OFFSET`, where OFFSET is the partition's end offset in that file, and pass them to `jackdaw produce \
             --json`. Then delete the file.",
        )
}

fn strays(id: i32, strays: &StrayPartitions) -> Finding {
    let StrayPartitions { log_dir, partitions, bytes, .. } = strays;
    let counted =
        if *partitions == 1 { "1 stray partition".to_owned() } else { format!("{partitions} stray partitions") };
    Finding::new(Severity::Warning, "stray-partitions", format!("broker {id} keeps {counted} in {log_dir}"))
        .with_evidence(format!("{} of logs that the metadata does not assign to it", HumanBytes(bytes.unsigned_abs())))
        .with_consequence(
            "They take disk space. A stray expires log.discarded.retention.ms after startup if its partition has a full ISR \
             elsewhere, and has had no unclean election. Any other one stays.",
        )
        .with_fix("On the broker's host, list them with this command, and delete the directories that you do not need.")
        .with_command(format!("jackdaw log discarded {}", escape::last_argument(log_dir)))
}

fn rollback(id: i32, time_ms: i64) -> Finding {
    let evidence = match time_ms {
        ..=1 => "its file last-write-time is missing or corrupt".to_owned(),
        _ => {
            format!("its last write is from {}, and the controller has recorded a later one", human::time_text(time_ms))
        }
    };
    let summary = format!("broker {id} was started on a log directory that lacks its latest writes");
    Finding::new(Severity::Warning, "log-directory-rolled-back", summary)
        .with_evidence(evidence)
        .with_consequence("A partition without an intact replica on another broker has lost the records since then.")
        .with_fix(
            "Nothing, unless the finding records-may-be-lost appears too. The missing writes are on the disk that the broker used \
             before: the original if this is a snapshot, or the snapshot if you have returned to the original. A restart ends this \
             finding.",
        )
}

fn by_dir(entries: &[DiscardIncident]) -> impl Iterator<Item = &[DiscardIncident]> {
    entries.chunk_by(|one, other| one.log_dir == other.log_dir)
}

fn explained(finding: Finding, incidents: &[DiscardIncident]) -> Finding {
    let dir = &incidents[0].log_dir;
    let mut evidence: Vec<String> = incidents.iter().take(NAMED).map(describe).collect();
    evidence.extend((incidents.len() > NAMED).then(|| "and more".to_owned()));
    finding
        .with_evidence(evidence.join("; "))
        .with_consequence(
            "The partition may lack acknowledged records. The broker erases its copy after log.discarded.retention.ms, or \
             earlier if it exceeds log.discarded.max.disk.percent or the partition deletes those offsets.",
        )
        .with_fix(
            "On the broker's host, list the entries with this command, print their records with --records, and produce them \
             again. Then delete the entries' directories.",
        )
        .with_command(format!("jackdaw log discarded {}", escape::last_argument(dir)))
}

fn describe(incident: &DiscardIncident) -> String {
    let DiscardIncident { topic, partition, reason, first_offset, end_offset, kept_from, .. } = incident;
    let name =
        topic.as_ref().map_or_else(|| "a topic that you may not describe".to_owned(), |it| format!("{it}-{partition}"));
    let kept = match kept_from {
        from if from >= end_offset => "none are kept".to_owned(),
        from if from > first_offset => format!("kept from {from}"),
        _ => "all are kept".to_owned(),
    };
    let (last, time) = (end_offset.saturating_sub(1), human::time_text(incident.time_ms));
    format!("offsets {first_offset} to {last} of {name} at {time} ({reason}, {kept})")
}
