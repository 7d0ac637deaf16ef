//! Topics put into the metadata of a directory while no broker runs: how an import makes its copies known.
//! It works on log directories, so it is not in `jackdaw_broker_core::metadata`, which is pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_broker_core::config::{Config, ConfigSources, topic};
use jackdaw_broker_core::metadata::catalog::{ApplyError, Catalog};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_storage::{LogDir, is_directory};
use uuid::Uuid;

use super::quorum::{self, MetadataQuorum};
use super::store::{MetadataError, Store};

/// A topic whose partitions lie in the directory.
#[derive(Clone, Debug)]
pub struct SeedTopic {
    pub name: String,
    pub id: Uuid,
    /// The leader epoch of each partition: the next leadership has a higher one.
    pub leader_epochs: Vec<i32>,
    /// Its overrides, as [`accepted_configs`] leaves them.
    pub configs: BTreeMap<String, String>,
}

/// Everything that an import adds to the metadata.
#[derive(Clone, Debug, Default)]
pub struct Seed {
    pub topics: Vec<SeedTopic>,
    /// No lower producer id is allocated afterwards.
    pub next_producer_id: i64,
    /// The overrides of each group. A group that has overrides in the directory keeps them.
    pub group_configs: BTreeMap<String, BTreeMap<String, String>>,
    /// Levels that override the defaults of a new cluster. A directory that already has metadata keeps its levels.
    pub feature_levels: BTreeMap<String, i16>,
}

/// What the metadata of a directory names already.
#[derive(Debug)]
pub struct Known {
    /// Every topic with its id.
    pub topics: Vec<(String, Uuid)>,
    /// Whether there is any metadata.
    pub is_fresh: bool,
}

/// The metadata of a directory: with the quorum once a broker has run on it, in a log before.
enum Metadata {
    Log(Store),
    Quorum(Box<MetadataQuorum>),
}

impl Metadata {
    fn open(dir: &Arc<LogDir>, node_id: i32) -> Result<Metadata, MetadataError> {
        let folder = quorum::folder(dir.path());
        if !is_directory(&folder)? {
            return Ok(Metadata::Log(Store::open(dir)?));
        }
        let quorum = MetadataQuorum::alone(node_id, &folder, dir.cluster_id())?;
        quorum.wait_alone()?;
        Ok(Metadata::Quorum(Box::new(quorum)))
    }

    fn catalog(&self) -> Result<Catalog, MetadataError> {
        match self {
            Metadata::Log(store) => {
                let mut catalog = Catalog::default();
                store.replay(&mut catalog)?;
                Ok(catalog)
            }
            Metadata::Quorum(quorum) => Ok(Catalog::clone(&quorum.catalog())),
        }
    }

    fn append(&self, base: u64, records: &[Record], now_ms: i64) -> Result<(), MetadataError> {
        match self {
            Metadata::Log(store) => store.append(records, now_ms),
            Metadata::Quorum(quorum) => quorum.propose(base, records).map(drop).map_err(super::in_store),
        }
    }

    fn close(self) {
        if let Metadata::Quorum(quorum) = self {
            quorum.stop();
        }
    }
}

/// Reads the metadata of a directory, which is of that node; makes an empty metadata log where there is none.
pub fn known(dir: &Arc<LogDir>, node_id: i32) -> Result<Known, MetadataError> {
    let metadata = Metadata::open(dir, node_id)?;
    let catalog = metadata.catalog();
    metadata.close();
    let catalog = catalog?;
    let image = catalog.image();
    let topics = image.topics().map(|topic| (topic.name.to_string(), topic.id)).collect();
    Ok(Known { topics, is_fresh: image.version == 0 })
}

/// Adds everything in `seed` to the metadata, or nothing. `node_id` leads its topics. The change is on the disk when this returns.
///
/// # Errors
/// A topic of such a name or id exists; the metadata cannot be read or written.
pub fn seed(dir: &Arc<LogDir>, node_id: i32, seed: &Seed, now_ms: i64) -> Result<(), MetadataError> {
    let metadata = Metadata::open(dir, node_id)?;
    let seeded = add(&metadata, node_id, seed, now_ms);
    metadata.close();
    seeded
}

fn add(metadata: &Metadata, node_id: i32, seed: &Seed, now_ms: i64) -> Result<(), MetadataError> {
    let Seed { topics, next_producer_id, group_configs, feature_levels } = seed;
    let mut catalog = metadata.catalog()?;
    let base = catalog.image().version;
    let mut records = Vec::new();
    if base == 0 {
        records.push(super::store::format_record());
        let level = |(name, level): (&String, &i16)| Record::FeatureLevelChanged { name: name.clone(), level: *level };
        records.extend(feature_levels.iter().map(level));
    }
    for (group, configs) in
        group_configs.iter().filter(|(group, _)| catalog.image().group_configs.get(*group).is_none())
    {
        records.push(Record::GroupConfigsChanged { group: group.clone(), configs: configs.clone() });
    }
    for topic in topics {
        records.push(Record::TopicCreated {
            name: topic.name.clone(),
            id: topic.id,
            assignments: vec![vec![node_id]; topic.leader_epochs.len()],
            configs: topic.configs.clone(),
        });
        if topic.leader_epochs.iter().any(|&epoch| epoch > 0) {
            records.push(Record::LeaderEpochsRaised { id: topic.id, epochs: topic.leader_epochs.clone() });
        }
    }
    if *next_producer_id > catalog.image().next_producer_id {
        records.push(Record::ProducerIdsAllocated { broker: node_id, next: *next_producer_id });
    }
    for record in &records {
        catalog.apply(record).map_err(|source: ApplyError| MetadataError::Apply { offset: -1, source })?;
    }
    metadata.append(base, &records, now_ms)
}

/// Writes the first metadata of a directory, all of it or none. It is on the disk when this returns.
///
/// # Errors
/// The records are inconsistent, or cannot be written.
pub fn write_all(dir: &Arc<LogDir>, records: &[Record], now_ms: i64) -> Result<(), MetadataError> {
    // The format record is the first of every cluster.
    let (format, others): (Vec<Record>, Vec<Record>) =
        records.iter().cloned().partition(super::store::is_format_record);
    let records = [format, others].concat();
    let mut catalog = Catalog::default();
    for record in &records {
        catalog.apply(record).map_err(|source| MetadataError::Apply { offset: -1, source })?;
    }
    Store::open(dir)?.append(&records, now_ms)
}

/// Settings that a topic brings from elsewhere: those that this broker takes, and the others with the reason. They are
/// checked one by one and then together, against a broker with default settings.
pub fn accepted_configs(
    topic: &str,
    configs: &BTreeMap<String, String>,
) -> (BTreeMap<String, String>, Vec<(String, String)>) {
    let (mut accepted, mut refused) = (BTreeMap::new(), Vec::new());
    let broker = Config::load(&ConfigSources::default()).ok().map(|loaded| loaded.config);
    for (key, value) in configs {
        let mut with = accepted.clone();
        with.insert(key.clone(), value.clone());
        let checked = match &broker {
            Some(broker) => topic::validate_all(topic, &with, broker),
            None => topic::validate(key, value),
        };
        match checked {
            Ok(()) => accepted = with,
            Err(error) => refused.push((key.clone(), error.to_string())),
        }
    }
    (accepted, refused)
}
