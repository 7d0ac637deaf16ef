use std::collections::BTreeSet;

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
        }
    }
}
