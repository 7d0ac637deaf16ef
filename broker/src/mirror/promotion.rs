//! The checks of a promotion: before it, that nothing is left to copy; after it, that the source has not moved.
//!
//! A mirror cannot fence the source's producers, so the second check is what detects one that was still running. Both run
//! on a broker, because they call other brokers.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, try_join, try_join_all};
use jackdaw_broker_core::metadata::image::{Image, TopicImage};
use jackdaw_broker_core::metadata::mirrors::{Mirror, MirrorState};
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_protocol::messages::describe_mirrors_response::{DescribedMirror, DescribedMirrorPartition};
use jackdaw_protocol::messages::{DescribeMirrorsRequest, StrBytes};
use uuid::Uuid;

use super::source::{Isolation, Source, SourceError, SourceMetadata, topic_name};
use crate::broker::Broker;
use crate::control_plane::call::call_here;

/// The time that a broker of this cluster has to respond, which may include a copy of offsets.
const BROKER_TIMEOUT: Duration = Duration::from_secs(20);

/// The end offsets of partitions, by topic and index.
type Ends = HashMap<Arc<str>, Vec<i64>>;

/// Why a promotion has to wait.
#[derive(Debug)]
pub(crate) enum NotReady {
    /// These topics are incomplete, for these reasons.
    Topics(BTreeMap<String, String>),
    /// The source or a broker could not be checked.
    Unknown(String),
}

impl From<SourceError> for NotReady {
    fn from(error: SourceError) -> NotReady {
        NotReady::Unknown(format!("cannot check the source: {error}; if it is lost, use `failover`"))
    }
}

/// The promotion of some topics, as one image of the metadata has them.
pub(crate) struct Promotion {
    image: Arc<Image>,
    name: String,
    is_whole: bool,
    /// The selected topics that are mirroring, with their ids at the source.
    topics: Vec<(Arc<TopicImage>, Uuid)>,
}

/// A promotion for which nothing was left to copy.
pub(crate) struct Checked {
    source: Source,
    topics: Vec<(Arc<TopicImage>, Uuid)>,
    ends: Ends,
}

impl Promotion {
    /// Selects the named topics of a mirror, or all of them.
    pub(crate) fn new(image: Arc<Image>, name: &str, selected: &BTreeSet<&str>) -> Promotion {
        let mirroring = image.mirrors.topics_of(name).filter(|(_, topic)| topic.state == MirrorState::Mirroring);
        let topics = mirroring.filter_map(|(id, topic)| Some((image.topic_by_id(id)?.clone(), topic.source_id)));
        let topics = topics.filter(|(topic, _)| selected.is_empty() || selected.contains(&*topic.name)).collect();
        Promotion { image, name: name.to_owned(), is_whole: selected.is_empty(), topics }
    }

    /// The number of partitions that [`Promotion::check`] covers.
    pub(crate) fn partitions(&self) -> usize {
        self.topics.iter().map(|(topic, _)| topic.partitions.len()).sum()
    }

    /// Checks that all records are copied and no transaction is open, and then copies the groups' offsets a last time.
    /// Returns `None` if no selected topic is mirroring, as when a promotion is repeated.
    pub(crate) async fn check(self, broker: &Arc<Broker>) -> Result<Option<Checked>, NotReady> {
        let Some(mirror) = self.image.mirrors.get(&self.name).filter(|_| !self.topics.is_empty()) else {
            return Ok(None);
        };
        let source = Source::of(&self.name, mirror)?;
        let (read, copied) = join(self.read_source(&source, mirror), self.progress(broker)).await;
        let ((ends, mut incomplete), copied) = (read?, copied?);
        for (name, ends) in &ends {
            let mut lagging =
                (0..).zip(ends).filter_map(|(index, end)| lag(index, *end, copied.get(&(name.clone(), index))));
            if let Some(first) = lagging.next() {
                let reason = match lagging.count() {
                    0 => first,
                    others => format!("{first}; {others} more partitions are incomplete"),
                };
                incomplete.insert(name.to_string(), reason);
            }
        }
        if !incomplete.is_empty() {
            return Err(NotReady::Topics(incomplete));
        }
        if !mirror.group_patterns.is_empty() {
            self.copy_offsets(broker).await?;
        }
        Ok(Some(Checked { source, topics: self.topics, ends }))
    }

    /// The high watermarks at the source, and the topics that are incomplete whatever was copied.
    async fn read_source(
        &self,
        source: &Source,
        mirror: &Mirror,
    ) -> Result<(Ends, BTreeMap<String, String>), SourceError> {
        let names = names(&self.topics);
        let lists_all = self.is_whole && mirror.state == MirrorState::Mirroring;
        let mut metadata = source.metadata(if lists_all { None } else { Some(names.as_slice()) }).await?;
        let mut incomplete = BTreeMap::new();
        for (name, topic) in &metadata.topics {
            if mirror.matches_topic(name)
                && self.image.topic(name).is_none()
                && !topic.as_ref().is_ok_and(|it| it.is_internal)
            {
                let reason = "it matches the mirror, but is not mirrored yet; `describe` lists it if it is skipped";
                incomplete.insert(name.to_string(), reason.to_owned());
            }
        }
        incomplete.extend(changed(&self.topics, &metadata).map(|(topic, reason)| (topic.name.to_string(), reason)));
        let names: BTreeSet<Arc<str>> = names.into_iter().collect();
        metadata.topics.retain(|name, _| names.contains(name) && !incomplete.contains_key(&**name));
        let (ends, stable) = try_join(
            source.ends(&metadata, Isolation::ReadUncommitted),
            source.ends(&metadata, Isolation::ReadCommitted),
        )
        .await?;
        for (name, stable) in &stable {
            let mut pairs = stable.iter().zip(ends.get(name).into_iter().flatten()).enumerate();
            if let Some((index, (offset, _))) = pairs.find(|(_, (stable, end))| stable < end) {
                let reason = format!("partition {index} has an open transaction at the source, from offset {offset}");
                incomplete.insert(name.to_string(), reason);
            }
        }
        Ok((ends, incomplete))
    }

    /// What the local leaders report, by topic and index.
    async fn progress(
        &self,
        broker: &Arc<Broker>,
    ) -> Result<HashMap<(Arc<str>, i32), DescribedMirrorPartition>, NotReady> {
        let leaders = self.topics.iter().flat_map(|(topic, _)| &topic.partitions).map(|partition| partition.leader);
        let leaders: BTreeSet<i32> = leaders.filter(|leader| *leader >= 0).collect();
        let mut progress = HashMap::new();
        for topic in self.describe(broker, leaders, &[]).await?.into_iter().flat_map(|mirror| mirror.topics) {
            let name: Arc<str> = topic.name.as_str().into();
            progress.extend(topic.partitions.into_iter().map(|partition| ((name.clone(), partition.index), partition)));
        }
        Ok(progress)
    }

    /// Has every coordinator copy the offsets of its groups.
    async fn copy_offsets(&self, broker: &Arc<Broker>) -> Result<(), NotReady> {
        let unknown = |reason: &str| NotReady::Unknown(format!("cannot copy the group offsets: {reason}"));
        let leaders = |image: &Image| -> Option<Vec<(i32, i32)>> {
            let partitions = image.topic(CONSUMER_OFFSETS)?.partitions.iter();
            partitions
                .map(|partition| (partition.leader >= 0).then_some((partition.leader, partition.leader_epoch)))
                .collect()
        };
        let before = leaders(&self.image).ok_or_else(|| unknown("__consumer_offsets is missing, or lacks a leader"))?;
        let coordinators = before.iter().map(|(leader, _)| *leader).collect();
        let mirrors = self.describe(broker, coordinators, &names(&self.topics)).await?;
        if let Some(error) = mirrors.iter().find_map(|mirror| mirror.offsets_error.as_deref()) {
            return Err(unknown(error));
        }
        if leaders(&broker.topics.image()) == Some(before) { Ok(()) } else { Err(unknown("a coordinator has moved")) }
    }

    /// The mirror as each of these brokers describes it.
    async fn describe(
        &self,
        broker: &Arc<Broker>,
        nodes: BTreeSet<i32>,
        copy_offsets_of: &[Arc<str>],
    ) -> Result<Vec<DescribedMirror>, NotReady> {
        let request = DescribeMirrorsRequest::default()
            .with_names(vec![StrBytes::from_string(self.name.clone())])
            .with_copy_offsets_of(copy_offsets_of.iter().map(|name| topic_name(name)).collect());
        let mut calls = Vec::new();
        for node in nodes {
            let call = self.describe_at(broker, node, &request);
            calls.push(async move { call.await.map_err(|error| format!("cannot check broker {node}: {error}")) });
        }
        try_join_all(calls).await.map_err(NotReady::Unknown)
    }

    async fn describe_at(
        &self,
        broker: &Arc<Broker>,
        node: i32,
        request: &DescribeMirrorsRequest,
    ) -> Result<DescribedMirror, String> {
        let mut response = if node == broker.node_id() {
            call_here(broker, request, 0).await?
        } else {
            let peer = broker.channel.broker_for_offsets(&self.image, node).ok_or("it has no inter-broker listener")?;
            peer.call(request, 0, BROKER_TIMEOUT).await.map_err(|error| error.to_string())?
        };
        if response.error_code != 0 {
            return Err(response
                .error_message
                .map_or_else(|| format!("error {}", response.error_code), |it| it.to_string()));
        }
        let is_current = u64::try_from(response.metadata_version).is_ok_and(|version| version >= self.image.version);
        response.mirrors.pop().filter(|_| is_current).ok_or_else(|| "its metadata is not up to date".to_owned())
    }
}

impl Checked {
    /// The topics that have changed at the source since the check, each with what the operator must know.
    pub(crate) async fn moved(&self) -> Result<Vec<(Arc<TopicImage>, String)>, SourceError> {
        let mut metadata = self.source.metadata(Some(&names(&self.topics))).await?;
        let mut moved: Vec<_> =
            changed(&self.topics, &metadata).map(|(topic, reason)| (topic.clone(), reason)).collect();
        for (topic, _) in &moved {
            metadata.topics.remove(&topic.name);
        }
        let ends = self.source.ends(&metadata, Isolation::ReadUncommitted).await?;
        for (topic, _) in &self.topics {
            let (Some(before), Some(after)) = (self.ends.get(&topic.name), ends.get(&topic.name)) else { continue };
            if let Some((index, (before, after))) =
                before.iter().zip(after).enumerate().find(|(_, (one, other))| one != other)
            {
                let reason = format!(
                    "the source received records during the promotion, which may be missing here: its partition {index} \
                     ended at offset {before}, and now at {after}. Stop its producers, and copy those records with a consumer"
                );
                moved.push((topic.clone(), reason));
            }
        }
        Ok(moved)
    }
}

fn names(topics: &[(Arc<TopicImage>, Uuid)]) -> Vec<Arc<str>> {
    topics.iter().map(|(topic, _)| topic.name.clone()).collect()
}

/// The topics whose source is missing, recreated or of another size, with the reasons.
fn changed<'a>(
    topics: &'a [(Arc<TopicImage>, Uuid)],
    metadata: &'a SourceMetadata,
) -> impl Iterator<Item = (&'a Arc<TopicImage>, String)> {
    topics.iter().filter_map(|(topic, source_id)| {
        let reason = match metadata.topic(&topic.name) {
            None => "the source does not list the topic".to_owned(),
            Some(found) if found.replaces(*source_id) => "the topic was recreated at the source".to_owned(),
            Some(found) if found.partitions.len() == topic.partitions.len() => return None,
            Some(found) => {
                format!(
                    "the topic has {} partitions at the source, and {} here",
                    found.partitions.len(),
                    topic.partitions.len()
                )
            }
        };
        Some((topic, reason))
    })
}

/// Why a local partition is not a complete copy of one that ends at `end`.
fn lag(index: i32, end: i64, local: Option<&DescribedMirrorPartition>) -> Option<String> {
    let Some(local) = local else { return Some(format!("partition {index} has no leader")) };
    let error = local.error.as_ref().map(|error| format!(" ({error})")).unwrap_or_default();
    if local.end_offset != end {
        Some(format!("partition {index} ends at offset {} here, and at {end} at the source{error}", local.end_offset))
    } else {
        // Logs that have diverged may end at the same offset. Only a fetch detects that.
        let is_compared = local.source_high_watermark == end && local.error.is_none();
        (!is_compared).then(|| format!("partition {index} has not been compared with the source yet{error}"))
    }
}
