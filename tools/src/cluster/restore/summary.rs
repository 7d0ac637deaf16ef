//! What a restore contains, as a table and as JSON.

use std::collections::BTreeMap;

use jackdaw_broker_core::config::saved::Difference;
use jackdaw_broker_core::config::schemas;
use jackdaw_broker_core::controller::restore::Restore;
use jackdaw_broker_core::group::records::Record;
use jackdaw_broker_core::metadata::image::TopicImage;
use jackdaw_broker_core::metadata::{backups, tiered};
use jackdaw_commands::cluster::id_list;
use jackdaw_terminal::output::{self, CliError};
use serde::Serialize;

use super::contents::Contents;
use super::objects::Loss;

/// The table lists this many topics; `--json` lists all.
const LISTED: usize = 50;

#[derive(Serialize)]
pub(super) struct Summary {
    cluster_id: String,
    /// The owner number of the restored cluster; in a dry run, that of the cluster that wrote the checkpoint.
    owner: u32,
    checkpoint: String,
    metadata_version: u64,
    checkpoint_time_ms: i64,
    restore_point_ms: Option<i64>,
    /// What `--checkpoint` can select, oldest first.
    checkpoints: Vec<Available>,
    brokers: Vec<i32>,
    topics: Vec<Topic>,
    groups: Vec<Group>,
    acls: usize,
    users: usize,
    /// The static settings that differ from those of the old brokers.
    settings: Vec<Difference>,
    losses: Vec<Loss>,
    /// The partitions of `__consumer_offsets` whose groups lose their offsets.
    missing_offsets_partitions: Vec<i32>,
    notes: Vec<String>,
    result: &'static str,
}

#[derive(Serialize)]
struct Available {
    checkpoint: String,
    time_ms: i64,
}

#[derive(Serialize)]
struct Topic {
    topic: String,
    tiered: bool,
    /// What each full set of replicas downloads or copies; none if the topic has no backup.
    backup_bytes: Option<u64>,
    #[serde(skip)]
    has_schemas: bool,
    partitions: Vec<Partition>,
}

#[derive(Serialize)]
struct Partition {
    partition: i32,
    log_start_offset: i64,
    end_offset: i64,
}

#[derive(Serialize)]
struct Group {
    group: String,
    offsets: Vec<Offset>,
}

#[derive(Serialize)]
struct Offset {
    topic: String,
    partition: i32,
    offset: i64,
}

impl Topic {
    fn new(restore: &Restore<'_>, topic: &TopicImage) -> Topic {
        let partition = |partition| {
            let (log_start_offset, end_offset) = restore.offsets(topic, partition);
            Partition { partition, log_start_offset, end_offset }
        };
        let partitions = (0..).take(topic.partitions.len()).map(partition).collect();
        Topic {
            topic: topic.name.to_string(),
            tiered: tiered::is_enabled(&topic.configs),
            backup_bytes: backups::of_topic(&restore.image.tiered, topic.id)
                .map(|(_, head)| head.bytes)
                .reduce(u64::saturating_add),
            has_schemas: schemas::is_managed(&topic.configs),
            partitions,
        }
    }

    fn row(&self) -> Vec<String> {
        let offsets: i64 = self.partitions.iter().map(|it| it.end_offset - it.log_start_offset).sum();
        let offsets = if self.tiered || self.backup_bytes.is_some() {
            offsets.to_string()
        } else if self.has_schemas {
            "the schemas".to_owned()
        } else {
            "none in the bucket".to_owned()
        };
        vec![self.topic.clone(), self.partitions.len().to_string(), offsets]
    }
}

impl Summary {
    pub(super) fn new(cluster_id: &str, restore: &Restore<'_>, contents: &Contents) -> Summary {
        let Contents { checkpoint, offsets, .. } = contents;
        let mut groups: BTreeMap<String, Vec<Offset>> = BTreeMap::new();
        for record in offsets.values().flatten() {
            if let Record::Offset { group, topic, partition, value: Some(value) } = record {
                let offset = Offset { topic: topic.to_string(), partition: *partition, offset: value.offset };
                groups.entry(group.to_string()).or_default().push(offset);
            }
        }
        let available = checkpoint.available.iter();
        Summary {
            cluster_id: cluster_id.to_owned(),
            owner: checkpoint.id.owner,
            checkpoint: checkpoint.id.to_string(),
            metadata_version: checkpoint.id.version,
            checkpoint_time_ms: checkpoint.time_ms,
            restore_point_ms: contents.restore_point_ms,
            checkpoints: available
                .map(|(id, time_ms)| Available { checkpoint: id.to_string(), time_ms: *time_ms })
                .collect(),
            brokers: restore.nodes().into_iter().collect(),
            topics: restore.topics().map(|topic| Topic::new(restore, topic)).collect(),
            groups: groups.into_iter().map(|(group, offsets)| Group { group, offsets }).collect(),
            acls: checkpoint.image.access.acls.len(),
            users: checkpoint.image.access.scram.len(),
            settings: contents.settings.clone(),
            losses: contents.losses().cloned().collect(),
            missing_offsets_partitions: contents.missing_offsets_partitions(),
            notes: [restore.omissions(), contents.notes.clone()].concat(),
            result: "would restore",
        }
    }

    /// The summary of the completed restore, which has created this owner number.
    pub(super) fn restored(self, owner: u32) -> Summary {
        Summary { owner, result: "restored", ..self }
    }

    /// The summary of a completed drill, which has no owner number of its own.
    pub(super) fn drilled(self) -> Summary {
        Summary { result: "restored as a drill", ..self }
    }

    pub(super) fn show(&self) -> Result<(), CliError> {
        let time = jiff::Timestamp::from_millisecond(self.checkpoint_time_ms).unwrap_or_default();
        output::line(&output::visible(&format!("cluster     {}", self.cluster_id)))?;
        output::line(&format!("checkpoint  {}, uploaded at {time:.0}", self.checkpoint))?;
        if let Some(point) = self.restore_point_ms.and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok()) {
            output::line(&format!("uploads     complete up to {point:.0}, the restore point"))?;
        }
        output::line(&format!("brokers     {}", id_list(&self.brokers)))?;
        output::line(&format!("groups      {}", self.groups.len()))?;
        output::line(&format!("ACLs        {}", self.acls))?;
        output::line(&format!("users       {}", self.users))?;
        output::line("")?;
        let rows: Vec<Vec<String>> = self.topics.iter().take(LISTED).map(Topic::row).collect();
        output::table(&["TOPIC", "PARTITIONS", "OFFSETS"], &rows)?;
        if self.topics.len() > LISTED {
            output::line(&format!("and {} more topics; --json lists all", self.topics.len() - LISTED))?;
        }
        if !self.settings.is_empty() {
            let text = |value: &Option<String>| {
                value.clone().filter(|it| !it.is_empty()).unwrap_or_else(|| "(none)".to_owned())
            };
            let rows: Vec<Vec<String>> =
                self.settings.iter().map(|it| vec![it.name.clone(), text(&it.before), text(&it.after)]).collect();
            output::line("")?;
            output::table(&["STATIC-SETTING", "OLD-BROKERS", "THIS-NODE"], &rows)?;
        }
        for Loss { topic, partition, start_offset, end_offset, reason } in &self.losses {
            let line =
                format!("loss: {topic}-{partition} loses offsets {start_offset} to {}: {reason}", end_offset - 1);
            output::line(&output::visible(&line))?;
        }
        if !self.missing_offsets_partitions.is_empty() {
            output::line(&format!(
                "loss: the groups in these partitions of __consumer_offsets lose their offsets, and start at auto.offset.reset: {}",
                id_list(&self.missing_offsets_partitions)
            ))?;
        }
        self.notes.iter().try_for_each(|note| output::line(&output::visible(&format!("note: {note}"))))
    }
}
