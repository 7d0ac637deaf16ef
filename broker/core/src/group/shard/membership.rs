//! The members of a group, of whichever kind, and the rules for offsets that depend on the kind.

use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::budget::Usage;
use crate::group::classic::{ClassicGroup, StateName};
use crate::group::commit::{Commit, CommitApi};
use crate::group::modern::{Protocol, Stored};
use crate::group::records::GroupType;
use crate::group::{GroupError, MemberId, Step};

#[derive(Debug)]
pub(super) enum Membership {
    Classic(ClassicGroup),
    Modern(Modern),
}

/// A consumer, share or Streams group, with what the shard tracks for it.
#[derive(Debug)]
pub(super) struct Modern {
    pub(super) state: Box<dyn Protocol>,
    pub(super) stored: Stored,
    /// The topics under which the shard's index has the group.
    pub(super) indexed: Vec<Arc<str>>,
    /// The timestamp of the group's last record. In an empty group, that is when the last member left.
    pub(super) changed_ms: Option<i64>,
    /// The broker's member count, and this group's share of it.
    counted: Option<(Arc<AtomicUsize>, usize)>,
}

impl Modern {
    pub(super) fn new(state: Box<dyn Protocol>) -> Modern {
        Modern { stored: Stored::new(state.group_type()), state, indexed: Vec::new(), changed_ms: None, counted: None }
    }

    pub(super) fn downcast<G: Protocol>(&self) -> Option<&G> {
        (&*self.state as &dyn Any).downcast_ref()
    }

    /// Brings this group's share of `total` up to date.
    pub(super) fn count_members(&mut self, total: &Arc<AtomicUsize>) {
        let members = self.state.member_count();
        let (total, counted) = self.counted.get_or_insert_with(|| (total.clone(), 0));
        if members != *counted {
            // The addition wraps around, which subtracts when members have left.
            total.fetch_add(members.wrapping_sub(*counted), Ordering::Relaxed);
            *counted = members;
        }
    }
}

impl Drop for Modern {
    fn drop(&mut self) {
        if let Some((total, counted)) = &self.counted {
            total.fetch_sub(*counted, Ordering::Relaxed);
        }
    }
}

impl Membership {
    pub(super) fn classic(&self) -> Option<&ClassicGroup> {
        match self {
            Membership::Classic(classic) => Some(classic),
            Membership::Modern(_) => None,
        }
    }

    pub(super) fn classic_mut(&mut self) -> Option<&mut ClassicGroup> {
        match self {
            Membership::Classic(classic) => Some(classic),
            Membership::Modern(_) => None,
        }
    }

    pub(super) fn modern(&self) -> Option<&Modern> {
        match self {
            Membership::Classic(_) => None,
            Membership::Modern(modern) => Some(modern),
        }
    }

    pub(super) fn modern_mut(&mut self) -> Option<&mut Modern> {
        match self {
            Membership::Classic(_) => None,
            Membership::Modern(modern) => Some(modern),
        }
    }

    pub(super) fn group_type(&self) -> GroupType {
        self.modern().map_or(GroupType::Classic, |modern| modern.state.group_type())
    }

    pub(super) fn state(&self) -> StateName {
        match self {
            Membership::Classic(classic) => classic.state(),
            Membership::Modern(modern) => modern.state.state(),
        }
    }

    pub(super) fn protocol_type(&self) -> Arc<str> {
        match self {
            Membership::Classic(classic) => classic.protocol_type().cloned().unwrap_or_default(),
            Membership::Modern(modern) => modern.state.group_type().as_str().into(),
        }
    }

    pub(super) fn member_count(&self) -> usize {
        match self {
            Membership::Classic(classic) => classic.member_count(),
            Membership::Modern(modern) => modern.state.member_count(),
        }
    }

    pub(super) fn member_ids(&self) -> Vec<MemberId> {
        match self {
            Membership::Classic(classic) => classic.member_ids(),
            Membership::Modern(modern) => modern.state.member_ids(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        match self {
            Membership::Classic(classic) => classic.is_empty(),
            Membership::Modern(modern) => modern.state.member_count() == 0,
        }
    }

    /// Whether a join of the classic protocol may replace the group.
    pub(super) fn is_replaceable(&self) -> bool {
        self.is_empty() && self.group_type() != GroupType::Share
    }

    /// Whether the group expires with its last offset.
    pub(super) fn is_abandoned(&self) -> bool {
        self.classic().map_or_else(|| self.is_replaceable(), ClassicGroup::is_abandoned)
    }

    pub(super) fn is_subscribed_to(&self, topic: &str) -> bool {
        match self {
            Membership::Classic(classic) => classic.is_subscribed_to(topic),
            Membership::Modern(modern) => modern.state.is_subscribed_to(topic),
        }
    }

    pub(super) fn admit_commit(&mut self, commit: &Commit, api: CommitApi, step: &mut Step) -> Result<(), GroupError> {
        match self {
            Membership::Classic(classic) => {
                classic.admit_commit(&commit.committer, api == CommitApi::Transaction, step)
            }
            Membership::Modern(modern) => modern.state.admit_commit(commit, api),
        }
    }

    pub(super) fn check_offset_delete(&self, id: &str) -> Result<(), GroupError> {
        match self {
            Membership::Classic(classic) if !classic.is_empty() && !classic.uses_consumer_protocol() => {
                Err(GroupError::NonEmptyGroup)
            }
            _ if self.group_type() == GroupType::Share => Err(GroupError::wrong_type(id, GroupType::Consumer)),
            _ => Ok(()),
        }
    }

    pub(super) fn check_delete(&self) -> Result<(), GroupError> {
        match self {
            Membership::Classic(classic) if classic.is_empty() => Ok(()),
            Membership::Classic(_) => Err(GroupError::NonEmptyGroup),
            Membership::Modern(modern) => modern.state.check_delete(),
        }
    }

    /// When the last member left; `None` if the group has members, or if that time is unknown.
    pub(super) fn empty_since_ms(&self) -> Option<i64> {
        let changed_ms = match self {
            Membership::Classic(classic) => classic.state_since_ms(),
            Membership::Modern(modern) => modern.changed_ms,
        };
        changed_ms.filter(|_| self.is_empty())
    }

    /// Whether no member uses a topic for which [`Membership::is_subscribed_to`] is false.
    pub(super) fn knows_subscriptions(&self) -> bool {
        match self {
            Membership::Classic(classic) => classic.is_empty() || classic.is_stable() && classic.knows_subscriptions(),
            Membership::Modern(modern) => self.is_empty() || modern.state.knows_subscriptions(),
        }
    }

    /// The estimated memory of the group without its offsets.
    pub(super) fn usage(&self, id: &str) -> Usage {
        match self {
            Membership::Classic(classic) => classic.usage(),
            Membership::Modern(modern) => modern.stored.totals.usage(id),
        }
    }
}
