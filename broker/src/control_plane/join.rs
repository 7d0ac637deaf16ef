//! Joins the cluster at startup: determines the cluster id and this node's role in the quorum, and waits for the
//! metadata that the node needs before it serves requests.

mod transport;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::config::quorum::host_and_port;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::extensions::{QUORUM_KEY, QUORUM_WHO};
use jackdaw_protocol::messages::{BrokerHeartbeatRequest, BrokerId};
use jackdaw_quorum::{Options, Quorum, Voters};
use jackdaw_storage::LogDir;

use super::call::call_controller;
use crate::broker::Broker;
use crate::cluster::channel::ControllerNode;
use crate::cluster::preflight::{self, Misfit, Who};
use crate::net::Tls;
use crate::peer::{Peer, PeerConfig};
use crate::spawn;
use crate::topics::quorum::{Threads, VoterOptions};
use crate::topics::store::{MetadataError, Store, is_metadata};
use crate::topics::{MetadataQuorum, log_dirs};
use transport::QuorumTransport;

/// What one node has to say who it is.
const ASK: Duration = Duration::from_millis(1000);
/// The same on a new connection, where nothing goes on without the answer. With TLS and a login that takes six times
/// the way there and back.
const MEET: Duration = Duration::from_secs(3);
/// The same where no answer is an answer too.
const LOOK: Duration = Duration::from_millis(300);
/// The pause before all are asked again.
const PAUSE: Duration = Duration::from_millis(100);
/// After so many rounds the log says again what is waited for.
const ROUNDS_A_REPORT: u32 = 50;
/// After a healthy restart, name servers may return the node's old address for this long.
const OLD_ADDRESSES: Duration = Duration::from_secs(60);
/// How long a voter may hold back its answer to an observer that knows everything.
const LONG_POLL: Duration = Duration::from_millis(500);
/// Bytes of commands in one answer to an observer.
const PULL_BYTES: u64 = 4 << 20;

async fn ask(tls: &Tls, address: &str, from: &Config, within: Duration) -> Result<Who, String> {
    let (host, port) = host_and_port(address).ok_or_else(|| format!("{address} is not a valid host:port"))?;
    let config = PeerConfig {
        connect_timeout: within,
        request_timeout: within,
        tls: tls.to_controllers(),
        login: from.sasl.to_controllers.clone(),
        ..PeerConfig::new(format!("node-{}", from.node_id))
    };
    who(&Peer::new(host, port, config), within).await
}

async fn who(peer: &Peer, within: Duration) -> Result<Who, String> {
    let answer = peer.call_raw(QUORUM_KEY, QUORUM_WHO, Bytes::new(), within).await;
    let answer = answer.map_err(|error| error.to_string())?;
    serde_json::from_slice(&answer)
        .map_err(|error| format!("cannot parse the response from {}: {error}", peer.address()))
}

/// All controllers but this node that the configuration names.
fn others(config: &Config) -> BTreeSet<String> {
    let voters = config.controller_quorum_voters.iter().filter(|voter| voter.id != config.node_id);
    let named = voters.map(|voter| voter.address.clone());
    named.chain(config.controller_quorum_bootstrap_servers.iter().cloned()).collect()
}

/// Whether the configuration names another node.
pub(crate) fn is_alone(config: &Config) -> bool {
    config.process_roles.controller && others(config).is_empty()
}

/// What a node that starts says of itself while the others are asked. `known` is the cluster that its directories name.
pub(crate) fn introduce(config: &Config, known: Option<String>) -> Who {
    let (start, is_new) = (rand::random::<u64>().max(1), known.is_none());
    let cluster = config.cluster_id.clone().or(known);
    Who { node: config.node_id, cluster, is_new, start, listed: config.listed_voters(), ..Who::default() }
}

/// Finds out which cluster a node that starts is of: the one that its directories name; of a fresh node, that of the
/// first of the others which is settled. None where this node is to make a new one: it is the voter of the lowest id, and all
/// others say that they are new too.
///
/// # Errors
/// The answers of the others do not go with this node.
pub(crate) async fn settle(config: &Config, tls: &Tls, own: &Who) -> Result<Option<String>, Misfit> {
    check_own_address(config, tls, own).await?;
    match &own.cluster {
        // A node that does not answer at once is not there, or has nothing to say against it.
        Some(cluster) => ask_others(config, tls, own, LOOK).await.map(|_| Some(cluster.clone())),
        None => ask_for_cluster(config, tls, own).await,
    }
}

/// Whether it is this process that answers where the voter of this id is said to be.
async fn check_own_address(config: &Config, tls: &Tls, own: &Who) -> Result<(), Misfit> {
    let Some(listed) = config.controller_quorum_voters.iter().find(|voter| voter.id == own.node) else { return Ok(()) };
    match ask(tls, &listed.address, config, LOOK).await {
        Ok(there) => check_answer(config, own, (Some(own.node), &listed.address), &there),
        Err(_) => Ok(()),
    }
}

fn check_answer(config: &Config, own: &Who, at: (Option<i32>, &str), there: &Who) -> Result<(), Misfit> {
    match preflight::check(own, config.log_dirs.first().map(|dir| &**dir).unwrap_or("".as_ref()), at, there) {
        // A node that has run before may have moved together with the others, and its connections check each node again.
        Err(Misfit::OtherNode { named, address, there }) if !own.is_new && has_host_name(&address) => {
            tracing::warn!(
                voter = named,
                address,
                found = there,
                "another node responds at a voter's address: its DNS record is outdated, or controller.quorum.voters is wrong"
            );
            Ok(())
        }
        result => result,
    }
}

fn has_host_name(address: &str) -> bool {
    host_and_port(address).is_some_and(|(host, _)| host.parse::<std::net::IpAddr>().is_err())
}

/// The answers of all other controllers that the configuration names. Where the quorum knows one of this node's id, that one
/// is asked too.
async fn ask_others(
    config: &Config,
    tls: &Tls,
    own: &Who,
    within: Duration,
) -> Result<Vec<Result<Who, String>>, Misfit> {
    let others = others(config);
    let answers = join_all(others.iter().map(|address| ask(tls, address, config, within))).await;
    let named = |address: &String| config.controller_quorum_voters.iter().find(|voter| voter.address == *address);
    for (address, there) in others.iter().zip(&answers) {
        let Ok(there) = there else { continue };
        check_answer(config, own, (named(address).map(|voter| voter.id), address), there)?;
        if let Some(address) = there.voters.get(&own.node).filter(|_| own.listed.is_empty())
            && config.process_roles.controller
            && let Ok(same) = ask(tls, address, config, LOOK).await
            && same.node == own.node
        {
            check_answer(config, own, (None, address), &same)?;
        }
    }
    Ok(answers)
}

async fn ask_for_cluster(config: &Config, tls: &Tls, own: &Who) -> Result<Option<String>, Misfit> {
    let lowest = own.listed.first();
    for round in 0u32.. {
        let answers = ask_others(config, tls, own, MEET).await?;
        let settled = answers.iter().flatten().find_map(|who| who.cluster.clone());
        if settled.is_some() {
            return Ok(settled);
        }
        let silent: Vec<String> = answers.iter().filter_map(|answer| answer.clone().err()).collect();
        if silent.is_empty() && lowest == Some(&config.node_id) {
            tracing::info!("bootstrapping a new cluster: no voter has metadata");
            return Ok(None);
        }
        if silent.is_empty() && config.process_roles.controller {
            let there = others(config).into_iter().zip(answers.into_iter().flatten()).collect();
            if let Err(misfit) = preflight::check_founder(own, config.controller_address(), there) {
                // The others are to hear this one before it is gone: else they would wait for it.
                tokio::time::sleep(ASK).await;
                return Err(misfit);
            }
        }
        if round % ROUNDS_A_REPORT == ROUNDS_A_REPORT / 5 {
            let waits_for = match silent.is_empty() {
                true => "the voter with the lowest id, which bootstraps the cluster".to_owned(),
                false => silent.join("; "),
            };
            tracing::info!(waits_for, "the data directory is new: waiting for the cluster id from a controller");
            if own.listed.is_empty() && config.process_roles.controller {
                tracing::warn!(
                    "this node will not bootstrap a new cluster: to create one, list its controllers in controller.quorum.voters=ID@HOST:PORT,..."
                );
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
    Ok(None)
}

/// Begins this node's part in the quorum, with its files in `folder`.
/// `earlier` is the metadata log of an import or of an earlier release.
pub(crate) fn join(
    config: &Config,
    tls: &Arc<Tls>,
    threads: Threads,
    folder: &std::path::Path,
    log_dirs: &[Arc<LogDir>],
    cluster_id: &str,
    earlier: Option<&Store>,
) -> Result<MetadataQuorum, MetadataError> {
    let imported = earlier.filter(|earlier| earlier.has_no_heir() && !is_alone(config));
    let is_founder = config.process_roles.controller && config.listed_voters().contains(&config.node_id);
    if let Some(imported) = imported.filter(|_| !is_founder) {
        return Err(MetadataError::WasAlone { path: imported.path() });
    }
    if !config.process_roles.controller {
        return Ok(MetadataQuorum::observer(threads, cluster_id));
    }
    let directory_id = log_dirs::fresh_id(log_dirs, folder);
    let quorum = Options { directory_id, ..quorum_options(config, folder, cluster_id) };
    let transport = Arc::new(QuorumTransport::new(config, tls, cluster_id));
    // Not `imported`: a startup that was interrupted may have left an empty quorum/. A quorum that has an identity ignores this.
    let has_records = earlier.is_some_and(|earlier| !earlier.is_empty());
    let seeds = has_records && is_founder && !is_alone(config);
    let has_partitions = log_dirs.iter().flat_map(|dir| dir.logs()).any(|log| !is_metadata(&log));
    let evidence = has_partitions.then(|| format!("node {} has partitions in its log directories", config.node_id));
    let voter = MetadataQuorum::voter(threads, VoterOptions { quorum, transport, seeds, evidence })?;
    voter.set_importing(has_records);
    Ok(voter)
}

/// What the settings say of a controller's part in the quorum.
fn quorum_options(config: &Config, folder: &std::path::Path, cluster_id: &str) -> Options {
    let id = node_id(config.node_id);
    let named: BTreeMap<u64, String> =
        config.controller_quorum_voters.iter().map(|voter| (node_id(voter.id), voter.address.clone())).collect();
    let address = config.quorum_address().unwrap_or_default();
    let voters = match (named.is_empty(), config.controller_quorum_bootstrap_servers.is_empty()) {
        (false, _) => Voters::Founding(named),
        (true, true) => Voters::Founding([(id, address.clone())].into()),
        (true, false) => Voters::AsStored,
    };
    let election = Duration::from_millis(config.controller_quorum_election_timeout_ms);
    let number = |key| config.get(key).and_then(|value| value.parse::<u64>().ok());
    let snapshot_bytes = number("metadata.log.max.record.bytes.between.snapshots");
    let snapshot_interval = number("metadata.log.max.snapshot.interval.ms");
    Options {
        snapshot_bytes: snapshot_bytes.unwrap_or(20 << 20),
        snapshot_interval: snapshot_interval.filter(|ms| *ms > 0).map(Duration::from_millis),
        address,
        election_timeout: election,
        heartbeat: election / 5,
        ..Options::new(id, folder, cluster_id, voters)
    }
}

fn node_id(id: i32) -> u64 {
    u64::try_from(id).unwrap_or_default()
}

/// Follows the quorum from a broker that is no voter: asks one voter after the other, and stays with one that answers.
pub(crate) async fn observe(broker: Arc<Broker>) {
    let Some(observer) = broker.topics.quorum().as_observer().cloned() else { return };
    let transport = QuorumTransport::new(&broker.config(), &broker.tls, broker.cluster_id()).for_observer();
    for turn in 0usize.. {
        let servers = broker.cluster.bootstrap_servers();
        let Some(address) = servers.get(turn % servers.len().max(1)) else { return };
        loop {
            let request = observer.request(PULL_BYTES, LONG_POLL);
            let answer = broker.topics.quorum().stats().count(request.len(), transport.pull(address, request)).await;
            let taken = answer.and_then(|answer| observer.take(&answer).map_err(|error| error.to_string()));
            if observer.is_superseded() {
                let reason = "the metadata quorum was replaced by `jackdaw cluster recover`: restart this broker";
                return broker.lifecycle.give_up(reason.to_owned());
            }
            if let Err(error) = taken {
                tracing::debug!(address, error, "cannot fetch metadata from a controller");
                break;
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// On a voter, keeps a connection to the leader of the quorum: when it ends, and nobody is there any more, another leader is
/// sought at once, and not after the election timeout.
pub(crate) async fn watch_leader(broker: Arc<Broker>) {
    let Some(quorum) = broker.topics.quorum().as_voter().cloned() else { return };
    let transport = QuorumTransport::new(&broker.config(), &broker.tls, broker.cluster_id());
    let mut leadership = quorum.leadership();
    loop {
        let known = *leadership.borrow_and_update();
        let leader = known.leader.filter(|leader| *leader != node_id(broker.node_id()));
        let address = leader.and_then(|leader| broker.cluster.voters().remove(&i32::try_from(leader).ok()?));
        let peer = address.and_then(|address| transport.peer(leader, &address));
        let watch = async {
            let (Some(leader), Some(peer)) = (leader, peer) else { return std::future::pending().await };
            let gone = || {
                tracing::info!(leader, "the active controller is down: electing a new one");
                quorum.leader_connection_lost(leader);
            };
            tell_when_gone(&peer, gone).await;
        };
        let changed = tokio::select! {
            changed = leadership.changed() => changed,
            () = watch => return,
        };
        if changed.is_err() {
            // The quorum has ended here: with a reason, unless this node stops.
            if let Some(reason) = quorum.halted() {
                broker.lifecycle.give_up(reason);
            } else if let Some(why) = quorum.failure() {
                without_vote(&broker, &why);
            }
            return;
        }
    }
}

/// Calls `gone` when the process that answered there has ended. One that never did may be somewhere else: a node with a
/// wrong address of the leader would have it deposed again and again.
async fn tell_when_gone(peer: &Peer, gone: impl Fn()) {
    let mut was_there = false;
    loop {
        match peer.connect(ASK).await {
            Ok(()) => {
                // Connections that end without an answer are made again after ever longer pauses, and idle ones end.
                was_there |= who(peer, ASK).await.is_ok();
                drop(peer.closed().await);
            }
            Err(error) if error.is_refused() && was_there => {
                was_there = false;
                gone();
                tokio::time::sleep(ASK).await;
            }
            Err(_) => tokio::time::sleep(PAUSE).await,
        }
    }
}

/// This node's log of the metadata is broken. In a cluster it would go on leading by what it knew, and hear of no change any more: others
/// do it better. Alone, it serves what it has.
fn without_vote(broker: &Broker, why: &str) {
    if broker.cluster.is_alone() {
        tracing::error!(
            why,
            "the metadata log failed: records can still be produced, but metadata cannot change until this broker restarts on a healthy disk"
        );
    } else {
        broker.lifecycle.give_up(format!("its metadata log failed: {why}"));
    }
}

/// Requests the version of the active controller's metadata.
pub(crate) async fn controller_version(broker: &Broker) -> Option<u64> {
    let controller = broker.cluster.active_controller()?;
    let (host, port) = host_and_port(controller.address.as_deref()?)?;
    let node = ControllerNode { id: controller.id, host: host.to_owned(), port };
    // The connection is kept, so a retry can use it if this attempt times out while connecting.
    let who = who(&broker.channel.controller_for(QUORUM_KEY, &node), ASK).await.ok()?;
    who.active.then_some(who.version)
}

/// Waits until this node knows what the active controller knew when it was asked.
/// Also returns when this node has left the quorum, which the caller has to check.
pub(crate) async fn catch_up(broker: &Arc<Broker>) {
    let knows = |version: u64| broker.topics.quorum().catalog().image().version >= version;
    let mut target = None;
    for round in 0u32.. {
        if broker.topics.quorum().as_voter().and_then(Quorum::failure).is_some() {
            return;
        }
        if target.is_none() {
            if broker.cluster.is_active_controller() {
                return;
            }
            target = controller_version(broker).await;
        }
        if target.is_some_and(knows) {
            return;
        }
        if round % ROUNDS_A_REPORT == ROUNDS_A_REPORT / 5 {
            match target {
                None if broker.cluster.quorum().is_stranger() && !is_forming(broker) => tracing::info!(
                    "waiting to be added to the metadata quorum: run jackdaw cluster add-voter against a current voter"
                ),
                None => tracing::info!(
                    "waiting for the metadata quorum to elect an active controller, which needs a majority of the voters"
                ),
                Some(version) => tracing::info!(version, "waiting to catch up with the metadata log"),
            }
        }
        if round % ROUNDS_A_REPORT == ROUNDS_A_REPORT - 1 {
            ask_to_learn(broker).await;
        }
        if round % (4 * ROUNDS_A_REPORT) == 2 * ROUNDS_A_REPORT {
            // Beside it: one that does not answer shall not hold up the start.
            spawn::task(tell_why_unheard(broker.clone(), PAUSE / 4 * round));
        }
        tokio::time::sleep(PAUSE / 4).await;
    }
}

/// Whether this node is a configured voter with an empty log. The quorum logs what it waits for.
fn is_forming(broker: &Broker) -> bool {
    let is_listed = broker.config().listed_voters().contains(&broker.node_id());
    is_listed && broker.topics.quorum().as_voter().is_some_and(Quorum::is_empty)
}

/// Says why this node may wait for the metadata in vain, as the controllers tell it, or why they tell nothing.
async fn tell_why_unheard(broker: Arc<Broker>, waited: Duration) {
    let own = Who { start: 0, ..introduce(&broker.config(), Some(broker.cluster_id().to_owned())) };
    let servers = broker.cluster.bootstrap_servers();
    let reasons = join_all(servers.iter().map(|address| why_unheard(&broker, &own, address))).await;
    let reasons: Vec<String> = reasons.into_iter().flatten().collect();
    if reasons.is_empty() {
        return;
    }
    if waited < OLD_ADDRESSES {
        tracing::info!(reasons = reasons.join("; "), "still waiting for the metadata");
    } else {
        tracing::warn!(reasons = reasons.join("; "), "still waiting for the metadata; startup may be blocked");
    }
}

async fn why_unheard(broker: &Broker, own: &Who, address: &str) -> Option<String> {
    let (host, port) = host_and_port(address)?;
    match who(&broker.channel.controller(host, port), ASK).await {
        Ok(there) => preflight::why_unheard(own, broker.cluster.active_controller().is_some(), address, &there),
        Err(why) => Some(why),
    }
}

/// Tells the active controller where this node's own controller is. No leader tells that one anything, if its vote was taken
/// and it was away since.
async fn ask_to_learn(broker: &Arc<Broker>) {
    let address = broker.config().quorum_address().filter(|_| broker.cluster.roles().broker);
    let Some(address) = address.filter(|_| broker.topics.quorum().as_voter().is_some()) else { return };
    let request = BrokerHeartbeatRequest::default()
        .with_broker_id(BrokerId(broker.node_id()))
        .with_broker_epoch(-1)
        .with_field(fields::CONTROLLER, address);
    // As a heartbeat it is refused: this life of the broker is not registered yet.
    if let Err(error) = call_controller(broker, &request, ASK).await {
        tracing::debug!(%error, "cannot notify a controller that this node is waiting for the metadata");
    }
}

#[cfg(test)]
mod tests;
