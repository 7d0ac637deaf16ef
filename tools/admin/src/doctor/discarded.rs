//! The check for discarded records that were committed, or may have been, and for records that a rollback has removed.

use jackdaw_client::{escape, human};

use super::facts::Facts;
use super::finding::{Finding, Severity};
use crate::nodes::DiscardIncident;

/// How many incidents the evidence names.
const NAMED: usize = 3;

pub(super) fn findings(facts: &Facts) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (id, stats) in facts.status.nodes.iter().filter_map(|node| Some((node.id, node.stats.as_ref()?))) {
        findings.extend(stats.rolled_back_to_ms.map(|time_ms| rollback(id, time_ms)));
        for entries in by_dir(&stats.discard_incidents) {
            let summary = format!("broker {id} has discarded committed records in {}", entries[0].log_dir);
            findings.push(explained(Finding::new(Severity::Critical, "committed-records-discarded", summary), entries));
        }
        for entries in by_dir(&stats.unconfirmed_discards) {
            let summary = format!(
                "broker {id} has discarded records in {} that may have been committed, after an election that followed a crash \
                 or was unclean",
                entries[0].log_dir
            );
            findings
                .push(explained(Finding::new(Severity::Warning, "unconfirmed-records-discarded", summary), entries));
        }
    }
    findings
}

fn rollback(id: i32, time_ms: i64) -> Finding {
    let evidence = match time_ms {
        ..=1 => "its file last-write-time is missing or corrupt".to_owned(),
        _ => {
            format!("its last write is from {}, and the controller has recorded a later one", human::time_text(time_ms))
        }
    };
    Finding::new(Severity::Warning, "log-directory-rolled-back", format!("broker {id} runs on an old copy of a log directory"))
        .with_evidence(evidence)
        .with_consequence("A partition without an intact replica on another broker has lost the records since then.")
        .with_fix(
            "If such partitions exist and the original disk does too, stop the broker and mount that. Keep this copy, because only \
             it has their newest records. The finding then appears once more, for the original disk. A restart ends it.",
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
             earlier if its disk fills or the partition deletes those offsets.",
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
