use super::*;

#[test]
fn only_the_recovery_after_lost_writes_may_discard_committed_records() {
    let directory = tempfile::tempdir().unwrap();
    let log = directory.path().join("node-2.log");
    let complaint = |lines: &[&str], lost_writes: &[u64]| {
        std::fs::write(&log, lines.concat()).unwrap();
        unexplained(&log, 2, lost_writes)
    };
    let (ready, recovery) = ("ready: node 2\n", "ERROR discarded committed records reason=\"recovery\"\n");
    let divergence = "ERROR discarded committed records reason=\"divergence\"\n";
    let cut = [ready.len() as u64];
    assert_eq!(complaint(&[ready, "INFO set discarded records aside\n"], &[]), None);
    assert_eq!(complaint(&[ready, recovery, ready], &cut), None);
    assert!(complaint(&[ready, recovery, ready], &[]).is_some(), "after a kill");
    assert!(complaint(&[ready, ready, recovery], &cut).is_some(), "at a later startup");
    let weak = "ERROR discarded committed records topic=mixed-acks partition=0\n";
    assert!(complaint(&[ready, weak], &cut).is_none() && complaint(&[ready, weak], &[]).is_some());
    let found = complaint(&[ready, divergence, ready, divergence], &cut).unwrap();
    assert!(loss::is_marked(&found) && found.contains("explains: 2; the first: ERROR"), "{found}");
}

#[test]
fn settings_that_promise_less_allow_incidents() {
    let allows = |setting: &str| are_allowed([&setting.to_owned()]);
    assert!(allows("write.caching=true") && allows("unclean.leader.election.enable = TRUE"));
    assert!(!allows("write.caching=false") && !allows("preallocate=true"));
}
