//! Finds the topics of a mirror at its source, with their settings and the principal's permissions on them.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use jackdaw_broker_core::config::describe;
use jackdaw_broker_core::controller::mirrors::{MIN_ISR, SourceTopic};
use jackdaw_broker_core::metadata::image::{Configs, Image};
use jackdaw_broker_core::metadata::mirrors::Mirror;
use jackdaw_protocol::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_protocol::messages::describe_configs_response::DescribeConfigsResult;
use jackdaw_protocol::messages::{DescribeConfigsRequest, ResponseError};
use jackdaw_security::acl::Operation;
use jackdaw_security::client::kerberos_client;
use jackdaw_security::sasl::allowed_urls;
use jackdaw_security::tls::requested_keys;
use tokio::sync::Semaphore;
use uuid::Uuid;

use super::source::{Source, SourceError, SourceMetadata, topic_name};
use crate::broker::Broker;

/// The settings of a topic are read again after this time.
const SETTINGS_INTERVAL: Duration = Duration::from_secs(2);
/// The topics of one DescribeConfigs request, and the most whose settings one poll reads again.
const BATCH: usize = 200;
const TOPIC_RESOURCE: i8 = 2;
/// The settings that decide which records are deleted. They are stored with each topic, because the defaults here may differ
/// between the nodes, or change.
pub(super) const DELETION_SETTINGS: [&str; 6] = [
    "cleanup.policy",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
];
const NO_READ: &str = "the principal lacks the Read permission on this topic at the source";
const NO_AUTHORIZER: &str = "this cluster has no authorizer, so each of its clients can write to the source as the \
                             mirror's principal: set authorizer.class.name, and run `copy-acls`";
/// The warning for a topic of [`Found::without_settings`].
pub(crate) const NO_SETTINGS: &str = "its settings are not copied, and it is created with unlimited retention: the \
                                      principal lacks the DescribeConfigs permission on it at the source";

/// What a mirror finds at its source.
pub(crate) struct Found {
    /// The metadata of all topics that the principal may describe.
    pub(crate) metadata: SourceMetadata,
    /// The topics to follow.
    pub(crate) topics: Vec<SourceTopic>,
    /// Matching topics that cannot be mirrored at present, with the reasons.
    pub(crate) skipped: BTreeMap<String, String>,
    /// Those of `topics` whose settings the principal may not read.
    pub(crate) without_settings: BTreeSet<String>,
    /// A problem of the whole mirror, which only [`inspect`] finds.
    pub(crate) warning: Option<String>,
}

/// What a source has reported for one topic.
struct Described {
    id: Uuid,
    /// The local topic at that time. One that `rewind` has recreated since may have newer settings.
    local_id: Option<Uuid>,
    /// When it was read, on the monotonic clock.
    at: Duration,
    settings: Settings,
}

enum Settings {
    /// The topic's own settings, [`DELETION_SETTINGS`], and the source's defaults where they may differ from this cluster's.
    Known(Configs),
    /// The principal may consume the topic, but lacks DescribeConfigs.
    Hidden,
    /// The topic cannot be mirrored, for this reason.
    Unavailable(String),
}

/// Reads a source repeatedly, and keeps the settings between the readings.
#[derive(Default)]
pub(super) struct Discovery {
    described: HashMap<Arc<str>, Described>,
}

/// Reads the source of a mirror once, for a request that creates, alters or rewinds it.
pub(crate) async fn inspect(broker: &Broker, name: &str, mirror: &Mirror) -> Result<Found, SourceError> {
    check_properties(broker, name, mirror).map_err(SourceError::Settings)?;
    // Concurrent requests with costly keys take one thread in all.
    static DECRYPTING: Semaphore = Semaphore::const_new(1);
    let turn = DECRYPTING.acquire().await;
    let source = Source::of(name, mirror)?;
    drop(turn);
    let found = Discovery::default().read(broker, &source, name, mirror).await?;
    let mut warnings = Vec::from_iter(source.hidden_groups(mirror).await?);
    if mirror.forward {
        let topics = Vec::from_iter(found.topics.iter().map(|topic| Arc::from(topic.name.as_str())));
        source.check_forwarding(mirror, &topics).await?;
        if broker.authorizer.is_none() && mirror.forwards_with_credentials() {
            warnings.push(NO_AUTHORIZER.to_owned());
        }
    }
    Ok(Found { warning: (!warnings.is_empty()).then(|| warnings.join("; ")), ..found })
}

/// Checks the cost of keys, the keytab and the token URL. Only requests are checked, so a stored mirror continues on every node.
fn check_properties(broker: &Broker, name: &str, mirror: &Mirror) -> Result<(), String> {
    let (image, config) = (broker.topics.image(), broker.config());
    let stored = image.mirrors.get(name).map(|stored| &stored.properties.0);
    requested_keys::check(&mirror.properties.0, stored).map_err(|error| error.to_string())?;
    let has_same_source = image.mirrors.get(name).is_some_and(|it| it.bootstrap_servers == mirror.bootstrap_servers);
    if (stored != Some(&mirror.properties.0) || !has_same_source)
        && let Some(client) = kerberos_client(&mirror.properties.0).map_err(|error| error.to_string())?
    {
        client.check_for_mirror(&config.sasl.mirror_allowed_keytabs)?;
    }
    allowed_urls::check(&mirror.properties.0, stored, config.sasl.mirror_allowed_urls.reveal())
}

/// The current settings of those of `topics` whose settings the principal may read, or why a topic is unavailable.
pub(super) async fn read_settings(
    broker: &Broker,
    source: &Source,
    topics: &[Arc<str>],
) -> Result<HashMap<Arc<str>, Result<Configs, String>>, SourceError> {
    let (discovery, mut calls, mut known) = (Discovery::default(), Vec::new(), HashMap::new());
    for topics in topics.chunks(BATCH) {
        calls.push(discovery.describe(broker, source, topics));
    }
    for (topic, settings) in try_join_all(calls).await?.into_iter().flatten() {
        match settings {
            Settings::Known(configs) => _ = known.insert(topic, Ok(configs)),
            Settings::Hidden => {}
            Settings::Unavailable(reason) => _ = known.insert(topic, Err(reason)),
        }
    }
    Ok(known)
}

/// The [`DELETION_SETTINGS`] of a topic with these overrides, on this node.
pub(super) fn deletion_settings(broker: &Broker, overrides: &Configs) -> Configs {
    values_of(describe::topic_settings(DELETION_SETTINGS, overrides, &broker.config()))
}

fn values_of(entries: Vec<describe::Entry>) -> Configs {
    entries.into_iter().filter_map(|entry| Some((entry.name, entry.value?))).collect()
}

impl Discovery {
    pub(super) async fn read(
        &mut self,
        broker: &Broker,
        source: &Source,
        name: &str,
        mirror: &Mirror,
    ) -> Result<Found, SourceError> {
        let metadata = source.metadata(None).await?;
        if metadata.cluster_id == broker.cluster_id() {
            return Err(SourceError::Settings(format!(
                "the source has the id of this cluster, {}; give the address of the cluster to copy from",
                metadata.cluster_id
            )));
        }
        let image = broker.topics.image();
        let (mut wanted, mut skipped) = (BTreeMap::new(), BTreeMap::new());
        for (topic, listed) in metadata.topics.iter().filter(|(topic, _)| is_wanted(&image, name, mirror, topic)) {
            match listed {
                Ok(listed) if listed.is_internal => {}
                Ok(listed) => _ = wanted.insert(topic.clone(), listed),
                Err(error) => _ = skipped.insert(topic.to_string(), format!("the source reports {error}")),
            }
        }
        let local_id = |topic: &str| image.topic(topic).map(|local| local.id);
        self.described.retain(|topic, described| {
            described.local_id.is_none_or(|id| local_id(topic) == Some(id))
                && wanted.get(topic).is_some_and(|listed| listed.id == described.id)
        });
        let due = self.due(wanted.keys(), broker.clock.monotonic());
        for topics in due.chunks(BATCH) {
            for (topic, settings) in self.describe(broker, source, topics).await? {
                if let Some(listed) = wanted.get(&topic) {
                    let (local_id, at) = (local_id(&topic), broker.clock.monotonic());
                    self.described.insert(topic, Described { id: listed.id, local_id, at, settings });
                }
            }
        }
        let (mut topics, mut without_settings) = (Vec::new(), BTreeSet::new());
        for (topic, listed) in wanted {
            let is_new = image.topic(&topic).is_none();
            let configs = match self.described.get(&topic).map(|described| &described.settings) {
                Some(Settings::Known(configs)) => Some(configs.clone()),
                Some(Settings::Hidden) => {
                    without_settings.insert(topic.to_string());
                    is_new.then(unlimited_retention)
                }
                Some(Settings::Unavailable(reason)) if is_new => {
                    skipped.insert(topic.to_string(), reason.clone());
                    continue;
                }
                None if is_new => continue,
                Some(Settings::Unavailable(_)) | None => None,
            };
            topics.push(SourceTopic {
                name: topic.to_string(),
                id: listed.id,
                leader_epochs: listed.partitions.iter().map(|partition| partition.leader_epoch).collect(),
                replication_factor: listed.replication_factor,
                configs,
            });
        }
        Ok(Found { metadata, topics, skipped, without_settings, warning: None })
    }

    /// All topics that were never described, and one batch of the stale ones, the oldest first.
    fn due<'a>(&self, wanted: impl Iterator<Item = &'a Arc<str>>, now: Duration) -> Vec<Arc<str>> {
        let mut stale: Vec<_> = self.described.iter().filter(|(_, it)| it.at + SETTINGS_INTERVAL <= now).collect();
        stale.sort_unstable_by_key(|(_, described)| described.at);
        let new = wanted.filter(|topic| !self.described.contains_key(*topic)).cloned();
        new.chain(stale.into_iter().take(BATCH).map(|(topic, _)| topic.clone())).collect()
    }

    /// Reads the permissions first where they are in doubt, because the source logs each denied request.
    async fn describe(
        &self,
        broker: &Broker,
        source: &Source,
        topics: &[Arc<str>],
    ) -> Result<Vec<(Arc<str>, Settings)>, SourceError> {
        let (mut permitted, mut doubtful, mut results) = (Vec::new(), Vec::new(), Vec::new());
        for topic in topics {
            match self.described.get(topic) {
                Some(Described { settings: Settings::Known(_), .. }) => permitted.push(topic.clone()),
                _ => doubtful.push(topic.clone()),
            }
        }
        if !doubtful.is_empty() {
            let metadata = source.permissions(&doubtful).await?;
            for topic in doubtful {
                match metadata.topic(&topic) {
                    Some(it) if it.denies(Operation::Read) => {
                        results.push((topic, Settings::Unavailable(NO_READ.into())))
                    }
                    Some(it) if it.denies(Operation::DescribeConfigs) => results.push((topic, Settings::Hidden)),
                    _ => permitted.push(topic),
                }
            }
        }
        if permitted.is_empty() {
            return Ok(results);
        }
        let mut request = DescribeConfigsRequest::default();
        for topic in &permitted {
            let resource = DescribeConfigsResource::default().with_resource_type(TOPIC_RESOURCE);
            request.resources.push(resource.with_resource_name(topic_name(topic).0).with_configuration_keys(None));
        }
        let response = source.call_any(&request).await?;
        let defaults = values_of(describe::topic(&Configs::new(), &broker.config()));
        // A dedicated controller does not know the defaults in the brokers' files, so any of them may differ.
        let is_broker = broker.topics.image().brokers.contains_key(&broker.node_id());
        let differs =
            |name: &str, value: &str| defaults.get(name).is_some_and(|default| !is_broker || default != value);
        results.extend(response.results.iter().map(|it| (it.resource_name.as_str().into(), settings(it, differs))));
        Ok(results)
    }
}

/// Whether a source topic matches the mirror or is one of its topics, and is not stopped.
fn is_wanted(image: &Image, name: &str, mirror: &Mirror, topic: &str) -> bool {
    let mirrored = image.topic(topic).and_then(|local| image.mirrors.topic(local.id));
    match mirrored.filter(|mirrored| mirrored.mirror == name) {
        Some(mirrored) => !mirrored.state.is_final(),
        None => mirror.matches_topic(topic),
    }
}

fn settings(result: &DescribeConfigsResult, differs: impl Fn(&str, &str) -> bool) -> Settings {
    match ResponseError::try_from_code(result.error_code) {
        None => {}
        Some(ResponseError::TopicAuthorizationFailed) => return Settings::Hidden,
        Some(error) => {
            return Settings::Unavailable(SourceError::Rejected { api: "DescribeConfigs", error }.to_string());
        }
    }
    let copied = result.configs.iter().filter_map(|config| {
        let (name, value) = (config.name.as_str(), config.value.as_deref()?);
        let is_override = config.config_source == describe::Source::Topic as i8;
        (is_override || differs(name, value) || DELETION_SETTINGS.contains(&name) || name == MIN_ISR)
            .then(|| (name.to_owned(), value.to_owned()))
    });
    Settings::Known(copied.collect())
}

/// For a topic whose settings are unknown. It may be compacted, so this cluster's retention could delete current values
/// after the promotion; or it may not be, so a default of `compact` here could delete records.
fn unlimited_retention() -> Configs {
    let settings = [("retention.ms", "-1"), ("retention.bytes", "-1"), ("cleanup.policy", "delete")];
    settings.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}
