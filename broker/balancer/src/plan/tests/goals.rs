//! The balancer's plans.

use super::*;

const GIB: u64 = 1 << 30;

fn plan(nodes: &[Node], parts: &[Part], correction: Option<&Correction>) -> Plan {
    let balanced = nodes.iter().map(|node| node.id).collect();
    next(nodes, parts, &Goals { tolerance: 0.1, disk_threshold: 0.85, balanced: &balanced, correction })
}

fn targets(nodes: &[Node], parts: &[Part]) -> Vec<(Vec<i32>, Reason)> {
    plan(nodes, parts, None).moves.into_iter().map(|it| (it.to, it.reason)).collect()
}

/// Applies at most `at_once` moves of each plan, or all for even leaders, until there is none. Returns them.
fn converge(nodes: &[Node], parts: &mut Vec<Part>, at_once: usize) -> Vec<Move> {
    let (mut all, mut correction) = (Vec::new(), None);
    loop {
        let mut plan = plan(nodes, parts, correction.as_ref());
        if plan.moves.is_empty() {
            return all;
        }
        if plan.moves[0].reason != Reason::Leaders {
            plan.moves.truncate(at_once);
        }
        (*parts, correction) = (after(parts, &plan.moves), plan.correction);
        all.append(&mut plan.moves);
        assert!(all.len() < 20 * parts.len(), "the plans oscillate");
    }
}

fn with_disk(node: Node, used: u64) -> Node {
    Node { disks: vec![Space { capacity: 1000, used }], ..node }
}

#[test]
fn follower_that_shares_a_rack_moves_to_another_one() {
    let parts = [part(0, &[1, 2], 5)];
    assert_eq!(targets(&[node(1, "a"), node(2, "a"), node(3, "b")], &parts), [(vec![1, 3], Reason::Racks)]);
    assert_eq!(targets(&[node(1, "a"), node(2, "a"), node(3, "")], &parts), []);
}

#[test]
fn lost_replica_is_rebuilt_in_a_new_rack_on_a_broker_with_space() {
    let lost = Node { open: false, evacuation: Some(Reason::LostBroker), ..node(2, "b") };
    let nodes = [node(1, "a"), lost, node(3, "a"), with_disk(node(4, "b"), 849), node(5, "b")];
    let parts = [Mobility::LostReplica, Mobility::Fixed].map(|mobility| Part { mobility, ..part(0, &[1, 2], 5) });
    assert_eq!(targets(&nodes, &parts), [(vec![1, 5], Reason::LostBroker)]);
    assert_eq!(plan(&nodes, &parts, None).blocked.len(), 1);
}

#[test]
fn full_broker_is_relieved_once() {
    let mut nodes = [with_disk(node(1, ""), 900), with_disk(node(2, ""), 100)];
    let parts = [part(0, &[1], 600), part(1, &[1], 150), part(2, &[2], 100)];
    let moves = plan(&nodes, &parts, None).moves;
    assert_eq!(Vec::from_iter(moves.iter().map(|it| (it.index, it.reason))), [(1, Reason::DiskSpace)]);
    nodes[0].departing = 150;
    assert_eq!(targets(&nodes, &after(&parts, &moves)), []);
}

#[test]
fn leaders_move_to_the_preferred_rack_and_stay_there() {
    let nodes = [node(1, "a"), node(2, "b"), node(3, "c")];
    let replicas = |index| if index == 0 { [1, 2] } else { [1 + index % 2, 3] };
    let mut parts =
        (0..9).map(|at| Part { leader_racks: leader_racks("x, c"), ..part(at, &replicas(at), 1) }).collect();
    let copies = plan(&nodes, &Vec::clone(&parts), None).moves.iter().filter_map(|it| it.bytes).sum::<u64>();
    assert_eq!(copies, 1);
    converge(&nodes, &mut parts, 3);
    assert!(after(&parts, &even(&nodes, &parts)).iter().all(|it| it.replicas[0] == 3), "{parts:?}");
}

#[test]
fn traffic_is_balanced_by_leaders_without_a_copy() {
    let replicas = |at: i32| [1 + at % 4, 1 + (at + 1) % 4, 1 + (at + 2 + at / 4 % 2) % 4];
    let consumed = |at| if at % 4 == 0 { GIB } else { 0 };
    let mut parts = (0..160).map(|at| Part { consumed: consumed(at), ..part(at, &replicas(at), GIB) }).collect();
    assert!(converge(&nodes(4), &mut parts, 1000).iter().all(|it| it.bytes == Some(0)));
    for id in 1..=4 {
        assert!((9..=11).contains(&parts.iter().filter(|it| it.consumed > 0 && it.replicas[0] == id).count()));
    }
}

#[test]
fn small_partitions_do_not_flee_from_one_that_is_too_large_to_balance() {
    let parts: Vec<_> = (0..40).map(|at| part(at, &[1 + at % 2], if at == 0 { 100 * GIB } else { 1000 })).collect();
    assert_eq!(targets(&nodes(2), &parts), []);
}

#[test]
fn fourth_broker_gets_its_share_with_few_copies() {
    for seed in 1..50 {
        let mut dice = Dice(seed * 0x9E37_79B9);
        let replicas = |at: i32| [1 + at % 3, 1 + (at + 1) % 3, 1 + (at + 2) % 3];
        let mut parts: Vec<_> = (0..100).map(|at| part(at, &replicas(at), dice.below(1000).pow(3))).collect();
        let mean = parts.iter().filter_map(|it| it.bytes).sum::<u64>() * 3 / 4;
        let copied: u64 = converge(&nodes(4), &mut parts, 10).iter().filter_map(|it| it.bytes).sum();
        assert!(copied * 10 <= mean * 12, "seed {seed}: {copied} for {mean}");
        let is_even = |it: &Load| it.bytes.abs_diff(mean) * 10 <= mean && it.leaders.abs_diff(25) <= 2;
        assert!(loads(&parts).values().all(is_even), "seed {seed}: {:?}", loads(&parts));
    }
}

#[test]
fn plans_of_random_clusters_end_and_keep_racks_and_pinned_partitions() {
    for seed in 1..300 {
        let mut dice = Dice(seed * 0x9E37_79B9);
        let (count, racks) = (3 + dice.below(7), 1 + dice.below(4));
        let nodes: Vec<_> = (0..count).map(|id| node(id as i32, &dice.below(racks).to_string())).collect();
        let mut parts: Vec<_> = (0..1 + dice.below(150) as i32)
            .map(|at| {
                let first = dice.below(count).min(dice.below(count));
                let replicas: Vec<_> = (0..=dice.below(3)).map(|it| ((first + it) % count) as i32).collect();
                Part {
                    produced: dice.below(300).pow(3),
                    consumed: dice.below(100).pow(4),
                    mobility: if dice.below(10) == 0 { Mobility::Fixed } else { Mobility::Free },
                    leader_racks: leader_racks(if dice.below(10) == 0 { "1,0" } else { "" }),
                    ..part(at, &replicas, dice.below(400).pow(4))
                }
            })
            .collect();
        let racks = |ids: &[i32]| BTreeSet::from_iter(ids.iter().map(|id| &nodes[*id as usize].rack)).len();
        for it in converge(&nodes, &mut parts, 1 + dice.below(30) as usize) {
            assert!(racks(&it.to) >= racks(&it.from), "seed {seed}: {it:?}");
            assert!(it.to.iter().filter(|id| !it.from.contains(id)).count() <= 1, "seed {seed}: {it:?}");
            assert_eq!(parts[it.index as usize].mobility, Mobility::Free, "seed {seed}");
        }
    }
}
