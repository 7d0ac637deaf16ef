//! Which partition a record goes to, as Kafka's Java client decides it.

/// The hash of keys in Kafka's clients: MurmurHash2, 32 bits, with their seed.
pub(crate) fn murmur2(data: &[u8]) -> u32 {
    const SEED: u32 = 0x9747_b28c;
    const M: u32 = 0x5bd1_e995;
    let mix = |word: u32| {
        let word = word.wrapping_mul(M);
        (word ^ (word >> 24)).wrapping_mul(M)
    };
    let (words, tail) = data.as_chunks();
    let mut hash = SEED ^ data.len() as u32;
    for word in words {
        hash = hash.wrapping_mul(M) ^ mix(u32::from_le_bytes(*word));
    }
    if !tail.is_empty() {
        let rest = tail.iter().rev().fold(0, |rest, &byte| rest << 8 | u32::from(byte));
        hash = (hash ^ rest).wrapping_mul(M);
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(M);
    hash ^ (hash >> 15)
}

/// The partition of a key among `count`.
pub fn partition_of_key(key: &[u8], count: i32) -> i32 {
    let positive = (murmur2(key) & 0x7fff_ffff) as i32;
    positive % count.max(1)
}

/// The partition of a key with librdkafka's default partitioner, `consistent_random`. For an empty key, it is random.
pub fn librdkafka_partition_of_key(key: &[u8], count: i32) -> Option<i32> {
    (!key.is_empty()).then(|| (crc32fast::hash(key) % count.max(1) as u32) as i32)
}

/// Records without a key stay on one partition until its batch is sent, so that batches fill up (KIP-480).
#[derive(Debug)]
pub struct Sticky {
    current: i32,
    choices: Vec<i32>,
}

impl Sticky {
    /// Starts anywhere among these.
    pub fn new(choices: Vec<i32>) -> Sticky {
        let mut sticky = Sticky { current: 0, choices };
        sticky.go_on();
        sticky
    }

    /// From now on these are the partitions to choose from.
    pub fn choose_among(&mut self, choices: Vec<i32>) {
        self.choices = choices;
        if !self.choices.contains(&self.current) {
            self.go_on();
        }
    }

    pub fn current(&self) -> i32 {
        self.current
    }

    /// The batch of `partition` was sent: goes on to another one.
    pub fn sent(&mut self, partition: i32) {
        if partition == self.current && self.choices.len() > 1 {
            self.choices.retain(|&choice| choice != partition);
            self.go_on();
            self.choices.push(partition);
        }
    }

    fn go_on(&mut self) {
        if !self.choices.is_empty() {
            self.current = self.choices[rand::random_range(0..self.choices.len())];
        }
    }
}

#[cfg(test)]
mod tests;
