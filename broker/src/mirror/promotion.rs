//! The checks of a promotion: before it, that nothing is left to copy and no client uses the source (`usage`); after it, that the source has not moved.
//!
//! A mirror cannot fence the source's producers, so the second check is what detects one that was still running. Both run
//! on a broker, because they call other brokers.

mod delay;
mod lag;
mod usage;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use jackdaw_broker_core::config::topic::{stored, validate};
use jackdaw_broker_core::controller::mirrors::{Event, Report, min_isr_warning};
use jackdaw_broker_core::metadata::image::{Configs, Image, TopicImage};
use jackdaw_broker_core::metadata::mirrors::MirrorState;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_protocol::messages::describe_mirrors_response::DescribedMirror;
use jackdaw_protocol::messages::{DescribeMirrorsRequest, StrBytes};
use uuid::Uuid;

use super::discovery::{DELETION_SETTINGS, NO_SETTINGS, deletion_settings, read_settings};
use super::replica::UNCHECKED;
use super::source::{Isolation, Source, SourceError, SourceMetadata, topic_name};
use crate::broker::Broker;
use crate::cluster::channel::Channel;
use crate::control_plane::call::call_here;
use crate::replication::leader_offsets::{ByPartition, Leaders, led_here};
use lag::{Goal, lagging};
pub(crate) use usage::Conditions;

/// The time that a broker of this cluster has to respond, which may include a copy of offsets.
const BROKER_TIMEOUT: Duration = Duration::from_secs(20);

/// How long a promotion waits for the copy to apply the source's latest deletions.
const DELETIONS_TIMEOUT: Duration = Duration::from_secs(3);
const DELETIONS_POLL: Duration = Duration::from_millis(100);

/// The waits for records that the source has just received.
const COPY_PAUSES: [Duration; 4] =
    [Duration::from_millis(10), Duration::from_millis(40), Duration::from_millis(150), Duration::from_millis(400)];

/// The most partitions that one warning lists.
const MAX_LISTED: usize = 100;

/// The end offsets of partitions, by topic and index.
type Ends = HashMap<Arc<str>, Vec<i64>>;

/// Why a promotion has to wait.
#[derive(Debug)]
pub(crate) enum NotReady {
    /// These topics are incomplete, for these reasons.
    Topics(BTreeMap<String, String>),
    /// The source or a broker could not be checked.
    Unknown(String),
    /// The mirror's principal lacks a permission, so waiting does not help.
    Denied(String),
}

impl From<SourceError> for NotReady {
    fn from(error: SourceError) -> NotReady {
        let advice = match error {
            SourceError::Unavailable(_) | SourceError::Rejected { .. } => "retry when it has recovered",
            _ => "retry, or correct its addresses with `alter`; only if it is lost, use `failover`",
        };
        NotReady::Unknown(format!("cannot check the source: {error}; {advice}"))
    }
}

/// The promotion of some topics, as one image of the metadata has them.
pub(crate) struct Promotion {
    image: Arc<Image>,
    name: String,
    conditions: Conditions,
    /// Whether it stops the mirror itself, after which no topic is added.
    is_whole: bool,
    /// The selected topics that are mirroring, with their ids at the source.
    topics: Vec<(Arc<TopicImage>, Uuid)>,
}

/// A promotion for which nothing was left to copy.
pub(crate) struct Checked {
    source: Source,
    promotion: Promotion,
    ends: Ends,
    /// What the operator must know before confirming, by topic.
    pub(crate) warnings: BTreeMap<String, Vec<String>>,
}

/// What the comparison with the source has found, by topic.
#[derive(Default)]
struct Findings {
    incomplete: BTreeMap<String, String>,
    warnings: BTreeMap<String, Vec<String>>,
}

impl Findings {
    fn warn(&mut self, topic: &str, warning: String) {
        self.warnings.entry(topic.to_owned()).or_default().push(warning);
    }
}

impl Promotion {
    /// Selects the named topics of a mirror, or all of them.
    pub(crate) fn new(image: Arc<Image>, name: &str, selected: &BTreeSet<&str>, conditions: Conditions) -> Promotion {
        let mirroring = image.mirrors.topics_of(name).filter(|(_, topic)| topic.state == MirrorState::Mirroring);
        let topics = mirroring.filter_map(|(id, topic)| Some((image.topic_by_id(id)?.clone(), topic.source_id)));
        let topics = topics.filter(|(topic, _)| selected.is_empty() || selected.contains(&*topic.name)).collect();
        let is_whole =
            selected.is_empty() && image.mirrors.get(name).is_some_and(|it| it.state != MirrorState::Stopped);
        Promotion { image, name: name.to_owned(), conditions, is_whole, topics }
    }

    /// The number of partitions that [`Promotion::check`] covers.
    pub(crate) fn partitions(&self) -> usize {
        self.topics.iter().map(|(topic, _)| topic.partitions.len()).sum()
    }

    /// Checks that all records are copied and the topics are not in use at the source, and then copies the groups' offsets a last time.
    /// Returns `None` if nothing is left to stop, as when a promotion is repeated.
    pub(crate) async fn check(self, broker: &Arc<Broker>) -> Result<Option<Checked>, NotReady> {
        let Some(mirror) = self.image.mirrors.get(&self.name).filter(|_| self.is_whole || !self.topics.is_empty())
        else {
            return Ok(None);
        };
        let source = Source::of(&self.name, mirror)?;
        let (ends, Findings { incomplete, warnings }) = self.read_source(broker, &source).await?;
        if !self.topics.is_empty()
            && let Some(problem) = source.hidden_groups(mirror).await?
        {
            return Err(NotReady::Denied(problem));
        }
        let goal = if mirror.forward { Goal::Passed } else { Goal::Reached };
        self.check_copies(broker, &ends, goal, incomplete).await?;
        if !mirror.group_patterns.is_empty() && !self.topics.is_empty() {
            self.copy_offsets(broker).await?;
        }
        Ok(Some(Checked { source, promotion: self, ends, warnings }))
    }

    /// Checks the local logs against the source's `ends`, and that the topics are not in use there. `incomplete` has the
    /// reasons that are known already.
    async fn check_copies(
        &self,
        broker: &Arc<Broker>,
        ends: &Ends,
        goal: Goal,
        mut incomplete: BTreeMap<String, String>,
    ) -> Result<(), NotReady> {
        let mut pauses = COPY_PAUSES.into_iter();
        let (reports, lagging) = loop {
            let reports = self.reports(broker).await?;
            let lagging = lagging(ends, &reports, goal);
            match pauses.next().filter(|_| !lagging.is_empty()) {
                Some(pause) => tokio::time::sleep(pause).await,
                None => break (reports, lagging),
            }
        };
        incomplete.extend(lagging);
        for topic in reports.iter().flat_map(|mirror| &mirror.topics) {
            if topic.reason.as_deref() == Some(UNCHECKED) && ends.contains_key(topic.name.as_str()) {
                let reason = "its keys are being compared with the source's, to check for missing tombstones";
                incomplete.entry(topic.name.to_string()).or_insert_with(|| reason.to_owned());
            }
        }
        for (name, reason) in
            self.conditions.obstacles(&reports).into_iter().filter(|(name, _)| ends.contains_key(*name))
        {
            incomplete
                .entry(name.to_owned())
                .and_modify(|earlier| *earlier += &format!("; {reason}"))
                .or_insert(reason);
        }
        if incomplete.is_empty() { Ok(()) } else { Err(NotReady::Topics(incomplete)) }
    }

    /// The high watermarks at the source, and the topics that are incomplete whatever was copied.
    async fn read_source(&self, broker: &Broker, source: &Source) -> Result<(Ends, Findings), SourceError> {
        // These follow the source's, so they are read first.
        let local_starts = self.local_starts(broker).await;
        let (metadata, incomplete) = self.compare_topics(source).await?;
        let (mut findings, starts) = (Findings { incomplete, ..Findings::default() }, source.starts(&metadata).await?);
        // Before the end offsets are read, so that a write during the wait prevents the promotion.
        self.await_deletions(broker, local_starts.clone(), &starts, &mut findings).await;
        // In this order, a write between the two is not taken for a transaction.
        let ends = source.ends(&metadata, Isolation::ReadUncommitted).await?;
        let stable = source.ends(&metadata, Isolation::ReadCommitted).await?;
        for (name, stable) in &stable {
            let mut pairs = stable.iter().zip(ends.get(name).into_iter().flatten()).enumerate();
            if let Some((index, (offset, _))) = pairs.find(|(_, (stable, end))| stable < end) {
                let reason = format!("partition {index} has an open transaction at the source, from offset {offset}");
                findings.incomplete.insert(name.to_string(), reason);
            }
        }
        let names: Vec<Arc<str>> = metadata.topics.keys().cloned().collect();
        let settings = read_settings(broker, source, &names).await?;
        for (topic, _) in &self.topics {
            let Some(starts) = starts.get(&topic.name) else { continue };
            self.compare_starts(topic, &local_starts, starts, &mut findings);
            match settings.get(&topic.name) {
                Some(Err(reason)) => return Err(SourceError::Unavailable(format!("topic {}: {reason}", topic.name))),
                Some(Ok(theirs)) => {
                    compare_settings(&topic.name, &deletion_settings(broker, &topic.configs), theirs, &mut findings);
                    if let Some(warning) = min_isr_warning(&self.image, &topic.configs, theirs) {
                        findings.warn(&topic.name, warning);
                    }
                }
                None => findings.warn(&topic.name, NO_SETTINGS.to_owned()),
            }
        }
        Ok((ends, findings))
    }

    /// The source's metadata of the selected topics that are the same in both clusters, and the reasons for all others.
    async fn compare_topics(&self, source: &Source) -> Result<(SourceMetadata, BTreeMap<String, String>), SourceError> {
        let names = names(&self.topics);
        let mut metadata = source.confirmed_metadata(if self.is_whole { None } else { Some(names.as_slice()) }).await?;
        let listed = metadata.topics.iter().filter(|(_, topic)| !topic.as_ref().is_ok_and(|it| it.is_internal));
        let mut reasons: BTreeMap<String, String> =
            listed.filter_map(|(name, _)| Some((name.to_string(), self.left_out(name)?.to_owned()))).collect();
        reasons.extend(changed(&self.topics, &metadata).map(|(topic, reason)| (topic.name.to_string(), reason)));
        let names: BTreeSet<Arc<str>> = names.into_iter().collect();
        metadata.topics.retain(|name, _| names.contains(name) && !reasons.contains_key(&**name));
        Ok((metadata, reasons))
    }

    /// Why a topic of the source that matches the mirror has no copy here.
    fn left_out(&self, name: &str) -> Option<&'static str> {
        let mirrors = &self.image.mirrors;
        let mirror = mirrors.get(&self.name).filter(|mirror| mirror.matches_topic(name))?;
        let Some(local) = self.image.topic(name) else {
            return Some("it matches the mirror, but is not mirrored yet; `describe` lists it if it is skipped");
        };
        let owner = mirrors.topic(local.id).and_then(|topic| mirrors.get(&topic.mirror));
        owner.is_none_or(|owner| owner.source_cluster_id != mirror.source_cluster_id).then_some(
            "it matches the mirror, but is not copied because a local topic has its name: leave it out with \
             '!NAME' in `alter --topics`, or delete the local topic if you do not need its records",
        )
    }

    async fn local_starts(&self, broker: &Broker) -> ByPartition<i64> {
        let (mut starts, mut remote) = (ByPartition::new(), Vec::new());
        for (topic, _) in &self.topics {
            for index in (0..).take(topic.partitions.len()) {
                match led_here(broker, (topic.id, index)) {
                    Some(local) => _ = starts.insert((topic.id, index), local.log().log_start_offset()),
                    None => remote.push((topic.id, index)),
                }
            }
        }
        let leaders = Leaders { broker, connection: Channel::broker, timeout: BROKER_TIMEOUT };
        starts.extend(leaders.log_start_offsets(remote).await);
        starts
    }

    /// Waits until the local logs start no earlier than the source's, because a stopped topic no longer follows those.
    async fn await_deletions(
        &self,
        broker: &Broker,
        mut local: ByPartition<i64>,
        source: &Ends,
        findings: &mut Findings,
    ) {
        let first_behind = |local: &ByPartition<i64>, topic: &TopicImage| {
            let mut starts = (0..).zip(source.get(&topic.name)?.iter().copied());
            starts.find(|(index, theirs)| local.get(&(topic.id, *index)).is_some_and(|ours| ours < theirs))
        };
        let deadline = broker.clock.monotonic() + DELETIONS_TIMEOUT;
        while broker.clock.monotonic() < deadline && self.topics.iter().any(|it| first_behind(&local, &it.0).is_some())
        {
            tokio::time::sleep(DELETIONS_POLL).await;
            local.extend(self.local_starts(broker).await);
        }
        for (topic, _) in &self.topics {
            if let Some((index, offset)) = first_behind(&local, topic) {
                let warning = format!(
                    "the copy has records that the source has deleted, first below offset {offset} of partition {index}: \
                     `jackdaw topic trim` deletes them after the promotion"
                );
                findings.warn(&topic.name, warning);
            }
        }
    }

    /// Finds the records below the local log start that the source has. Only a failback may lack any: those that this
    /// cluster's own retention has deleted.
    fn compare_starts(&self, topic: &TopicImage, local: &ByPartition<i64>, source: &[i64], findings: &mut Findings) {
        let (mirrored, mut expired) = (self.image.mirrors.topic(topic.id), Vec::new());
        for (index, theirs) in (0..).zip(source) {
            let reason = match local.get(&(topic.id, index)) {
                Some(ours) if ours <= theirs => continue,
                Some(ours) if mirrored.is_some_and(|it| it.partition(index).is_adopted) => {
                    expired.push(format!("offsets {theirs} to {} of partition {index}", ours - 1));
                    continue;
                }
                Some(ours) => format!(
                    "partition {index} starts at offset {ours} here, and at {theirs} at the source: delete the local \
                     topic to copy it again, or trim the source's if you do not need those records"
                ),
                None => format!("the leader of partition {index} has not reported its log start offset"),
            };
            findings.incomplete.entry(topic.name.to_string()).or_insert(reason);
        }
        if expired.len() > MAX_LISTED {
            let others = expired.split_off(MAX_LISTED).len();
            expired.push(format!("and the start of {others} more partitions"));
        }
        if !expired.is_empty() {
            let expired = expired.join(", ");
            findings.warn(
                &topic.name,
                format!("only the source has {expired}, which were deleted here before the failback"),
            );
        }
    }

    /// What the local leaders and the group coordinators report.
    async fn reports(&self, broker: &Arc<Broker>) -> Result<Vec<DescribedMirror>, NotReady> {
        let has_groups = self.image.mirrors.get(&self.name).is_some_and(|it| !it.group_patterns.is_empty());
        let offsets_topic = self.image.topic(CONSUMER_OFFSETS).filter(|_| has_groups && !self.topics.is_empty());
        let partitions = self.topics.iter().map(|(topic, _)| topic).chain(offsets_topic).flat_map(|it| &it.partitions);
        let leaders = partitions.map(|partition| partition.leader).filter(|leader| *leader >= 0);
        self.describe(broker, leaders.collect(), DescribeMirrorsRequest::default()).await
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
        let request = DescribeMirrorsRequest::default()
            .with_copy_offsets_of(self.topics.iter().map(|(topic, _)| topic_name(&topic.name)).collect())
            .with_left_groups(self.conditions.left_groups.iter().cloned().map(StrBytes::from_string).collect());
        let mirrors = self.describe(broker, coordinators, request).await?;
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
        request: DescribeMirrorsRequest,
    ) -> Result<Vec<DescribedMirror>, NotReady> {
        let request = request.with_names(vec![StrBytes::from_string(self.name.clone())]);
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
    /// The reports that store where the source ended, so that any later write is detected.
    pub(crate) fn source_ends(&self) -> Vec<Report> {
        let mut reports = Vec::new();
        for (topic, _) in &self.promotion.topics {
            for (partition, end) in (0..).zip(self.ends.get(&topic.name).into_iter().flatten()) {
                reports.push(Report { topic: topic.id, partition, leader_epoch: -1, event: Event::SourceEnd(*end) });
            }
        }
        reports
    }

    /// The topics that have changed at the source since the check, each with what the operator must know.
    pub(crate) async fn moved(&self) -> Result<BTreeMap<String, String>, SourceError> {
        let (metadata, mut moved) = self.promotion.compare_topics(&self.source).await?;
        for (_, reason) in moved.iter_mut().filter(|(name, _)| !self.ends.contains_key(name.as_str())) {
            *reason = "it was created at the source during the promotion: copy it with a new mirror".to_owned();
        }
        let ends = self.source.ends(&metadata, Isolation::ReadUncommitted).await?;
        for (topic, _) in &self.promotion.topics {
            let (Some(before), Some(after)) = (self.ends.get(&topic.name), ends.get(&topic.name)) else { continue };
            if let Some((index, (before, after))) =
                before.iter().zip(after).enumerate().find(|(_, (one, other))| one != other)
            {
                let reason = format!(
                    "the source received records during the promotion, which may be missing here: its partition {index} \
                     ended at offset {before}, and now at {after}. Stop its producers, and copy those records with a consumer"
                );
                moved.insert(topic.name.to_string(), reason);
            }
        }
        Ok(moved)
    }
}

/// Local retention begins with the promotion, so the source's latest settings must have arrived.
fn compare_settings(topic: &str, local: &Configs, source: &Configs, findings: &mut Findings) {
    for name in DELETION_SETTINGS {
        let (Some(ours), Some(theirs)) = (local.get(name), source.get(name)) else { continue };
        let theirs = stored(name, theirs);
        if stored(name, ours) == theirs {
            continue;
        }
        let difference = format!("{name} is {theirs} at the source and {ours} here");
        match validate(name, &theirs) {
            Ok(()) => _ = findings.incomplete.insert(topic.to_owned(), format!("{difference}, and is not copied yet")),
            Err(error) => findings.warn(topic, format!("{difference}: {error}")),
        }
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
