use super::*;
use proptest::prelude::*;
use std::collections::HashMap;

fn put(map: &mut KeyMap, key: &[u8], offset: i64) -> bool {
    let hash = map.hash(key);
    map.put_all(&[(hash, offset)]) == 1
}

fn get(map: &KeyMap, key: &[u8]) -> i64 {
    let mut found = Vec::new();
    map.get_all(&[map.hash(key)], &mut found);
    found[0]
}

proptest! {
    #[test]
    fn it_agrees_with_a_hash_map(keys in prop::collection::vec(0u16..2000, 1..3000)) {
        let mut map = KeyMap::new(1 << 20, 0.9);
        map.clear(0..keys.len() as i64);
        let mut model = HashMap::new();
        for (offset, key) in keys.iter().enumerate() {
            prop_assert!(put(&mut map, &key.to_be_bytes(), offset as i64));
            model.insert(*key, offset as i64);
        }
        prop_assert_eq!(map.len(), model.len());
        for key in 0u16..2000 {
            prop_assert_eq!(get(&map, &key.to_be_bytes()), model.get(&key).copied().unwrap_or(-1));
        }
    }

    #[test]
    fn a_bit_is_set_where_a_later_offset_has_the_key_as_far_as_there_are_bits(
        rounds in prop::collection::vec((0i64..1000, prop::collection::vec(0u8..100, 1..2000)), 1..4),
    ) {
        const BITS: i64 = 1024;
        let mut map = KeyMap::new(BITS as usize / 8 * BITS_SHARE, 0.95);
        for (from, keys) in rounds {
            let to = from + keys.len() as i64;
            map.clear(from..to);
            let (mut last, mut superseded) = (HashMap::new(), Vec::new());
            for (offset, key) in (from..).zip(keys) {
                if put(&mut map, &[key], offset) {
                    superseded.extend(last.insert(key, offset));
                }
            }
            let known = from..to.min(from + BITS);
            for offset in from - 70..to + 70 {
                let (is_known, bits) = (known.contains(&offset), map.superseded());
                prop_assert_eq!((bits.knows(from, offset), bits.knows(offset, from)), (is_known, is_known));
                prop_assert_eq!(bits.contains(offset), is_known && superseded.contains(&offset));
            }
        }
    }
}

#[test]
fn a_full_map_takes_no_new_key_and_still_updates_the_old_ones() {
    let mut map = KeyMap::new(100_000, 0.9);
    map.clear(0..i64::MAX);
    let fits = (0..10_000).take_while(|i: &i64| put(&mut map, &i.to_be_bytes(), *i)).count();
    assert!((3400..=3600).contains(&fits), "{fits}");
    assert!(!put(&mut map, b"another", 7));
    for i in 0..fits as i64 {
        assert_eq!(get(&map, &i.to_be_bytes()), i);
        assert!(put(&mut map, &i.to_be_bytes(), i + 1_000_000));
    }
    assert_eq!(get(&map, b"another"), -1);
    map.clear(0..10);
    assert_eq!((map.len(), get(&map, &0i64.to_be_bytes())), (0, -1));
}

#[test]
fn its_memory_is_bounded_and_small_for_few_keys() {
    let mut map = KeyMap::new(1 << 20, 0.9);
    map.clear(0..100);
    assert!(map.slots.len() * SLOT_BYTES + map.superseded.bytes() < 20_000);
    map.clear(0..i64::MAX);
    assert!(map.slots.len() * SLOT_BYTES + map.superseded.bytes() <= 1 << 20);
    assert!(map.limit * SLOT_BYTES > 900 * 1024);
}
