//! The shapes of the messages that `kafka-protocol` decodes, after Kafka's message schemas, in that crate's versions.
//! The APIs that are described in [`crate::messages`] have no row here: their shapes are generated.
//!
//! The codec is the referee: `tests/cargo/guard` makes bodies from these tables and has it decode and encode them, so a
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

use std::ptr;

use super::Kind;
use super::shape::{Api, Field, Holds};
use crate::extensions::MONITORING_KEYS;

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

/// More than the highest of Kafka's API keys.
const KAFKA_KEYS: i16 = 128;

/// The length of the index: Kafka's keys, then those of our own APIs.
const KEYS: usize = (KAFKA_KEYS + (MONITORING_KEYS.end - MONITORING_KEYS.start)) as usize;

/// The position of a key in the index.
#[inline]
const fn position(key: i16) -> Option<usize> {
    if key >= 0 && key < KAFKA_KEYS {
        Some(key as usize)
    } else if key >= MONITORING_KEYS.start && key < MONITORING_KEYS.end {
        Some((key - MONITORING_KEYS.start + KAFKA_KEYS) as usize)
    } else {
        None
    }
}

static BY_KEY: [Option<&Api>; KEYS] = by_key();

const fn by_key() -> [Option<&'static Api>; KEYS] {
    let mut index = [None; KEYS];
    let mut group = 0;
    while group < GROUPS.len() {
        let mut i = 0;
        while i < GROUPS[group].len() {
            let api = &GROUPS[group][i];
            let Some(at) = position(api.key) else { panic!("an API key is outside the index") };
            assert!(index[at].is_none(), "two rows for one API key");
            index[at] = Some(api);
            i += 1;
        }
        group += 1;
    }
    index
}

/// The API with this key, if the codec knows it.
#[inline]
pub(super) fn find(key: i16) -> Option<&'static Api> {
    BY_KEY.get(position(key)?).copied().flatten()
}

/// All APIs, by ascending key.
pub(super) fn all() -> impl Iterator<Item = &'static Api> {
    BY_KEY.iter().copied().flatten()
}

/// The least size of our own field with this tag, if it is declared for `structure`, which is a part of that message's shape.
#[cold]
pub(super) fn min_bytes_of_extension(key: i16, kind: Kind, structure: &[Field], tag: u32) -> Option<usize> {
    let message = find(key).map(|api| if kind == Kind::Request { &api.request } else { &api.response })?;
    let inner = |fields: &'static [Field], name: &&str| match fields.iter().find(|it| it.name == *name)?.holds {
        Holds::Object(fields) | Holds::Array { fields, .. } => Some(fields),
        _ => None,
    };
    let is_here = |path: &[&str]| path.iter().try_fold(message.fields, inner).is_some_and(|it| ptr::eq(it, structure));
    let mut all = crate::extensions::fields::ALL.iter();
    let (_, declared) = all.find(|(paths, _)| paths.iter().any(|at| (at.0, at.1) == (key, kind) && is_here(at.2)))?;
    declared.iter().find(|field| field.tag.cast_unsigned() == tag).map(|field| field.min_bytes)
}
