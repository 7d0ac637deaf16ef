//! One fault at a time.

use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_quorum::{ObserveError, Observer, ProposeError};

use crate::simulation::network::Weather;
use crate::simulation::oracle::{Ledger, command};
use crate::simulation::world::{CLUSTER, World};

#[tokio::test(start_paused = true)]
async fn three_nodes_elect_a_leader_and_agree() {
    let mut world = World::of(3, 1).await;
    for _ in 0..20 {
        world.leader().await;
        world.say().await;
    }
    assert_eq!(world.oracle.lock().acked.len(), 20);
    world.verify(&[1, 2, 3]).await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_its_majority_says_so_within_the_election_timeout_and_another_is_elected() {
    let mut world = World::of(3, 2).await;
    let (old, leader) = world.leader().await;
    for other in [1, 2, 3] {
        world.net.lock().cut.extend([(old, other), (other, old)]);
    }
    let (base, proposing) = (leader.read(Ledger::len), leader.clone());
    let proposed = tokio::spawn(async move { proposing.propose(command(base, "lost")).await });
    let mut leadership = leader.leadership();
    let lost = leadership.wait_for(|now| !now.ready);
    let lost = *tokio::time::timeout(Duration::from_millis(1_500), lost).await.expect("in bounded time").unwrap();
    assert_eq!(lost.leader, None);
    let refused = leader.propose(command(base, "refused")).await;
    assert_eq!(refused, Err(ProposeError::NotLeader { leader: None }), "it does not even try");
    assert!(matches!(proposed.await.unwrap(), Err(ProposeError::TimedOut { .. })));
    let (new, leader) = world.leader().await;
    assert_ne!(new, old);
    let base = leader.read(Ledger::len);
    leader.propose(command(base, "kept")).await.unwrap();
    world.heal().await;
    world.verify(&[1, 2, 3]).await;
    let (_, leader) = world.leader().await;
    assert!(!leader.read(Ledger::words).contains(&"lost".to_owned()));
}

/// Nobody hears the node, or it hears nobody, or both.
fn cut_off(world: &World, node: u64, mute: bool, deaf: bool) {
    let others = [1, 2, 3].into_iter().filter(|id| *id != node);
    let ways = others.flat_map(|other| [(mute, (node, other)), (deaf, (other, node))]);
    world.net.lock().cut.extend(ways.filter(|(is_cut, _)| *is_cut).map(|(_, way)| way));
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_falls_silent_is_replaced_soon_after_the_election_timeout() {
    for seed in 0..30 {
        let mut world = World::of(3, seed).await;
        let (old, _) = world.leader().await;
        world.pass(Duration::from_secs(2)).await;
        cut_off(&world, old, true, seed % 2 == 0);
        let start = tokio::time::Instant::now();
        let other = world.up().into_iter().find(|id| *id != old).unwrap();
        let mut leadership = world.node(other).leadership();
        let next = leadership.wait_for(|now| now.leader.is_some_and(|leader| leader != old));
        tokio::time::timeout(Duration::from_secs(5), next).await.unwrap().unwrap();
        let took = start.elapsed();
        assert!(took < Duration::from_millis(1_450), "seed {seed}: {took:?}");
        world.heal().await;
        world.verify(&[1, 2, 3]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_was_cut_off_deposes_nobody_neither_meanwhile_nor_when_it_is_back() {
    for (seed, (mute, deaf)) in (0..).zip([(true, true), (false, true), (true, false)]) {
        let mut world = World::of(3, seed).await;
        let (leader, _) = world.leader().await;
        world.pass(Duration::from_secs(2)).await;
        let term = world.leader().await.1.leadership().borrow().term;
        let other = world.up().into_iter().find(|id| *id != leader).unwrap();
        cut_off(&world, other, mute, deaf);
        for _ in 0..20 {
            world.say().await;
            world.pass(Duration::from_millis(500)).await;
        }
        assert_eq!(world.oracle.lock().acked.len(), 20, "mute {mute}, deaf {deaf}");
        world.heal().await;
        world.pass(Duration::from_secs(5)).await;
        assert_eq!(world.leader().await.1.leadership().borrow().term, term, "mute {mute}, deaf {deaf}");
        world.verify(&[1, 2, 3]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_disk_fails_ends_and_says_why() {
    let mut world = World::of(3, 5).await;
    let (old, leader) = world.leader().await;
    world.platters[&old].fail();
    let base = leader.read(Ledger::len);
    let refused = leader.propose(command(base, "lost")).await;
    assert!(matches!(refused, Err(ProposeError::Fatal(_))), "{refused:?}");
    let closed = async {
        let mut leadership = leader.leadership();
        while leadership.changed().await.is_ok() {}
        leader.failure()
    };
    let why = tokio::time::timeout(Duration::from_secs(5), closed).await.unwrap().unwrap();
    assert!(why.contains("an I/O error"), "{why}");
    world.pass(Duration::from_secs(1)).await;
    assert!(!leader.leadership().borrow().ready);
    let (new, _) = world.leader().await;
    assert_ne!(new, old);
    world.crash(old);
    world.heal().await;
    world.verify(&[1, 2, 3]).await;
}

#[tokio::test(start_paused = true)]
async fn everything_acknowledged_survives_a_power_cut_of_all_nodes() {
    for seed in 0..5 {
        let mut world = World::of(3, seed).await;
        for _ in 0..60 {
            world.leader().await;
            world.say().await;
        }
        [1, 2, 3].into_iter().for_each(|id| world.crash(id));
        world.heal().await;
        world.verify(&[1, 2, 3]).await;
        assert!(world.oracle.lock().acked.len() >= 60);
    }
}

#[tokio::test(start_paused = true)]
async fn a_voter_whose_disk_has_lost_its_last_writes_gets_them_again_from_the_same_leader() {
    // What the leader still has in its log, and more than that.
    for lost in [3, 70] {
        let (mut world, leader) = World::with_words(60, 9).await;
        let other = if leader == 1 { 2 } else { 1 };
        let earlier = world.platters[&other].copy();
        for _ in 0..lost {
            world.say().await;
        }
        // The leader knows by now that the other had all of it.
        world.pass(Duration::from_secs(1)).await;
        world.crash(other);
        world.platters.insert(other, earlier);
        world.start(other).await;
        world.verify(&[1, 2, 3]).await;
        assert_eq!(world.leader().await.0, leader, "{lost} lost");
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_disk_has_lost_its_last_writes_does_not_lead_on_without_them() {
    for seed in 0..5 {
        let (mut world, leader) = World::with_words(10, seed).await;
        let earlier = world.platters[&leader].copy();
        for _ in 0..3 {
            world.say().await;
        }
        world.pass(Duration::from_secs(1)).await;
        [1, 2, 3].into_iter().for_each(|id| world.crash(id));
        world.platters.insert(leader, earlier);
        // The others hear it as soon as it is there.
        for id in [1, 2, 3].into_iter().filter(|id| *id != leader).chain([leader]) {
            world.start(id).await;
        }
        world.verify(&[1, 2, 3]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn one_voter_alone_leads_at_once_and_again_after_a_power_cut() {
    let mut world = World::of(1, 6).await;
    for round in 1..5 {
        let start = tokio::time::Instant::now();
        world.leader().await;
        assert!(start.elapsed() < Duration::from_millis(100), "round {round}: {:?}", start.elapsed());
        for _ in 0..15 {
            world.say().await;
        }
        assert_eq!(world.oracle.lock().acked.len(), round * 15);
        let words = world.node(1).read(Ledger::words);
        world.crash(1);
        world.start(1).await;
        world.leader().await;
        assert_eq!(world.node(1).read(Ledger::words), words, "what is ready has applied everything");
    }
}

#[tokio::test(start_paused = true)]
async fn a_voter_alone_refuses_what_does_not_fit_and_goes_on_when_there_is_room() {
    let mut world = World::of(1, 7).await;
    world.leader().await;
    world.say().await;
    let leader = world.node(1);
    for _ in 0..3 {
        world.platters[&1].fill();
        let base = leader.read(Ledger::len);
        // What was reserved may be enough for a few.
        let refused = async {
            loop {
                match leader.propose(command(leader.read(Ledger::len), &world.word())).await {
                    Ok(_) => world.pass(Duration::from_millis(1)).await,
                    Err(refused) => return refused,
                }
            }
        };
        let refused = tokio::time::timeout(Duration::from_secs(1), refused).await.expect("an answer at once");
        assert!(
            matches!(refused, ProposeError::NoDiskSpace { .. } | ProposeError::WaitsForDiskSpace { .. }),
            "{refused:?}"
        );
        world.pass(Duration::from_secs(60)).await;
        let refused = leader.propose(command(base, "refused")).await;
        assert!(matches!(refused, Err(ProposeError::NoDiskSpace { .. })), "{refused:?}");
        world.platters[&1].make_room();
        world.pass(Duration::from_secs(1)).await;
        world.verify(&[1]).await;
        assert!(!leader.read(Ledger::words).contains(&"refused".to_owned()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_voter_without_room_tells_observers_what_was_committed() {
    let mut world = World::of(3, 7).await;
    let (full, leader) = world.leader().await;
    world.say().await;
    world.platters[&full].fill();
    while leader.propose(command(leader.read(Ledger::len), &world.word())).await.is_ok() {
        world.pass(Duration::from_millis(1)).await;
    }
    let observer = Observer::new(CLUSTER, Ledger::new(&world.oracle));
    let answer = leader.handle(observer.request(1_000, Duration::ZERO)).await;
    // It may know of no leader by now, and what it brings is taken all the same.
    let _ = observer.apply_response(&answer);
    assert!(!observer.read(Ledger::words).is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_follower_without_room_leaves_observers_to_the_others() {
    let mut world = World::of(3, 7).await;
    let (leader, _) = world.leader().await;
    let full = if leader == 1 { 2 } else { 1 };
    // It hears who leads.
    world.pass(Duration::from_secs(1)).await;
    world.platters[&full].fill();
    world.say().await;
    world.pass(Duration::from_millis(100)).await;
    let observer = Observer::new(CLUSTER, Ledger::new(&world.oracle));
    let answer = world.node(full).handle(observer.request(1_000, Duration::ZERO)).await;
    let taken = observer.apply_response(&answer);
    assert!(matches!(taken, Err(ObserveError::Rejected(_))), "{taken:?}");
}

/// Waits for another leader than this one.
async fn somebody_else_leads(world: &World, old: u64) {
    let start = tokio::time::Instant::now();
    while world.ready().is_none_or(|ready| ready.leadership().borrow().leader == Some(old)) {
        world.pass(Duration::from_millis(10)).await;
        assert!(start.elapsed() < Duration::from_secs(5), "seed {}: nobody else leads", world.seed);
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_room_gives_way_and_follows_when_there_is_some() {
    for seed in 0..10 {
        let mut world = World::of(3, seed).await;
        let (old, leader) = world.leader().await;
        world.say().await;
        world.platters[&old].fill();
        let refused = leader.propose(command(leader.read(Ledger::len), "late")).await;
        assert!(matches!(refused, Err(ProposeError::WaitsForDiskSpace { .. })), "{refused:?}");
        somebody_else_leads(&world, old).await;
        // More than is kept for who comes back.
        for _ in 0..60 {
            world.leader().await;
            world.say().await;
        }
        world.platters[&old].make_room();
        world.verify(&[1, 2, 3]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_quorum_whose_disks_are_all_full_comes_back_by_itself_and_can_be_stopped() {
    let mut world = World::of(3, 8).await;
    world.leader().await;
    world.say().await;
    world.platters.values().for_each(crate::simulation::disk::Platter::fill);
    world.say().await;
    world.pass(Duration::from_secs(30)).await;
    world.platters.values().for_each(crate::simulation::disk::Platter::make_room);
    world.verify(&[1, 2, 3]).await;
    world.platters.values().for_each(crate::simulation::disk::Platter::fill);
    world.say().await;
    world.pass(Duration::from_secs(3)).await;
    for id in [1, 2, 3] {
        let stopped = tokio::time::timeout(Duration::from_secs(2), world.node(id).shutdown()).await;
        stopped.unwrap_or_else(|_| panic!("node {id} waits for room"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_descriptors_still_brings_a_snapshot_to_a_voter_that_was_away() {
    let mut world = World::of(3, 11).await;
    let (leader, _) = world.leader().await;
    let other = if leader == 1 { 2 } else { 1 };
    world.crash(other);
    for _ in 0..100 {
        world.say().await;
    }
    world.pass(Duration::from_secs(1)).await;
    world.platters[&leader].unreadable.store(true, Ordering::SeqCst);
    world.start(other).await;
    world.verify(&[1, 2, 3]).await;
    assert_eq!(world.leader().await.0, leader);
    assert!(world.oracle.lock().snapshots_taken_over > 0);
}

#[tokio::test(start_paused = true)]
async fn one_voter_that_answers_late_does_not_keep_the_others_from_deciding() {
    let world = World::of(3, 10).await;
    let (leader, _) = world.leader().await;
    let other = if leader == 1 { 2 } else { 1 };
    // There and back, it is just within the election timeout.
    world.net.lock().far.insert(other, Duration::from_millis(430));
    world.pass(Duration::from_secs(3)).await;
    let mut leadership = world.node(leader).leadership();
    let lost = leadership.wait_for(|now| !now.ready);
    assert!(tokio::time::timeout(Duration::from_secs(30), lost).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn voters_further_apart_than_a_heartbeat_agree_and_keep_their_leader() {
    for seed in 0..5 {
        let mut world = World::of(3, seed).await;
        // There and back takes 220 to 280 ms.
        world.net.lock().weather = Weather { delay_ms: 140, least_ms: 110, ..Weather::default() };
        world.pass(Duration::from_secs(5)).await;
        let term = world.leader().await.1.leadership().borrow().term;
        for _ in 0..50 {
            world.leader().await;
            world.say().await;
        }
        assert!(world.oracle.lock().acked.len() >= 50, "seed {seed}");
        world.pass(Duration::from_secs(30)).await;
        assert_eq!(world.leader().await.1.leadership().borrow().term, term, "seed {seed}");
        world.verify(&[1, 2, 3]).await;
    }
}

/// The node cannot read the next command, nor any that follows.
fn get_stuck(world: &World, node: u64) {
    world.node(node).read(|ledger| ledger.stuck.store(true, Ordering::SeqCst));
}

#[tokio::test(start_paused = true)]
async fn of_two_that_lost_their_leader_the_one_that_reads_all_commands_leads_and_not_the_stuck_one() {
    for seed in 0..20 {
        let (mut world, _) = World::with_words(5, seed).await;
        let (old, leader) = world.leader().await;
        let others: Vec<u64> = [1, 2, 3].into_iter().filter(|id| *id != old).collect();
        let (stuck, known) = (others[usize::from(seed % 2 == 0)], leader.read(Ledger::len));
        get_stuck(&world, stuck);
        world.say().await;
        world.pass(Duration::from_secs(1)).await;
        world.crash(old);
        if seed % 4 < 2 {
            others.iter().for_each(|id| world.node(*id).leader_connection_lost(old));
        }
        assert_ne!(world.leader().await.0, stuck, "seed {seed}");
        world.say().await;
        world.pass(Duration::from_secs(10)).await;
        let (new, leader) = world.leader().await;
        assert_ne!(new, stuck, "seed {seed}");
        assert_eq!(leader.read(Ledger::len), known + 2, "seed {seed}");
        assert_eq!(world.node(stuck).read(Ledger::len), known, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_cannot_read_a_command_gives_way_to_one_that_can() {
    for seed in 0..10 {
        let (mut world, _) = World::with_words(5, seed).await;
        let (old, leader) = world.leader().await;
        let known = leader.read(Ledger::len);
        get_stuck(&world, old);
        world.say().await;
        somebody_else_leads(&world, old).await;
        world.say().await;
        world.pass(Duration::from_secs(10)).await;
        let (new, leader) = world.leader().await;
        assert_ne!(new, old, "seed {seed}");
        assert_eq!(leader.read(Ledger::len), known + 2, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn leader_that_cannot_reach_a_voter_resigns_in_favor_of_the_one_between_them() {
    for seed in 0..20 {
        let world = World::of(3, seed).await;
        let (old, _) = world.leader().await;
        let (cut_off, between) = (old % 3 + 1, (old + 1) % 3 + 1);
        world.net.lock().cut.extend([(old, cut_off), (cut_off, old)]);
        world.pass(Duration::from_secs(3)).await;
        assert!(world.node(old).resign());
        world.pass(Duration::from_secs(3)).await;
        assert_eq!(world.node(cut_off).leadership().borrow().leader, Some(between), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_voter_does_not_resign() {
    let world = World::of(1, 1).await;
    assert!(!world.leader().await.1.resign());
}
