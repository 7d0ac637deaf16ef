//! Counts the records that are past a shorter retention, with requests that Apache Kafka supports too.
//!
//! The count by time is an upper bound: it counts offsets, and retention deletes only whole segments. It also ignores arrival
//! times, because one new record renews that of a whole segment, whose old records are deleted only a little later. The count by size
//! is an estimate from the average size of a record, because no request maps a size to an offset.
//! No request shows what compaction or the end of tiering deletes, so that count is unknown unless a partition is empty.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use jackdaw_client::configs::{describe_request, described};
use jackdaw_client::{Client, ClientError, EARLIEST, LATEST, RESOURCE_BROKER, human, pattern};
use jackdaw_protocol::messages::describe_configs_response::DescribeConfigsResourceResult as Config;

use super::{Change, Scope, limit, may_delete_records};
use crate::offsets::{self, Key, Lookups, Topics};
use crate::survey::Survey;
use crate::{disks, settings, tiering};

const POLICY: &str = "cleanup.policy";
const TIERED: &str = "remote.storage.enable";
const FROM_ARRIVAL: &str = "retention.arrival.time.enable";
const LIMITS: [&str; 4] = [POLICY, FROM_ARRIVAL, "retention.ms", "retention.bytes"];
const HOLD_GROUPS: &str = "retention.hold.groups";
const HOLD: [&str; 3] = [HOLD_GROUPS, "retention.hold.max.ms", "retention.hold.max.bytes"];
const COMPACTION: [&str; 3] = ["delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms"];
const BROKER_KEYS: [&str; 9] = [
    "log.cleanup.policy",
    "log.retention.arrival.time.enable",
    "log.retention.ms",
    "log.retention.minutes",
    "log.retention.hours",
    "log.retention.bytes",
    "log.cleaner.delete.retention.ms",
    "log.cleaner.min.compaction.lag.ms",
    "log.cleaner.max.compaction.lag.ms",
];
/// The codes of config sources. A lower one overrides a higher one.
const SOURCE_TOPIC: i8 = 1;
const SOURCE_BROKER: i8 = 2;
const SOURCE_ALL_BROKERS: i8 = 3;

/// The totals of the partitions that a change affects.
#[derive(Debug, Default)]
pub(super) struct Count {
    /// Whether the retention of any partition becomes shorter.
    is_shortened: bool,
    past: u64,
    records: u64,
    /// The topics that have records past the retention.
    topics: BTreeSet<String>,
    is_estimate: bool,
    unknown_partitions: usize,
    /// Why the first of those is unknown.
    reason: Option<String>,
    /// Why not even the topics are known.
    error: Option<ClientError>,
    /// The topics with records that compaction or the end of tiering may delete.
    uncounted_topics: BTreeSet<String>,
}

/// `u64::MAX` is no limit.
#[derive(Debug, Clone, Copy)]
struct Limits {
    ms: u64,
    bytes: u64,
}

const UNLIMITED: Limits = Limits { ms: u64::MAX, bytes: u64::MAX };

/// The configs of a topic on one broker, with changes applied.
#[derive(Clone, Copy)]
struct Configs<'a> {
    topic: &'a [Config],
    broker: &'a [Config],
    scope: Scope<'a>,
    changes: &'a [Change<'a>],
}

/// A partition whose retention becomes shorter, with each limit that does.
struct Shortened {
    key: Key,
    leader: i32,
    is_tiered: bool,
    keeps_since_ms: Option<i64>,
    keeps_bytes: Option<u64>,
}

pub(super) async fn count(client: &Client, scope: Scope<'_>, changes: &[Change<'_>]) -> Count {
    try_count(client, scope, changes).await.unwrap_or_else(|error| Count { error: Some(error), ..Count::default() })
}

async fn try_count(client: &Client, scope: Scope<'_>, changes: &[Change<'_>]) -> Result<Count, ClientError> {
    let topics = match scope {
        Scope::Topic(name) => Topics::from([(name.to_owned(), client.topic(name).await?)]),
        _ => client.topics().await?,
    };
    let (survey, mut count) = (Survey::new(client), Count::default());
    let names = Vec::from_iter(topics.keys().map(String::as_str));
    let configs =
        settings::described_topics(&survey, &names, &[&LIMITS[..], &HOLD, &COMPACTION, &[TIERED]].concat()).await;
    let brokers = match scope {
        Scope::Topic(_) if changes.iter().all(|(_, value)| value.is_some()) => Vec::new(),
        Scope::Broker(id) => vec![id],
        _ => client.nodes().await?,
    };
    let defaults = join_all(brokers.into_iter().map(|id| describe_broker(&survey, id))).await;
    let defaults = BTreeMap::from_iter(defaults.into_iter().flatten());
    let (now_ms, mut shortened, mut uncounted) = (human::now_ms(), Vec::new(), Vec::new());
    for (name, topic) in &topics {
        let own = configs.get(name).map_or(&[][..], Vec::as_slice);
        for (&index, partition) in &topic.partitions {
            let broker = match scope {
                Scope::Broker(id) if !partition.replicas.contains(&id) => continue,
                Scope::Broker(id) => id,
                _ => partition.leader,
            };
            let broker = defaults.get(&broker).map_or(&[][..], Vec::as_slice);
            let before = Configs { topic: own, broker, scope, changes: &[] };
            let after = Configs { changes, ..before };
            uncounted.extend(deletes_uncounted(before, after).then(|| (name.clone(), index)));
            // A hold or a recent arrival may have kept any of the records that are past the retention.
            let releases_records = shortens_hold(before, after) || keeps_less(FROM_ARRIVAL, before, after);
            let old = if releases_records { Some(UNLIMITED) } else { before.limits() };
            match old.zip(after.limits()) {
                Some((old, new)) if new.ms < old.ms || new.bytes < old.bytes => shortened.push(Shortened {
                    key: (name.clone(), index),
                    leader: partition.leader,
                    is_tiered: find(own, TIERED).is_some_and(|it| it.value.as_deref() == Some("true")),
                    keeps_since_ms: (new.ms < old.ms).then(|| now_ms.saturating_sub_unsigned(new.ms).max(0)),
                    keeps_bytes: (new.bytes < old.bytes).then_some(new.bytes),
                }),
                Some(_) => {}
                None => count.unknown_partitions += 1,
            }
        }
    }
    measure(&survey, &topics, &shortened, &uncounted, &mut count).await;
    count.reason = survey.take_unknown().into_iter().next().map(|unknown| unknown.reason);
    count.is_shortened = !shortened.is_empty();
    Ok(count)
}

async fn describe_broker(survey: &Survey<'_>, id: i32) -> Option<(i32, Vec<Config>)> {
    let request = describe_request(RESOURCE_BROKER, &[&id.to_string()], Some(&BROKER_KEYS)).with_include_synonyms(true);
    let what = format!("the configs of broker {id}");
    let configs = survey.send(id, &request).await.and_then(|response| described(&what, response));
    Some((id, configs.inspect_err(|error| survey.failed(&what, error)).ok()?))
}

fn find<'a>(configs: &'a [Config], key: &str) -> Option<&'a Config> {
    configs.iter().find(|config| config.name.as_str() == key)
}

impl Configs<'_> {
    fn change(&self, key: &str) -> Option<Option<&str>> {
        self.changes.iter().find(|(changed, _)| *changed == key).map(|(_, value)| *value)
    }

    fn broker_value(&self, key: &str) -> Option<String> {
        let synonyms = find(self.broker, key)?.synonyms.iter().filter(|it| it.name.as_str() == key);
        let mut layers = BTreeMap::from_iter(synonyms.map(|it| (it.source, it.value.as_deref())));
        let source = if matches!(self.scope, Scope::AllBrokers) { SOURCE_ALL_BROKERS } else { SOURCE_BROKER };
        layers.extend(self.change(key).map(|value| (source, value)));
        layers.into_values().flatten().next().map(str::to_owned)
    }

    /// The effective value of a topic config; none if it is unknown.
    fn value(&self, key: &str) -> Option<String> {
        let in_ms = |key: &str, unit: i64| {
            Some(self.broker_value(key)?.trim().parse::<i64>().ok()?.saturating_mul(unit).to_string())
        };
        let current = find(self.topic, key)?;
        let (is_override, is_topic_scope) =
            (current.config_source == SOURCE_TOPIC, matches!(self.scope, Scope::Topic(_)));
        let is_inherited = match self.change(key) {
            Some(Some(value)) => return Some(value.to_owned()),
            Some(None) => is_override,
            None => !is_override && !is_topic_scope,
        };
        match key {
            _ if !is_inherited => current.value.as_deref().map(str::to_owned),
            "retention.ms" => self
                .broker_value("log.retention.ms")
                .or_else(|| in_ms("log.retention.minutes", 60_000))
                .or_else(|| in_ms("log.retention.hours", 3_600_000)),
            _ if COMPACTION.contains(&key) => self.broker_value(&format!("log.cleaner.{key}")),
            _ => self.broker_value(&format!("log.{key}")),
        }
    }

    fn has_policy(&self, policy: &str) -> Option<bool> {
        Some(self.value(POLICY)?.split(',').any(|it| it.trim() == policy))
    }

    /// None if a config is unknown.
    fn limits(&self) -> Option<Limits> {
        if !self.has_policy("delete")? {
            return Some(UNLIMITED);
        }
        Some(Limits { ms: limit(&self.value("retention.ms")?), bytes: limit(&self.value("retention.bytes")?) })
    }
}

fn keeps_less(key: &str, before: Configs<'_>, after: Configs<'_>) -> bool {
    let (before, after) = (before.value(key), after.value(key));
    before != after && may_delete_records(key, before.as_deref(), after.as_deref())
}

fn shortens_hold(before: Configs<'_>, after: Configs<'_>) -> bool {
    let has_hold = before.value(HOLD_GROUPS).is_some_and(|groups| !groups.trim().is_empty());
    has_hold && HOLD.iter().any(|key| keeps_less(key, before, after))
}

/// Whether compaction begins or keeps less, or tiering ends.
fn deletes_uncounted(before: Configs<'_>, after: Configs<'_>) -> bool {
    let compacts_more = after.has_policy("compact") == Some(true)
        && (before.has_policy("compact") != Some(true) || COMPACTION.iter().any(|key| keeps_less(key, before, after)));
    compacts_more || keeps_less(TIERED, before, after)
}

async fn measure(survey: &Survey<'_>, topics: &Topics, shortened: &[Shortened], uncounted: &[Key], count: &mut Count) {
    let mut lookups = Lookups::new();
    for it in shortened {
        lookups.extend([EARLIEST, LATEST].into_iter().chain(it.keeps_since_ms).map(|time| (it.key.clone(), time)));
    }
    lookups.extend(uncounted.iter().flat_map(|key| [EARLIEST, LATEST].map(|time| (key.clone(), time))));
    let [local, tiered] = [false, true].map(|is_tiered| {
        let sized =
            shortened.iter().filter(|it| it.keeps_bytes.is_some() && it.is_tiered == is_tiered && it.leader >= 0);
        Vec::from_iter(BTreeSet::from_iter(sized.map(|it| it.leader)))
    });
    let only = topics.values().next().filter(|_| topics.len() == 1);
    let name = only.map(|topic| topic.name.as_str());
    let (listed, disks, tiering) = tokio::join!(
        offsets::list(survey, topics, &lookups),
        disks::describe(survey, &local, only),
        tiering::gather(survey, &tiered, name.as_slice())
    );
    survey.failed_many("the offsets of some partitions", &listed.errors);
    tiering.unknown.iter().for_each(|unknown| survey.note(unknown.clone()));
    for it in shortened {
        let (name, index) = &it.key;
        let bytes = match it.is_tiered {
            true => tiering.topics.get(name).and_then(|topic| topic.partitions.get(index)?.total_bytes()),
            false => disks::replica_bytes(&disks, it.leader, name, *index),
        };
        if count.add(it, |time| Some(listed.found.get(&(it.key.clone(), time))?.offset), bytes).is_none() {
            count.unknown_partitions += 1;
        }
    }
    for key in uncounted {
        let [start, end] = [EARLIEST, LATEST].map(|time| listed.found.get(&(key.clone(), time)).map(|it| it.offset));
        if start.is_none() || start != end {
            count.uncounted_topics.insert(key.0.clone());
        }
    }
}

impl Count {
    /// Adds a partition of this size; none if something that it needs is unknown.
    fn add(&mut self, partition: &Shortened, offset_at: impl Fn(i64) -> Option<i64>, bytes: Option<u64>) -> Option<()> {
        let start = u64::try_from(offset_at(EARLIEST)?).ok()?;
        let records = u64::try_from(offset_at(LATEST)?).ok()?.saturating_sub(start);
        let by_time = match partition.keeps_since_ms {
            // The offset is -1 if all records are older.
            Some(time) => u64::try_from(offset_at(time)?).map_or(records, |it| it.saturating_sub(start).min(records)),
            None => 0,
        };
        let by_size = match partition.keeps_bytes.filter(|_| by_time < records) {
            Some(kept) if bytes? > kept => {
                records - (u128::from(records) * u128::from(kept) / u128::from(bytes?)) as u64
            }
            _ => 0,
        };
        let past = by_time.max(by_size);
        self.is_estimate |= by_size > by_time;
        self.past = self.past.saturating_add(past);
        self.records = self.records.saturating_add(records);
        self.topics.extend((past > 0).then(|| partition.key.0.clone()));
        Some(())
    }

    /// Whether the change is known to delete no record.
    pub(super) fn is_zero(&self) -> bool {
        self.past == 0 && self.unknown_partitions == 0 && self.error.is_none() && self.uncounted_topics.is_empty()
    }

    /// What the shorter retention deletes; none if that of no partition becomes shorter.
    pub(super) fn by_retention(&self) -> Option<String> {
        if let Some(error) = &self.error {
            return Some(format!("an unknown number of records ({error})"));
        }
        let Count { past, records, unknown_partitions: unknown, .. } = *self;
        let mut parts = Vec::new();
        if let Some(first) = self.topics.first() {
            let bound = if self.is_estimate { "about" } else { "up to" };
            let more =
                if self.topics.len() > 1 { format!(" and {} more", self.topics.len() - 1) } else { String::new() };
            parts.push(format!("{bound} {past} of {records} records, in topic {first}{more}"));
        }
        if unknown > 0 {
            let plural = if unknown == 1 { "" } else { "s" };
            let reason = self.reason.as_deref().unwrap_or("no leader has reported them");
            parts.push(format!("an unknown number of records in {unknown} partition{plural} ({reason})"));
        }
        if parts.is_empty() {
            self.is_shortened.then(|| "no records now".to_owned())
        } else {
            Some(parts.join(", and "))
        }
    }

    /// What compaction or the end of tiering may delete, if anything.
    pub(super) fn by_other_configs(&self) -> Option<String> {
        let topics = Vec::from_iter(self.uncounted_topics.iter().map(String::as_str));
        (!topics.is_empty()).then(|| format!("an unknown number of records in {}", pattern::some(&topics)))
    }
}
