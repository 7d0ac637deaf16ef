//! The list of topics, and a topic's partitions and settings.

use askama::Template;
use axum::Extension;
use axum::extract::{Path, Query};
use jackdaw_admin::groups::find::Group;
use jackdaw_admin::groups::lag::GroupLag;
use jackdaw_admin::mirrors;
use jackdaw_admin::mirrors::condition::Condition;
use jackdaw_admin::rates::Traffic;
use jackdaw_admin::settings::Resource;
use jackdaw_admin::topics::{self, PartitionState, TopicSummary};
use jackdaw_client::{Client, escape};
use serde::Deserialize;

use super::brokers::State;
use super::groups::GroupTable;
use super::listing::{Arranged, Cell, Column, Listing, Unknowns};
use super::settings::Settings;
use crate::history::lag_rank;
use crate::show::{Number, Text};
use crate::visit::{Outcome, Visit};

const COLUMNS: [Column<'static>; 6] = [
    Column::ascending("Topic", "", ""),
    Column::descending("Partitions", "partitions", "number optional"),
    Column::descending("Replicas", "replicas", "number optional"),
    Column::descending("Records/s", "rate", "number"),
    Column::descending("Records", "records", "number optional"),
    Column::descending("Size", "size", "number"),
];
const PARTITION_COLUMNS: [Column<'static>; 8] = [
    Column::ascending("Partition", "", ""),
    Column::ascending("Leader", "leader", ""),
    Column::ascending("Replicas", "replicas", "optional"),
    Column::ascending("In-sync replicas", "isr", "optional"),
    Column::descending("Log start", "start", "number optional"),
    Column::descending("Log end", "end", "number"),
    Column::descending("Size", "size", "number"),
    Column::hidden("state"),
];
const TIER_COLUMNS: [Column<'static>; 3] = [
    Column::descending("Local start", "local", "number optional"),
    Column::descending("Remote size", "remote", "number"),
    Column::descending("Upload lag", "upload", "number optional"),
];
const MAX_GROUPS: usize = 20;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Filter {
    internal: bool,
}

#[derive(Template)]
#[template(path = "topics.html")]
struct Topics<'a> {
    q: &'a str,
    internal: bool,
    can_create: bool,
    total: usize,
    partitions: usize,
    bootstrap: String,
    table: Arranged<(&'a TopicSummary, Traffic)>,
    unknowns: Unknowns,
}

/// The name of a topic and its tabs.
#[derive(Template)]
#[template(path = "topic_heading.html")]
pub(super) struct Heading<'a> {
    pub(super) topic: &'a str,
    pub(super) can_change: bool,
    tab: &'static str,
}

impl<'a> Heading<'a> {
    pub(super) fn new(visit: &Visit, topic: &'a str, tab: &'static str) -> Heading<'a> {
        Heading { topic, can_change: !visit.gate.read_only, tab }
    }
}

#[derive(Template)]
#[template(path = "topic.html")]
struct Topic<'a> {
    heading: Heading<'a>,
    summary: TopicSummary,
    /// The name of its mirror and its state there, while that makes it read-only.
    mirror: Option<(String, State)>,
    q: &'a str,
    partitions: Arranged<PartitionState>,
    groups: GroupTable<'a>,
    unknowns: Unknowns,
}

#[derive(Template)]
#[template(path = "topic_settings.html")]
struct TopicSettings<'a> {
    heading: Heading<'a>,
    settings: Settings,
}

pub(super) async fn list(
    Extension(visit): Extension<Visit>,
    Query(listing): Query<Listing>,
    Query(Filter { internal }): Query<Filter>,
) -> Outcome {
    let (list, rates) = (visit.viewer.topics().await?, visit.viewer.rates());
    let all = || list.topics.iter().filter(|topic| internal || !topic.internal);
    let rows = all().map(|topic| (topic, rates.topic(&topic.name)));
    let table = listing.arrange(&visit, &COLUMNS, rows, |(topic, traffic), key| match key {
        "partitions" => Cell::amount(topic.partitions),
        "replicas" => Cell::amount(topic.replication_factor),
        "rate" => Cell::amount(traffic.messages_in),
        "records" => Cell::amount(topic.records),
        "size" => Cell::amount(topic.bytes),
        _ => Cell::text(&topic.name),
    });
    let topics = Topics {
        q: &listing.q,
        internal,
        can_create: !visit.gate.read_only,
        total: all().count(),
        partitions: all().map(|topic| topic.partitions).sum(),
        bootstrap: escape::shell_word(&visit.gate.bootstrap.join(",")),
        table,
        unknowns: Unknowns::new(&list.unknown),
    };
    visit.page("Topics", &topics)
}

pub(super) async fn detail(
    Extension(visit): Extension<Visit>,
    Path(name): Path<String>,
    Query(listing): Query<Listing>,
) -> Outcome {
    let client = visit.viewer.client().await?;
    let (detail, groups, mirror) =
        tokio::join!(topics::describe(&client, &name), visit.viewer.groups(), mirror_of(&visit, &client, &name));
    let (detail, groups) = (detail?, groups?);
    // The lag of each group in this topic alone.
    let readers = groups.groups.iter().filter_map(|group| {
        let offsets: Vec<_> = group.offsets.iter().filter(|it| *it.topic == *name).cloned().collect();
        (!offsets.is_empty()).then(|| {
            let shown =
                Group { group: group.group.group.clone(), state: group.group.state.clone(), ..Group::default() };
            GroupLag { group: shown, offsets, unknown: Vec::new(), is_partial: group.is_partial }
        })
    });
    let mut readers: Vec<GroupLag> = readers.collect();
    readers.sort_by(|left, right| lag_rank(right, right.lag()).total_cmp(&lag_rank(left, left.lag())));
    let mut columns = PARTITION_COLUMNS.to_vec();
    columns.extend(TIER_COLUMNS.iter().filter(|_| detail.summary.tiered.is_some()));
    let topic = Topic {
        heading: Heading::new(&visit, &name, "overview"),
        summary: detail.summary,
        mirror,
        q: &listing.q,
        partitions: listing.arrange(&visit, &columns, detail.partitions, partition_cell),
        groups: GroupTable { rows: readers.iter().take(MAX_GROUPS).collect() },
        unknowns: Unknowns::new(&detail.unknown),
    };
    visit.page(&name, &topic)
}

async fn mirror_of(visit: &Visit, client: &Client, topic: &str) -> Option<(String, State)> {
    let name = mirrors::memberships(client).await.ok()?.remove(topic).filter(|it| it.read_only)?.name;
    // Only the leaders know whether it is being copied.
    let all = visit.viewer.mirrors().await.unwrap_or_default();
    let condition =
        all.mirrors.iter().filter(|it| it.name == name).find_map(|it| Some(it.condition_of(it.topic(topic)?)));
    Some((name, super::mirrors::badge(condition.unwrap_or(Condition::Unknown))))
}

/// The CSS class and the text of the badge for a partition's replicas.
fn replicas_badge(partition: &PartitionState) -> Option<(&'static str, &'static str)> {
    match partition {
        it if it.leader < 0 => Some(("bad", "Offline")),
        it if it.unreachable.contains(&it.leader) => Some(("bad", "Leader unreachable")),
        it if !it.unreachable.is_empty() => Some(("warn", "Replica unreachable")),
        it if it.is_under_replicated() => Some(("warn", "Under-replicated")),
        it if !it.adding.is_empty() => Some(("", "Moving")),
        _ => None,
    }
}

fn partition_cell(row: &PartitionState, key: &str) -> Cell {
    let tiered = row.tiered.as_ref();
    match key {
        "leader" => Cell::amount(row.leader),
        "replicas" => Cell::amount(row.replicas.first().copied()),
        "isr" => Cell::amount(row.in_sync.len()),
        "start" => Cell::amount(row.start_offset),
        "end" => Cell::amount(row.end_offset),
        "size" => Cell::amount(row.bytes),
        "state" => Cell::text(replicas_badge(row).unwrap_or_default().1),
        "local" => Cell::amount(tiered.map(|it| it.local_start_offset)),
        "remote" => Cell::amount(tiered.map(|it| it.remote_bytes)),
        "upload" => Cell::amount(tiered.map(|it| it.upload_lag_seconds)),
        _ => Cell::Id(row.partition),
    }
}

pub(super) async fn settings(
    Extension(visit): Extension<Visit>,
    Path(name): Path<String>,
    Query(listing): Query<Listing>,
) -> Outcome {
    let settings = Settings::read(&visit, Resource::Topic(&name), &listing).await?;
    visit.page(&name, &TopicSettings { heading: Heading::new(&visit, &name, "settings"), settings })
}
