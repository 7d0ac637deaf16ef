use super::*;

#[test]
fn a_failure_is_told_once_and_again_when_it_changes_or_comes_back() {
    let last_failure = LastLoggedFailure::default();
    let is_new = |failure: &str| last_failure.clone().is_new(failure.to_owned());
    assert_eq!(["a", "a", "b", "b", "a"].map(is_new), [true, false, true, false, true]);
    last_failure.forget();
    assert!(is_new("a"));
}
