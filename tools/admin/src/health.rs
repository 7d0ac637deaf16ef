//! The problems that make a cluster unhealthy. Pure.

use std::collections::BTreeSet;

use jackdaw_client::human;
use serde::Serialize;

use crate::nodes::NodeStats;
use crate::status::{Node, Status, Troubled};
use crate::survey::Unknown;
use crate::{liveness, nodes};

/// A voter that the leader has not heard from for this long is considered down.
const VOTER_TIMEOUT_MS: i64 = 5_000;
/// A voter that lacks more metadata records than this is lagging.
const VOTER_MAX_LAG: i64 = 1_000;
/// How many examples a message names.
const NAMED: usize = 5;

/// One reason why the cluster is unhealthy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Problem {
    pub kind: ProblemKind,
    /// The node that it concerns, if it concerns one.
    pub node: Option<i32>,
    pub message: String,
}

/// The kinds of problems.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProblemKind {
    NoController,
    DeadNode,
    LaggingVoter,
    OfflineLogDirectory,
    OfflinePartitions,
    WaitingElections,
    UnderMinIsr,
    UnderReplicated,
}

/// The problems of a cluster; none if it is healthy.
pub fn problems(status: &Status) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut add = |kind, node, message| problems.push(Problem { kind, node, message });
    match &status.controller_error {
        Some(error) if error.is_retriable() => add(ProblemKind::NoController, None, liveness::no_controller(error)),
        _ if status.controller < 0 => add(ProblemKind::NoController, None, "there is no active controller".to_owned()),
        _ => {}
    }
    for node in &status.nodes {
        if let Some((kind, message)) = node_problem(node) {
            add(kind, Some(node.id), message);
        }
        for disk in node.disks.iter().flatten().filter(|disk| disk.offline) {
            let message = format!("log directory {} of broker {} is offline", disk.path, node.id);
            add(ProblemKind::OfflineLogDirectory, Some(node.id), message);
        }
    }
    // Kafka before 4.0 does not list fenced brokers.
    for id in out_of_sync(status).into_iter().filter(|id| status.nodes.iter().all(|node| node.id != *id)) {
        add(ProblemKind::DeadNode, Some(id), format!("broker {id} has replicas, but is not in the cluster"));
    }
    for (kind, state) in [
        (ProblemKind::OfflinePartitions, "offline (no leader)"),
        (ProblemKind::UnderMinIsr, "under min.insync.replicas"),
        (ProblemKind::UnderReplicated, "under-replicated"),
    ] {
        let mut affected = Vec::from_iter(status.troubled.iter().filter(|it| is_affected(kind, it)));
        // The users' topics are the better examples.
        affected.sort_by_key(|it| it.topic.starts_with("__"));
        let names: Vec<String> = affected.iter().map(|it| format!("{}[{}]", it.topic, it.partition)).collect();
        match names.len() {
            0 => {}
            1 => add(kind, None, format!("1 partition is {state}: {}", examples(&names))),
            count => add(kind, None, format!("{count} partitions are {state}: {}", examples(&names))),
        }
    }
    if let Some(wait) = &status.election_wait {
        add(ProblemKind::WaitingElections, None, wait.clone());
    }
    problems
}

/// A warning for each broker that reports lost or corrupt records. They are no [`problems`], because waiting does not end them.
pub fn loss_warnings(status: &Status) -> Vec<String> {
    let reports_loss = |it: &NodeStats| {
        it.possible_losses.or(it.corrupt_partitions).is_some()
            || !it.unconfirmed_discards.is_empty()
            || !it.discard_incidents.is_empty()
    };
    let affected = status.nodes.iter().filter(|node| node.stats.as_ref().is_some_and(reports_loss));
    affected.map(|node| format!("broker {} may have lost records; `jackdaw doctor` has the details", node.id)).collect()
}

/// A warning for a voter that was removed and not added again. It is no problem, because an operator may intend it.
pub fn quorum_warnings(status: &Status) -> Vec<String> {
    let is_voter = |node: &&Node| matches!(node.quorum, Some("leader" | "follower"));
    let voters = status.nodes.iter().filter(is_voter).count();
    let could_vote = |node: &&Node| node.stats.as_ref().is_some_and(|it| it.is_controller) && !is_voter(node);
    let warning = |Node { id, .. }: &Node| {
        format!(
            "node {id} is a controller, but not one of the {voters} voters: run `jackdaw cluster add-voter`, or set its \
             process.roles to broker"
        )
    };
    let mut warnings: Vec<_> = status.nodes.iter().filter(could_vote).filter(|_| voters > 0).map(warning).collect();
    // A dedicated controller that does not vote is not listed.
    if warnings.is_empty() && voters % 2 == 0 && (1..status.nodes.len()).contains(&voters) {
        warnings.push(format!(
            "the quorum has {voters} voters, and tolerates no more failures than one of {}: run `jackdaw cluster add-voter`",
            voters - 1
        ));
    }
    warnings
}

/// What is unknown of the facts that [`problems`] examines. They do not include the statistics of nodes.
pub fn unknown(status: &Status) -> Vec<Unknown> {
    let statistics: Vec<String> = status.nodes.iter().map(|node| nodes::subject(node.id)).collect();
    status.unknown.iter().filter(|unknown| !statistics.contains(&unknown.what)).cloned().collect()
}

/// The brokers that have replicas outside the ISR.
pub(crate) fn out_of_sync(status: &Status) -> BTreeSet<i32> {
    status.troubled.iter().flat_map(|it| it.replicas.iter().filter(|id| !it.in_sync.contains(id))).copied().collect()
}

fn node_problem(node: &Node) -> Option<(ProblemKind, String)> {
    let id = node.id;
    if node.broker == Some("fenced") {
        return Some((ProblemKind::DeadNode, format!("broker {id} is fenced: it is down, or sends no heartbeats")));
    }
    if let Some(error) = &node.silent {
        return Some((ProblemKind::DeadNode, format!("broker {id} is not responding: {error}")));
    }
    if node.quorum != Some("follower") {
        return None;
    }
    // A voter whose broker responds is running.
    let kind = if node.broker.is_some() { ProblemKind::LaggingVoter } else { ProblemKind::DeadNode };
    match (node.heard_ms_ago, node.lag) {
        (Some(ms), _) if ms > VOTER_TIMEOUT_MS => {
            Some((kind, format!("voter {id} has had no contact with the quorum's leader for {}", human::duration(ms))))
        }
        (None, None) => Some((kind, format!("voter {id} has had no contact with the quorum's current leader"))),
        (_, Some(lag)) if lag > VOTER_MAX_LAG => {
            Some((ProblemKind::LaggingVoter, format!("voter {id} is {lag} metadata records behind the leader")))
        }
        _ => None,
    }
}

fn is_affected(kind: ProblemKind, it: &Troubled) -> bool {
    let is_under_replicated = it.replicas().is_under_replicated();
    match kind {
        ProblemKind::OfflinePartitions => it.leader < 0,
        ProblemKind::UnderMinIsr => is_under_replicated && it.min_in_sync.is_some_and(|min| it.in_sync.len() < min),
        _ => is_under_replicated,
    }
}

/// The first few names, and the number of the others.
pub(crate) fn examples(names: &[String]) -> String {
    let (named, others) = names.split_at(names.len().min(NAMED));
    let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    format!("{}{more}", named.join(", "))
}

#[cfg(test)]
mod tests;
