use super::*;

#[test]
fn memory_is_bounded_whatever_is_viewed() {
    let mut history = History::default();
    for second in 0..2 * MAX_POINTS as i64 {
        history.add_traffic(second * 1000, &Rates::default());
        history.view(Subject::Topic(second.to_string()));
    }
    assert_eq!(history.tracks.len(), MAX_TRACKS);
    assert_eq!(history.view(Subject::Cluster)["time"].len(), MAX_POINTS);
}

#[test]
fn a_failed_sample_is_a_gap_and_an_old_one_is_dropped() {
    let mut history = History::default();
    history.add_lag(1000, Some(&Groups::default()));
    history.add_lag(2000, None);
    assert_eq!(history.view(Subject::AllGroups)["lag"], [Some(0.0), None]);
    history.add_lag(1500 + MAX_AGE_MS, Some(&Groups::default()));
    assert_eq!(history.view(Subject::AllGroups)["lag"], [None, Some(0.0)]);
}
