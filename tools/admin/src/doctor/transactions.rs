//! Reports open transactions that hold back the last stable offset of a partition.

use super::facts::Facts;
use super::finding::{Finding, Severity};
use super::self_reports;

const CONSEQUENCE: &str = "The last stable offset cannot advance, so read_committed consumers and compaction wait at the \
                           transaction's first record.";
const FIND: &str = "jackdaw txn find-hanging";

pub(super) fn findings(facts: &Facts) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (id, report) in self_reports::problems(facts) {
        if let Some(partitions) = self_reports::name_partitions(&report.late_transactions) {
            let summary = format!("hanging transactions block partitions that broker {id} leads");
            let finding = Finding::new(Severity::Critical, "late-transaction", summary)
                .with_evidence(format!(
                    "a transaction has been open for longer than transaction.max.timeout.ms in {partitions}"
                ))
                .with_fix("List the transactions with this command, and abort each with `jackdaw txn abort`.");
            findings.push(finding);
        }
        // Only advice: Flink keeps a transaction open until its next checkpoint, and the coordinator aborts one that times out.
        if let Some(partitions) = self_reports::name_partitions(&report.idle_transactions) {
            let summary = format!("idle transactions block partitions that broker {id} leads");
            let finding = Finding::new(Severity::Advice, "idle-transaction", summary)
                .with_evidence(format!("an open transaction has had no record for over 5 minutes in {partitions}"))
                .with_fix(
                    "If its application has stopped for good, abort it with `jackdaw txn abort` instead of waiting for its \
                     timeout. This command shows its transactional id.",
                );
            findings.push(finding);
        }
    }
    findings.into_iter().map(|finding| finding.with_consequence(CONSEQUENCE).with_command(FIND)).collect()
}
