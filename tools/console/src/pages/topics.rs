//! The list of topics, and a topic's partitions and settings.

use askama::Template;
use axum::Extension;
use axum::extract::{Path, Query};
use jackdaw_admin::groups::find::Group;
use jackdaw_admin::groups::lag::GroupLag;
use jackdaw_admin::mirrors::{self, Membership};
use jackdaw_admin::rates::Traffic;
use jackdaw_admin::settings::Resource;
use jackdaw_admin::topics::{self, PartitionState, TopicSummary};
use jackdaw_client::escape;
use serde::Deserialize;

use super::groups::GroupTable;
use super::listing::{Column, Listing, Pager, Unknowns, sort_descending};
use super::settings::Settings;
use crate::show::{Number, Text};
use crate::visit::{Outcome, Visit};

const COLUMNS: [(&str, &str, &str); 6] = [
    ("Topic", "", ""),
    ("Partitions", "partitions", "number optional"),
    ("Replicas", "replicas", "number optional"),
    ("Records/s", "rate", "number"),
    ("Records", "records", "number optional"),
    ("Size", "size", "number"),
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
    sort: &'a str,
    internal: bool,
    can_create: bool,
    total: usize,
    partitions: usize,
    bootstrap: String,
    columns: Vec<Column>,
    rows: Vec<(&'a TopicSummary, Traffic)>,
    pager: Pager,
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
    /// Its mirror, while that makes it read-only.
    mirror: Option<Membership>,
    partitions: Vec<PartitionState>,
    pager: Pager,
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
    let matches = listing.matcher();
    let mut rows: Vec<_> =
        all().filter(|topic| matches(&topic.name)).map(|topic| (topic, rates.topic(&topic.name))).collect();
    sort_descending(&mut rows, |(topic, traffic)| match listing.sort.as_str() {
        "partitions" => topic.partitions.number(),
        "replicas" => topic.replication_factor.number(),
        "rate" => traffic.messages_in,
        "records" => topic.records.number(),
        "size" => topic.bytes.number(),
        _ => None,
    });
    let (rows, pager) = listing.page(&visit, rows);
    let topics = Topics {
        q: &listing.q,
        sort: &listing.sort,
        internal,
        can_create: !visit.gate.read_only,
        total: all().count(),
        partitions: all().map(|topic| topic.partitions).sum(),
        bootstrap: escape::shell_word(&visit.gate.bootstrap.join(",")),
        columns: listing.columns(&visit, &COLUMNS),
        rows,
        pager,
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
    let (detail, groups, mirrored) =
        tokio::join!(topics::describe(&client, &name), visit.viewer.groups(), mirrors::memberships(&client));
    let (detail, groups) = (detail?, groups?);
    // The lag of each group in this topic alone.
    let readers = groups.groups.iter().filter_map(|group| {
        let offsets: Vec<_> = group.offsets.iter().filter(|it| *it.topic == *name).cloned().collect();
        (!offsets.is_empty()).then(|| {
            let shown =
                Group { group: group.group.group.clone(), state: group.group.state.clone(), ..Group::default() };
            GroupLag { group: shown, offsets, unknown: group.unknown.clone() }
        })
    });
    let mut readers: Vec<GroupLag> = readers.collect();
    sort_descending(&mut readers, |group| group.lag().number());
    let (partitions, pager) = listing.page(&visit, detail.partitions);
    let topic = Topic {
        heading: Heading::new(&visit, &name, "overview"),
        summary: detail.summary,
        mirror: mirrored.unwrap_or_default().remove(&name).filter(|mirror| mirror.read_only),
        partitions,
        pager,
        groups: GroupTable { rows: readers.iter().take(MAX_GROUPS).collect() },
        unknowns: Unknowns::new(&detail.unknown),
    };
    visit.page(&name, &topic)
}

pub(super) async fn settings(
    Extension(visit): Extension<Visit>,
    Path(name): Path<String>,
    Query(listing): Query<Listing>,
) -> Outcome {
    let settings = Settings::read(&visit, Resource::Topic(&name), &listing).await?;
    visit.page(&name, &TopicSettings { heading: Heading::new(&visit, &name, "settings"), settings })
}
