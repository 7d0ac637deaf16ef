//! ConsumerGroupDescribe.

use super::ConsumerGroup;
use super::member::to_assignment;
use super::messages::{ConsumerDescription, ConsumerGroupDescription};
use crate::config::group::ConsumerGroupSettings;

impl ConsumerGroup {
    pub(in crate::group) fn describe(&self, settings: &ConsumerGroupSettings) -> ConsumerGroupDescription {
        let members = self.members.iter().map(|(id, member)| ConsumerDescription {
            member_id: id.clone(),
            member_epoch: member.current.epoch.current,
            instance_id: member.spec.instance_id.clone(),
            rack_id: member.spec.rack_id.clone(),
            client_id: member.spec.client_id.clone(),
            client_host: member.spec.client_host.clone(),
            topics: member.spec.topics.clone(),
            regex: member.spec.regex.clone(),
            assignment: to_assignment(&member.current.owned()),
            target: self.targets.get(id).cloned().unwrap_or_default(),
            is_classic: member.spec.classic.is_some(),
        });
        ConsumerGroupDescription {
            state: self.members.state(&self.epochs),
            group_epoch: self.epochs.group,
            assignment_epoch: self.epochs.target,
            assignor: self.assignor(&settings.assignors).name(),
            members: members.collect(),
        }
    }
}
