//! The requests and responses of a consumer group, and the checks that need no group.

use std::sync::Arc;

use uuid::Uuid;

use super::member;
use crate::config::group::ConsumerGroupSettings;
use crate::group::assignors::Assignment;
use crate::group::classic::StateName;
use crate::group::regex::TopicRegex;
use crate::group::{GroupError, MemberId, modern};

/// The member epoch with which a member joins.
pub const JOIN_EPOCH: i32 = 0;
/// The member epoch with which a static member leaves and keeps its assignment.
pub(crate) const STATIC_LEAVE_EPOCH: i32 = -2;

/// The most that the topic names of a subscription may take. The size of a record usually limits them further.
const MAX_SUBSCRIPTION_BYTES: usize = 4 << 20;

/// Returns whether a principal may describe a topic.
pub type TopicFilter = Box<dyn Fn(&str) -> bool + Send>;

/// A ConsumerGroupHeartbeat request. After the join, a field that is `None` is unchanged.
#[derive(Clone, Debug, Default)]
pub struct Heartbeat<'a> {
    /// The id that the client, or in version 0 the broker, has generated.
    pub member_id: &'a str,
    /// The member's epoch, or [`JOIN_EPOCH`], -1 to leave, or [`STATIC_LEAVE_EPOCH`].
    pub member_epoch: i32,
    /// `group.instance.id`
    pub instance_id: Option<&'a str>,
    /// `client.rack`
    pub rack_id: Option<&'a str>,
    /// `client.id`
    pub client_id: &'a str,
    /// The client's address.
    pub client_host: &'a str,
    /// How long the member may take to revoke partitions.
    pub rebalance_timeout_ms: Option<i32>,
    /// The subscribed topics, from [`Heartbeat::subscription`].
    pub topics: Option<Arc<[Arc<str>]>>,
    /// The subscribed regular expression. An empty one removes it.
    pub regex: Option<&'a str>,
    /// `group.remote.assignor`
    pub assignor: Option<&'a str>,
    /// The topic ids and indexes of the partitions that the member owns.
    pub owned: Option<Vec<(Uuid, i32)>>,
    /// The client uses the heartbeat interval as a request timeout, so it gets the configured interval and no shorter one.
    pub interval_is_timeout: bool,
}

impl Heartbeat<'_> {
    /// Copies the names of a subscription, unless they are too large.
    pub fn subscription<'a>(names: impl Iterator<Item = &'a str> + Clone) -> Result<Arc<[Arc<str>]>, GroupError> {
        let size = names.clone().map(|name| name.len() + 1).sum();
        if size > MAX_SUBSCRIPTION_BYTES {
            return Err(GroupError::RecordTooLarge { size, limit: MAX_SUBSCRIPTION_BYTES });
        }
        modern::check_names(names.clone())?;
        Ok(member::sorted(names.map(Arc::from).collect()))
    }

    /// Checks the request by itself. This compiles the regular expression, so it is called outside the shard's lock.
    pub fn validate(&self, group: &str, settings: &ConsumerGroupSettings) -> Result<(), GroupError> {
        modern::check_member_id(self.member_id)?;
        modern::check_names([Some(group), self.instance_id, self.rack_id, self.assignor].into_iter().flatten())?;
        if let Some(problem) = self.problem(group) {
            return Err(GroupError::InvalidRequest(problem.into()));
        }
        if let Some(name) = self.assignor.filter(|name| !settings.assignors.iter().any(|enabled| enabled == name)) {
            return Err(GroupError::UnsupportedAssignor(format!(
                "ServerAssignor {} is not supported. Supported assignors: {}.",
                name[..name.floor_char_boundary(256)].escape_debug(),
                settings.assignors.join(", ")
            )));
        }
        if let Some(regex) = self.regex.filter(|regex| !regex.is_empty()) {
            TopicRegex::new(regex).map_err(|error| GroupError::InvalidRegularExpression(error.to_string()))?;
        }
        Ok(())
    }

    fn problem(&self, group: &str) -> Option<&'static str> {
        let is_blank = |text: Option<&str>| text.is_some_and(|text| text.trim().is_empty());
        Some(match self.member_epoch {
            _ if is_blank(Some(group)) => "GroupId can't be empty.",
            _ if is_blank(self.instance_id) => "InstanceId can't be empty.",
            _ if is_blank(self.rack_id) => "RackId can't be empty.",
            JOIN_EPOCH if self.rebalance_timeout_ms.is_none() => {
                "RebalanceTimeoutMs must be provided in first request."
            }
            JOIN_EPOCH if !self.owned.as_ref().is_some_and(Vec::is_empty) => {
                "TopicPartitions must be empty when (re-)joining."
            }
            JOIN_EPOCH if self.topics.is_none() && self.regex.is_none() => {
                "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
            }
            STATIC_LEAVE_EPOCH if self.instance_id.is_none() => "InstanceId can't be null.",
            ..STATIC_LEAVE_EPOCH => "MemberEpoch is invalid.",
            _ => return None,
        })
    }

    /// Whether the request has every field. Clients send such a request after an error, to get their assignment again.
    pub(super) fn is_full(&self) -> bool {
        self.rebalance_timeout_ms.is_some() && (self.topics.is_some() || self.regex.is_some()) && self.owned.is_some()
    }
}

/// The response to a successful [`Heartbeat`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeartbeatResponse {
    /// The epoch for the next request.
    pub member_epoch: i32,
    /// When to send the next request.
    pub heartbeat_interval_ms: i32,
    /// The partitions that the member may own, or `None` if they are unchanged.
    pub assignment: Option<Assignment>,
}

/// A group in ConsumerGroupDescribe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroupDescription {
    /// The group's state.
    pub state: StateName,
    /// The group epoch.
    pub group_epoch: i32,
    /// The epoch of the target assignment.
    pub assignment_epoch: i32,
    /// The name of the assignor.
    pub assignor: &'static str,
    /// The members, ordered by id.
    pub members: Vec<ConsumerDescription>,
}

/// A member in ConsumerGroupDescribe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerDescription {
    /// The member's id.
    pub member_id: MemberId,
    /// The member's epoch.
    pub member_epoch: i32,
    /// `group.instance.id`
    pub instance_id: Option<Arc<str>>,
    /// `client.rack`
    pub rack_id: Option<Arc<str>>,
    /// `client.id`
    pub client_id: Arc<str>,
    /// The client's address.
    pub client_host: Arc<str>,
    /// The subscribed topic names.
    pub topics: Arc<[Arc<str>]>,
    /// The subscribed regular expression, or an empty string.
    pub regex: Arc<str>,
    /// The partitions that the member may own now, including those that it has yet to revoke.
    pub assignment: Assignment,
    /// The partitions that it will own.
    pub target: Arc<Assignment>,
    /// Whether the member uses the classic protocol.
    pub is_classic: bool,
}
