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
use crate::topics::quorum::Threads;
use crate::topics::store::{MetadataError, Store, is_metadata};
use crate::topics::{MetadataQuorum, log_dirs};
use transport::QuorumTransport;

/// The timeout of a request to another controller.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(1000);
/// The timeout of an identity request whose response a new node needs before it can start. The request opens a
/// connection, which takes six round trips with TLS and SASL.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout of an identity request that is only a check, so that startup continues without a response.
const CHECK_TIMEOUT: Duration = Duration::from_millis(300);
/// The pause between two rounds of requests to the controllers.
const PAUSE: Duration = Duration::from_millis(100);
/// A node that is still waiting logs the reason again after this many rounds.
const ROUNDS_PER_LOG: u32 = 50;
/// After a healthy restart, name servers may return the node's old address for this long.
const OLD_ADDRESSES: Duration = Duration::from_secs(60);
/// How long a voter may delay its response to an observer that has caught up.
const LONG_POLL: Duration = Duration::from_millis(500);
/// The most bytes of commands in one response to an observer.
const PULL_BYTES: u64 = 4 << 20;

/// Requests the identity of the controller at `address`, on a new connection.
async fn connect_and_identify(tls: &Tls, address: &str, from: &Config, within: Duration) -> Result<Who, String> {
    let (host, port) = host_and_port(address).ok_or_else(|| format!("{address} is not a valid host:port"))?;
    let config = PeerConfig {
        connect_timeout: within,
        request_timeout: within,
        tls: tls.to_controllers(),
        login: from.sasl.to_controllers.clone(),
        ..PeerConfig::new(format!("node-{}", from.node_id))
    };
    identify(&Peer::new(host, port, config), within).await
}

async fn identify(peer: &Peer, within: Duration) -> Result<Who, String> {
    let response = peer.call_raw(QUORUM_KEY, QUORUM_WHO, Bytes::new(), within).await;
    let response = response.map_err(|error| error.to_string())?;
    serde_json::from_slice(&response)
        .map_err(|error| format!("cannot parse the response from {}: {error}", peer.address()))
}

/// The addresses of the other controllers that the configuration lists.
fn others(config: &Config) -> BTreeSet<String> {
    let voters = config.controller_quorum_voters.iter().filter(|voter| voter.id != config.node_id);
    let named = voters.map(|voter| voter.address.clone());
    named.chain(config.controller_quorum_bootstrap_servers.iter().cloned()).collect()
}

/// Whether this node is a controller whose configuration lists no other controller.
pub(crate) fn is_alone(config: &Config) -> bool {
    config.process_roles.controller && others(config).is_empty()
}

/// The identity that this node reports during startup. `known` is the cluster id in its log directories, if they have
/// one.
pub(crate) fn own_identity(config: &Config, known: Option<String>) -> Who {
    let (start, is_new) = (rand::random::<u64>().max(1), known.is_none());
    let cluster = config.cluster_id.clone().or(known);
    Who { node: config.node_id, cluster, is_new, start, listed: config.listed_voters(), ..Who::default() }
}

/// Determines the cluster id at startup: this node's own, or for a new node, the first that another controller reports.
/// Returns `None` if this node must create a new cluster, because it is the voter with the lowest id, and all other
/// voters are new too.
///
/// # Errors
/// A controller's response conflicts with this node's identity or configuration.
pub(crate) async fn determine_cluster_id(config: &Config, tls: &Tls, own: &Who) -> Result<Option<String>, Misfit> {
    check_own_address(config, tls, own).await?;
    match &own.cluster {
        // The responses are only checked for conflicts, so startup does not wait for a controller that is down or slow.
        Some(cluster) => identify_others(config, tls, own, CHECK_TIMEOUT).await.map(|_| Some(cluster.clone())),
        None => discover_cluster_id(config, tls, own).await,
    }
}

/// Checks that no other process responds at the address that `controller.quorum.voters` lists for this node.
async fn check_own_address(config: &Config, tls: &Tls, own: &Who) -> Result<(), Misfit> {
    let Some(listed) = config.controller_quorum_voters.iter().find(|voter| voter.id == own.node) else { return Ok(()) };
    match connect_and_identify(tls, &listed.address, config, CHECK_TIMEOUT).await {
        Ok(other) => check_response(config, own, (Some(own.node), &listed.address), &other),
        Err(_) => Ok(()),
    }
}

fn check_response(config: &Config, own: &Who, at: (Option<i32>, &str), other: &Who) -> Result<(), Misfit> {
    match preflight::check(own, config.log_dirs.first().map(|dir| &**dir).unwrap_or("".as_ref()), at, other) {
        // After a restart, all nodes may have new addresses while DNS still returns the old ones. Startup continues,
        // because each later connection checks the identity of its peer.
        Err(Misfit::OtherNode { named, address, there: found }) if !own.is_new && has_host_name(&address) => {
            tracing::warn!(
                voter = named,
                address,
                found,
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

/// Requests and checks the identities of the other configured controllers. If one of them lists a voter with this
/// node's id, that voter is checked too, to detect a duplicate id.
async fn identify_others(
    config: &Config,
    tls: &Tls,
    own: &Who,
    within: Duration,
) -> Result<Vec<Result<Who, String>>, Misfit> {
    let others = others(config);
    let responses = join_all(others.iter().map(|address| connect_and_identify(tls, address, config, within))).await;
    let named = |address: &String| config.controller_quorum_voters.iter().find(|voter| voter.address == *address);
    for (address, other) in others.iter().zip(&responses) {
        let Ok(other) = other else { continue };
        check_response(config, own, (named(address).map(|voter| voter.id), address), other)?;
        if let Some(address) = other.voters.get(&own.node).filter(|_| own.listed.is_empty())
            && config.process_roles.controller
            && let Ok(same) = connect_and_identify(tls, address, config, CHECK_TIMEOUT).await
            && same.node == own.node
        {
            check_response(config, own, (None, address), &same)?;
        }
    }
    Ok(responses)
}

/// Polls the other controllers until one reports the cluster id. Returns `None` if this node must create the cluster.
async fn discover_cluster_id(config: &Config, tls: &Tls, own: &Who) -> Result<Option<String>, Misfit> {
    let lowest = own.listed.first();
    for round in 0u32.. {
        let responses = identify_others(config, tls, own, DISCOVERY_TIMEOUT).await?;
        let settled = responses.iter().flatten().find_map(|who| who.cluster.clone());
        if settled.is_some() {
            return Ok(settled);
        }
        let silent: Vec<String> = responses.iter().filter_map(|response| response.clone().err()).collect();
        if silent.is_empty() && lowest == Some(&config.node_id) {
            tracing::info!("bootstrapping a new cluster: no voter has metadata");
            return Ok(None);
        }
        if silent.is_empty() && config.process_roles.controller {
            let founders = others(config).into_iter().zip(responses.into_iter().flatten()).collect();
            if let Err(misfit) = preflight::check_founder(own, config.controller_address(), founders) {
                // The other founders need time to poll this node and detect the conflict too. Otherwise they would keep
                // waiting for it.
                tokio::time::sleep(REQUEST_TIMEOUT).await;
                return Err(misfit);
            }
        }
        if round % ROUNDS_PER_LOG == ROUNDS_PER_LOG / 5 {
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

/// Starts this node as a voter or an observer of the quorum, with the quorum's files in `directory`. `earlier` is the
/// metadata log of an import or of an earlier release.
pub(crate) fn join(
    config: &Config,
    tls: &Arc<Tls>,
    threads: Threads,
    directory: &std::path::Path,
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
    let directory_id = log_dirs::fresh_id(log_dirs, directory);
    let transport = Arc::new(QuorumTransport::new(config, tls, cluster_id));
    // A founder with metadata to import forms the quorum alone (`seeds`). This checks `earlier`, because `imported` is `None` if
    // an interrupted startup has left an empty `quorum/`. On later startups, the quorum has an identity file and ignores `seeds`.
    let has_records = earlier.is_some_and(|earlier| !earlier.is_empty());
    let seeds = has_records && is_founder && !is_alone(config);
    let has_partitions = log_dirs.iter().flat_map(|dir| dir.logs()).any(|log| !is_metadata(&log));
    let evidence = has_partitions.then(|| format!("node {} has partitions in its log directories", config.node_id));
    let options = Options { directory_id, seeds, evidence, ..quorum_options(config, directory, cluster_id) };
    let voter = MetadataQuorum::voter(threads, options, transport)?;
    voter.set_importing(has_records);
    Ok(voter)
}

/// The quorum's options for a controller with this configuration.
fn quorum_options(config: &Config, directory: &std::path::Path, cluster_id: &str) -> Options {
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
    let snapshot_interval = Duration::from_millis(config.metadata_log_max_snapshot_interval_ms);
    Options {
        snapshot_bytes: config.metadata_log_max_record_bytes_between_snapshots,
        snapshot_interval: (!snapshot_interval.is_zero()).then_some(snapshot_interval),
        address,
        election_timeout: election,
        heartbeat: election / 5,
        ..Options::new(id, directory, cluster_id, voters)
    }
}

fn node_id(id: i32) -> u64 {
    u64::try_from(id).unwrap_or_default()
}

/// On an observer, pulls the metadata from a voter. It keeps using one voter until a request fails, and then moves to
/// the next.
pub(crate) async fn observe(broker: Arc<Broker>) {
    let Some(observer) = broker.topics.quorum().as_observer().cloned() else { return };
    let transport = QuorumTransport::new(&broker.config(), &broker.tls, broker.cluster_id()).for_observer();
    for turn in 0usize.. {
        let servers = broker.cluster.bootstrap_servers();
        let Some(address) = servers.get(turn % servers.len().max(1)) else { return };
        loop {
            let request = observer.request(PULL_BYTES, LONG_POLL);
            let response = broker.topics.quorum().stats().count(request.len(), transport.pull(address, request)).await;
            let taken =
                response.and_then(|response| observer.apply_response(&response).map_err(|error| error.to_string()));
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

/// On a voter, keeps a connection to the quorum's leader. If that connection closes and a new one is refused, the voter
/// starts an election at once, instead of waiting for the election timeout.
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
            on_exit(&peer, gone).await;
        };
        let changed = tokio::select! {
            changed = leadership.changed() => changed,
            () = watch => return,
        };
        if changed.is_err() {
            // This node has left the quorum. Unless it is shutting down, the quorum has the reason.
            if let Some(reason) = quorum.halted() {
                broker.lifecycle.give_up(reason);
            } else if let Some(why) = quorum.failure() {
                handle_log_failure(&broker, &why);
            }
            return;
        }
    }
}

/// Calls `gone` each time a peer that has responded before refuses a connection. A peer that never responded may only
/// have a wrong address here, and this node would then depose a healthy leader again and again.
async fn on_exit(peer: &Peer, gone: impl Fn()) {
    let mut has_responded = false;
    loop {
        match peer.connect(REQUEST_TIMEOUT).await {
            Ok(()) => {
                // The response also resets the peer's reconnect backoff, which would otherwise grow each time the idle
                // connection is closed.
                has_responded |= identify(peer, REQUEST_TIMEOUT).await.is_ok();
                drop(peer.closed().await);
            }
            Err(error) if error.is_refused() && has_responded => {
                has_responded = false;
                gone();
                tokio::time::sleep(REQUEST_TIMEOUT).await;
            }
            Err(_) => tokio::time::sleep(PAUSE).await,
        }
    }
}

/// Handles a failure of this node's metadata log. In a cluster, the node shuts down, because it would keep leading
/// partitions with stale metadata. A standalone broker continues to serve its existing topics.
fn handle_log_failure(broker: &Broker, why: &str) {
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
    let who = identify(&broker.channel.controller_for(QUORUM_KEY, &node), REQUEST_TIMEOUT).await;
    let own_credential = &broker.authentication.own_credential;
    let version = who.inspect_err(|error| own_credential.note_failure(error)).ok().filter(|it| it.active)?.version;
    own_credential.accept();
    Some(version)
}

/// Waits until this node's metadata has reached the version that the active controller first reports. Also returns if
/// this node has left the quorum, which the caller must check.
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
        if round % ROUNDS_PER_LOG == ROUNDS_PER_LOG / 5 {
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
        if round % ROUNDS_PER_LOG == ROUNDS_PER_LOG - 1 {
            request_learner_role(broker).await;
        }
        if round % (4 * ROUNDS_PER_LOG) == 2 * ROUNDS_PER_LOG {
            // The diagnosis runs in its own task, so that an unresponsive controller does not delay the startup.
            spawn::task(log_wait_reasons(broker.clone(), PAUSE / 4 * round));
        }
        tokio::time::sleep(PAUSE / 4).await;
    }
}

/// Whether this node is a configured voter with an empty log. In that case, the quorum logs the reason for the wait.
fn is_forming(broker: &Broker) -> bool {
    let is_listed = broker.config().listed_voters().contains(&broker.node_id());
    is_listed && broker.topics.quorum().as_voter().is_some_and(Quorum::is_empty)
}

/// Polls the controllers, and logs why this node may not be receiving the metadata.
async fn log_wait_reasons(broker: Arc<Broker>, waited: Duration) {
    let own = Who { start: 0, ..own_identity(&broker.config(), Some(broker.cluster_id().to_owned())) };
    let servers = broker.cluster.bootstrap_servers();
    let reasons = join_all(servers.iter().map(|address| wait_reason(&broker, &own, address))).await;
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

async fn wait_reason(broker: &Broker, own: &Who, address: &str) -> Option<String> {
    let (host, port) = host_and_port(address)?;
    match identify(&broker.channel.controller(host, port), REQUEST_TIMEOUT).await {
        Ok(other) => preflight::why_unheard(own, broker.cluster.active_controller().is_some(), address, &other),
        Err(why) => Some(why),
    }
}

/// Reports the address of this node's controller to the active controller, which then adds it as a learner. A node that
/// was removed from the voters while it was down would otherwise get no metadata.
async fn request_learner_role(broker: &Arc<Broker>) {
    let address = broker.config().quorum_address().filter(|_| broker.cluster.roles().broker);
    let Some(address) = address.filter(|_| broker.topics.quorum().as_voter().is_some()) else { return };
    let request = BrokerHeartbeatRequest::default()
        .with_broker_id(BrokerId(broker.node_id()))
        .with_broker_epoch(-1)
        .with_field(fields::CONTROLLER, address);
    // The controller uses the address, but rejects the heartbeat itself, because this process has not registered yet.
    if let Err(error) = call_controller(broker, &request, REQUEST_TIMEOUT).await {
        tracing::debug!(%error, "cannot notify a controller that this node is waiting for the metadata");
    }
}

#[cfg(test)]
mod tests;
