//! Makes the local topics, partitions, settings and leader epochs of a mirror follow those of its source.

use uuid::Uuid;

use super::error::TopicError;
use super::lineage::{derive_id, epoch_above, is_epoch_too_close, share_history};
use super::plan::{Draft, Outcome, Plan, Previous, enter_failed, store};
use super::{min_isr, tiering};
use crate::config::{MemoryLimits, protection, remote, topic};
use crate::metadata::catalog::{AddPartitions, Catalog, CreateTopic, Rules};
use crate::metadata::image::{Configs, TopicImage};
use crate::metadata::mirrors::{Cause, Mirror, MirrorPartition, MirrorState, MirrorTopic, is_local_setting};
use crate::metadata::record::Record;
use crate::metadata::{deleted_topics, growth};

/// A source's epochs overtake ours once whenever it fails back. Two clusters that mirror a topic from each other would
/// overtake each other until no epoch is left, so the topic fails after this many times.
const MAX_OVERTAKEN: u8 = 16;
const RECREATED: &str = "the topic was deleted and recreated at the source: `rewind` discards the local records and \
                         copies the new topic, and `failover` keeps them";
const NOT_COMPACTED: &str = "the source compacts the topic, but the local one is tiered and keeps all records instead: \
                             delete the local topic to copy it again";

/// A topic as the source describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceTopic {
    /// Its name.
    pub name: String,
    /// Its id; nil if the source has no topic ids.
    pub id: Uuid,
    /// The leader epoch of each partition; -1 where it is unknown.
    pub leader_epochs: Vec<i32>,
    /// Its replication factor; 0 if it is unknown.
    pub replication_factor: usize,
    /// Its settings; none if they are unknown, which gives a new topic unlimited retention and leaves an existing one
    /// as it is. Those that are local, unknown or invalid here are ignored.
    pub configs: Option<Configs>,
}

/// What this cluster accepts.
pub struct Surroundings<'a> {
    /// The rules for new topics and partitions.
    pub rules: &'a Rules<'a>,
    /// The limits on the size of the metadata.
    pub limits: &'a MemoryLimits,
    /// The time, in milliseconds since the epoch.
    pub now_ms: i64,
}

/// Follows `source`, which may be any subset of the source's topics: a topic that is missing from it is left alone.
///
/// The outcomes are those of new topics, and the errors. A topic that this cluster rejects does not hold up the others.
pub fn follow(catalog: &Catalog, surroundings: &Surroundings<'_>, mirror: &str, source: &[SourceTopic]) -> Plan {
    let mut draft = Draft::on(catalog);
    follow_all(&mut draft, surroundings, mirror, source);
    draft.plan
}

pub(super) fn follow_all(draft: &mut Draft, surroundings: &Surroundings<'_>, name: &str, source: &[SourceTopic]) {
    let Some(mirror) = draft.image().mirrors.get(name).cloned() else { return };
    for source in source {
        let local = draft.image().topic(&source.name).cloned();
        let mirrored = local.as_ref().and_then(|local| draft.image().mirrors.topic(local.id));
        let mirrored = mirrored.filter(|mirrored| mirrored.mirror == name).cloned();
        let mut follower = Follower { draft: &mut *draft, surroundings, mirror: name, source };
        let (previous, result) = match (local, mirrored) {
            // A rewind would wait forever for the topic that the source has deleted.
            (Some(local), Some(mirrored)) if is_recreated(&mirrored, source) => {
                draft.push(enter_failed(&local, mirrored, Cause::SourceRecreated, RECREATED));
                continue;
            }
            (Some(local), Some(mirrored)) if mirrored.state == MirrorState::Mirroring => {
                let Err(error) = follower.update(&local, mirrored) else { continue };
                (Previous::Mirrored(MirrorState::Mirroring), Err(error))
            }
            (_, Some(_)) => continue,
            _ if mirror.state != MirrorState::Mirroring || !mirror.matches_topic(&source.name) => continue,
            (Some(local), None) => (Previous::Local, follower.fail_back(&mirror, &local)),
            (None, None) => (Previous::Missing, follower.create(None)),
        };
        let result = result.map(|()| Some(MirrorState::Mirroring));
        let (topic, partitions) = (source.name.clone(), source.leader_epochs.len());
        draft.plan.outcomes.push(Outcome { topic, partitions, previous, result });
    }
}

/// Whether a topic fetches from a source that has replaced it by another topic of that name.
fn is_recreated(mirrored: &MirrorTopic, source: &SourceTopic) -> bool {
    matches!(mirrored.state, MirrorState::Mirroring | MirrorState::Rewinding)
        && !mirrored.source_id.is_nil()
        && !source.id.is_nil()
        && mirrored.source_id != source.id
}

/// Follows one topic.
pub(super) struct Follower<'a> {
    pub(super) draft: &'a mut Draft,
    pub(super) surroundings: &'a Surroundings<'a>,
    pub(super) mirror: &'a str,
    pub(super) source: &'a SourceTopic,
}

impl Follower<'_> {
    /// Creates the topic, in one command with the deletion of `replaced`, whose local settings it keeps.
    pub(super) fn create(&mut self, replaced: Option<&TopicImage>) -> Result<(), TopicError> {
        let Surroundings { rules, limits, .. } = self.surroundings;
        replaced
            .filter(|old| protection::is_enabled(&old.configs))
            .map_or(Ok(()), protection::check_deletion)
            .map_err(rejected)?;
        let mut catalog = self.draft.catalog.clone();
        let mut records: Vec<Record> = replaced.map(|old| Record::TopicRemoved { id: old.id }).into_iter().collect();
        records.iter().try_for_each(|record| catalog.apply(record)).map_err(rejected)?;
        // The source's retention is unknown then, and a shorter one would delete records after the promotion.
        let unlimited = ["retention.ms", "retention.bytes"].map(|name| (name.to_owned(), "-1".to_owned())).into();
        let mut configs = self
            .configs(replaced.map_or(&unlimited, |old| &old.configs), self.replication_factor().unsigned_abs().into());
        if tiering::conflicts_with_compaction(&configs) {
            configs.remove(remote::ENABLE);
        }
        self.fit_local_limits(&mut configs);
        // A topic that gets the default's replicas instead of the source's also gets the default's minimum ISR size.
        let takes_default = self.source.replication_factor < rules.default_replication_factor.unsigned_abs().into();
        let command = CreateTopic {
            name: self.source.name.clone(),
            partitions: self.partitions(),
            replication_factor: if takes_default { -1 } else { self.replication_factor() },
            assignments: Vec::new(),
            configs: configs.into_iter().map(|(name, value)| (name, Some(value))).collect(),
        };
        let mut created = catalog.create_topics(&[command], rules).remove(0).map_err(rejected)?;
        let id = derive_id(self.source.id, (rules.new_id)());
        if self.draft.image().topic_by_id(id).is_some() || deleted_topics::get(self.draft.image(), id).is_some() {
            return Err(rejected("another topic has the id that was chosen for this one: retry"));
        }
        if let Record::TopicCreated { id: random, .. } = &mut created {
            *random = id;
        }
        growth::check(catalog.image(), std::slice::from_ref(&created), limits)?;
        let epochs = self.source.leader_epochs.iter().map(|epoch| epoch_above(id, *epoch)).collect::<Result<_, _>>()?;
        let state = Record::MirrorTopicChanged { id, topic: Some(self.new_state()) };
        records.extend([created, state, Record::LeaderEpochsRaised { id, epochs }]);
        self.draft.push(records);
        Ok(())
    }

    /// Turns a local topic into a mirror topic. Its records stay: if the source lacks some, the topic fails as diverged.
    fn fail_back(&mut self, mirror: &Mirror, local: &TopicImage) -> Result<(), TopicError> {
        if let Some(other) = self.draft.image().mirrors.read_only(local.id) {
            return Err(TopicError::OtherMirror(other.mirror.clone()));
        }
        if !share_history(local.id, self.source.id) {
            return Err(TopicError::NameTaken);
        }
        if !mirror.failback {
            return Err(TopicError::NeedsFailback);
        }
        let theirs = self.source.leader_epochs.len();
        if local.partitions.len() > theirs {
            return Err(TopicError::MorePartitions { local: local.partitions.len(), theirs });
        }
        let partitions = vec![MirrorPartition { is_adopted: true, ..Default::default() }; local.partitions.len()];
        let mut records = vec![store(local, MirrorTopic { partitions, ..self.new_state() })];
        records.extend(self.added_partitions(local)?);
        records.extend(self.changed_configs(local)?);
        let mut epochs = self.raised_epochs(local)?;
        raise_all(&mut epochs, local);
        records.push(Record::LeaderEpochsRaised { id: local.id, epochs });
        self.draft.push(records);
        Ok(())
    }

    fn update(&mut self, local: &TopicImage, mut mirrored: MirrorTopic) -> Result<(), TopicError> {
        let (known, current) = (mirrored.source_id, self.source.id);
        let mut pairs = local.partitions.iter().zip(&self.source.leader_epochs);
        let is_overtaken = pairs.any(|(partition, source)| *source >= partition.leader_epoch);
        let epochs = match self.raised_epochs(local) {
            Ok(_) if is_overtaken && mirrored.overtaken >= MAX_OVERTAKEN => Err(rejected(
                "the source keeps raising its leader epochs above ours, which happens when two clusters mirror a \
                 topic from each other: promote it on one of them, then resume it on the other",
            )),
            epochs => epochs,
        };
        let mut epochs = match epochs {
            Ok(epochs) => epochs,
            Err(error) => {
                self.draft.push(enter_failed(local, mirrored, Cause::LeaderEpochs, &error.to_string()));
                return Ok(());
            }
        };
        let mut records = Vec::new();
        let (added, configs) = (self.added_partitions(local), self.changed_configs(local));
        let increase_ms = match &configs {
            Ok(Some(Record::TopicConfigsChanged { configs, .. })) => delete_retention_increase(&local.configs, configs),
            _ => None,
        };
        if let Some(increase_ms) = increase_ms {
            backdate(&mut mirrored, local.partitions.len(), increase_ms);
            // The leaders read the times again, and their reports in flight are ignored.
            raise_all(&mut epochs, local);
        }
        if is_overtaken || increase_ms.is_some() || (known.is_nil() && !current.is_nil()) {
            mirrored.overtaken += u8::from(is_overtaken);
            mirrored.source_id = if known.is_nil() { current } else { known };
            records.push(store(local, mirrored));
        }
        match &added {
            Ok(Some(record)) => records.push(record.clone()),
            _ => epochs.truncate(local.partitions.len()),
        }
        records.extend(configs.iter().flatten().cloned());
        if epochs.iter().any(|epoch| *epoch > 0) {
            records.push(Record::LeaderEpochsRaised { id: local.id, epochs });
        }
        self.draft.push(records);
        added.and(configs).map(drop)
    }

    /// For each partition of the source, the epoch that the local one needs; 0 if its current one suffices.
    fn raised_epochs(&self, local: &TopicImage) -> Result<Vec<i32>, TopicError> {
        let needed = |(index, source): (usize, &i32)| match local.partitions.get(index) {
            Some(partition) if !is_epoch_too_close(partition.leader_epoch, *source) => Ok(0),
            _ => epoch_above(local.id, *source),
        };
        self.source.leader_epochs.iter().enumerate().map(needed).collect()
    }

    fn added_partitions(&self, local: &TopicImage) -> Result<Option<Record>, TopicError> {
        if self.source.leader_epochs.len() <= local.partitions.len() {
            return Ok(None);
        }
        let command = AddPartitions { topic: self.source.name.clone(), count: self.partitions(), assignments: None };
        let added = self.draft.catalog.add_mirrored_partitions(&command, self.surroundings.rules);
        self.within_limits(added.map_err(rejected)?)
    }

    fn changed_configs(&self, local: &TopicImage) -> Result<Option<Record>, TopicError> {
        // The topic may have fewer replicas than a new one, or more during a reassignment.
        let replicas = local.partitions.iter().map(|it| it.replicas.len()).min().unwrap_or(0);
        let mut configs = self.configs(&local.configs, replicas.min(self.replication_factor().unsigned_abs().into()));
        let has_conflict = tiering::conflicts_with_compaction(&configs);
        if has_conflict {
            tiering::keep_all_records(&mut configs);
        }
        if configs == local.configs {
            return if has_conflict { Err(rejected(NOT_COMPACTED)) } else { Ok(None) };
        }
        self.fit_local_limits(&mut configs);
        (self.surroundings.rules.check_configs)(&local.name, &configs).map_err(TopicError::Rejected)?;
        self.within_limits(Record::TopicConfigsChanged { id: local.id, configs })
    }

    fn fit_local_limits(&self, configs: &mut Configs) {
        tiering::fit_local_limits(configs, |it| (self.surroundings.rules.check_configs)(&self.source.name, it).is_ok());
    }

    fn within_limits(&self, record: Record) -> Result<Option<Record>, TopicError> {
        growth::check(self.draft.image(), std::slice::from_ref(&record), self.surroundings.limits)?;
        Ok(Some(record))
    }

    /// The source's settings, with the local ones of `current`.
    fn configs(&self, current: &Configs, replicas: usize) -> Configs {
        let Some(source) = &self.source.configs else { return current.clone() };
        let copied = source.iter().filter(|(name, _)| !is_local_setting(name));
        let copied = copied.map(|(name, value)| (name.clone(), topic::stored(name, value)));
        let copied = copied.filter(|(name, value)| topic::validate(name, value).is_ok());
        let local = current.iter().filter(|(name, _)| is_local_setting(name));
        let mut configs = copied.chain(local.map(|(name, value)| (name.clone(), value.clone()))).collect();
        min_isr::copy(self.draft.image(), &mut configs, source, replicas);
        configs
    }

    fn partitions(&self) -> i32 {
        i32::try_from(self.source.leader_epochs.len()).unwrap_or(i32::MAX)
    }

    /// The source's as far as the brokers allow, so that a migration does not lose replicas, and at least the default.
    fn replication_factor(&self) -> i16 {
        let rules = self.surroundings.rules;
        let wanted = self.source.replication_factor.min(rules.brokers.len());
        i16::try_from(wanted).unwrap_or(i16::MAX).max(rules.default_replication_factor)
    }

    fn new_state(&self) -> MirrorTopic {
        let (mirror, since_ms) = (self.mirror.to_owned(), self.surroundings.now_ms);
        MirrorTopic { mirror, source_id: self.source.id, since_ms, ..MirrorTopic::default() }
    }
}

/// Makes each of `epochs` higher than its partition's current leader epoch.
fn raise_all(epochs: &mut [i32], local: &TopicImage) {
    for (epoch, partition) in epochs.iter_mut().zip(&local.partitions) {
        *epoch = partition.leader_epoch.saturating_add(1).max(*epoch);
    }
}

fn delete_retention_increase(before: &Configs, after: &Configs) -> Option<i64> {
    let value = |configs: &Configs| configs.get("delete.retention.ms")?.parse::<i64>().ok();
    value(after)?.checked_sub(value(before)?).filter(|increase| *increase > 0)
}

/// Keeps the time by which each partition has to catch up, although `delete.retention.ms` grows: the source's cleaner may
/// already have removed a tombstone, or set the time of its removal.
fn backdate(mirrored: &mut MirrorTopic, partitions: usize, increase_ms: i64) {
    mirrored.partitions.resize(partitions, MirrorPartition::default());
    for partition in mirrored.partitions.iter_mut().filter(|partition| partition.is_matched()) {
        partition.caught_up_ms = Some(partition.caught_up_ms.unwrap_or(mirrored.since_ms).saturating_sub(increase_ms));
    }
}

fn rejected(error: impl std::fmt::Display) -> TopicError {
    TopicError::Rejected(error.to_string())
}
