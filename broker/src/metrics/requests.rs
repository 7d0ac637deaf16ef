//! The lifecycle of a request, and the counters of each API.
//!
//! A request begins in `Connection::take_frame`, which gets its [`InFlight`] from [`RequestMetrics::begin`]. It ends in
//! the connection's response queue, when its response is ready. A request whose connection closes first never ends.
//! Requests without a connection of their own, such as the one inside an Envelope, are not counted.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::num::NonZero;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

use jackdaw_broker_core::clock::Stopwatch;
use jackdaw_broker_core::latency::{Histogram, Latencies};
use jackdaw_protocol::messages::ResponseError;
use parking_lot::Mutex;

use super::commit_phases::CommitPhases;
use super::scrape::{Labels, Scrape};
use super::symptoms;

/// Threads beyond this many share their counters.
const MAX_SHARDS: usize = 32;

/// A request between its beginning and its end.
#[derive(Clone, Copy, Debug)]
pub(crate) struct InFlight {
    /// The position of its row in the table of APIs.
    row: usize,
    /// Started when its last byte was read.
    pub(crate) since_read: Stopwatch,
}

/// The error codes in one response, each with the number of its occurrences.
#[derive(Debug, Default)]
pub(crate) struct ErrorCounts(Vec<(i16, u64)>);

impl ErrorCounts {
    /// Adds one occurrence, unless the code is 0.
    #[inline]
    pub(crate) fn add(&mut self, code: i16) {
        if code != 0 {
            self.add_error(code);
        }
    }

    #[cold]
    fn add_error(&mut self, code: i16) {
        match self.0.iter_mut().find(|(known, _)| *known == code) {
            Some((_, count)) => *count += 1,
            None => self.0.push((code, 1)),
        }
    }
}

/// The counters of all APIs, by row.
pub(crate) struct RequestMetrics {
    apis: Box<[Api]>,
    /// A power of two.
    shards: usize,
    pub(crate) commit_phases: CommitPhases,
}

struct Api {
    key: i16,
    name: &'static str,
    /// Allocated by the API's first request: a broker serves few of its APIs.
    shards: OnceLock<Box<[Shard]>>,
    errors: Mutex<BTreeMap<i16, u64>>,
}

/// The counters of one API that one thread writes, in cache lines of their own.
#[derive(Default)]
#[repr(align(64))]
struct Shard {
    requests: AtomicU64,
    request_bytes: AtomicU64,
    response_bytes: AtomicU64,
    latency: Histogram,
}

/// What was counted for one API since startup.
#[derive(Debug, Default)]
pub(crate) struct ApiTotals {
    pub(crate) key: i16,
    pub(crate) name: &'static str,
    /// Requests that have begun.
    pub(crate) requests: u64,
    pub(crate) request_bytes: u64,
    pub(crate) response_bytes: u64,
    /// The occurrences of each error code in responses.
    pub(crate) errors: BTreeMap<i16, u64>,
    /// Of the requests that have ended.
    pub(crate) latencies: Latencies,
}

impl RequestMetrics {
    /// Counters for the rows of the table of APIs, given as key and name.
    pub(crate) fn new(rows: impl Iterator<Item = (i16, &'static str)>) -> RequestMetrics {
        let api = |(key, name)| Api { key, name, shards: OnceLock::new(), errors: Mutex::default() };
        // Twice the cores, because the quorum's threads and former workers have numbers too.
        let threads = 2 * std::thread::available_parallelism().map_or(1, NonZero::get);
        let shards = threads.next_power_of_two().min(MAX_SHARDS);
        RequestMetrics { apis: rows.map(api).collect(), shards, commit_phases: CommitPhases::default() }
    }

    /// Begins a request of `bytes` bytes for the API in that row.
    #[inline]
    pub(crate) fn begin(&self, row: usize, bytes: usize, since_read: Stopwatch) -> InFlight {
        let shard = self.shard(row);
        shard.requests.fetch_add(1, Relaxed);
        shard.request_bytes.fetch_add(bytes as u64, Relaxed);
        InFlight { row, since_read }
    }

    /// Ends a request whose response has `bytes` bytes, and takes the response's errors.
    #[inline]
    pub(crate) fn end(&self, request: InFlight, bytes: usize, errors: &mut ErrorCounts) {
        let shard = self.shard(request.row);
        shard.response_bytes.fetch_add(bytes as u64, Relaxed);
        shard.latency.record(request.since_read.elapsed());
        if !errors.0.is_empty() {
            self.apis[request.row].add_errors(errors, request.since_read);
        }
    }

    #[inline]
    fn shard(&self, row: usize) -> &Shard {
        let shards = self.apis[row].shards.get_or_init(|| (0..self.shards).map(|_| Shard::default()).collect());
        &shards[thread_number() & (self.shards - 1)]
    }

    /// The totals of the APIs that have had a request, in the order of their keys.
    pub(crate) fn read(&self) -> Vec<ApiTotals> {
        self.apis.iter().filter_map(Api::read).collect()
    }

    pub(crate) fn collect(&self, scrape: &mut Scrape) {
        let apis: Vec<_> = self.read().into_iter().map(|api| (Labels::new(&[("api", &api.name)]), api)).collect();
        let mut counter = |name: &str, help: &str, value: fn(&ApiTotals) -> u64| {
            let mut series = scrape.counters(name, help);
            apis.iter().for_each(|(labels, api)| series.add(labels, value(api)));
        };
        counter("jackdaw_requests_total", "Requests received", |api| api.requests);
        counter("jackdaw_request_bytes_total", "Bytes of the requests received", |api| api.request_bytes);
        counter("jackdaw_response_bytes_total", "Bytes of the responses to them", |api| api.response_bytes);
        let help = "Error codes in responses: one for each request, topic, partition or other item that failed";
        let mut errors = scrape.counters("jackdaw_request_errors_total", help);
        for (labels, api) in &apis {
            for (code, count) in &api.errors {
                errors.add(&labels.with("code", code).with("error", &error_name(*code)), *count);
            }
        }
        let help = "Time from reading a request until its response is ready, including any wait that it asks for";
        let mut durations = scrape.histograms("jackdaw_request_duration_seconds", help);
        apis.iter().for_each(|(labels, api)| durations.add_latencies(labels, &api.latencies));
        self.commit_phases.collect(scrape);
    }
}

impl Api {
    #[cold]
    fn add_errors(&self, errors: &mut ErrorCounts, since_read: Stopwatch) {
        let (mut totals, waited) = (self.errors.lock(), since_read.elapsed());
        for (code, count) in errors.0.drain(..) {
            *totals.entry(code).or_default() += count;
            symptoms::count_in_response((self.key, self.name), code, count, waited);
        }
    }

    fn read(&self) -> Option<ApiTotals> {
        let shards = self.shards.get()?;
        let errors = self.errors.lock().clone();
        let mut totals = ApiTotals { key: self.key, name: self.name, errors, ..ApiTotals::default() };
        for shard in shards {
            totals.requests += shard.requests.load(Relaxed);
            totals.request_bytes += shard.request_bytes.load(Relaxed);
            totals.response_bytes += shard.response_bytes.load(Relaxed);
            shard.latency.add_to(&mut totals.latencies);
        }
        Some(totals)
    }
}

/// Numbers the threads from 1, in the order of their first calls.
#[inline]
fn thread_number() -> usize {
    static LAST: AtomicUsize = AtomicUsize::new(0);
    thread_local! {
        static NUMBER: Cell<usize> = const { Cell::new(0) };
    }
    if NUMBER.get() == 0 {
        NUMBER.set(LAST.fetch_add(1, Relaxed) + 1);
    }
    NUMBER.get()
}

/// Kafka's name of an error code: `NOT_LEADER_OR_FOLLOWER`.
fn error_name(code: i16) -> String {
    let words = match ResponseError::try_from_code(code) {
        Some(ResponseError::Unknown(_)) => "Unknown".to_owned(),
        Some(error) => format!("{error:?}"),
        None => "None".to_owned(),
    };
    let mut name = String::new();
    for character in words.chars() {
        if character.is_ascii_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(character.to_ascii_uppercase());
    }
    name
}
