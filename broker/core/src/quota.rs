//! Client quotas: the rate that each client may use, and the throttle time when it uses more.
//!
//! Reading order: `rules` (the quota that applies to a client), `meter` (recent usage), `meter_table` (the meters of all
//! clients), and this file, which combines them. Exceeding a rate does not fail a request: the response is sent, and the
//! connection is not read for the throttle time (KIP-219). Only topic mutations are rejected (KIP-599). Callers pass the time.

pub(crate) mod meter;
pub(crate) mod meter_table;
pub mod rules;

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;

use crate::config::Config;
use crate::limits;
use crate::metadata::access;
use meter::{Bucket, Meter, Rate, Windows};
use meter_table::{Book, Entry, ShardedMeters};
pub use rules::{Kind, Rules, Who};

/// The quotas of a broker, and what was used of them here. Each broker counts for itself, as Kafka's do.
pub struct Quotas {
    /// Whether there is any: all that a request costs where there is none.
    is_on: AtomicBool,
    /// What the rules were made of.
    source: Mutex<Arc<access::Quotas>>,
    rules: ArcSwap<Rules>,
    windows: Windows,
    mutation_windows: Windows,
    produced: ShardedMeters<Rate>,
    fetched: ShardedMeters<Rate>,
    worked: ShardedMeters<Rate>,
    changed: ShardedMeters<Bucket>,
    connected: Mutex<Connected>,
}

/// Connections that came: to the broker, to each listener, from each address.
struct Connected {
    broker: Rate,
    listeners: Book<Rate>,
    addresses: Book<Rate>,
}

/// What a quota says of a connection that comes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Door {
    Open,
    /// Nobody is let in for so long, in milliseconds.
    Wait(u64),
    /// This address has had its share: it is closed after so long.
    Closed(u64),
}

/// What somebody used of a quota of late.
#[derive(Clone, Debug, PartialEq)]
pub struct Use {
    pub kind: Kind,
    /// Empty where the quota is for all users together; so is the client id.
    pub user: String,
    pub client_id: String,
    /// A second; none of what is not measured as a rate.
    pub rate: Option<f64>,
    pub limit: f64,
    /// How long he was told to wait, all together.
    pub throttled_ms: u64,
}

impl Use {
    fn of<M>(kind: Kind, entry: &Entry<M>, rate: Option<f64>) -> Use {
        let (user, client_id) = (entry.user.to_string(), entry.client_id.to_string());
        Use { kind, user, client_id, rate, limit: entry.limit, throttled_ms: entry.throttled_ms }
    }
}

/// The most connections a second; none where there is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Rates {
    pub broker: Option<f64>,
    pub listener: Option<f64>,
    pub address: Option<f64>,
}

/// Thread time that was used for a connection and is not charged yet.
#[derive(Debug, Default)]
pub struct Worked {
    nanos: AtomicU64,
    is_free: AtomicBool,
}

impl Worked {
    pub fn add(&self, time: Duration) {
        self.nanos.fetch_add(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// What is used until the next [`Worked::take`] is not charged.
    pub fn let_off(&self) {
        self.is_free.store(true, Ordering::Relaxed);
    }

    pub fn take(&self) -> Duration {
        let nanos = self.nanos.swap(0, Ordering::Relaxed);
        Duration::from_nanos(if self.is_free.swap(false, Ordering::Relaxed) { 0 } else { nanos })
    }
}

impl Quotas {
    pub fn new(config: &Config) -> Quotas {
        let windows = |(count, seconds)| Windows::new(count, seconds);
        let (windows, mutation_windows) = (windows(config.quota_windows), windows(config.mutation_quota_windows));
        let book = || Book::new(limits::QUOTA_METERS, windows);
        Quotas {
            is_on: AtomicBool::new(false),
            source: Mutex::default(),
            rules: ArcSwap::default(),
            windows,
            mutation_windows,
            produced: ShardedMeters::new(limits::QUOTA_METERS, windows),
            fetched: ShardedMeters::new(limits::QUOTA_METERS, windows),
            worked: ShardedMeters::new(limits::QUOTA_METERS, windows),
            changed: ShardedMeters::new(limits::QUOTA_METERS, mutation_windows),
            connected: Mutex::new(Connected { broker: Rate::default(), listeners: book(), addresses: book() }),
        }
    }

    /// Takes over what the cluster has agreed on.
    pub fn follow(&self, quotas: &Arc<access::Quotas>) {
        let mut source = self.source.lock();
        if Arc::ptr_eq(&source, quotas) {
            return;
        }
        self.rules.store(Arc::new(self.rules.load().updated(&source, quotas)));
        *source = quotas.clone();
        self.is_on.store(!quotas.0.is_empty(), Ordering::Release);
    }

    /// Whether anybody has a quota.
    pub fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Relaxed)
    }

    /// Notes a Produce, and how long its sender is to wait.
    pub fn produced(&self, who: Who<'_>, bytes: usize, now_ms: u64) -> u64 {
        self.use_of(Kind::Produce, &self.produced, who, |meter, limit| {
            meter.add(bytes as f64, now_ms, self.windows);
            meter.excess_ms(limit, now_ms, self.windows)
        })
    }

    /// Notes what a Fetch is to get. If that is too much it gets nothing, which is not counted, and its sender waits.
    pub fn fetched(&self, who: Who<'_>, bytes: usize, now_ms: u64) -> u64 {
        self.use_of(Kind::Fetch, &self.fetched, who, |meter, limit| {
            meter.add_within(bytes as f64, limit, now_ms, self.windows)
        })
    }

    /// The most bytes that a Fetch can ever get: one that asks for more would wait for good.
    pub fn most_fetched(&self, who: Who<'_>) -> usize {
        let limit = self.rules.load().find(Kind::Fetch, who).map(|(_, limit)| limit);
        limit.map_or(usize::MAX, |limit| (limit * self.windows.whole_seconds()) as usize)
    }

    /// Notes thread time, and how long the next request is to wait: never longer than a window.
    pub fn worked(&self, who: Who<'_>, time: Duration, now_ms: u64) -> u64 {
        self.use_of(Kind::Request, &self.worked, who, |meter, limit| {
            meter.add(time.as_secs_f64() * 100.0, now_ms, self.windows);
            meter.excess_ms(limit, now_ms, self.windows).min(self.windows.size_ms)
        })
    }

    /// Whether there is a quota for changes of topics.
    pub fn has_mutations(&self, who: Who<'_>) -> bool {
        self.is_on() && self.rules.load().find(Kind::Mutation, who).is_some()
    }

    /// Counts the partitions that each change of a request creates or deletes. Returns whether each change is rejected, and the
    /// throttle time in milliseconds. With `is_strict`, a change above the quota is rejected and not counted.
    pub fn changed(&self, who: Who<'_>, changes: &[usize], is_strict: bool, now_ms: u64) -> (Vec<bool>, u64) {
        let mut are_refused = vec![false; changes.len()];
        let excess_ms = self.use_of(Kind::Mutation, &self.changed, who, |meter, limit| {
            let mut longest_ms = 0;
            let counted = changes.iter().zip(&mut are_refused).filter(|(partitions, _)| **partitions > 0);
            for (partitions, is_refused) in counted {
                let before_ms = meter.excess_ms(limit, now_ms, self.mutation_windows);
                *is_refused = is_strict && before_ms > 0;
                if !*is_refused {
                    meter.take(*partitions as f64, limit, now_ms);
                }
                let after_ms =
                    if is_strict { before_ms } else { meter.excess_ms(limit, now_ms, self.mutation_windows) };
                longest_ms = longest_ms.max(after_ms);
            }
            longest_ms
        });
        (are_refused, excess_ms)
    }

    fn use_of<M: Meter>(
        &self,
        kind: Kind,
        meters: &ShardedMeters<M>,
        who: Who<'_>,
        note: impl FnOnce(&mut M, f64) -> u64,
    ) -> u64 {
        let Some((measured, limit)) = self.rules.load().find(kind, who) else { return 0 };
        meters.with_entry(who.user, measured, limit, |entry| {
            let excess_ms = note(&mut entry.meter, limit);
            entry.throttled_ms = entry.throttled_ms.saturating_add(excess_ms);
            excess_ms
        })
    }

    /// The connections a second that may come from an address. `is_at` knows the addresses of names.
    pub fn connections_from(&self, address: IpAddr, is_at: impl Fn(&str, IpAddr) -> bool) -> Option<f64> {
        if self.is_on() { self.rules.load().connections(address, is_at) } else { None }
    }

    /// Notes a connection, and what becomes of it. One that is closed is not counted.
    pub fn connected(&self, listener: &str, address: IpAddr, rates: Rates, now_ms: u64) -> Door {
        if rates == Rates::default() {
            return Door::Open;
        }
        let windows = self.windows;
        let note = |meter: &mut Rate, limit: f64| {
            meter.add(1.0, now_ms, windows);
            meter.excess_ms(limit, now_ms, windows).min(windows.size_ms)
        };
        let mut connected = self.connected.lock();
        if let Some(limit) = rates.address {
            let name = address.to_string();
            let meter = &mut connected.addresses.entry(Who { user: "", client_id: &name }, limit).meter;
            let excess_ms = note(meter, limit);
            if excess_ms > 0 {
                meter.add(-1.0, now_ms, windows);
                return Door::Closed(excess_ms);
            }
        }
        let of_broker = rates.broker.map_or(0, |limit| note(&mut connected.broker, limit));
        let of_listener = rates.listener.map_or(0, |limit| {
            note(&mut connected.listeners.entry(Who { user: "", client_id: listener }, limit).meter, limit)
        });
        match of_broker.max(of_listener) {
            0 => Door::Open,
            wait_ms => Door::Wait(wait_ms),
        }
    }

    /// Forgets those who used nothing of late.
    pub fn sweep(&self, now_ms: u64) {
        [&self.produced, &self.fetched, &self.worked].into_iter().for_each(|meters| meters.sweep(now_ms));
        self.changed.sweep(now_ms);
        let mut connected = self.connected.lock();
        connected.listeners.sweep(now_ms);
        connected.addresses.sweep(now_ms);
    }

    /// Tells of everybody who used something with a quota of late.
    pub fn used(&self, now_ms: u64) -> Vec<Use> {
        let mut used = Vec::new();
        let books = [(Kind::Produce, &self.produced), (Kind::Fetch, &self.fetched), (Kind::Request, &self.worked)];
        for (kind, book) in books {
            book.for_each(|entry| {
                let (rate, _) = entry.meter.measure(now_ms, self.windows);
                used.push(Use::of(kind, entry, Some(rate)));
            });
        }
        self.changed.for_each(|entry| used.push(Use::of(Kind::Mutation, entry, None)));
        used
    }
}

#[cfg(test)]
mod tests;
