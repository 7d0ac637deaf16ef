//! For tests that need nothing but a broker: one that they share, and names that none of them has in common.

use std::sync::atomic::{AtomicU32, Ordering};

use crate::{Client, requests};

/// A connection to the shared broker.
pub fn client() -> Client {
    Client::of_shared_broker()
}

/// A name that no other test has.
pub fn unique(what: &str) -> String {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    format!("{what}-{}", NEXT.fetch_add(1, Ordering::Relaxed))
}

/// A connection to the shared broker, and a new topic of one partition.
pub fn with_topic(what: &str) -> (Client, String) {
    topic_at(client(), what, &[])
}

/// A connection, and a new topic of one partition with these settings.
pub fn topic_at(mut client: Client, what: &str, configs: &[(&str, &str)]) -> (Client, String) {
    let name = unique(what);
    requests::create_topic_with(&mut client, &name, 1, configs);
    (client, name)
}
