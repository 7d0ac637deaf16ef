//! The last offset of each key, in a bounded amount of memory: 24 bytes a key.
//!
//! A key is known by 128 bits of SipHash under a secret of the process, so that nobody can craft two keys that are taken
//! for one. The entries are kept in the order of their hashes as far as the table allows (linear probing, sorted within
//! each run): the search for a key that is not there ends early, and the table may be nearly full.

use std::hint::black_box;
use std::ops::Range;

use siphasher::sip128::SipHasher13;
use uuid::Uuid;

use super::superseded::Superseded;

/// High half, low half, offset + 1; a third word of 0 is a free slot.
type Slot = [u64; 3];

const SLOT_BYTES: usize = size_of::<Slot>();
/// Slots behind the last home, for the run that begins there.
const TAIL: usize = 256;
/// A table is never smaller.
const HOMES_MIN: usize = 16;
/// A table that is not at its bound is at most this full, in percent.
const RELAXED_PERCENT: u64 = 67;
/// Hashes whose slots are asked for together, so that the waits for memory overlap.
const TOGETHER: usize = 64;
/// One of so many bytes is for the bits of superseded records: three bits for each slot of the table.
const BITS_SHARE: usize = 64;

/// The hash of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KeyHash(u64, u64);

/// The map.
pub(crate) struct KeyMap {
    hasher: SipHasher13,
    slots: Vec<Slot>,
    /// Slots that are a home; the tail comes on top.
    homes: usize,
    homes_max: usize,
    load_factor: f64,
    len: usize,
    limit: usize,
    superseded: Superseded,
    superseded_bytes: usize,
}

impl KeyMap {
    /// A map that never takes more than `bytes`, and is full when this share of them is used.
    pub(crate) fn new(bytes: usize, load_factor: f64) -> KeyMap {
        let (secret, _) = Uuid::new_v4().as_u64_pair();
        let (other, _) = Uuid::new_v4().as_u64_pair();
        let superseded_bytes = bytes / BITS_SHARE;
        KeyMap {
            hasher: SipHasher13::new_with_keys(secret, other),
            slots: Vec::new(),
            homes: 0,
            homes_max: ((bytes - superseded_bytes) / SLOT_BYTES).saturating_sub(TAIL).max(HOMES_MIN),
            load_factor: load_factor.clamp(0.1, 0.95),
            len: 0,
            limit: 0,
            superseded: Superseded::default(),
            superseded_bytes,
        }
    }

    /// Forgets everything, and gets ready for the keys of these offsets: a few take little memory.
    pub(crate) fn clear(&mut self, offsets: Range<i64>) {
        let expected = u64::try_from(offsets.end.saturating_sub(offsets.start)).unwrap_or(0);
        self.superseded.clear(offsets, self.superseded_bytes);
        let relaxed = usize::try_from(expected.saturating_mul(100) / RELAXED_PERCENT).unwrap_or(usize::MAX);
        self.homes = relaxed.clamp(HOMES_MIN, self.homes_max);
        self.limit = if self.homes < self.homes_max {
            self.homes
        } else {
            ((self.homes_max as f64 * self.load_factor) as usize).max(1)
        };
        self.len = 0;
        let slots = self.homes + TAIL;
        if self.slots.len() < slots {
            self.slots = Vec::new(); // before the larger one is asked for
            self.slots = vec![[0; 3]; slots];
        } else {
            self.slots[..slots].fill([0; 3]);
        }
    }

    /// How many keys there are.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// The offsets that were noted for a key, and gave way to a later one.
    pub(crate) fn superseded(&self) -> &Superseded {
        &self.superseded
    }

    #[inline]
    pub(crate) fn hash(&self, key: &[u8]) -> KeyHash {
        let hash = self.hasher.hash(key);
        KeyHash(hash.h1, hash.h2)
    }

    /// Notes the offsets of keys, which rise; how many were noted before the map was full.
    pub(crate) fn put_all(&mut self, keys: &[(KeyHash, i64)]) -> usize {
        let mut done = 0;
        for some in keys.chunks(TOGETHER) {
            self.touch(some.iter().map(|(hash, _)| *hash));
            for &(hash, offset) in some {
                if !self.put(hash, offset) {
                    return done;
                }
                done += 1;
            }
        }
        done
    }

    /// The last offset of each key, or -1, into `found`.
    pub(crate) fn get_all(&self, keys: &[KeyHash], found: &mut Vec<i64>) {
        found.clear();
        for some in keys.chunks(TOGETHER) {
            self.touch(some.iter().copied());
            found.extend(some.iter().map(|&hash| self.get(hash)));
        }
    }

    /// Loads are independent of one another here: the processor has many of them under way at once.
    #[inline]
    fn touch(&self, keys: impl Iterator<Item = KeyHash>) {
        let sum = keys.fold(0u64, |sum, hash| sum ^ self.slots[self.home(hash)][2]);
        black_box(sum);
    }

    #[inline]
    fn home(&self, hash: KeyHash) -> usize {
        ((u128::from(hash.0) * self.homes as u128) >> 64) as usize
    }

    /// The last offset of a key, or -1.
    pub(crate) fn get(&self, hash: KeyHash) -> i64 {
        for slot in &self.slots[self.home(hash)..self.homes + TAIL] {
            if slot[2] == 0 {
                return -1;
            }
            match KeyHash(slot[0], slot[1]).cmp(&hash) {
                std::cmp::Ordering::Less => {}
                std::cmp::Ordering::Equal => return slot[2] as i64 - 1,
                std::cmp::Ordering::Greater => return -1,
            }
        }
        -1
    }

    /// `false` when there is no room for another key.
    fn put(&mut self, hash: KeyHash, offset: i64) -> bool {
        let entry = [hash.0, hash.1, offset as u64 + 1];
        let end = self.homes + TAIL;
        let mut at = self.home(hash);
        while at < end {
            let slot = &mut self.slots[at];
            if slot[2] == 0 {
                break;
            }
            match KeyHash(slot[0], slot[1]).cmp(&hash) {
                std::cmp::Ordering::Less => at += 1,
                std::cmp::Ordering::Equal => {
                    self.superseded.insert(slot[2] as i64 - 1);
                    slot[2] = entry[2];
                    return true;
                }
                std::cmp::Ordering::Greater => break,
            }
        }
        if self.len >= self.limit {
            return false;
        }
        let Some(free) = self.slots[at..end].iter().position(|slot| slot[2] == 0) else { return false };
        self.slots.copy_within(at..at + free, at + 1);
        self.slots[at] = entry;
        self.len += 1;
        true
    }
}

#[cfg(test)]
mod tests;
