//! Reports partitions that a broker cannot compact.

use jackdaw_protocol::problem_report::ProblemReport;

use super::facts::Facts;
use super::finding::{Finding, Severity};
use super::self_reports;

pub(super) fn findings(facts: &Facts) -> Vec<Finding> {
    let finding = |(id, report): (i32, &ProblemReport)| {
        let partitions = self_reports::name_partitions(&report.uncleanable)?;
        let finding = Finding::new(Severity::Warning, "uncleanable-partitions", format!("broker {id} cannot compact some partitions"))
            .with_evidence(format!("compaction has failed for {partitions}"))
            .with_consequence("Their logs grow until the disk is full, and deleted keys keep their old values on the disk.")
            .with_fix(
                "The broker's log has the cause. If the disk lacks the space for a segment's copy, free some, and compaction \
                 resumes. Fix any other cause, and restart the broker.",
            )
            .with_command("jackdaw log-dir list");
        Some(finding)
    };
    self_reports::problems(facts).filter_map(finding).collect()
}
