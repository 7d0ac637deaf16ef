//! The values of a share group's records in `__consumer_offsets`, in Kafka's format: types 10, 11, 14 and 15.

use std::sync::Arc;

use uuid::Uuid;

use super::partitions::StatePartitions;
use super::{MemberMetadata, ShareGroup};
use crate::group::MemberId;
use crate::group::assignors::Assignment;
use crate::group::modern::{self, Change, MemberEpoch, Part, TopicPartitions};
use crate::group::records::RecordError;
use crate::metadata::image::Image;

jackdaw_protocol::structs! {
    versions 0..=0, flexible 0;
    struct GroupValue {
        epoch: i32,
        metadata_hash: i64,
    }
    struct MemberValue {
        rack_id: Option<Arc<str>>,
        client_id: Arc<str>,
        client_host: Arc<str>,
        subscribed_topic_names: Vec<Arc<str>>,
    }
    struct CurrentValue {
        member_epoch: i32,
        previous_member_epoch: i32,
        /// Always 0, which is stable.
        state: i8,
        assigned_partitions: Vec<TopicPartitions>,
    }
    struct StatePartitionsValue {
        initializing_topics: Vec<NamedPartitions>,
        initialized_topics: Vec<NamedPartitions>,
        deleting_topics: Vec<NamedTopic>,
    }
    struct NamedPartitions {
        topic_id: Uuid,
        topic_name: Arc<str>,
        partitions: Vec<i32>,
    }
    struct NamedTopic {
        topic_id: Uuid,
        topic_name: Arc<str>,
    }
}

pub(super) fn group_epoch(epoch: i32, metadata_hash: i64) -> Change {
    Change::put(Part::Metadata, &GroupValue::default().with_epoch(epoch).with_metadata_hash(metadata_hash))
}

pub(super) fn member(id: &MemberId, metadata: &MemberMetadata) -> Change {
    let value = MemberValue::default()
        .with_rack_id(metadata.rack_id.clone())
        .with_client_id(metadata.client_id.clone())
        .with_client_host(metadata.client_host.clone())
        .with_subscribed_topic_names(metadata.topics.to_vec());
    Change::put(Part::Member(id.clone()), &value)
}

pub(super) fn current(id: &MemberId, epoch: MemberEpoch, assigned: &Assignment) -> Change {
    let value = CurrentValue::default()
        .with_member_epoch(epoch.current)
        .with_previous_member_epoch(epoch.previous)
        .with_assigned_partitions(TopicPartitions::to_list(assigned));
    Change::put(Part::Current(id.clone()), &value)
}

pub(super) fn state_partitions(partitions: &StatePartitions, image: &Image) -> Change {
    let name = |id: &Uuid| image.topic_by_id(*id).map(|topic| topic.name.clone()).unwrap_or_default();
    let named = |set: &Assignment| {
        let topics = set.iter().map(|(id, partitions)| {
            let topic = NamedPartitions::default().with_topic_id(*id).with_topic_name(name(id));
            topic.with_partitions(partitions.iter().copied().collect())
        });
        topics.collect()
    };
    let deleting =
        partitions.deleting.iter().map(|id| NamedTopic::default().with_topic_id(*id).with_topic_name(name(id)));
    let value = StatePartitionsValue::default()
        .with_initializing_topics(named(&partitions.initializing))
        .with_initialized_topics(named(&partitions.initialized))
        .with_deleting_topics(deleting.collect());
    Change::put(Part::StatePartitions, &value)
}

/// Applies one record. `value` is `None` for a tombstone.
pub(super) fn replay(group: &mut ShareGroup, part: &Part, value: Option<&[u8]>) -> Result<(), RecordError> {
    match (part, value) {
        (Part::Metadata, Some(value)) => {
            let value: GroupValue = modern::decode(value)?;
            (group.epochs.group, group.epochs.metadata_hash) = (value.epoch, value.metadata_hash);
        }
        (Part::TargetEpoch, value) => group.epochs.replay_target(value)?,
        (Part::Member(id), Some(value)) => {
            let MemberValue { rack_id, client_id, client_host, subscribed_topic_names: mut topics, .. } =
                modern::decode(value)?;
            topics.sort_unstable();
            topics.dedup();
            let metadata = MemberMetadata { rack_id, client_id, client_host, topics: topics.into() };
            group.members.upsert(id, |member| member.metadata = metadata);
        }
        (Part::Member(id), None) => drop(group.members.remove(id)),
        (Part::Current(id), Some(value)) => {
            let value: CurrentValue = modern::decode(value)?;
            let epoch = MemberEpoch { current: value.member_epoch, previous: value.previous_member_epoch };
            let assigned = TopicPartitions::from_list(value.assigned_partitions);
            group.members.upsert(id, |member| (member.epoch, member.assigned) = (epoch, assigned));
        }
        (Part::Current(id), None) => {
            group.members.update(id, |member| (member.epoch, member.assigned) = Default::default());
        }
        (Part::Target(id), Some(value)) => drop(group.targets.insert(id.clone(), modern::decode_target(value)?)),
        (Part::Target(id), None) => drop(group.targets.remove(id)),
        (Part::StatePartitions, Some(value)) => {
            let value: StatePartitionsValue = modern::decode(value)?;
            let set = |topics: Vec<NamedPartitions>| {
                let topics = topics.into_iter().filter(|topic| !topic.partitions.is_empty());
                topics.map(|topic| (topic.topic_id, topic.partitions.into_iter().collect())).collect()
            };
            group.partitions = StatePartitions {
                initializing: set(value.initializing_topics),
                initialized: set(value.initialized_topics),
                deleting: value.deleting_topics.iter().map(|topic| topic.topic_id).collect(),
            };
        }
        (Part::StatePartitions, None) => group.partitions = StatePartitions::default(),
        _ => {}
    }
    Ok(())
}
