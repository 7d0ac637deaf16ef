//! Classic, consumer, share and Streams groups: their members and their lag.

mod age;
pub mod assignment;
pub mod find;
pub mod lag;
pub mod reset;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_client::{Client, ClientError, text};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::ListGroupsRequest;
use serde::Serialize;

use crate::figure::Figure;
use crate::survey::{Cause, Survey, Unknown};
use find::{Found, GroupType};
use lag::GroupLag;

/// The topic that stores the groups.
pub(crate) const CONSUMER_OFFSETS: &str = "__consumer_offsets";
/// What is unknown if groups are missing from a result.
const ALL_GROUPS: &str = "all groups";
const SOME_STATES: &str = "the state of some groups";
/// The states in which a group of any type has members.
const ACTIVE_STATES: &[&str] =
    &["Stable", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "NotReady"];
/// The first version of ListGroups that filters by state (KIP-518).
const STATES_FILTER_SINCE: i16 = 4;

/// The groups that the principal may describe, by name.
#[derive(Debug, Clone, Default, Serialize)]
pub struct GroupList {
    pub groups: Vec<ListedGroup>,
    pub unknown: Vec<Unknown>,
}

/// A group as ListGroups reports it.
#[derive(Debug, Clone, Serialize)]
pub struct ListedGroup {
    pub group: String,
    pub protocol_type: String,
    pub state: String,
    /// Empty if the broker reports no types.
    #[serde(rename = "type")]
    pub kind: String,
    pub coordinator: i32,
    /// See [`find::Group::is_abandoned`].
    #[serde(skip)]
    pub is_abandoned: bool,
}

/// What a list of groups is for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Listing {
    /// All groups. A coordinator that is loading its groups is retried.
    Patient,
    /// The groups that have members, or all groups of a broker that cannot filter.
    Active,
    /// All groups, with whether they are abandoned, for which a coordinator has to check their offsets.
    Detailed,
}

impl ListedGroup {
    pub fn has_type(&self, wanted: GroupType) -> bool {
        // Brokers that report no type have only classic groups.
        let kind = if self.kind.is_empty() { GroupType::Classic.name() } else { self.kind.as_str() };
        kind.eq_ignore_ascii_case(wanted.name())
    }
}

/// Groups with their members and lag, by name.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Groups {
    pub groups: Vec<GroupLag>,
    pub unknown: Vec<Unknown>,
}

impl Groups {
    /// The number of groups.
    pub fn count(&self) -> Figure<usize> {
        Figure::Exact(self.groups.len()).at_least_unless(self.is_complete())
    }

    /// The total lag of the groups that have an offset or an assignment.
    pub fn lag(&self) -> Figure<i64> {
        let reading = self.groups.iter().filter(|group| group.is_partial || !group.offsets.is_empty());
        Figure::sum(reading.map(GroupLag::lag)).at_least_unless(self.is_complete())
    }

    /// Whether it has every group that the principal may describe.
    pub fn is_complete(&self) -> bool {
        !self.unknown.iter().any(|unknown| [ALL_GROUPS, SOME_STATES].contains(&unknown.what.as_str()))
    }
}

/// The names, types and states of all groups. Waits for slow brokers.
pub async fn list(client: &Client) -> Result<GroupList, ClientError> {
    let survey = Survey::patient(client);
    Ok(GroupList { groups: listed(&survey, Listing::Patient).await?, unknown: survey.take_unknown() })
}

async fn listed(survey: &Survey<'_>, listing: Listing) -> Result<Vec<ListedGroup>, ClientError> {
    let (nodes, lost) = survey.client.coordinators(CONSUMER_OFFSETS).await?;
    if lost > 0 {
        let reason = format!("{lost} partitions of {CONSUMER_OFFSETS} have no leader: their groups are not listed");
        survey.note(Unknown::because(ALL_GROUPS, Cause::Unavailable, reason));
    }
    let mut listed = BTreeMap::new();
    // A broker lists the groups that it coordinates.
    let list = |node: i32| async move {
        let mut request = ListGroupsRequest::default();
        if survey.version::<ListGroupsRequest>(node).await? >= STATES_FILTER_SINCE {
            match listing {
                Listing::Patient => {}
                Listing::Active => request.states_filter = ACTIVE_STATES.iter().copied().map(text).collect(),
                Listing::Detailed => request = request.with_field(fields::WANTS_ABANDONED, ()),
            }
        }
        let response = survey.send(node, &request).await?;
        ClientError::check(format!("groups of broker {node}"), response.error_code, None).map(|()| response.groups)
    };
    let responses = nodes.iter().map(|&node| async move {
        let groups = match listing {
            Listing::Patient => survey.client.retry_while_loading(|| list(node)).await,
            Listing::Active | Listing::Detailed => list(node).await,
        };
        (node, groups)
    });
    for (node, response) in join_all(responses).await {
        let what = format!("groups of broker {node}");
        let groups = match response {
            Ok(groups) => groups,
            Err(error) => {
                let reason = format!("the {what} are not listed: {error}");
                survey.note(Unknown { reason, ..Unknown::new(ALL_GROUPS, &error) });
                continue;
            }
        };
        for group in groups {
            let group = ListedGroup {
                group: group.group_id.to_string(),
                protocol_type: group.protocol_type.to_string(),
                state: group.group_state.to_string(),
                kind: group.group_type.to_string(),
                coordinator: node,
                is_abandoned: group.has_field(fields::IS_ABANDONED),
            };
            listed.insert(group.group.clone(), group);
        }
    }
    Ok(listed.into_values().collect())
}

/// All groups, with their lag in records and seconds.
pub async fn describe_all(client: &Client) -> Result<Groups, ClientError> {
    gather(&Survey::new(client)).await
}

pub(crate) async fn gather(survey: &Survey<'_>) -> Result<Groups, ClientError> {
    let groups = describe_listed(survey, &listed(survey, Listing::Detailed).await?, true).await;
    Ok(Groups { groups, unknown: survey.take_unknown() })
}

/// Those of the listed groups that can be described, by name, with their lag in records.
pub async fn with_lag(client: &Client, listed: &[ListedGroup]) -> BTreeMap<String, GroupLag> {
    let groups = describe_listed(&Survey::new(client), listed, false).await;
    groups.into_iter().map(|group| (group.group.group.clone(), group)).collect()
}

/// The groups that have members, and an offset, an assignment or a subscription in this topic.
pub async fn active_in(client: &Client, topic: &str) -> Result<GroupList, ClientError> {
    let survey = Survey::new(client);
    let mut groups = listed(&survey, Listing::Active).await?;
    let found = find_listed(&survey, &groups).await;
    let is_active = |it: &&Found| {
        let mut subscribed = it.group.members.iter().flat_map(|member| member.subscribed_topics.iter().flatten());
        !it.group.members.is_empty() && (it.topics().contains(topic) || subscribed.any(|name| name == topic))
    };
    let active = BTreeSet::from_iter(found.iter().filter(is_active).map(|it| &it.group.group));
    groups.retain(|group| active.contains(&group.group));
    Ok(GroupList { groups, unknown: survey.take_unknown() })
}

async fn find_listed(survey: &Survey<'_>, listed: &[ListedGroup]) -> Vec<Found> {
    let located: Vec<_> = listed.iter().map(|group| (group.coordinator, group.group.as_str())).collect();
    let (mut found, mut errors) = (Vec::new(), Vec::new());
    for result in find::find_located(survey, &located).await {
        match result {
            Ok(group) => found.push(group),
            // It was deleted after it was listed.
            Err(error) if find::is_missing(&error) => {}
            Err(error) => errors.push(error),
        }
    }
    survey.failed_many(SOME_STATES, &errors);
    found
}

async fn describe_listed(survey: &Survey<'_>, listed: &[ListedGroup], with_seconds: bool) -> Vec<GroupLag> {
    let mut found = find_listed(survey, listed).await;
    let abandoned: BTreeSet<&String> = listed.iter().filter(|it| it.is_abandoned).map(|it| &it.group).collect();
    for Found { group, .. } in &mut found {
        group.is_abandoned = group.members.is_empty() && abandoned.contains(&group.group);
    }
    found.sort_by(|one: &Found, other: &Found| one.group.group.cmp(&other.group.group));
    let (groups, errors) = lag::of_groups(survey, found, Duration::ZERO, with_seconds, lag::MAX_UNCOMMITTED_ROWS).await;
    survey.failed_many("the lag in some partitions", &errors);
    if let Some(unknown) = omissions(&groups) {
        survey.note(unknown);
    }
    groups
}

/// Why rows of these groups were omitted: the first reason, and the number of other such groups.
pub fn omissions<'a>(groups: impl IntoIterator<Item = &'a GroupLag>) -> Option<Unknown> {
    let mut all = groups.into_iter().filter_map(|group| group.unknown.first());
    let (mut first, others) = (all.next()?.clone(), all.count());
    if others > 0 {
        first.reason += &format!(" (and {others} more groups are incomplete)");
    }
    Some(first)
}

/// One group, with its lag in records and seconds. Fails with GROUP_ID_NOT_FOUND if it does not exist.
pub async fn describe(client: &Client, name: &str) -> Result<GroupLag, ClientError> {
    let survey = Survey::new(client);
    let coordinator = client.find_coordinator(name).await?;
    let found = find::find_one_at(&survey, coordinator, name).await?;
    let (mut groups, errors) = lag::of_groups(&survey, vec![found], Duration::ZERO, true, usize::MAX).await;
    survey.failed_many("the lag in some partitions", &errors);
    let mut group = groups.pop().unwrap_or_default();
    group.unknown.extend(survey.take_unknown());
    Ok(group)
}

/// The topics of the rows that [`describe`] returns, without looking up any offset in them.
pub async fn topics_of(client: &Client, name: &str) -> Result<Vec<String>, ClientError> {
    let found = find::find_one_at(&Survey::new(client), client.find_coordinator(name).await?, name).await?;
    let (topics, _) = assignment::describe_topics(client, &found.topics()).await?;
    Ok(found.owners(&topics).by_topic.into_keys().map(str::to_owned).collect())
}

/// The groups with these names, and the errors that left a group or a part of its lag unknown. Waits for coordinators,
/// and up to `patience` for partition leaders.
pub async fn describe_named(
    client: &Client,
    names: &[String],
    patience: Duration,
    with_seconds: bool,
) -> (Vec<GroupLag>, Vec<ClientError>) {
    let (mut found, mut errors) = (Vec::new(), Vec::new());
    for result in find::find_each(client, names).await {
        match result {
            Ok(group) => found.push(group),
            Err(error) => errors.push(error),
        }
    }
    let (groups, more) = lag::of_groups(&Survey::patient(client), found, patience, with_seconds, usize::MAX).await;
    errors.extend(more);
    (groups, errors)
}
