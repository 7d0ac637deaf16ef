//! How far the drain of a broker is, and whether the broker can be stopped.
//!
//! The replicas are those that the broker has now, as the controller counts them, so they include the topics that the
//! principal may not describe. Without the controller, no broker is reported as drained.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use jackdaw_client::{Client, ClientError};
use serde::Serialize;

use crate::status::{self, Node, Status};
use crate::{balancer, health, liveness, members, quorum};

/// The drain of a broker that is cordoned or fenced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Drain {
    pub state: State,
    pub replicas_left: usize,
    /// Whether the node is a voter of the metadata quorum, which a drain does not change.
    #[serde(skip)]
    pub is_voter: bool,
}

/// The states of a drain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    /// It has replicas, and no reassignment is removing one.
    Cordoned,
    /// Reassignments are removing its replicas.
    Draining,
    /// It has no replicas, but the other healthy voters are not a majority.
    NeededByQuorum,
    /// It has no replicas, and can be stopped.
    Drained,
    /// It has no replicas, and is fenced.
    Stopped,
}

impl State {
    /// Its name in JSON.
    pub fn name(self) -> &'static str {
        match self {
            State::Cordoned => "cordoned",
            State::Draining => "draining",
            State::NeededByQuorum => "needed-by-quorum",
            State::Drained => "drained",
            State::Stopped => "stopped",
        }
    }
}

impl Drain {
    /// `None` for a fenced broker whose replicas stay.
    fn new(status: &Status, node: &Node, replicas_left: usize, is_moving: bool) -> Option<Drain> {
        let state = match (replicas_left, is_fenced(node)) {
            (1.., _) if is_moving => State::Draining,
            (1.., true) => return None,
            (1.., false) => State::Cordoned,
            (0, true) => State::Stopped,
            (0, false) if is_needed_by_quorum(status, node) => State::NeededByQuorum,
            (0, false) => State::Drained,
        };
        Some(Drain { state, replicas_left, is_voter: is_voter(node) })
    }

    /// What the operator of broker `id` should do next, in sentences.
    pub fn advice(&self, id: i32) -> String {
        let voter = if self.is_voter { format!("`jackdaw cluster remove-voter {id}` and ") } else { String::new() };
        match self.state {
            State::Cordoned => "None of them is moving. Drain the broker before you remove it.".to_owned(),
            State::Draining => "It may still have the only copy of a partition, so keep it running.".to_owned(),
            State::NeededByQuorum => {
                "Without this voter, there is no active controller. Start or add other voters first.".to_owned()
            }
            State::Drained if self.is_voter => format!(
                "It is still a voter, so the quorum then tolerates fewer failures. To remove it for good, stop it, and \
                 run {voter}`jackdaw cluster unregister {id}`."
            ),
            State::Drained => format!("To remove it for good, stop it, and run `jackdaw cluster unregister {id}`."),
            State::Stopped => {
                format!(
                    "If it was removed on purpose, run {voter}`jackdaw cluster unregister {id}`. Otherwise start it."
                )
            }
        }
    }
}

/// `Draining, 6 replicas left`, or `Drained, safe to stop`.
impl fmt::Display for Drain {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (left, plural) = (self.replicas_left, if self.replicas_left == 1 { "" } else { "s" });
        match self.state {
            State::Cordoned => write!(out, "Cordoned, {left} replica{plural} left"),
            State::Draining => write!(out, "Draining, {left} replica{plural} left"),
            State::NeededByQuorum => out.write_str("Drained, but the metadata quorum needs it"),
            State::Drained => out.write_str("Drained, safe to stop"),
            State::Stopped => out.write_str("Down, no replicas left"),
        }
    }
}

/// Whether all of a broker's working disks are cordoned. False if it has reported none.
pub fn is_cordoned(node: &Node) -> bool {
    let working = node.disks.iter().flatten().filter(|disk| disk.error.is_none());
    working.map(|disk| disk.is_cordoned).reduce(|all, next| all && next).unwrap_or(false)
}

fn is_fenced(node: &Node) -> bool {
    node.broker == Some("fenced")
}

pub(crate) fn is_voter(node: &Node) -> bool {
    matches!(node.quorum, Some("leader" | "follower"))
}

fn is_needed_by_quorum(status: &Status, node: &Node) -> bool {
    use health::ProblemKind::{DeadNode, LaggingVoter};
    let problems = health::problems(status);
    let is_failing = |id| problems.iter().any(|it| it.node == Some(id) && matches!(it.kind, DeadNode | LaggingVoter));
    let voters = || status.nodes.iter().filter(|it| is_voter(it));
    let others = voters().filter(|it| it.id != node.id && !is_failing(it.id));
    is_voter(node) && others.count() <= voters().count() / 2
}

/// The drains of the cluster, by broker. It sends no request unless a broker is cordoned or fenced.
pub async fn drains(client: &Client, status: &Status) -> Result<BTreeMap<i32, Drain>, ClientError> {
    let candidates = Vec::from_iter(status.nodes.iter().filter(|node| is_cordoned(node) || is_fenced(node)));
    if candidates.is_empty() {
        return Ok(BTreeMap::new());
    }
    if let Some(error) = &status.controller_error {
        return Err(error.clone());
    }
    let client = client.for_controller().await;
    liveness::of_controller(false, || of_controller(&client, status, &candidates)).await
}

/// The same, with a new status.
pub async fn current(client: &Client) -> Result<BTreeMap<i32, Drain>, ClientError> {
    drains(client, &status::status(client).await?).await
}

async fn of_controller(client: &Client, status: &Status, nodes: &[&Node]) -> Result<BTreeMap<i32, Drain>, ClientError> {
    let ongoing = members::reassignments(client).await?;
    let partitions = ongoing.topics.iter().flat_map(|topic| &topic.partitions);
    let losing = BTreeSet::from_iter(partitions.flat_map(|partition| &partition.removing_replicas).map(|id| id.0));
    let mut drains = BTreeMap::new();
    for node in nodes {
        // Apache Kafka does not count them, but a broker reports the logs of all topics.
        let logs = node.disks.iter().flatten().flat_map(|disk| disk.logs.values()).map(BTreeMap::len).sum();
        let left = balancer::replica_count(client, node.id).await?.unwrap_or(node.replicas.max(logs));
        drains.extend(Drain::new(status, node, left, losing.contains(&node.id)).map(|drain| (node.id, drain)));
    }
    Ok(drains)
}

/// A warning for the plan of a drain, if the broker is a voter or that is unknown.
pub async fn voter_warning(client: &Client, id: i32) -> Option<String> {
    let members = match quorum::describe_if_any(client).await {
        Ok(quorum) => quorum?.members,
        Err(error) => {
            return Some(format!("cannot check whether broker {id} is a voter of the metadata quorum: {error}"));
        }
    };
    let voters = Vec::from_iter(members.iter().filter(|it| it.role != "observer").map(|it| it.node));
    voters.contains(&id).then(|| {
        format!(
            "broker {id} stays a voter of the metadata quorum, which needs {} of its {} voters running; to remove the \
             node for good, also run `jackdaw cluster remove-voter {id}`",
            voters.len() / 2 + 1,
            voters.len()
        )
    })
}

#[cfg(test)]
mod tests;
