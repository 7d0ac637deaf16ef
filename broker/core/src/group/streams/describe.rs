//! StreamsGroupDescribe: the topology and the members of a group.

use super::group::{Member, StreamsGroup};
use super::records::Profile;
use super::task_offsets::Progress;
use super::tasks::Tasks;
use super::topology::Topology;
use crate::group::classic::StateName;
use crate::group::modern::Protocol;
use crate::group::shard::Shard;
use crate::group::{GroupError, MemberId};

/// A Streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    /// Its state.
    pub state: StateName,
    /// The group epoch.
    pub group_epoch: i32,
    /// The epoch of the target assignment.
    pub assignment_epoch: i32,
    /// Its topology, with the partition counts of the internal topics if they are known.
    pub topology: Option<Topology>,
    /// Its members.
    pub members: Vec<MemberDescription>,
}

/// A member of a Streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberDescription {
    /// Its id.
    pub id: MemberId,
    /// Its epoch.
    pub epoch: i32,
    /// What it has reported about itself.
    pub profile: Profile,
    /// The tasks that it has.
    pub assigned: Tasks,
    /// The tasks that it should have.
    pub target: Tasks,
}

impl Shard {
    /// The task offsets of each member, in the order of [`Description::members`].
    pub fn streams_progress(&self, group: &str) -> Result<Vec<Progress>, GroupError> {
        let group: &StreamsGroup = self.modern(group)?;
        Ok(group.members.iter().map(|(_, member)| member.progress.clone()).collect())
    }

    /// StreamsGroupDescribe of one group.
    pub fn describe_streams_group(&self, group: &str) -> Result<Description, GroupError> {
        let group: &StreamsGroup = self.modern(group)?;
        let mut topology = group.topology.clone();
        for subtopology in topology.iter_mut().flat_map(|topology| &mut topology.subtopologies) {
            for topic in subtopology.repartition_source_topics.iter_mut().chain(&mut subtopology.changelog_topics) {
                topic.partitions = group.layout.counts.get(&topic.name).copied().unwrap_or(topic.partitions);
            }
        }
        let member = |(id, member): (&MemberId, &Member)| MemberDescription {
            id: id.clone(),
            epoch: member.current.epoch.current,
            profile: member.profile.clone(),
            assigned: member.current.assigned.clone(),
            target: group.targets.get(id).map(|tasks| Tasks::clone(tasks)).unwrap_or_default(),
        };
        Ok(Description {
            state: group.state(),
            group_epoch: group.epochs.group,
            assignment_epoch: group.epochs.target,
            topology,
            members: group.members.iter().map(member).collect(),
        })
    }
}
