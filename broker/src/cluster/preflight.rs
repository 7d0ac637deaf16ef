//! Startup checks of this node against the responses of its configured controllers, before it touches its data. They
//! detect a directory of another cluster, a node id that is in use, and differing voter lists. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// Who a node says it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Who {
    /// Its `node.id`.
    pub(crate) node: i32,
    /// The cluster that it is of, if it is settled.
    pub(crate) cluster: Option<String>,
    /// Its directories are of no cluster yet, whatever it was told. The others need not know.
    #[serde(skip)]
    pub(crate) is_new: bool,
    /// It decides.
    pub(crate) active: bool,
    /// The version of its metadata.
    pub(crate) version: u64,
    /// While it starts, a number by which a process knows itself.
    #[serde(default)]
    pub(crate) start: u64,
    /// The nodes that its `controller.quorum.voters` lists.
    #[serde(default)]
    pub(crate) listed: BTreeSet<i32>,
    /// The voters as it knows them, with their controller listeners.
    #[serde(default)]
    pub(crate) voters: BTreeMap<i32, String>,
    /// Members of the quorum that answer it and that it cannot take for what they say, with the reasons.
    #[serde(default)]
    pub(crate) refused: BTreeMap<i32, String>,
}

impl Who {
    pub(crate) fn encode(&self) -> Bytes {
        serde_json::to_vec(self).expect("numbers and strings always serialize").into()
    }
}

/// Why a node must not start as it is configured. Nothing on its disks has been touched.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Misfit {
    /// Its directory is another cluster's.
    #[error(
        "cluster id mismatch: {} belongs to cluster {ours}, but the controller at {address} belongs to cluster \
         {theirs}. Point log.dirs at this cluster's directory or an empty one, or correct the addresses in \
         controller.quorum.voters and controller.quorum.bootstrap.servers",
        dir.display()
    )]
    OtherCluster {
        /// A log directory.
        dir: PathBuf,
        /// Its cluster.
        ours: String,
        /// Who answered.
        address: String,
        /// The cluster there.
        theirs: String,
    },
    /// Another process is this node.
    #[error(
        "node id {node} is in use by another running process at {address}. Set a unique node.id, or stop the other \
         process first"
    )]
    NodeIdInUse {
        /// `node.id`
        node: i32,
        /// Where the other one listens.
        address: String,
    },
    /// Somebody else is where a voter should be.
    #[error(
        "controller.quorum.voters lists node {named} at {address}, but the node at that address is node {there}: \
         correct the address, or the node.id of that node"
    )]
    OtherNode {
        /// As listed.
        named: i32,
        /// Where.
        address: String,
        /// As it is.
        there: i32,
    },
    /// Voters that start with different lists could elect two leaders.
    #[error(
        "controller.quorum.voters lists nodes {} on this node, but {} on the node at {address}: all voters need the same list",
        ids(ours),
        ids(theirs)
    )]
    OtherVoters {
        /// As listed here.
        ours: BTreeSet<i32>,
        /// Who answered.
        address: String,
        /// As listed there.
        theirs: BTreeSet<i32>,
    },
    /// All are new, and nobody says who makes the cluster.
    #[error(
        "cannot form a cluster: all configured controllers are new and none has a list of voters; set \
         controller.quorum.voters={} on each of them",
        voters(.0)
    )]
    Unfounded(BTreeMap<i32, String>),
}

fn voters(voters: &BTreeMap<i32, String>) -> String {
    let voters: Vec<String> = voters.iter().map(|(id, address)| format!("{id}@{address}")).collect();
    voters.join(",")
}

fn ids(ids: &BTreeSet<i32>) -> String {
    let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
    ids.join(", ")
}

/// What an answer means for a node that starts. `named` is whose address it is, where the configuration or the quorum tells.
///
/// # Errors
/// The node must not start.
pub(crate) fn check(
    own: &Who,
    dir: &std::path::Path,
    (named, address): (Option<i32>, &str),
    there: &Who,
) -> Result<(), Misfit> {
    let is_self = there.start == own.start;
    if there.node == own.node && !is_self {
        return Err(Misfit::NodeIdInUse { node: own.node, address: address.to_owned() });
    }
    if let Some(named) = named.filter(|named| *named != there.node) {
        return Err(Misfit::OtherNode { named, address: address.to_owned(), there: there.node });
    }
    if is_self {
        return Ok(());
    }
    if let (Some(ours), Some(theirs)) = (&own.cluster, &there.cluster)
        && ours != theirs
    {
        let (ours, theirs) = (ours.clone(), theirs.clone());
        return Err(Misfit::OtherCluster { dir: dir.to_owned(), ours, address: address.to_owned(), theirs });
    }
    // One that has a place in the quorum already keeps it, whatever lists have become since.
    let founds = own.is_new && !own.listed.is_empty();
    let agrees = there.listed.is_empty() || there.listed == own.listed || there.voters.keys().eq(&own.listed);
    if founds && !agrees {
        let (ours, theirs) = (own.listed.clone(), there.listed.clone());
        return Err(Misfit::OtherVoters { ours, address: address.to_owned(), theirs });
    }
    Ok(())
}

/// Whether somebody will make the cluster, where all controllers that are named have answered. `address` is this node's.
///
/// # Errors
/// They would wait for each other for ever.
pub(crate) fn check_founder(own: &Who, address: Option<String>, there: Vec<(String, Who)>) -> Result<(), Misfit> {
    let is_unfounded = |who: &Who| who.cluster.is_none() && who.listed.is_empty();
    if !is_unfounded(own) || !there.iter().all(|(_, who)| is_unfounded(who)) {
        return Ok(());
    }
    let own = (own.node, address.unwrap_or_else(|| "HOST:9093".to_owned()));
    Err(Misfit::Unfounded([own].into_iter().chain(there.into_iter().map(|(at, who)| (who.node, at))).collect()))
}

/// Why a node that runs may wait in vain for the metadata, as the controller at `address` tells; none where that knows of no reason.
/// `is_led`: the node hears of one that decides.
pub(crate) fn why_unheard(own: &Who, is_led: bool, address: &str, there: &Who) -> Option<String> {
    let node = own.node;
    if let (Some(ours), Some(theirs)) = (&own.cluster, &there.cluster)
        && ours != theirs
    {
        return Some(format!(
            "cluster id mismatch: the controller at {address} belongs to cluster {theirs}, but this node's log.dirs \
             belong to cluster {ours}; correct the controller address or log.dirs"
        ));
    }
    if !there.active || there.node == node {
        return None;
    }
    if let Some(why) = there.refused.get(&node) {
        return Some(format!("the active controller at {address} rejects this node: {why}"));
    }
    match there.voters.get(&node) {
        _ if is_led => None,
        Some(at) => Some(format!(
            "the active controller at {address} expects voter {node} at {at} and cannot reach this node. If this \
             node's controller listener has another address, correct controller.quorum.voters on that controller; if \
             that is not set, run jackdaw cluster remove-voter {node}, then jackdaw cluster add-voter {node} \
             HOST:PORT with the new address"
        )),
        None if own.listed.contains(&node) => {
            Some(format!("node {node} is not a voter: add it with jackdaw cluster add-voter {node} HOST:PORT"))
        }
        None => None,
    }
}

#[cfg(test)]
mod tests;
