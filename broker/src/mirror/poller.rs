//! Polls the source of a mirror on the active controller, so that new topics, added partitions and settings follow, and
//! topics fail whose source is gone. `controller::mirrors` decides the changes.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::mirrors::{self, Plan, SourceTopic, Surroundings};
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::mirrors::{Cause, MirrorState};
use jackdaw_protocol::messages::ResponseError;
use uuid::Uuid;

use super::discovery::{Discovery, NO_SETTINGS};
use super::source::{Source, SourceError, SourceMetadata};
use crate::broker::Broker;
use crate::mirror::status::{MAX_SKIPPED, MirrorStatus};
use crate::spawn;

const INTERVAL: Duration = Duration::from_secs(1);
/// Each poll lists all partitions of the source, so the interval grows by a second for this many.
const PARTITIONS_PER_SECOND: usize = 5000;
const MAX_INTERVAL: Duration = Duration::from_secs(30);
/// A topic counts as deleted after this many polls in a row, because a broker of the source may lag in its metadata.
const POLLS_UNTIL_DELETED: u32 = 3;
const DELETED: &str = "the topic was deleted at the source, so this may be its only copy: `failover` keeps it as a \
                       writable topic; otherwise delete it here";

/// A topic that is being copied.
struct Running {
    id: Uuid,
    name: Arc<str>,
    source_id: Uuid,
}

struct Poller<'a> {
    broker: &'a Arc<Broker>,
    name: &'a str,
    source: &'a Source,
    discovery: Discovery,
    /// For how many polls in a row the source has not had a topic, by its local id.
    missing: HashMap<Uuid, u32>,
    interval: Duration,
    followed: Option<Followed>,
}

/// The last decision that changed nothing. While its inputs stay the same, a poll does not take the command lock.
struct Followed {
    metadata_version: u64,
    topics: Arc<Vec<SourceTopic>>,
    errors: BTreeMap<String, String>,
}

/// What a poll reports in DescribeMirrors.
#[derive(Default)]
struct Polled {
    skipped: BTreeMap<String, String>,
    without_settings: BTreeSet<String>,
}

/// Runs until it is dropped.
pub(super) async fn run(broker: &Arc<Broker>, name: &str, source: &Source) {
    let (discovery, missing) = Default::default();
    let mut poller = Poller { broker, name, source, discovery, missing, interval: INTERVAL, followed: None };
    loop {
        let result = poller.poll().await;
        broker.mirror_status.update(name, |status| publish(name, result, status));
        broker.pause(poller.interval).await;
    }
}

/// Stores the result of a poll, and logs what is new in it.
fn publish(mirror: &str, result: Result<Polled, String>, status: &mut MirrorStatus) {
    let polled = match result {
        Ok(polled) => polled,
        Err(error) => {
            if status.poll_error.is_none() {
                tracing::warn!(mirror, ?error, "cannot poll the source of a mirror; retrying");
            }
            status.poll_error = Some(error);
            return;
        }
    };
    let skipped: BTreeMap<String, String> = polled.skipped.into_iter().take(MAX_SKIPPED).collect();
    for (topic, reason) in skipped.iter().filter(|(topic, _)| !status.skipped_topics.contains_key(*topic)) {
        tracing::warn!(mirror, ?topic, ?reason, "a topic of the source is not followed");
    }
    if let Some(topic) = polled.without_settings.difference(&status.without_settings).next() {
        let topics = polled.without_settings.len();
        tracing::warn!(mirror, ?topic, topics, reason = NO_SETTINGS, "mirror topics lack the source's settings");
    }
    (status.poll_error, status.skipped_topics, status.without_settings) = (None, skipped, polled.without_settings);
}

impl Poller<'_> {
    async fn poll(&mut self) -> Result<Polled, String> {
        let image = self.broker.topics.image();
        let running = if self.broker.channel.is_active() { Some(running(&image, self.name)) } else { None };
        let due = image.mirrors.get(self.name).zip(running);
        let Some((mirror, running)) =
            due.filter(|(it, running)| it.state == MirrorState::Mirroring || !running.is_empty())
        else {
            (self.discovery, self.missing, self.interval) = (Discovery::default(), HashMap::new(), INTERVAL);
            self.followed = None;
            return Ok(Polled::default());
        };
        let found = match self.discovery.read(self.broker, self.source, self.name, mirror).await {
            Ok(found) => found,
            Err(error @ SourceError::OtherCluster { .. }) => {
                let reason = format!("{error}: correct the address with `alter` and then `resume`, or use `failover`");
                self.fail(running.iter().map(|topic| topic.id).collect(), Cause::OtherCluster, reason).await?;
                return Err(error.to_string());
            }
            Err(error) => return Err(error.to_string()),
        };
        let partitions: usize = found.metadata.topics.values().flatten().map(|topic| topic.partitions.len()).sum();
        self.interval = MAX_INTERVAL.min(INTERVAL + Duration::from_secs((partitions / PARTITIONS_PER_SECOND) as u64));
        let mut polled = Polled { skipped: found.skipped, without_settings: found.without_settings };
        polled.skipped.extend(self.follow(image.version, found.topics).await?);
        let addresses = found.metadata.addresses();
        if addresses != mirror.source_brokers {
            let (name, servers) = (self.name.to_owned(), mirror.bootstrap_servers.clone());
            commit(self.broker, move |catalog, _| mirrors::set_source_brokers(catalog, &name, &servers, &addresses))
                .await?;
        }
        let deleted = self.deleted(running, &found.metadata, &mut polled).await.map_err(|error| error.to_string())?;
        self.fail(deleted, Cause::SourceDeleted, DELETED.to_owned()).await?;
        Ok(polled)
    }

    /// Makes the local topics follow `topics`, and returns the errors by topic.
    async fn follow(
        &mut self,
        metadata_version: u64,
        topics: Vec<SourceTopic>,
    ) -> Result<BTreeMap<String, String>, String> {
        if let Some(last) =
            self.followed.as_ref().filter(|it| it.metadata_version == metadata_version && *it.topics == topics)
        {
            return Ok(last.errors.clone());
        }
        let topics = Arc::new(topics);
        let (name, source) = (self.name.to_owned(), topics.clone());
        let plan =
            commit(self.broker, move |catalog, surroundings| mirrors::follow(catalog, surroundings, &name, &source))
                .await?;
        let errors = plan.outcomes.into_iter().filter_map(|it| Some((it.topic, it.result.err()?.to_string())));
        let errors: BTreeMap<String, String> = errors.collect();
        self.followed = plan.commands.is_empty().then(|| Followed { metadata_version, topics, errors: errors.clone() });
        Ok(errors)
    }

    /// The topics that the source has deleted. A listing also omits those that the principal may no longer describe, so
    /// each missing topic is requested by name.
    async fn deleted(
        &mut self,
        mut running: Vec<Running>,
        listed: &SourceMetadata,
        polled: &mut Polled,
    ) -> Result<Vec<Uuid>, SourceError> {
        let (before, mut deleted) = (std::mem::take(&mut self.missing), Vec::new());
        running.retain(|topic| !listed.topics.contains_key(&topic.name));
        if running.is_empty() {
            return Ok(deleted);
        }
        let names: Vec<Arc<str>> = running.iter().map(|topic| topic.name.clone()).collect();
        let metadata = self.source.metadata(Some(&names)).await?;
        for topic in running {
            match metadata.topics.get(&topic.name) {
                Some(Err(ResponseError::UnknownTopicOrPartition)) => {
                    let polls = before.get(&topic.id).map_or(1, |polls| polls + 1);
                    self.missing.insert(topic.id, polls);
                    // Without an id, its absence is the only sign that a topic is being recreated.
                    if polls >= POLLS_UNTIL_DELETED || topic.source_id.is_nil() {
                        deleted.push(topic.id);
                    }
                }
                Some(Err(error)) => {
                    _ = polled.skipped.insert(topic.name.to_string(), format!("the source reports {error}"))
                }
                Some(Ok(_)) | None => {}
            }
        }
        Ok(deleted)
    }

    async fn fail(&self, topics: Vec<Uuid>, cause: Cause, reason: String) -> Result<(), String> {
        if !topics.is_empty() {
            commit(self.broker, move |catalog, _| mirrors::fail(catalog, &topics, cause, &reason)).await?;
        }
        Ok(())
    }
}

/// Commits a decision of the active controller.
pub(super) async fn commit(
    broker: &Arc<Broker>,
    decide: impl FnOnce(&Catalog, &Surroundings<'_>) -> Plan + Send + 'static,
) -> Result<Plan, String> {
    let broker = broker.clone();
    let commit = move || broker.topics.change_mirror(false, |catalog, surroundings| Ok(decide(catalog, surroundings)));
    let committed = spawn::blocking(commit).await.map_err(|error| error.to_string())?;
    committed.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

fn running(image: &Image, mirror: &str) -> Vec<Running> {
    let topics = image.mirrors.topics_of(mirror);
    let topics = topics.filter(|(_, topic)| matches!(topic.state, MirrorState::Mirroring | MirrorState::Rewinding));
    let running = topics.filter_map(|(id, topic)| {
        Some(Running { id, name: image.topic_by_id(id)?.name.clone(), source_id: topic.source_id })
    });
    running.collect()
}
