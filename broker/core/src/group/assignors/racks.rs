//! Gives partitions to the members that can read them within their own racks. It never changes how many a member gets.

use std::collections::{BTreeMap, VecDeque};

use uuid::Uuid;

use super::pools::Claim;

/// The racks of one group.
pub(crate) struct Racks<'a> {
    /// The `client.rack` of each member, in the order of the input.
    pub(crate) of_members: Vec<Option<&'a str>>,
    /// The racks in which a partition is served.
    pub(crate) of_partition: &'a dyn Fn(Uuid, i32) -> Vec<&'a str>,
}

/// Claims within the `quotas` whose subscriber is in a rack of its partition: first the `previous` ones, then others. Partitions
/// with the fewest such racks come first, because they have the least choice.
pub(super) fn local_claims(
    subscribers: &[Option<&str>],
    mut partitions: Vec<Vec<&str>>,
    previous: &[Claim],
    mut quotas: Vec<usize>,
) -> Vec<Claim> {
    // For each rack, a subscriber for each partition that it still gets.
    let mut vacancies: BTreeMap<&str, VecDeque<usize>> =
        subscribers.iter().flatten().map(|rack| (*rack, VecDeque::new())).collect();
    partitions.iter_mut().for_each(|racks| racks.retain(|rack| vacancies.contains_key(rack)));
    let mut claims = previous.to_vec();
    claims.sort_by_key(|claim| partitions[claim.partition].len());
    claims.retain(|&Claim { subscriber, partition }| {
        let is_local = subscribers[subscriber].is_some_and(|rack| partitions[partition].contains(&rack));
        let is_kept = is_local && quotas[subscriber] > 0;
        if is_kept {
            quotas[subscriber] -= 1;
            partitions[partition].clear();
        }
        is_kept
    });
    // In turn, which spreads each topic over the subscribers.
    let mut unfilled: VecDeque<usize> = (0..quotas.len()).collect();
    while let Some(subscriber) = unfilled.pop_front() {
        if let Some(rack) = subscribers[subscriber].filter(|_| quotas[subscriber] > 0) {
            quotas[subscriber] -= 1;
            vacancies.entry(rack).or_default().push_back(subscriber);
            unfilled.push_back(subscriber);
        }
    }
    let mut order: Vec<usize> = (0..partitions.len()).collect();
    order.sort_by_key(|partition| partitions[*partition].len());
    for partition in order {
        let rack = partitions[partition].iter().max_by_key(|rack| vacancies[**rack].len());
        let subscriber = rack.and_then(|rack| vacancies.get_mut(*rack)?.pop_front());
        claims.extend(subscriber.map(|subscriber| Claim { subscriber, partition }));
    }
    claims
}
