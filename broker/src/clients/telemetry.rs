//! Client telemetry (KIP-714): clients push their own metrics, and the broker exposes them at `metrics.listener`.
//!
//! `subscriptions` decides what a client is to push, `instances` validates its requests, and
//! `report` turns a push into series. Requests are handled on a blocking thread.

pub(crate) mod instances;
mod report;
pub(crate) mod subscriptions;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::metadata::image::NamedConfigs;
use jackdaw_protocol::records::{Codec, CompressionError};
use parking_lot::Mutex;

use crate::metrics::scrape::{Labels, Scrape};
use instances::{Caller, Instances, Push, TelemetryError};
use report::Report;
use subscriptions::{Client, Subscription, Subscriptions};

/// A push may decompress to this multiple of `telemetry.max.bytes`.
const MAX_COMPRESSION_RATIO: usize = 16;

const VALUES: &str = "jackdaw_client_telemetry_value";
const TOTALS: &str = "jackdaw_client_telemetry_cumulative_total";

/// One telemetry request.
pub(crate) struct Request {
    pub(crate) client: Client,
    pub(crate) connection: u64,
    /// The subscriptions in the metadata.
    pub(crate) configs: Arc<NamedConfigs>,
    pub(crate) received_ms: u64,
}

pub(crate) struct Telemetry {
    /// Whether pushed metrics can be exposed. Otherwise the APIs are not advertised, and no metrics are requested.
    pub(crate) is_enabled: bool,
    /// `telemetry.max.bytes`.
    pub(crate) max_bytes: usize,
    subscriptions: Mutex<Subscriptions>,
    instances: Mutex<Instances>,
    accepted: AtomicU64,
    rejected: AtomicU64,
}

impl Telemetry {
    pub(crate) fn new(config: &Config) -> Telemetry {
        Telemetry {
            is_enabled: config.metrics_listener.is_some(),
            max_bytes: config.telemetry_max_bytes,
            subscriptions: Mutex::default(),
            instances: Mutex::default(),
            accepted: AtomicU64::new(0),
            rejected: AtomicU64::new(0),
        }
    }

    /// GetTelemetrySubscriptions.
    pub(crate) fn subscribe(&self, request: &Request) -> Result<Subscription, TelemetryError> {
        let subscription = self.subscription(request);
        self.instances.lock().subscribe(&caller(request, &subscription))?;
        Ok(subscription)
    }

    /// PushTelemetry.
    pub(crate) fn push(&self, request: &Request, push: &Push<'_>) -> Result<(), TelemetryError> {
        let result = self.store(request, push);
        let counter = if result.is_ok() { &self.accepted } else { &self.rejected };
        counter.fetch_add(1, Ordering::Relaxed);
        result
    }

    fn store(&self, request: &Request, push: &Push<'_>) -> Result<(), TelemetryError> {
        let (subscription, instance) = (self.subscription(request), request.client.instance_id);
        let codec = self.instances.lock().admit(&caller(request, &subscription), push, self.max_bytes)?;
        if push.metrics.is_empty() || subscription.metrics.is_empty() {
            return Ok(());
        }
        let payload = self.decompress(codec, push.metrics)?;
        let previous = self.instances.lock().report(instance);
        let report = Report::decode(&payload, &request.client, &subscription, previous.as_deref())
            .map_err(|_| TelemetryError::Malformed)?;
        self.instances.lock().store(instance, report);
        Ok(())
    }

    fn decompress(&self, codec: Codec, bytes: &[u8]) -> Result<Vec<u8>, TelemetryError> {
        codec.decompress(bytes, self.max_bytes.saturating_mul(MAX_COMPRESSION_RATIO)).map_err(|error| match error {
            CompressionError::TooLarge { .. } => TelemetryError::TooLarge,
            _ => TelemetryError::Malformed,
        })
    }

    fn subscription(&self, request: &Request) -> Subscription {
        if !self.is_enabled {
            return Subscriptions::default().of(&request.client);
        }
        let mut subscriptions = self.subscriptions.lock();
        subscriptions.follow(&request.configs);
        subscriptions.of(&request.client)
    }

    /// Notes that a connection with telemetry requests has closed.
    pub(crate) fn disconnected(&self, connection: u64, now_ms: u64) {
        self.instances.lock().disconnected(connection, now_ms);
    }

    pub(crate) fn collect(&self, scrape: &mut Scrape, now_ms: u64) {
        let (count, reports) = {
            let mut instances = self.instances.lock();
            instances.expire(now_ms);
            (instances.count(), instances.reports())
        };
        scrape.gauge("jackdaw_client_telemetry_instances", "Client instances that use telemetry", count);
        let mut pushes = scrape.counters("jackdaw_client_telemetry_pushes_total", "PushTelemetry requests, by result");
        for (result, count) in [("accepted", &self.accepted), ("rejected", &self.rejected)] {
            pushes.add(&Labels::new(&[("result", &result)]), count.load(Ordering::Relaxed));
        }
        let mut values = scrape.gauges(VALUES, "The gauges that clients push, by name");
        reports.iter().flat_map(|report| &report.gauges).for_each(|(labels, value)| values.add(labels, *value));
        let mut totals = scrape.counters(TOTALS, "The counters that clients push, by name");
        reports.iter().flat_map(|report| &report.counters).for_each(|(labels, value)| totals.add(labels, *value));
        scrape.omit(VALUES, reports.iter().map(|report| report.omitted).sum());
    }
}

fn caller<'a>(request: &'a Request, subscription: &Subscription) -> Caller<'a> {
    Caller {
        instance: request.client.instance_id,
        principal: &request.client.principal,
        connection: request.connection,
        subscription_id: subscription.id,
        interval_ms: u64::from(subscription.interval_ms.unsigned_abs()),
        now_ms: request.received_ms,
    }
}
