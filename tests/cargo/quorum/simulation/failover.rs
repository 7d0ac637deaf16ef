//! How long the quorum takes to replace its leader, and when it keeps the leader.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_quorum::Leadership;
use parking_lot::Mutex;
use rand::RngExt;
use tokio::time::{Instant, sleep};

use crate::simulation::seeds::{seeds, simulate};
use crate::simulation::world::World;

/// Covers each combination of a quorum's size and its [`Load`] four times.
const SEEDS: u64 = 32;

#[derive(Debug, Clone, Copy)]
enum Fault {
    /// The leader's process exits, and each follower notices that its connection has closed.
    Exit,
    Resignation,
    /// The leader is partitioned from all followers.
    Silence,
}

/// What the quorum is doing at the time of the fault.
#[derive(Debug, Clone, Copy)]
enum Load {
    Idle,
    /// One follower lacks the last entry, so it cannot be elected, but its vote may be needed.
    LaggingFollower,
    /// Entries are in flight, and arrive after the fault.
    Appending,
    /// A sync takes up to 40 ms.
    SlowDisks,
}

/// A change of one voter's view, and its time since the fault.
#[derive(Debug, Clone, Copy)]
struct Change {
    after: Duration,
    voter: u64,
    view: Leadership,
}

struct Failover {
    /// The time until the successor that stayed was ready.
    took: Duration,
    /// The scenario and every change of a voter's view, for a failure's message.
    history: String,
    digest: u64,
}

fn followers(world: &World, leader: u64) -> Vec<u64> {
    world.up().into_iter().filter(|id| *id != leader).collect()
}

async fn apply_load(world: &mut World, leader: u64, load: Load) {
    match load {
        Load::Idle => (),
        Load::LaggingFollower => {
            let followers = followers(world, leader);
            let lagging = followers[world.rng.random_range(0..followers.len())];
            world.net.lock().cut.insert((leader, lagging));
            world.say().await;
            world.net.lock().cut.clear();
        }
        Load::Appending => {
            for _ in 0..world.rng.random_range(1..8) {
                world.say_meanwhile();
                sleep(Duration::from_millis(1)).await;
            }
        }
        Load::SlowDisks => world.platters.values().for_each(|disk| disk.slowness.store(40, Ordering::SeqCst)),
    }
}

async fn inject(world: &mut World, leader: u64, fault: Fault) {
    let followers = followers(world, leader);
    match fault {
        Fault::Exit => {
            world.crash(leader);
            // Requests to the exited leader may hang, because a real transport pauses before it reconnects.
            if world.rng.random_bool(0.5) {
                world.net.lock().cut.extend(followers.iter().map(|id| (*id, leader)));
            }
            let longest_lag_ms = if world.rng.random_bool(0.25) { 60 } else { 2 };
            for id in followers {
                world.node(id).leader_connection_lost(leader);
                sleep(Duration::from_millis(world.rng.random_range(0..=longest_lag_ms))).await;
            }
        }
        Fault::Resignation => assert!(world.node(leader).resign()),
        Fault::Silence => world.net.lock().cut.extend(followers.iter().flat_map(|id| [(leader, *id), (*id, leader)])),
    }
}

/// Records the changes of these voters' views from now on.
fn record_changes(world: &World, voters: &[u64]) -> Arc<Mutex<Vec<Change>>> {
    let changes = Arc::new(Mutex::new(Vec::new()));
    let start = Instant::now();
    for &voter in voters {
        let changes = Arc::clone(&changes);
        let mut leadership = world.node(voter).leadership();
        leadership.mark_unchanged();
        tokio::spawn(async move {
            while leadership.changed().await.is_ok() {
                changes.lock().push(Change { after: start.elapsed(), voter, view: *leadership.borrow() });
            }
        });
    }
    changes
}

async fn fail_over(fault: Fault, seed: u64) -> Failover {
    let voters = [3, 5][seed as usize % 2];
    let load = [Load::Idle, Load::LaggingFollower, Load::Appending, Load::SlowDisks][seed as usize / 2 % 4];
    let mut world = World::of(voters, seed).await;
    world.leader().await;
    let uptime = Duration::from_millis(world.rng.random_range(500..2_000));
    world.pass(uptime).await;
    let (old, _) = world.leader().await;
    apply_load(&mut world, old, load).await;
    let survivors = followers(&world, old);
    let changes = record_changes(&world, &survivors);
    inject(&mut world, old, fault).await;
    world.pass(Duration::from_secs(3)).await;

    let changes = changes.lock().clone();
    let scenario = format!("seed {seed}: {fault:?} of leader {old}, {voters} voters, {load:?}");
    let mut history = scenario.clone();
    history.extend(changes.iter().map(|it| format!("\n{:>8?} voter {}: {:?}", it.after, it.voter, it.view)));
    let (new, _) = world.leader().await;
    let elected = changes.iter().rfind(|it| it.voter == new && it.view.ready);
    let took = elected.unwrap_or_else(|| panic!("no successor; {history}")).after;
    world.verify(&survivors).await;
    let digest = world.net.lock().digest;
    println!("{scenario}: {} ms, digest of the messages {digest:016x}", took.as_millis());
    Failover { took, history, digest }
}

fn assert_failovers_within(fault: Fault, median_limit: Duration, limit: Duration) {
    let mut failovers: Vec<Failover> = seeds(SEEDS).into_iter().map(|seed| simulate(fail_over(fault, seed))).collect();
    failovers.sort_by_key(|failover| failover.took);
    let median = failovers[failovers.len() / 2].took;
    let slowest = failovers.last().unwrap();
    println!("The median is {median:?}, and the slowest failover took {:?}: {}", slowest.took, slowest.history);
    assert!(slowest.took < limit, "the slowest failover took {:?}", slowest.took);
    assert!(failovers.len() < SEEDS as usize || median < median_limit, "the median is {median:?}");
}

#[test]
fn voters_that_lost_the_leaders_connection_elect_another_before_the_election_timeout() {
    assert_failovers_within(Fault::Exit, Duration::from_millis(120), Duration::from_millis(900));
}

#[test]
fn leader_that_resigns_has_a_successor_before_the_election_timeout() {
    assert_failovers_within(Fault::Resignation, Duration::from_millis(120), Duration::from_millis(900));
}

#[test]
fn partitioned_leader_has_a_successor_soon_after_the_election_timeout() {
    assert_failovers_within(Fault::Silence, Duration::from_millis(1_100), Duration::from_millis(1_600));
}

#[test]
fn seed_replays_a_failover_with_the_same_messages_at_the_same_times() {
    for seed in 0..8 {
        let first = simulate(fail_over(Fault::Exit, seed));
        let second = simulate(fail_over(Fault::Exit, seed));
        assert_eq!(first.digest, second.digest, "{}\n{}", first.history, second.history);
    }
}

#[test]
fn minority_that_lost_its_connection_does_not_disturb_a_healthy_leader() {
    for seed in seeds(8) {
        simulate(async {
            let mut world = World::of([3, 5][seed as usize % 2], seed).await;
            world.pass(Duration::from_secs(2)).await;
            let (leader, node) = world.leader().await;
            let view = *node.leadership().borrow();
            let changes = record_changes(&world, &[leader]);
            let followers = followers(&world, leader);
            let minority = &followers[..followers.len() / 2];
            minority.iter().for_each(|id| world.node(*id).leader_connection_lost(leader));
            world.pass(Duration::from_secs(2)).await;
            for id in minority {
                assert_eq!(*world.node(*id).leadership().borrow(), Leadership { ready: false, ..view }, "seed {seed}");
            }
            world.verify(&world.up()).await;
            world.pass(Duration::from_secs(5)).await;
            assert!(changes.lock().is_empty(), "seed {seed}: {:?}", changes.lock());
        });
    }
}

#[tokio::test(start_paused = true)]
async fn leader_that_a_failed_candidate_has_deposed_has_a_successor_before_the_election_timeout() {
    let (mut world, leader) = World::with_words(1, 1).await;
    world.pass(Duration::from_secs(1)).await;
    world.say().await;
    let term = world.node(leader).leadership().borrow().term;
    assert!(world.request_vote(followers(&world, leader)[0], leader, term + 1, true).await);
    world.pass(Duration::from_millis(600)).await;
    assert!(world.ready().is_some_and(|successor| successor.leadership().borrow().term > term));
}

#[tokio::test(start_paused = true)]
async fn late_report_about_a_former_leader_does_not_disturb_its_successor() {
    let (mut world, old) = World::with_words(1, 1).await;
    world.crash(old);
    world.pass(Duration::from_secs(3)).await;
    let changes = record_changes(&world, &world.up());
    world.up().into_iter().for_each(|id| world.node(id).leader_connection_lost(old));
    world.pass(Duration::from_secs(3)).await;
    assert!(changes.lock().is_empty(), "{:?}", changes.lock());
}

#[tokio::test(start_paused = true)]
async fn follower_votes_within_its_leaders_lease_only_after_losing_it_and_never_for_a_shorter_log() {
    let (world, leader) = World::with_words(1, 1).await;
    let [candidate, voter] = followers(&world, leader)[..] else { panic!("three voters have two followers") };
    let term = world.node(leader).leadership().borrow().term + 1;
    assert!(!world.request_vote(candidate, voter, term, true).await);
    world.node(voter).leader_connection_lost(leader);
    assert!(!world.request_vote(candidate, voter, term, false).await);
    assert!(world.request_vote(candidate, voter, term, true).await);
}
