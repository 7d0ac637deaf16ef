//! The detected misuse of all clients, and the detectors that span connections. Pure and bounded.
//!
//! Libraries number their default client ids (`producer-1`, `producer-2`), so ids that differ only in a final number
//! count as one client.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use jackdaw_protocol::misuse::Misuse;

use super::activity::Identity;
use super::observation::{Observation, Threshold};

/// A finding expires this long after its last observation.
const FINDING_MS: u64 = 10 * 60_000;
const MAX_FINDINGS: usize = 1_000;
/// The most clients that each detector tracks.
const MAX_TRACKED: usize = 4_096;

/// Connections of one client and host that each closed after one message.
const SHORT_CONNECTIONS: Threshold = Threshold { count: 100, within_ms: 50_000 };
/// New members of one client in a group that has other members.
const JOINS: Threshold = Threshold { count: 16, within_ms: 15 * 60_000 };
/// The joins must also be this multiple of the group's size: a rolling deploy replaces each member once.
const JOINS_PER_MEMBER: u64 = 4;

/// A misuse by one client.
#[derive(Clone, Debug)]
pub(crate) struct Finding {
    /// As first observed.
    pub(crate) client: Identity,
    /// The latest one.
    pub(crate) observation: Observation,
    pub(crate) first_seen_ms: u64,
    pub(crate) last_seen_ms: u64,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    kind: Misuse,
    principal: Arc<str>,
    client_id_stem: Box<str>,
    host: Option<IpAddr>,
    /// The group or the topic.
    subject: Option<Arc<str>>,
}

impl Key {
    fn new(kind: Misuse, client: &Identity, subject: Option<&Arc<str>>) -> Key {
        Key {
            kind,
            principal: client.principal.clone(),
            client_id_stem: client.client_id.trim_end_matches(|character: char| character.is_ascii_digit()).into(),
            // A member that crashes in a loop may get another address each time.
            host: (kind != Misuse::EndlessRebalances).then_some(client.address.ip()),
            subject: subject.cloned(),
        }
    }
}

/// A bounded map whose entries expire. When it is full, it admits no new key.
struct Expiring<V> {
    entries: BTreeMap<Key, (u64, V)>,
    next_purge_ms: u64,
}

impl<V> Default for Expiring<V> {
    fn default() -> Self {
        Expiring { entries: BTreeMap::new(), next_purge_ms: 0 }
    }
}

impl<V> Expiring<V> {
    /// The expiry time and value of `key`. An entry that is missing or has expired is replaced by `new`.
    fn entry(&mut self, key: Key, now_ms: u64, capacity: usize, new: (u64, V)) -> Option<&mut (u64, V)> {
        if self.entries.get(&key).is_some_and(|(expires_ms, _)| now_ms < *expires_ms) {
            return self.entries.get_mut(&key);
        }
        self.entries.remove(&key);
        if now_ms >= self.next_purge_ms {
            self.next_purge_ms = now_ms + 10_000;
            self.entries.retain(|_, (expires_ms, _)| now_ms < *expires_ms);
        }
        if self.entries.len() >= capacity {
            return None;
        }
        Some(self.entries.entry(key).or_insert(new))
    }
}

/// The events of one client since `started_ms`.
#[derive(Clone, Copy)]
struct Tally {
    started_ms: u64,
    count: u64,
    largest_group: u64,
}

#[derive(Default)]
pub(crate) struct Findings {
    findings: Expiring<Finding>,
    short_connections: Expiring<Tally>,
    joins: Expiring<Tally>,
}

/// Counts an event in the client's current window.
fn count(tallies: &mut Expiring<Tally>, key: Key, threshold: Threshold, now_ms: u64) -> Option<&mut Tally> {
    let new = Tally { started_ms: now_ms, count: 0, largest_group: 0 };
    let (_, tally) = tallies.entry(key, now_ms, MAX_TRACKED, (now_ms + threshold.within_ms, new))?;
    tally.count += 1;
    Some(tally)
}

impl Findings {
    /// Records an observation. Returns its finding if that is new.
    pub(crate) fn record(&mut self, client: &Identity, observation: Observation, now_ms: u64) -> Option<Finding> {
        if client.is_node {
            return None;
        }
        let key = Key::new(observation.kind, client, observation.group.as_ref().or(observation.topic.as_ref()));
        let new = Finding {
            client: client.clone(),
            observation: observation.clone(),
            first_seen_ms: now_ms,
            last_seen_ms: now_ms,
        };
        let (expires_ms, finding) = self.findings.entry(key, now_ms, MAX_FINDINGS, (0, new))?;
        let is_new = std::mem::replace(expires_ms, now_ms + FINDING_MS) == 0;
        (finding.observation, finding.last_seen_ms) = (observation, now_ms);
        is_new.then(|| finding.clone())
    }

    /// The findings that have not expired, by kind.
    pub(crate) fn current(&self, now_ms: u64) -> impl Iterator<Item = &Finding> {
        let entries = self.findings.entries.values();
        entries.filter(move |(expires_ms, _)| now_ms < *expires_ms).map(|(_, finding)| finding)
    }

    /// Counts a connection that closed after one message.
    pub(crate) fn short_connection(&mut self, client: &Identity, now_ms: u64) -> Option<Observation> {
        let kind = Misuse::ConnectionPerMessage;
        let tally = count(&mut self.short_connections, Key::new(kind, client, None), SHORT_CONNECTIONS, now_ms)?;
        let elapsed_ms = now_ms.saturating_sub(tally.started_ms);
        (tally.count >= SHORT_CONNECTIONS.count)
            .then(|| Observation::new(kind, tally.count, "connections for one message each", elapsed_ms))
    }

    /// Counts a new member of a group, which has `size` members with it.
    pub(crate) fn new_member(
        &mut self,
        client: &Identity,
        group: Arc<str>,
        size: u64,
        now_ms: u64,
    ) -> Option<Observation> {
        // The only member of a group interrupts no other.
        if size < 2 {
            return None;
        }
        let kind = Misuse::EndlessRebalances;
        let tally = count(&mut self.joins, Key::new(kind, client, Some(&group)), JOINS, now_ms)?;
        tally.largest_group = tally.largest_group.max(size);
        let elapsed_ms = now_ms.saturating_sub(tally.started_ms);
        (tally.count >= JOINS.count.max(JOINS_PER_MEMBER * tally.largest_group)).then(|| {
            Observation::new(kind, tally.count, "joins as a new member", elapsed_ms)
                .with(", in a group of at most {} members", "members", tally.largest_group)
                .of_group(group)
        })
    }
}

#[cfg(test)]
mod tests;
