//! The client for the source of a mirror: any cluster of Kafka 2.8 or later, or of Jackdaw.
//!
//! - `connection`: one connection, with version negotiation, the cluster id check and the source's throttle.
//! - `settings`: addresses, TLS and SASL from Kafka's client properties.
//! - `metadata`: the source's topics and leaders.
//! - `groups`: the source's groups and their offsets.
//! - `offsets`: the ends of its partitions.
//! - `permissions`: what the mirror's principal may do there.
//! - `error`: why a call failed.
//!
//! The client is built on `peer`. The active controller polls the source each second (`mirror/poller.rs`), less often
//! for a large one. Each broker copies the offsets of the groups that it coordinates each second (`mirror/offsets.rs`,
//! `broker/core/src/group/shard/mirrored.rs`). The broker that receives `promote` compares the ends of both clusters'
//! logs, has every coordinator copy offsets once more, forwards the request, and reads the source's ends again
//! (`mirror/promotion.rs`).
//!
//! # Invariants
//!
//! - A request is sent only on a TCP connection that has reported the mirror's source cluster id, and after the
//!   source's throttle time.
//! - Records need only a consumer's permissions. A topic whose settings it may not read is created with unlimited
//!   retention.
//! - A group that the source denies or may hide prevents a promotion. Until then it is skipped, if only a wildcard selects it.
//! - A mirror's client properties name no file of a broker.
//! - A topic counts as deleted only if the source reports it as unknown by name; an error or a missing permission does
//!   not count.
//! - A copied offset is not above the local high watermark, and is stored only while the topic is `mirroring` and has
//!   its source id. It replaces a local commit only after the source's offset has changed and passed it, or if that
//!   commit predates a failback.
//! - Except in a promotion, an offset advances only when all mirroring topics have the records that preceded its commit.
//! - A share group's copied start offset is never above the source's. Without one, the group starts at the beginning.
//! - A copy is deleted only if the group's coordinator at the source lacks it, and the group has not moved here.
//! - One broker's metadata may be stale without an error. Each reading is compared with a second broker's, and a
//!   promotion needs a response from every broker that the newest metadata lists.

mod connection;
mod error;
mod groups;
mod metadata;
mod offsets;
mod permissions;
mod settings;

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{join, join_all};
use futures_util::stream::FuturesUnordered;
use jackdaw_broker_core::metadata::mirrors::Mirror;
use jackdaw_protocol::messages::metadata_request::MetadataRequestTopic;
use jackdaw_protocol::messages::{GroupId, MetadataRequest, StrBytes, TopicName};
use parking_lot::Mutex;

use crate::peer::PeerConfig;
use connection::Identity;
pub(crate) use connection::{SourceConnection, SourceRequest};
pub(crate) use error::SourceError;
pub(crate) use groups::{SourceGroup, SourceOffset, Stability};
pub(crate) use metadata::SourceMetadata;
pub(crate) use offsets::Isolation;

/// The time that the source has to respond to a request that does not wait for records.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// A request that any broker can serve also goes to the next broker after this time without a response.
const NEXT_BROKER_AFTER: Duration = Duration::from_secs(2);

/// The source cluster of one mirror. Dropping it closes its connections.
pub(crate) struct Source {
    config: PeerConfig,
    identity: Arc<Identity>,
    /// The bootstrap servers, and then the brokers that are stored with the mirror.
    bootstrap: Vec<Arc<SourceConnection>>,
    /// The brokers of the latest Metadata response, by node id.
    brokers: Mutex<HashMap<i32, Arc<SourceConnection>>>,
    /// The connection that served the latest request for any broker.
    preferred: Mutex<Option<Arc<SourceConnection>>>,
    /// Selects the second broker of the next [`Source::metadata`].
    rotation: AtomicUsize,
}

impl Source {
    /// Prepares a client without connecting. A mirror that is being created has no cluster id yet, and takes that of the
    /// first broker that responds.
    ///
    /// # Errors
    /// [`SourceError::Settings`]: an address or a property is invalid.
    pub(crate) fn of(name: &str, mirror: &Mirror) -> Result<Source, SourceError> {
        let config = settings::peer_config(name, &mirror.properties.0)?;
        let cluster_id = Some(mirror.source_cluster_id.clone()).filter(|id| !id.is_empty());
        let cluster_id = cluster_id.map_or_else(OnceLock::new, OnceLock::from);
        let identity = Arc::new(Identity { cluster_id });
        let connect = |(host, port)| Arc::new(SourceConnection::new(host, port, config.clone(), identity.clone()));
        let stored = settings::addresses(&mirror.source_brokers).unwrap_or_default();
        let servers = settings::addresses(&mirror.bootstrap_servers)?;
        settings::check_size(servers.len(), &mirror.properties.0)?;
        let bootstrap = servers.into_iter().chain(stored).map(connect).collect();
        let (brokers, preferred, rotation) = Default::default();
        Ok(Source { config, identity, bootstrap, brokers, preferred, rotation })
    }

    /// Whether the client of one mirror serves the other as well.
    pub(crate) fn is_same(one: &Mirror, other: &Mirror) -> bool {
        one.bootstrap_servers == other.bootstrap_servers
            && one.properties == other.properties
            && one.source_cluster_id == other.source_cluster_id
    }

    /// Reads the metadata of `topics`, or of all topics that the principal may describe. It creates no topic.
    pub(crate) async fn metadata(&self, topics: Option<&[Arc<str>]>) -> Result<SourceMetadata, SourceError> {
        let request = metadata_request(topics);
        // A response without topics has no leader epochs to compare.
        let second = if topics.is_some_and(|names| names.is_empty()) { None } else { self.second_broker() };
        let compared = async { prompt_metadata(second.as_ref()?, &request).await };
        let (response, compared) = join(self.call_any(&request), compared).await;
        let mut metadata = SourceMetadata::new(response?)?;
        if compared.is_some_and(|compared| metadata.merge(compared)) {
            *self.preferred.lock() = second;
        }
        self.set_brokers(&metadata);
        Ok(metadata)
    }

    /// Like [`Source::metadata`], from all brokers.
    ///
    /// # Errors
    /// A broker that the newest metadata lists does not respond, so it may know of a later election.
    pub(crate) async fn confirmed_metadata(&self, topics: Option<&[Arc<str>]>) -> Result<SourceMetadata, SourceError> {
        let request = metadata_request(topics);
        let mut metadata = SourceMetadata::new(self.call_any(&request).await?)?;
        self.set_brokers(&metadata);
        let (candidates, mut calls, mut confirmed) = (self.candidates(), Vec::new(), HashSet::new());
        if candidates.len() == 1 {
            return Ok(metadata);
        }
        for connection in &candidates {
            calls.push(prompt_metadata(connection, &request));
        }
        let responses = join_all(calls).await;
        for (connection, response) in candidates.iter().zip(responses) {
            let Some(response) = response else { continue };
            confirmed.insert(connection.address());
            if metadata.merge(response) {
                *self.preferred.lock() = Some(connection.clone());
            }
        }
        loop {
            self.set_brokers(&metadata);
            let next = self.brokers.lock().values().find(|it| !confirmed.contains(&it.address())).cloned();
            let Some(connection) = next else { return Ok(metadata) };
            let response = connection.call(&request).await.map_err(|error| {
                SourceError::Unavailable(format!("the source lists a broker that does not respond: {error}"))
            })?;
            metadata.merge(SourceMetadata::new(response)?);
            confirmed.insert(connection.address());
        }
    }

    /// Like [`Source::metadata`], with the principal's permissions on each topic, which cost the source more.
    pub(crate) async fn permissions(&self, topics: &[Arc<str>]) -> Result<SourceMetadata, SourceError> {
        let request = metadata_request(Some(topics)).with_include_topic_authorized_operations(true);
        SourceMetadata::new(self.call_any(&request).await?)
    }

    /// The known brokers in turn, except the preferred one.
    fn second_broker(&self) -> Option<Arc<SourceConnection>> {
        let preferred = self.preferred.lock().as_ref()?.address();
        let brokers = self.brokers.lock();
        let others: Vec<_> = brokers.values().filter(|it| brokers.len() > 1 && it.address() != preferred).collect();
        let index = self.rotation.fetch_add(1, Ordering::Relaxed).checked_rem(others.len())?;
        Some(others[index].clone())
    }

    fn set_brokers(&self, metadata: &SourceMetadata) {
        let mut brokers = self.brokers.lock();
        brokers.retain(|id, known| metadata.brokers.get(id).is_some_and(|(host, port)| known.is_at(host, *port)));
        for (id, (host, port)) in &metadata.brokers {
            brokers.entry(*id).or_insert_with(|| Arc::new(self.connect(host, *port)));
        }
    }

    /// The shared connection to a broker of the latest [`Source::metadata`], for requests that do not wait.
    pub(crate) fn broker(&self, id: i32) -> Option<Arc<SourceConnection>> {
        self.brokers.lock().get(&id).cloned()
    }

    /// [`Source::broker`] for all of them.
    pub(crate) fn brokers(&self) -> Vec<Arc<SourceConnection>> {
        self.brokers.lock().values().cloned().collect()
    }

    /// A connection of the caller's own, as a Fetch that waits needs. The first call opens it.
    pub(crate) fn connect(&self, host: &str, port: u16) -> SourceConnection {
        SourceConnection::new(host.to_owned(), port, self.config.clone(), self.identity.clone())
    }

    /// Sends a request that any broker can serve, and returns the first response. It tries the broker that responded
    /// last, then the bootstrap servers, then the other known brokers.
    pub(crate) async fn call_any<R: SourceRequest>(&self, request: &R) -> Result<R::Response, SourceError> {
        let mut candidates = self.candidates().into_iter();
        let mut in_flight = FuturesUnordered::new();
        let mut failure: Option<SourceError> = None;
        loop {
            if let Some(connection) = candidates.next() {
                in_flight.push(async move {
                    let result = connection.call(request).await;
                    (result, connection)
                });
            }
            match tokio::time::timeout(NEXT_BROKER_AFTER, in_flight.next()).await {
                Ok(Some((Ok(response), connection))) => {
                    *self.preferred.lock() = Some(connection);
                    return Ok(response);
                }
                Ok(Some((Err(error), _))) => {
                    failure = Some(match failure {
                        Some(earlier) if earlier.rank() >= error.rank() => earlier,
                        _ => error,
                    });
                }
                Ok(None) => return Err(failure.unwrap_or_else(settings::no_servers)),
                Err(_) => {}
            }
        }
    }

    fn candidates(&self) -> Vec<Arc<SourceConnection>> {
        let preferred = self.preferred.lock().clone();
        let brokers = self.brokers.lock();
        let mut seen = HashSet::new();
        let all = preferred.iter().chain(&self.bootstrap).chain(brokers.values());
        all.filter(|connection| seen.insert(connection.address())).cloned().collect()
    }
}

impl SourceConnection {
    /// The metadata of `topics` as this broker has it.
    pub(crate) async fn metadata(&self, topics: &[Arc<str>]) -> Result<SourceMetadata, SourceError> {
        SourceMetadata::new(self.call(&metadata_request(Some(topics))).await?)
    }
}

fn metadata_request(topics: Option<&[Arc<str>]>) -> MetadataRequest {
    let named = |name: &Arc<str>| MetadataRequestTopic::default().with_name(Some(topic_name(name)));
    MetadataRequest::default()
        .with_topics(topics.map(|names| names.iter().map(named).collect()))
        .with_allow_auto_topic_creation(false)
}

/// The metadata of one broker, if it responds within [`NEXT_BROKER_AFTER`].
async fn prompt_metadata(connection: &SourceConnection, request: &MetadataRequest) -> Option<SourceMetadata> {
    let response = tokio::time::timeout(NEXT_BROKER_AFTER, connection.call(request)).await.ok()?;
    response.and_then(SourceMetadata::new).ok()
}

/// A topic's name as requests carry it.
pub(crate) fn topic_name(name: &str) -> TopicName {
    TopicName(StrBytes::from_string(name.to_owned()))
}

/// A group's name as requests carry it.
pub(crate) fn group_id(name: &str) -> GroupId {
    GroupId(StrBytes::from_string(name.to_owned()))
}
