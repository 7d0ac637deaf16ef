//! The parameters of the load: the partitions, and how clients produce to and consume from them.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use super::group_settings::BrokerAssigned;
use crate::run::random_config::Drawn;

/// A partition under test.
#[derive(Debug, Clone)]
pub(crate) struct Key {
    pub(crate) name: String,
    pub(crate) topic: String,
    pub(crate) partition: i32,
}

/// The name of a partition in histories.
pub(crate) fn key_name(topic: &str, partition: i32) -> String {
    format!("{topic}-{partition}")
}

/// What all clients share.
#[derive(Default)]
pub(crate) struct Load {
    pub(crate) bootstrap: Vec<String>,
    pub(crate) keys: Vec<Key>,
    /// What transactions write to, and where they copy that to; none without them.
    pub(crate) sources: Vec<Key>,
    pub(crate) copies: Vec<Key>,
    pub(crate) seed: u64,
    pub(crate) acks: i16,
    /// Between two sends of a producer, on average.
    pub(crate) pause: Duration,
    pub(crate) producers: u32,
    pub(crate) consumers: u32,
    /// Of our own group.
    pub(crate) members: u32,
    pub(crate) groups: BrokerAssigned,
    pub(crate) drawn: Drawn,
    /// Of all batches, those with a record of the largest size.
    pub(crate) share_of_large: f64,
    /// Nothing more is to be written: whoever reads has to come to the end, and makes no trouble of its own.
    pub(crate) enough: Arc<AtomicBool>,
}

impl Load {
    pub(crate) fn all_keys(&self) -> impl Iterator<Item = &Key> {
        self.keys.iter().chain(&self.sources).chain(&self.copies)
    }
}
