//! The shapes of the messages that `kafka-protocol` decodes, after Kafka's message schemas, in that crate's versions.
//! The APIs that are described in [`crate::messages`] have no row here: their shapes are generated.
//!
//! The codec is the referee: `tests/guard/` makes bodies from these tables and has it decode and encode them, so a
//! wrong line fails a test. Only where null is allowed it does not say: its types are nullable in all versions or in
//! none, so that comes from Kafka's schemas alone.
//!
//! When the codec learns a version, its row gets a new last version and the fields that came with it.

mod cluster;
mod data;
mod groups;
mod quorum;
mod security;
mod share;
mod topics;
mod transactions;

use super::shape::Api;

pub(super) use groups::{CONSUMER_ASSIGNMENT, CONSUMER_SUBSCRIPTION};

const GROUPS: [&[Api]; 9] = [
    crate::messages::SHAPES,
    data::APIS,
    groups::APIS,
    transactions::APIS,
    topics::APIS,
    security::APIS,
    cluster::APIS,
    quorum::APIS,
    share::APIS,
];

/// More than the highest API key.
const KEYS: usize = 128;

static BY_KEY: [Option<&Api>; KEYS] = by_key();

const fn by_key() -> [Option<&'static Api>; KEYS] {
    let mut index = [None; KEYS];
    let mut group = 0;
    while group < GROUPS.len() {
        let mut i = 0;
        while i < GROUPS[group].len() {
            let api = &GROUPS[group][i];
            assert!(index[api.key as usize].is_none(), "two rows for one API key");
            index[api.key as usize] = Some(api);
            i += 1;
        }
        group += 1;
    }
    index
}

/// The API with this key, if the codec knows it.
#[inline]
pub(super) fn find(key: i16) -> Option<&'static Api> {
    BY_KEY.get(usize::try_from(key).ok()?).copied().flatten()
}

/// All APIs, by ascending key.
pub(super) fn all() -> impl Iterator<Item = &'static Api> {
    BY_KEY.iter().copied().flatten()
}
