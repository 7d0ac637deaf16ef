//! Converts a group with members from the classic protocol, and back to it.

use std::collections::HashSet;
use std::sync::Arc;

use super::embedded::Unsupported;
use super::member::{Classic, Current, Member, Partition, Spec, to_assignment};
use super::{ConsumerGroup, embedded, values};
use crate::group::classic::StateName;
use crate::group::modern::{Context, Epochs, MemberEpoch};
use crate::group::records::{GroupValue, MemberValue};
use crate::group::{CONSUMER_PROTOCOL_TYPE, GroupError, classic};
use crate::metadata::image::Image;

impl ConsumerGroup {
    /// Makes this new group take over the members of a classic one. The generation becomes the epoch.
    pub(in crate::group) fn upgrade(
        &mut self,
        generation: i32,
        members: Vec<(MemberValue, classic::Protocols)>,
        cx: &mut Context,
    ) -> Result<(), GroupError> {
        let group = cx.group();
        let reject = |reason: &str| {
            let group = &group[..group.floor_char_boundary(256)];
            GroupError::WrongGroupType(format!(
                "Cannot upgrade classic group {group} to consumer group because {reason}."
            ))
        };
        if !cx.broker().consumer_groups.migration_policy.allows_upgrade() {
            return Err(reject(
                "online upgrade is disabled. Change group.consumer.migration.policy, or stop all members",
            ));
        }
        if members.len() > cx.settings().max_size {
            return Err(reject(
                "the group size exceeds the consumer group maximum size. Raise group.consumer.max.size",
            ));
        }
        let too_large = || reject("its state does not fit into one batch of __consumer_offsets");
        let size = members.iter().map(|(member, _)| member.subscription.len() + member.assignment.len()).sum();
        cx.check_size(size).map_err(|_| too_large())?;
        let mut upgraded = Vec::new();
        for (stored, protocols) in members {
            let id = stored.member_id.clone();
            let (member, owned) = upgrade_member(stored, protocols, generation, cx.image())
                .map_err(|reason| reject(&reason.to_string()))?;
            upgraded.push((id, member, owned));
        }
        let mut held: HashSet<Partition> =
            upgraded.iter().flat_map(|(_, member, _)| member.current.assigned.keys().copied()).collect();
        let mut changes = Vec::new();
        for (id, mut member, owned) in upgraded {
            // During a rebalance, a cooperative member still consumes partitions that are in no assignment.
            let unassigned = owned.into_iter().filter(|partition| held.insert(*partition));
            member.current.assigned.extend(unassigned.map(|partition| (partition, generation)));
            let target = to_assignment(&member.current.assigned);
            changes.extend(values::whole_member(&id, &member, Some(&target)));
            member.extend_session(&id, cx);
            self.targets.insert(id.clone(), Arc::new(target));
            self.insert(id, member);
        }
        self.topics.refresh(cx.image());
        let epoch = generation.max(1);
        // The classic assignments may be incomplete. Without a hash, the joining member starts an epoch even if it only
        // replaces a static member.
        self.epochs = Epochs { group: epoch, metadata_hash: 0, target: epoch, target_ms: 0 };
        changes.splice(0..0, [values::metadata(&self.epochs), self.epochs.target_change()]);
        cx.write_atomically(changes).map_err(|error| match error {
            GroupError::RecordTooLarge { .. } => too_large(),
            other => other,
        })
    }

    /// Whether the group has members, and all use the classic protocol.
    pub(in crate::group) fn has_only_classic_members(&self) -> bool {
        self.classic_members > 0 && self.classic_members == self.members.len()
    }

    /// The classic group that continues this one. It has no leader if it must rebalance, so that a reload rebalances too.
    /// `None` if its members share no protocol.
    pub(in crate::group) fn downgrade(&self, image: &Image, now_ms: i64) -> Option<GroupValue> {
        let (leader, first) = self.members.iter().next()?;
        let (protocol, _) = self.common_protocol(&first.spec.classic.as_ref()?.protocols)?;
        let members = self.members.iter().map(|(id, Member { spec, current, .. })| {
            let classic = spec.classic.as_ref()?;
            let (_, subscription) = classic.protocols.iter().find(|(name, _)| name == protocol)?;
            Some(MemberValue {
                member_id: id.clone(),
                instance_id: spec.instance_id.clone(),
                client_id: spec.client_id.clone(),
                client_host: spec.client_host.clone(),
                rebalance_timeout_ms: spec.rebalance_timeout_ms,
                session_timeout_ms: classic.session_timeout_ms,
                subscription: subscription.clone(),
                assignment: embedded::encode_assignment(&current.assigned, subscription, image),
            })
        });
        // The generation is the target's epoch, so that settled members can still commit before they rejoin.
        Some(GroupValue {
            protocol_type: CONSUMER_PROTOCOL_TYPE.into(),
            generation: self.epochs.target,
            protocol: Some(protocol.clone()),
            leader: (self.members.state(&self.epochs) == StateName::Stable).then(|| leader.clone()),
            state_since_ms: Some(now_ms),
            members: members.collect::<Option<_>>()?,
        })
    }
}

/// The member, and the partitions that it reported as owned when it joined.
fn upgrade_member(
    stored: MemberValue,
    protocols: classic::Protocols,
    generation: i32,
    image: &Image,
) -> Result<(Member, Vec<Partition>), Unsupported> {
    let subscription = embedded::decode_subscription(&stored.subscription, image).ok_or(Unsupported::Malformed)?;
    let assigned = embedded::decode_assignment(&stored.assignment, image)?;
    let spec = Spec {
        instance_id: stored.instance_id,
        rack_id: subscription.rack_id,
        client_id: stored.client_id,
        client_host: stored.client_host,
        topics: subscription.topics,
        rebalance_timeout_ms: stored.rebalance_timeout_ms,
        classic: Some(Classic { session_timeout_ms: stored.session_timeout_ms, protocols }),
        ..Spec::default()
    };
    let current = Current {
        epoch: MemberEpoch { current: generation, previous: generation },
        assigned: assigned.into_iter().map(|partition| (partition, generation)).collect(),
        ..Current::default()
    };
    Ok((Member { spec, current, ..Member::default() }, subscription.owned))
}
