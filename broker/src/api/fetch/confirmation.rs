//! Holds back a Fetch response that would reset a consumer's position, until this broker has confirmed that it still leads.
//!
//! The consumer may have read those records from this broker's successor (`partition/confirmation.rs`).

use std::sync::Arc;

use super::Fetch;
use crate::partition::fetch_set::{FetchSet, Round, Visit};
use crate::partition::read::ReadFailure;
use crate::partition::{Acks, Partition};

impl Fetch {
    /// Whether [`Fetch::confirm_resets`] has anything to confirm.
    #[inline]
    pub(super) fn needs_confirmation(&self, set: &FetchSet, round: &Round) -> bool {
        self.client.follower.is_none() && round.visits.iter().any(|visit| to_confirm(set, visit).is_some())
    }

    /// Replaces each result that resets the consumer with a retriable error, unless this broker still leads the partition.
    pub(super) async fn confirm_resets(&self, round: &mut Round) {
        let mut acks = Acks::default();
        {
            let set = self.set.lock();
            // A later request may have changed the slots. This request then gets the session's error.
            if set.request != self.number {
                return;
            }
            for (at, visit) in round.visits.iter().enumerate() {
                if let Some(partition) = to_confirm(&set, visit) {
                    partition.add_confirmation(&mut acks, at);
                }
            }
        }
        for at in acks.failed().await {
            round.visits[at].result = Err(ReadFailure::AheadOfReplica { is_leader: true });
        }
    }
}

/// The visit's partition, if its result resets the consumer and another replica could have become its leader.
#[inline]
fn to_confirm(set: &FetchSet, visit: &Visit) -> Option<Arc<Partition>> {
    let is_reset = match &visit.result {
        Ok(read) => read.divergence.is_some(),
        Err(failure) => matches!(failure, ReadFailure::BeyondEnd),
    };
    is_reset.then(|| set.partition(visit.slot))?.filter(|partition| partition.leads_others())
}
