//! Serves JoinGroup, SyncGroup, Heartbeat and LeaveGroup for the classic members of a consumer group.
//!
//! Such a member is never the leader, and its generation is its member epoch. It reconciles when it joins, and its
//! heartbeat tells it to rejoin whenever it could advance.

use std::sync::Arc;

use bytes::Bytes;

use super::member::{Classic, Member, Spec, State, partitions};
use super::{ConsumerGroup, embedded};
use crate::config::group::MigrationPolicy;
use crate::group::classic::{Join, Leaving, Sync};
use crate::group::modern::Context;
use crate::group::{
    CONSUMER_PROTOCOL_TYPE, GroupError, JoinRefused, Joined, MemberId, NO_MEMBER_ID, Synced, TimerKind,
};

impl ConsumerGroup {
    pub(in crate::group) fn classic_join(&mut self, join: Join, cx: &mut Context) -> Result<Joined, JoinRefused> {
        let id = if join.member_id.is_empty() { join.new_member_id() } else { join.member_id.clone() };
        let may_mix = cx.broker().consumer_groups.migration_policy != MigrationPolicy::Disabled;
        let is_consumer = *join.protocol_type == *CONSUMER_PROTOCOL_TYPE;
        if !may_mix || !is_consumer || self.common_protocol(&join.protocols).is_none() {
            return Err(GroupError::InconsistentGroupProtocol.into());
        }
        if join.member_id.is_empty() && join.instance_id.is_none() && join.requires_known_id {
            return Err(JoinRefused { error: GroupError::MemberIdRequired, member_id: id });
        }
        self.admit_classic(id, join, cx).map_err(JoinRefused::from)
    }

    /// The first of `protocols` that all classic members support.
    pub(super) fn common_protocol<'a>(&self, protocols: &'a [(Arc<str>, Bytes)]) -> Option<&'a (Arc<str>, Bytes)> {
        protocols
            .iter()
            .find(|(name, _)| self.classic_protocols.get(name).map_or(0, |count| *count) >= self.classic_members)
    }

    fn admit_classic(&mut self, id: MemberId, join: Join, cx: &mut Context) -> Result<Joined, GroupError> {
        let (protocol, metadata) =
            self.common_protocol(&join.protocols).cloned().ok_or(GroupError::InconsistentGroupProtocol)?;
        cx.check_size(metadata.len())?;
        let subscription =
            embedded::decode_subscription(&metadata, cx.image()).ok_or(GroupError::InconsistentGroupProtocol)?;
        match join.instance_id.as_deref() {
            Some(instance_id) if !join.member_id.is_empty() => {
                self.find(&id, Some(instance_id))?;
            }
            Some(instance_id) if let Some((old, _)) = self.members.by_instance(instance_id) => {
                self.replace_static(&old.clone(), &id, cx)?;
                cx.extend_session(&id);
            }
            _ if self.members.get(&id).is_none() => cx.check_capacity(self.members.len())?,
            _ => {}
        }
        let spec = Spec {
            instance_id: join.instance_id,
            rack_id: subscription.rack_id,
            client_id: join.client_id,
            client_host: join.client_host,
            topics: subscription.topics,
            rebalance_timeout_ms: join.rebalance_timeout_ms,
            classic: Some(Classic { session_timeout_ms: join.session_timeout_ms, protocols: join.protocols }),
            ..Spec::default()
        };
        let resubscribed = self.put_spec(&id, spec, cx)?;
        self.members.update(&id, |member| {
            (member.must_rejoin, member.must_sync) = (false, true);
            member.extend_session(&id, cx);
            cx.cancel_timer(TimerKind::Rebalance(id.clone()));
            cx.set_timer(TimerKind::MemberSync(id.clone()), member.rebalance_timeout_ms());
        });
        self.update_target(cx)?;
        self.reconcile(&id, Some(&subscription.owned), resubscribed, cx)?;
        Ok(Joined {
            generation: self.members.find(&id)?.1.current.epoch.current,
            member_id: id,
            protocol_type: Some(join.protocol_type),
            protocol: Some(protocol),
            leader: NO_MEMBER_ID.into(),
            skip_assignment: false,
            members: Vec::new(),
        })
    }

    /// The classic member that a request names in its current generation.
    fn find_classic(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
        generation: i32,
    ) -> Result<(&MemberId, &Member, &Classic), GroupError> {
        let (id, member) = self.find(member_id, instance_id)?;
        let classic = member.spec.classic.as_ref().ok_or(GroupError::UnknownMemberId)?;
        if generation == member.current.epoch.current {
            Ok((id, member, classic))
        } else {
            Err(GroupError::IllegalGeneration)
        }
    }

    pub(in crate::group) fn classic_sync(&mut self, sync: &Sync, cx: &mut Context) -> Result<Synced, GroupError> {
        let (id, member, classic) = self.find_classic(&sync.member_id, sync.instance_id.as_deref(), sync.generation)?;
        let protocol = match &sync.protocol {
            Some(wanted) => classic.protocols.iter().find(|(name, _)| name == wanted),
            None => self.common_protocol(&classic.protocols),
        };
        let is_consumer = sync.protocol_type.as_deref().is_none_or(|it| it == CONSUMER_PROTOCOL_TYPE);
        let (protocol, subscription) = protocol.filter(|_| is_consumer).ok_or(GroupError::InconsistentGroupProtocol)?;
        // A member that has to revoke learns what from this response.
        if member.current.epoch.current < self.epochs.target && member.current.state != State::Unrevoked {
            return Err(GroupError::RebalanceInProgress);
        }
        let synced = Synced {
            protocol_type: Some(CONSUMER_PROTOCOL_TYPE.into()),
            protocol: Some(protocol.clone()),
            assignment: embedded::encode_assignment(&member.current.assigned, subscription, cx.image()),
        };
        member.extend_session(id, cx);
        cx.cancel_timer(TimerKind::MemberSync(id.clone()));
        self.members.update(&sync.member_id, |member| member.must_sync = false);
        Ok(synced)
    }

    pub(in crate::group) fn classic_heartbeat(
        &mut self,
        member_id: &str,
        instance_id: Option<&str>,
        generation: i32,
        cx: &mut Context,
    ) -> Result<(), GroupError> {
        let (id, member, _) = self.find_classic(member_id, instance_id, generation)?;
        member.extend_session(id, cx);
        // The group may have only classic members. If the target cannot be stored now, the next heartbeat retries.
        let _ = self.update_target(cx);
        let (id, member) = self.members.find(member_id)?;
        let may_advance = match member.current.state {
            _ if member.current.epoch.current < self.epochs.target => true,
            State::Stable => false,
            State::Unrevoked => true,
            State::Unreleased => {
                let mut target = self.targets.get(id).into_iter().flat_map(|target| partitions(target));
                target.all(|partition| self.is_free_for(member, &partition))
            }
        };
        if !may_advance {
            return Ok(());
        }
        if !member.must_rejoin {
            cx.set_timer(TimerKind::Rebalance(id.clone()), member.rebalance_timeout_ms());
            self.members.update(member_id, |member| member.must_rejoin = true);
        }
        Err(GroupError::RebalanceInProgress)
    }

    /// Removes a member of either protocol, because administrators remove members with LeaveGroup too.
    pub(in crate::group) fn classic_leave(&mut self, leaving: &Leaving, cx: &mut Context) -> Result<(), GroupError> {
        let (id, _) = match leaving.instance_id.as_deref() {
            Some(instance_id) if leaving.member_id.is_empty() => {
                self.members.by_instance(instance_id).ok_or(GroupError::UnknownMemberId)?
            }
            instance_id => self.find(&leaving.member_id, instance_id)?,
        };
        self.remove(&id.clone(), cx);
        Ok(())
    }
}
