//! The values of a consumer group's records, in Kafka's formats.

use std::sync::Arc;

use bytes::Bytes;
use uuid::Uuid;

use super::member::{self, Classic, Current, Held, Member, Spec, State};
use crate::group::MemberId;
use crate::group::assignors::Assignment;
use crate::group::modern::{Change, Epochs, MemberEpoch, Part, decode, encode_target};
use crate::group::records::RecordError;

jackdaw_protocol::structs! {
    versions 0..=0, flexible 0;
    struct MetadataValue {
        epoch: i32,
        metadata_hash: i64 [tag 0],
    }
    struct MemberValue {
        instance_id: Option<Arc<str>>,
        rack_id: Option<Arc<str>>,
        client_id: Arc<str>,
        client_host: Arc<str>,
        subscribed_topic_names: Vec<Arc<str>>,
        subscribed_topic_regex: Option<Arc<str>>,
        rebalance_timeout_ms: i32,
        server_assignor: Option<Arc<str>>,
        classic_member_metadata: Option<ClassicValue> [tag 0] = None,
    }
    struct ClassicValue {
        session_timeout_ms: i32,
        supported_protocols: Vec<ProtocolValue>,
    }
    struct ProtocolValue {
        name: Arc<str>,
        metadata: Bytes,
    }
    struct CurrentValue {
        member_epoch: i32,
        previous_member_epoch: i32,
        state: i8,
        assigned_partitions: Vec<HeldValue>,
        partitions_pending_revocation: Vec<HeldValue>,
    }
    struct HeldValue {
        topic_id: Uuid,
        partitions: Vec<i32>,
        assignment_epochs: Option<Vec<i32>> [tag 0] = None,
    }
    struct RegexValue {
        topics: Vec<Arc<str>>,
        version: i64,
        timestamp: i64,
    }
}

pub(super) fn metadata(epochs: &Epochs) -> Change {
    Change::put(
        Part::Metadata,
        &MetadataValue::default().with_epoch(epochs.group).with_metadata_hash(epochs.metadata_hash),
    )
}

/// The group epoch and the hash of the subscribed topics.
pub(super) fn decode_metadata(value: &[u8]) -> Result<(i32, i64), RecordError> {
    decode(value).map(|value: MetadataValue| (value.epoch, value.metadata_hash))
}

pub(super) fn member(id: &MemberId, spec: &Spec) -> Change {
    let protocol = |(name, metadata): &(Arc<str>, Bytes)| {
        ProtocolValue::default().with_name(name.clone()).with_metadata(metadata.clone())
    };
    let classic = spec.classic.as_ref().map(|classic| {
        ClassicValue::default()
            .with_session_timeout_ms(classic.session_timeout_ms)
            .with_supported_protocols(classic.protocols.iter().map(protocol).collect())
    });
    let value = MemberValue::default()
        .with_instance_id(spec.instance_id.clone())
        .with_rack_id(spec.rack_id.clone())
        .with_client_id(spec.client_id.clone())
        .with_client_host(spec.client_host.clone())
        .with_subscribed_topic_names(spec.topics.to_vec())
        .with_subscribed_topic_regex(Some(spec.regex.clone()))
        .with_rebalance_timeout_ms(spec.rebalance_timeout_ms)
        .with_server_assignor(spec.assignor.clone())
        .with_classic_member_metadata(classic);
    Change::put(Part::Member(id.clone()), &value)
}

pub(super) fn decode_member(value: &[u8]) -> Result<Spec, RecordError> {
    let value: MemberValue = decode(value)?;
    let classic = value.classic_member_metadata.map(|classic| Classic {
        session_timeout_ms: classic.session_timeout_ms,
        protocols: classic.supported_protocols.into_iter().map(|protocol| (protocol.name, protocol.metadata)).collect(),
    });
    Ok(Spec {
        instance_id: value.instance_id,
        rack_id: value.rack_id,
        client_id: value.client_id,
        client_host: value.client_host,
        topics: member::sorted(value.subscribed_topic_names),
        regex: value.subscribed_topic_regex.unwrap_or_default(),
        rebalance_timeout_ms: value.rebalance_timeout_ms,
        assignor: value.server_assignor,
        classic,
    })
}

pub(super) fn current(id: &MemberId, current: &Current) -> Change {
    let value = CurrentValue::default()
        .with_member_epoch(current.epoch.current)
        .with_previous_member_epoch(current.epoch.previous)
        .with_state(current.state as i8)
        .with_assigned_partitions(encode_held(&current.assigned))
        .with_partitions_pending_revocation(encode_held(&current.revoking));
    Change::put(Part::Current(id.clone()), &value)
}

fn encode_held(held: &Held) -> Vec<HeldValue> {
    let held: Vec<_> = held.iter().map(|((topic, index), epoch)| (*topic, *index, *epoch)).collect();
    let topics = held.chunk_by(|a, b| a.0 == b.0).map(|topic| {
        HeldValue::default()
            .with_topic_id(topic[0].0)
            .with_partitions(topic.iter().map(|(_, index, _)| *index).collect())
            .with_assignment_epochs(Some(topic.iter().map(|(.., epoch)| *epoch).collect()))
    });
    topics.collect()
}

pub(super) fn decode_current(value: &[u8]) -> Result<Current, RecordError> {
    let value: CurrentValue = decode(value)?;
    // Kafka stores assignment epochs since 4.3.
    let fallback = value.member_epoch.max(0);
    let held = |topics: Vec<HeldValue>| -> Held {
        let partitions = topics.into_iter().flat_map(|topic| {
            let epochs = topic.assignment_epochs.into_iter().flatten().chain(std::iter::repeat(fallback));
            let id = topic.topic_id;
            topic.partitions.into_iter().map(move |index| (id, index)).zip(epochs)
        });
        partitions.collect()
    };
    Ok(Current {
        epoch: MemberEpoch { current: value.member_epoch, previous: value.previous_member_epoch },
        state: match value.state {
            0 => State::Stable,
            2 => State::Unreleased,
            // In this state a member keeps what it may own until it reports otherwise, so it is safe for unknown ones.
            _ => State::Unrevoked,
        },
        assigned: held(value.assigned_partitions),
        revoking: held(value.partitions_pending_revocation),
    })
}

/// The topics that match `regex` in the metadata image of `version`.
pub(super) fn regex(regex: &Arc<str>, topics: &[Arc<str>], version: u64, now_ms: i64) -> Change {
    let value = RegexValue::default().with_topics(topics.to_vec()).with_version(version as i64).with_timestamp(now_ms);
    Change::put(Part::Regex(regex.clone()), &value)
}

pub(super) fn decode_regex(value: &[u8]) -> Result<Arc<[Arc<str>]>, RecordError> {
    decode(value).map(|value: RegexValue| member::sorted(value.topics))
}

/// All records of a member.
pub(super) fn whole_member(id: &MemberId, whole: &Member, target: Option<&Assignment>) -> Vec<Change> {
    let target = target.map(|target| encode_target(id, target));
    [member(id, &whole.spec)].into_iter().chain(target).chain([current(id, &whole.current)]).collect()
}

pub(super) fn tombstones(id: &MemberId) -> [Change; 3] {
    [Part::Current, Part::Target, Part::Member].map(|part| Change::delete(part(id.clone())))
}
