//! The broker lifecycle: registration with the active controller, periodic heartbeats, and controlled shutdown, which
//! moves partition leadership away first.
//!
//! If the controller is in this process, the same requests are dispatched without a socket.

mod silent_leaders;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_broker_core::controller::disks::{Full, NAMED_AT_ONCE, go_on_without_full};
use jackdaw_broker_core::controller::election_defaults;
use jackdaw_broker_core::controller::registration::Extras;
use jackdaw_broker_core::controller::registration::suspects::REPORTED_AT_ONCE;
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::election::{is_enough, least, rules};
use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_broker_core::metadata::record_versions;
use jackdaw_protocol::PartitionId;
use jackdaw_protocol::extensions::fields::{self, Extended, Json};
use jackdaw_protocol::messages::broker_registration_request::Listener;
use jackdaw_protocol::messages::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerId, BrokerRegistrationRequest, ResponseError, StrBytes,
};

use super::call::{ChannelError, call_controller};
use super::{handover, health, write_times};
use crate::authentication::node_credentials;
use crate::broker::Broker;
use crate::cluster::state::Refused;
use crate::errors::reason;
use crate::partition::{DirHandle, Partition};

/// What one attempt to reach a controller may take.
const ATTEMPT: Duration = Duration::from_secs(5);
/// Between two registrations, and between heartbeats while the broker is fenced, waits for its followers, or gets errors.
const PAUSE: Duration = Duration::from_millis(100);
/// How often suspect replicas are reported again while they are withheld, as under a controller of an earlier release.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// Registers the broker, and tries again for as long as that may help.
///
/// # Errors
/// It can never be part of this cluster as it is.
pub(crate) async fn join(broker: &Arc<Broker>) -> Result<(), Refused> {
    let suspects = broker.topics.suspect_replicas();
    let mut reports = suspects.chunks(REPORTED_AT_ONCE);
    report_suspects(broker, reports.next().unwrap_or_default()).await?;
    for report in reports {
        report_suspects(broker, report).await?;
    }
    Ok(())
}

/// The first [`join`]. Its response shows which log directories were rolled back, and a further registration reports their replicas.
/// Must precede the listeners.
///
/// # Errors
/// As [`join`].
pub(crate) async fn join_at_startup(broker: &Arc<Broker>) -> Result<(), Refused> {
    join(broker).await?;
    for report in broker.blocking(|| broker.topics.find_rollbacks()).chunks(REPORTED_AT_ONCE) {
        report_suspects(broker, report).await?;
    }
    silent_leaders::wait_until_fenced(broker).await;
    Ok(())
}

/// One registration, which reports these suspect replicas. Repeating it keeps the broker epoch.
async fn report_suspects(broker: &Arc<Broker>, suspects: &[PartitionId]) -> Result<(), Refused> {
    register(broker, &|request| request.with_nondefault(fields::SUSPECTS, suspects.to_vec())).await
}

type AddReport<'a> = &'a (dyn Fn(BrokerRegistrationRequest) -> BrokerRegistrationRequest + Sync);

/// Registers the broker, and retries until that succeeds or can never succeed. `add_report` adds fields to each request.
pub(super) async fn register(broker: &Arc<Broker>, add_report: AddReport<'_>) -> Result<(), Refused> {
    let timeout = Duration::from_millis(broker.config().initial_broker_registration_timeout_ms);
    let until = broker.clock.monotonic() + timeout;
    let mut told = String::new();
    loop {
        let request = add_report(registration(broker));
        let outcome = call_controller(broker, &request, ATTEMPT).await;
        let trouble = match outcome {
            Ok(answer) if answer.error_code == 0 => {
                if let Some(recorded) = answer.field(fields::RECORDED_WRITE_TIMES) {
                    broker.topics.note_recorded_write_times(recorded.parse().unwrap_or_default());
                }
                registered(broker, answer.broker_epoch);
                return Ok(());
            }
            Ok(answer) => {
                let reason = reason(answer.error_code, answer.field(fields::REJECTION));
                let is_duplicate = answer.error_code == ResponseError::DuplicateBrokerRegistration.code();
                if is_final(answer.error_code) || is_duplicate && broker.clock.monotonic() >= until {
                    return Err(Refused { reason });
                }
                reason
            }
            Err(error) => error.to_string(),
        };
        if trouble != told {
            tracing::warn!(reason = %trouble, "cannot register with the active controller; retrying");
            told = trouble;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

fn registered(broker: &Broker, epoch: i64) {
    broker.lifecycle.epoch.store(epoch, Ordering::Release);
    broker.blocking(|| broker.dir_handles().iter().for_each(|handle| handle.dir().set_broker_epoch(epoch)));
    tracing::debug!(epoch, "registered with the active controller");
}

/// Whether the same process would be refused again for ever.
fn is_final(code: i16) -> bool {
    let finals = [
        ResponseError::InconsistentClusterId,
        ResponseError::InvalidRegistration,
        ResponseError::InvalidConfig,
        ResponseError::UnsupportedVersion,
    ];
    finals.iter().any(|error| error.code() == code)
}

fn registration(broker: &Broker) -> BrokerRegistrationRequest {
    let config = broker.config();
    let listener = |own: &jackdaw_broker_core::config::Listener| {
        let (host, port) = broker.advertised(&own.name)?;
        let host = config.host_for_joining_brokers(own).unwrap_or(host);
        let listener = Listener::default().with_name(text(&own.name)).with_host(text(&host)).with_port(port);
        Some(listener.with_security_protocol(own.protocol.code()))
    };
    // The one that other brokers come to stands first: this tells on which one this broker comes to them.
    let mut listeners: Vec<_> = config.listeners.iter().collect();
    listeners.sort_by_key(|own| *own.name != *config.inter_broker_listener_name);
    let online = broker.dir_handles().iter().map(|handle| handle.dir()).filter(|dir| dir.is_online());
    BrokerRegistrationRequest::default()
        .with_broker_id(BrokerId(config.node_id))
        .with_cluster_id(text(broker.cluster_id()))
        .with_incarnation_id(broker.topics.view().incarnation())
        .with_listeners(listeners.into_iter().filter_map(listener).collect())
        .with_rack(config.broker_rack.as_deref().map(text))
        .with_log_dirs(online.map(|dir| dir.directory_id()).collect())
        .with_previous_broker_epoch(previous_epoch(broker))
        .with_field(fields::EXTRAS, Json::of(&extras(broker)))
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// Lets the next startup recognize this one's registration, if it ends before the response. Must precede every use of the previous
/// broker epoch. Blocks.
pub(crate) fn store_incarnation(broker: &Broker) {
    let catalog = broker.topics.quorum().catalog();
    let registered = catalog.image().brokers.get(&broker.node_id()).map(|it| it.registration.incarnation);
    for dir in broker.dir_handles().iter().map(|handle| handle.dir()) {
        if let Err(error) = dir.set_incarnation(broker.topics.view().incarnation(), registered) {
            tracing::warn!(dir = %dir.path().display(), %error, "cannot store the incarnation id");
        }
    }
}

/// The epoch of the last clean shutdown, if all directories agree on it. If one of them is an old copy, its epoch, by which the
/// controller finds the replicas suspect.
fn previous_epoch(broker: &Broker) -> i64 {
    let dirs = || broker.dir_handles().iter().map(|handle| handle.dir()).filter(|dir| !dir.is_fresh());
    let epochs = || dirs().map(|dir| dir.previous_broker_epoch());
    let image = broker.topics.image();
    let known = image.brokers.get(&broker.node_id()).map(|known| &known.registration);
    let latest = epochs().chain(known.map(|known| known.epoch)).max().unwrap_or(-1);
    // A directory that was offline in the last broker epoch has an earlier one without being a copy.
    let used = dirs().filter(|dir| known.is_none_or(|known| known.dirs.contains(&dir.directory_id().to_string())));
    if let Some(old) = used.map(|dir| dir.previous_broker_epoch()).filter(|epoch| (0..latest).contains(epoch)).min() {
        return old;
    }
    let first = epochs().next().unwrap_or(-1);
    if broker.topics.failed_dirs().is_empty() && epochs().all(|epoch| epoch == first) { first } else { -1 }
}

fn extras(broker: &Broker) -> Extras {
    let config = broker.config();
    // Without what was set at run time, which the controller knows by itself.
    let file = config.with_dynamic(BTreeMap::new(), BTreeMap::new());
    let file = file.as_ref().unwrap_or(&**config);
    Extras {
        message_max_bytes: file.message_max_bytes as u64,
        replica_fetch_max_bytes: file.replica_fetch_max_bytes.map(|bytes| bytes as u64),
        write_caching: file.topic_defaults.write_caching,
        min_insync_replicas: Some(file.topic_defaults.min_insync_replicas),
        reads: record_versions::READS,
        settings: config.tied_to_dynamic().into_iter().chain(node_credentials::registered(&config)).collect(),
        known_dirs: broker.topics.dirs_to_remember(),
    }
}

/// Is heard by the controller, until the task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let (mut trouble, mut sweep) = (Trouble::default(), Sweep::default());
    let mut reported_at = broker.clock.monotonic();
    loop {
        let is_report_due = broker.clock.monotonic() >= reported_at + REPORT_INTERVAL;
        if is_report_due && broker.topics.has_withheld_replicas() && !broker.lifecycle.is_stopping() {
            if let Err(refused) = join(&broker).await {
                broker.lifecycle.refused.send_replace(Some(refused));
                return;
            }
            reported_at = broker.clock.monotonic();
        }
        let interval = Duration::from_millis(broker.config().broker_heartbeat_interval_ms);
        let (offline, offline_count) = offline_partitions(&broker);
        let (leaving, leaving_count) = leaving_partitions(&broker);
        let said =
            heartbeat(&broker, broker.lifecycle.is_stopping(), &offline).with_nondefault(fields::DEGRADED, leaving);
        // A failed heartbeat starts the sweep again.
        let previous = std::mem::take(&mut sweep);
        let wait = match send_heartbeat(&broker, &said).await {
            Ok(answer) => match ResponseError::try_from_code(answer.error_code) {
                None => {
                    trouble.over();
                    sweep = previous.after_heartbeat(offline_count.max(leaving_count));
                    match (answer.is_fenced, sweep.heartbeats_left) {
                        // A broker that waits to be unfenced retries soon.
                        (true, _) => PAUSE,
                        (false, 0) if broker.lifecycle.awaits_followers.swap(false, Ordering::Relaxed) => PAUSE,
                        (false, 0) => interval,
                        (false, _) => Duration::ZERO,
                    }
                }
                Some(ResponseError::StaleBrokerEpoch | ResponseError::BrokerIdNotRegistered)
                    if !broker.lifecycle.is_stopping() =>
                {
                    tracing::warn!("this broker is not registered, or its broker epoch is stale; registering again");
                    if let Err(refused) = join(&broker).await {
                        broker.lifecycle.refused.send_replace(Some(refused));
                        return;
                    }
                    Duration::ZERO
                }
                Some(error) => {
                    trouble.tell(&format!("{error:?}"));
                    PAUSE
                }
            },
            Err(error) => {
                trouble.tell(&error.to_string());
                PAUSE
            }
        };
        wait_for_next_heartbeat(&broker, wait.min(interval)).await;
    }
}

/// Waits for the next heartbeat: less, if there is news, or the connection to the controller closes, or another one
/// decides.
async fn wait_for_next_heartbeat(broker: &Broker, wait: Duration) {
    let mut leadership = broker.cluster.leadership();
    leadership.mark_unchanged();
    let changed = async {
        if leadership.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    };
    let closed = async {
        match broker.channel.controller_peer().filter(|peer| peer.is_connected()) {
            Some(peer) => drop(peer.closed().await),
            None => std::future::pending::<()>().await,
        }
    };
    tokio::select! {
        () = broker.pause(wait) => {}
        () = broker.lifecycle.news.notified() => {}
        () = broker.topics.view().new_full_partition() => {}
        () = changed => {}
        () = closed => {}
    }
}

/// The heartbeats that follow each other without a pause, until each offline or degraded partition has been named once.
/// Those that remain after that are named at the usual interval.
#[derive(Clone, Copy, Default)]
struct Sweep {
    offline: usize,
    heartbeats_left: usize,
}

impl Sweep {
    /// The state after a successful heartbeat, at which this many partitions were offline.
    fn after_heartbeat(self, offline: usize) -> Sweep {
        let needed = if offline > self.offline { offline.div_ceil(NAMED_AT_ONCE) } else { self.heartbeats_left };
        Sweep { offline, heartbeats_left: needed.saturating_sub(1) }
    }
}

/// Says once what is wrong, and once that it is over.
#[derive(Default)]
struct Trouble(Option<String>);

impl Trouble {
    fn tell(&mut self, what: &str) {
        if self.0.as_deref() != Some(what) {
            tracing::warn!(reason = what, "heartbeats to the active controller are failing");
            self.0 = Some(what.to_owned());
        }
    }

    fn over(&mut self) {
        if self.0.take().is_some() {
            tracing::info!("heartbeats to the active controller resumed");
        }
    }
}

/// What the broker has to say now.
fn heartbeat(broker: &Broker, want_shut_down: bool, offline: &[PartitionId]) -> BrokerHeartbeatRequest {
    let applied = i64::try_from(broker.topics.image().version).unwrap_or(i64::MAX);
    let failed = broker.dir_handles().iter().map(|handle| handle.dir()).filter(|dir| !dir.is_online());
    let wants_fence = broker.topics.is_stalled() || broker.lifecycle.wants_fence.load(Ordering::Relaxed);
    let mut request = BrokerHeartbeatRequest::default()
        .with_broker_id(BrokerId(broker.node_id()))
        .with_broker_epoch(broker.lifecycle.epoch())
        .with_current_metadata_offset(applied)
        .with_want_fence(wants_fence && hold_back(broker, &mut replicas(broker)).is_empty())
        .with_want_shut_down(want_shut_down)
        .with_offline_log_dirs(failed.map(|dir| dir.directory_id()).collect())
        .with_field(fields::CORDONED, broker.topics.is_all_cordoned());
    if let Some(observer) = broker.topics.quorum().as_observer() {
        let end = i64::try_from(observer.applied().borrow().index).unwrap_or(i64::MAX - 1) + 1;
        request = request.with_field(fields::METADATA_END, end);
    } else {
        request = request.with_field(fields::CONTROLLER, broker.config().quorum_address());
    }
    let (mut hung, mut full, mut offline) = (hung_among(broker, offline), full_partitions(broker), offline.to_vec());
    for (partition, blocks_commits) in broker.topics.view().corrupt_leaders() {
        if offline.contains(&partition) || offline.len().max(full.len()) >= NAMED_AT_ONCE {
            continue;
        }
        full.retain(|other| *other != partition);
        if blocks_commits && has_successor_below_min_isr(broker, partition) {
            // Like a log that hangs, it has every committed record, so it stays eligible.
            offline.push(partition);
            hung.push(partition);
        } else {
            // Like a leader with a full disk, it steps down only if writes can continue without it.
            full.push(partition);
        }
    }
    request
        .with_nondefault(fields::OFFLINE, offline)
        .with_nondefault(fields::HUNG, hung)
        .with_field(fields::WRITE_TIMES, write_times::report(broker).as_ref().map(Json::of))
        .with_nondefault(fields::MISSED, broker.topics.view().missed())
        .with_nondefault(fields::FULL, full)
        .with_field(fields::DELAYS, broker.lifecycle.delays.lock().own.as_ref().map(Json::of))
}

async fn send_heartbeat(
    broker: &Arc<Broker>,
    request: &BrokerHeartbeatRequest,
) -> Result<BrokerHeartbeatResponse, ChannelError> {
    let session = Duration::from_millis(broker.config().broker_session_timeout_ms);
    // One in this process knows as little as this broker, if both were frozen.
    let is_own =
        |broker: &Broker| broker.cluster.active_controller().is_none_or(|active| active.id == broker.node_id());
    let (at, was_own) = (broker.clock.monotonic(), is_own(broker));
    broker.topics.view().asks_controller(at);
    let answer = call_controller(broker, request, session / 2).await?;
    broker.topics.view().controller_answered();
    health::note_response(broker, &answer);
    let controller_version = answer.field(fields::METADATA_VERSION);
    if let Some(version) = controller_version {
        broker.lifecycle.controller_version.store(version, Ordering::Relaxed);
    }
    // By now it has to know what was decided while it was not heard.
    let knows_all = controller_version.is_some_and(|version| broker.topics.image().version >= version);
    if answer.error_code == 0 && !answer.is_fenced && knows_all && !was_own && !is_own(broker) {
        broker.topics.view().heard(at);
    }
    Ok(answer)
}

/// Partitions that this broker has a replica of and cannot serve: their log directory has failed or hangs, or their logs could
/// not be created, or are corrupt and take no records. Returns those for the next heartbeat, and the number of all.
fn offline_partitions(broker: &Broker) -> (Vec<PartitionId>, usize) {
    let is_sound = |handle: &Arc<DirHandle>| handle.is_available() && !handle.dir().has_quarantined_logs();
    let all_sound = broker.dir_handles().iter().all(is_sound);
    let registry = broker.topics.registry();
    if all_sound
        && !broker.topics.may_miss_logs()
        && !broker.topics.has_withheld_replicas()
        && registry.unmade().len() == 0
    {
        return (Vec::new(), 0);
    }
    let node = broker.node_id();
    // Otherwise the next heartbeat names them.
    let hung = broker.topics.hung_log_changes().unwrap_or_default();
    let is_served =
        |partition: &Arc<Partition>| partition.dir_handle().is_available() && partition.log().quarantine().is_none();
    let has_heir = |partition: &PartitionImage| {
        let mut holders = partition.isr.iter().chain(partition.elr());
        holders.any(|holder| *holder != node && registry.image.is_active(*holder))
    };
    let of_topic = |topic: &Arc<crate::topics::Topic>| {
        let mut offline = Vec::new();
        for (index, partition) in (0..).zip(&topic.image.partitions) {
            let counts = partition.leader == node || partition.isr.contains(&node);
            // An only replica that is open still serves fetches.
            let is_last_resort = partition.replicas.len() < 2 && topic.partition(index).is_ok();
            let is_replica = partition.replicas.contains(&node);
            let is_new = topic.is_creating(index as usize) && !hung.contains(&(topic.name().clone(), index as usize));
            if is_replica && !is_last_resort && !is_new && !topic.partition(index).is_ok_and(is_served) {
                offline.push(((!counts, !has_heir(partition)), (topic.id(), index)));
            }
        }
        offline
    };
    let offline: Vec<_> = registry.topics().flat_map(of_topic).collect();
    // Those that nobody in sync can take over are named again and again. So are those that nobody counts on this broker
    // for: it must not get them. They come last. Only the controller knows whom an unclean election could choose.
    let turn = broker.lifecycle.turn.load(Ordering::Relaxed);
    let count = offline.len();
    let named = named(offline, NAMED_AT_ONCE, turn, |(stays, _)| stays);
    (named.into_iter().map(|(_, partition)| partition).collect(), count)
}

/// Those of the `offline` partitions for which nothing has failed. Their replicas stay eligible. Never blocks.
fn hung_among(broker: &Broker, offline: &[PartitionId]) -> Vec<PartitionId> {
    let registry = broker.topics.registry();
    let is_intact = |&(id, index): &PartitionId| {
        registry.topic_by_id(id).is_some_and(|topic| match topic.partition(index) {
            Ok(open) => open.dir_handle().dir().is_online() && open.log().quarantine().is_none(),
            Err(_) => topic.is_creating(index as usize),
        })
    };
    offline.iter().copied().filter(is_intact).collect()
}

/// The partitions of degraded directories whose ISR this broker leaves: those for the next heartbeat, and the number of all.
fn leaving_partitions(broker: &Broker) -> (Vec<PartitionId>, usize) {
    let mut replicas = health::leaving_replicas(broker);
    hold_back(broker, &mut replicas);
    let all: Vec<_> = replicas.iter().map(|it| (it.topic_id(), it.index())).collect();
    let count = all.len();
    (named(all, NAMED_AT_ONCE, broker.lifecycle.turn.load(Ordering::Relaxed), |_| ()), count)
}

/// Begins the handover of those `partitions` that this broker leads. Removes and returns the ones that it must still lead, and
/// schedules an early heartbeat for them.
fn hold_back(broker: &Broker, partitions: &mut Vec<Arc<Partition>>) -> Vec<Arc<Partition>> {
    let catching_up = handover::take_catching_up(partitions);
    broker.lifecycle.awaits_followers.fetch_or(!catching_up.is_empty(), Ordering::Relaxed);
    catching_up
}

fn replicas(broker: &Broker) -> Vec<Arc<Partition>> {
    broker.topics.registry().topics().flat_map(|topic| topic.partitions()).cloned().collect()
}

/// Whether another replica can be elected cleanly, but the ISR without this broker is below `min.insync.replicas`.
fn has_successor_below_min_isr(broker: &Broker, (id, index): PartitionId) -> bool {
    let image = broker.topics.image();
    let Some(topic) = image.topic_by_id(id) else { return false };
    let Some(partition) = topic.partitions.get(index as usize) else { return false };
    let rules = rules(topic, &image.cluster_configs, least(&image, election_defaults(&broker.config())));
    let others: Vec<i32> = partition.isr.iter().copied().filter(|replica| *replica != broker.node_id()).collect();
    // If an eligible replica turned out to be offline, an unclean election would follow.
    let successors = if others.is_empty() && !rules.unclean { partition.elr() } else { &others[..] };
    !is_enough(others.len(), rules.min_insync_replicas, partition.replicas.len())
        && successors.iter().any(|replica| image.is_active(*replica))
}

/// Partitions that it cannot append to, since their disk is full, while others count on it for them.
fn full_partitions(broker: &Broker) -> Vec<PartitionId> {
    let (image, node) = (broker.topics.image(), broker.node_id());
    let mut full = broker.topics.view().full_partitions(|id, index| image.is_in_sync(node, id, index));
    let defaults = least(&image, election_defaults(&broker.config()));
    // Only the controller knows which others have no room.
    let unknown = Full::default();
    let stays = |(id, index)| go_on_without_full(&image, &unknown, id, index, node, defaults).is_none();
    let leaving =
        full.iter().filter(|it| !stays(**it)).filter_map(|(id, index)| broker.topics.partition_by_id(*id, *index));
    let held_back =
        BTreeSet::from_iter(hold_back(broker, &mut leaving.collect()).iter().map(|it| (it.topic_id(), it.index())));
    full.retain(|partition| !held_back.contains(partition));
    let turn = broker.lifecycle.turn.fetch_add(1, Ordering::Relaxed);
    named(full, NAMED_AT_ONCE, turn, stays)
}

/// As many as one heartbeat names. Those that have to stay come last, and keep no other from being named. The
/// controller may leave some of the others here too. So each heartbeat begins behind the last one, and all have their
/// turn.
fn named<T: Copy + Ord, K: Ord>(mut partitions: Vec<T>, most: usize, turn: usize, stays: impl Fn(T) -> K) -> Vec<T> {
    if partitions.len() > most {
        partitions.sort_unstable();
        let first = turn.wrapping_mul(most) % partitions.len();
        partitions.rotate_left(first);
        partitions.sort_by_cached_key(|partition| stays(*partition));
        partitions.truncate(most);
    }
    partitions
}

fn has_controlled_shutdown(broker: &Broker) -> bool {
    let has_others = broker.topics.image().brokers.keys().any(|id| *id != broker.node_id());
    has_others && broker.lifecycle.epoch() >= 0 && broker.config().controlled_shutdown_enable
}

/// Before a shutdown, waits for as long as followers are catching up with this broker's partitions.
pub(crate) async fn await_successors(broker: &Broker) {
    while has_controlled_shutdown(broker)
        && !handover::begin(replicas(broker), handover::RESPOND_AFTER).await.is_empty()
    {}
}

/// Hands over what this broker leads, before it stops. The caller limits the time.
pub(crate) async fn leave(broker: &Arc<Broker>) {
    if !has_controlled_shutdown(broker) {
        return;
    }
    broker.lifecycle.stopping.store(true, Ordering::Release);
    loop {
        match send_heartbeat(broker, &heartbeat(broker, true, &offline_partitions(broker).0)).await {
            Ok(answer) if answer.error_code == 0 && answer.should_shut_down => break,
            Ok(answer) if answer.error_code != 0 => {
                tracing::debug!(error = %reason(answer.error_code, None), "the controller has not accepted the controlled shutdown yet");
            }
            Ok(_) => {}
            Err(error) => tracing::debug!(%error, "the controller has not accepted the controlled shutdown yet"),
        }
        tokio::time::sleep(PAUSE).await;
    }
    while !leads_nothing_of_others(broker) {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    tokio::time::sleep(limits::HANDOVER_GRACE).await;
}

/// Whether this broker knows itself that it leads nothing which another one could lead.
fn leads_nothing_of_others(broker: &Broker) -> bool {
    let (image, node) = (broker.topics.image(), broker.node_id());
    image.brokers.get(&node).is_none_or(|own| own.in_controlled_shutdown || own.fenced)
}

#[cfg(test)]
mod tests;
