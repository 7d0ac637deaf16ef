//! Why a group request was refused.

use super::limits;
use super::records::GroupType;
use crate::budget::OverBudget;

/// Why a group request was refused; `errors.rs` maps it to Kafka's error codes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GroupError {
    /// The partition of `__consumer_offsets` that holds the group is still being read.
    #[error("the group's state is still being loaded from __consumer_offsets")]
    LoadInProgress,
    /// The offsets topic cannot be created or used now, or the coordinator is at a limit.
    #[error("the group coordinator is not available: {0}")]
    NotAvailable(String),
    /// No more groups of the principal fit into the partition of `__consumer_offsets` that this one belongs to.
    #[error(
        "the group's partition of __consumer_offsets can hold {} groups, and the principal's share of them is used up: \
         delete groups that are not needed",
        limits::MAX_GROUPS_PER_SHARD
    )]
    TooManyGroups,
    /// The request would grow the coordinator's state above `group.state.max.bytes`, or above a share of it.
    #[error(transparent)]
    OverBudget(#[from] OverBudget),
    /// The group's partition went offline after it was loaded; the client should look the coordinator up again.
    #[error("this broker no longer coordinates the group")]
    NotCoordinator,
    /// The group id is empty where one is needed.
    #[error("the group id must not be empty")]
    InvalidGroupId,
    /// The session timeout lies outside the broker's bounds.
    #[error(
        "session timeout {got} ms is outside group.min.session.timeout.ms={min} and group.max.session.timeout.ms={max}"
    )]
    InvalidSessionTimeout {
        /// What the member asked for, in milliseconds.
        got: i32,
        /// `group.min.session.timeout.ms`
        min: i32,
        /// `group.max.session.timeout.ms`
        max: i32,
    },
    /// The member is not in the group.
    #[error("the group has no such member")]
    UnknownMemberId,
    /// The member's generation is not the group's.
    #[error("the member's generation is not the group's current one")]
    IllegalGeneration,
    /// The group is rebalancing; the member should rejoin.
    #[error("the group is rebalancing")]
    RebalanceInProgress,
    /// The member's protocol type, or all its protocols, are not those of the group.
    #[error("the member's protocol type or protocols do not match the group's")]
    InconsistentGroupProtocol,
    /// KIP-394: the member should join again with the id it was just given.
    #[error("rejoin with the member id in this response")]
    MemberIdRequired,
    /// KIP-345: another member took over this instance id.
    #[error("another member with the same group.instance.id replaced this one")]
    FencedInstanceId,
    /// `group.max.size` or a limit on a group's memory is reached.
    #[error("the group is full")]
    GroupMaxSizeReached,
    /// There is no group of that name.
    #[error("the group does not exist")]
    GroupIdNotFound,
    /// The operation needs a group without members.
    #[error("the group still has members")]
    NonEmptyGroup,
    /// The metadata string of a committed offset is too long.
    #[error("the metadata of the offset is longer than offset.metadata.max.bytes")]
    OffsetMetadataTooLarge,
    /// A live group still reads the topic whose offsets should be deleted.
    #[error("the group still subscribes to the topic")]
    GroupSubscribedToTopic,
    /// The group's state does not fit into one record of `__consumer_offsets`.
    #[error("the group's state ({size} bytes) does not fit into a record of __consumer_offsets ({limit} bytes)")]
    RecordTooLarge {
        /// Bytes of key and value.
        size: usize,
        /// `GroupConfig::max_record_bytes`
        limit: usize,
    },
    /// The request contradicts itself.
    #[error("{0}")]
    InvalidRequest(String),
    /// The member's epoch in a heartbeat is not the coordinator's.
    #[error("{0}")]
    FencedMemberEpoch(String),
    /// The member's epoch does not allow it to commit or fetch these offsets.
    #[error("the member epoch is stale: retry after the next heartbeat")]
    StaleMemberEpoch,
    /// Another member that has not left has this instance id.
    #[error("another member still uses this group.instance.id: it must leave the group or time out first")]
    UnreleasedInstanceId,
    /// The broker does not have the assignor that the member names.
    #[error("{0}")]
    UnsupportedAssignor(String),
    /// The member's regular expression is not valid.
    #[error("{0}")]
    InvalidRegularExpression(String),
    /// The topology of a Streams member is malformed or too large.
    #[error("{0}")]
    InvalidTopology(String),
    /// The version of the request is too old for this kind of group.
    #[error("{0}")]
    UnsupportedVersion(String),
    /// The group exists, but is not and cannot become the kind that the request needs.
    #[error("{0}")]
    WrongGroupType(String),
}

impl GroupError {
    /// Whether the error makes a client fail or give up its partitions, only because of what this coordinator knows about the group.
    pub fn depends_on_group_state(&self) -> bool {
        matches!(
            self,
            GroupError::UnknownMemberId
                | GroupError::IllegalGeneration
                | GroupError::InconsistentGroupProtocol
                | GroupError::FencedInstanceId
                | GroupError::GroupMaxSizeReached
                | GroupError::GroupIdNotFound
                | GroupError::NonEmptyGroup
                | GroupError::FencedMemberEpoch(_)
                | GroupError::StaleMemberEpoch
                | GroupError::UnreleasedInstanceId
                | GroupError::WrongGroupType(_)
        )
    }

    /// Whether the group or its principal holds too much, so that a retry does not help.
    pub fn is_over_share(&self) -> bool {
        match self {
            GroupError::OverBudget(error) => error.is_over_share(),
            other => *other == GroupError::TooManyGroups,
        }
    }

    /// Kafka's error for a group that is not of the `expected` kind. Its tools print the message.
    pub fn wrong_type(group: &str, expected: GroupType) -> GroupError {
        let group = &group[..group.floor_char_boundary(256)];
        GroupError::WrongGroupType(format!("Group {group} is not a {} group.", expected.as_str()))
    }
}
