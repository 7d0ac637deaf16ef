//! Decides on the registration, the heartbeats and the removal of brokers. Pure: each function takes the metadata and a
//! request, and returns the records to commit, or an error.

pub mod resumptions;
pub mod suspects;

use std::collections::BTreeMap;

use uuid::Uuid;

use super::disks::{Full, Offline, full_records, offline_records};
use super::features;
use super::size_rule::{self, SizeConflict};
use crate::metadata::codec::is_new_cluster;
use crate::metadata::election::least;
use crate::metadata::image::{Configs, Image};
use crate::metadata::record::{ElectionDefaults, Endpoint, Record, Registration};
use crate::metadata::record_versions;

/// The registration request that a broker sends at startup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegistrationRequest {
    /// The broker's `node.id`.
    pub broker: i32,
    /// The cluster id in the broker's log directories.
    pub cluster_id: String,
    /// A random id that is new for each startup of the process.
    pub incarnation: Uuid,
    /// The broker's `broker.rack`.
    pub rack: Option<String>,
    /// The broker's advertised listeners.
    pub listeners: Vec<Endpoint>,
    /// The ids of the broker's online log directories.
    pub dirs: Vec<Uuid>,
    /// The broker epoch that the last clean shutdown stored, or -1 after an unclean shutdown.
    pub previous_epoch: i64,
    /// The values that Kafka's request has no fields for.
    pub extras: Extras,
}

/// The values that a Jackdaw broker reports in addition to Kafka's registration request.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Extras {
    /// The static value of `message.max.bytes`. The controller finds a dynamic value in the metadata.
    pub message_max_bytes: u64,
    /// The static value of `replica.fetch.max.bytes`, if it is set.
    #[serde(default)]
    pub replica_fetch_max_bytes: Option<u64>,
    /// The static value of `log.write.caching`.
    #[serde(default)]
    pub write_caching: bool,
    /// The static value of `min.insync.replicas`.
    #[serde(default)]
    pub min_insync_replicas: Option<i32>,
    /// The latest generation of metadata records that the broker can read.
    #[serde(default)]
    pub reads: u16,
    /// The static values of the settings that dynamic changes are validated against.
    #[serde(default)]
    pub settings: BTreeMap<String, String>,
    /// The paths of the log directories to record in the metadata, by directory id: those that exist, and missing ones
    /// that may still hold replicas.
    #[serde(default)]
    pub known_dirs: BTreeMap<String, String>,
}

/// Whether a broker's registered process is still running, according to its session on the controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// The broker's session is valid, and its heartbeat connection is open.
    Connected,
    /// The broker's session is valid, but it has no heartbeat connection. It may have exited.
    Disconnected,
    /// The broker's session has expired, or its process is known to have exited.
    Gone,
}

/// Why a broker's registration is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RegistrationError {
    /// Another running process is registered with this node id.
    #[error(
        "node id {broker} is in use by a live broker at {at}: give this one another node.id, or stop that one first"
    )]
    Duplicate {
        /// The requested node id.
        broker: i32,
        /// The `host:port` of the registered process.
        at: String,
    },
    /// The broker's log directories belong to another cluster.
    #[error(
        "broker {broker} belongs to cluster {theirs}, but this is cluster {ours}. Point it at its own cluster's \
         controllers, or start it with empty log directories. If those controllers have lost their disks, keep the \
         directories: they may hold the only copies of the records"
    )]
    OtherCluster {
        /// The broker's node id.
        broker: i32,
        /// The broker's cluster id.
        theirs: String,
        /// The controller's cluster id.
        ours: String,
    },
    /// The request lacks a required value, or has one that this cluster cannot accept.
    #[error("the registration of broker {broker} is rejected: {reason}")]
    Invalid {
        /// The broker's node id.
        broker: i32,
        /// A description of the invalid value.
        reason: String,
    },
    /// Another broker has a log directory with the same id.
    #[error(
        "log directory id {dir} of broker {broker} is also used by broker {other}: one disk is a copy of the other. \
         Remove directory.id from meta.properties of the copy, so that it gets a new id"
    )]
    DirectoryTaken {
        /// The node id of the registering broker.
        broker: i32,
        /// The duplicate directory id.
        dir: Uuid,
        /// The node id of the broker that has already registered this directory id.
        other: i32,
    },
    /// With this broker, some follower could not fetch the largest batch that a leader accepts.
    #[error(transparent)]
    Size(#[from] SizeConflict),
}

/// An accepted registration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Granted {
    /// The broker epoch of this registration.
    pub epoch: i64,
    /// The records to commit. There are none if the request repeats the current registration, as after a lost response.
    pub records: Vec<Record>,
}

/// Validates a registration, and returns the broker epoch with the records to commit.
///
/// # Errors
/// The request is invalid, or conflicts with the cluster or another broker.
pub fn register(
    image: &Image,
    cluster_id: &str,
    presence: Presence,
    request: &RegistrationRequest,
    defaults: ElectionDefaults,
) -> Result<Granted, RegistrationError> {
    validate(image, cluster_id, request)?;
    let known = image.brokers.get(&request.broker);
    if let Some(known) = known.filter(|known| known.registration.incarnation != request.incarnation) {
        check_not_taken(&known.registration, known.fenced, presence, request)?;
    }
    let mut registration = Registration {
        epoch: i64::try_from(image.version).unwrap_or(i64::MAX - 1) + 1,
        incarnation: request.incarnation,
        rack: request.rack.clone(),
        listeners: request.listeners.clone(),
        dirs: request.dirs.iter().map(Uuid::to_string).collect(),
        message_max_bytes: request.extras.message_max_bytes,
        replica_fetch_max_bytes: request.extras.replica_fetch_max_bytes,
        write_caching: request.extras.write_caching,
        min_insync_replicas: request.extras.min_insync_replicas,
        reads: request.extras.reads,
        settings: request.extras.settings.clone(),
    };
    size_rule::check_registration(image, request.broker, &registration)?;
    if let Some(known) = known {
        let same = Registration { epoch: known.registration.epoch, ..registration.clone() };
        if same == known.registration {
            return Ok(Granted { epoch: known.registration.epoch, records: Vec::new() });
        }
        registration.epoch = registration.epoch.max(known.registration.epoch + 1);
    }
    let unclean = known.is_some_and(|known| {
        known.registration.incarnation != request.incarnation && request.previous_epoch != known.registration.epoch
    });
    let epoch = registration.epoch;
    let defaults = least(image, defaults).with_min_isr(registration.min_insync_replicas);
    let mut records = vec![Record::BrokerRegistered { broker: request.broker, registration, unclean, defaults }];
    records.extend(dirs_record(image, request));
    Ok(Granted { epoch, records })
}

/// The record that sets a cluster-wide `min.insync.replicas` when the first broker of a new cluster registers, as Kafka
/// does (KIP-966). All leaders then use one value, regardless of their static settings. It is the first broker's static
/// value, or else the default.
pub fn first_settings(image: &Image, request: &RegistrationRequest, defaults: ElectionDefaults) -> Option<Record> {
    const MIN_ISR: &str = "min.insync.replicas";
    // Other commands, such as that of the first SCRAM users, may precede the first registration.
    let is_first = (image.version == 0 || is_new_cluster(image)) && image.brokers.is_empty();
    // In a cluster that already has topics, the static values apply until an operator sets a cluster-wide one.
    (is_first && image.topics().next().is_none() && !image.cluster_configs.contains_key(MIN_ISR)).then(|| {
        let min_isr = request.extras.min_insync_replicas.unwrap_or(defaults.min_insync_replicas);
        let mut configs = Configs::clone(&image.cluster_configs);
        configs.insert(MIN_ISR.to_owned(), min_isr.to_string());
        Record::BrokerConfigsChanged { broker: None, configs }
    })
}

/// The record of the broker's log directories, if they differ from the recorded ones. A broker that has always had a
/// single directory needs no record, because it cannot run without that directory.
fn dirs_record(image: &Image, request: &RegistrationRequest) -> Option<Record> {
    let known = image.log_dirs.get(&request.broker).filter(|known| !known.is_empty());
    let dirs = &request.extras.known_dirs;
    let has_changed = match known {
        Some(known) => known != dirs,
        None => dirs.len() > 1,
    };
    has_changed.then(|| Record::LogDirsChanged { broker: request.broker, dirs: dirs.clone() })
}

fn validate(image: &Image, cluster_id: &str, request: &RegistrationRequest) -> Result<(), RegistrationError> {
    let broker = request.broker;
    if request.cluster_id != cluster_id {
        let (theirs, ours) = (request.cluster_id.clone(), cluster_id.to_owned());
        return Err(RegistrationError::OtherCluster { broker, theirs, ours });
    }
    let invalid = |reason: &str| Err(RegistrationError::Invalid { broker, reason: reason.to_owned() });
    if broker < 0 {
        return invalid("a node id must not be negative");
    }
    if request.incarnation.is_nil() {
        return invalid("it has no incarnation id");
    }
    if request.listeners.is_empty() {
        return invalid("it has no listener");
    }
    if request.extras.message_max_bytes == 0 {
        return invalid("it does not report its message.max.bytes: only Jackdaw brokers can join this cluster");
    }
    if request.extras.reads < record_versions::OLDEST_PEER {
        return invalid(
            "its release is too old for a rolling upgrade: start it with the release of the active controller",
        );
    }
    if request.extras.reads < record_versions::of(image) {
        return invalid(
            "its release cannot read the metadata of this cluster: start it with the release of the other nodes, or a later one",
        );
    }
    if let Err(unsupported) = features::check_generation(image, request.extras.reads) {
        return invalid(&unsupported.to_string());
    }
    check_reachable(image, request)?;
    if request.dirs.iter().any(|dir| dir.as_u128() < 100) {
        return invalid("log directory ids below 100 are reserved");
    }
    if (1..request.dirs.len()).any(|at| request.dirs[..at].contains(&request.dirs[at])) {
        return invalid("two of its log directories have the same id");
    }
    for (other, known) in image.brokers.iter().filter(|(other, _)| **other != broker) {
        let taken = |dir: &&Uuid| known.registration.dirs.contains(&dir.to_string());
        if let Some(dir) = request.dirs.iter().find(taken) {
            return Err(RegistrationError::DirectoryTaken { broker, dir: *dir, other: *other });
        }
    }
    Ok(())
}

/// Checks that all brokers advertise a host, once the cluster has more than one. A single broker does not need to.
fn check_reachable(image: &Image, request: &RegistrationRequest) -> Result<(), RegistrationError> {
    let broker = request.broker;
    let mut others = image.brokers.iter().filter(|(id, _)| **id != broker).peekable();
    if others.peek().is_none() {
        return Ok(());
    }
    let without_host = |listeners: &[Endpoint]| listeners.iter().find(|listener| listener.host.is_empty()).cloned();
    let invalid = |reason: String| Err(RegistrationError::Invalid { broker, reason });
    if let Some(Endpoint { name, port, .. }) = without_host(&request.listeners) {
        return invalid(format!(
            "its listener {name} binds to all addresses of its machine, and advertises no address to the other \
             brokers: start it with advertised.listeners={name}://HOST:{port}"
        ));
    }
    match others.find_map(|(id, known)| Some((id, without_host(&known.registration.listeners)?))) {
        None => Ok(()),
        Some((id, Endpoint { name, port, .. })) => invalid(format!(
            "broker {id}, until now the only broker, advertises no address to other brokers: restart broker {id} \
             with advertised.listeners={name}://HOST:{port} first"
        )),
    }
}

/// Checks that the process that was registered with this node id has exited. Only one process can listen on a port, so
/// the old process has exited if its connection is closed, and the new one has the same address.
fn check_not_taken(
    known: &Registration,
    fenced: bool,
    presence: Presence,
    request: &RegistrationRequest,
) -> Result<(), RegistrationError> {
    let same_address = known.listeners.iter().any(|endpoint| request.listeners.contains(endpoint));
    let ended = match presence {
        Presence::Gone => true,
        Presence::Disconnected => fenced || same_address,
        Presence::Connected => false,
    };
    if ended {
        return Ok(());
    }
    let at = known.listeners.first().map_or_else(String::new, |at| format!("{}:{}", at.host, at.port));
    Err(RegistrationError::Duplicate { broker: request.broker, at })
}

/// The content of a broker's periodic heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Heartbeat {
    /// The broker's `node.id`.
    pub broker: i32,
    /// The broker epoch of the sender's registration.
    pub epoch: i64,
    /// The version of the metadata that the broker has applied.
    pub applied: i64,
    /// The broker requests to be fenced, so that it leads no partition.
    pub want_fence: bool,
    /// The broker requests a controlled shutdown.
    pub want_shut_down: bool,
    /// Whether all of the broker's log directories are cordoned; `None` if the heartbeat does not report it.
    pub cordoned: Option<bool>,
    /// The leaders that do not respond to this broker's fetches.
    pub missed: Vec<i32>,
    /// The partitions that the broker cannot serve, for example because their log directory has failed.
    pub offline: Vec<(Uuid, i32)>,
    /// The `offline` partitions whose logs are intact, on a disk that only hangs. Their replicas stay eligible to lead.
    pub hung: Vec<(Uuid, i32)>,
    /// The partitions for which the broker is in the ISR but cannot append, because their log directory is full.
    pub full: Vec<(Uuid, i32)>,
}

/// The controller's decision on a heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HeartbeatReply {
    /// The broker has applied the metadata up to its own registration.
    pub caught_up: bool,
    /// The broker is fenced: it leads no partition, and Metadata responses omit it.
    pub fenced: bool,
    /// The broker may complete its controlled shutdown.
    pub should_shut_down: bool,
    /// The response grants the broker a [lease](super::liveness::LEASE) on the partitions that it leads.
    pub grants_lease: bool,
    /// The records to commit before the response is sent.
    pub records: Vec<Record>,
}

/// Why a heartbeat, or another request with a broker epoch, is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BrokerEpochError {
    /// No broker is registered with this node id.
    #[error("broker {broker} is not registered")]
    NotRegistered {
        /// The node id in the request.
        broker: i32,
    },
    /// The request has another broker epoch than the current registration.
    #[error("broker {broker} has epoch {current}, but the request has epoch {given}")]
    Stale {
        /// The node id in the request.
        broker: i32,
        /// The broker epoch in the request.
        given: i64,
        /// The broker epoch of the current registration.
        current: i64,
    },
}

/// Checks that a request has the broker epoch of the broker's current registration.
///
/// # Errors
/// The broker is not registered, or has another epoch.
pub(crate) fn check_epoch(image: &Image, broker: i32, epoch: i64) -> Result<(), BrokerEpochError> {
    match image.brokers.get(&broker) {
        None => Err(BrokerEpochError::NotRegistered { broker }),
        Some(known) if known.registration.epoch != epoch => {
            Err(BrokerEpochError::Stale { broker, given: epoch, current: known.registration.epoch })
        }
        Some(_) => Ok(()),
    }
}

/// Decides on a broker's heartbeat. `offline` and `full` are the partitions that the brokers have reported in earlier
/// heartbeats.
///
/// # Errors
/// The broker is not registered, or has another epoch.
pub fn heartbeat(
    image: &Image,
    offline: &Offline,
    full: &Full,
    request: &Heartbeat,
    defaults: ElectionDefaults,
) -> Result<HeartbeatReply, BrokerEpochError> {
    let Heartbeat { broker, epoch, .. } = *request;
    check_epoch(image, broker, epoch)?;
    let known = image.brokers.get(&broker).ok_or(BrokerEpochError::NotRegistered { broker })?;
    let defaults = least(image, defaults);
    let mut reply =
        HeartbeatReply { caught_up: request.applied >= epoch, fenced: known.fenced, ..HeartbeatReply::default() };
    if request.want_shut_down {
        // Applying the record moves every leadership that can move, so the broker may shut down as soon as it gets the
        // response.
        reply.should_shut_down = true;
        if request.want_fence && !known.fenced {
            reply.fenced = true;
            reply.records.push(Record::BrokerFenced { broker, epoch, defaults });
        } else if known.is_active() {
            reply.records.push(Record::BrokerInControlledShutdown { broker, epoch, defaults });
        }
        return Ok(reply);
    }
    match (known.fenced, request.want_fence) {
        (true, false) if reply.caught_up => {
            reply.fenced = false;
            reply.records.push(Record::BrokerUnfenced { broker, epoch, defaults });
        }
        (false, true) => {
            reply.fenced = true;
            reply.records.push(Record::BrokerFenced { broker, epoch, defaults });
        }
        _ => {}
    }
    if let Some(cordoned) = request.cordoned.filter(|cordoned| *cordoned != known.cordoned) {
        reply.records.push(Record::BrokerCordoned { broker, epoch, cordoned });
    }
    reply.records.extend(offline_records(image, offline, broker, &request.offline, &request.hung, defaults));
    reply.records.extend(full_records(image, full, broker, &request.full, defaults));
    Ok(reply)
}

/// The records that remove a broker from the cluster. The broker is fenced first, which moves its leaderships to other
/// replicas.
///
/// # Errors
/// The broker is not registered.
pub fn unregister(image: &Image, broker: i32, defaults: ElectionDefaults) -> Result<Vec<Record>, BrokerEpochError> {
    let known = image.brokers.get(&broker).ok_or(BrokerEpochError::NotRegistered { broker })?;
    let (epoch, defaults) = (known.registration.epoch, least(image, defaults));
    let fenced = (!known.fenced).then_some(Record::BrokerFenced { broker, epoch, defaults });
    // A later broker with this id must not inherit the cordon that `broker drain` has set.
    let mut configs = image.broker_configs.get(&broker).cloned().unwrap_or_default();
    let was_cordoned = configs.remove("cordoned.log.dirs").is_some();
    let uncordoned = was_cordoned.then_some(Record::BrokerConfigsChanged { broker: Some(broker), configs });
    Ok(fenced.into_iter().chain([Record::BrokerUnregistered { broker }]).chain(uncordoned).collect())
}

/// The record that fences an unresponsive broker; `None` if it is already fenced, or is no longer registered with this
/// epoch.
pub fn fence(image: &Image, broker: i32, epoch: i64, defaults: ElectionDefaults) -> Option<Record> {
    let (known, defaults) = (image.broker_of_epoch(broker, epoch)?, least(image, defaults));
    (!known.fenced).then_some(Record::BrokerFenced { broker, epoch, defaults })
}

#[cfg(test)]
mod tests;
