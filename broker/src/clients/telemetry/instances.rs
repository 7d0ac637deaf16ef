//! The client instances that use telemetry: validates their requests, and keeps their last reports. Pure and bounded.

use std::collections::HashMap;
use std::sync::Arc;

use jackdaw_broker_core::budget::{Claim, Shares};
use jackdaw_protocol::records::Codec;
use uuid::Uuid;

use super::report::Report;

/// As in Kafka. When the table is full, an instance is evicted.
const MAX_INSTANCES: usize = 16_384;
/// The most series of all instances together. Each principal has a share of them.
const MAX_SERIES: usize = 20_000;
/// An instance expires after three intervals without a request, but not before this time. Its last report also stays
/// this long after it disconnects, so that a scrape sees it.
const GRACE_MS: u64 = 60_000;

/// Why a telemetry request is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum TelemetryError {
    #[error("the client instance id is reserved, has terminated, or belongs to another principal")]
    InvalidInstance,
    #[error("the push interval has not passed")]
    TooEarly,
    #[error("the subscription has changed")]
    UnknownSubscription,
    #[error("the compression type is unknown")]
    UnsupportedCompression,
    #[error("the metrics exceed telemetry.max.bytes")]
    TooLarge,
    #[error("the metrics cannot be decompressed or decoded")]
    Malformed,
}

/// The sender of a request, with its current subscription.
#[derive(Clone, Copy)]
pub(super) struct Caller<'a> {
    pub(super) instance: Uuid,
    pub(super) principal: &'a Arc<str>,
    pub(super) connection: u64,
    pub(super) subscription_id: i32,
    pub(super) interval_ms: u64,
    pub(super) now_ms: u64,
}

/// The fields of a PushTelemetry request.
#[derive(Clone, Copy)]
pub(crate) struct Push<'a> {
    pub(crate) subscription_id: i32,
    pub(crate) is_terminating: bool,
    pub(crate) compression: i8,
    pub(crate) metrics: &'a [u8],
}

/// The last request that was not throttled.
#[derive(Clone, Copy)]
enum Last {
    /// None since the subscription changed, or one that the client corrects with GetTelemetrySubscriptions.
    Nothing,
    Subscribe(u64),
    Push(u64),
    Terminating,
}

struct Instance {
    /// Its principal, and the series of its report.
    claim: Claim,
    connection: u64,
    subscription_id: i32,
    last: Last,
    /// The end of the interval of its last push. Until then, its connection cannot change to another instance.
    replaceable_ms: u64,
    expires_ms: u64,
    report: Option<Arc<Report>>,
}

impl Instance {
    fn series(&self) -> usize {
        self.report.as_ref().map_or(0, |report| report.series())
    }
}

#[derive(Default)]
pub(super) struct Instances {
    by_id: HashMap<Uuid, Instance>,
    /// The one instance of each connection. It may since have been removed, or have moved to another connection.
    by_connection: HashMap<u64, Uuid>,
    /// The series of all reports.
    series: usize,
    shares: Arc<Shares>,
    next_expiry_ms: u64,
}

impl Instances {
    /// Validates GetTelemetrySubscriptions.
    pub(super) fn subscribe(&mut self, caller: &Caller<'_>) -> Result<(), TelemetryError> {
        let instance = self.instance(caller)?;
        match instance.last {
            Last::Terminating => return Err(TelemetryError::InvalidInstance),
            Last::Subscribe(at_ms) | Last::Push(at_ms) if caller.now_ms < at_ms + caller.interval_ms => {
                return Err(TelemetryError::TooEarly);
            }
            _ => instance.last = Last::Subscribe(caller.now_ms),
        }
        Ok(())
    }

    /// Validates PushTelemetry, in the order of Kafka's checks. Returns the codec of its metrics.
    pub(super) fn admit(
        &mut self,
        caller: &Caller<'_>,
        push: &Push<'_>,
        max_bytes: usize,
    ) -> Result<Codec, TelemetryError> {
        let instance = self.instance(caller)?;
        match instance.last {
            Last::Terminating => return Err(TelemetryError::InvalidInstance),
            // The first push after a subscription may be early: clients add jitter.
            Last::Push(at_ms) if !push.is_terminating && caller.now_ms < at_ms + caller.interval_ms => {
                return Err(TelemetryError::TooEarly);
            }
            _ => {}
        }
        let codec = match u8::try_from(push.compression).ok().and_then(Codec::from_id) {
            _ if push.subscription_id != caller.subscription_id => Err(TelemetryError::UnknownSubscription),
            None => Err(TelemetryError::UnsupportedCompression),
            Some(codec) => Ok(codec),
        };
        instance.last = match codec {
            _ if push.is_terminating => Last::Terminating,
            Ok(_) => Last::Push(caller.now_ms),
            Err(_) => Last::Nothing,
        };
        let codec = codec?;
        instance.replaceable_ms = caller.now_ms + caller.interval_ms;
        if push.metrics.len() > max_bytes { Err(TelemetryError::TooLarge) } else { Ok(codec) }
    }

    /// Finds or creates the caller's instance, and postpones its expiry.
    fn instance(&mut self, caller: &Caller<'_>) -> Result<&mut Instance, TelemetryError> {
        // Kafka reserves the ids 0 and 1.
        if caller.instance.as_u128() <= 1 {
            return Err(TelemetryError::InvalidInstance);
        }
        self.expire(caller.now_ms);
        // One instance for each connection: otherwise new ids would evade the interval, and fill the table.
        if let Some((id, previous)) = self.of_connection(caller.connection).filter(|(id, _)| *id != caller.instance) {
            if caller.now_ms < previous.replaceable_ms {
                return Err(TelemetryError::TooEarly);
            }
            self.remove(id);
        }
        if self.by_id.len() >= MAX_INSTANCES && !self.by_id.contains_key(&caller.instance) {
            let least_useful = self.by_id.iter().min_by_key(|(_, other)| {
                (other.report.is_some(), other.claim.principal() != caller.principal, other.expires_ms)
            });
            if let Some(id) = least_useful.map(|(id, _)| *id) {
                self.remove(id);
            }
        }
        let instance = self.by_id.entry(caller.instance).or_insert_with(|| Instance {
            claim: self.shares.claim(caller.principal, 0),
            connection: caller.connection,
            subscription_id: caller.subscription_id,
            last: Last::Nothing,
            replaceable_ms: 0,
            expires_ms: 0,
            report: None,
        });
        if instance.claim.principal() != caller.principal {
            return Err(TelemetryError::InvalidInstance);
        }
        if instance.subscription_id != caller.subscription_id {
            self.series -= instance.series();
            instance.claim.set(0);
            (instance.subscription_id, instance.last, instance.report) = (caller.subscription_id, Last::Nothing, None);
        }
        instance.connection = caller.connection;
        self.by_connection.insert(caller.connection, caller.instance);
        instance.expires_ms = caller.now_ms + GRACE_MS.max(3 * caller.interval_ms);
        Ok(instance)
    }

    /// The instance whose last request came from this connection.
    fn of_connection(&mut self, connection: u64) -> Option<(Uuid, &mut Instance)> {
        let id = *self.by_connection.get(&connection)?;
        Some((id, self.by_id.get_mut(&id).filter(|instance| instance.connection == connection)?))
    }

    /// The last report of an instance.
    pub(super) fn report(&self, instance: Uuid) -> Option<Arc<Report>> {
        self.by_id.get(&instance)?.report.clone()
    }

    /// Replaces the report of an instance. If it does not fit, only the number of its series is kept.
    pub(super) fn store(&mut self, instance: Uuid, report: Report) {
        let Some(instance) = self.by_id.get_mut(&instance) else { return };
        let needed = report.series().saturating_sub(instance.series());
        let fits = self.shares.allows(instance.claim.principal(), needed, self.series, MAX_SERIES);
        let report = if fits { report } else { report.into_omitted() };
        self.series = self.series - instance.series() + report.series();
        instance.claim.set(report.series());
        instance.report = Some(Arc::new(report));
    }

    /// Notes that a connection has closed. The instance is not affected if it has moved to another.
    pub(super) fn disconnected(&mut self, connection: u64, now_ms: u64) {
        if let Some((id, instance)) = self.of_connection(connection) {
            instance.expires_ms = instance.expires_ms.min(now_ms + GRACE_MS);
            if instance.report.is_none() {
                self.remove(id);
            }
        }
        self.by_connection.remove(&connection);
    }

    fn remove(&mut self, id: Uuid) {
        self.series -= self.by_id.remove(&id).map_or(0, |instance| instance.series());
    }

    /// Removes the expired instances, at most once a second.
    pub(super) fn expire(&mut self, now_ms: u64) {
        if now_ms >= self.next_expiry_ms {
            self.next_expiry_ms = now_ms + 1_000;
            let expired = self.by_id.extract_if(|_, instance| instance.expires_ms <= now_ms);
            self.series -= expired.map(|(_, instance)| instance.series()).sum::<usize>();
            self.by_connection.retain(|_, id| self.by_id.contains_key(id));
        }
    }

    pub(super) fn count(&self) -> usize {
        self.by_id.len()
    }

    pub(super) fn reports(&self) -> Vec<Arc<Report>> {
        self.by_id.values().filter_map(|instance| instance.report.clone()).collect()
    }
}

#[cfg(test)]
mod tests;
