use super::*;
use crate::run::operator::plan::steps;
use crate::run::operator::step::{Action, Modifier};

const LONG: &str = "pair produce mirror+throttled+repeated wait trim consume promote+busy produce wait heal";

fn promotes_a_throttled_mirror(steps: &[Step]) -> bool {
    steps.iter().skip_while(|step| !step.has(Modifier::Throttled)).any(|step| step.action == Action::Promote)
}

#[test]
fn only_the_steps_and_modifiers_that_cause_the_failure_remain() {
    let shrunk = shrink(steps(LONG), |steps| Some(promotes_a_throttled_mirror(steps)));
    assert_eq!(shrunk, (steps("mirror+throttled promote"), true));
}

#[test]
fn a_search_that_ends_early_returns_a_failing_sequence_that_is_not_minimal() {
    let mut attempts = 0..2;
    let (shrunk, is_minimal) = shrink(steps(LONG), |steps| attempts.next().map(|_| promotes_a_throttled_mirror(steps)));
    assert!(!is_minimal && promotes_a_throttled_mirror(&shrunk) && shrunk.len() < steps(LONG).len());
}

#[test]
fn a_failure_that_does_not_repeat_keeps_its_sequence() {
    assert_eq!(shrink(steps(LONG), |_| Some(false)).0, steps(LONG));
}
