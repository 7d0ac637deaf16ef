//! Which topics a consumer subscribes to, read from the metadata it joins with.
//!
//! The layout is `version: int16, topics: [string], ...`; every version starts with these two fields, and nothing behind
//! them is read. The bytes come from clients and are otherwise opaque to the broker.

use std::collections::BTreeSet;

use jackdaw_protocol::wire::Reader;

/// Adds the topics of one member's subscription to `topics`. `None` if the bytes are no subscription.
pub(crate) fn add_topics(subscription: &[u8], topics: &mut BTreeSet<String>) -> Option<()> {
    let mut input = Reader::new(subscription);
    for _ in 0..read_count(&mut input)? {
        topics.insert(input.string("topic").ok()?.to_string());
    }
    Some(())
}

/// Whether a member claims partitions that it keeps during the rebalance (KIP-429).
pub fn owns_partitions(subscription: &[u8]) -> bool {
    let count = |input: &mut Reader<'_>| {
        for _ in 0..read_count(input)? {
            input.string("topic").ok()?;
        }
        let user_data = input.count(1, "user data").ok()?;
        input.take(user_data.unwrap_or(0), "user data").ok()?;
        input.count(6, "owned partitions").ok()?
    };
    count(&mut Reader::new(subscription)).is_some_and(|topics| topics > 0)
}

/// The number of topics in a subscription. `None` if the bytes do not start like one.
pub(super) fn topic_count(subscription: &[u8]) -> Option<usize> {
    read_count(&mut Reader::new(subscription))
}

fn read_count(input: &mut Reader<'_>) -> Option<usize> {
    if input.i16("version").ok()? < 0 {
        return None;
    }
    input.count(2, "topics").ok()?
}

#[cfg(test)]
mod tests;
