//! A leader suspends a deletion that the other brokers would not make.
//!
//! A topic without its own retention inherits that of its leader, and all replicas follow the leader's log start offset. So one wrong
//! file or clock could erase every partition that the balancer gives to its broker. The leader therefore keeps the records that at
//! least half of the other registered brokers would keep. It never deletes more because of them.
//!
//! One broker alone cannot suspend the retention of the others, or its file could fill their disks. The exception is a cluster of two
//! brokers, where it is unknown which of them is wrong.

use super::Policy;
use crate::config::{TopicConfig, protection};
use crate::metadata::image::Image;

/// A clock that is ahead of the others by more than this is not trusted.
const MAX_CLOCK_LEAD_MS: i64 = 60_000;

/// What a leader knows of the other registered brokers in one round of retention.
#[derive(Debug, Default)]
pub struct OtherBrokers {
    defaults: Vec<Policy>,
    /// The time by their clocks, if this broker's is far ahead.
    earlier_now_ms: Option<i64>,
}

/// Why a leader keeps records that have expired by its own policy and clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Objection {
    /// The defaults of the other brokers would keep them.
    Defaults,
    /// The leader's clock is this far ahead of theirs.
    Clock { lead_ms: i64 },
}

/// How far a leader may delete a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The records below this offset may be deleted.
    pub end: i64,
    /// Set if further records have expired for the leader.
    pub objection: Option<Objection>,
}

impl OtherBrokers {
    /// `clocks_ms` are the times that other brokers have reported after `node` read `now_ms`, so a slow response never makes its
    /// clock seem ahead. A broker that has not responded has no say about the time.
    pub fn new(image: &Image, node: i32, now_ms: i64, clocks_ms: Vec<i64>) -> OtherBrokers {
        let others = image.brokers.keys().filter(|id| **id != node);
        let defaults = others.filter_map(|id| protection::defaults_on(image, *id));
        OtherBrokers::with_defaults(defaults.map(|config| Policy::of(&config)).collect(), now_ms, clocks_ms)
    }

    pub(super) fn with_defaults(defaults: Vec<Policy>, now_ms: i64, clocks_ms: Vec<i64>) -> OtherBrokers {
        let earlier_now_ms = agreed(clocks_ms).filter(|their_ms| now_ms.saturating_sub(*their_ms) > MAX_CLOCK_LEAD_MS);
        OtherBrokers { defaults, earlier_now_ms }
    }

    /// Judges the deletion of a partition's records below `end`, which have expired for its leader at `now_ms`. `expired_end` returns
    /// the offset below which its records have expired by a policy at a time. It is not called while the brokers agree.
    ///
    /// # Errors
    /// Those of `expired_end`.
    pub fn judge<E>(
        &self,
        topic: &TopicConfig,
        end: i64,
        now_ms: i64,
        expired_end: impl Fn(Policy, i64) -> Result<i64, E>,
    ) -> Result<Verdict, E> {
        let own = Policy::of(topic);
        let mut verdict = Verdict { end, objection: None };
        if let Some(their_ms) = self.earlier_now_ms {
            verdict.lower(expired_end(own, their_ms)?, Objection::Clock { lead_ms: now_ms.saturating_sub(their_ms) });
        }
        let end_of = |defaults: &Policy| match defaults.overridden_by(topic) {
            policy if own.covers(policy) => Ok(end),
            policy => expired_end(policy, self.earlier_now_ms.unwrap_or(now_ms)),
        };
        if let Some(their_end) = agreed(self.defaults.iter().map(end_of).collect::<Result<_, E>>()?) {
            verdict.lower(their_end, Objection::Defaults);
        }
        Ok(verdict)
    }
}

impl Verdict {
    fn lower(&mut self, end: i64, objection: Objection) {
        if end < self.end {
            *self = Verdict { end, objection: Some(objection) };
        }
    }
}

/// The lowest value that at least half of the brokers do not exceed, and at least two of them if there are several.
fn agreed(mut values: Vec<i64>) -> Option<i64> {
    values.sort_unstable();
    let needed = values.len().div_ceil(2).max(2).min(values.len());
    values[..needed].last().copied()
}
