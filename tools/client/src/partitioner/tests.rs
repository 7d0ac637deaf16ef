use super::*;

#[test]
fn keys_hash_as_in_kafkas_clients() {
    for (key, hash) in [
        ("21", -973_932_308),
        ("foobar", -790_332_482),
        ("a-little-bit-long-string", -985_981_536),
        ("a-little-bit-longer-string", -1_486_304_829),
        ("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58_897_971),
        ("abc", 479_470_107),
    ] {
        assert_eq!(murmur2(key.as_bytes()) as i32, hash, "{key}");
    }
}

#[test]
fn a_key_has_one_partition_within_the_topic() {
    for count in [1, 2, 7, 100] {
        for key in 0..1000u32 {
            let partition = partition_of_key(&key.to_be_bytes(), count);
            assert!((0..count).contains(&partition));
            assert_eq!(partition, partition_of_key(&key.to_be_bytes(), count));
        }
    }
}

#[test]
fn records_without_key_stay_until_a_batch_is_sent() {
    let mut sticky = Sticky::new(vec![0, 1, 2]);
    let first = sticky.current();
    sticky.sent((first + 1) % 3);
    assert_eq!(sticky.current(), first);
    sticky.sent(first);
    assert_ne!(sticky.current(), first);
    let mut only = Sticky::new(vec![0]);
    only.sent(0);
    assert_eq!(only.current(), 0);
    only.choose_among(vec![4]);
    assert_eq!(only.current(), 4);
}
