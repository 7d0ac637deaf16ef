use super::*;

/// The first observation of a producer to partition 0 that is sampled after every 1,000 records. Between two samples,
/// each replica on this node gets the records in `growth`.
fn first(hashes: &[Option<u64>], growth: &[i64], interval_ms: u64) -> Option<Observation> {
    let mut hot_keys = HotKeys::default();
    (0..100).find_map(|number: u64| {
        let keys = Keys { connection: 1, topic: Uuid::nil(), partition: 0, hashes, records: 1_000 };
        let end_offsets = || (0..).zip(growth.iter().map(|records| records * number as i64)).collect();
        hot_keys.sample(&keys, end_offsets, number * interval_ms)
    })
}

#[test]
fn a_key_that_overloads_one_partition_is_reported() {
    let found = first(&[Some(2), Some(1), Some(1), Some(1)], &[1_000, 100, 50], 100).unwrap();
    assert_eq!(
        found.evidence,
        "12000 records with one key in 1.6 s (75 % of those sampled) went to partition 0; \
         the next busiest partition on this broker got 1600"
    );
}

#[test]
fn keys_that_do_no_harm_are_not_reported() {
    assert_eq!(first(&[None; 4], &[1_000, 0], 100), None, "null keys");
    assert_eq!(first(&[Some(1), Some(2), Some(3)], &[1_000, 0], 100), None, "many keys");
    assert_eq!(first(&[Some(1)], &[1_000], 100), None, "one partition");
    assert_eq!(first(&[Some(1)], &[1_000, 900, 0], 100), None, "each producer has its own key");
    assert_eq!(first(&[Some(1)], &[1_000, 0], 7_000), None, "a low rate");
}

#[test]
fn candidates_are_bounded_and_expire() {
    let mut hot_keys = HotKeys::default();
    let mut sample = |connection, now_ms| {
        let keys = Keys { connection, topic: Uuid::nil(), partition: 0, hashes: &[Some(1)], records: 1_000 };
        hot_keys.sample(&keys, || vec![(0, 0), (1, 0)], now_ms);
        hot_keys.candidates.len()
    };
    assert_eq!((0..1_000).map(|connection| sample(connection, 0)).max(), Some(MAX_CANDIDATES));
    assert_eq!(sample(0, SAMPLES.within_ms + 1), 1);
}
