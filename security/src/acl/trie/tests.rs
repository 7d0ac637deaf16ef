use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

type Model = BTreeMap<(String, bool), u8>;

fn matches(trie: &Trie<u8>, name: &str) -> Vec<u8> {
    let mut found = Vec::new();
    trie.for_each_match(name, |value| found.push(*value));
    found
}

proptest! {
    #[test]
    fn every_version_of_a_trie_matches_like_a_map(
        changes in proptest::collection::vec(("[abé]{0,4}", any::<bool>(), any::<Option<u8>>()), 0..60),
        names in proptest::collection::vec("[abé]{0,5}", 8),
    ) {
        let pattern = |is_literal| if is_literal { PatternType::Literal } else { PatternType::Prefixed };
        let (mut trie, mut model, mut versions) = (Trie::default(), Model::new(), Vec::new());
        for (name, is_literal, value) in changes {
            trie.update(pattern(is_literal), &name, |slot| *slot = value);
            match value {
                Some(value) => model.insert((name, is_literal), value),
                None => model.remove(&(name, is_literal)),
            };
            versions.push((trie.clone(), model.clone()));
        }
        for (trie, model) in &versions {
            prop_assert_eq!(trie.values().count(), model.len());
            for name in &names {
                let expected = model.iter().filter(|((key, is_literal), _)| {
                    if *is_literal { key == name } else { name.starts_with(key.as_str()) }
                });
                prop_assert_eq!(matches(trie, name), expected.map(|(_, value)| *value).collect::<Vec<_>>());
            }
        }
        for (name, is_literal) in model.into_keys() {
            trie.update(pattern(is_literal), &name, |slot| *slot = None);
        }
        prop_assert!(trie.is_empty());
    }
}

#[test]
fn deeply_nested_prefixes_do_not_overflow_the_stack() {
    let nest = || {
        let (name, mut trie) = ("a".repeat(5_000), Trie::default());
        // Longest first, so that each insertion is next to the root.
        (1..=name.len()).rev().for_each(|len| trie.update(PatternType::Prefixed, &name[..len], |slot| *slot = Some(1)));
        trie.update(PatternType::Literal, &name, |slot| *slot = Some(2));
        assert_eq!((matches(&trie, &name).len(), trie.values().count()), (5_001, 5_001));
    };
    std::thread::Builder::new().stack_size(64 << 10).spawn(nest).unwrap().join().unwrap();
}
