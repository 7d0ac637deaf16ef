//! Decides which of the waiting tails go into the next sync of the journal. No IO.
//!
//! A commit waits for the frame in flight and for its own, so both must be small. All tails of a *light* topic go now. The
//! [heavy](crate::heavy) topics share a budget, and the rest of their tails wait for the next sync.

use super::policy::{TailSize, is_worth_journaling};
use crate::heavy::{HEAVY_BYTES, heavy_topics};

/// A log that waits for a sync.
pub(crate) struct Candidate<'a> {
    pub(crate) topic: &'a str,
    pub(crate) size: TailSize,
    /// An earlier sync has left these bytes for later.
    pub(crate) was_postponed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Choice {
    /// Journal it. Its topic is light.
    Light,
    /// Journal it.
    Bulk,
    Postpone,
    /// Sync its segment instead.
    Flush,
}

/// One choice for each candidate. The heavy topics get `budget` bytes together, but each at least one tail.
pub(crate) fn select(candidates: &[Candidate<'_>], is_busy: bool, budget: u64) -> Vec<Choice> {
    let weight = |it: &Candidate<'_>| if it.was_postponed { HEAVY_BYTES + 1 } else { it.size.len().into() };
    let mut heavy = heavy_topics(candidates.iter().map(|it| (it.topic, weight(it))));
    let share = budget / heavy.len().max(1) as u64;
    heavy.values_mut().for_each(|left| *left = share.max(1));
    // A few light tails are worth writing twice even on a busy disk, where a flush waits in the queue three times.
    let mut spare = HEAVY_BYTES;
    let choose = |it: &Candidate<'_>| match (heavy.get_mut(it.topic), is_worth_journaling(it.size, is_busy)) {
        (None, true) => Choice::Light,
        (None, false) if u64::from(it.size.usual()) <= spare => {
            spare -= u64::from(it.size.usual());
            Choice::Light
        }
        (_, false) => Choice::Flush,
        (Some(0), true) if it.size.len() > 0 => Choice::Postpone,
        (Some(left), true) => {
            *left = left.saturating_sub(it.size.len().into());
            Choice::Bulk
        }
    };
    candidates.iter().map(choose).collect()
}

#[cfg(test)]
mod tests;
