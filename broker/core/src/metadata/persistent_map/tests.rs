use std::collections::BTreeSet;
use std::collections::btree_map::Entry;
use std::hash::{BuildHasher, RandomState};

use proptest::prelude::*;

use super::*;

#[derive(Clone, Default)]
struct Sum(u64);

impl Summary<u16, u8> for Sum {
    fn add(&mut self, _: &u16, value: &Arc<u8>) {
        self.0 += u64::from(**value);
    }

    fn remove(&mut self, _: &u16, value: &Arc<u8>) {
        self.0 -= u64::from(**value);
    }
}

fn changes() -> impl Strategy<Value = Vec<(u16, Option<u8>)>> {
    proptest::collection::vec((0..1_200u16, proptest::option::of(0..3u8)), 0..30)
}

/// Runs the same source text on either type of map, and formats its result.
macro_rules! edit {
    ($map:ident, $operation:ident, $key:ident, $value:ident) => {{
        let set = |old: &mut u8| std::mem::replace(old, $value);
        let result: &dyn fmt::Debug = match $operation {
            0 => &$map.entry($key).and_modify(|old| *old /= 2).or_insert($value),
            1 => &match $map.entry($key) {
                Entry::Occupied(entry) => entry.remove(),
                Entry::Vacant(entry) => *entry.insert($value),
            },
            2 => &$map.get_mut(&$key).map(set),
            3 => &$map.first_entry().map(|mut entry| entry.insert($value)),
            4 => &$map.last_entry().map(|mut entry| entry.insert($value)),
            5 => &$map.values_mut().nth(1).map(set),
            6 => &(&mut $map).into_iter().nth(2).map(|(_, old)| set(old)),
            7 => &$map.range_mut($key..).next().map(|(_, old)| set(old)),
            8 => &($map.pop_first(), $map.pop_last()),
            9 => &$map.remove_entry(&$key),
            10 => &$map.extract_if($key.., |_, old| *old < $value).collect::<Vec<_>>(),
            11 => &$map.split_off(&$key),
            12 => &{
                let mut other = BTreeMap::from([($key, $value), (3, 3)]);
                $map.append(&mut other);
                other
            },
            13 => &$map.insert($key, $value),
            14 => &$map.remove(&$key),
            _ => &($map.clone().into_keys(), $map.clone().into_values()),
        };
        format!("{result:?}")
    }};
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn each_version_reads_and_differs_like_a_btree_map(size in 0..600u16, rounds in proptest::collection::vec(changes(), 3)) {
        let mut model: BTreeMap<u16, u8> = (0..size).map(|key| (2 * key, 1)).collect();
        let mut map = PersistentMap::<u16, u8, Sum>::from(model.clone());
        for round in rounds {
            let (before, model_before) = (map.clone(), model.clone());
            for (key, value) in round {
                let (old, expected) = match value {
                    Some(value) => (map.insert(key, value), model.insert(key, value)),
                    None => (map.remove(&key), model.remove(&key)),
                };
                prop_assert_eq!(old, expected);
            }
            prop_assert!(map == model && before == model_before);
            prop_assert_eq!(map.summary().0, model.values().copied().map(u64::from).sum::<u64>());
            let keys: BTreeSet<&u16> = model.keys().chain(model_before.keys()).collect();
            let expected = keys.into_iter().map(|key| (key, model_before.get(key), model.get(key)));
            prop_assert!(map.changes_since(&before).eq(expected.filter(|(_, old, new)| old != new)));
            prop_assert_eq!(serde_json::to_string(&map).unwrap(), serde_json::to_string(&model).unwrap());
            // The copy for callers of earlier releases is recreated after a change.
            prop_assert_eq!(&**map, &model);
        }
    }

    #[test]
    fn edits_in_place_work_as_on_a_btree_map_and_update_the_summary(
        rounds in proptest::collection::vec(proptest::collection::vec((0..16, 0..12u16, any::<u8>()), 1..4), 20),
    ) {
        let entries = [(1, 1), (4, 2), (7, 3), (9, 4)];
        let (mut map, mut model) = (PersistentMap::<u16, u8, Sum>::from(entries), BTreeMap::from(entries));
        for round in rounds {
            let (before, model_before) = (map.clone(), model.clone());
            for (operation, key, value) in round {
                prop_assert_eq!(edit!(map, operation, key, value), edit!(model, operation, key, value));
            }
            prop_assert_eq!(map.summary().0, model.values().copied().map(u64::from).sum::<u64>());
            prop_assert!(map == model && before == model_before);
            prop_assert_eq!(map.changes_since(&before).next().is_none(), model == model_before);
            prop_assert_eq!((map.cmp(&before), map < before), (model.cmp(&model_before), model < model_before));
            let hasher = RandomState::new();
            prop_assert_eq!(hasher.hash_one(&map), hasher.hash_one(&model));
        }
    }
}
