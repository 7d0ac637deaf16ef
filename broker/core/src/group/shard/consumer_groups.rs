//! The requests of consumer groups, and their conversion from and to classic groups.

use std::any::Any;

use super::Shard;
use super::kinds::tombstones;
use crate::config::group::ConsumerGroupSettings;
use crate::group::classic::ClassicGroup;
use crate::group::consumer::{
    ConsumerGroup, ConsumerGroupDescription, Heartbeat, HeartbeatResponse, JOIN_EPOCH, TopicFilter,
};
use crate::group::modern::{self, Context, Protocol};
use crate::group::records::{GroupType, Record};
use crate::group::{GroupError, GroupId, Step};

impl Shard {
    /// ConsumerGroupHeartbeat, after [`Heartbeat::validate`]. `filter` gives the member's permissions for resolving regular
    /// expressions.
    pub fn consumer_heartbeat(
        &mut self,
        group: &str,
        request: &Heartbeat,
        filter: &dyn Fn() -> TopicFilter,
        step: &mut Step,
    ) -> Result<HeartbeatResponse, GroupError> {
        let joins = request.member_epoch == JOIN_EPOCH;
        if joins
            && let Some(classic) = self.groups.get(group).and_then(|group| group.membership.classic())
            && !classic.is_empty()
            && classic.uses_consumer_protocol()
        {
            let (generation, members) = (classic.generation(), classic.members_with_protocols());
            return self.replace_if_stored(&group.into(), Box::new(ConsumerGroup::default()), step, |state, cx| {
                let state: &mut ConsumerGroup =
                    (state as &mut dyn Any).downcast_mut().ok_or(GroupError::GroupIdNotFound)?;
                state.upgrade(generation, members, cx)?;
                state.heartbeat(request, filter, cx)
            });
        }
        let response =
            self.update(group, joins, step, |state: &mut ConsumerGroup, cx| state.heartbeat(request, filter, cx));
        if request.member_epoch < JOIN_EPOCH {
            self.downgrade_if_possible(group, step);
        }
        response
    }

    /// ConsumerGroupDescribe.
    pub fn describe_consumer_group(
        &self,
        group: &str,
        settings: &ConsumerGroupSettings,
    ) -> Result<ConsumerGroupDescription, GroupError> {
        Ok(self.modern::<ConsumerGroup>(group)?.describe(settings))
    }

    /// Whether `id` is a consumer group with members, which also serves the classic protocol.
    pub(super) fn is_mixable(&self, id: &str) -> bool {
        let membership = self.groups.get(id).map(|group| &group.membership);
        membership.is_some_and(|membership| membership.group_type() == GroupType::Consumer && !membership.is_empty())
    }

    /// Runs a request of the classic protocol on a consumer group. Other groups do not have the member.
    pub(super) fn mixed<T>(
        &mut self,
        id: &str,
        step: &mut Step,
        verb: impl FnOnce(&mut ConsumerGroup, &mut Context) -> Result<T, GroupError>,
    ) -> Result<T, GroupError> {
        if self.is_mixable(id) { self.update(id, false, step, verb) } else { Err(GroupError::UnknownMemberId) }
    }

    /// Converts a consumer group that has only classic members, if the policy allows it and the records fit into one batch.
    /// Otherwise the group continues to serve them as it is.
    pub(super) fn downgrade_if_possible(&mut self, id: &str, step: &mut Step) {
        let Some((id, group)) = self.groups.get_key_value(id) else { return };
        let Some(state) = group.membership.modern().and_then(|modern| modern.downcast::<ConsumerGroup>()) else {
            return;
        };
        let environment = &step.config.environment;
        if !state.has_only_classic_members()
            || !environment.broker.consumer_groups.migration_policy.allows_downgrade()
            || state.member_count() > step.config.max_size
        {
            return;
        }
        let Some(value) = state.downgrade(&environment.image, step.now_ms) else { return };
        let id: GroupId = id.clone();
        let record = Record::Group { group: id.clone(), value: Some(value.clone()) };
        let removed = tombstones(&id, &group.membership);
        if modern::batch_size(step.effects.records.iter().chain(&removed).chain([&record]))
            > step.config.max_record_bytes
        {
            return;
        }
        self.make_classic(&id, ClassicGroup::from_value(id.clone(), value), step);
        step.effects.records.push(record);
        if let Some(classic) = self.classic_mut(&id) {
            classic.resume(step);
        }
        self.charge(&id);
    }
}
