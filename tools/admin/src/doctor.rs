//! Checks of machines, configuration and cluster. `facts` gathers what they need, and each check is a pure function.

mod backups;
mod balancer;
mod compaction;
mod consumers;
mod differences;
mod discarded;
mod disk_waits;
mod diskless;
mod facts;
mod finding;
mod machines;
mod memory;
mod mirrors;
mod misuse;
mod rejected_tls;
mod replication;
mod safeguards;
mod savings;
mod schemas;
mod self_reports;
mod share_groups;
mod shared_addresses;
mod storage;
mod symptoms;
mod throttles;
mod tiering;
mod transactions;

use jackdaw_client::{Client, ClientError};

use facts::{Facts, Source};
use finding::Severity;
pub use finding::{Diagnosis, Finding, Outcome, Verdict};

type Run = fn(&Facts) -> Vec<Finding>;

const PROBLEMS: &[Source] = &[Source::Stats, Source::SelfReports, Source::Problems];

/// The name of each check, and the facts without which it is unknown.
const CHECKS: &[(&str, Run, &[Source])] = &[
    ("nodes", replication::nodes, &[Source::Controller]),
    ("in-sync replicas", replication::in_sync_replicas, &[]),
    ("replication settings", replication::settings, &[Source::Configs]),
    ("leader balance", replication::leader_balance, &[]),
    ("disks", storage::disks, &[Source::Disks]),
    ("retention against free space", storage::retention, &[Source::Disks, Source::Configs, Source::Growth]),
    ("lag against retention", consumers::lag, &[Source::Groups, Source::Configs]),
    (finding::DEFAULTS_CHECK, differences::retention_defaults, &[Source::BrokerConfigs]),
    (finding::ADDRESSES_CHECK, shared_addresses::findings, &[Source::BrokerConfigs]),
    (finding::THROTTLES_CHECK, throttles::findings, &[Source::Controller, Source::Configs, Source::BrokerConfigs]),
    ("descriptors and connections", machines::limits, &[Source::Stats]),
    ("certificates", machines::certificates, &[Source::Stats]),
    ("certificate renewals", rejected_tls::findings, PROBLEMS),
    ("open transactions", transactions::findings, PROBLEMS),
    ("compaction", compaction::findings, PROBLEMS),
    ("share groups", share_groups::dropped_records, PROBLEMS),
    ("versions", machines::versions, &[Source::Stats]),
    ("clocks", differences::clocks, &[Source::Stats, Source::SelfReports, Source::Clocks]),
    ("client misuse", misuse::findings, &[Source::Clients]),
    ("disk waits", disk_waits::findings, &[Source::Clients, Source::DiskWaits]),
    ("mirrors", mirrors::findings, &[Source::Mirrors]),
    ("discarded records", discarded::findings, &[Source::Stats, Source::SelfReports]),
    ("tiered storage", object_store, &[Source::Tiering]),
    ("deletion hold", safeguards::deletion_hold, &[Source::Stats]),
    ("ACL enforcement", safeguards::acl_enforcement, &[Source::Stats]),
    ("racks", balancer::racks, &[Source::Configs]),
    ("balancer", balancer::findings, &[Source::Controller, Source::Balancer]),
    (finding::MEMORY_CHECK, memory::budgets, &[Source::Stats, Source::Budgets, Source::SelfReports]),
    ("stored schemas", |facts| schemas::findings(&facts.schemas), &[Source::Stats, Source::Schemas]),
    ("background tasks", self_reports::failed_tasks, &[Source::Stats, Source::SelfReports]),
    ("slow disks and nodes", self_reports::degraded_dirs, &[Source::Stats, Source::SelfReports]),
    ("advertised addresses", symptoms::addresses, &[Source::Stats, Source::SelfReports, Source::Addresses]),
    ("recurring errors", symptoms::recurring_errors, &[Source::Stats, Source::SelfReports, Source::Symptoms]),
];

fn object_store(facts: &Facts) -> Vec<Finding> {
    if facts.status.drill {
        return backups::downloads(facts).into_iter().collect();
    }
    let diskless = [diskless::fallback(facts), diskless::defaults(facts), diskless::deletion(facts)];
    let backups = [backups::downloads(facts), backups::defaults(facts)];
    tiering::findings(facts).into_iter().chain(backups.into_iter().chain(diskless).flatten()).collect()
}

/// Gathers the facts and runs all checks.
pub async fn diagnose(client: &Client) -> Result<Diagnosis, ClientError> {
    Ok(examine(&facts::gather(client).await?))
}

fn examine(facts: &Facts) -> Diagnosis {
    let mut diagnosis = Diagnosis { problems: crate::health::problems(&facts.status), ..Diagnosis::default() };
    for &(name, run, sources) in CHECKS {
        let (advice, findings): (Vec<_>, Vec<_>) =
            run(facts).into_iter().partition(|it| it.severity == Severity::Advice);
        let lacking = facts.unknown.iter().filter(|(source, _)| sources.contains(source));
        let unknown: Vec<_> = lacking.map(|(_, unknown)| unknown.clone()).collect();
        let outcome = match (findings.is_empty(), unknown.is_empty()) {
            (false, _) => Outcome::Failed,
            (true, false) => Outcome::Unknown,
            (true, true) => Outcome::Passed,
        };
        diagnosis.findings.extend(findings);
        diagnosis.advice.extend(advice);
        diagnosis.checks.push(finding::Check { name, outcome, unknown });
    }
    diagnosis.findings.sort_by_key(|finding| finding.severity);
    diagnosis.advice.extend([safeguards::drill(facts), safeguards::conditional_writes(facts)].into_iter().flatten());
    diagnosis.advice.extend(self_reports::off_by_default(facts));
    diagnosis.advice.extend(savings::advice(facts));
    let topics = facts.topics.values().filter(|topic| !topic.internal || facts.tiering.has_backup_target(&topic.name));
    diagnosis.restore = topics.filter_map(|topic| Some((topic.name.clone(), facts.tiering.loss(topic)?))).collect();
    diagnosis
}

#[cfg(test)]
mod tests;
