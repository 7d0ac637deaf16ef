//! Several brokers in one thread, with a clock, a network and disks that a seed decides: the pure machines of replication
//! and of the metadata as they are, and around them as little as carries their messages.
//!
//! After every event the promises are checked: one leader an epoch, equal logs wherever epochs agree, nothing
//! acknowledged missing on a replica that may lead, nothing read that changes later. Then everything heals, and all must
//! be whole again. The checks are tried on known mistakes: each must be found. [`transactions`] does the same with
//! their coordinator, [`committed`] with those who write and read them, and [`tiered`] with tiered storage.
//!
//! `SIM_SEED=n` runs one seed and tells what happens; `SIM_SEEDS=n` so many.
#![allow(clippy::unwrap_used, reason = "a test that meets a surprise should stop right there")]

mod balancer;
mod committed;
mod disk;
mod node;
mod promises;
mod tiered;
mod transactions;
mod world;

use world::{Mistake, World};

const SEEDS: u64 = 400;
/// Seeds that find a loss as soon as its mend is taken out of the product, and what they find then. They run first.
/// A change of the world, or of what the machines send, gives a seed another story: these are to be looked for again then.
const KEPT: &[(u64, &str)] = &[
    (70, "a topic's `min.insync.replicas` is lowered, and who was eligible before stays so"),
    (41, "`min.insync.replicas` is lowered for all brokers, and who was eligible before stays so"),
    (1884, "a leader asks for fewer in sync, and does not say by which `min.insync.replicas` it acknowledges"),
    (10, "a leader acknowledges by a lower `min.insync.replicas` than the controller takes replicas for eligible by"),
    (116, "a new leader needs nobody else by a lower `min.insync.replicas`, and the others stay eligible"),
    (191, "a broker that was unregistered comes back empty, and is eligible still"),
    (22, "the last replica in sync comes back with an empty disk, leads, and the others drop what they have"),
    (9, "somebody joins below a high watermark that is worked out and not in force yet"),
    (0, "records are said to be deleted that a replica in sync still has"),
    (8, "a follower keeps records that its leader never had, in the place of what the leader has deleted"),
];
/// With lost logs, a follower fetches at the leader's log start offset, and has an uncommitted record below it.
const DIVERGES_BELOW_THE_LOG_START: u64 = 734_714_312;
/// Each mistake is found within so many seeds.
const SEEDS_FOR_A_MISTAKE: u64 = 400;

fn outcome(seed: u64, mistake: Mistake) -> Result<world::Summary, String> {
    let mut world = World::new(seed, mistake);
    world.run()
}

/// The seeds that are kept, followed by these.
fn first_kept(seeds: impl Iterator<Item = u64>) -> impl Iterator<Item = u64> {
    let is_kept = |seed: &u64| KEPT.iter().any(|(kept, _)| kept == seed);
    KEPT.iter().map(|(seed, _)| *seed).chain(seeds.filter(move |seed| !is_kept(seed)))
}

#[test]
fn nothing_acknowledged_is_lost_whatever_happens_to_brokers_and_network() {
    if let Some(seed) = std::env::var("SIM_SEED").ok().and_then(|seed| seed.parse().ok()) {
        let mut world = World::new(seed, Mistake::None);
        world.tells = true;
        println!("{:?}", world.run().unwrap());
        return;
    }
    let seeds = std::env::var("SIM_SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(SEEDS);
    let (mut acknowledged, mut elections, mut truncations) = (0, 0, 0);
    for seed in first_kept(jackdaw_test_seeds::seeds(seeds)) {
        let summary = outcome(seed, Mistake::None).unwrap_or_else(|broken| {
            let found = KEPT.iter().find(|(kept, _)| *kept == seed).map_or("nothing", |(_, found)| *found);
            panic!("SIM_SEED={seed}: {broken} (it found before: {found})")
        });
        // A fresh seed may draw faults that leave the producers little time; the totals below cover those.
        let is_fixed = seed < seeds || KEPT.iter().any(|(kept, _)| *kept == seed);
        assert!(!is_fixed || summary.acknowledged >= world::LEAST, "SIM_SEED={seed} shows little: {summary:?}");
        acknowledged += summary.acknowledged;
        elections += summary.elections;
        truncations += summary.truncations;
    }
    println!("{seeds} seeds: {acknowledged} acknowledged, {elections} elections, {truncations} truncations");
    let enough = |count: usize, each: f64| count as f64 >= seeds as f64 * each;
    assert!(enough(acknowledged, 50.0) && enough(elections, 5.0) && enough(truncations, 0.5), "this proves little");
}

#[test]
fn nothing_acknowledged_is_lost_when_brokers_lose_single_logs() {
    let seeds = std::env::var("SIM_SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(SEEDS);
    for seed in jackdaw_test_seeds::seeds(seeds.div_ceil(4)).chain([DIVERGES_BELOW_THE_LOG_START]) {
        let mut world = World::new(seed, Mistake::None);
        world.loses_logs = true;
        world.run().unwrap_or_else(|broken| panic!("seed {seed} with lost logs: {broken}"));
    }
}

#[test]
fn nothing_acknowledged_is_lost_when_removed_replicas_stay_eligible() {
    let seeds = std::env::var("SIM_SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(SEEDS);
    for seed in jackdaw_test_seeds::seeds(seeds.div_ceil(2)) {
        let mut world = World::new(seed, Mistake::None);
        world.loses_logs = seed % 3 == 0;
        world.require_confirmations();
        world.run().unwrap_or_else(|broken| panic!("seed {seed} with confirmations: {broken}"));
    }
}

#[test]
fn nothing_acknowledged_is_lost_when_followers_fetch_during_their_syncs() {
    let seeds = std::env::var("SIM_SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(SEEDS);
    for seed in jackdaw_test_seeds::seeds(seeds.div_ceil(4)) {
        let mut world = World::new(seed, Mistake::None);
        world.loses_logs = seed % 3 == 0;
        world.overlap_syncs();
        world.run().unwrap_or_else(|broken| panic!("seed {seed} with overlapped syncs: {broken}"));
    }
}

#[test]
fn a_leader_that_ignores_the_synced_offset_is_found() {
    is_found(Mistake::IgnoresSyncedOffset);
}

#[test]
fn a_leader_that_does_not_confirm_a_smaller_isr_is_found() {
    is_found(Mistake::SkipsConfirmation);
}

#[test]
fn a_broker_that_does_not_report_a_lost_log_is_found() {
    is_found(Mistake::HidesLostLog);
}

#[test]
fn a_seed_tells_the_same_story_every_time() {
    for seed in 0..20 {
        assert_eq!(outcome(seed, Mistake::None), outcome(seed, Mistake::None));
    }
}

fn is_found(mistake: Mistake) {
    // That brokers stand still afterwards shows something, but not the loss.
    let is_loss = |broken: &String| !broken.starts_with(world::STANDS_STILL);
    let loss = |seed| Some((seed, outcome(seed, mistake).err().filter(is_loss)?));
    let (seed, broken) = first_kept(0..SEEDS_FOR_A_MISTAKE).find_map(loss).expect("the mistake was not found");
    println!("{mistake:?} is found by seed {seed}: {broken}");
}

#[test]
fn a_follower_that_acknowledges_before_it_has_synced_is_found() {
    is_found(Mistake::AcknowledgesUnsynced);
}

#[test]
fn a_truncation_by_the_high_watermark_is_found() {
    is_found(Mistake::TruncatesByHighWatermark);
}

#[test]
fn a_leader_that_takes_fetches_of_every_epoch_is_found() {
    is_found(Mistake::ChecksNoEpoch);
}

#[test]
fn a_leader_that_does_not_wait_for_the_controller_to_shrink_the_isr_is_found() {
    is_found(Mistake::ShrinksByItself);
}

#[test]
fn a_restarted_broker_that_leads_by_what_was_known_before_it_registered_is_found() {
    is_found(Mistake::LeadsUnregistered);
}

#[test]
fn a_controller_that_takes_for_eligible_who_lacks_what_was_acknowledged_since_is_found() {
    is_found(Mistake::KeepsEligible);
}

#[test]
fn a_broker_that_acknowledges_by_a_lower_minimum_than_the_controller_knows_of_is_found() {
    is_found(Mistake::HidesItsMinimum);
}

#[test]
fn a_controller_that_takes_an_unregistered_broker_that_comes_back_for_the_one_it_knew_is_found() {
    is_found(Mistake::KnowsWhoWasUnregistered);
}

#[test]
fn a_last_replica_that_leads_with_an_empty_disk_is_found() {
    is_found(Mistake::LeadsWithNothing);
}

#[test]
fn a_leader_that_calls_records_deleted_which_its_followers_still_have_is_found() {
    is_found(Mistake::ForgetsWhoHasToDelete);
}

#[test]
fn a_leader_that_lets_somebody_join_below_the_high_watermark_it_is_about_to_raise_is_found() {
    is_found(Mistake::ForgetsWhatItWorkedOut);
}
