//! What a restore takes from the bucket, and how it changes the checkpoint's metadata.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_broker_core::config::group::{SHARE_OFFSET_RESET, SHARE_REPLAY_RESTORED};
use jackdaw_broker_core::config::remote::{DELETION_HOLD, HOLD_NOT_STARTED};
use jackdaw_broker_core::config::saved::{self, Difference, SavedSettings};
use jackdaw_broker_core::config::{Config, authorization, schemas};
use jackdaw_broker_core::controller::deleted_topics::is_enabled as keeps_deleted_topics;
use jackdaw_broker_core::controller::restore::Restore;
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::checkpoint::offsets::OffsetsCopy;
use jackdaw_broker_core::metadata::image::{Configs, Image, TopicImage};
use jackdaw_broker_core::metadata::names::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_broker_core::metadata::{backups, deleted_topics, features, tiered};
use jackdaw_client::{human, pattern};
use jackdaw_terminal::output::CliError;
use jackdaw_tiered::Remote;
use jackdaw_tiered::checkpoint::{CheckpointId, OffsetsId};
use jackdaw_tiered::restore_point::RestorePoints;

use super::objects::{self, Loss, Objects};
use super::rewind::rewind;
use super::schemas::Schemas;
use super::source::{self, ATTEMPTS, Checkpoint, GroupOffsets, failed};

/// The options that change what is restored.
#[derive(Clone, Copy, Default)]
pub(super) struct Selection {
    /// None for the newest checkpoint.
    pub(super) wanted: Option<CheckpointId>,
    pub(super) keeps_latest_offsets: bool,
    pub(super) is_drill: bool,
}

/// A checkpoint as it will be restored.
pub(super) struct Contents {
    pub(super) checkpoint: Checkpoint,
    pub(super) offsets: GroupOffsets,
    /// The offsets of `__consumer_offsets` up to which the copies reach, by partition.
    pub(super) copied_ends: BTreeMap<i32, i64>,
    /// In milliseconds since the epoch; none without backups, or before their first uploads are complete.
    pub(super) restore_point_ms: Option<i64>,
    pub(super) schemas: Option<Schemas>,
    /// The static settings that differ from those of the old brokers.
    pub(super) settings: Vec<Difference>,
    /// Whether the old cluster had ACLs or an authorizer.
    pub(super) needs_authorizer: bool,
    pub(super) notes: Vec<String>,
    incomplete: Vec<Objects>,
}

impl Contents {
    /// Reads the `wanted` checkpoint, or the newest. The objects of the one in `checked` are not checked again.
    pub(super) async fn read(
        remote: &Remote,
        Selection { wanted, keeps_latest_offsets, is_drill }: Selection,
        config: &Config,
        checked: Option<&Contents>,
    ) -> Result<Contents, CliError> {
        let store = remote.store();
        let (checkpoint, mut incomplete) = checked_checkpoint(remote, wanted, checked).await?;
        if is_drill {
            incomplete.iter_mut().for_each(Objects::omit_from_drill);
        }
        let brokers = source::settings(store, &checkpoint).await?;
        let point_ms = checkpoint.restore_points(store).at(checkpoint.id.version).await.map_err(failed)?;
        let copies = source::group_offsets(store, &checkpoint, wanted.is_some()).await?;
        let mut contents = Contents {
            restore_point_ms: point_ms.filter(|_| backups::exist_in_cluster(&checkpoint.image.tiered)),
            offsets: copies.iter().map(|(id, copy)| (id.partition, copy.records().collect())).collect(),
            copied_ends: copies.iter().map(|(id, _)| (id.partition, id.end_offset)).collect(),
            schemas: Schemas::read(store, &checkpoint).await?,
            settings: saved::differences(&brokers, config),
            needs_authorizer: !checkpoint.image.access.acls.is_empty()
                || brokers.iter().any(SavedSettings::has_authorizer),
            notes: Vec::new(),
            checkpoint,
            incomplete,
        };
        contents.note_unknown(brokers.len());
        let defaults = contents.checkpoint.image.cluster_configs.clone();
        let mut records =
            contents.pin(&saved::inherited_retention(&brokers, &defaults), |_, it| tiered::is_enabled(&it.configs));
        records.extend(contents.pin(&saved::inherited_by_backups(&brokers, &defaults), |image, topic| {
            !tiered::is_enabled(&topic.configs) && backups::exist(&image.tiered, topic.id)
        }));
        records.extend(contents.pin_undo(config));
        records.extend(contents.incomplete.iter().map(|objects| objects.record(None)));
        if let Some(schemas) = &contents.schemas {
            records.extend(schemas.topic_records(&contents.checkpoint.image));
            contents.notes.push(schemas.note());
        }
        contents.note_skipped_input();
        contents.apply(&records)?;
        if !keeps_latest_offsets {
            let notes = rewind(store, &contents.checkpoint, point_ms, &copies, &mut contents.offsets).await;
            contents.notes.extend(notes.map_err(failed)?);
        }
        let restore = Restore { image: &contents.checkpoint.image, node: config.node_id, brokers: &[] };
        let now_ms = human::now_ms();
        for records in contents.offsets.values_mut() {
            *records = records.drain(..).filter_map(|record| restore.group_offset(record, now_ms)).collect();
        }
        Ok(contents)
    }

    pub(super) fn losses(&self) -> impl Iterator<Item = &Loss> {
        self.incomplete.iter().flat_map(|objects| &objects.losses)
    }

    pub(super) fn schema_loss(&self) -> Option<&str> {
        self.schemas.as_ref()?.loss.as_deref()
    }

    /// The partitions of `__consumer_offsets` of which the bucket has no copy.
    pub(super) fn missing_offsets_partitions(&self) -> Vec<i32> {
        let partitions = self.checkpoint.image.topic(CONSUMER_OFFSETS).map_or(0, |topic| topic.partitions.len());
        (0..).take(partitions).filter(|partition| !self.offsets.contains_key(partition)).collect()
    }

    /// The record with the hold on deletions, the start of share groups, and whether nodes may start without an authorizer.
    fn safeguards(&self, may_be_open: bool) -> Record {
        let mut configs = Configs::clone(&self.checkpoint.image.cluster_configs);
        configs.insert(DELETION_HOLD.to_owned(), HOLD_NOT_STARTED.to_string());
        if self.checkpoint.image.topic(SHARE_GROUP_STATE).is_some() {
            configs.insert(SHARE_REPLAY_RESTORED.to_owned(), true.to_string());
        }
        if may_be_open && !self.checkpoint.image.access.acls.is_empty() {
            configs.insert(authorization::REQUIRED.to_owned(), false.to_string());
        } else if may_be_open {
            configs.remove(authorization::REQUIRED);
        } else if self.needs_authorizer {
            configs.insert(authorization::REQUIRED.to_owned(), true.to_string());
        }
        Record::BrokerConfigsChanged { broker: None, configs }
    }

    /// Completes the metadata of a drill. Its hold never ends.
    pub(super) fn finish_drill(&mut self, may_be_open: bool) -> Result<(), CliError> {
        let drill = Record::FeatureLevelChanged { name: features::DRILL.name.to_owned(), level: features::DRILL.max };
        let records = [self.safeguards(may_be_open), drill];
        self.apply(&records)
    }

    /// Completes the metadata after the takeover, and uploads the manifests of incomplete partitions, the schemas and the offsets.
    pub(super) async fn finish(&mut self, remote: &Remote, owner: Owner, may_be_open: bool) -> Result<(), CliError> {
        let mut records = vec![self.safeguards(may_be_open)];
        for objects in &self.incomplete {
            records.push(objects.publish(remote, owner.number).await?);
        }
        self.apply(&records)?;
        if let Some(schemas) = &self.schemas {
            schemas.upload(remote.store(), owner.number).await?;
        }
        if backups::exist_in_cluster(&self.checkpoint.image.tiered) {
            // The restored offsets count as committed before this time, so a second restore keeps them.
            let (points, time_ms) = (RestorePoints::of(remote.store(), owner.number, owner.token), human::now_ms() + 1);
            points.raise(0, time_ms, time_ms).await.map_err(failed)?;
        }
        self.upload_offsets(remote, owner.number).await
    }

    /// Supersedes the old cluster's group offsets. They may be beyond the restored ends, so with them a second restore would
    /// skip new records.
    async fn upload_offsets(&self, remote: &Remote, owner: u32) -> Result<(), CliError> {
        let Some(topic) = self.checkpoint.image.topic(CONSUMER_OFFSETS) else { return Ok(()) };
        for partition in (0..).take(topic.partitions.len()) {
            let copy = OffsetsCopy::initial(self.offsets.get(&partition).into_iter().flatten().cloned());
            let id = OffsetsId { topic_id: topic.id, partition, owner, leader_epoch: 0, end_offset: 0 };
            id.put(remote.store(), &copy.encode()).await.map_err(failed)?;
        }
        Ok(())
    }

    fn apply(&mut self, records: &[Record]) -> Result<(), CliError> {
        let mut catalog = Catalog::restored(self.checkpoint.image.clone());
        records.iter().try_for_each(|record| catalog.apply(record)).map_err(failed)?;
        self.checkpoint.image = catalog.image().clone();
        Ok(())
    }

    /// The records that turn the settings that the selected topics inherited into their own configs.
    fn pin(&mut self, inherited: &Configs, is_selected: fn(&Image, &TopicImage) -> bool) -> Vec<Record> {
        let image = &self.checkpoint.image;
        let (mut records, mut names) = (Vec::new(), Vec::<&str>::new());
        for topic in image.topics().filter(|topic| is_selected(image, topic)) {
            let mut configs = inherited.clone();
            configs.extend(topic.configs.clone());
            if configs != topic.configs {
                records.push(Record::TopicConfigsChanged { id: topic.id, configs });
                names.push(&topic.name);
            }
        }
        if !names.is_empty() {
            let values: Vec<String> = inherited.iter().map(|(name, value)| format!("{name}={value}")).collect();
            let (names, values) = (pattern::some(&names), values.join(", "));
            self.notes.push(format!("these become topic configs of {names}, unless already set: {values}"));
        }
        records
    }

    /// The record that keeps undeletion enabled if the old cluster had it by default. A restored cluster does not count as new.
    fn pin_undo(&self, config: &Config) -> Option<Record> {
        const UNDO: &str = "delete.topic.undo.enable";
        let image = &self.checkpoint.image;
        let is_static = config.delete_topic_undo_enable.is_some() || self.settings.iter().any(|it| it.name == UNDO);
        (!is_static && keeps_deleted_topics(image, config)).then(|| {
            let mut configs = Configs::clone(&image.cluster_configs);
            configs.entry(UNDO.to_owned()).or_insert_with(|| true.to_string());
            Record::BrokerConfigsChanged { broker: None, configs }
        })
    }

    /// Notes the lost output that the restore point does not account for.
    fn note_skipped_input(&mut self) {
        let image = &self.checkpoint.image;
        let has_backups = backups::exist_in_cluster(&image.tiered);
        let is_covered = |topic: &TopicImage| {
            if tiered::is_enabled(&topic.configs) {
                has_backups && backups::flag(&topic.configs, "remote.log.copy.disable") != Some(true)
            } else {
                backups::exist(&image.tiered, topic.id) || schemas::is_managed(&topic.configs)
            }
        };
        let others = Restore { image, node: 0, brokers: &[] }.topics().filter(|topic| !is_covered(topic));
        let names: BTreeSet<&str> = others.map(|it| &*it.name).chain(self.losses().map(|it| &*it.topic)).collect();
        if !names.is_empty() && !self.offsets.values().all(Vec::is_empty) {
            self.notes.push(format!(
                "a group may skip input whose results are lost if it wrote those to {}: reset it to an earlier time",
                pattern::some(&Vec::from_iter(names))
            ));
        }
        let is_compacted =
            |topic: &TopicImage| topic.configs.get("cleanup.policy").is_some_and(|it| it.contains("compact"));
        if image.topics().any(|topic| is_compacted(topic) && backups::exist(&image.tiered, topic.id)) {
            self.notes.push(
                "if you run Kafka Connect, the offsets of its source connectors can be ahead of their lost \
                 output: reset them before the connectors start (docs/restore.md#kafka-connect)"
                    .to_owned(),
            );
        }
    }

    fn note_unknown(&mut self, known_brokers: usize) {
        let image = &self.checkpoint.image;
        let Checkpoint { id, owners, available, .. } = &self.checkpoint;
        let lacks_owner =
            |later: &CheckpointId| later.owner > id.owner && owners.claims().all(|it| it.number != later.owner);
        if let Some((later, _)) = available.last().filter(|(later, _)| lacks_owner(later)) {
            self.notes.push(format!(
                "checkpoint {later} lacks its owner object, so it counts as that of an undone restore: if that is wrong, select it \
                 with --checkpoint"
            ));
        }
        if !owners.counts(self.checkpoint.writer()) {
            self.notes.push("this checkpoint is of a cluster whose data was abandoned".to_owned());
        }
        if image.brokers.len() > 1 && backups::exist_in_cluster(&image.tiered) {
            self.notes.push(
                "a partition with a backup waits for its first replica; if that broker is missing, `jackdaw topic elect --unclean` \
                 loses nothing that the backup has".to_owned(),
            );
        }
        if image.topic(SHARE_GROUP_STATE).is_some() {
            self.notes.push(format!(
                "the bucket has no share groups, so old and new ones start at the beginning of the restored topics, unless they set \
                 {SHARE_OFFSET_RESET}. When all old ones have run, `jackdaw config unset {SHARE_REPLAY_RESTORED} --all-brokers` ends that"
            ));
        }
        let deleted: BTreeSet<&str> = deleted_topics::all(image).map(|(_, topic)| &*topic.name).collect();
        if !deleted.is_empty() {
            self.notes.push(format!(
                "deleted topics are not restored, and cannot be undeleted in the restored cluster: {}",
                pattern::some(&Vec::from_iter(deleted))
            ));
        }
        let brokers = image.brokers.len();
        if known_brokers < brokers {
            self.notes.push(format!(
                "the bucket lacks the static settings of {} of {brokers} brokers, so those are not compared: check the \
                 retention and the security settings",
                brokers - known_brokers
            ));
        }
    }
}

/// A checkpoint with its incomplete partitions. The sweeper deletes a checkpoint before its objects, so the result of a
/// check holds for as long as the checkpoint exists.
async fn checked_checkpoint(
    remote: &Remote,
    wanted: Option<CheckpointId>,
    checked: Option<&Contents>,
) -> Result<(Checkpoint, Vec<Objects>), CliError> {
    for _ in 0..ATTEMPTS {
        let checkpoint = source::checkpoint(remote.store(), wanted).await?;
        if let Some(checked) = checked.filter(|checked| checked.checkpoint.id == checkpoint.id) {
            return Ok((checkpoint, checked.incomplete.clone()));
        }
        let incomplete = objects::incomplete(remote, &checkpoint).await?;
        if incomplete.is_empty()
            || CheckpointId::list(remote.store()).await.map_err(failed)?.iter().any(|(id, _)| *id == checkpoint.id)
        {
            return Ok((checkpoint, incomplete));
        }
    }
    Err(failed("the old cluster deletes each checkpoint before it is checked: stop its nodes"))
}
