//! The assignors that compute a group's target assignment on the broker.
//!
//! Each is a pure function. Its result has one [`Assignment`] for each member, in the order of the input, and depends
//! on the members but not on their order. Time and memory are nearly linear in the sizes of the subscriptions and the
//! number of partitions.

mod pools;
mod racks;
mod range;
mod simple;
mod uniform;

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use pools::Pools;
pub(crate) use racks::Racks;

/// Partitions by topic id. The assignors return no topic without partitions.
pub type Assignment = BTreeMap<Uuid, BTreeSet<i32>>;

/// The name of the share groups' assignor, [`simple()`].
pub const SIMPLE: &str = "simple";

/// What an assignor needs to know about a member.
#[derive(Clone, Copy, Debug)]
pub struct Member<'a> {
    /// The member id, which is unique in the group.
    pub id: &'a str,
    /// The instance id of a static member.
    pub instance_id: Option<&'a str>,
    /// The subscribed topics, in any order. Duplicates and unknown topics are ignored. Members that share one slice
    /// are cheapest, because it is read once.
    pub topics: &'a [Uuid],
    /// The member's previous target assignment. It may name partitions that no longer exist or are not subscribed.
    pub current: &'a Assignment,
}

/// An assignor of consumer groups. Each partition of a subscribed topic goes to exactly one of its subscribers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Assignor {
    /// Balances the number of partitions over all topics, and moves as few as it can.
    Uniform,
    /// Gives each subscriber a contiguous range of each topic, so topics of equal size are co-partitioned.
    Range,
}

impl Assignor {
    /// The assignor that `group.remote.assignor` or `group.consumer.assignors` calls `name`.
    pub(crate) fn named(name: &str) -> Option<Assignor> {
        [Assignor::Uniform, Assignor::Range].into_iter().find(|assignor| assignor.name() == name)
    }

    /// The name that clients and settings use.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }

    /// The new target assignment of each of `members`, given the number of partitions of each topic. With `racks`, it prefers the
    /// partitions that a member can read in its rack.
    pub(crate) fn assign(
        self,
        members: &[Member<'_>],
        partition_counts: &BTreeMap<Uuid, i32>,
        racks: Option<&Racks<'_>>,
    ) -> Vec<Assignment> {
        let partitions_of = |topic: &Uuid| Some(0..*partition_counts.get(topic)?);
        let pools = Pools::new(members, partitions_of);
        match self {
            Assignor::Uniform => uniform::assign(&pools, racks),
            Assignor::Range => range::assign(&pools, racks),
        }
    }
}

/// The new target assignment of each member of a share group. `assignable` holds the partitions whose share state is
/// initialized.
///
/// Every subscribed partition gets a member, and every member that subscribes to one gets a partition. Partitions are
/// shared only if there are more members than partitions.
pub(crate) fn simple(members: &[Member<'_>], assignable: &Assignment) -> Vec<Assignment> {
    simple::assign(&Pools::new(members, |topic| Some(assignable.get(topic)?.iter().copied())))
}

#[cfg(test)]
mod tests;
