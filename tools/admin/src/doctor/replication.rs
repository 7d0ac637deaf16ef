//! Checks of nodes, replicas and leaders.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_client::{Topic, escape};

use super::facts::Facts;
use super::finding::{Finding, Severity};
use crate::drain::{self, State};
use crate::health::{self, Problem, ProblemKind, examples};
use crate::settings::Values;
use crate::status::{MIN_ISR, Node};

const WAIT: &str = "jackdaw cluster health --wait";
/// The replication factor that tolerates a failure during maintenance.
const SAFE_FACTOR: usize = 3;
/// Leaders are not imbalanced by fewer partitions than this.
const MIN_IMBALANCE: usize = 10;
/// By default, the periodic election returns a broker's partitions within this time after its startup and catch-up.
const LEADERS_RETURN_MS: u64 = 10 * 60_000;

pub(super) fn nodes(facts: &Facts) -> Vec<Finding> {
    let finding = |problem: Problem| {
        let id = problem.node.unwrap_or(-1);
        let finding = match problem.kind {
            ProblemKind::NoController => {
                Finding::new(Severity::Critical, "no-controller", "there is no active controller")
                    .with_consequence("Partitions whose leader fails stay offline, and no metadata can change.")
                    .with_fix(
                        "Start the stopped voters on their hosts. If a majority of them is lost for good, see `jackdaw \
                     cluster recover --help`.",
                    )
            }
            ProblemKind::DeadNode => dead_node(facts, id),
            ProblemKind::LaggingVoter => {
                Finding::new(Severity::Warning, "lagging-voter", format!("voter {id} is lagging"))
                    .with_consequence("If another voter fails, metadata changes wait for this one.")
                    .with_fix("Check its disk and the network to its controller listener, and restart it on its host.")
            }
            _ => return None,
        };
        let command = match problem.kind {
            ProblemKind::LaggingVoter => facts.restart_command(id),
            _ if finding.command.is_some() => finding.command.clone(),
            _ => facts.start_command(),
        };
        Some(finding.with_evidence(problem.message).with_optional_command(command))
    };
    health::problems(&facts.status).into_iter().filter_map(finding).collect()
}

fn dead_node(facts: &Facts, id: i32) -> Finding {
    let Some(drain) = facts.drains.get(&id).filter(|drain| drain.state == State::Stopped) else {
        let is_voter = facts.status.nodes.iter().any(|node| node.id == id && drain::is_voter(node));
        let voter =
            if is_voter { format!(" A lost voter needs `jackdaw cluster remove-voter {id}`.") } else { String::new() };
        return Finding::new(Severity::Critical, "dead-node", format!("node {id} is down"))
            .with_consequence(
                "Its replicas fall behind, and another failure may take partitions or the quorum offline.",
            )
            .with_fix(format!(
                "Check its log, and start it on its host. If a broker is lost for good, move its replicas with \
                 `jackdaw broker drain {id}`, and then run `jackdaw cluster unregister {id}`.{voter}"
            ));
    };
    let (severity, consequence, command) = match drain.is_voter {
        true => {
            (Severity::Critical, "It is still a voter, so another failure may take the quorum offline.", "remove-voter")
        }
        false => (Severity::Warning, "No partition is affected, but the cluster counts as unhealthy.", "unregister"),
    };
    Finding::new(severity, "dead-node", format!("node {id} is down, and has no replicas"))
        .with_consequence(consequence)
        .with_fix(drain.advice(id))
        .with_command(format!("jackdaw cluster {command} {id}"))
}

pub(super) fn in_sync_replicas(facts: &Facts) -> Vec<Finding> {
    let behind: Vec<String> = health::out_of_sync(&facts.status).iter().map(|id| format!("broker {id}")).collect();
    let fix = format!(
        "Start or repair the brokers whose replicas are out of sync ({}), and wait for them to catch up.",
        examples(&behind)
    );
    let finding = |problem: Problem| {
        let finding = match problem.kind {
            ProblemKind::OfflinePartitions => {
                Finding::new(Severity::Critical, "offline-partitions", "partitions are offline")
                    .with_consequence("Clients can neither produce to them nor consume from them.")
                    .with_fix(
                        "Start the brokers that have their replicas. If those are lost for good, `jackdaw topic elect \
                     --unclean` elects the best other replica, and loses the records that it lacks. If no replica is left, it shows how \
                     to continue with an empty one.",
                    )
            }
            ProblemKind::WaitingElections => Finding::new(
                Severity::Critical,
                "waiting-elections",
                "leader elections wait for absent replicas",
            )
            .with_consequence("Records that only those replicas have are lost if another one is elected.")
            .with_fix(
                "Start those brokers. If they are lost for good, `jackdaw topic elect --unclean` elects the best \
                         of the other logs; with --dry-run it shows them.",
            ),
            ProblemKind::UnderMinIsr => {
                Finding::new(Severity::Critical, "under-min-isr", "partitions are under min.insync.replicas")
                    .with_consequence("Producers with acks=all get NOT_ENOUGH_REPLICAS.")
                    .with_fix(&fix)
            }
            ProblemKind::UnderReplicated => {
                Finding::new(Severity::Warning, "under-replicated", "partitions are under-replicated")
                    .with_consequence("New records have fewer copies than the replication factor.")
                    .with_fix(&fix)
            }
            _ => return None,
        };
        Some(finding.with_evidence(problem.message).with_command(WAIT))
    };
    health::problems(&facts.status).into_iter().filter_map(finding).collect()
}

/// The smallest number of replicas of a partition, which a reassignment in progress does not inflate.
fn factor(topic: &Topic) -> usize {
    topic.partitions.values().map(|partition| partition.replicas.len()).min().unwrap_or(0)
}

/// One finding about several topics, whose command fixes the first.
fn about_topics(
    topics: &[&Topic],
    finding: Finding,
    describe: impl Fn(&Topic) -> String,
    command: impl Fn(&Topic) -> String,
) -> Option<Finding> {
    let first = topics.first()?;
    let described: Vec<String> = topics.iter().map(|topic| format!("{} ({})", topic.name, describe(topic))).collect();
    let command = format!("{} {}", command(first), escape::last_argument(&first.name));
    let fix = format!("{}{}", finding.fix, if topics.len() > 1 { " Repeat the command for each topic." } else { "" });
    Some(finding.with_evidence(examples(&described)).with_fix(fix).with_command(command))
}

pub(super) fn settings(facts: &Facts) -> Vec<Finding> {
    let (brokers, mut findings) = (facts.status.brokers, Vec::new());
    let wanted = brokers.min(SAFE_FACTOR);
    let topics = |is_meant: &dyn Fn(&Topic) -> bool| Vec::from_iter(facts.topics.values().filter(|it| is_meant(it)));
    let replicas = |topic: &Topic| format!("replication factor {} with {brokers} brokers", factor(topic));
    let reassign = |_: &Topic| format!("jackdaw topic reassign --replication-factor {wanted}");

    let single = Finding::new(Severity::Warning, "single-replica", "topics have only one replica")
        .with_consequence("A partition is offline whenever its broker is, and its records are lost with one disk.")
        .with_fix("Raise the replication factor.");
    let meant = topics(&|topic| !topic.internal && factor(topic) == 1 && wanted > 1);
    findings.extend(about_topics(&meant, single, replicas, reassign));

    let internal = Finding::new(Severity::Warning, "internal-topic-replicas", "internal topics have too few replicas")
        .with_consequence("One broker's failure can stop groups and transactions, or lose their state.")
        .with_fix("Raise the replication factor.");
    let meant = topics(&|topic| topic.internal && factor(topic) < wanted);
    findings.extend(about_topics(&meant, internal, replicas, reassign));

    let min_isr = |topic: &Topic| facts.config(&topic.name, MIN_ISR).map_or(0, |min| min.max(0) as usize);
    let strict = Finding::new(Severity::Warning, "min-isr-too-high", "topics need every replica for acks=all")
        .with_consequence("Producers with acks=all fail whenever one of the replicas is down, even for a restart.")
        .with_fix("Keep min.insync.replicas below the replication factor.");
    let meant = topics(&|topic| factor(topic) > 1 && min_isr(topic) >= factor(topic));
    let describe = |topic: &Topic| format!("{MIN_ISR}={}, replication factor {}", min_isr(topic), factor(topic));
    let command = |topic: &Topic| match factor(topic) {
        // Another replica keeps the durability that the setting was meant to give.
        factor if factor < wanted && min_isr(topic) < wanted => reassign(topic),
        factor => format!("jackdaw topic alter --config {MIN_ISR}={}", factor - 1),
    };
    findings.extend(about_topics(&meant, strict, describe, command));
    findings.extend(ignored_min_isr(facts));
    findings
}

/// The cluster stores its minimum, so a later change of the files has no effect. Files that differ are still being changed.
fn ignored_min_isr(facts: &Facts) -> Option<Finding> {
    let of_all = |brokers: &BTreeMap<i32, Values>| {
        let first = brokers.values().next()?.number(MIN_ISR)?;
        let all_agree = brokers.values().all(|values| values.number(MIN_ISR) == Some(first));
        (all_agree && brokers.len() == facts.status.brokers).then_some(first)
    };
    let in_files = of_all(&facts.broker_files)?;
    let stored = of_all(&facts.broker_configs).filter(|stored| *stored != in_files)?;
    // An operator who has raised the stored minimum loses no durability to outdated files.
    let severity = if stored < in_files { Severity::Warning } else { Severity::Advice };
    let finding =
        Finding::new(severity, "min-isr-not-applied", format!("{MIN_ISR} in the brokers' files has no effect"))
            .with_evidence(format!("all files have {in_files}, but the cluster stores {stored}"))
            .with_consequence(format!(
                "Topics that inherit the minimum apply {stored} to acks=all, and not {in_files}."
            ))
            .with_fix("Apply the value of the files with this command, or else correct the files.")
            .with_command(format!("jackdaw config set {MIN_ISR}={in_files} --all-brokers"));
    Some(finding)
}

pub(super) fn leader_balance(facts: &Facts) -> Vec<Finding> {
    let serving = facts.status.nodes.iter().filter(|node| node.is_serving());
    let mut preferred: BTreeMap<i32, usize> = serving.map(|node| (node.id, 0)).collect();
    let is_new = |node: &&Node| node.stats.as_ref().is_some_and(|stats| stats.uptime_ms < LEADERS_RETURN_MS);
    let restarted = BTreeSet::from_iter(facts.status.nodes.iter().filter(is_new).map(|node| node.id));
    let (mut displaced, mut overdue, mut findings) = (0, 0, Vec::new());
    for partition in facts.topics.values().flat_map(|topic| topic.partitions.values()) {
        let Some(first) = partition.replicas.first() else { continue };
        let Some(count) = preferred.get_mut(first) else { continue };
        *count += 1;
        let is_displaced = partition.leader != *first && partition.in_sync.contains(first);
        displaced += usize::from(is_displaced);
        overdue += usize::from(is_displaced && !restarted.contains(first));
    }
    let total: usize = preferred.values().sum();
    let limit = MIN_IMBALANCE.max(total / 10);
    if displaced >= limit {
        let severity = if overdue >= limit { Severity::Warning } else { Severity::Advice };
        let finding = Finding::new(severity, "leader-imbalance", "partitions are not on their preferred leaders")
            .with_evidence(format!(
                "{displaced} of {total} partitions have another leader, although the preferred one is in sync"
            ))
            .with_consequence("Some brokers serve more than their share of the traffic.")
            .with_fix("Run a preferred leader election.")
            .with_command("jackdaw topic elect");
        findings.push(finding);
    }
    let mean = total / preferred.len().max(1);
    if let Some((id, &most)) = preferred.iter().max_by_key(|(_, count)| **count)
        && most >= mean + MIN_IMBALANCE.max(mean / 2)
    {
        let summary = format!("broker {id} is the preferred leader of too many partitions");
        let finding = Finding::new(Severity::Warning, "assignment-imbalance", summary)
            .with_evidence(format!("it is first in the assignment of {most} partitions; the mean is {mean}"))
            .with_consequence("It reaches its limits while other brokers have spare capacity.")
            .with_fix("Reassign partitions. The command shows its plan before it moves any.")
            .with_command("jackdaw cluster rebalance");
        findings.push(finding);
    }
    findings
}
