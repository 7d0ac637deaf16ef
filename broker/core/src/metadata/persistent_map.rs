//! A sorted map whose clones share their memory, so that changing a clone costs only the change.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Index;
use std::sync::Arc;

use equivalent::{Comparable, Equivalent};
use imbl::OrdMap;
use imbl::ordmap::DiffItem;
use imbl::shared_ptr::DefaultSharedPtr;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Data that is derived from all entries of a map, such as a sum or an index, and updated with each change. It is cloned with
/// the map, so its clone must be cheap.
pub trait Summary<K, V>: Clone + Default {
    /// An entry was added.
    fn add(&mut self, key: &K, value: &Arc<V>);
    /// An entry was removed.
    fn remove(&mut self, key: &K, value: &Arc<V>);
}

/// For a map from which nothing is derived.
impl<K, V> Summary<K, V> for () {
    fn add(&mut self, _: &K, _: &Arc<V>) {}
    fn remove(&mut self, _: &K, _: &Arc<V>) {}
}

/// A sorted map with a [`Summary`] of its entries. It reads and serializes like a [`BTreeMap`].
pub struct PersistentMap<K, V, S> {
    /// A change copies a few nodes, and with them only pointers.
    entries: OrdMap<Arc<K>, Arc<V>>,
    summary: S,
}

/// A borrowed form of a key, such as a `str` for a `String`.
struct Borrowed<'a, Q: ?Sized>(&'a Q);

impl<K: Borrow<Q>, Q: Ord + ?Sized> Equivalent<Arc<K>> for Borrowed<'_, Q> {
    fn equivalent(&self, key: &Arc<K>) -> bool {
        self.compare(key).is_eq()
    }
}

impl<K: Borrow<Q>, Q: Ord + ?Sized> Comparable<Arc<K>> for Borrowed<'_, Q> {
    fn compare(&self, key: &Arc<K>) -> Ordering {
        Q::cmp(self.0, K::borrow(key))
    }
}

impl<K: Ord, V, S> PersistentMap<K, V, S> {
    /// The number of entries.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether the map has no entry.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The value of a key.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.entries.get(&Borrowed(key)).map(|value| &**value)
    }

    /// The stored key and its value.
    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        self.entries.get_key_value(&Borrowed(key)).map(|(key, value)| (&**key, &**value))
    }

    /// Whether the key exists.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    /// All entries, sorted by key.
    pub fn iter(&self) -> Iter<'_, K, V> {
        self.entries.iter().map(|(key, value)| (&**key, &**value))
    }

    /// All keys, sorted.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + ExactSizeIterator + Clone {
        self.iter().map(|(key, _)| key)
    }

    /// All values, sorted by key.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + ExactSizeIterator + Clone {
        self.iter().map(|(_, value)| value)
    }

    /// The data derived from all entries.
    pub fn summary(&self) -> &S {
        &self.summary
    }

    /// The entries that differ from `before`: the key, the old value and the new value. Memory that both maps share is
    /// skipped, so comparing with an earlier version costs what changed since.
    pub fn changes_since<'a>(&'a self, before: &'a Self) -> impl Iterator<Item = (&'a K, Option<&'a V>, Option<&'a V>)>
    where
        V: Eq,
    {
        before.entries.diff(&self.entries).map(|change| match change {
            DiffItem::Add(key, new) => (&**key, None, Some(&**new)),
            DiffItem::Update { old: (key, old), new: (_, new) } => (&**key, Some(&**old), Some(&**new)),
            DiffItem::Remove(key, old) => (&**key, Some(&**old), None),
        })
    }
}

impl<K: Ord, V, S: Summary<K, V>> PersistentMap<K, V, S> {
    /// An empty map.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the value of a key, and returns the previous one.
    pub fn insert(&mut self, key: K, value: V) -> Option<V>
    where
        V: Clone,
    {
        self.put(key, value).map(Arc::unwrap_or_clone)
    }

    fn put(&mut self, key: K, value: V) -> Option<Arc<V>> {
        let (key, value) = (Arc::new(key), Arc::new(value));
        let Self { entries, summary } = self;
        let old = entries.insert(key.clone(), value.clone());
        if let Some(old) = &old {
            summary.remove(&key, old);
        }
        summary.add(&key, &value);
        old
    }

    /// Removes a key, and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        V: Clone,
    {
        let Self { entries, summary } = self;
        let (key, old) = entries.remove_with_key(&Borrowed(key))?;
        summary.remove(&key, &old);
        Some(Arc::unwrap_or_clone(old))
    }
}

/// The iterator over the entries of a [`PersistentMap`].
pub(crate) type Iter<'a, K, V> = std::iter::Map<
    imbl::ordmap::Iter<'a, Arc<K>, Arc<V>, DefaultSharedPtr>,
    fn((&'a Arc<K>, &'a Arc<V>)) -> (&'a K, &'a V),
>;

impl<'a, K: Ord, V, S> IntoIterator for &'a PersistentMap<K, V, S> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Iter<'a, K, V> {
        self.iter()
    }
}

impl<K: Ord + Borrow<Q>, Q: Ord + ?Sized, V, S> Index<&Q> for PersistentMap<K, V, S> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the map has no such key")
    }
}

impl<K, V, S: Clone> Clone for PersistentMap<K, V, S> {
    fn clone(&self) -> Self {
        PersistentMap { entries: self.entries.clone(), summary: self.summary.clone() }
    }
}

impl<K, V, S: Default> Default for PersistentMap<K, V, S> {
    fn default() -> Self {
        PersistentMap { entries: OrdMap::new(), summary: S::default() }
    }
}

impl<K: Ord, V: PartialEq, S> PartialEq for PersistentMap<K, V, S> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.iter().eq(other)
    }
}

impl<K: Ord, V: Eq, S> Eq for PersistentMap<K, V, S> {}

impl<K: Ord, V: PartialEq, S> PartialEq<BTreeMap<K, V>> for PersistentMap<K, V, S> {
    fn eq(&self, other: &BTreeMap<K, V>) -> bool {
        self.len() == other.len() && self.iter().eq(other)
    }
}

impl<K: Ord + fmt::Debug, V: fmt::Debug, S> fmt::Debug for PersistentMap<K, V, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self).finish()
    }
}

impl<K: Ord, V, S: Summary<K, V>> FromIterator<(K, V)> for PersistentMap<K, V, S> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        for (key, value) in entries {
            map.put(key, value);
        }
        map
    }
}

impl<K: Ord, V, S: Summary<K, V>> From<BTreeMap<K, V>> for PersistentMap<K, V, S> {
    fn from(entries: BTreeMap<K, V>) -> Self {
        entries.into_iter().collect()
    }
}

impl<K: Ord + Serialize, V: Serialize, S> Serialize for PersistentMap<K, V, S> {
    fn serialize<To: Serializer>(&self, to: To) -> Result<To::Ok, To::Error> {
        to.collect_map(self)
    }
}

impl<'de, K: Ord + Deserialize<'de>, V: Deserialize<'de>, S: Summary<K, V>> Deserialize<'de>
    for PersistentMap<K, V, S>
{
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        BTreeMap::<K, V>::deserialize(from).map(Self::from)
    }
}

#[cfg(test)]
mod tests;
