//! Voters with empty directories form a quorum only if none exists.

use std::time::Duration;

use crate::simulation::world::World;

fn others(than: u64) -> Vec<u64> {
    [1, 2, 3].into_iter().filter(|id| *id != than).collect()
}

/// Lets time pass, and checks that no node leads and that the empty ones store nothing.
async fn assert_no_quorum(world: &World, empty: &[u64]) {
    for _ in 0..100 {
        world.pass(Duration::from_millis(100)).await;
        assert!(world.ready().is_none(), "seed {}: a leader was elected", world.seed);
    }
    assert!(empty.iter().all(|id| world.node(*id).is_empty()), "seed {}", world.seed);
}

#[tokio::test(start_paused = true)]
async fn two_empty_voters_wait_until_their_disks_are_back() {
    for seed in 0..12 {
        let (mut world, _) = World::with_words(10, seed).await;
        let (intact, is_running) = (seed % 3 + 1, seed % 2 == 0);
        if !is_running {
            world.crash(intact);
        }
        let mut disks = Vec::new();
        for id in others(intact) {
            world.crash(id);
            disks.push((id, world.platters[&id].copy()));
            world.wipe(id);
            world.start(id).await;
        }
        // The lease of a surviving leader expires.
        world.pass(Duration::from_secs(2)).await;
        assert_no_quorum(&world, &others(intact)).await;
        // Neither a restart of the empty voters nor the return of the intact one changes that.
        for id in others(intact) {
            world.crash(id);
        }
        world.heal().await;
        assert_no_quorum(&world, &others(intact)).await;
        for (id, disk) in disks {
            world.wipe(id);
            world.platters.insert(id, disk);
        }
        world.heal().await;
        world.verify(&[1, 2, 3]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn removed_voters_that_restart_empty_form_no_second_quorum() {
    let (mut world, id) = World::with_words(10, 1).await;
    let leader = world.node(id);
    for other in others(id) {
        leader.remove(other).await.unwrap();
    }
    others(id).into_iter().for_each(|other| world.wipe(other));
    world.heal().await;
    world.pass(Duration::from_secs(10)).await;
    assert!(others(id).into_iter().all(|other| world.node(other).is_empty()));
    for other in others(id) {
        leader.add_learner(other, &crate::simulation::world::address(other), None).await.unwrap();
        leader.promote(other).await.unwrap();
    }
    world.verify(&[1, 2, 3]).await;
}

#[tokio::test(start_paused = true)]
async fn founders_may_start_in_any_order() {
    for order in [[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]] {
        let mut world = World::of(0, order[0]).await;
        world.founders = [1, 2, 3].into();
        for id in order {
            assert!(world.ready().is_none());
            world.start(id).await;
            world.pass(Duration::from_secs(5)).await;
        }
        world.verify(&[1, 2, 3]).await;
    }
}

/// A response to a heartbeat can arrive while the leader waits for its first entries to be acknowledged.
#[tokio::test(start_paused = true)]
async fn a_quorum_forms_although_responses_take_longer_than_a_heartbeat() {
    for seed in 0..12 {
        let mut world = World::of(3, seed).await;
        world.net.lock().weather.delay_ms = 500;
        world.net.lock().weather.loss = 0.3;
        world.net.lock().far.insert(seed % 3 + 1, Duration::from_millis(120));
        world.pass(Duration::from_secs(15)).await;
        world.heal().await;
        world.verify(&[1, 2, 3]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn empty_founders_form_no_quorum_once_a_later_voter_has_contacted_one_of_them() {
    let (mut world, id) = World::with_words(10, 1).await;
    let leader = world.node(id);
    for later in [4, 5] {
        world.start(later).await;
        leader.add_learner(later, &crate::simulation::world::address(later), None).await.unwrap();
        leader.promote(later).await.unwrap();
    }
    world.pass(Duration::from_secs(1)).await;
    let mut disks = Vec::new();
    for id in [1, 2, 3] {
        world.crash(id);
        disks.push((id, world.platters[&id].copy()));
        world.wipe(id);
    }
    world.start(1).await;
    world.pass(Duration::from_secs(5)).await;
    world.start(2).await;
    world.start(3).await;
    assert_no_quorum(&world, &[1, 2, 3]).await;
    for (id, disk) in disks {
        world.wipe(id);
        world.platters.insert(id, disk);
    }
    world.heal().await;
    world.verify(&[1, 2, 3, 4, 5]).await;
}
