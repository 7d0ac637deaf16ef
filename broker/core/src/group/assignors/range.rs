//! The `range` assignor: each topic is divided into contiguous ranges, which go to its subscribers in rank order.
//!
//! The first subscribers get one more partition if the division leaves a remainder. The previous assignment is ignored,
//! as in Kafka: the result is stable because the ranks are.

use super::Assignment;
use super::pools::{Claim, Pools};

pub(super) fn assign(pools: &Pools) -> Vec<Assignment> {
    pools.assignments(|_, pool| {
        let subscribers = pool.subscribers.len();
        let topics = pool.partitions.chunk_by(|left, right| left.0 == right.0);
        let owners = topics.flat_map(|topic| {
            let (quota, remainder) = (topic.len() / subscribers, topic.len() % subscribers);
            (0..subscribers.min(topic.len())).flat_map(move |subscriber| {
                std::iter::repeat_n(subscriber, quota + usize::from(subscriber < remainder))
            })
        });
        owners.enumerate().map(|(partition, subscriber)| Claim { subscriber, partition }).collect()
    })
}
