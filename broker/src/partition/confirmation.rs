//! Confirms that this broker still leads a partition, before it returns an error that a client treats as final.
//!
//! A leader that was paused or partitioned may have been replaced without knowing it. Its log then lacks the successor's records,
//! so a correct producer seems to skip sequence numbers, a correct consumer seems to read beyond the end, and a coordinator does
//! not know the current epoch of a transaction or a group. A response with such an error therefore waits for a proof of
//! leadership that is newer than its request. Without one, the client gets a retriable error instead.
//!
//! The proof comes from the controller (`control_plane/confirm_leadership.rs`), or from the fetches of all replicas that could
//! have been elected. A lease is no proof, because a planned election does not wait for its end.

use std::sync::Arc;
use std::time::Duration;

use super::acks::Acks;
use super::view::Unconfirmed;
use super::{NotDurable, Partition, View};

/// How long a response waits for a proof of leadership. Followers provide one within two of their fetches.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(2);

impl View {
    /// Returns when a response has begun to wait for a proof of leadership.
    pub(crate) async fn confirmation_wanted(&self) {
        self.has_unconfirmed.notified().await;
    }

    /// Releases each response whose leadership is now proven, lost or overdue. Returns whether any still waits.
    pub(crate) fn settle_confirmations(&self) -> bool {
        // This is read before the roles, which then reflect at least the metadata of that time.
        let confirmed_at = self.confirmed_at();
        let mut waiting = self.unconfirmed.lock();
        waiting.retain_mut(|waiting| match waiting.result(confirmed_at) {
            Some(result) => {
                waiting.ack.end(result);
                false
            }
            None => !waiting.ack.is_abandoned(),
        });
        !waiting.is_empty()
    }
}

impl Unconfirmed {
    /// Whether this broker has led without interruption from `epoch` until `since` or later; `None` if that is not known yet.
    /// `confirmed_at` is the time of the controller's latest proof.
    fn result(&self, confirmed_at: Duration) -> Option<Result<(), NotDurable>> {
        let role = self.partition.role.load();
        if !role.leads() || self.epoch < role.leading_since {
            return Some(Err(NotDurable::NotLeader));
        }
        let Some(leading) = role.leading() else { return Some(Ok(())) };
        let min_isr = self.partition.min_isr(leading);
        if confirmed_at >= self.since || leading.state.lock().is_followed_by_all_eligible(self.since, min_isr) {
            return Some(Ok(()));
        }
        (leading.view.now() >= self.since + TIMEOUT).then_some(Err(NotDurable::CutOff))
    }
}

impl Partition {
    /// Adds a wait to `acks`, which fails under `number` unless this broker proves that it still leads. A partition's only
    /// replica needs no proof.
    #[cold]
    pub(crate) fn add_confirmation(self: &Arc<Self>, acks: &mut Acks, number: usize) {
        let role = self.role.load();
        let Some(leading) = role.leading() else {
            if !role.leads() {
                acks.add(number).end(Err(NotDurable::NotLeader));
            }
            return;
        };
        let since = leading.view.now();
        let waiting = Unconfirmed { partition: self.clone(), epoch: role.epoch, since, ack: acks.add(number) };
        leading.view.unconfirmed.lock().push(waiting);
        leading.view.has_unconfirmed.notify_one();
    }
}
