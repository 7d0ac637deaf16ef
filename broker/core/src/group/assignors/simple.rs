//! The share groups' `simple` assignor, which treats each pool separately.
//!
//! Every partition gets the same number of members: the smallest that leaves no subscriber without a partition. The
//! subscribers' numbers of partitions differ by at most one. Within those rules, subscribers keep what they had.

use std::collections::VecDeque;

use super::Assignment;
use super::pools::{Claim, Pool, Pools};

pub(super) fn assign(pools: &Pools) -> Vec<Assignment> {
    pools.assignments(|_, pool| share(pool))
}

fn share(pool: &Pool) -> Vec<Claim> {
    let (subscribers, partitions) = (pool.subscribers.len(), pool.partitions.len());
    let sharing = subscribers.div_ceil(partitions);
    let (quota, mut remainder) = (sharing * partitions / subscribers, sharing * partitions % subscribers);
    // How many more members each partition needs, and the partitions of each subscriber.
    let mut vacancies = vec![sharing; partitions];
    let mut held: Vec<Vec<usize>> = vec![Vec::new(); subscribers];

    let mut surplus = Vec::new();
    for claim in &pool.previous {
        if held[claim.subscriber].len() == quota {
            surplus.push(claim);
        } else if vacancies[claim.partition] > 0 {
            vacancies[claim.partition] -= 1;
            held[claim.subscriber].push(claim.partition);
        }
    }
    for claim in surplus {
        if remainder > 0 && held[claim.subscriber].len() == quota && vacancies[claim.partition] > 0 {
            remainder -= 1;
            vacancies[claim.partition] -= 1;
            held[claim.subscriber].push(claim.partition);
        }
    }

    let mut vacant = vacancies.iter().enumerate().flat_map(|(partition, &count)| std::iter::repeat_n(partition, count));
    // Shared partitions imply a quota of one, so this gives no subscriber a partition twice.
    let mut unfilled: VecDeque<usize> = (0..subscribers).filter(|&at| held[at].len() < quota).collect();
    while let Some(subscriber) = unfilled.pop_front() {
        held[subscriber].extend(vacant.next());
        if held[subscriber].len() < quota {
            unfilled.push_back(subscriber);
        }
    }
    // The remainder. There are always more candidates than the `sharing - 1` that can already hold the partition.
    let mut candidates: VecDeque<usize> = (0..subscribers).filter(|&at| held[at].len() == quota).collect();
    for partition in vacant {
        let position = candidates.iter().position(|&at| sharing == 1 || !held[at].contains(&partition));
        if let Some(subscriber) = position.and_then(|position| candidates.remove(position)) {
            held[subscriber].push(partition);
        }
    }

    let claims_of = |(subscriber, partitions): (usize, Vec<usize>)| {
        partitions.into_iter().map(move |partition| Claim { subscriber, partition })
    };
    held.into_iter().enumerate().flat_map(claims_of).collect()
}
