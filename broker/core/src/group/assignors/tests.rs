use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::*;

type Counts = BTreeMap<Uuid, i32>;
type Assign = fn(&[Member<'_>], &Counts) -> Vec<Assignment>;

const UNIFORM: Assign = |members, counts| Assignor::Uniform.assign(members, counts, None);
const RANGE: Assign = |members, counts| Assignor::Range.assign(members, counts, None);
const SHARE: Assign =
    |members, counts| simple(members, &counts.iter().map(|(topic, &count)| (*topic, (0..count).collect())).collect());

fn topic(number: usize) -> Uuid {
    Uuid::from_u128(number as u128 + 1)
}

#[derive(Clone, Debug, Default)]
struct Consumer {
    id: String,
    instance_id: Option<String>,
    topics: Vec<Uuid>,
    current: Assignment,
}

#[derive(Clone, Debug, Default)]
struct Group {
    consumers: Vec<Consumer>,
    counts: Counts,
    joins: usize,
}

fn flat(assignment: &Assignment) -> impl Iterator<Item = (Uuid, i32)> {
    assignment.iter().flat_map(|(topic, partitions)| partitions.iter().map(|partition| (*topic, *partition)))
}

impl Group {
    fn with_topics(counts: &[i32]) -> Group {
        Group { counts: counts.iter().enumerate().map(|(at, count)| (topic(at), *count)).collect(), ..Group::default() }
    }

    fn join(&mut self, topics: impl IntoIterator<Item = usize>) {
        self.joins += 1;
        let (id, topics) = (format!("m{:05}", self.joins), topics.into_iter().map(topic).collect());
        self.consumers.push(Consumer { id, topics, ..Consumer::default() });
    }

    /// Runs the assignor, and returns how many partitions were taken from members.
    fn assign(&mut self, assign: Assign) -> usize {
        let members: Vec<Member<'_>> = (self.consumers.iter())
            .map(|it| Member {
                id: &it.id,
                instance_id: it.instance_id.as_deref(),
                topics: &it.topics,
                current: &it.current,
            })
            .collect();
        let assignments = assign(&members, &self.counts);
        assert_eq!(assignments.len(), members.len());
        let mut revoked = 0;
        for (consumer, new) in self.consumers.iter_mut().zip(assignments) {
            let kept = |(topic, partition): &(Uuid, i32)| new.get(topic).is_some_and(|set| set.contains(partition));
            revoked += flat(&consumer.current).filter(|partition| !kept(partition)).count();
            consumer.current = new;
        }
        revoked
    }

    fn sizes(&self) -> Vec<usize> {
        self.consumers.iter().map(|consumer| flat(&consumer.current).count()).collect()
    }

    fn partitions(&self, consumer: usize, of: usize) -> Vec<i32> {
        self.consumers[consumer].current.get(&topic(of)).into_iter().flatten().copied().collect()
    }

    /// The number of members of each subscribed partition. Asserts that nothing else is assigned.
    fn owner_counts(&self) -> BTreeSet<usize> {
        let subscribed: BTreeSet<Uuid> = self.consumers.iter().flat_map(|it| it.topics.iter().copied()).collect();
        let existing = self.counts.iter().filter(|(topic, _)| subscribed.contains(topic));
        let mut owners: BTreeMap<(Uuid, i32), usize> =
            existing.flat_map(|(topic, &count)| (0..count).map(|partition| ((*topic, partition), 0))).collect();
        for consumer in &self.consumers {
            assert!(consumer.current.iter().all(|(topic, set)| consumer.topics.contains(topic) && !set.is_empty()));
            flat(&consumer.current).for_each(|partition| *owners.get_mut(&partition).unwrap() += 1);
        }
        owners.into_values().collect()
    }

    fn assert_one_owner_each(&self) {
        assert!(self.owner_counts().iter().all(|&owners| owners == 1), "{self:?}");
    }

    fn assert_balanced(&self) {
        let mut lowest: BTreeMap<Uuid, usize> = BTreeMap::new();
        for (consumer, size) in self.consumers.iter().zip(self.sizes()) {
            for topic in &consumer.topics {
                lowest.entry(*topic).and_modify(|lowest| *lowest = size.min(*lowest)).or_insert(size);
            }
        }
        for (consumer, size) in self.consumers.iter().zip(self.sizes()) {
            assert!(consumer.current.keys().all(|topic| size <= lowest[topic] + 1), "{consumer:?}");
        }
    }

    /// The fewest revocations that balance a group with equal subscriptions and unshared partitions.
    fn fewest_revocations(&self) -> usize {
        let exists = |(topic, partition): &(Uuid, i32)| self.counts.get(topic).is_some_and(|count| partition < count);
        let mut valid: Vec<usize> = self.consumers.iter().map(|it| flat(&it.current).filter(exists).count()).collect();
        valid.sort_by(|left, right| right.cmp(left));
        let (total, members) = (self.counts.values().sum::<i32>() as usize, valid.len());
        let kept =
            valid.iter().enumerate().map(|(at, &had)| had.min(total / members + usize::from(at < total % members)));
        self.sizes().iter().sum::<usize>() - kept.sum::<usize>()
    }
}

/// Changes members and topics at random, and calls `check` with the group before and after each assignment and with
/// the number of revocations. Also asserts that the order of members is irrelevant and that a second run is a no-op.
fn simulate(assign: Assign, equal_subscriptions: bool, check: impl Fn(&Group, &Group, usize)) {
    for seed in jackdaw_test_seeds::seeds(60) {
        println!("seed {seed}");
        let mut random = StdRng::seed_from_u64(seed);
        let largest = [3, 8, 30][random.random_range(0..3)];
        let mut group = Group::with_topics(&[random.random_range(1..largest)]);
        for _ in 0..25 {
            for _ in 0..random.random_range(1..4) {
                let member = random.random_range(0..group.consumers.len().max(1));
                let topics: Vec<usize> = (0..5).filter(|_| equal_subscriptions || random.random_bool(0.5)).collect();
                match random.random_range(0..8) {
                    0 => drop(group.counts.remove(&topic(random.random_range(0..5)))),
                    1 | 2 => {
                        group.counts.insert(topic(random.random_range(0..5)), random.random_range(0..largest));
                    }
                    3 if !group.consumers.is_empty() => drop(group.consumers.remove(member)),
                    4 if !group.consumers.is_empty() => {
                        group.consumers[member].topics = topics.into_iter().rev().chain([0, 0]).map(topic).collect();
                    }
                    _ => group.join(topics),
                }
            }
            let before = group.clone();
            let revoked = group.assign(assign);
            check(&before, &group, revoked);

            let mut shuffled = before;
            shuffled.consumers.shuffle(&mut random);
            shuffled.assign(assign);
            shuffled.consumers.sort_by(|left, right| left.id.cmp(&right.id));
            assert!(shuffled.consumers.iter().zip(&group.consumers).all(|(left, right)| left.current == right.current));
            assert_eq!(shuffled.assign(assign), 0);
        }
    }
}

#[test]
fn assignors_are_found_by_name() {
    assert_eq!(
        ["uniform", "range", SIMPLE].map(Assignor::named),
        [Some(Assignor::Uniform), Some(Assignor::Range), None]
    );
}

#[test]
fn uniform_balances_equal_subscriptions_with_the_fewest_moves() {
    simulate(UNIFORM, true, |before, after, revoked| {
        after.assert_one_owner_each();
        after.assert_balanced();
        assert_eq!(revoked, before.fewest_revocations(), "{before:?}");
    });
}

#[test]
fn uniform_balances_different_subscriptions() {
    simulate(UNIFORM, false, |_, after, _| {
        after.assert_one_owner_each();
        after.assert_balanced();
    });
}

#[test]
fn uniform_moves_only_what_a_new_member_with_another_subscription_gets() {
    let mut group = Group::with_topics(&[6, 6]);
    group.join([0, 1]);
    group.join([0, 1]);
    group.assign(UNIFORM);
    group.join([1]);
    assert_eq!((group.assign(UNIFORM), group.sizes()), (4, vec![4, 4, 4]));
}

#[test]
fn uniform_spreads_each_topic_over_the_members() {
    let mut group = Group::with_topics(&[4, 4]);
    group.join([0, 1]);
    group.assign(UNIFORM);
    group.join([0, 1]);
    group.assign(UNIFORM);
    assert_eq!([group.partitions(1, 0), group.partitions(1, 1)], [[2, 3], [2, 3]]);
}

#[test]
fn uniform_gives_a_partition_with_two_previous_owners_to_one() {
    let mut group = Group::with_topics(&[4]);
    for _ in 0..2 {
        group.join([0]);
        group.consumers.last_mut().unwrap().current = [(topic(0), [-1, 0, 1, 2, 9].into())].into();
    }
    group.assign(UNIFORM);
    group.assert_one_owner_each();
    assert_eq!(group.sizes(), [2, 2]);
}

#[test]
fn range_gives_subscribers_contiguous_ranges_of_nearly_equal_size() {
    simulate(RANGE, false, |_, after, _| {
        after.assert_one_owner_each();
        for (of, count) in (0..5).filter_map(|of| Some((of, *after.counts.get(&topic(of))?))) {
            let subscribers = (0..after.consumers.len()).filter(|&at| after.consumers[at].topics.contains(&topic(of)));
            let ranges: Vec<Vec<i32>> = subscribers.map(|at| after.partitions(at, of)).collect();
            assert!(ranges.is_empty() || ranges.concat().into_iter().eq(0..count));
            assert!(ranges.iter().all(|range| (range.len()..=range.len() + 1).contains(&ranges[0].len())));
        }
    });
}

#[test]
fn range_co_partitions_topics_and_keeps_a_restarted_static_member_in_place() {
    let mut group = Group::with_topics(&[7, 7]);
    for instance_id in [None, Some("b"), Some("a")] {
        group.join([0, 1]);
        group.consumers.last_mut().unwrap().instance_id = instance_id.map(str::to_owned);
    }
    group.assign(RANGE);
    for of in 0..2 {
        assert_eq!([2, 1, 0].map(|consumer| group.partitions(consumer, of)), [vec![0, 1, 2], vec![3, 4], vec![5, 6]]);
    }
    group.consumers[1].id = "a new member id".to_owned();
    assert_eq!(group.assign(RANGE), 0);
}

#[test]
fn simple_shares_partitions_equally_among_equal_subscriptions() {
    simulate(SHARE, true, |before, after, revoked| {
        let (members, partitions) = (after.consumers.len(), after.counts.values().sum::<i32>() as usize);
        if members > 0 && partitions > 0 {
            assert_eq!(after.owner_counts(), [members.div_ceil(partitions)].into(), "{before:?}");
            after.assert_balanced();
            let previous: Vec<_> = before.consumers.iter().flat_map(|it| flat(&it.current)).collect();
            if members <= partitions && previous.iter().collect::<BTreeSet<_>>().len() == previous.len() {
                assert_eq!(revoked, before.fewest_revocations(), "{before:?}");
            }
        }
    });
}

#[test]
fn simple_gives_every_partition_a_member_and_every_member_a_partition() {
    simulate(SHARE, false, |_, after, _| {
        assert!(!after.owner_counts().contains(&0), "{after:?}");
        for consumer in &after.consumers {
            let has_partitions = |topic| after.counts.get(topic).is_some_and(|&count| count > 0);
            assert_eq!(consumer.topics.iter().any(has_partitions), !consumer.current.is_empty(), "{after:?}");
        }
    });
}

#[test]
fn simple_moves_one_shared_partition_for_one_new_member() {
    let mut group = Group::with_topics(&[4]);
    (0..6).for_each(|_| group.join([0]));
    group.assign(SHARE);
    group.join([0]);
    assert_eq!(group.assign(SHARE), 1);
}

#[test]
fn simple_assigns_only_initialized_partitions() {
    let (topics, current) = ([topic(0), topic(1)], Assignment::from([(topic(0), [0, 1].into())]));
    let assignable = Assignment::from([(topic(0), [1, 5].into())]);
    let assigned = simple(&[Member { id: "m", instance_id: None, topics: &topics, current: &current }], &assignable);
    assert_eq!(assigned, [assignable]);
}

/// An assignor that is quadratic in members or partitions would need minutes here.
#[test]
fn ten_thousand_members_share_a_hundred_thousand_partitions() {
    let equal: fn(usize) -> Vec<usize> = |_| (0..10).collect();
    let overlapping: fn(usize) -> Vec<usize> = |member| vec![member % 1000, member / 10];
    for (counts, topics_of) in [(vec![10_000; 10], equal), (vec![100; 1000], overlapping)] {
        for assign in [UNIFORM, RANGE, SHARE] {
            let mut group = Group::with_topics(&counts);
            (0..10_000).for_each(|member| group.join(topics_of(member)));
            group.assign(assign);
            group.consumers.pop();
            group.assign(assign);
            assert_eq!(group.sizes().iter().sum::<usize>(), 100_000);
            assert!(!group.sizes().contains(&0));
        }
    }
}

/// Member `n` is in rack `n % 3`, and so is partition `n` of each topic.
fn in_racks(assignor: Assignor, members: &[Member<'_>], counts: &Counts) -> Vec<Assignment> {
    const RACKS: [&str; 3] = ["a", "b", "c"];
    let of_members = (0..members.len()).map(|at| Some(RACKS[at % 3])).collect();
    let racks = Racks { of_members, of_partition: &|_, number| vec![RACKS[number as usize % 3]] };
    assignor.assign(members, counts, Some(&racks))
}

#[test]
fn members_get_the_partitions_of_their_racks_without_losing_balance_or_stability() {
    let uniform: Assign = |members, counts| in_racks(Assignor::Uniform, members, counts);
    let range: Assign = |members, counts| in_racks(Assignor::Range, members, counts);
    for (assign, is_co_partitioned) in [(uniform, false), (range, true)] {
        let mut group = Group::with_topics(&[60, 60]);
        for members in 1..=6 {
            group.join([0, 1]);
            group.assign(assign);
            assert_eq!(group.assign(assign), 0);
            assert_eq!(group.sizes(), vec![120 / members; members]);
            assert_eq!(BTreeSet::from_iter(group.consumers.iter().flat_map(|it| flat(&it.current))).len(), 120);
            for (at, Consumer { current, .. }) in group.consumers.iter().enumerate() {
                assert!(members % 3 != 0 || flat(current).all(|(_, number)| number as usize % 3 == at % 3));
                assert!(!is_co_partitioned || current[&topic(0)] == current[&topic(1)]);
            }
        }
    }
}
