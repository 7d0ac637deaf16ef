//! All metadata as bytes, and back: what takes the place of the records that led to it.
//!
//! JSON with a version: unknown fields are skipped, a higher version is refused. A partition is a short array, since
//! there may be a hundred thousand of them.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::sync::Arc;

use serde::de::{SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use uuid::Uuid;

use super::access::Access;
use super::copy_ids::AllCopies;
use super::image::{BrokerImage, Configs, Image, NamedConfigs, PartitionImage, RarePartition, TopicImage};
use super::losses::AllLosses;
use super::mirrors::Mirrors;
use super::rewinds::Rewinds;
use super::tiered::Tiered;
use super::write_times::WriteTimes;
use super::{balancer, codec, deleted_topics, record_versions};

/// The highest version that is read. A snapshot has the generation of the newest kind of record that was ever applied, so that an
/// earlier release rejects it. Generations 2, 5 and 7 added none.
const VERSION: u16 = 9;

/// Declares the snapshot with the fields of [`Image`] that it stores as they are, in their stored order.
macro_rules! snapshot {
    ($($field:ident: $type:ty $([omit if $is_empty:literal])?,)*) => {
        #[derive(Serialize, Deserialize)]
        struct Snapshot<Topics> {
            v: u16,
            version: u64,
            topics: Topics,
            $($(#[serde(default, skip_serializing_if = $is_empty)])? $field: $type,)*
        }

        fn store(image: &Image) -> Snapshot<Vec<StoredTopic>> {
            // Without `..`, a new field of the image does not compile until it is stored.
            let Image {
                version, by_name, $($field,)*
                by_id: _, partitions: _, topic_config_bytes: _, by_max_message_bytes: _, generation: _, stamps: _,
            } = codec::pack(image.clone());
            let topics = by_name.values().map(|topic| store_topic(topic)).collect();
            Snapshot { v: record_versions::of(image), version, topics, $($field,)* }
        }

        /// The image without its topics, and those.
        fn load(Snapshot { v, version, topics, $($field,)* }: Snapshot<Topics>) -> (Image, Vec<TopicImage>) {
            (codec::unpack(Image { generation: v, version, $($field,)* ..Image::default() }), topics.0)
        }
    };
}

snapshot! {
    brokers: Arc<BTreeMap<i32, BrokerImage>>,
    cluster_configs: Arc<Configs>,
    broker_configs: Arc<BTreeMap<i32, Configs>>,
    group_configs: Arc<NamedConfigs>,
    client_metrics: Arc<NamedConfigs> [omit if "NamedConfigs::is_empty"],
    features: Arc<BTreeMap<String, i16>>,
    log_dirs: Arc<BTreeMap<i32, BTreeMap<String, String>>>,
    next_producer_id: i64,
    access: Access [omit if "Access::is_empty"],
    mirrors: Mirrors [omit if "Mirrors::is_empty"],
    rewinds: Rewinds [omit if "Rewinds::is_empty"],
    losses: AllLosses [omit if "AllLosses::is_empty"],
    uncertain_elections: AllLosses [omit if "AllLosses::is_empty"],
    crashed_brokers: Arc<BTreeSet<i32>> [omit if "BTreeSet::is_empty"],
    write_times: Arc<WriteTimes> [omit if "WriteTimes::is_empty"],
    copy_ids: Arc<AllCopies> [omit if "AllCopies::is_empty"],
    balancer: Arc<balancer::State> [omit if "balancer::State::is_empty"],
    tiered: Tiered [omit if "Tiered::is_empty"],
    deleted: deleted_topics::State [omit if "deleted_topics::State::is_empty"],
}

#[derive(Serialize, Deserialize)]
struct StoredTopic {
    name: Arc<str>,
    id: Uuid,
    configs: Configs,
    partitions: Vec<StoredPartition>,
}

/// Replicas, the ISR where it is not all of them, leader, leader epoch, partition epoch, and what few have.
#[derive(Serialize, Deserialize)]
struct StoredPartition(Vec<i32>, Option<Vec<i32>>, i32, i32, i32, Option<Box<RarePartition>>);

/// Bytes that are no snapshot which this release can take.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// They are not as the format says.
    #[error("cannot parse the metadata snapshot: {0}")]
    Malformed(#[from] serde_json::Error),
    /// A later release wrote it.
    #[error(
        "the metadata snapshot has version {version}, this release reads up to {VERSION}: start the release that \
         wrote it, or a later one"
    )]
    TooNew {
        /// Its version.
        version: u16,
    },
    /// A topic is in it twice.
    #[error("the metadata snapshot contains topic '{0}' twice")]
    Twice(String),
}

/// The bytes of an image.
pub fn encode(image: &Image) -> Vec<u8> {
    serde_json::to_vec(&store(image)).expect("an image is maps of strings and numbers")
}

/// The image of the bytes: equal to the one that was encoded.
pub fn decode(bytes: &[u8]) -> Result<Image, SnapshotError> {
    #[derive(Deserialize)]
    struct Head {
        v: u16,
    }
    // The version stands first, and is looked for alone only if the rest is not understood.
    let stored = match serde_json::from_slice::<Snapshot<Topics>>(bytes) {
        Ok(stored) if stored.v > VERSION => return Err(SnapshotError::TooNew { version: stored.v }),
        Ok(stored) => stored,
        Err(error) => {
            return Err(match serde_json::from_slice::<Head>(bytes) {
                Ok(head) if head.v > VERSION => SnapshotError::TooNew { version: head.v },
                _ => error.into(),
            });
        }
    };
    let (mut image, topics) = load(stored);
    for topic in topics {
        if image.topic(&topic.name).is_some() || image.topic_by_id(topic.id).is_some() {
            return Err(SnapshotError::Twice(topic.name.to_string()));
        }
        image.put(topic);
    }
    Ok(image)
}

/// Topics, each made what it becomes as soon as it is read: of all at once, what was read would be the larger part, and
/// leave its holes in the memory of a broker that then is idle.
struct Topics(Vec<TopicImage>);

impl<'de> Deserialize<'de> for Topics {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Topics, D::Error> {
        struct Each;

        impl<'de> Visitor<'de> for Each {
            type Value = Topics;

            fn expecting(&self, text: &mut fmt::Formatter<'_>) -> fmt::Result {
                text.write_str("a list of topics")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Topics, A::Error> {
                let (mut topics, mut replicas) = (Vec::new(), HashMap::new());
                while let Some(topic) = list.next_element()? {
                    topics.push(load_topic(topic, &mut replicas));
                }
                Ok(Topics(topics))
            }
        }

        from.deserialize_seq(Each)
    }
}

fn store_topic(topic: &TopicImage) -> StoredTopic {
    let TopicImage { name, id, partitions, configs } = topic;
    let partitions = partitions.iter().map(store_partition).collect();
    StoredTopic { name: name.clone(), id: *id, configs: configs.clone(), partitions }
}

fn store_partition(partition: &PartitionImage) -> StoredPartition {
    let PartitionImage { replicas, isr, leader, leader_epoch, partition_epoch, rare } = partition;
    let isr = (isr != replicas).then(|| isr.to_vec());
    StoredPartition(replicas.to_vec(), isr, *leader, *leader_epoch, *partition_epoch, rare.clone())
}

/// Equal lists of replicas share their memory.
fn load_topic(topic: StoredTopic, known: &mut HashMap<Vec<i32>, Arc<[i32]>>) -> TopicImage {
    let mut share = |list: Vec<i32>| match known.get(&list) {
        Some(shared) => shared.clone(),
        None => {
            let shared: Arc<[i32]> = list.as_slice().into();
            known.insert(list, shared.clone());
            shared
        }
    };
    let load = |StoredPartition(replicas, isr, leader, leader_epoch, partition_epoch, rare)| {
        let replicas = share(replicas);
        let isr = isr.map_or_else(|| replicas.clone(), &mut share);
        PartitionImage { replicas, isr, leader, leader_epoch, partition_epoch, rare }
    };
    // Not collected: that would go on in the larger memory of what was read, and keep all of it.
    let mut partitions = Vec::with_capacity(topic.partitions.len());
    partitions.extend(topic.partitions.into_iter().map(load));
    TopicImage { name: topic.name, id: topic.id, partitions, configs: topic.configs }
}

#[cfg(test)]
mod tests;
