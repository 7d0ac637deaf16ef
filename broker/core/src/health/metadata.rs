//! Whether a broker still gets the metadata. Without it, the broker may have been replaced as a leader, and its ACLs may be stale.

use std::time::Duration;

use super::timer::Timer;

/// How far a broker has applied the metadata.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MetadataProgress {
    /// The version that is in effect.
    pub version: u64,
    /// A counter that rises while a large change is applied.
    pub steps: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum MetadataState {
    /// It is current, or advances.
    #[default]
    Advancing,
    /// It stands still, and the controller has a later version or does not respond.
    InDoubt,
    /// The doubt has lasted although the controller responds. That ends only when the broker has caught up.
    Stalled,
}

#[derive(Default)]
pub(super) struct MetadataWatch {
    doubt: Timer,
    stall: Timer,
    progress: MetadataProgress,
    /// The controller's last known version.
    wanted: u64,
    state: MetadataState,
}

impl MetadataWatch {
    /// `controller` is the version in the last response to a heartbeat; `None` while there is no response.
    pub(super) fn check(
        &mut self,
        now: Duration,
        (own, controller): (MetadataProgress, Option<u64>),
        (doubt_after, stall_after): (Duration, Duration),
    ) {
        let has_progress = std::mem::replace(&mut self.progress, own) != own;
        let has_progress = has_progress || controller.is_some_and(|version| own.version >= version);
        let is_in_doubt = self.doubt.check(now, has_progress, doubt_after);
        // Compared with the previous version, because a busy cluster is always a little ahead.
        let stays_stalled = self.state == MetadataState::Stalled && own.version < self.wanted;
        self.wanted = controller.unwrap_or(self.wanted);
        self.state = match self.stall.check(now, has_progress || controller.is_none(), stall_after) || stays_stalled {
            true => MetadataState::Stalled,
            false if is_in_doubt => MetadataState::InDoubt,
            false => MetadataState::Advancing,
        };
    }

    pub(super) fn state(&self) -> MetadataState {
        self.state
    }
}

#[cfg(test)]
mod tests;
