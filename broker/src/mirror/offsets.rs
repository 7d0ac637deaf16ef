//! Copies the offsets of a mirror's groups, once a second. Each broker copies those of the groups that it coordinates.
//!
//! `Shard::copy_offsets` decides which offsets replace local ones. The copies of one mirror run one at a time, so an
//! older reading never overwrites a newer one. `share_groups` copies the start offsets of share groups, `presence` finds
//! their members, and `moving` lets them move between the clusters.

mod deleted;
mod holdback;
mod moving;
mod presence;
mod share_groups;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all};
use jackdaw_broker_core::group::assignors::Assignment;
use jackdaw_broker_core::group::shard::{CommitOffset, CopyHistory, MirroredOffset};
use jackdaw_broker_core::group::{GroupError, GroupId};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::mirrors::{Mirror, MirrorState};
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::rewinds;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_protocol::pattern;
use jackdaw_protocol::placement::partition_for;
use tokio::sync::mpsc;
use tokio::time::MissedTickBehavior;
use uuid::Uuid;

use super::source::{Isolation, Source, SourceError, SourceGroup, SourceMetadata, SourceOffset, Stability};
use crate::broker::Broker;
use crate::cluster::channel::Channel;
use crate::control_plane::auto_create;
use crate::mirror::status::{ActiveGroup, CopyRequest, MAX_SKIPPED};
use crate::replication::leader_offsets::{ByPartition, Leaders};
use crate::spawn;
use holdback::Holdback;

const INTERVAL: Duration = Duration::from_secs(1);
/// The time that a local leader has to report its high watermarks.
const LEADER_TIMEOUT: Duration = Duration::from_secs(2);
/// A denied group that only a wildcard selects is read again after this time, because the source logs each denial.
const DENIED_INTERVAL: Duration = Duration::from_secs(30);
/// The time between two searches for offsets that the source has deleted, which visit all local groups.
const PRUNE_INTERVAL: Duration = Duration::from_secs(5);
/// Most transactions end within this many pauses, which spares a promotion the naming of all partitions.
const TRANSACTION_PAUSES: [Duration; 4] = [Duration::from_millis(150); 4];
const DENIED: &str = "the principal lacks the Describe permission on this group at the source";

/// A mirror topic whose offsets are copied.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Target {
    id: Uuid,
    source_id: Uuid,
    since_ms: i64,
}

impl Target {
    /// An offset of the source as a commit in this topic.
    fn commit(&self, source: &SourceOffset) -> CommitOffset {
        let SourceOffset { partition, offset, leader_epoch, .. } = *source;
        let (topic, metadata) = (source.topic.clone(), source.metadata.clone());
        CommitOffset { topic, topic_id: self.id, partition, offset, leader_epoch, metadata }
    }
}

type Targets = HashMap<Arc<str>, Target>;

/// What the source's groups are read for.
#[derive(Clone, Copy)]
enum Reading<'a> {
    Periodic,
    /// A promotion, which leaves out the groups that match these patterns.
    Exact(&'a [String]),
}

/// The result of one copy.
#[derive(Default)]
struct Report {
    /// The groups that keep other offsets than the source's, with the reasons.
    skipped: BTreeMap<String, String>,
    /// The first reason for which a group lacks an offset that it should have.
    error: Option<String>,
    active: Vec<ActiveGroup>,
}

impl Reading<'_> {
    fn leaves_out(self, group: &str) -> bool {
        matches!(self, Reading::Exact(left) if left.iter().any(|it| pattern::matches(it, group)))
    }
}

impl Report {
    fn skip(&mut self, group: &str, reason: impl ToString) {
        if self.skipped.len() < MAX_SKIPPED {
            self.skipped.insert(group.to_owned(), reason.to_string());
        }
    }

    fn fail(&mut self, group: &str, reason: impl std::fmt::Display) {
        self.error.get_or_insert_with(|| format!("group {group:?}: {reason}"));
    }

    fn fail_partition(&mut self, group: &str, SourceOffset { topic, partition, .. }: &SourceOffset) {
        self.fail(group, format_args!("{topic}-{partition} has no leader here, or has changed at the source"));
    }
}

struct Copier<'a> {
    broker: &'a Arc<Broker>,
    name: &'a str,
    source: &'a Source,
    /// With the time of each group's last copy, on the monotonic clock.
    histories: HashMap<GroupId, (CopyHistory, Duration)>,
    /// When the source last denied each group that only a wildcard selects.
    denied: HashMap<GroupId, Duration>,
    /// When the copies were last checked for deletions at the source.
    pruned_at: Duration,
    /// When the groups of the stopped topics were last read.
    watched_at: Duration,
    /// Whether the last copy was incomplete.
    has_failed: bool,
    holdback: Holdback,
    seen_starts: share_groups::Seen,
}

/// Runs until it is dropped.
pub(super) async fn run(broker: &Arc<Broker>, name: &str, source: &Source, mut requests: mpsc::Receiver<CopyRequest>) {
    let mut copier = Copier {
        broker,
        name,
        source,
        histories: HashMap::new(),
        denied: HashMap::new(),
        pruned_at: Duration::ZERO,
        watched_at: Duration::ZERO,
        has_failed: false,
        holdback: Holdback::default(),
        seen_starts: HashMap::new(),
    };
    let mut ticks = tokio::time::interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = ticks.tick() => copier.copy_all().await,
            Some(request) = requests.recv() => {
                let result = copier.copy_exactly(&request.topics, &request.left_groups).await;
                // The promotion may have stopped waiting.
                let _ = request.result.send(result);
            }
        }
    }
}

impl Copier<'_> {
    async fn copy_all(&mut self) {
        let (broker, name) = (self.broker, self.name);
        let (image, started_at) = (broker.topics.image(), broker.clock.monotonic());
        let targets = targets(&image, name);
        let with_groups = image.mirrors.get(name).filter(|mirror| !mirror.group_patterns.is_empty());
        let mirror = with_groups.filter(|_| !targets.is_empty() || image.mirrors.is_forwarding(name));
        broker.mirror_holds.expire(&image, started_at);
        if mirror.is_some() {
            create_offsets_topic(broker, &image).await;
        }
        // The history of a group that the source has deleted is needed until its local offsets expire.
        let retention = Duration::from_secs(60) * broker.config().offsets_retention_minutes.unsigned_abs();
        self.histories
            .retain(|group, (_, at)| *at + retention > started_at && coordinates(&image, broker.node_id(), group));
        self.denied.retain(|_, at| *at + DENIED_INTERVAL > started_at);
        let offsets_topic = image.topic(CONSUMER_OFFSETS);
        let is_coordinator =
            offsets_topic.is_some_and(|it| it.partitions.iter().any(|it| it.leader == broker.node_id()));
        let (report, is_running) = match mirror.filter(|_| is_coordinator) {
            Some(mirror) => (self.copy(&image, mirror, &targets, Reading::Periodic).await, true),
            None => (Report::default(), false),
        };
        broker.mirror_status.update(name, |status| {
            if let (Some(error), None) = (&report.error, &status.offsets_error) {
                tracing::warn!(mirror = name, error, "cannot copy all group offsets; retrying");
            }
            if report.error.is_none() {
                status.offsets_copied_at = is_running.then_some(started_at);
            }
            (status.skipped_groups, status.offsets_error) = (report.skipped, report.error);
            status.active_groups[0] = report.active.into();
        });
        match with_groups.filter(|_| is_coordinator) {
            Some(mirror) => self.watch_stopped(&image, mirror).await,
            None => broker.mirror_status.update(name, |status| status.active_groups[1] = Arc::default()),
        }
    }

    /// The last copy before a promotion, for which no group may be running at the source, and no offset be missing or held
    /// by an open transaction.
    async fn copy_exactly(&mut self, topics: &[Arc<str>], left_groups: &[String]) -> Result<(), String> {
        let image = self.broker.topics.image();
        let (all, mut targets) = (targets(&image, self.name), Targets::new());
        for topic in topics {
            let target = all.get(topic).ok_or_else(|| format!("{topic} is not mirroring"))?;
            targets.insert(topic.clone(), *target);
        }
        let mirror = image.mirrors.get(self.name).ok_or("the mirror does not exist")?;
        let mut report = self.copy(&image, mirror, &targets, Reading::Exact(left_groups)).await;
        if let Some(running) = std::mem::take(&mut report.active).iter().find(|it| it.has_source_members) {
            report.fail(&running.name, "it has members at the source");
        }
        self.broker.mirror_status.update(self.name, |status| status.skipped_groups.extend(report.skipped));
        report.error.map_or(Ok(()), Err)
    }

    async fn copy(&mut self, image: &Image, mirror: &Mirror, targets: &Targets, reading: Reading<'_>) -> Report {
        let (mut report, is_exact) = (Report::default(), matches!(reading, Reading::Exact(_)));
        if is_exact {
            self.denied.clear();
        }
        self.denied.keys().for_each(|group| report.skip(group, DENIED));
        let began_at = self.broker.clock.monotonic();
        let result = match self.read(image, mirror, targets, reading, &mut report).await {
            Ok(mut groups) => {
                let (now, mut missing) = (self.broker.clock.monotonic(), deleted::Copies::new());
                let is_complete = report.error.is_none();
                report.active = self.active_groups(&groups);
                // With forwarding, a copy may be a local commit that has returned from the source.
                if is_complete && !mirror.forward && (is_exact || self.pruned_at + PRUNE_INTERVAL <= now) {
                    (self.pruned_at, missing) = (now, self.missing_copies(&groups, mirror, targets));
                    missing.retain(|group, _| !reading.leaves_out(group));
                }
                if !is_exact {
                    self.release(&groups, targets, &mut report).await;
                }
                let shares = Vec::from_iter(groups.extract_if(.., |group| group.is_share_group));
                let is_moving = mirror.forward && !is_exact;
                if is_moving {
                    self.give_way(&groups, &mut report).await;
                }
                let stored = self.store((&groups, &shares), mirror, targets, is_exact, &mut report).await;
                if is_moving && is_complete && stored.is_ok() {
                    self.publish_holds((image, mirror), &groups, targets, began_at).await;
                    self.forward_commits(mirror, &groups, targets, &mut report).await;
                }
                stored.and(self.delete_copies(missing, targets, &mut report).await)
            }
            Err(error) => Err(error),
        };
        if let Err(error) = result {
            report.error = Some(error.to_string());
        }
        self.has_failed = report.error.is_some();
        report
    }

    /// Reads the groups from all brokers of the source. One that fails does not prevent the copy of the others' groups.
    async fn read(
        &self,
        image: &Image,
        mirror: &Mirror,
        targets: &Targets,
        reading: Reading<'_>,
        report: &mut Report,
    ) -> Result<Vec<SourceGroup>, SourceError> {
        // No broker lists the groups of a partition without a leader. A principal that may not describe the topic cannot
        // detect that, and would fill the source's audit log by trying every second.
        let (metadata, stability) = if matches!(reading, Reading::Exact(_)) {
            let names: Vec<Arc<str>> = targets.keys().cloned().chain([CONSUMER_OFFSETS.into()]).collect();
            let metadata = self.source.confirmed_metadata(Some(&names)).await?;
            let stability = self.stability(metadata.clone(), targets).await;
            (metadata, stability)
        } else {
            // The leader epochs reveal a broker whose list of brokers is stale.
            let names: Vec<Arc<str>> = if self.has_failed { targets.keys().cloned().collect() } else { Vec::new() };
            (self.source.metadata(Some(&names)).await?, Stability::Ignored)
        };
        let partitions = metadata.topic(CONSUMER_OFFSETS).map_or(&[][..], |topic| &topic.partitions);
        if let Some(index) = partitions.iter().position(|partition| !metadata.brokers.contains_key(&partition.leader)) {
            return Err(SourceError::Unavailable(format!("{CONSUMER_OFFSETS}-{index} has no leader at the source")));
        }
        let node = self.broker.node_id();
        let is_wanted = |group: &str| {
            mirror.matches_group(group)
                && coordinates(image, node, group)
                && !self.denied.contains_key(group)
                && !reading.leaves_out(group)
        };
        let connections =
            Vec::from_iter(metadata.brokers.keys().filter_map(|id| Some((*id, self.source.broker(*id)?))));
        let mut calls = Vec::new();
        for (_, connection) in &connections {
            calls.push(connection.groups(&is_wanted, targets, &stability));
        }
        let mut groups = Vec::new();
        for (&(coordinator, _), result) in connections.iter().zip(join_all(calls).await) {
            match result {
                Ok(listed) => groups.extend(listed.into_iter().map(|group| SourceGroup { coordinator, ..group })),
                Err(error) => report.error = Some(error.to_string()),
            }
        }
        // Of two brokers that list a group, one has stale offsets.
        groups.sort_by(|one, other| one.id.cmp(&other.id));
        groups.dedup_by(|duplicate, kept| {
            let is_duplicate = duplicate.id == kept.id;
            if is_duplicate {
                kept.offsets = Err(ResponseError::NotCoordinator);
            }
            is_duplicate
        });
        groups.retain(|group| is_wanted(&group.id));
        // A group that is not listed may exist, and be hidden from the principal.
        let is_listed = |name: &str| groups.binary_search_by(|group| (*group.id).cmp(name)).is_ok();
        let unlisted = named_groups(mirror).filter(|name| is_wanted(name) && !is_listed(name));
        let unlisted: Vec<String> = unlisted.map(str::to_owned).collect();
        if let Some((_, connection)) = connections.first().filter(|_| !unlisted.is_empty() && report.error.is_none()) {
            groups.extend(connection.denied_groups(unlisted).await?);
        }
        Ok(groups)
    }

    /// Naming every partition for a group is costly, and needless if the source shows that the transactions which may hold its
    /// offsets have ended.
    async fn stability(&self, mut metadata: SourceMetadata, targets: &Targets) -> Stability {
        let topics =
            targets.keys().filter_map(|name| Some((name.clone(), metadata.topic(name)?.partitions.len()))).collect();
        metadata.topics.retain(|name, _| &**name == CONSUMER_OFFSETS);
        let ends = self.source.ends(&metadata, Isolation::ReadUncommitted).await.unwrap_or_default();
        let mut pauses = TRANSACTION_PAUSES.into_iter();
        loop {
            let stable = self.source.ends(&metadata, Isolation::ReadCommitted).await.unwrap_or_default();
            let pairs = stable.values().flatten().zip(ends.values().flatten());
            let is_open = Vec::from_iter(pairs.map(|(stable, end)| stable < end));
            match pauses.next().filter(|_| is_open.contains(&true)) {
                Some(pause) => tokio::time::sleep(pause).await,
                None => return Stability::RequiredIn { topics, is_open },
            }
        }
    }

    async fn store(
        &mut self,
        (groups, shares): (&[SourceGroup], &[SourceGroup]),
        mirror: &Mirror,
        targets: &Targets,
        is_exact: bool,
        report: &mut Report,
    ) -> Result<(), SourceError> {
        let (valid, high_watermarks) = self.validate([groups, shares], targets).await?;
        let (mut writes, now) = (Vec::new(), self.broker.clock.monotonic());
        for SourceGroup { id, offsets, .. } in groups {
            let id = id.clone();
            let offsets = match offsets.as_ref().map_err(|error| *error) {
                Ok(offsets) => offsets,
                // It was deleted after it was listed.
                Err(ResponseError::GroupIdNotFound) => continue,
                // Until a promotion, a wildcard selects only the groups that the principal may describe.
                Err(ResponseError::GroupAuthorizationFailed) => {
                    report.skip(&id, DENIED);
                    if is_exact {
                        let acl = self.source.acl_command("--operation Describe --group '*'");
                        report.fail(&id, format_args!("{DENIED}; pass --leave-group, or run there: {acl}"));
                    } else if named_groups(mirror).any(|name| name == &*id) {
                        report.fail(&id, format_args!("{DENIED}; grant it, or remove the group with `alter`"));
                    } else {
                        self.denied.insert(id, now);
                    }
                    continue;
                }
                Err(ResponseError::UnstableOffsetCommit) => {
                    report.fail(&id, "a transaction with its offsets is open at the source");
                    continue;
                }
                Err(error) => {
                    report.fail(&id, SourceError::Rejected { api: "OffsetFetch", error });
                    continue;
                }
            };
            let mut mirrored = Vec::with_capacity(offsets.len());
            for offset in offsets {
                let (topic, partition) = (&offset.topic, offset.partition);
                let found = valid.get(topic).and_then(|it| Some((it, high_watermarks.get(&(it.id, partition))?)));
                let Some((target, &high_watermark)) = found else {
                    report.fail_partition(&id, offset);
                    continue;
                };
                let commit = target.commit(offset);
                let (since_ms, is_forwarded) = (target.since_ms, mirror.forward);
                mirrored.push(MirroredOffset { commit, high_watermark, since_ms, is_forwarded });
            }
            if !mirrored.is_empty() {
                let (mut history, _) = self.histories.remove(&id).unwrap_or_default();
                let outcome = self.broker.groups.copy_offsets(&id, mirrored, &mut history, &|commit| {
                    if is_exact { Some(commit.clone()) } else { self.holdback.released(&id, commit) }
                });
                writes.push((id, history, outcome));
                // Requests of the coordinator go first.
                tokio::task::coop::consume_budget().await;
            }
        }
        for (id, history, outcome) in writes {
            match outcome.wait().await {
                Ok(not_copied) => {
                    not_copied.into_iter().for_each(|reason| report.skip(&id, reason));
                    self.histories.insert(id, (history, now));
                }
                Err(error @ (GroupError::LoadInProgress | GroupError::NotCoordinator)) => report.fail(&id, error),
                Err(error) => {
                    report.skip(&id, &error);
                    report.fail(&id, error);
                }
            }
        }
        let (image, is_failback) = (&self.broker.topics.image(), mirror.failback);
        let round =
            share_groups::Round { image, targets: &valid, high_watermarks: &high_watermarks, is_exact, is_failback };
        self.store_share_groups(shares, &round, report).await;
        Ok(())
    }

    /// The topics of the groups' offsets that are still mirroring the same source topic, and their high watermarks.
    ///
    /// Offsets name their topic, so this follows their reading: an offset of a recreated topic must not be stored.
    async fn validate(
        &self,
        groups: [&[SourceGroup]; 2],
        targets: &Targets,
    ) -> Result<(Targets, ByPartition<i64>), SourceError> {
        let (mut valid, mut partitions) = (Targets::new(), Assignment::new());
        for offset in groups.into_iter().flatten().flat_map(|group| group.offsets.iter().flatten()) {
            if let Some(target) = targets.get(&offset.topic) {
                valid.insert(offset.topic.clone(), *target);
                partitions.entry(target.id).or_default().insert(offset.partition);
            }
        }
        if valid.is_empty() {
            return Ok((valid, ByPartition::new()));
        }
        let names: Vec<Arc<str>> = valid.keys().cloned().collect();
        let leaders = local_leaders(self.broker);
        let (metadata, high_watermarks) =
            join(self.source.metadata(Some(&names)), leaders.high_watermarks(&partitions)).await;
        let (metadata, current) = (metadata?, self::targets(&self.broker.topics.image(), self.name));
        valid.retain(|name, target| {
            current.get(name) == Some(&*target) && metadata.topic(name).is_some_and(|it| !it.replaces(target.source_id))
        });
        Ok((valid, high_watermarks))
    }
}

/// The topics that are mirroring. In a topic that has diverged, the source's offsets may refer to other records.
fn targets(image: &Image, mirror: &str) -> Targets {
    targets_in(image, mirror, MirrorState::Mirroring)
}

/// The groups of this node's coordinator whose offsets forwarding would copy to the source, if the mirror selected them.
pub(crate) fn local_groups(broker: &Broker, image: &Image, mirror: &str) -> Vec<GroupId> {
    let states = [MirrorState::Mirroring, MirrorState::Paused, MirrorState::Failed, MirrorState::Rewinding];
    let targets: Targets = states.into_iter().flat_map(|state| targets_in(image, mirror, state)).collect();
    broker.groups.with_offsets_to_forward(&|name| targets.get(name).map(|target| (target.id, target.since_ms)))
}

fn targets_in(image: &Image, mirror: &str, state: MirrorState) -> Targets {
    // Only a failback finds earlier commits. A rewind alone must not move a group that consumes here to the source's offset.
    let is_failback = image.mirrors.get(mirror).is_some_and(|mirror| mirror.failback);
    let selected = image.mirrors.topics_of(mirror).filter(|(_, topic)| topic.state == state);
    let targets = selected.filter_map(|(id, topic)| {
        let since_ms = if is_failback { rewinds::mirrored_since_ms(image, id, topic) } else { 0 };
        Some((image.topic_by_id(id)?.name.clone(), Target { id, source_id: topic.source_id, since_ms }))
    });
    targets.collect()
}

fn local_leaders(broker: &Broker) -> Leaders<'_> {
    Leaders { broker, connection: Channel::broker, timeout: LEADER_TIMEOUT }
}

/// The groups that a mirror selects without a wildcard.
fn named_groups(mirror: &Mirror) -> impl Iterator<Item = &str> {
    mirror.group_patterns.iter().map(String::as_str).filter(|it| !it.contains(['*', '?']) && !it.starts_with('!'))
}

fn coordinates(image: &Image, node: i32, group: &str) -> bool {
    let partitions = image.topic(CONSUMER_OFFSETS).map(|topic| &topic.partitions);
    partitions
        .and_then(|all| all.get(partition_for(group, all.len())))
        .is_some_and(|partition| partition.leader == node)
}

/// A standby has no client whose first request would create `__consumer_offsets`.
async fn create_offsets_topic(broker: &Arc<Broker>, image: &Image) {
    if image.topic(CONSUMER_OFFSETS).is_some()
        || auto_create::check_coordinators_topic(broker, CONSUMER_OFFSETS).is_err()
    {
        return;
    }
    let broker = broker.clone();
    let create = move || {
        if let Err(error) = broker.groups.ensure_open(&broker.topics, broker.cluster.is_alone()) {
            auto_create::tell_not_made(&broker, CONSUMER_OFFSETS, &error);
        }
    };
    // A panic has been reported by the panic hook.
    let _ = spawn::blocking(create).await;
}
