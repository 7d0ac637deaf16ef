use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::group::streams::tasks::of_subtopology;

fn tasks(stateless: i32, stateful: i32) -> Vec<(Task, bool)> {
    let stateless = of_subtopology("0".into(), 0..stateless).map(|task| (task, false));
    stateless.chain(of_subtopology("1".into(), 0..stateful).map(|task| (task, true))).collect()
}

/// Assigns to members of these processes; the first ones had `previous`.
fn run(processes: &[&str], previous: &[Tasks], tasks: &[(Task, bool)], standbys: usize) -> Vec<Tasks> {
    let (none, offsets) = (Tasks::default(), &TaskOffsets::default());
    let members = processes.iter().enumerate();
    let members =
        members.map(|(at, process)| Candidate { process, previous: previous.get(at).unwrap_or(&none), offsets });
    assign(&members.collect::<Vec<_>>(), tasks, standbys)
}

#[test]
fn each_member_gets_tasks_of_every_subtopology() {
    let tasks = tasks(4, 4);
    let alone = run(&["a"], &[], &tasks, 0);
    for assigned in run(&["a", "b"], &[], &tasks, 0).iter().chain(&run(&["a", "b"], &alone, &tasks, 0)) {
        assert_eq!(assigned.active.iter().map(|task| &*task.subtopology).collect::<Vec<_>>(), ["0", "0", "1", "1"]);
    }
}

#[test]
fn few_tasks_are_spread_over_the_processes() {
    let loads: Vec<usize> = run(&["a", "a", "b", "b"], &[], &tasks(2, 0), 0).iter().map(Tasks::len).collect();
    assert_eq!(loads, [1, 0, 1, 0]);
}

#[test]
fn a_standby_takes_over_from_a_member_that_left() {
    let tasks = tasks(0, 3);
    let before = run(&["a", "b", "c"], &[], &tasks, 1);
    let after = run(&["a", "b"], &before, &tasks, 1);
    let orphan = before[2].active.first().unwrap();
    let standby = before.iter().position(|tasks| tasks.standby.contains(orphan)).unwrap();
    assert!(after[standby].active.contains(orphan));
}

#[test]
fn random_groups_are_complete_balanced_and_sticky() {
    for seed in jackdaw_test_seeds::seeds(200) {
        let mut rng = StdRng::seed_from_u64(seed);
        let (tasks, standbys) = (tasks(rng.random_range(0..12), rng.random_range(0..12)), rng.random_range(0..3));
        let (mut processes, mut previous) = (Vec::new(), Vec::<Tasks>::new());
        for _ in 0..8 {
            processes.push(["a", "b", "c", "d"][rng.random_range(0..4)]);
            let assigned = run(&processes, &previous, &tasks, standbys);
            let distinct = processes.iter().collect::<BTreeSet<_>>().len();
            for (task, is_stateful) in &tasks {
                assert_eq!(assigned.iter().filter(|of| of.active.contains(task)).count(), 1, "seed {seed}");
                let holders = assigned.iter().zip(&processes).filter(|(of, _)| of.iter().any(|held| held.0 == task));
                let holders: Vec<_> = holders.map(|(_, process)| process).collect();
                assert_eq!(holders.len(), if *is_stateful { distinct.min(1 + standbys) } else { 1 }, "seed {seed}");
                assert_eq!(holders.iter().collect::<BTreeSet<_>>().len(), holders.len(), "seed {seed}");
            }
            let base = tasks.len() / processes.len();
            assert!(assigned.iter().all(|of| (base..=base + 1).contains(&of.active.len())), "seed {seed}");
            let moved: usize =
                previous.iter().zip(&assigned).map(|(old, new)| old.active.difference(&new.active).count()).sum();
            assert!(moved <= base + 1, "seed {seed}: {moved} tasks moved for one new member");
            previous = assigned;
        }
    }
}
