//! The identity and the traffic of one connection, for DescribeClients.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU8, AtomicU64};

use parking_lot::Mutex;

/// The most bytes that are kept of a name that a client chose.
const MAX_NAME_BYTES: usize = 256;
/// A rate is an average over one to two such periods.
const RATE_PERIOD_MS: u64 = 5_000;

/// Copies a name that a client chose, truncated if it is very long.
pub(crate) fn bounded(name: &str) -> Arc<str> {
    name[..name.floor_char_boundary(MAX_NAME_BYTES)].into()
}

/// The client on a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) principal: Arc<str>,
    pub(crate) client_id: Arc<str>,
    pub(crate) address: SocketAddr,
    pub(crate) listener: Arc<str>,
    /// Whether it is a node of the cluster.
    pub(crate) is_node: bool,
}

/// Cumulative traffic, or its rate per second.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Traffic<T> {
    pub(crate) requests: T,
    pub(crate) bytes_in: T,
    pub(crate) bytes_out: T,
}

/// The traffic up to some time.
#[derive(Clone, Copy, Default)]
struct Mark {
    at_ms: u64,
    traffic: Traffic<u64>,
}

#[derive(Default)]
struct Details {
    identity: Option<Arc<Identity>>,
    /// The beginnings of the previous and of the current rate period.
    marks: [Mark; 2],
}

/// Only the connection's task writes it, so counting needs no atomic addition. Times are monotonic milliseconds.
#[derive(Default)]
pub(crate) struct Activity {
    opened_ms: u64,
    requests: AtomicU64,
    bytes_in: AtomicU64,
    bytes_out: AtomicU64,
    period_end_ms: AtomicU64,
    /// [`IDENTIFIED`] and [`LOGGED`] share a byte, so that a request checks both with one comparison.
    flags: AtomicU8,
    details: Mutex<Details>,
}

/// The identity is final.
const IDENTIFIED: u8 = 1;
/// The request log is enabled.
const LOGGED: u8 = 2;

/// An [`Activity`] at one moment.
pub(crate) struct Summary {
    pub(crate) identity: Arc<Identity>,
    pub(crate) age_ms: u64,
    pub(crate) total: Traffic<u64>,
    pub(crate) rate: Traffic<f64>,
}

#[inline]
fn add(counter: &AtomicU64, amount: usize) {
    counter.store(counter.load(Relaxed).wrapping_add(amount as u64), Relaxed);
}

impl Activity {
    pub(crate) fn new(now_ms: u64) -> Activity {
        let marks = [Mark { at_ms: now_ms, traffic: Traffic::default() }; 2];
        Activity {
            opened_ms: now_ms,
            period_end_ms: AtomicU64::new(now_ms + RATE_PERIOD_MS),
            details: Mutex::new(Details { identity: None, marks }),
            ..Activity::default()
        }
    }

    /// Counts a request of this size.
    #[inline]
    pub(crate) fn received(&self, bytes: usize, now_ms: u64) {
        if now_ms >= self.period_end_ms.load(Relaxed) {
            self.begin_period(now_ms);
        }
        add(&self.requests, 1);
        add(&self.bytes_in, bytes);
    }

    /// Counts bytes of responses.
    #[inline]
    pub(crate) fn sent(&self, bytes: usize) {
        add(&self.bytes_out, bytes);
    }

    #[cold]
    fn begin_period(&self, now_ms: u64) {
        let mut details = self.details.lock();
        let mark = Mark { at_ms: now_ms, traffic: self.total() };
        // After a long pause, the previous period would dilute the rate of the traffic that resumes.
        let has_paused = now_ms >= details.marks[1].at_ms + 3 * RATE_PERIOD_MS;
        let previous = if has_paused { Mark { at_ms: now_ms - RATE_PERIOD_MS, ..mark } } else { details.marks[1] };
        details.marks = [previous, mark];
        self.period_end_ms.store(now_ms + RATE_PERIOD_MS, Relaxed);
    }

    pub(crate) fn total(&self) -> Traffic<u64> {
        Traffic {
            requests: self.requests.load(Relaxed),
            bytes_in: self.bytes_in.load(Relaxed),
            bytes_out: self.bytes_out.load(Relaxed),
        }
    }

    pub(crate) fn age_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.opened_ms)
    }

    /// Whether the identity is final.
    #[inline]
    pub(crate) fn is_identified(&self) -> bool {
        self.flags.load(Relaxed) & IDENTIFIED != 0
    }

    /// Whether the header of the next request is needed, for the identity or for the request log.
    #[inline]
    pub(crate) fn needs_header(&self) -> bool {
        self.flags.load(Relaxed) != IDENTIFIED
    }

    pub(crate) fn set_logged(&self, is_logged: bool) {
        self.set_flag(LOGGED, is_logged);
    }

    fn set_flag(&self, flag: u8, is_set: bool) {
        if is_set {
            self.flags.fetch_or(flag, Relaxed);
        } else {
            self.flags.fetch_and(!flag, Relaxed);
        }
    }

    pub(crate) fn identify(&self, identity: Identity, is_final: bool) {
        self.details.lock().identity = Some(Arc::new(identity));
        self.set_flag(IDENTIFIED, is_final);
    }

    /// `None` during the TLS handshake.
    pub(crate) fn identity(&self) -> Option<Arc<Identity>> {
        self.details.lock().identity.clone()
    }

    /// `None` during the TLS handshake.
    pub(crate) fn summary(&self, now_ms: u64) -> Option<Summary> {
        let details = self.details.lock();
        let (total, [previous, current]) = (self.total(), details.marks);
        // Only a request begins a period, so the current one grows while the connection is idle.
        let base = match now_ms.saturating_sub(current.at_ms) / RATE_PERIOD_MS {
            0 => previous,
            1 | 2 => current,
            _ => Mark { traffic: total, ..current },
        };
        let seconds = now_ms.saturating_sub(base.at_ms).max(1_000) as f64 / 1_000.0;
        let per_second = |total: u64, base: u64| total.wrapping_sub(base) as f64 / seconds;
        let rate = Traffic {
            requests: per_second(total.requests, base.traffic.requests),
            bytes_in: per_second(total.bytes_in, base.traffic.bytes_in),
            bytes_out: per_second(total.bytes_out, base.traffic.bytes_out),
        };
        Some(Summary { identity: details.identity.clone()?, age_ms: self.age_ms(now_ms), total, rate })
    }
}

#[cfg(test)]
pub(super) mod tests;
