//! What Jackdaw's own tools may ask of a partition's log beyond Kafka's protocol: the field `LOG_FACTS` of DescribeLogDirs.
//!
//! The value is a list of pairs of 9 bytes: one byte that names the fact, and a big-endian i64. A name that a reader
//! does not know is passed over, a fact that is not there is not known to the writer: so either side may be older.

use crate::codec::CodecError;
use crate::codec::packed::Packed;

const SCALE: f64 = 1e9;

macro_rules! facts {
    ($($name:ident: $id:literal, $doc:literal;)*) => {
        /// Facts of one log; `None`: not known.
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
        pub struct LogFacts {
            $(#[doc = $doc] pub $name: Option<i64>,)*
        }

        impl LogFacts {
            fn pairs(&self) -> impl Iterator<Item = (u8, i64)> {
                [$(($id, self.$name)),*].into_iter().filter_map(|(id, value)| Some((id, value?)))
            }

            fn set(&mut self, id: u8, value: i64) {
                match id {
                    $($id => self.$name = Some(value),)*
                    _ => {}
                }
            }
        }
    };
}

facts! {
    log_start_offset: 1, "The log start offset: the first offset that can be read.";
    log_end_offset: 2, "The log end offset: the offset of the next record.";
    segments: 3, "The number of segments, including the active one.";
    compacts: 4, "1 if `cleanup.policy` includes compact, otherwise 0.";
    first_dirty_offset: 5, "The first offset that has not been compacted yet.";
    cleanable_ratio_e9: 6, "The dirty ratio: the share of the log that has not been compacted yet, times 10^9.";
    distinct_keys: 7, "The estimated number of distinct keys, with a standard error of 0.6 %.";
    keyed_records: 8, "The number of records with a key that the estimate covers.";
    seen_records: 9, "The number of records that the estimate covers.";
    seen_bytes: 10, "The bytes of the log that the estimate covers.";
    damaged_from_offset: 11, "The first offset that cannot be read because the log is corrupt.";
}

impl LogFacts {
    /// The share of the log that a compaction would look at for the first time.
    #[must_use]
    pub fn cleanable_ratio(&self) -> Option<f64> {
        self.cleanable_ratio_e9.map(|ratio| ratio as f64 / SCALE)
    }

    /// Notes the share of the log that a compaction would look at for the first time.
    #[must_use]
    pub fn with_cleanable_ratio(mut self, ratio: f64) -> LogFacts {
        self.cleanable_ratio_e9 = Some((ratio.clamp(0.0, 1.0) * SCALE).round() as i64);
        self
    }
}

impl Packed for LogFacts {
    fn pack(&self, out: &mut Vec<u8>) {
        self.pairs().for_each(|pair| pair.pack(out));
    }

    fn unpack(input: &mut &[u8]) -> Result<Self, CodecError> {
        let mut facts = LogFacts::default();
        while !input.is_empty() {
            facts.set(u8::unpack(input)?, i64::unpack(input)?);
        }
        Ok(facts)
    }
}

#[cfg(test)]
mod tests;
