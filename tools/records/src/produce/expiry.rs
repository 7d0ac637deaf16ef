//! Finds the records that a topic's retention would delete at its next check. That happens only in Apache Kafka, and in a topic
//! with `retention.arrival.time.enable=false`.
//!
//! Retention deletes a segment when its newest record has expired. So most topics have some expired records, and a copy
//! between equal topics must accept them. An expired record is lost at once only if no unexpired one shares its segment: if
//! its partition gets none, or if it expired more than `segment.ms` ago. Other expired records cause a warning.

use std::collections::BTreeMap;

use jackdaw_client::{Client, ClientError, human};
use jackdaw_terminal::timestamp;

use super::input::Input;

/// If the retention is unknown, an older record causes a warning.
const RECENT_MS: i64 = 60_000;
/// Higher partitions are tracked as one, so that the input cannot exhaust the memory.
const MAX_TRACKED_PARTITION: i32 = 100_000;

/// The configs of a topic that deletes records by their own timestamps.
#[derive(Debug, Clone, Copy)]
pub(super) struct Retention {
    ms: i64,
    segment_ms: i64,
}

impl Retention {
    /// `None` if the timestamps of producers do not limit the life of records.
    pub(super) async fn read(client: &Client, topic: &str) -> Result<Option<Retention>, ClientError> {
        const KEYS: [&str; 5] =
            ["cleanup.policy", "message.timestamp.type", "retention.arrival.time.enable", "retention.ms", "segment.ms"];
        let configs = client.topic_configs(topic, Some(&KEYS)).await?;
        let [policy, timestamp_type, from_arrival, ms, segment_ms] = KEYS.map(|key| {
            let config = configs.iter().find(|config| config.name.as_str() == key);
            config.and_then(|config| config.value.as_deref()).unwrap_or_default()
        });
        let applies = policy.contains("delete")
            && timestamp_type != "LogAppendTime"
            && !from_arrival.eq_ignore_ascii_case("true");
        let ms = ms.parse().ok().filter(|ms| applies && *ms >= 0);
        Ok(ms.map(|ms| Retention { ms, segment_ms: segment_ms.parse().unwrap_or(0) }))
    }
}

#[derive(Debug, Clone, Copy)]
struct Expired {
    line: u64,
    timestamp: i64,
}

/// What the lines so far mean for the retention of one topic.
pub(super) struct Expiry {
    topic: String,
    /// A principal may be allowed to produce, but not to describe configs.
    retention: Result<Retention, ClientError>,
    first: Option<Expired>,
    has_warned: bool,
    /// The first record that is too old to share a segment with an unexpired one.
    isolated: Option<Expired>,
    /// The first record of each partition that lines name, until one of its records is unexpired.
    partitions: BTreeMap<Option<i32>, Option<Expired>>,
}

impl Expiry {
    /// `None` if there is nothing to check.
    pub(super) fn new(topic: &str, retention: Result<Option<Retention>, ClientError>) -> Option<Expiry> {
        let (topic, retention) = (topic.to_owned(), retention.transpose()?);
        Some(Expiry { topic, retention, first: None, has_warned: false, isolated: None, partitions: BTreeMap::new() })
    }

    pub(super) fn add(&mut self, line: u64, input: &Input, now: i64) {
        let Retention { ms, segment_ms } =
            self.retention.as_ref().copied().unwrap_or(Retention { ms: RECENT_MS, segment_ms: 0 });
        // For a negative timestamp, which means none, brokers use the time of the write.
        let timestamp = input.timestamp.filter(|timestamp| *timestamp >= 0).unwrap_or(now);
        let expired = (now - timestamp > ms).then_some(Expired { line, timestamp });
        self.first = self.first.or(expired);
        self.isolated = self.isolated.or(expired.filter(|_| now - timestamp - ms > segment_ms));
        let partition = input.partition.map(|partition| partition.min(MAX_TRACKED_PARTITION));
        let first = self.partitions.entry(partition).or_insert(expired);
        *first = expired.and(*first);
    }

    /// Why a record would be deleted at once. `is_complete` means that no line follows.
    pub(super) fn violation(&self, is_complete: bool) -> Option<String> {
        let retention = self.retention.as_ref().ok()?;
        let unprotected = || self.partitions.values().flatten().copied().min_by_key(|expired| expired.line);
        let expired = self.isolated.or_else(|| is_complete.then(unprotected).flatten())?;
        let unit = timestamp::record_warning(expired.timestamp).map(|it| format!(" ({it})")).unwrap_or_default();
        Some(format!(
            "{}, so the next retention check would delete it{unit}. Pass --renew-timestamps to write all records with the \
             current time, or --keep-timestamps to write them unchanged, or raise retention.ms",
            self.describe(expired, retention)
        ))
    }

    /// The warning for the first expired record, once.
    pub(super) fn take_warning(&mut self) -> Option<String> {
        let expired = self.first.filter(|_| !self.has_warned)?;
        self.has_warned = true;
        Some(match &self.retention {
            Ok(retention) => format!(
                "{}: such records are kept only while their segment has a newer one; --renew-timestamps avoids that",
                self.describe(expired, retention)
            ),
            Err(error) => format!("cannot check whether retention would delete records with old timestamps: {error}"),
        })
    }

    fn describe(&self, Expired { line, timestamp }: Expired, retention: &Retention) -> String {
        format!(
            "line {line} has the timestamp {}, which is older than the retention.ms of topic {} ({})",
            human::time_text(timestamp),
            self.topic,
            human::duration(retention.ms)
        )
    }
}
