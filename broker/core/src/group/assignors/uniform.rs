//! The `uniform` assignor: balanced first, then within racks, then sticky.
//!
//! The result is balanced when no member owns a partition that could go to a member with at least two fewer. With equal
//! subscriptions, the sizes then differ by at most one, and without racks no balanced assignment moves fewer partitions.
//!
//! Balancing changes only quotas: how many partitions of each pool a subscriber gets. Partitions are chosen last, so a
//! quota that falls and rises again moves nothing.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::Assignment;
use super::pools::{Pool, Pools, fill_quotas};
use super::racks::{Racks, local_claims};

/// Balancing one pool can unbalance another that shares a subscriber, so the pools are visited repeatedly. The limit
/// bounds the time for long chains of overlapping subscriptions, whose next assignment continues from this one. Kafka
/// stops after 10 passes.
const MAX_PASSES: usize = 32;

pub(super) fn assign(pools: &Pools, racks: Option<&Racks<'_>>) -> Vec<Assignment> {
    // The sum of each member's quotas, by rank.
    let mut loads = vec![0; pools.member_count()];
    let mut quotas: Vec<Vec<usize>> = pools.pools.iter().map(|pool| previous_quotas(pool, &mut loads)).collect();

    // Pools with the fewest subscribers come first: they have the least choice.
    let mut order: Vec<usize> = (0..quotas.len()).collect();
    order.sort_by_key(|&index| (pools.pools[index].subscribers.len(), Reverse(pools.pools[index].partitions.len())));
    for &index in &order {
        fill(&pools.pools[index], &mut quotas[index], &mut loads);
    }
    for _ in 0..MAX_PASSES {
        let mut changed = false;
        for &index in &order {
            changed |= balance(&pools.pools[index], &mut quotas[index], &mut loads);
        }
        if !changed {
            break;
        }
    }
    pools.assignments(|index, pool| {
        let quotas = std::mem::take(&mut quotas[index]);
        let local = racks.map(|racks| {
            let partitions =
                pool.partitions.iter().map(|&(topic, number)| (racks.of_partition)(topic, number)).collect();
            local_claims(&pools.of_subscribers(pool, &racks.of_members), partitions, &pool.previous, quotas.clone())
        });
        fill_quotas(pool.partitions.len(), local.iter().flatten().chain(&pool.previous), quotas)
    })
}

/// How many partitions each subscriber had. A partition with several previous owners counts for the first.
fn previous_quotas(pool: &Pool, loads: &mut [usize]) -> Vec<usize> {
    let mut quotas = vec![0; pool.subscribers.len()];
    let mut owned = vec![false; pool.partitions.len()];
    for claim in &pool.previous {
        if !std::mem::replace(&mut owned[claim.partition], true) {
            quotas[claim.subscriber] += 1;
            loads[pool.subscribers[claim.subscriber]] += 1;
        }
    }
    quotas
}

/// The subscribers with their loads, least loaded first.
fn least_loaded(pool: &Pool, loads: &[usize]) -> BinaryHeap<Reverse<(usize, usize)>> {
    pool.subscribers.iter().enumerate().map(|(subscriber, &rank)| Reverse((loads[rank], subscriber))).collect()
}

/// Raises the quota of the least loaded subscriber by one.
fn raise_lowest(
    pool: &Pool,
    receivers: &mut BinaryHeap<Reverse<(usize, usize)>>,
    quotas: &mut [usize],
    loads: &mut [usize],
) {
    if let Some(mut lowest) = receivers.peek_mut() {
        let Reverse((load, subscriber)) = &mut *lowest;
        *load += 1;
        quotas[*subscriber] += 1;
        loads[pool.subscribers[*subscriber]] += 1;
    }
}

/// Distributes the partitions that have no owner.
fn fill(pool: &Pool, quotas: &mut [usize], loads: &mut [usize]) {
    let unowned = pool.partitions.len() - quotas.iter().sum::<usize>();
    if unowned > 0 {
        let mut receivers = least_loaded(pool, loads);
        for _ in 0..unowned {
            raise_lowest(pool, &mut receivers, quotas, loads);
        }
    }
}

/// Moves quota from the most loaded owners to the least loaded subscribers. Returns whether any moved.
///
/// A donor never falls below the lowest load and a receiver never rises two above it, so no subscriber is both, and
/// its outdated entry in the other heap is never acted on.
fn balance(pool: &Pool, quotas: &mut [usize], loads: &mut [usize]) -> bool {
    let lowest = pool.subscribers.iter().map(|&rank| loads[rank]).min().unwrap_or(0);
    let all = pool.subscribers.iter().enumerate().map(|(subscriber, &rank)| (loads[rank], subscriber));
    let mut donors: BinaryHeap<_> = all.filter(|&(load, at)| quotas[at] > 0 && load > lowest + 1).collect();
    if donors.is_empty() {
        return false;
    }
    let mut receivers = least_loaded(pool, loads);
    while let Some((load, donor)) = donors.pop()
        && receivers.peek().is_some_and(|Reverse((lowest, _))| load > lowest + 1)
    {
        raise_lowest(pool, &mut receivers, quotas, loads);
        quotas[donor] -= 1;
        loads[pool.subscribers[donor]] -= 1;
        if quotas[donor] > 0 {
            donors.push((load - 1, donor));
        }
    }
    true
}
