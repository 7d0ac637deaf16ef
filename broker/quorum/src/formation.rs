//! Decides when a founder with an empty log may form the quorum, and detects that a recovery has replaced this node's
//! quorum.
//!
//! A new directory cannot be distinguished from one whose disk is not mounted. A majority of voters with unmounted
//! disks must not elect a leader, so a founder writes the first entry only after every other founder has reported that
//! no quorum exists. The metadata may also be on voters that were added later, which no founder can poll. So no quorum
//! forms either while a founder
//! has *evidence* of one: partitions in its log directories, or a request from a node that has metadata.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use openraft::Membership;
use thiserror::Error;
use tokio::task::JoinSet;

use crate::directory::DirectoryId;
use crate::election;
use crate::machine::{At, Machine};
use crate::network::{Network, now};
use crate::node::Inner;
use crate::options::Voters;
use crate::store::Peer;
use crate::tasks::QuorumTask;
use crate::transport::Target;
use crate::wire::{Hello, Request, RequestKind};

/// The first pause between two polls of the other founders. It doubles up to the heartbeat interval.
const FIRST_PAUSE: Duration = Duration::from_millis(10);
/// Founders that start together reach each other within this time, so an ordinary wait is not logged before it.
const QUIET: Duration = Duration::from_secs(2);
/// How often the reason for waiting is logged again.
const LOG_INTERVAL: Duration = Duration::from_secs(30);
/// A poll of the other voters waits this many election timeouts for their responses.
const POLL_TIMEOUTS: u32 = 3;

/// The responses of the other voters, by node id.
type Responses = BTreeMap<u64, Result<Hello, String>>;

/// Why a founder does not form the quorum. The most informative reason comes first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Error)]
enum Obstacle {
    #[error(
        "node {peer} knows this node with directory {known}, but its directory is {own}. If the disk is not mounted, stop this \
         node and mount it. If the disk is lost, remove this voter from the quorum and add it again. If a majority of the \
         voters is lost, see `jackdaw cluster recover --help`"
    )]
    OtherDirectory { peer: u64, known: DirectoryId, own: DirectoryId },
    #[error("node {peer} has imported metadata: it forms the quorum and adds the other voters")]
    Seeded { peer: u64 },
    #[error(
        "node {peer} already belongs to a quorum, and its leader has not contacted this node. If this node was removed from \
         the quorum, run `jackdaw cluster add-voter`"
    )]
    QuorumExists { peer: u64 },
    #[error(
        "a quorum has existed before, so no new one is formed: {0}. If the metadata disks are not mounted, stop the voters and \
         mount them. If another voter still has the metadata, see `jackdaw cluster recover --help`. To start an empty cluster, stop \
         all nodes of the former one and use empty log directories"
    )]
    Evidence(String),
    #[error("a new quorum forms only when all voters are running, and node {peer} does not respond: {error}")]
    Unreachable { peer: u64, error: String },
}

/// A description of what shows that a quorum has existed before; `None` once this node's log has entries.
pub(crate) fn evidence<M: Machine>(inner: &Inner<M>) -> Option<String> {
    inner.evidence.lock().clone().filter(|_| inner.store.last().is_none())
}

/// Records a request as evidence of an earlier quorum, if its sender has metadata and is not a founder. The sender's
/// cluster id may differ, because founders with empty directories choose a new one.
pub(crate) fn note_evidence<M: Machine>(inner: &Inner<M>, request: &Request) {
    let (Voters::Founding(founders), own) = (&inner.options.voters, inner.options.id) else { return };
    if inner.identities.has_joined() {
        return;
    }
    let Request { route, kind } = request;
    let evidence = match (route.from, kind) {
        (Some((id, _)), _) if !founders.contains_key(&id) && route.to == Some(own) && route.named.is_some() => {
            format!("node {id} is a member of it, and has contacted node {own}")
        }
        (_, RequestKind::Pull(pull)) if pull.after != At::default() && route.cluster == inner.options.cluster_id => {
            format!("a broker that has its metadata has contacted node {own}")
        }
        _ => return,
    };
    inner.evidence.lock().get_or_insert(evidence);
}

/// Returns the directory ids of the other founders if a new quorum may form, or else the obstacle. `own` and `evidence`
/// are this node's directory id and evidence. A node that `seeds` ignores all evidence, because its imported metadata
/// explains the partitions on the founders.
fn decide(
    own: DirectoryId,
    responses: &Responses,
    evidence: Option<String>,
    seeds: bool,
) -> Result<BTreeMap<u64, DirectoryId>, Obstacle> {
    let obstacle = |(&peer, response): (&u64, &Result<Hello, String>)| {
        let hello = match response {
            Ok(hello) => hello,
            Err(error) => return Some(Obstacle::Unreachable { peer, error: error.clone() }),
        };
        // Entry 0 does not prove that a quorum exists: it only lists the founders, and each of them writes it.
        let has_history = hello.last.is_some_and(|last| last.index > 0);
        match hello.knows_caller_by {
            Some(known) if known != own => Some(Obstacle::OtherDirectory { peer, known, own }),
            _ if hello.seeds => Some(Obstacle::Seeded { peer }),
            _ if has_history || hello.voters == [peer] => Some(Obstacle::QuorumExists { peer }),
            _ => None,
        }
    };
    let evidence = evidence.or_else(|| responses.values().flatten().find_map(|hello| hello.evidence.clone()));
    let evidence = evidence.filter(|_| !seeds).map(Obstacle::Evidence);
    match responses.iter().filter_map(obstacle).chain(evidence).min() {
        Some(obstacle) => Err(obstacle),
        None => Ok(responses.iter().filter_map(|(id, hello)| Some((*id, hello.as_ref().ok()?.directory))).collect()),
    }
}

/// The membership that the first log entry of a new quorum holds.
pub(crate) fn peers(founders: &BTreeMap<u64, String>) -> BTreeMap<u64, Peer> {
    founders.iter().map(|(id, address)| (*id, Peer { address: address.clone(), directory: None })).collect()
}

/// Spawns the tasks that form the quorum, detect a later generation, and shut down a halted node. `stored` is the
/// membership that the node had at startup.
pub(crate) fn watch<M: Machine>(inner: &Arc<Inner<M>>, stored: Membership<u64, Peer>) {
    let node = Arc::downgrade(inner);
    match &inner.options.voters {
        _ if inner.identities.has_joined() => {
            inner.tasks.spawn(QuorumTask::Upkeep, check_generation(node.clone(), stored))
        }
        Voters::Founding(founders) => inner.tasks.spawn(QuorumTask::Upkeep, form(node.clone(), founders.clone())),
        Voters::AsStored => {}
    }
    let mut halted = inner.identities.halted();
    inner.tasks.spawn(QuorumTask::Upkeep, async move {
        let is_halted = halted.wait_for(Option::is_some).await.is_ok();
        if let Some(node) = node.upgrade().filter(|_| is_halted)
            && let Err(error) = node.raft.shutdown().await
        {
            tracing::warn!(%error, "the metadata quorum did not shut down cleanly");
        }
    });
}

/// Returns the node, unless it has shut down.
fn running<M: Machine>(node: &Weak<Inner<M>>) -> Option<Arc<Inner<M>>> {
    node.upgrade().filter(|node| node.raft.metrics().borrow().running_state.is_ok())
}

/// Sends a Hello request to each target concurrently. Dropping the returned set cancels the requests.
fn greet(network: &Network, targets: Vec<Target>, within: Duration) -> JoinSet<(u64, Result<Hello, String>)> {
    let mut requests = JoinSet::new();
    for target in targets {
        let network = network.clone();
        requests.spawn(async move {
            let id = target.id;
            let response = tokio::time::timeout(within, network.hello(target)).await;
            (id, response.unwrap_or_else(|_| Err(format!("timed out after {} ms", within.as_millis()))))
        });
    }
    requests
}

/// Polls the other founders until this node has a log: its own first entry, or a leader's entries.
async fn form<M: Machine>(node: Weak<Inner<M>>, founders: BTreeMap<u64, String>) {
    let (started, mut pause) = (now(), FIRST_PAUSE);
    let mut logged: Option<(std::mem::Discriminant<Obstacle>, Duration)> = None;
    while let Some(inner) = running(&node).filter(|inner| inner.store.last().is_none()) {
        let (id, directory) = inner.identities.own();
        let others = founders.iter().filter(|(other, _)| **other != id);
        let targets = others.map(|(id, address)| Target { id: *id, address: address.clone() }).collect();
        let requests = greet(&inner.network, targets, inner.options.election_timeout * POLL_TIMEOUTS);
        drop(inner);
        let responses: Responses = requests.join_all().await.into_iter().collect();
        let Some(inner) = running(&node).filter(|inner| inner.store.last().is_none()) else { return };
        match decide(directory, &responses, evidence(&inner), inner.identities.seeds()) {
            Ok(directories) => {
                if let Err(error) = initialize(&inner, &founders, directories).await {
                    tracing::warn!(error, "cannot form the metadata quorum; retrying");
                }
            }
            Err(
                Obstacle::OtherDirectory { peer, .. } | Obstacle::Seeded { peer } | Obstacle::QuorumExists { peer },
            ) if inner.identities.seeds() => {
                return inner.identities.halt(format!(
                    "this node has imported metadata in __cluster_metadata-0, but node {peer} has metadata too. Import into one \
                     node only, and start the other voters with empty directories. To join the cluster of node {peer} and \
                     discard the imported metadata, delete __cluster_metadata-0 and quorum/ here. After several runs of \
                     `jackdaw cluster restore`, only the last owns the bucket: empty the directories of the others"
                ));
            }
            Err(obstacle) => {
                let (kind, waited) = (std::mem::discriminant(&obstacle), started.elapsed());
                let is_new = logged.is_none_or(|(last, at)| last != kind || waited >= at + LOG_INTERVAL);
                if is_new
                    && (waited >= QUIET || matches!(obstacle, Obstacle::OtherDirectory { .. } | Obstacle::Evidence(_)))
                {
                    tracing::warn!(reason = %obstacle, "this voter has an empty metadata log and does not vote");
                    logged = Some((kind, waited));
                }
            }
        }
        pause = (pause * 2).min(inner.options.heartbeat);
        drop(inner);
        tokio::time::sleep(pause).await;
    }
}

/// Writes the first entry and starts an election.
async fn initialize<M: Machine>(
    inner: &Inner<M>,
    founders: &BTreeMap<u64, String>,
    directories: BTreeMap<u64, DirectoryId>,
) -> Result<(), String> {
    let (identities, mut members) = (&inner.identities, peers(founders));
    if identities.seeds() {
        members.retain(|id, _| *id == inner.options.id);
    } else {
        identities.remember(directories).map_err(|error| error.to_string())?;
    }
    identities.join(identities.generation()).map_err(|error| error.to_string())?;
    match inner.raft.initialize(members).await {
        // This node has voted for another founder meanwhile, which will send it the first entry.
        Err(error) if error.api_error().is_some() => Ok(()),
        initialized => initialized.map_err(|error| error.to_string()),
    }
}

/// Polls the voters for a later generation, at startup and then until this node has a leader. Otherwise former voters
/// that restart together would elect one of themselves before they notice the recovered quorum.
async fn check_generation<M: Machine>(node: Weak<Inner<M>>, stored: Membership<u64, Peer>) {
    while let Some(inner) = running(&node) {
        let target = |id| Some(Target { id, address: inner.network.address(id, stored.get_node(&id)?) });
        let targets: Vec<Target> = stored.voter_ids().filter(|id| *id != inner.options.id).filter_map(target).collect();
        if targets.is_empty() {
            return;
        }
        let (identities, timeout) = (Arc::clone(&inner.identities), inner.options.election_timeout);
        let mut requests = greet(&inner.network, targets, timeout * POLL_TIMEOUTS);
        drop(inner);
        while let Some(Ok((_, response))) = requests.join_next().await {
            if let Ok(hello) = response {
                identities.compare_generation(hello.generation);
            }
        }
        tokio::time::sleep(timeout).await;
        if running(&node).is_none_or(|inner| election::is_led(&inner)) {
            return;
        }
    }
}
