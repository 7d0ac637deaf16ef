//! Bounds the size of one response, because a request of a few bytes can select a lot of data, and can do so
//! repeatedly.

mod response_limit;

use std::collections::HashMap;
use std::hash::Hash;

use jackdaw_broker_core::limits;
use jackdaw_protocol::messages::{Encodable, StrBytes};

use crate::api::errors::Failure;
pub(crate) use response_limit::{ResponseLimit, TooLarge};

/// Each thing once, by its key, in the order asked. `add` adds a repeated one to the first.
pub(crate) fn once<T, K: Hash + Eq>(asked: Vec<T>, key: impl Fn(&T) -> K, add: impl Fn(&mut T, T)) -> Vec<T> {
    let (mut once, mut places) = (Vec::<T>::with_capacity(asked.len()), HashMap::with_capacity(asked.len()));
    for again in asked {
        let place = *places.entry(key(&again)).or_insert(once.len());
        match once.get_mut(place) {
            Some(first) => add(first, again),
            None => once.push(again),
        }
    }
    once
}

/// The room for the parts of one answer.
pub(crate) struct Room {
    left: usize,
}

impl Room {
    /// That of a whole answer.
    pub(crate) fn for_answer() -> Room {
        Room { left: limits::ANSWER_BYTES }
    }

    /// That of the explanations in one: the codes of the partitions tell the reasons too.
    pub(crate) fn for_messages() -> Room {
        Room { left: limits::MESSAGES_BYTES }
    }

    /// Whether there is room for a part, which is then taken.
    pub(crate) fn takes(&mut self, part: &impl Encodable, version: i16) -> bool {
        // A part that cannot be encoded is noticed when the answer is encoded.
        self.take(part.compute_size(version).unwrap_or(0))
    }

    /// The explanation of an error, as long as there is room for more.
    pub(crate) fn message(&mut self, failure: &Failure) -> Option<StrBytes> {
        let message = failure.message.as_ref().filter(|message| self.take(message.len()))?;
        Some(StrBytes::from_string(message.to_string()))
    }

    fn take(&mut self, bytes: usize) -> bool {
        let left = self.left.checked_sub(bytes);
        // Otherwise a later part could be in the answer, though this one is not.
        self.left = left.unwrap_or(0);
        left.is_some()
    }
}

#[cfg(test)]
mod tests;
