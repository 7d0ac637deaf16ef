//! Gathers the facts that the checks examine.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_client::{Client, ClientError, EARLIEST, LATEST, escape, human};
use jackdaw_protocol::mirror_state::MirrorState;
use jackdaw_schemas::registry::audit::Audit;

use super::self_reports::{self, SelfReport};
use super::{differences, schemas, shared_addresses, symptoms, throttles};
use crate::clients::{self, Misused, Waited};
use crate::drain::{self, Drain};
use crate::groups::lag::GroupLag;
use crate::mirrors::{self, Mirror};
use crate::offsets::{self, Key, Lookups, Topics};
use crate::settings::{self, Values};
use crate::status::{self, MIN_ISR, Node, Status};
use crate::survey::{Cause, Survey, TIMEOUT, Unknown};
use crate::tiering::{self, Tiering};
use crate::{balancer, disks, groups, liveness, nodes};

pub(super) const RETENTION_MS: &str = "retention.ms";
pub(super) const RETENTION_BYTES: &str = "retention.bytes";
pub(super) const SEGMENT_BYTES: &str = "segment.bytes";
const CLEANUP_POLICY: &str = "cleanup.policy";
const FROM_ARRIVAL: &str = "retention.arrival.time.enable";
const LOCAL_RETENTION_MS: &str = "local.retention.ms";
const LOCAL_RETENTION_BYTES: &str = "local.retention.bytes";
const TIERED: &str = "remote.storage.enable";
const COPY_DISABLED: &str = "remote.log.copy.disable";
/// The share of a retention limit from which a lag is reported.
pub(super) const NEAR_LIMIT: f64 = 0.8;
/// The value of a local limit that stands for the total one.
const AS_TOTAL: i64 = -2;
/// The topic configs that the checks read.
const CONFIGS: &[&str] = &[
    MIN_ISR,
    RETENTION_MS,
    RETENTION_BYTES,
    FROM_ARRIVAL,
    SEGMENT_BYTES,
    CLEANUP_POLICY,
    LOCAL_RETENTION_MS,
    LOCAL_RETENTION_BYTES,
    TIERED,
    COPY_DISABLED,
    jackdaw_balancer::PINNED,
    jackdaw_balancer::LEADER_RACKS,
    throttles::LISTS[0],
    throttles::LISTS[1],
];

/// The broker settings that limit memory, each with the multiple of its value that it allows.
pub(super) const BUDGETS: [(&str, u64); 10] = [
    ("admin.response.max.bytes", 3),
    ("group.state.max.bytes", 1),
    ("log.cleaner.dedupe.buffer.size", 1),
    ("log.journal.buffer.bytes", 1),
    ("metadata.max.bytes.per.type", 9),
    ("producer.state.max.bytes", 1),
    ("queued.max.request.bytes", 1),
    ("remote.log.cache.bytes", 1),
    ("remote.log.upload.buffer.bytes", 1),
    ("transaction.state.max.bytes", 1),
];

/// The write rate of a log is the lower one of two periods, so that a single burst does not count: the last ten
/// minutes, and the rest of the last hour.
const RECENT_MS: i64 = 10 * 60_000;
const HOUR_MS: i64 = 60 * 60_000;
/// The growth of smaller logs is not looked up.
const MIN_GROWING_BYTES: u64 = 1 << 20;
/// How long the direct replication of diskless topics is measured after a failure of the store.
const FALLBACK_SECONDS: u64 = 2;

/// A group of facts that may be incomplete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Controller,
    Disks,
    Stats,
    Configs,
    Budgets,
    BrokerConfigs,
    Growth,
    Groups,
    Clients,
    DiskWaits,
    Mirrors,
    Tiering,
    Balancer,
    Schemas,
    SelfReports,
    Clocks,
    Problems,
    Addresses,
    Symptoms,
}

/// Everything that the checks know.
#[derive(Debug, Default)]
pub(super) struct Facts {
    pub(super) now_ms: i64,
    pub(super) status: Status,
    pub(super) topics: Topics,
    pub(super) configs: BTreeMap<String, Values>,
    /// The values of [`BUDGETS`] on each Jackdaw broker.
    pub(super) budgets: BTreeMap<i32, Values>,
    /// The topic defaults, advertised listeners and replication throttles of each active broker, if there are several.
    pub(super) broker_configs: BTreeMap<i32, Values>,
    /// The values that the files of those brokers give the same settings.
    pub(super) broker_files: BTreeMap<i32, Values>,
    /// For partitions in which a group lags far by timestamps, the first offset that is not near `retention.ms`, if there is one.
    pub(super) recent_offsets: BTreeMap<Key, i64>,
    /// The sustained write rate of partitions, in bytes per second.
    pub(super) growth: BTreeMap<Key, f64>,
    pub(super) groups: Vec<GroupLag>,
    pub(super) misuse: Vec<Misused>,
    pub(super) disk_waits: Vec<Waited>,
    pub(super) mirrors: Vec<Mirror>,
    pub(super) tiering: Tiering,
    /// The bytes per second that diskless topics replicate directly. Measured only if a broker reports a cause.
    pub(super) fallback_rate: u64,
    pub(super) balancer: Option<jackdaw_balancer::status::Status>,
    /// Empty if they are unknown.
    pub(super) drains: BTreeMap<i32, Drain>,
    pub(super) schemas: Audit,
    /// By broker.
    pub(super) self_reports: BTreeMap<i32, SelfReport>,
    /// The cluster that responds at the address of each active broker.
    pub(super) cluster_ids: BTreeMap<i32, String>,
    pub(super) unknown: Vec<(Source, Unknown)>,
}

impl Facts {
    /// A numeric config of a topic.
    pub(super) fn config(&self, topic: &str, key: &str) -> Option<i64> {
        self.configs.get(topic)?.number(key)
    }

    fn is_set(&self, topic: &str, key: &str) -> bool {
        self.configs.get(topic).and_then(|values| values.0.get(key)).is_some_and(|value| value == "true")
    }

    /// The setting that limits a topic's local logs as `total`, which is `retention.ms` or `retention.bytes`, limits all of
    /// its records.
    pub(super) fn local_key(&self, topic: &str, total: &'static str) -> &'static str {
        match total {
            RETENTION_MS if self.is_set(topic, TIERED) => LOCAL_RETENTION_MS,
            RETENTION_BYTES if self.is_set(topic, TIERED) => LOCAL_RETENTION_BYTES,
            _ => total,
        }
    }

    /// The value of that setting.
    pub(super) fn local_limit(&self, topic: &str, total: &'static str) -> Option<i64> {
        let local = self.config(topic, self.local_key(topic, total));
        local.filter(|limit| *limit != AS_TOTAL).or_else(|| self.config(topic, total))
    }

    /// Whether retention deletes the topic's old segments.
    pub(super) fn has_retention(&self, topic: &str) -> bool {
        let policy = self.configs.get(topic).and_then(|values| values.0.get(CLEANUP_POLICY));
        policy.is_some_and(|policy| policy.contains("delete"))
    }

    /// The size of the largest replica of a partition; of a tiered partition, the size of both tiers.
    pub(super) fn bytes(&self, topic: &str, partition: i32) -> Option<u64> {
        if let Some(tiered) = self.tiering.topics.get(topic) {
            return tiered.partitions.get(&partition)?.total_bytes();
        }
        let disks = self.status.nodes.iter().flat_map(|node| node.disks.iter().flatten());
        disks.filter_map(|disk| disk.logs.get(topic)?.get(&partition).copied()).max()
    }

    /// Whether a command may limit the topic's size.
    pub(super) fn may_shrink(&self, topic: &str) -> bool {
        // Without uploads, a tiered topic can only shrink by losing its remote records too.
        let has_local_limit = !(self.is_set(topic, TIERED) && self.is_set(topic, COPY_DISABLED));
        has_local_limit
            && self.has_retention(topic)
            && !self.is_mirrored(topic)
            && self.topics.get(topic).is_some_and(|it| !it.internal)
    }

    /// Whether the topic's retention is that of a mirror's source, so that it cannot be changed here.
    pub(super) fn is_mirrored(&self, topic: &str) -> bool {
        self.mirrors.iter().filter_map(|mirror| mirror.topic(topic)).any(|topic| !topic.is(MirrorState::Stopped))
    }

    /// The command that starts a stopped node, if the cluster is known to run Jackdaw. It is harmless on another host.
    pub(super) fn start_command(&self) -> Option<String> {
        self.status.nodes.iter().any(|node| node.stats.is_some()).then(|| "sudo systemctl start jackdaw".to_owned())
    }

    /// The command that restarts a Jackdaw broker. It names the host, because restarting another node may stop the cluster.
    pub(super) fn restart_command(&self, id: i32) -> Option<String> {
        let node = self.status.nodes.iter().find(|node| node.id == id && node.stats.is_some())?;
        let host = jackdaw_protocol::address::host(node.address.as_ref()?);
        Some(format!("ssh -t {} sudo systemctl restart jackdaw", escape::last_argument(host)))
    }

    fn add_unknown(&mut self, source: Source, unknown: Vec<Unknown>) {
        self.unknown.extend(unknown.into_iter().map(|unknown| (source, unknown)));
    }

    /// Sorts what the status lacks by source.
    fn add_unknown_of_status(&mut self) {
        let mut found = Vec::new();
        found.extend(self.status.controller_unknown().map(|unknown| (Source::Controller, unknown)));
        for node in &self.status.nodes {
            for (source, what) in [(Source::Disks, disks::subject(node.id)), (Source::Stats, nodes::subject(node.id))] {
                found.extend(self.status.unknown.iter().filter(|it| it.what == what).map(|it| (source, it.clone())));
            }
            for disk in node.disks.iter().flatten().filter(|disk| disk.error.is_none() && disk.usable_bytes.is_none()) {
                let what = format!("the free space in {} of broker {}", disk.path, node.id);
                found
                    .push((Source::Disks, Unknown::because(what, Cause::Unsupported, "the broker does not report it")));
            }
        }
        self.unknown.extend(found);
    }
}

pub(super) async fn gather(client: &Client) -> Result<Facts, ClientError> {
    let survey = Survey::new(client);
    let (status, topics) = status::gather(&survey, TIMEOUT).await?;
    let mut facts = Facts { now_ms: human::now_ms(), status, topics, ..Facts::default() };
    facts.add_unknown_of_status();

    let names: Vec<&str> = facts.topics.keys().map(String::as_str).collect();
    facts.configs = settings::of_topics(&survey, &names, CONFIGS).await;
    facts.add_unknown(Source::Configs, survey.take_unknown());

    let with_stats: Vec<i32> = facts.status.nodes.iter().filter(|it| it.stats.is_some()).map(|it| it.id).collect();
    facts.budgets = settings::of_brokers(&survey, &with_stats, &BUDGETS.map(|(name, _)| name)).await;
    facts.add_unknown(Source::Budgets, survey.take_unknown());

    let is_active = |node: &&Node| node.broker == Some("active");
    let active: Vec<i32> = facts.status.nodes.iter().filter(is_active).map(|node| node.id).collect();
    if active.len() > 1 {
        let keys = [&differences::keys()[..], &throttles::RATES, &[shared_addresses::ADVERTISED, MIN_ISR]].concat();
        for (id, configs) in settings::described_brokers(&survey, &active, &keys).await {
            facts.broker_files.insert(id, Values::in_file(&configs));
            facts.broker_configs.insert(id, Values::new(configs));
        }
        facts.add_unknown(Source::BrokerConfigs, survey.take_unknown());
    }

    facts.tiering = tiering::gather(&survey, &active, &[]).await;
    let mut unknown = std::mem::take(&mut facts.tiering.unknown);
    unknown.extend(facts.tiering.unknown_checkpoint());
    facts.add_unknown(Source::Tiering, unknown);
    if facts.tiering.fallback_cause().is_some() {
        facts.fallback_rate = fallback_rate(&survey, &facts.tiering).await;
    }

    facts.growth = growth(&survey, &facts).await;
    facts.add_unknown(Source::Growth, survey.take_unknown());

    let groups = groups::gather(&survey).await.unwrap_or_else(|error| {
        let unknown = vec![Unknown::new("the groups", &error)];
        groups::Groups { groups: Vec::new(), unknown }
    });
    facts.groups = groups.groups;
    join_all(facts.groups.iter_mut().map(|group| refresh_if_overtaken(client, group))).await;
    facts.add_unknown(Source::Groups, groups.unknown);
    facts.recent_offsets = recent_offsets(&survey, &facts).await;

    let clients = clients::misuse(&survey, &active).await;
    facts.misuse = clients.misuse;
    facts.add_unknown(Source::Clients, clients.unknown);
    facts.disk_waits = clients.disk_waits.waits;
    facts.add_unknown(Source::DiskWaits, clients.disk_waits.unknown);

    let mirrors = mirrors::gather(&survey, &active, &[]).await.unwrap_or_else(|error| {
        let unknown = vec![Unknown::new("the mirrors", &error)];
        mirrors::Mirrors { mirrors: Vec::new(), unknown }
    });
    facts.mirrors = mirrors.mirrors;
    facts.add_unknown(Source::Mirrors, mirrors.unknown);

    if facts.status.controller_unknown().is_none() {
        match liveness::of_controller_within(TIMEOUT, || balancer::status(client)).await {
            Ok(status) => facts.balancer = status,
            Err(error) => facts.add_unknown(Source::Balancer, vec![Unknown::new("the balancer", &error)]),
        }
    }

    facts.drains = drain::drains(client, &facts.status).await.unwrap_or_default();

    facts.self_reports = self_reports::gather(&survey, &with_stats).await;
    facts.add_unknown(Source::SelfReports, survey.take_unknown());
    facts.add_unknown(Source::Clocks, differences::unknown_clocks(&facts));
    facts.add_unknown(Source::Problems, self_reports::unknown_problems(&facts));
    facts.add_unknown(Source::Symptoms, symptoms::unknown_errors(&facts));

    facts.cluster_ids = symptoms::cluster_ids(&survey, &active).await;
    facts.add_unknown(Source::Addresses, survey.take_unknown());

    facts.schemas = schemas::gather(&survey, &with_stats).await;
    facts.add_unknown(Source::Schemas, survey.take_unknown());
    Ok(facts)
}

async fn fallback_rate(survey: &Survey<'_>, earlier: &Tiering) -> u64 {
    let senders = earlier.reports.iter().filter(|(_, report)| report.fallback_bytes > 0);
    let senders: Vec<i32> = senders.map(|(broker, _)| *broker).collect();
    if senders.is_empty() {
        return 0;
    }
    tokio::time::sleep(Duration::from_secs(FALLBACK_SECONDS)).await;
    let later = tiering::gather(survey, &senders, &[]).await.reports;
    let sent = later.iter().map(|(id, it)| it.fallback_bytes.saturating_sub(earlier.reports[id].fallback_bytes));
    sent.map(nodes::count).fold(0, u64::saturating_add) / FALLBACK_SECONDS
}

/// Commits are read before log start offsets, so a group that commits and then deletes its input, as Kafka Streams
/// does, may seem overtaken. This reads the commits of such a group again.
async fn refresh_if_overtaken(client: &Client, group: &mut GroupLag) {
    if !group.offsets.iter().any(|it| it.current_offset.is_some() && it.current_offset < it.log_start_offset) {
        return;
    }
    let Ok(Ok(found)) = tokio::time::timeout(TIMEOUT, groups::find::find(client, &group.group.group)).await else {
        return;
    };
    for it in &mut group.offsets {
        it.current_offset = found.committed.get(&(it.topic.to_string(), it.partition)).copied();
    }
}

/// Records with old timestamps are not near their retention if they have arrived recently. After an error, only timestamps count.
async fn recent_offsets(survey: &Survey<'_>, facts: &Facts) -> BTreeMap<Key, i64> {
    let mut lookups = Lookups::new();
    for it in facts.groups.iter().flat_map(|group| &group.offsets) {
        let limit_ms =
            facts.config(&it.topic, RETENTION_MS).filter(|ms| *ms > 0 && facts.is_set(&it.topic, FROM_ARRIVAL));
        let Some(near_ms) = limit_ms.map(|ms| ms as f64 * NEAR_LIMIT) else { continue };
        if it.lag_seconds.is_some_and(|seconds| seconds * 1000.0 >= near_ms) {
            lookups.insert(((it.topic.to_string(), it.partition), facts.now_ms.saturating_sub(near_ms as i64).max(0)));
        }
    }
    let found = offsets::list_retained(survey, &facts.topics, &lookups).await.found.into_iter();
    found.filter(|(_, located)| located.offset >= 0).map(|((key, _), located)| (key, located.offset)).collect()
}

/// Estimates write rates from the offsets at two times and the mean size of a record, which any Kafka broker can report.
async fn growth(survey: &Survey<'_>, facts: &Facts) -> BTreeMap<Key, f64> {
    let times = [EARLIEST, facts.now_ms - HOUR_MS, facts.now_ms - RECENT_MS, LATEST];
    let (mut sizes, mut lookups) = (BTreeMap::new(), Lookups::new());
    for topic in facts.topics.values().filter(|topic| facts.has_retention(&topic.name)) {
        for &index in topic.partitions.keys() {
            if let Some(bytes) = facts.bytes(&topic.name, index).filter(|&bytes| bytes >= MIN_GROWING_BYTES) {
                sizes.insert((topic.name.clone(), index), bytes);
                lookups.extend(times.map(|time| ((topic.name.clone(), index), time)));
            }
        }
    }
    let listed = offsets::list(survey, &facts.topics, &lookups).await;
    survey.failed_many("the write rates of some partitions", &listed.errors);
    let rate = |(key, bytes): (Key, u64)| {
        let [start, hour_ago, recently, end] = times.map(|time| Some(listed.found.get(&(key.clone(), time))?.offset));
        Some((key, sustained_rate(bytes, [start?, hour_ago?, recently?, end?])))
    };
    sizes.into_iter().filter_map(rate).collect()
}

/// The offset at a time is -1 if no record was written since.
pub(super) fn sustained_rate(bytes: u64, [start, hour_ago, recently, end]: [i64; 4]) -> f64 {
    if hour_ago < 0 || recently < 0 || end <= start {
        return 0.0;
    }
    let per_second = |from: i64, to: i64, ms: i64| to.saturating_sub(from).max(0) as f64 * 1000.0 / ms as f64;
    let records = per_second(hour_ago, recently, HOUR_MS - RECENT_MS).min(per_second(recently, end, RECENT_MS));
    records * bytes as f64 / end.saturating_sub(start) as f64
}
