//! The `range` assignor: each topic is divided into contiguous ranges, which go to its subscribers in rank order.
//!
//! The first subscribers get one more partition if the division leaves a remainder. The previous assignment is ignored,
//! as in Kafka: the result is stable because the ranks are. For their racks, subscribers exchange a partition number in all
//! topics of one size at once, so those stay co-partitioned.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::Assignment;
use super::pools::{Claim, Pools, fill_quotas};
use super::racks::{Racks, local_claims};

pub(super) fn assign(pools: &Pools, racks: Option<&Racks<'_>>) -> Vec<Assignment> {
    pools.assignments(|_, pool| {
        // The topics of each size, with the index of their first partition.
        let (mut by_size, mut first) = (BTreeMap::<usize, Vec<(Uuid, usize)>>::new(), 0);
        for topic in pool.partitions.chunk_by(|left, right| left.0 == right.0) {
            by_size.entry(topic.len()).or_default().push((topic[0].0, first));
            first += topic.len();
        }
        let (subscribers, mut claims) = (pool.subscribers.len(), Vec::new());
        let racks = racks.map(|racks| (racks, pools.of_subscribers(pool, &racks.of_members)));
        for (size, topics) in by_size {
            let quota = |subscriber| size / subscribers + usize::from(subscriber < size % subscribers);
            let quotas: Vec<usize> = (0..subscribers.min(size)).map(quota).collect();
            let owners =
                quotas.iter().enumerate().flat_map(|(subscriber, quota)| std::iter::repeat_n(subscriber, *quota));
            let mut numbers: Vec<_> =
                owners.enumerate().map(|(partition, subscriber)| Claim { subscriber, partition }).collect();
            if let Some((racks, of_subscribers)) = &racks {
                let common = (0..size as i32).map(|number| common_racks(racks, &topics, number)).collect();
                let local = local_claims(&of_subscribers[..quotas.len()], common, &numbers, quotas.clone());
                numbers = fill_quotas(size, local.iter().chain(&numbers), quotas);
            }
            for (_, first) in topics {
                claims.extend(numbers.iter().map(|claim| Claim { partition: first + claim.partition, ..*claim }));
            }
        }
        claims
    })
}

/// The racks that serve this partition number of all `topics`.
fn common_racks<'a>(racks: &Racks<'a>, topics: &[(Uuid, usize)], number: i32) -> Vec<&'a str> {
    let all = topics.iter().map(|(topic, _)| (racks.of_partition)(*topic, number));
    all.reduce(|common, next| common.into_iter().filter(|rack| next.contains(rack)).collect()).unwrap_or_default()
}
