use clap::ValueEnum;

use super::*;
use crate::run::operator::step::join;

#[test]
fn a_seed_always_draws_the_same_sequence_and_its_text_replays_it() {
    for seed in 0..1000 {
        assert_eq!(steps(&join(&draw(seed))), draw(seed));
    }
    assert_ne!(draw(1), draw(2));
}

#[test]
fn the_seeds_of_the_soak_tier_draw_every_action_and_modifier() {
    let drawn: Vec<Step> = (0..200).flat_map(draw).collect();
    for action in Action::value_variants() {
        assert!(drawn.iter().any(|step| step.action == *action), "{action:?}");
    }
    for modifier in Modifier::value_variants() {
        assert!(drawn.iter().any(|step| step.has(*modifier)), "{modifier:?}");
    }
}

#[test]
fn every_tenth_seed_follows_a_procedure_without_a_mistake() {
    for (seed, procedure) in [(0, MIGRATION), (10, FAILBACK), (20, FULL_RESTORE)] {
        assert_eq!(draw(seed)[0].action, Action::Strict);
        assert!(draw(seed).ends_with(&steps(procedure)));
    }
}

#[test]
fn an_unknown_word_is_rejected_with_the_known_ones() {
    assert!("promot".parse::<Step>().is_err_and(|error| error.contains("promote, failover")));
    assert!("promote+twice".parse::<Step>().is_err_and(|error| error.contains("repeated")));
}
