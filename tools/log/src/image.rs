//! Apache Kafka's metadata, as its metadata log adds up to: which topics there are, and what an import leaves behind.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, Engine};
use jackdaw_protocol::records::{Batch, records};
use jackdaw_security::sasl::scram::Credential;
use jackdaw_storage::inspect::{Check, FileKind, Item, id_from_text};
use serde_json::{Map, Value};
use thiserror::Error;
use uuid::Uuid;

use crate::files::{self, FileError};
use crate::retention::{self, Settings};
use crate::schema::{self, Decoded};

/// What one batch of metadata may unpack to.
const UNPACKED_MAX: usize = 256 << 20;
/// Kinds of resources in configs.
const TOPIC: i64 = 2;
const BROKER: i64 = 4;
const GROUP: i64 = 32;

/// Why metadata cannot be read.
#[derive(Debug, Error)]
pub enum ImageError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("the metadata in {} is corrupt at byte {position}: {reason}", path.display())]
    Damaged { path: PathBuf, position: u64, reason: String },
    #[error("cannot decode the metadata record at offset {offset} in {}: {reason}", path.display())]
    Record { path: PathBuf, offset: i64, reason: String },
    #[error("the metadata in {} starts at offset {base}, and the snapshot of the earlier records is missing", path.display())]
    NoSnapshot { path: PathBuf, base: i64 },
}

/// One partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct KafkaPartition {
    pub(crate) leader: i64,
    pub(crate) leader_epoch: i32,
    pub(crate) replicas: Vec<i64>,
    pub(crate) isr: Vec<i64>,
    /// Those that left the ISR and have all that was acknowledged (KIP-966): where a partition's last broker stops, it is here.
    pub(crate) elr: Vec<i64>,
    /// The log directory of each replica, since Kafka 3.7.
    pub(crate) directories: Vec<Uuid>,
}

impl KafkaPartition {
    /// Brokers whose copies have all that was acknowledged; none where nobody knows.
    pub(crate) fn in_sync(&self) -> &[i64] {
        if self.isr.is_empty() { &self.elr } else { &self.isr }
    }

    /// The log directory in which that broker has its copy, where Kafka says it.
    pub(crate) fn directory_of(&self, node_id: i64) -> Option<Uuid> {
        /// Lower ids are no directories: they say that none was chosen yet, or that it is lost.
        const FIRST_ID: u128 = 100;
        let at = self.replicas.iter().position(|replica| *replica == node_id)?;
        self.directories.get(at).copied().filter(|id| id.as_u128() >= FIRST_ID)
    }
}

/// One topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct KafkaTopic {
    pub(crate) id: Uuid,
    pub(crate) partitions: BTreeMap<i32, KafkaPartition>,
}

/// The level of one feature.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct KafkaLevel {
    pub(crate) level: i16,
    /// Whether the last change was an operator's downgrade. A snapshot does not keep this.
    pub(crate) is_downgraded: bool,
}

/// What the records add up to.
#[derive(Debug, Clone, Default)]
pub(crate) struct Image {
    pub(crate) topics: BTreeMap<String, KafkaTopic>,
    /// By topic; they may come before the topic.
    pub(crate) configs: BTreeMap<String, BTreeMap<String, String>>,
    pub(crate) group_configs: BTreeMap<String, BTreeMap<String, String>>,
    /// The dynamic log settings by broker id. The empty name has the defaults of the cluster.
    pub(crate) broker_configs: BTreeMap<String, Settings>,
    pub(crate) features: BTreeMap<String, KafkaLevel>,
    pub(crate) next_producer_id: i64,
    /// By user and the number of the mechanism.
    pub(crate) credentials: BTreeMap<(String, i8), Credential>,
    /// The offset after the last record.
    pub(crate) end_offset: i64,
    /// What there is besides topics, by kind: names.
    pub(crate) besides: BTreeMap<&'static str, BTreeSet<String>>,
    /// Records of a transaction that has not ended.
    pub(crate) pending: Option<Vec<Decoded>>,
}

/// Reads the metadata log in `dir`, from its newest snapshot on. `torn_is_end`: a torn end ends it, as a crash does.
pub(crate) fn load(dir: &Path, torn_is_end: bool) -> Result<Image, ImageError> {
    let (mut snapshots, mut segments) = (Vec::new(), Vec::new());
    for entry in files::list(dir)? {
        match FileKind::of(&entry.name) {
            FileKind::MetadataSnapshot { end_offset, epoch } => snapshots.push((end_offset, epoch, entry.path)),
            FileKind::Segment { base } => segments.push((base, entry.path)),
            _ => {}
        }
    }
    snapshots.sort_unstable();
    segments.sort_unstable();
    let mut image = Image::default();
    if let Some((end_offset, _, path)) = snapshots.pop() {
        image.read(&path, 0, i64::MIN, false)?;
        image.end_offset = end_offset;
    }
    if let Some((base, path)) = segments.first()
        && *base > image.end_offset
    {
        return Err(ImageError::NoSnapshot { path: path.clone(), base: *base });
    }
    let last = segments.len().saturating_sub(1);
    for (i, (base, path)) in segments.iter().enumerate() {
        image.read(path, *base, image.end_offset, torn_is_end && i == last)?;
    }
    Ok(image)
}

impl Image {
    /// The retention settings that are configured for a topic on one broker. `file` has the static settings.
    pub(crate) fn retention(&self, topic: &str, node_id: i64, file: Option<&Settings>) -> Settings {
        let broker = [self.broker_configs.get(&node_id.to_string()), self.broker_configs.get(""), file];
        retention::configured(self.configs.get(topic), &broker)
    }

    /// Applies the records of a file from an offset on.
    fn read(&mut self, path: &Path, base: i64, from: i64, torn_is_end: bool) -> Result<(), ImageError> {
        let damaged = |position, reason| ImageError::Damaged { path: path.to_path_buf(), position, reason };
        let mut reader = files::segment(path, base)?;
        let len = reader.len();
        while let Some(item) = reader.next().map_err(FileError::new("read", path))? {
            let batch = match item {
                Item::Batch(batch) => batch,
                Item::Damage(damage) if torn_is_end && damage.end == len => return Ok(()),
                Item::Damage(damage) => return Err(damaged(damage.position, damage.reason)),
                Item::Legacy(message) => {
                    return Err(damaged(message.position, "a message in a legacy format".to_owned()));
                }
            };
            match &batch.check {
                Check::Whole(whole) if batch.header().last_offset() >= from => self.apply_batch(path, whole, from)?,
                Check::Whole(_) => {}
                Check::TooLargeToHold => return Err(damaged(batch.position, "an oversized batch".to_owned())),
                Check::Bad(_) if torn_is_end && reader.position() == len => return Ok(()),
                Check::Bad(error) => return Err(damaged(batch.position, error.to_string())),
            }
        }
        Ok(())
    }

    fn apply_batch(&mut self, path: &Path, batch: &Batch, from: i64) -> Result<(), ImageError> {
        let wrong = |offset, reason| ImageError::Record { path: path.to_path_buf(), offset, reason };
        let offset = batch.header().base_offset();
        if !batch.header().is_control() {
            let decoded = records(batch, UNPACKED_MAX).map_err(|error| wrong(offset, error.to_string()))?;
            for record in decoded.iter() {
                let record = record.map_err(|error| wrong(offset, error.to_string()))?;
                let offset = decoded.offset(&record);
                if offset < from {
                    continue;
                }
                let decoded = schema::metadata(record.value.unwrap_or_default());
                let change = decoded.map_err(|error| wrong(offset, error.to_string()))?;
                self.take(change).map_err(|reason| wrong(offset, reason))?;
            }
        }
        self.end_offset = batch.header().last_offset() + 1;
        Ok(())
    }

    /// Changes between the begin and the end of a transaction take effect together, or not at all (KIP-868).
    fn take(&mut self, change: Decoded) -> Result<(), String> {
        match change.name.as_str() {
            "BeginTransactionRecord" => self.pending = Some(Vec::new()),
            "AbortTransactionRecord" => self.pending = None,
            "EndTransactionRecord" => {
                for change in self.pending.take().unwrap_or_default() {
                    self.apply(&change)?;
                }
            }
            _ => match &mut self.pending {
                Some(pending) => pending.push(change),
                None => self.apply(&change)?,
            },
        }
        Ok(())
    }

    fn apply(&mut self, change: &Decoded) -> Result<(), String> {
        let fields = &change.fields;
        self.change_credential(&change.name, fields)?;
        match change.name.as_str() {
            "TopicRecord" => {
                let topic = KafkaTopic { id: id(fields)?, partitions: BTreeMap::new() };
                self.topics.insert(text(fields, "name")?, topic);
            }
            "RemoveTopicRecord" => {
                let id = id(fields)?;
                let name = self.topics.iter().find(|(_, topic)| topic.id == id).map(|(name, _)| name.clone());
                if let Some(name) = name {
                    self.topics.remove(&name);
                    self.configs.remove(&name);
                }
            }
            "PartitionRecord" => {
                let partition = KafkaPartition {
                    leader: number(fields, "leader")?,
                    leader_epoch: number(fields, "leaderEpoch")? as i32,
                    replicas: numbers(fields, "replicas"),
                    isr: numbers(fields, "isr"),
                    elr: numbers(fields, "eligibleLeaderReplicas"),
                    directories: ids(fields, "directories"),
                };
                let index = number(fields, "partitionId")? as i32;
                self.topic(fields)?.partitions.insert(index, partition);
            }
            "PartitionChangeRecord" => self.change_partition(fields)?,
            "ConfigRecord" => self.set_config(fields)?,
            "FeatureLevelRecord" => self.set_feature(fields)?,
            "ProducerIdsRecord" => self.next_producer_id = number(fields, "nextProducerId")?,
            other => self.note_besides(other, fields),
        }
        Ok(())
    }

    fn change_credential(&mut self, kind: &str, fields: &Map<String, Value>) -> Result<(), String> {
        let key = || Ok::<_, String>((text(fields, "name")?, number(fields, "mechanism")? as i8));
        let bytes = |name| BASE64_STANDARD.decode(text(fields, name)?).map_err(|error| error.to_string());
        if kind == "UserScramCredentialRecord" {
            let (salt, stored_key, server_key) = (bytes("salt")?, bytes("storedKey")?, bytes("serverKey")?);
            let iterations = number(fields, "iterations")? as i32;
            self.credentials.insert(key()?, Credential { salt, stored_key, server_key, iterations });
        } else if kind == "RemoveUserScramCredentialRecord" {
            self.credentials.remove(&key()?);
        }
        Ok(())
    }

    fn topic(&mut self, fields: &Map<String, Value>) -> Result<&mut KafkaTopic, String> {
        let id = id(fields)?;
        self.topics.values_mut().find(|topic| topic.id == id).ok_or(format!("it refers to an unknown topic: {id}"))
    }

    fn change_partition(&mut self, fields: &Map<String, Value>) -> Result<(), String> {
        let index = number(fields, "partitionId")? as i32;
        let partitions = &mut self.topic(fields)?.partitions;
        let partition = partitions.get_mut(&index).ok_or(format!("it refers to an unknown partition: {index}"))?;
        /// What stands for "as before".
        const NO_CHANGE: i64 = -2;
        let leader = fields.get("leader").and_then(Value::as_i64).unwrap_or(NO_CHANGE);
        let lists = [
            ("replicas", &mut partition.replicas),
            ("isr", &mut partition.isr),
            ("eligibleLeaderReplicas", &mut partition.elr),
        ];
        for (name, list) in lists {
            if fields.get(name).is_some_and(|changed| !changed.is_null()) {
                *list = numbers(fields, name);
            }
        }
        let is_changed = |name: &str| fields.get(name).is_some_and(|changed| !changed.is_null());
        if is_changed("directories") || is_changed("replicas") {
            partition.directories = ids(fields, "directories");
        }
        if leader != NO_CHANGE {
            partition.leader = leader;
            partition.leader_epoch += 1;
        }
        Ok(())
    }

    fn set_config(&mut self, fields: &Map<String, Value>) -> Result<(), String> {
        let (kind, name) = (number(fields, "resourceType")?, text(fields, "resourceName")?);
        let (key, value) = (text(fields, "name")?, fields.get("value").and_then(Value::as_str));
        if kind == TOPIC || kind == GROUP {
            let resources = if kind == TOPIC { &mut self.configs } else { &mut self.group_configs };
            let configs = resources.entry(name).or_default();
            match value {
                Some(value) => configs.insert(key, value.to_owned()),
                None => configs.remove(&key),
            };
            return Ok(());
        }
        if kind == BROKER && key.starts_with("log.") {
            let configs = self.broker_configs.entry(name.clone()).or_default();
            match value {
                Some(value) => configs.insert(key.clone(), value.to_owned()),
                None => configs.remove(&key),
            };
        }
        let what = if kind == BROKER { "dynamic broker configs" } else { "client metrics configs" };
        let besides = self.besides.entry(what).or_default();
        let entry = if name.is_empty() { key } else { format!("{name}: {key}") };
        match value {
            Some(_) => besides.insert(entry),
            None => besides.remove(&entry),
        };
        Ok(())
    }

    fn set_feature(&mut self, fields: &Map<String, Value>) -> Result<(), String> {
        // The record of Kafka 2.8 has a range instead, and no feature that matters here.
        let Ok(level) = number(fields, "featureLevel") else { return Ok(()) };
        let (name, level) = (text(fields, "name")?, level as i16);
        let is_downgraded = match self.features.get(&name) {
            Some(before) if before.level == level => before.is_downgraded,
            Some(before) => level < before.level,
            None => false,
        };
        self.features.insert(name, KafkaLevel { level, is_downgraded });
        Ok(())
    }

    fn note_besides(&mut self, kind: &str, fields: &Map<String, Value>) {
        let key = |names: &[&str]| {
            let of =
                |name: &&str| fields.get(*name).map(|value| value.as_str().map_or(value.to_string(), str::to_owned));
            names.iter().filter_map(of).collect::<Vec<_>>().join(" ")
        };
        let (what, key, gone) = match kind {
            "AccessControlEntryRecord" | "AccessControlRecord" => ("ACLs", key(&["id", "principal"]), false),
            "RemoveAccessControlEntryRecord" => ("ACLs", key(&["id"]), true),
            "UserScramCredentialRecord" => ("SCRAM users", key(&["name"]), false),
            "RemoveUserScramCredentialRecord" => ("SCRAM users", key(&["name"]), true),
            "DelegationTokenRecord" => ("delegation tokens", key(&["tokenId"]), false),
            "RemoveDelegationTokenRecord" => ("delegation tokens", key(&["tokenId"]), true),
            "ClientQuotaRecord" | "QuotaRecord" => {
                let gone = fields.get("remove").and_then(Value::as_bool).unwrap_or(false);
                ("client quotas", key(&["entity", "key"]), gone)
            }
            _ => return,
        };
        let besides = self.besides.entry(what).or_default();
        if gone {
            // Of some, only the first part of the key is named.
            let is_it = |rest: &str| rest.is_empty() || rest.starts_with(' ');
            besides.retain(|known| !known.strip_prefix(&*key).is_some_and(is_it));
        } else {
            besides.insert(key);
        }
    }
}

fn text(fields: &Map<String, Value>, name: &str) -> Result<String, String> {
    fields.get(name).and_then(Value::as_str).map(str::to_owned).ok_or_else(|| format!("it has no {name}"))
}

fn number(fields: &Map<String, Value>, name: &str) -> Result<i64, String> {
    fields.get(name).and_then(Value::as_i64).ok_or_else(|| format!("it has no {name}"))
}

fn numbers(fields: &Map<String, Value>, name: &str) -> Vec<i64> {
    fields.get(name).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_i64).collect()
}

fn ids(fields: &Map<String, Value>, name: &str) -> Vec<Uuid> {
    let texts = fields.get(name).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
    texts.map(|text| id_from_text(text).unwrap_or_default()).collect()
}

fn id(fields: &Map<String, Value>) -> Result<Uuid, String> {
    id_from_text(&text(fields, "topicId")?).ok_or_else(|| "its topicId is not a valid id".to_owned())
}

#[cfg(test)]
mod tests;
