//! Reports a renewed keystore, truststore or revocation list that a broker does not use.

use super::facts::Facts;
use super::finding::{Finding, Severity};
use super::self_reports;

pub(super) fn findings(facts: &Facts) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (id, report) in self_reports::problems(facts) {
        for rejected in &report.rejected_tls {
            let summary = format!("broker {id} has rejected the new TLS files of listener {}", rejected.listener);
            let finding = Finding::new(Severity::Warning, "certificate-rejected", summary)
                .with_evidence(&rejected.reason)
                .with_consequence(
                    "The renewal is not in effect. A restart loads the rejected files, so the broker may then fail to start \
                     or to rejoin.",
                )
                .with_fix("Correct the file, or restore the previous one, before the next restart. This command shows the paths.")
                .with_command(format!("jackdaw config get '*ssl.*.location' --broker {id}"));
            findings.push(finding);
        }
    }
    findings
}
