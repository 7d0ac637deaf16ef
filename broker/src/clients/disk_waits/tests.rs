use super::*;

fn key(access: Access, topic: &str) -> Key {
    let (client_id, principal) = ("app".into(), "User:a".into());
    Key { access, topic: topic.into(), client_id, principal, host: [127, 0, 0, 1].into() }
}

fn waited(waits: &DiskWaits, now_ms: u64) -> (Vec<u64>, u64) {
    let recent = waits.recent(now_ms);
    (recent.waited_ms.iter().map(|(_, waited_ms)| *waited_ms).collect(), recent.window_ms)
}

#[test]
fn concurrent_waits_count_once_and_expire() {
    let (mut waits, key) = (DiskWaits::default(), key(Access::Write, "import"));
    assert!(waits.begin(&key, 14_000) && waits.begin(&key, 14_500));
    waits.end(&key, 15_500);
    waits.end(&key, 16_000);
    assert_eq!(waited(&waits, 17_000), (vec![2_000], 7_000));
    assert_eq!(waited(&waits, 21_000), (vec![1_000], 6_000));
    assert_eq!(waited(&waits, 25_000), (vec![], 5_000));
}

#[test]
fn a_wait_that_has_not_ended_fills_the_window() {
    let mut waits = DiskWaits::default();
    assert!(waits.begin(&key(Access::Write, "import"), 1_000));
    assert_eq!(waited(&waits, 3_000), (vec![2_000], 3_000));
    assert_eq!(waited(&waits, 62_000), (vec![7_000], 7_000));
}

#[test]
fn a_consumer_of_many_topics_hides_no_producer_and_its_entries_are_freed() {
    let mut waits = DiskWaits::default();
    for key in (0..MAX_ENTRIES).map(|index| key(Access::Read, &index.to_string())) {
        assert!(waits.begin(&key, 0));
        waits.end(&key, 10);
    }
    assert!(!waits.recent(10).is_truncated);
    assert!(!waits.begin(&key(Access::Read, "another"), 10) && waits.recent(10).is_truncated);
    assert!(waits.begin(&key(Access::Write, "import"), 10));
    assert!(waits.begin(&key(Access::Read, "another"), 10_000) && !waits.recent(10_000).is_truncated);
}
