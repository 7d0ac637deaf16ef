//! A bit for each offset at the front of the dirty part: whether a later record has the same key. The map sets them as it
//! learns the keys, so that the rewrite judges these records without a hash and without a look into the table.

use std::ops::Range;

const WORD: u64 = u64::BITS as u64;

/// The bits.
#[derive(Default)]
pub(crate) struct Superseded {
    /// Those that have a bit.
    offsets: Range<i64>,
    words: Vec<u64>,
}

impl Superseded {
    /// Forgets everything, and has a bit for as many of `offsets`, from the first on, as fit into `bytes`.
    pub(crate) fn clear(&mut self, offsets: Range<i64>, bytes: usize) {
        let wanted = u64::try_from(offsets.end.saturating_sub(offsets.start)).unwrap_or(0);
        let bits = wanted.min((bytes / size_of::<u64>()) as u64 * WORD);
        self.offsets = offsets.start..offsets.start + bits as i64;
        let words = bits.div_ceil(WORD) as usize;
        self.words.clear();
        self.words.reserve_exact(words);
        self.words.resize(words, 0);
    }

    /// Whether there is a bit for each offset from `first` to `last`.
    #[inline]
    pub(crate) fn knows(&self, first: i64, last: i64) -> bool {
        self.offsets.contains(&first) && self.offsets.contains(&last)
    }

    /// Notes that a later record has the key of this one, if it has a bit.
    #[inline]
    pub(crate) fn insert(&mut self, offset: i64) {
        if let Some((word, bit)) = self.place(offset) {
            self.words[word] |= bit;
        }
    }

    /// Whether a later record is known to have the key of this one.
    #[inline]
    pub(crate) fn contains(&self, offset: i64) -> bool {
        self.place(offset).is_some_and(|(word, bit)| self.words[word] & bit != 0)
    }

    #[inline]
    fn place(&self, offset: i64) -> Option<(usize, u64)> {
        let at = self.offsets.contains(&offset).then(|| (offset - self.offsets.start) as u64)?;
        Some(((at / WORD) as usize, 1 << (at % WORD)))
    }

    #[cfg(test)]
    pub(crate) fn bytes(&self) -> usize {
        self.words.capacity() * size_of::<u64>()
    }
}
