//! ConsumerGroupHeartbeat: joining, leaving and staying in the group.

use std::sync::Arc;

use super::ConsumerGroup;
use super::member::{Current, Spec, State, to_assignment};
use super::messages::{Heartbeat, HeartbeatResponse, JOIN_EPOCH, STATIC_LEAVE_EPOCH, TopicFilter};
use crate::group::modern::{Context, MemberEpoch};
use crate::group::{GroupError, MemberId};

impl ConsumerGroup {
    /// Handles a validated heartbeat. If nothing has changed, it writes nothing, and its cost does not depend on the number
    /// of partitions or topics. `filter` is called if the heartbeat makes the group resolve its regular expressions.
    pub(in crate::group) fn heartbeat(
        &mut self,
        request: &Heartbeat,
        filter: &dyn Fn() -> TopicFilter,
        cx: &mut Context,
    ) -> Result<HeartbeatResponse, GroupError> {
        let (id, resubscribed) = match request.member_epoch {
            ..JOIN_EPOCH => return self.leave(request, cx),
            JOIN_EPOCH => self.join(request, cx)?,
            _ => self.stay(request, cx)?,
        };
        self.resolve_regexes(&id, filter, cx)?;
        self.update_target(cx)?;
        let is_reassigned = self.reconcile(&id, request.owned.as_deref(), resubscribed, cx)?;
        let member = self.members.find(&id)?.1;
        let current = &member.current;
        let is_waiting =
            self.epochs.is_assigning() || current.state != State::Stable || !self.regexes.is_known(&member.spec.regex);
        let sends_assignment = is_reassigned || request.is_full() || request.member_epoch != current.epoch.current;
        let heartbeat_interval_ms = if request.interval_is_timeout {
            cx.settings().heartbeat_interval_ms
        } else {
            cx.heartbeat_interval_ms(&self.epochs, is_waiting)
        };
        Ok(HeartbeatResponse {
            member_epoch: current.epoch.current,
            heartbeat_interval_ms,
            assignment: sends_assignment.then(|| to_assignment(&current.assigned)),
        })
    }

    /// Returns the member's id, and whether its subscription changed.
    fn join(&mut self, request: &Heartbeat, cx: &mut Context) -> Result<(MemberId, bool), GroupError> {
        let id = self.members.entry(request.member_id).map_or_else(|| request.member_id.into(), |(id, _)| id.clone());
        match request.instance_id.and_then(|instance_id| self.members.by_instance(instance_id)) {
            Some((old, member))
                if member.current.epoch.current == STATIC_LEAVE_EPOCH || member.spec.classic.is_some() =>
            {
                self.replace_static(&old.clone(), &id, cx)?;
                cx.extend_session(&id);
            }
            Some((old, _)) if *old != id => return Err(GroupError::UnreleasedInstanceId),
            None if self.members.get(&id).is_none() => cx.check_capacity(self.members.len())?,
            Some(_) | None => {}
        }
        let resubscribed = self.put_spec(&id, updated(Spec::default(), request), cx)?;
        cx.extend_session(&id);
        Ok((id, resubscribed))
    }

    /// Like [`join`](Self::join), for a member that has an epoch.
    fn stay(&mut self, request: &Heartbeat, cx: &mut Context) -> Result<(MemberId, bool), GroupError> {
        let (id, member) = self.find(request.member_id, request.instance_id)?;
        let is_assigned = |partition| member.current.assigned.contains_key(partition);
        let owns_only_assigned = || request.owned.as_ref().is_some_and(|owned| owned.iter().all(is_assigned));
        member.current.epoch.check(cx.group_type, request.member_epoch, owns_only_assigned)?;
        // The member is alive even if a later write of this step fails.
        cx.extend_session(id);
        let id = id.clone();
        if !changes(&member.spec, request) {
            return Ok((id, false));
        }
        let resubscribed = self.put_spec(&id, updated(member.spec.clone(), request), cx)?;
        Ok((id, resubscribed))
    }

    fn leave(&mut self, request: &Heartbeat, cx: &mut Context) -> Result<HeartbeatResponse, GroupError> {
        let (id, member) = self.find(request.member_id, request.instance_id)?;
        let id = id.clone();
        if request.member_epoch == STATIC_LEAVE_EPOCH {
            // Its successor starts in epoch 0, and must be able to commit these partitions.
            let assigned = member.current.assigned.keys().map(|partition| (*partition, 0)).collect();
            let epoch = MemberEpoch { current: STATIC_LEAVE_EPOCH, previous: member.current.epoch.previous };
            self.put_current(&id, Current { epoch, assigned, ..Current::default() }, cx)?;
        } else {
            self.remove(&id, cx);
        }
        Ok(HeartbeatResponse { member_epoch: request.member_epoch, heartbeat_interval_ms: 0, assignment: None })
    }
}

/// Whether [`updated`] would differ from `spec`. It does not allocate.
fn changes(spec: &Spec, request: &Heartbeat) -> bool {
    let differs = |new: Option<&str>, old: Option<&str>| new.is_some() && new != old;
    differs(request.rack_id, spec.rack_id.as_deref())
        || differs(request.assignor, spec.assignor.as_deref())
        || differs(request.regex, Some(&spec.regex))
        || request.topics.as_ref().is_some_and(|topics| *topics != spec.topics)
        || request.rebalance_timeout_ms.is_some_and(|timeout_ms| timeout_ms != spec.rebalance_timeout_ms)
        || *request.client_id != *spec.client_id
        || *request.client_host != *spec.client_host
        || spec.classic.is_some()
}

fn updated(spec: Spec, request: &Heartbeat) -> Spec {
    Spec {
        instance_id: request.instance_id.map(Arc::from).or(spec.instance_id),
        rack_id: request.rack_id.map(Arc::from).or(spec.rack_id),
        client_id: request.client_id.into(),
        client_host: request.client_host.into(),
        topics: request.topics.clone().unwrap_or(spec.topics),
        regex: request.regex.map_or(spec.regex, Arc::from),
        rebalance_timeout_ms: request.rebalance_timeout_ms.unwrap_or(spec.rebalance_timeout_ms),
        assignor: request.assignor.map(Arc::from).or(spec.assignor),
        classic: None,
    }
}
