use super::*;

#[test]
fn an_observer_was_caught_up_when_it_last_had_all_that_there_was() {
    let told = |before: Option<Observer>, end, leaders_end, now_ms| {
        let heard = Observer::heard(before, end, leaders_end, now_ms);
        assert_eq!((heard.end, heard.heard_ms), (end, now_ms));
        heard
    };
    let new = told(None, 5, 10, 1_000);
    assert_eq!(new.caught_up_ms, -1);
    let behind = told(Some(new), 9, 20, 3_000);
    assert_eq!(behind.caught_up_ms, -1);
    // It has by now what there was at 3,000.
    let nearer = told(Some(behind), 20, 30, 5_000);
    assert_eq!(nearer.caught_up_ms, 3_000);
    assert_eq!(told(Some(nearer), 25, 40, 7_000).caught_up_ms, 3_000);
    assert_eq!(told(Some(nearer), 40, 40, 7_000).caught_up_ms, 7_000);
}
