//! Slow voters do not keep electing leaders, and a failed leader is still replaced quickly.

use std::time::Duration;

use tokio::time::Instant;

use crate::simulation::oracle::command;
use crate::simulation::world::World;

const STALL: Duration = Duration::from_millis(2_500);

async fn term(world: &World) -> u64 {
    world.leader().await.1.leadership().borrow().term
}

/// Partitions the leader from the others for this long. Returns whether it was replaced.
async fn stall_leader(world: &mut World, time: Duration) -> bool {
    let (leader, before) = (world.leader().await.0, term(world).await);
    world.net.lock().cut.extend(world.founders.iter().flat_map(|other| [(leader, *other), (*other, leader)]));
    world.pass(time).await;
    world.heal().await;
    world.pass(Duration::from_secs(2)).await;
    term(world).await > before
}

/// A quorum whose leaders have stalled several times.
async fn overloaded(voters: u64, seed: u64) -> World {
    let mut world = World::of(voters, seed).await;
    for _ in 0..3 * voters {
        stall_leader(&mut world, STALL).await;
    }
    world
}

#[tokio::test(start_paused = true)]
async fn leaders_that_keep_stalling_are_not_replaced_until_the_backoff_ends() {
    for voters in [3, 5] {
        let mut world = overloaded(voters, 1).await;
        for round in 0..20 {
            assert!(!stall_leader(&mut world, STALL).await, "{voters} voters, round {round}");
        }
        world.pass(Duration::from_secs(60)).await;
        assert!(stall_leader(&mut world, Duration::from_millis(1_450)).await, "{voters} voters");
    }
}

#[tokio::test(start_paused = true)]
async fn hung_leader_is_replaced_within_five_election_timeouts_during_the_backoff() {
    let mut world = overloaded(3, 2).await;
    assert!(stall_leader(&mut world, Duration::from_secs(5)).await);
}

#[tokio::test(start_paused = true)]
async fn backoff_does_not_delay_the_replacement_of_a_leader_that_has_exited() {
    let mut world = overloaded(3, 3).await;
    let (old, _) = world.leader().await;
    world.crash(old);
    let began = Instant::now();
    world.up().into_iter().for_each(|id| world.node(id).leader_connection_lost(old));
    world.leader().await;
    assert!(began.elapsed() < Duration::from_millis(900), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn voters_that_were_paused_themselves_do_not_suspect_the_leader() {
    for seed in 0..20 {
        let (world, leader) = World::with_words(1, seed).await;
        world.pass(Duration::from_millis(50 * seed)).await;
        let before = term(&world).await;
        // No task runs for a second, and the leader needs a little longer to resume.
        world.net.lock().far.insert(leader, Duration::from_millis(300));
        tokio::time::advance(Duration::from_secs(1)).await;
        world.pass(Duration::from_secs(3)).await;
        assert_eq!(term(&world).await, before, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn leader_stays_while_a_large_command_crosses_slow_links() {
    let world = World::of(3, 4).await;
    let (leader, before) = (world.leader().await.1, term(&world).await);
    world.net.lock().time_per_byte = Duration::from_micros(10);
    // 2.5 s: longer than an election timeout, and shorter than the request timeout.
    let reply = leader.propose(command(0, &"x".repeat(250_000))).await;
    assert!(reply.is_ok(), "{reply:?}");
    assert_eq!(term(&world).await, before);
}
