//! Checks of the brokers' processes: limits, certificates and versions.

use std::collections::BTreeMap;

use jackdaw_client::human;

use super::facts::Facts;
use super::finding::{Finding, Severity};
use crate::nodes::NodeStats;

/// The share of a limit from which it is reported.
const NEAR_LIMIT: f64 = 0.8;
/// The broker logs warnings from the same time on.
const CERTIFICATE_NOTICE_MS: i64 = 14 * 24 * 3_600_000;

fn stats(facts: &Facts) -> impl Iterator<Item = (i32, &NodeStats)> {
    facts.status.nodes.iter().filter_map(|node| Some((node.id, node.stats.as_ref()?)))
}

fn is_near((used, limit): &(u64, u64)) -> bool {
    *limit > 0 && *used as f64 >= *limit as f64 * NEAR_LIMIT
}

pub(super) fn limits(facts: &Facts) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (id, stats) in stats(facts) {
        if let Some((open, limit)) = stats.open_descriptors.zip(stats.max_descriptors).filter(is_near) {
            let finding = Finding::new(Severity::Critical, "descriptors", format!("broker {id} is low on descriptors"))
                .with_evidence(format!(
                    "{open} of {limit} file descriptors are open, {} for connections",
                    stats.connections
                ))
                .with_consequence("At the limit, the broker accepts no connections and cannot open segments.")
                .with_fix(format!(
                    "On its host, raise the hard limit (LimitNOFILE={} for systemd), and restart the broker.",
                    limit.saturating_mul(2).max(1 << 20)
                ))
                .with_command("sudo systemctl edit jackdaw");
            findings.push(finding);
        }
        if let Some((open, limit)) = Some(stats.connections).zip(stats.max_connections).filter(is_near) {
            let finding =
                Finding::new(Severity::Warning, "connections", format!("broker {id} is near max.connections"))
                    .with_evidence(format!("{open} of {limit} connections are open"))
                    .with_consequence("At the limit, new clients cannot connect.")
                    .with_fix("Find the clients with many connections in `jackdaw client list`, or raise the limit.")
                    .with_command(format!(
                        "jackdaw config set max.connections={} --broker {id}",
                        limit.saturating_mul(2)
                    ));
            findings.push(finding);
        }
    }
    findings
}

pub(super) fn certificates(facts: &Facts) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (id, stats) in stats(facts) {
        for certificate in &stats.certificates {
            let (severity, state) = match certificate.expires_ms.saturating_sub(facts.now_ms) {
                ..=0 => (Severity::Critical, "has expired".to_owned()),
                left @ ..CERTIFICATE_NOTICE_MS => (Severity::Warning, format!("expires in {}", human::duration(left))),
                _ => continue,
            };
            let summary = format!("the certificate chain of listener {} on broker {id} {state}", certificate.listener);
            let expiry = human::time_text(certificate.expires_ms);
            let finding = Finding::new(severity, "certificate-expiry", summary)
                .with_evidence(format!("{} is valid until {expiry}", certificate.subject))
                .with_consequence("After that time, clients and nodes cannot open TLS connections to this listener.")
                .with_fix(
                    "Rename a renewed keystore over the file that this command shows. If a root CA expires, first add its \
                     successor to all truststores. No restart is needed.",
                )
                .with_command(format!("jackdaw config get '*ssl.keystore.location' --broker {id}"));
            findings.push(finding);
        }
    }
    findings
}

pub(super) fn versions(facts: &Facts) -> Vec<Finding> {
    let mut brokers: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (id, stats) in stats(facts) {
        brokers.entry(&stats.version).or_default().push(id.to_string());
    }
    if brokers.len() < 2 {
        return Vec::new();
    }
    let versions: Vec<String> =
        brokers.iter().map(|(version, ids)| format!("{version} on broker {}", ids.join(", "))).collect();
    let finding = Finding::new(Severity::Warning, "mixed-versions", "the brokers run different versions")
        .with_evidence(versions.join("; "))
        .with_consequence("New features stay disabled, and the older brokers lack the latest fixes.")
        .with_fix("Finish the rolling upgrade: upgrade and restart one node at a time, and run this after each.")
        .with_command("jackdaw cluster health --wait");
    vec![finding]
}
