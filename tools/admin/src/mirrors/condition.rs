//! Whether a mirror is copying, and so whether its lag is current. Its state only shows what it was ordered to do. Pure.

use jackdaw_protocol::mirror_state::MirrorState;

use super::{Mirror, MirrorPartition, MirrorTopic, Progress};
use crate::figure::Figure;

/// A shorter silence of the source may be an election.
pub(crate) const MAX_SILENCE_SECONDS: f64 = 60.0;

/// What a mirror or a part of it is doing. A whole has the last condition that one of its parts has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    Stopped,
    Copying,
    /// It copies the remaining records of a promotion.
    Stopping,
    /// The source has not responded yet.
    Starting,
    /// A state of a later release.
    Unknown,
    Paused,
    Rewinding,
    /// A partition has an error, a silent source, or no leader that responds.
    Stalled,
    SourceUnreachable,
    Failed,
}

impl Condition {
    fn is_copying(self) -> bool {
        matches!(self, Condition::Copying | Condition::Stopping)
    }
}

impl Progress {
    /// The lag in records. It is measured at the last contact, so it is stale unless records are being copied.
    pub fn lag(&self, condition: Condition) -> Figure<i64> {
        Figure::from(self.lag).stale_if(!condition.is_copying())
    }

    /// The lag in time, which keeps growing without contact.
    pub fn lag_seconds(&self, condition: Condition) -> Figure<f64> {
        self.lag_seconds.filter(|&seconds| seconds > 0.0 || condition.is_copying()).into()
    }
}

impl Mirror {
    /// The condition of the whole mirror.
    pub fn condition(&self) -> Condition {
        let topics = self.topics.iter().map(|topic| self.condition_of(topic));
        topics.max().unwrap_or_else(|| self.judge(&self.state, Condition::Copying))
    }

    /// The condition of one of its topics.
    pub fn condition_of(&self, topic: &MirrorTopic) -> Condition {
        let missing = (topic.partitions.len() < topic.partition_count).then_some(Condition::Stalled);
        let worst = topic.partitions.iter().map(of_fetches).chain(missing).max();
        self.judge(&topic.state, worst.unwrap_or(Condition::Starting))
    }

    /// The condition of one partition of that topic.
    pub fn condition_in(&self, topic: &MirrorTopic, partition: &MirrorPartition) -> Condition {
        self.judge(&topic.state, of_fetches(partition))
    }

    fn judge(&self, state: &str, fetches: Condition) -> Condition {
        let is = |wanted: MirrorState| state == wanted.name();
        let fetches = if self.poll_error.is_some() { Condition::SourceUnreachable } else { fetches };
        let conditions = [
            (MirrorState::Mirroring, fetches),
            (MirrorState::Stopping, fetches.max(Condition::Stopping)),
            (MirrorState::Paused, Condition::Paused),
            (MirrorState::Rewinding, Condition::Rewinding),
            (MirrorState::Failed, Condition::Failed),
            (MirrorState::Stopped, Condition::Stopped),
        ];
        conditions.into_iter().find(|(state, _)| is(*state)).map_or(Condition::Unknown, |(_, condition)| condition)
    }
}

fn of_fetches(partition: &MirrorPartition) -> Condition {
    match partition.progress.last_contact_seconds {
        _ if partition.error.is_some() => Condition::Stalled,
        Some(seconds) if seconds > MAX_SILENCE_SECONDS => Condition::Stalled,
        Some(_) => Condition::Copying,
        None => Condition::Starting,
    }
}
