//! What the next controller needs to continue the balancer's work. It derives the remaining moves from this state.
//!
//! Earlier releases ignore the state. Without it, the balancer's moves look like
//! a user's, and complete as those do.

use std::collections::BTreeSet;
use std::sync::Arc;

use jackdaw_balancer::plan::{Correction, Reason};
use jackdaw_protocol::PartitionId;
use serde::{Deserialize, Serialize};

use super::image::{Image, PartitionImage, TopicImage};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    /// The reassignments that the balancer has started.
    pub moves: Vec<StartedMove>,
    pub correction: Option<Correction>,
    /// The brokers that joined a cluster with partitions, until they have their share.
    pub new_brokers: BTreeSet<i32>,
}

/// The replacement of one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartedMove {
    pub partition: PartitionId,
    pub from: i32,
    pub to: i32,
    pub reason: Reason,
}

impl State {
    pub(super) fn is_empty(&self) -> bool {
        *self == State::default()
    }
}

impl StartedMove {
    pub(crate) fn partition_in<'a>(&self, image: &'a Image) -> Option<&'a PartitionImage> {
        image.topic_by_id(self.partition.0)?.partitions.get(usize::try_from(self.partition.1).ok()?)
    }

    /// Whether it is neither complete, nor cancelled or replaced.
    pub(crate) fn is_in_progress(&self, image: &Image) -> bool {
        self.partition_in(image).is_some_and(|it| it.adding() == [self.to] && it.removing() == [self.from])
    }
}

/// The state can change without the image's version, so only the quorum's own image is current.
pub fn state(image: &Image) -> &State {
    &image.balancer
}

/// Precedes a registration.
pub(super) fn note_registration(image: &mut Image, broker: i32) {
    if !image.brokers.contains_key(&broker) && !image.brokers.is_empty() && image.partition_count() > 0 {
        Arc::make_mut(&mut image.balancer).new_brokers.insert(broker);
    }
}

/// `balancer.pinned`
pub fn is_pinned(topic: &TopicImage) -> bool {
    topic.configs.get(jackdaw_balancer::PINNED).is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
}
