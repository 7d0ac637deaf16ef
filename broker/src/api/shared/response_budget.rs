//! Bounds the size of one response, because a request of a few bytes can select a lot of data, and can do so
//! repeatedly.

mod response_limit;

use std::collections::HashMap;
use std::hash::Hash;

use jackdaw_broker_core::limits;
use jackdaw_protocol::messages::StrBytes;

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

/// The bytes that are left for the error messages of one response.
pub(crate) struct Room {
    left: usize,
}

impl Room {
    /// Further errors have only their codes.
    pub(crate) fn for_messages() -> Room {
        Room { left: limits::MESSAGES_BYTES }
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
