//! The rule of ownership. Pure.
//!
//! Each owner number belongs to the cluster whose token its owner object has. **The highest number owns the bucket, and a
//! metadata checkpoint or a copy of offsets or schemas counts only for the cluster of the number in its name.**
//!
//! # Invariants
//!
//! - A node claims only a store whose highest owner is its own cluster, or that has none. Only a command replaces another cluster.
//! - Every change of owner creates a number that no object has used, including an undo. So a cluster can have several.
//! - A restore takes its checkpoint, offsets and schemas from one cluster.
//! - An undo never passes over a confirmed cluster, which may have deleted its predecessor's objects.

use std::collections::BTreeMap;

use uuid::Uuid;

use crate::owner::{Fenced, is_of_same_cluster};

/// The longest interval at which an owner renews its claim.
pub const MAX_RENEWAL_MS: u64 = 30_000;
/// How far the clock of a store may be behind that of a command.
const CLOCK_MARGIN_MS: i64 = 300_000;

/// An owner number with the token of its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Claim {
    /// The highest number owns the store.
    pub number: u32,
    /// Identifies the cluster that has claimed the number.
    pub token: Uuid,
}

/// The owner objects of a store, by number. A corrupt one has no token.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owners(pub(crate) BTreeMap<u32, Option<Uuid>>);

/// What a cluster may do with a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It may write and delete.
    Owner,
    /// It may adopt this claim, which has a token of its own.
    Offered(Claim),
    /// It may create its owner object.
    Unclaimed,
    /// It may not write or delete, for this reason.
    Fenced(Fenced),
}

impl Owners {
    /// Whether the store has no owner object.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The claim that owns the bucket, unless its object is corrupt.
    pub fn current(&self) -> Option<Claim> {
        let (number, token) = self.0.last_key_value()?;
        Some(Claim { number: *number, token: (*token)? })
    }

    /// The intact claims, newest first.
    pub fn claims(&self) -> impl Iterator<Item = Claim> {
        self.0.iter().rev().filter_map(|(number, token)| Some(Claim { number: *number, token: (*token)? }))
    }

    /// The standing of the cluster whose metadata has the claim `own`.
    pub fn standing(&self, own: Claim) -> Standing {
        let Some((&latest, _)) = self.0.last_key_value() else { return Standing::Unclaimed };
        match self.current().filter(|current| is_of_same_cluster(current.token, own.token)) {
            Some(current) if current == own => Standing::Owner,
            Some(current) if latest >= own.number => Standing::Offered(current),
            Some(_) => Standing::Unclaimed,
            None if latest > own.number => Standing::Fenced(Fenced::Restored(latest)),
            None => Standing::Fenced(Fenced::OtherCluster(latest)),
        }
    }

    /// Whether a restore may select a checkpoint of `writer` by itself.
    ///
    /// If its owner object is missing and an earlier one exists, the bucket has returned to that owner. If the earlier ones are
    /// missing too, as after an expiry rule, nothing contradicts the checkpoint.
    pub fn counts(&self, writer: Claim) -> bool {
        self.0.range(..=writer.number).next_back().is_none_or(|(number, token)| {
            token.map_or(*number == writer.number, |token| is_of_same_cluster(token, writer.token))
        })
    }

    /// Whether the copies of offsets and schemas with this owner number are those of `cluster`.
    pub fn is_written_by(&self, number: u32, cluster: Claim) -> bool {
        number == cluster.number
            || self.0.get(&number).copied().flatten().is_some_and(|token| is_of_same_cluster(token, cluster.token))
    }

    /// Whether `cluster` had the bucket before, as after an undo.
    pub fn has_returned_to(&self, cluster: Claim) -> bool {
        self.0.range(..cluster.number).any(|(number, _)| self.is_written_by(*number, cluster))
    }

    /// The owners that `cluster` has not replaced for good, newest first. A second restore requires a choice between them and
    /// `cluster`, and an undo returns the bucket to one of them.
    pub fn fallbacks(&self, cluster: Claim, is_confirmed: impl Fn(Claim) -> bool) -> Vec<Claim> {
        let (mut found, mut successor) = (Vec::new(), cluster);
        for earlier in self.claims().filter(|it| it.number < cluster.number) {
            if is_confirmed(successor) || self.has_returned_to(successor) {
                break;
            }
            found.push(earlier);
            successor = earlier;
        }
        found
    }

    /// The number of the next owner. `used` are those in the names of other objects, which outlive a deleted owner object.
    pub fn next_number(&self, used: impl IntoIterator<Item = u32>) -> Option<u32> {
        self.0.keys().copied().chain(used).max().unwrap_or(0).checked_add(1)
    }
}

/// The time within which a running owner writes its next stamp, if it renews at this interval.
pub fn renewal_deadline_ms(interval_ms: u64) -> u64 {
    interval_ms.min(MAX_RENEWAL_MS) + interval_ms.clamp(2_000, 10_000)
}

/// Whether the age of its last stamp proves that an owner has stopped. Otherwise a command has to watch the stamps.
pub fn has_stopped(stamp_age_ms: i64) -> bool {
    stamp_age_ms > CLOCK_MARGIN_MS
}

#[cfg(test)]
mod tests;
