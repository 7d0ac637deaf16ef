//! The input of all assignors: the subscribed partitions, pooled by their set of subscribers.
//!
//! Within a pool, any partition may go to any subscriber. A group whose members subscribe alike has one pool.

use std::collections::{BTreeMap, HashMap, VecDeque};

use uuid::Uuid;

use super::{Assignment, Member};

/// The topics that have exactly the same subscribers.
pub(super) struct Pool {
    /// Sorted by topic and partition; never empty.
    pub(super) partitions: Vec<(Uuid, i32)>,
    /// The subscribers' ranks, ascending; never empty.
    pub(super) subscribers: Vec<usize>,
    /// The previous assignment, sorted by subscriber and then by partition number. A subscriber that keeps only its
    /// first entries therefore gives up a part of each topic, and not whole topics.
    pub(super) previous: Vec<Claim>,
}

/// One partition of one subscriber.
#[derive(Clone, Copy)]
pub(super) struct Claim {
    /// An index into [`Pool::subscribers`].
    pub(super) subscriber: usize,
    /// An index into [`Pool::partitions`].
    pub(super) partition: usize,
}

/// The pools of one group.
pub(super) struct Pools {
    pub(super) pools: Vec<Pool>,
    /// For each rank, the member's index in the input. Static members rank first, by instance id, so that a restart
    /// under a new member id does not change their rank. The others follow by member id.
    ranked: Vec<usize>,
}

impl Pools {
    /// `partitions_of` returns a topic's partitions in ascending order, or `None` for an unknown topic.
    pub(super) fn new<P: Iterator<Item = i32>>(
        members: &[Member<'_>],
        partitions_of: impl Fn(&Uuid) -> Option<P>,
    ) -> Pools {
        let mut ranked: Vec<usize> = (0..members.len()).collect();
        ranked.sort_by_key(|&index| {
            let member = &members[index];
            (member.instance_id.is_none(), member.instance_id, member.id)
        });
        let subscriptions = distinct_subscriptions(ranked.iter().map(|&index| members[index].topics));

        let mut subscriptions_of: BTreeMap<Uuid, Vec<usize>> = BTreeMap::new();
        for (subscription, (topics, _)) in subscriptions.iter().enumerate() {
            for topic in *topics {
                let list = subscriptions_of.entry(*topic).or_default();
                if list.last() != Some(&subscription) {
                    list.push(subscription);
                }
            }
        }

        let mut pools: Vec<Pool> = Vec::new();
        let mut pool_of_subscriptions = HashMap::new();
        let mut pool_of_topic = HashMap::new();
        for (topic, list) in &subscriptions_of {
            let mut partitions = partitions_of(topic).into_iter().flatten().peekable();
            if partitions.peek().is_none() {
                continue;
            }
            let pool = *pool_of_subscriptions.entry(list).or_insert_with(|| {
                let mut subscribers: Vec<usize> = list.iter().flat_map(|&at| &subscriptions[at].1).copied().collect();
                subscribers.sort();
                pools.push(Pool { partitions: Vec::new(), subscribers, previous: Vec::new() });
                pools.len() - 1
            });
            pools[pool].partitions.extend(partitions.map(|partition| (*topic, partition)));
            pool_of_topic.insert(*topic, pool);
        }

        for (rank, &index) in ranked.iter().enumerate() {
            for (topic, partitions) in members[index].current {
                let Some(&pool) = pool_of_topic.get(topic) else { continue };
                let Pool { partitions: existing, subscribers, previous } = &mut pools[pool];
                let Ok(subscriber) = subscribers.binary_search(&rank) else { continue };
                let found = partitions.iter().filter_map(|&number| existing.binary_search(&(*topic, number)).ok());
                previous.extend(found.map(|partition| Claim { subscriber, partition }));
            }
        }
        for Pool { partitions, previous, .. } in &mut pools {
            previous.sort_by_key(|claim| (claim.subscriber, partitions[claim.partition].1));
        }
        Pools { pools, ranked }
    }

    /// The values of the pool's subscribers, from those of all members in the order of the input.
    pub(super) fn of_subscribers<T: Copy>(&self, pool: &Pool, values: &[T]) -> Vec<T> {
        pool.subscribers.iter().map(|rank| values[self.ranked[*rank]]).collect()
    }

    pub(super) fn member_count(&self) -> usize {
        self.ranked.len()
    }

    /// The assignment of each member, in the order of the input, from the claims that `claims_of` returns for each pool
    /// and its index.
    pub(super) fn assignments(&self, mut claims_of: impl FnMut(usize, &Pool) -> Vec<Claim>) -> Vec<Assignment> {
        let mut assignments = vec![Assignment::new(); self.ranked.len()];
        for (index, pool) in self.pools.iter().enumerate() {
            for claim in claims_of(index, pool) {
                let (topic, partition) = pool.partitions[claim.partition];
                assignments[self.ranked[pool.subscribers[claim.subscriber]]]
                    .entry(topic)
                    .or_default()
                    .insert(partition);
            }
        }
        assignments
    }
}

/// Each distinct list of topics with the ranks of its members, in the order of first appearance.
fn distinct_subscriptions<'a>(by_rank: impl Iterator<Item = &'a [Uuid]>) -> Vec<(&'a [Uuid], Vec<usize>)> {
    let mut distinct: Vec<(&[Uuid], Vec<usize>)> = Vec::new();
    let mut by_address = HashMap::new();
    let mut by_content = BTreeMap::new();
    for (rank, topics) in by_rank.enumerate() {
        let index = *by_address.entry((topics.as_ptr(), topics.len())).or_insert_with(|| {
            *by_content.entry(topics).or_insert_with(|| {
                distinct.push((topics, Vec::new()));
                distinct.len() - 1
            })
        });
        distinct[index].1.push(rank);
    }
    distinct
}

/// Each subscriber gets its `preferred` partitions up to its quota. The others are dealt out in turn, which spreads each
/// topic over the subscribers.
pub(super) fn fill_quotas<'a>(
    partitions: usize,
    preferred: impl Iterator<Item = &'a Claim>,
    mut quotas: Vec<usize>,
) -> Vec<Claim> {
    let mut claims = Vec::with_capacity(partitions);
    let mut owned = vec![false; partitions];
    for claim in preferred {
        if quotas[claim.subscriber] > 0 && !std::mem::replace(&mut owned[claim.partition], true) {
            quotas[claim.subscriber] -= 1;
            claims.push(*claim);
        }
    }
    let mut unfilled: VecDeque<usize> = (0..quotas.len()).filter(|&subscriber| quotas[subscriber] > 0).collect();
    for partition in (0..owned.len()).filter(|&partition| !owned[partition]) {
        let subscriber = unfilled.pop_front().expect("the quotas add up to the number of partitions");
        claims.push(Claim { subscriber, partition });
        quotas[subscriber] -= 1;
        if quotas[subscriber] > 0 {
            unfilled.push_back(subscriber);
        }
    }
    claims
}
