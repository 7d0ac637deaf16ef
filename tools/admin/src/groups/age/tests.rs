use super::*;

const NOW: i64 = 1_800_000_000_000;
const HOUR: i64 = 3_600_000;

/// The age that the search finds in a log of offsets and timestamps, and its number of lookups.
fn search(log: &[(i64, i64)], offset: i64) -> (Option<i64>, usize) {
    let (mut search, mut lookups) = (Search::new(offset), 0);
    while let Some(time) = search.next_time(NOW) {
        let (offset, timestamp) = log.iter().copied().find(|(_, timestamp)| *timestamp >= time).unwrap_or((-1, -1));
        search.learn(NOW, time, Located { offset, timestamp });
        lookups += 1;
        assert!(lookups < 20, "{search:?}");
    }
    (search.age(), lookups)
}

#[test]
fn the_age_of_any_record_is_found_in_a_dozen_lookups() {
    let log: Vec<(i64, i64)> = (0..10_000_i64).map(|offset| (offset, NOW - (10_000 - offset).pow(2) * 6)).collect();
    for &(offset, timestamp) in log.iter().step_by(97) {
        let ((found, lookups), age) = (search(&log, offset), NOW - timestamp);
        let error = found.unwrap() - age;
        assert!((0..=PRECISION_MS.max(age / 49)).contains(&error) && lookups <= 12, "{offset}: {error}, {lookups}");
    }
}

#[test]
fn a_consumer_that_keeps_up_takes_one_lookup() {
    assert_eq!(search(&[(0, NOW - HOUR), (1, NOW - 300), (2, NOW - 300)], 2), (Some(300), 1));
}

#[test]
fn bursts_deleted_records_and_future_timestamps_have_an_age() {
    let burst = [(5, NOW - HOUR), (6, NOW - HOUR), (7, NOW - HOUR), (8, NOW - 5)];
    assert_eq!([search(&burst, 7).0, search(&burst, 2).0], [Some(HOUR); 2]);
    assert_eq!(search(&[(0, NOW + HOUR)], 0).0, Some(0));
}

#[test]
fn the_age_is_unknown_without_timestamps() {
    assert_eq!(search(&[(0, -1), (1, -1)], 1).0, None);
}

#[test]
fn groups_in_one_partition_share_their_lookups() {
    let searches: Vec<(Key, Search)> = (0..1000).map(|offset| (("t".to_owned(), 0), Search::new(offset))).collect();
    assert_eq!(next_lookups(&searches, NOW).len(), 1);
}
