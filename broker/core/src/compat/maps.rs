//! Operations of `BTreeMap` for the fields that were released with that type. Most of them copy all entries.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::{BTreeMap, btree_map};
use std::hash::{Hash, Hasher};
use std::ops::RangeBounds;

use crate::metadata::persistent_map::{PersistentMap, Summary};

impl<K: Ord + Clone, V: Clone, S: Summary<K, V>> PersistentMap<K, V, S> {
    /// [`BTreeMap::clear`].
    pub fn clear(&mut self) {
        *self = Self::new();
    }

    /// [`BTreeMap::retain`].
    pub fn retain(&mut self, keep: impl FnMut(&K, &mut V) -> bool) {
        let mut entries = BTreeMap::from(std::mem::take(self));
        entries.retain(keep);
        *self = entries.into();
    }

    /// [`BTreeMap::entry`].
    pub fn entry(&mut self, key: K) -> btree_map::Entry<'_, K, V> {
        self.as_mut().entry(key)
    }

    /// [`BTreeMap::first_entry`].
    pub fn first_entry(&mut self) -> Option<btree_map::OccupiedEntry<'_, K, V>> {
        self.as_mut().first_entry()
    }

    /// [`BTreeMap::last_entry`].
    pub fn last_entry(&mut self) -> Option<btree_map::OccupiedEntry<'_, K, V>> {
        self.as_mut().last_entry()
    }

    /// [`BTreeMap::get_mut`].
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.as_mut().get_mut(key)
    }

    /// [`BTreeMap::iter_mut`].
    pub fn iter_mut(&mut self) -> btree_map::IterMut<'_, K, V> {
        self.as_mut().iter_mut()
    }

    /// [`BTreeMap::values_mut`].
    pub fn values_mut(&mut self) -> btree_map::ValuesMut<'_, K, V> {
        self.as_mut().values_mut()
    }

    /// [`BTreeMap::range_mut`].
    pub fn range_mut<Q: Ord + ?Sized, R: RangeBounds<Q>>(&mut self, range: R) -> btree_map::RangeMut<'_, K, V>
    where
        K: Borrow<Q>,
    {
        self.as_mut().range_mut(range)
    }

    /// [`BTreeMap::pop_first`].
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        self.as_mut().pop_first()
    }

    /// [`BTreeMap::pop_last`].
    pub fn pop_last(&mut self) -> Option<(K, V)> {
        self.as_mut().pop_last()
    }

    /// [`BTreeMap::remove_entry`].
    pub fn remove_entry<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        self.as_mut().remove_entry(key)
    }

    /// [`BTreeMap::extract_if`].
    pub fn extract_if<F, R>(&mut self, range: R, extract: F) -> btree_map::ExtractIf<'_, K, V, R, F>
    where
        F: FnMut(&K, &mut V) -> bool,
        R: RangeBounds<K>,
    {
        self.as_mut().extract_if(range, extract)
    }

    /// [`BTreeMap::split_off`].
    pub fn split_off<Q: Ord + ?Sized>(&mut self, key: &Q) -> BTreeMap<K, V>
    where
        K: Borrow<Q>,
    {
        self.as_mut().split_off(key)
    }

    /// [`BTreeMap::append`], from either type of map.
    pub fn append(&mut self, other: &mut (impl Default + IntoIterator<Item = (K, V)>)) {
        self.extend(std::mem::take(other));
    }

    /// [`BTreeMap::into_keys`].
    pub fn into_keys(self) -> btree_map::IntoKeys<K, V> {
        BTreeMap::from(self).into_keys()
    }

    /// [`BTreeMap::into_values`].
    pub fn into_values(self) -> btree_map::IntoValues<K, V> {
        BTreeMap::from(self).into_values()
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

impl<'a, K: Ord + Clone, V: Clone, S: Summary<K, V>> IntoIterator for &'a mut PersistentMap<K, V, S> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = btree_map::IterMut<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}

impl<K: Ord, V, S: Summary<K, V>, const N: usize> From<[(K, V); N]> for PersistentMap<K, V, S> {
    fn from(entries: [(K, V); N]) -> Self {
        entries.into_iter().collect()
    }
}

impl<K: Ord, V: PartialOrd, S> PartialOrd for PersistentMap<K, V, S> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.iter().partial_cmp(other)
    }
}

impl<K: Ord, V: Ord, S> Ord for PersistentMap<K, V, S> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter().cmp(other)
    }
}

impl<K: Ord + Hash, V: Hash, S> Hash for PersistentMap<K, V, S> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        self.iter().for_each(|entry| entry.hash(state));
    }
}
