//! The subscriptions and assignments that classic consumers embed in JoinGroup and SyncGroup.

use std::sync::Arc;

use bytes::Bytes;
use jackdaw_protocol::codec::{self, Described};

use super::member::{self, Held, Partition};
use crate::metadata::image::Image;

/// Later versions only append fields, so they are read as this one.
const LATEST_VERSION: i16 = 3;

jackdaw_protocol::structs! {
    versions 0..=3;
    struct SubscriptionValue {
        topics: Vec<Arc<str>>,
        user_data: Option<Bytes> = None,
        owned_partitions: Vec<NamedPartitions> [since 1, ignorable],
        generation_id: i32 [since 2, ignorable] = -1,
        rack_id: Option<Arc<str>> [since 3, ignorable] = None,
    }
    struct AssignmentValue {
        assigned_partitions: Vec<NamedPartitions>,
        user_data: Option<Bytes> = None,
    }
    struct NamedPartitions {
        topic: Arc<str>,
        partitions: Vec<i32>,
    }
}

pub(super) struct Subscription {
    pub(super) topics: Arc<[Arc<str>]>,
    pub(super) rack_id: Option<Arc<str>>,
    pub(super) owned: Vec<Partition>,
}

fn version_of(bytes: &[u8]) -> Option<i16> {
    Some(i16::from_be_bytes(*bytes.first_chunk()?).min(LATEST_VERSION)).filter(|version| *version >= 0)
}

fn decode<T: Described>(bytes: &[u8]) -> Option<T> {
    codec::decode(&mut bytes.get(2..)?, version_of(bytes)?).ok()
}

/// The partitions of the topics that exist.
fn resolve(named: Vec<NamedPartitions>, image: &Image) -> Vec<Partition> {
    let topics = named.into_iter().filter_map(|named| Some((image.topic(&named.topic)?.id, named.partitions)));
    topics.flat_map(|(id, indexes)| indexes.into_iter().map(move |index| (id, index))).collect()
}

/// Returns `None` if the bytes are malformed.
pub(super) fn decode_subscription(bytes: &[u8], image: &Image) -> Option<Subscription> {
    let value: SubscriptionValue = decode(bytes)?;
    Some(Subscription {
        topics: member::sorted(value.topics),
        rack_id: value.rack_id.filter(|rack| !rack.is_empty()),
        owned: resolve(value.owned_partitions, image),
    })
}

/// Why the broker cannot take over a classic member. The messages are Kafka's.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Unsupported {
    #[error("the embedded consumer protocol is malformed")]
    Malformed,
    /// Its assignment has user data, which the broker would drop.
    #[error(
        "an unsupported custom assignor is in use. Please refer to the documentation or switch to a default assignor \
         before re-attempting the upgrade"
    )]
    CustomAssignor,
}

pub(super) fn decode_assignment(bytes: &[u8], image: &Image) -> Result<Vec<Partition>, Unsupported> {
    if bytes.is_empty() {
        return Ok(Vec::new());
    }
    let value: AssignmentValue = decode(bytes).ok_or(Unsupported::Malformed)?;
    if value.user_data.is_some_and(|data| !data.is_empty()) {
        return Err(Unsupported::CustomAssignor);
    }
    Ok(resolve(value.assigned_partitions, image))
}

/// Encodes `assigned` in the version of the member's `subscription`.
pub(super) fn encode_assignment(assigned: &Held, subscription: &[u8], image: &Image) -> Bytes {
    let topics = member::to_assignment(assigned).into_iter().filter_map(|(id, indexes)| {
        let named = NamedPartitions::default().with_topic(image.topic_by_id(id)?.name.clone());
        Some(named.with_partitions(indexes.into_iter().collect()))
    });
    let version = version_of(subscription).unwrap_or(0);
    let mut bytes = version.to_be_bytes().to_vec();
    codec::encode(&AssignmentValue::default().with_assigned_partitions(topics.collect()), &mut bytes, version)
        .expect("topic names fit into a string, and the version is known");
    bytes.into()
}
