//! Operations of `BTreeMap` for the fields that were released with that type. Most of them copy all entries.

use std::collections::{BTreeMap, btree_map};

use crate::metadata::persistent_map::{PersistentMap, Summary};

impl<K: Ord + Clone, V: Clone, S: Summary<K, V>> PersistentMap<K, V, S> {
    /// [`BTreeMap::clear`].
    #[doc(hidden)]
    pub fn clear(&mut self) {
        *self = Self::new();
    }

    /// [`BTreeMap::retain`].
    #[doc(hidden)]
    pub fn retain(&mut self, keep: impl FnMut(&K, &mut V) -> bool) {
        let mut entries = BTreeMap::from(std::mem::take(self));
        entries.retain(keep);
        *self = entries.into();
    }
}

impl<K: Ord, V: Clone, S: Summary<K, V>> Extend<(K, V)> for PersistentMap<K, V, S> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord + Clone, V: Clone, S> From<PersistentMap<K, V, S>> for BTreeMap<K, V> {
    fn from(map: PersistentMap<K, V, S>) -> Self {
        map.iter().map(|(key, value)| (key.clone(), value.clone())).collect()
    }
}

impl<K: Ord + Clone, V: Clone, S> IntoIterator for PersistentMap<K, V, S> {
    type Item = (K, V);
    type IntoIter = btree_map::IntoIter<K, V>;

    fn into_iter(self) -> Self::IntoIter {
        BTreeMap::from(self).into_iter()
    }
}
