//! Counts the records that are past a shorter retention, with requests that Apache Kafka supports too.
//!
//! The count by time is an upper bound: it counts offsets, and retention deletes only whole segments. The count by size is an
//! estimate from the average size of a record, because no request maps a size to an offset.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use futures_util::future::join_all;
use jackdaw_client::configs::{describe_request, described};
use jackdaw_client::{Client, ClientError, EARLIEST, LATEST, RESOURCE_BROKER, human};
use jackdaw_protocol::messages::describe_configs_response::DescribeConfigsResourceResult as Config;

use super::{Change, Scope, limit};
use crate::offsets::{self, Key, Lookups, Topics};
use crate::survey::Survey;
use crate::{disks, settings, tiering};

/// The topic configs that decide the count. Their defaults have the prefix `log.`.
pub(super) const KEYS: [&str; 3] = ["cleanup.policy", "retention.ms", "retention.bytes"];
const TIERED: &str = "remote.storage.enable";
const BROKER_KEYS: [&str; 5] =
    ["log.cleanup.policy", "log.retention.ms", "log.retention.minutes", "log.retention.hours", "log.retention.bytes"];
/// The codes of config sources. A lower one overrides a higher one.
const SOURCE_TOPIC: i8 = 1;
const SOURCE_BROKER: i8 = 2;
const SOURCE_ALL_BROKERS: i8 = 3;

/// The totals of the partitions whose retention becomes shorter.
#[derive(Debug, Default)]
pub(super) struct Count {
    past: u64,
    records: u64,
    /// The topics that have records past the retention.
    topics: BTreeSet<String>,
    is_estimate: bool,
    unknown_partitions: usize,
    /// Why the first of those is unknown.
    reason: Option<String>,
}

/// `u64::MAX` is no limit.
#[derive(Debug, Clone, Copy)]
struct Limits {
    ms: u64,
    bytes: u64,
}

/// A partition whose retention becomes shorter, with each limit that does.
struct Shortened {
    key: Key,
    leader: i32,
    is_tiered: bool,
    keeps_since_ms: Option<i64>,
    keeps_bytes: Option<u64>,
}

/// `None` if the retention of no partition becomes shorter.
pub(super) async fn count(
    client: &Client,
    scope: Scope<'_>,
    changes: &[Change<'_>],
) -> Result<Option<Count>, ClientError> {
    let topics = match scope {
        Scope::Topic(name) => Topics::from([(name.to_owned(), client.topic(name).await?)]),
        _ => client.topics().await?,
    };
    let (survey, mut count) = (Survey::new(client), Count::default());
    let names = Vec::from_iter(topics.keys().map(String::as_str));
    let configs = settings::described_topics(&survey, &names, &[&KEYS[..], &[TIERED]].concat()).await;
    let brokers = match scope {
        Scope::Topic(_) if changes.iter().all(|(_, value)| value.is_some()) => Vec::new(),
        Scope::Broker(id) => vec![id],
        _ => client.nodes().await?,
    };
    let defaults = join_all(brokers.into_iter().map(|id| describe_broker(&survey, id))).await;
    let defaults = BTreeMap::from_iter(defaults.into_iter().flatten());
    let (now_ms, mut shortened) = (human::now_ms(), Vec::new());
    for (name, topic) in &topics {
        let own = configs.get(name).map_or(&[][..], Vec::as_slice);
        for (&index, partition) in &topic.partitions {
            let broker = match scope {
                Scope::Broker(id) if !partition.replicas.contains(&id) => continue,
                Scope::Broker(id) => id,
                _ => partition.leader,
            };
            let broker = defaults.get(&broker).map_or(&[][..], Vec::as_slice);
            match limits(own, broker, scope, &[]).zip(limits(own, broker, scope, changes)) {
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
    measure(&survey, &topics, &shortened, &mut count).await;
    count.reason = survey.take_unknown().into_iter().next().map(|unknown| unknown.reason);
    Ok((!shortened.is_empty() || count.unknown_partitions > 0).then_some(count))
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

/// The limits of a topic on one broker after the changes; none if a config is unknown.
fn limits(topic: &[Config], broker: &[Config], scope: Scope<'_>, changes: &[Change<'_>]) -> Option<Limits> {
    let change = |key: &str| changes.iter().find(|(changed, _)| *changed == key).map(|(_, value)| *value);
    let default = |key: &str| {
        let synonyms = find(broker, key)?.synonyms.iter().filter(|it| it.name.as_str() == key);
        let mut layers = BTreeMap::from_iter(synonyms.map(|it| (it.source, it.value.as_deref())));
        let source = if matches!(scope, Scope::AllBrokers) { SOURCE_ALL_BROKERS } else { SOURCE_BROKER };
        layers.extend(change(key).map(|value| (source, value)));
        layers.into_values().flatten().next().map(str::to_owned)
    };
    let in_ms = |key: &str, unit: i64| Some(default(key)?.trim().parse::<i64>().ok()?.saturating_mul(unit).to_string());
    let [policy, ms, bytes] = KEYS.map(|key| {
        let current = find(topic, key)?;
        match change(key) {
            Some(Some(value)) => Some(value.to_owned()),
            None if current.config_source == SOURCE_TOPIC || matches!(scope, Scope::Topic(_)) => {
                current.value.as_deref().map(str::to_owned)
            }
            _ if key == "retention.ms" => default("log.retention.ms")
                .or_else(|| in_ms("log.retention.minutes", 60_000))
                .or_else(|| in_ms("log.retention.hours", 3_600_000)),
            _ => default(&format!("log.{key}")),
        }
    });
    if !policy?.split(',').any(|it| it.trim() == "delete") {
        return Some(Limits { ms: u64::MAX, bytes: u64::MAX });
    }
    Some(Limits { ms: limit(&ms?), bytes: limit(&bytes?) })
}

async fn measure(survey: &Survey<'_>, topics: &Topics, shortened: &[Shortened], count: &mut Count) {
    let mut lookups = Lookups::new();
    for it in shortened {
        lookups.extend([EARLIEST, LATEST].into_iter().chain(it.keeps_since_ms).map(|time| (it.key.clone(), time)));
    }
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
}

impl fmt::Display for Count {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Count { past, records, unknown_partitions: unknown, .. } = *self;
        if let Some(first) = self.topics.first() {
            let bound = if self.is_estimate { "about" } else { "up to" };
            write!(out, "{bound} {past} of {records} records, in topic {first}")?;
            if self.topics.len() > 1 {
                write!(out, " and {} more", self.topics.len() - 1)?;
            }
        } else if unknown == 0 {
            write!(out, "no records now")?;
        }
        if unknown > 0 {
            let (and, plural) = (if past > 0 { ", and " } else { "" }, if unknown == 1 { "" } else { "s" });
            let reason = self.reason.as_deref().unwrap_or("no leader has reported them");
            write!(out, "{and}an unknown number of records in {unknown} partition{plural} ({reason})")?;
        }
        Ok(())
    }
}
