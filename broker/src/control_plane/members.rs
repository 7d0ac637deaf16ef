//! Broker membership on the active controller: handles registrations and heartbeats, and fences unresponsive brokers.
//! The decisions are in `controller::{registration, liveness}`; this module adds the clock, the connect probes, the
//! request probes and the metadata writes.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::select_ok;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::controller::disks::{Full, Offline};
use jackdaw_broker_core::controller::liveness::{Due, ProbeResult};
use jackdaw_broker_core::controller::registration::resumptions::resumptions;
use jackdaw_broker_core::controller::registration::{
    self, BrokerEpochError, Heartbeat, HeartbeatReply, Presence, RegistrationError, RegistrationRequest, suspects,
};
use jackdaw_broker_core::controller::{election_defaults, features};
use jackdaw_broker_core::health::reports::Reports;
use jackdaw_broker_core::health::{READ_WITHIN, SILENCE};
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::election::least;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_protocol::backoff::Backoff;
use jackdaw_protocol::extensions::values::Resumption;
use jackdaw_protocol::messages::ApiVersionsRequest;
use jackdaw_quorum::MemberStatus;
use uuid::Uuid;

use super::write_times;
use crate::broker::Broker;
use crate::cluster::state::Observer;
use crate::peer::{Peer, PeerConfig, PeerError};
use crate::spawn;
use crate::topics::{ChangeError, Removal};

/// The pause before a failed attempt to fence brokers is retried.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// How many connections one connect probe opens to a broker that accepts them and closes them at once.
const CONNECT_PROBE_ATTEMPTS: u32 = 5;
const CONNECT_PROBE_BACKOFF: Backoff = Backoff::new(Duration::from_millis(1), Duration::from_millis(16));
/// A connect probe succeeds if its connection stays open for this long.
const CONNECT_PROBE_HOLD: Duration = Duration::from_millis(20);
/// How long a request probe waits for the response, however busy the broker is.
const REQUEST_PROBE_TIMEOUT: Duration = SILENCE.saturating_sub(READ_WITHIN);
/// A failed request probe that took longer is discarded: it shows that this process is starved, and nothing about the
/// broker.
const REQUEST_PROBE_LATE_AFTER: Duration = Duration::from_millis(750);
/// How many requests one request probe sends, each on its own connection, because the packet that opens a connection
/// may be lost.
const REQUEST_PROBE_ATTEMPTS: u32 = 3;
/// A learner that has not responded to the quorum's leader for this long counts as unreachable. A healthy one responds
/// to every heartbeat.
const LEARNER_SILENCE: Duration = Duration::from_secs(3);

/// Registers a broker, and returns its broker epoch. `reported` are its replicas that may have lost records.
/// `connection` is the connection of the request, or `None` for the broker in this process. That broker already has the
/// metadata, so it is usually unfenced by the same command.
///
/// # Errors
/// The outer error means that this node is not the active controller, or cannot write the metadata. The inner error is
/// the rejection of the request.
pub(crate) fn register(
    broker: &Broker,
    request: &RegistrationRequest,
    reported: &[(Uuid, i32)],
    connection: Option<u64>,
) -> Result<Result<i64, RegistrationError>, ChangeError> {
    let (defaults, cluster_id) = (election_defaults(&broker.config()), broker.cluster_id());
    let is_own = connection.is_none();
    let now = broker.clock.monotonic();
    // If the broker is in this process, its previous process must have exited.
    let presence = if is_own { Presence::Gone } else { broker.members.liveness.lock().presence(now, request.broker) };
    let (mut enabling, mut removed) = (Vec::new(), 0);
    let mut decide =
        |catalog: &Catalog| match registration::register(catalog.image(), cluster_id, presence, request, defaults) {
            Ok(mut granted) => {
                // The removals come first, so that the broker is never unfenced while its suspect replicas are eligible
                // to lead.
                let mut records = suspects::removals(catalog.image(), request, reported, defaults);
                removed += records.len();
                if records.len() == suspects::REPORTED_AT_ONCE {
                    return (records, None);
                }
                granted.records.extend(registration::first_settings(catalog.image(), request, defaults));
                if is_own
                    && !granted.records.is_empty()
                    && !write_times::may_be_rolled_back(catalog.image(), request.broker, request.previous_epoch)
                {
                    let (broker, epoch) = (request.broker, granted.epoch);
                    let defaults = least(catalog.image(), defaults).with_min_isr(request.extras.min_insync_replicas);
                    granted.records.push(Record::BrokerUnfenced { broker, epoch, defaults });
                }
                let voters = broker.topics.quorum().voters_read();
                enabling =
                    features::enable_with_registration(catalog.image(), voters, request.broker, request.extras.reads);
                granted.records.extend(enabling.iter().cloned());
                records.append(&mut granted.records);
                (records, Some(Ok(granted.epoch)))
            }
            Err(rejection) => (Vec::new(), Some(Err(rejection))),
        };
    let granted = loop {
        // The broker in this process serves clients next, so it waits until its registration is published. It leads
        // nothing before that.
        let decided =
            if is_own { broker.topics.change(&mut decide) } else { broker.topics.store().change(&mut decide) };
        if let Some(granted) = decided? {
            break granted;
        }
    };
    super::features::log_enabled(&enabling);
    if removed > 0 {
        tracing::warn!(
            broker = request.broker,
            partitions = removed,
            "removed a broker from the ISR and ELR of partitions whose records it may have lost"
        );
    }
    if let Ok(epoch) = &granted {
        broker.members.liveness.lock().heartbeat_received(broker.clock.monotonic(), request.broker, *epoch, connection);
        if let Some(leaders_end) = log_end(broker).filter(|_| !is_own) {
            // The log's current end is recorded, so that the first heartbeat, which unfences the broker, can already
            // show that the broker has caught up with it.
            let registered = Observer::heard(None, -1, leaders_end, broker.clock.now_ms());
            broker.members.observers.lock().entry(request.broker).or_insert(registered);
        }
        broker.members.news.notify_one();
    }
    Ok(granted)
}

/// Returns suspended replicas to the ELR, at the request of broker `from`, which has registered in `epoch`.
pub(crate) fn resume_replicas(
    broker: &Broker,
    from: i32,
    epoch: i64,
    reported: &[Resumption],
) -> Result<(), ChangeError> {
    let defaults = election_defaults(&broker.config());
    let partitions = broker.topics.store().change(|catalog: &Catalog| {
        let image = catalog.image();
        let records =
            image.broker_of_epoch(from, epoch).map_or_else(Vec::new, |_| resumptions(image, reported, defaults));
        let count = records.len();
        (records, count)
    })?;
    if partitions > 0 {
        tracing::info!(broker = from, partitions, "suspended replicas have joined the ELR");
    }
    Ok(())
}

/// Handles a broker's heartbeat. It takes the command lock and blocks only if the heartbeat changes the metadata.
///
/// # Errors
/// As for [`register`].
pub(crate) fn heartbeat(
    broker: &Broker,
    request: &Heartbeat,
    connection: Option<u64>,
) -> Result<Result<HeartbeatReply, BrokerEpochError>, ChangeError> {
    let (store, members) = (broker.topics.store(), &broker.members);
    let defaults = election_defaults(&broker.config());
    let decide = |offline: &mut Offline, catalog: &Catalog| {
        let mut full = members.full.lock();
        let reply = registration::heartbeat(catalog.image(), offline, &full, request, defaults)?;
        offline.heard(catalog.image(), request.broker, request.epoch, &request.offline);
        full.said(broker.clock.monotonic(), request.broker, &request.full);
        Ok::<_, BrokerEpochError>(reply)
    };
    let mut reply = {
        // The lock is taken before the catalog is read, so that the report of an earlier broker epoch cannot replace a
        // later one.
        let mut offline = members.offline.lock();
        let catalog = store.active_catalog()?;
        decide(&mut offline, &catalog)
    };
    if reply.as_ref().is_ok_and(|reply| !reply.records.is_empty()) {
        let removals;
        (reply, removals) = broker.blocking(|| {
            store.change(|catalog| {
                let mut reply = decide(&mut members.offline.lock(), catalog);
                let records = reply.as_mut().map(|reply| std::mem::take(&mut reply.records)).unwrap_or_default();
                let removals =
                    records.iter().filter(|it| removes_from_isr(catalog.image(), it, request.broker)).count();
                (records, (reply, removals))
            })
        })?;
        broker.topics.changes().count_removals(Removal::Disk, removals);
    }
    if let Ok(reply) = &mut reply {
        // The session restarts now, and not at the heartbeat's arrival, because the heartbeat may have waited for the
        // command lock.
        let now = broker.clock.monotonic();
        let mut liveness = members.liveness.lock();
        reply.grants_lease = liveness.heartbeat_received(now, request.broker, request.epoch, connection);
        if liveness.report_silent(now, request.broker, &request.missed) {
            broker.members.news.notify_one();
        }
        // A broker gets no lease while the record that fences it is in flight. Once the record is applied, the metadata
        // version in the response covers it. This check is last, because the session can expire while the heartbeat is
        // handled.
        reply.grants_lease &= !members.fencing.lock().contains(&(request.broker, request.epoch));
    }
    Ok(reply)
}

fn removes_from_isr(image: &Image, record: &Record, broker: i32) -> bool {
    matches!(record, Record::PartitionChanged { id, partition, state }
        if image.is_in_sync(broker, *id, *partition) && !state.isr.contains(&broker))
}

/// The offset after the last applied entry of this node's metadata log; `None` on an observer.
fn log_end(broker: &Broker) -> Option<i64> {
    let index = broker.topics.quorum().as_voter()?.applied().borrow().index;
    Some(i64::try_from(index).unwrap_or(i64::MAX - 1) + 1)
}

/// Records the end offset of an observer's metadata log, from its heartbeat. An observer pulls the metadata, so it is
/// removed as a learner if it was one.
pub(crate) fn record_observer_end(broker: &Arc<Broker>, id: i32, end: i64) {
    let Some(leaders_end) = log_end(broker) else { return };
    let mut observers = broker.members.observers.lock();
    let before = observers.get(&id).copied();
    observers.insert(id, Observer::heard(before, end, leaders_end, broker.clock.now_ms()));
    drop(observers);
    update_learner(broker, id, LocalController::Absent);
}

/// The state of the controller in a broker's process, which decides whether that broker must be a learner.
pub(crate) enum LocalController {
    /// The broker has no controller, or has been fenced or removed.
    Absent,
    /// The controller listens at this address, and its broker is registered.
    Running(String),
    /// The controller listens at this address, and its broker is starting and still waits for the metadata.
    AwaitsMetadata(String),
}

/// Adds or removes a registered broker as a learner of the quorum.
///
/// A broker with a controller in its process does not pull the metadata, and the leader replicates only to voters and
/// learners. So such a broker becomes a learner if it is neither, as after its removal from the voters. A learner that
/// waits for the metadata and does not respond is added again, because its address or its disk may have changed.
pub(crate) fn update_learner(broker: &Arc<Broker>, id: i32, controller: LocalController) {
    let (address, awaits_metadata) = match controller {
        LocalController::Absent => (None, false),
        LocalController::Running(address) => (Some(address), false),
        LocalController::AwaitsMetadata(address) => (Some(address), true),
    };
    let Some(quorum) = broker.topics.quorum().as_voter().cloned() else { return };
    let Ok(node) = u64::try_from(id) else { return };
    let known = quorum.status().members.remove(&node);
    let votes = known.as_ref().map(|known| known.member.voter);
    let responds = |known: MemberStatus| {
        known.last_error.is_none() && known.since_contact.is_some_and(|ago| ago < LEARNER_SILENCE)
    };
    let awaits_metadata = awaits_metadata && !known.is_some_and(responds);
    let is_broker = || address.is_none() || broker.topics.quorum().catalog().image().brokers.contains_key(&id);
    if !needs_learner_change(votes, address.is_some(), awaits_metadata)
        || !is_broker()
        || !broker.members.learners.lock().insert(id)
    {
        return;
    }
    let broker = broker.clone();
    spawn::task(async move {
        let changed = match &address {
            Some(address) => quorum.add_learner(node, address, None).await,
            None => quorum.remove_learner(node).await,
        };
        if let Err(error) = changed {
            tracing::debug!(node, %error, "cannot update the observers of the metadata quorum yet");
        }
        broker.members.learners.lock().remove(&id);
    });
}

/// Whether a node must be added or removed as a learner. `votes` is true for a voter, false for a learner, and `None`
/// for a node that is not a member.
fn needs_learner_change(votes: Option<bool>, has_controller: bool, awaits_metadata: bool) -> bool {
    match (votes, has_controller) {
        (None, has_controller) => has_controller,
        (Some(false), true) => awaits_metadata,
        (Some(votes), has_controller) => !votes && !has_controller,
    }
}

/// Removes a broker from the cluster.
///
/// # Errors
/// As for [`register`].
pub(crate) fn unregister(broker: &Arc<Broker>, id: i32) -> Result<Result<(), BrokerEpochError>, ChangeError> {
    let defaults = election_defaults(&broker.config());
    let done = broker.topics.change(|catalog| match registration::unregister(catalog.image(), id, defaults) {
        Ok(records) => (records, Ok(())),
        Err(unknown) => (Vec::new(), Err(unknown)),
    })?;
    if done.is_ok() {
        broker.members.liveness.lock().forget(id);
        broker.members.observers.lock().remove(&id);
        update_learner(broker, id, LocalController::Absent);
    }
    Ok(done)
}

/// Checks the liveness of the brokers while this node is the active controller. Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut leadership = broker.cluster.leadership();
    let (mut term, mut previous_leader, mut is_startup) = (None, None, true);
    loop {
        let now = broker.clock.monotonic();
        let known = *leadership.borrow_and_update();
        let leader = known.leader.and_then(|leader| i32::try_from(leader).ok());
        previous_leader = leader.filter(|leader| *leader != broker.node_id()).or(previous_leader);
        let current = broker.cluster.is_active_controller().then_some(known.term);
        if current != term {
            term = current;
            begin_or_end(&broker, now, term.is_some());
            broker.members.is_first_controller.store(previous_leader.is_none(), Ordering::Relaxed);
            if let Some(before) = previous_leader.take_if(|_| term.is_some()) {
                let silence = Duration::from_millis(broker.config().controller_quorum_election_timeout_ms);
                broker.members.liveness.lock().deposed(now, before, silence);
            }
        }
        if std::mem::take(&mut is_startup) {
            broker.members.liveness.lock().probe_until_first_heartbeat(now);
        }
        // Without other brokers there is nothing to check, and the next registration wakes this task.
        let (due, wait) = match term {
            Some(_) if has_other_brokers(&broker) => check_sessions(&broker, now),
            _ => (Due::default(), Duration::from_secs(3600)),
        };
        act(&broker, due);
        let changed = async {
            if leadership.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        };
        tokio::select! {
            _ = broker.pause(wait) => {}
            () = broker.members.news.notified() => {}
            () = changed => {}
        }
    }
}

fn has_other_brokers(broker: &Broker) -> bool {
    broker.topics.quorum().catalog().image().brokers.keys().any(|id| *id != broker.node_id())
}

fn begin_or_end(broker: &Broker, now: Duration, begins: bool) {
    // The reports of an earlier term are discarded, because a disk may have recovered since.
    *broker.members.offline.lock() = Offline::default();
    *broker.members.full.lock() = Full::default();
    *broker.members.delays.lock() = Reports::default();
    let mut liveness = broker.members.liveness.lock();
    if !begins {
        liveness.end();
        return;
    }
    liveness.set_unresponsive_timeout(unresponsive_timeout(&broker.config()));
    // Uses the applied metadata, because the published image may lack a broker that the previous controller unfenced
    // last.
    let catalog = broker.topics.quorum().catalog();
    let active = catalog.image().brokers.iter().filter(|(_, known)| !known.fenced);
    liveness.begin(now, active.map(|(id, known)| (*id, known.registration.epoch)));
}

fn unresponsive_timeout(config: &Config) -> Duration {
    Duration::from_millis(config.broker_unresponsive_timeout_ms.unwrap_or(config.broker_session_timeout_ms / 6))
}

/// Checks the sessions. Returns the actions that are due, and the time until the next check.
fn check_sessions(broker: &Broker, now: Duration) -> (Due, Duration) {
    let own = (broker.node_id(), broker.lifecycle.epoch());
    let oldest_command = broker.topics.store().oldest_command();
    let active = unfenced(broker);
    let mut liveness = broker.members.liveness.lock();
    if own.1 >= 0 {
        liveness.heartbeat_received(now, own.0, own.1, None);
    }
    liveness.track(now, active);
    if let Some(since) = oldest_command {
        liveness.heartbeats_delayed(now, since);
    }
    let due = liveness.tick(now);
    // The liveness lock is still held, so no heartbeat can grant these brokers a lease before their fencing is committed.
    broker.members.fencing.lock().extend(due.fence.iter().copied());
    (due, liveness.wait(now))
}

/// The ids and epochs of the brokers that are neither fenced nor being fenced.
fn unfenced(broker: &Broker) -> Vec<(i32, i64)> {
    let fencing = broker.members.fencing.lock();
    // Uses the applied metadata, because the published image may not show a recent fencing yet.
    let catalog = broker.topics.quorum().catalog();
    let active = catalog.image().brokers.iter().filter(|(_, known)| !known.fenced);
    active.map(|(id, known)| (*id, known.registration.epoch)).filter(|known| !fencing.contains(known)).collect()
}

fn act(broker: &Arc<Broker>, due: Due) {
    if !due.fence.is_empty() {
        let (broker, gone) = (broker.clone(), due.fence);
        spawn::task(async move {
            fence(broker.clone(), gone.clone()).await;
            broker.members.fencing.lock().retain(|known| !gone.contains(known));
        });
    }
    for (id, epoch) in due.connect_probes {
        spawn::task(run_connect_probe(broker.clone(), id, epoch));
    }
    for (id, epoch) in due.request_probes {
        spawn::task(run_request_probe(broker.clone(), id, epoch));
    }
}

/// Commits the records that fence these brokers, and retries for as long as this node is the active controller.
async fn fence(broker: Arc<Broker>, gone: Vec<(i32, i64)>) {
    let gone = Arc::new(gone);
    while broker.cluster.is_active_controller() {
        let (here, ids) = (broker.clone(), gone.clone());
        let fenced = spawn::blocking(move || {
            let defaults = election_defaults(&here.config());
            here.topics.store().change(|catalog| {
                let record = |(id, epoch): &(i32, i64)| registration::fence(catalog.image(), *id, *epoch, defaults);
                let records: Vec<Record> = ids.iter().filter_map(record).collect();
                let is_unexpected = |id: &i32| !has_stopped(&here, catalog.image(), *id);
                let failed =
                    (!records.is_empty()).then(|| ids.iter().map(|(id, _)| *id).filter(is_unexpected).collect());
                (records, failed)
            })
        });
        match fenced.await {
            Ok(Ok(Some(failed))) => {
                log_fenced(&gone, failed);
                // A fenced broker stops being a learner. If it returns, perhaps with another disk or address, its
                // heartbeat adds it again.
                gone.iter().for_each(|(id, _)| update_learner(&broker, *id, LocalController::Absent));
                return;
            }
            Ok(Ok(None)) | Err(_) => return,
            Ok(Err(error)) => {
                tracing::warn!(%error, brokers = ?gone, "cannot fence brokers yet");
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }
}

/// Whether a broker has shut down, or has not run since the whole cluster stopped.
fn has_stopped(broker: &Broker, image: &Image, id: i32) -> bool {
    image.brokers.get(&id).is_some_and(|it| it.in_controlled_shutdown)
        || (broker.members.is_first_controller.load(Ordering::Relaxed) && !broker.members.delays.lock().contains(id))
}

fn log_fenced(fenced: &[(i32, i64)], failed: Vec<i32>) {
    let stopped = Vec::from_iter(fenced.iter().map(|(id, _)| id).filter(|id| !failed.contains(id)));
    if !stopped.is_empty() {
        tracing::info!(brokers = ?stopped, "fenced the registrations of brokers that have stopped");
    }
    if !failed.is_empty() {
        tracing::warn!(
            brokers = ?failed,
            "fenced brokers that have crashed, sent no heartbeat in time, or responded neither to their followers nor to a \
             probe; moving leadership of their partitions"
        );
    }
}

/// The host and port at which this node reaches the broker `id`.
pub(super) fn address(broker: &Broker, id: i32, epoch: i64) -> Option<(String, u16)> {
    let catalog = broker.topics.quorum().catalog();
    let image = catalog.image();
    let known = image.broker_of_epoch(id, epoch).map(|known| &known.registration.listeners);
    let own = broker.channel.broker_address(image, id);
    own.or_else(|| known?.first().map(|endpoint| (endpoint.host.clone(), endpoint.port)))
}

/// Runs a request probe of a suspected broker, and acts on the result.
async fn run_request_probe(broker: Arc<Broker>, id: i32, epoch: i64) {
    let began = broker.clock.monotonic();
    let result = match address(&broker, id, epoch) {
        None => ProbeResult::Unknown,
        Some((host, port)) => request_probe(&host, port, &broker.channel.peer_config()).await,
    };
    tracing::debug!(broker = id, ?result, "sent a request probe to a suspected broker");
    let now = broker.clock.monotonic();
    if result == ProbeResult::Unknown && now.saturating_sub(began) > REQUEST_PROBE_LATE_AFTER {
        broker.members.liveness.lock().request_probe_was_late(id, epoch);
    } else {
        let due = broker.members.liveness.lock().request_probe_ended(now, id, epoch, result);
        act(&broker, due);
    }
    broker.members.news.notify_one();
}

/// Sends staggered ApiVersions requests. Any reaction counts as `ProbeResult::Reached`, even an error or a closed
/// connection.
async fn request_probe(host: &str, port: u16, config: &PeerConfig) -> ProbeResult {
    let attempt = async |nth: u32| {
        tokio::time::sleep(REQUEST_PROBE_TIMEOUT / REQUEST_PROBE_ATTEMPTS * nth).await;
        let peer = Peer::new(host, port, config.clone());
        match peer.call(&ApiVersionsRequest::default(), 0, limits::PROBE_DEADLINE).await {
            Err(error) if error.is_refused() => Ok(ProbeResult::Refused),
            Err(error @ (PeerError::TimedOut { .. } | PeerError::Unreachable { .. })) => Err(error),
            _ => Ok(ProbeResult::Reached),
        }
    };
    let response = select_ok((0..REQUEST_PROBE_ATTEMPTS).map(|nth| Box::pin(attempt(nth))));
    let late = async {
        tokio::time::sleep(REQUEST_PROBE_TIMEOUT).await;
        tokio::time::sleep(READ_WITHIN).await;
    };
    tokio::select! {
        biased;
        Ok((result, _)) = response => result,
        () = late => ProbeResult::Unknown,
    }
}

/// Runs a connect probe of a broker that has no heartbeat connection, and acts on the result.
async fn run_connect_probe(broker: Arc<Broker>, id: i32, epoch: i64) {
    let result = match address(&broker, id, epoch) {
        None => ProbeResult::Unknown,
        // The probe skips TLS, because the TCP connection alone shows whether a process is listening.
        Some((host, port)) => {
            connect_probe(&host, port, &PeerConfig { tls: None, ..broker.channel.peer_config() }).await
        }
    };
    let due = broker.members.liveness.lock().connect_probe_ended(broker.clock.monotonic(), id, epoch, result);
    act(&broker, due);
    broker.members.news.notify_one();
}

/// Connects until a connection stays open or is refused. One attempt is not enough, because an exiting process accepts
/// a connection, and closes it a moment later.
async fn connect_probe(host: &str, port: u16, config: &PeerConfig) -> ProbeResult {
    for attempt in 0..CONNECT_PROBE_ATTEMPTS {
        let peer = Peer::new(host, port, config.clone());
        match peer.connect(limits::PROBE_DEADLINE).await {
            Ok(()) if tokio::time::timeout(CONNECT_PROBE_HOLD, peer.closed()).await.is_err() => {
                return ProbeResult::Reached;
            }
            // A running broker at its connection limit also closes new connections, so the retries back off.
            Ok(()) => tokio::time::sleep(CONNECT_PROBE_BACKOFF.pause(attempt, rand::random())).await,
            Err(error) if error.is_refused() => return ProbeResult::Refused,
            Err(_) => return ProbeResult::Unknown,
        }
    }
    ProbeResult::Reached
}

#[cfg(test)]
mod tests;
