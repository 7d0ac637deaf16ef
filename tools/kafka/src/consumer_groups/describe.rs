//! `kafka-consumer-groups --describe`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jackdaw_admin::groups::assignment::{Owners, describe_topics};
use jackdaw_admin::groups::find::{self, Found, Group, Member, Partitions};
use jackdaw_admin::offsets::{Bulk, Lookups, Topics};
use jackdaw_client::escape::abbreviate;
use jackdaw_client::{Client, ClientError, LATEST, Offsets};
use jackdaw_protocol::messages::OffsetFetchRequest;
use jackdaw_terminal::output::CliError;

use super::{consumers, print_rows, report, row, selected, width};
use crate::options::Options;
use crate::printing::{joined, print, print_error};

/// A column: its heading, its least width, and whether it grows with its cells.
type Column = (&'static str, usize, bool);

const GROUP: Column = ("GROUP", 15, true);
const CONSUMER_ID: Column = ("CONSUMER-ID", 15, true);
const HOST: Column = ("HOST", 15, true);

pub(super) async fn describe(client: &Client, options: &Options) -> Result<(), CliError> {
    let (mut groups, verbose) = (Vec::new(), options.has("verbose"));
    // An error that concerns one group does not hide the others.
    let mut errors = Vec::new();
    let names: Vec<String> = selected(client, options).await?.into_iter().collect();
    for (name, found) in names.iter().zip(find::find_each(client, &names).await) {
        match consumers(name, found) {
            Err(error) if find::is_too_large(&error) => errors.push(error.to_string()),
            Err(error) => return Err(error.into()),
            Ok(Ok(found)) => groups.push(found),
            Ok(Err(reason)) => {
                let class = "org.apache.kafka.common.errors.GroupIdNotFoundException";
                print_error(&format!("{class}: {reason}"));
                return report(&format!("Executing consumer group command failed due to {class}: {reason}"));
            }
        }
    }
    let with_offsets = if options.has("members") || options.has("state") { &[] } else { groups.as_slice() };
    let (mut topics, ends) = prefetch(client, with_offsets).await?;
    for found in &groups {
        warn_about_state(&found.group);
        if options.has("members") {
            members(&found.group, verbose)?;
            errors.extend(found.group.omission.map(|reason| found.group.unknown_assignment(reason).to_string()));
        } else if options.has("state") {
            state(client, found, verbose).await?;
        } else {
            let mut missing = found.topics();
            missing.retain(|name| !topics.contains_key(*name));
            let (more, undescribed) = describe_topics(client, &missing).await?;
            topics.extend(more);
            errors.extend(undescribed.iter().find(|error| !error.is_unknown_topic()).map(crate::exception::as_java));
            let owners = found.owners(&topics);
            errors.extend(owners.omission.map(|reason| found.group.unknown_assignment(reason).to_string()));
            let ends = end_offsets(&ends, &owners, &topics).await?;
            offsets(client, found, &owners, &ends, verbose).await?;
        }
    }
    errors.iter().for_each(|error| print_error(error));
    if errors.is_empty() { Ok(()) } else { Err(CliError::Reported) }
}

/// The topics of all groups that can be described, and the end offsets of the groups' partitions.
async fn prefetch<'a>(client: &'a Client, groups: &[Found]) -> Result<(Topics, Bulk<'a>), ClientError> {
    let (topics, _) = describe_topics(client, &groups.iter().flat_map(Found::topics).collect()).await?;
    let mut lookups = Lookups::new();
    for found in groups {
        for (name, owned) in found.owners(&topics).by_topic {
            lookups
                .extend(with_leader(&topics, name, &owned).into_iter().map(|index| ((name.to_owned(), index), LATEST)));
        }
    }
    let ends = Bulk::request(client, &topics, &lookups).await;
    Ok((topics, ends))
}

/// Those of a group's partitions in one topic that exist and have a leader.
fn with_leader(topics: &Topics, name: &str, owned: &BTreeMap<i32, Option<usize>>) -> Vec<i32> {
    let Some(topic) = topics.get(name) else { return Vec::new() };
    owned.keys().copied().filter(|&index| topic.leader(index).is_ok()).collect()
}

fn warn_about_state(Group { group, state, .. }: &Group) {
    let warning = match state.as_str() {
        "Stable" => return,
        "Empty" | "Dead" => format!("Consumer group '{group}' has no active members."),
        _ => format!("Warning: Consumer group '{group}' is rebalancing."),
    };
    print_error("");
    print_error(&warning);
}

/// Prints a blank line and a table, without the columns whose headings are in `hidden`.
fn table(columns: &[Column], hidden: &[&str], rows: Vec<Vec<String>>) -> Result<(), CliError> {
    let is_shown = |column: &Column| !hidden.contains(&column.0);
    let headings: Vec<&str> = columns.iter().map(|column| column.0).collect();
    let visible =
        |row: Vec<String>| row.into_iter().zip(columns).filter(|(_, it)| is_shown(it)).map(|it| it.0).collect();
    let rows: Vec<Vec<String>> = std::iter::once(row(&headings)).chain(rows).map(visible).collect();
    let shown = columns.iter().filter(|column| is_shown(column)).enumerate();
    let widths: Vec<usize> =
        shown.map(|(index, &(_, least, grows))| if grows { width(&rows, index, least) } else { least }).collect();
    print("")?;
    print_rows(&rows, &widths)
}

fn cell(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).filter(|text| !text.is_empty()).unwrap_or_else(|| "-".to_owned())
}

fn count(member: &Member) -> usize {
    member.partitions.values().map(Vec::len).sum()
}

async fn state(client: &Client, Found { group, coordinator: node, .. }: &Found, verbose: bool) -> Result<(), CliError> {
    const COLUMNS: &[Column] = &[
        GROUP,
        ("COORDINATOR (ID)", 25, true),
        ("ASSIGNMENT-STRATEGY", 20, false),
        ("STATE", 20, false),
        ("GROUP-EPOCH", 15, false),
        ("TARGET-ASSIGNMENT-EPOCH", 25, false),
        ("#MEMBERS", 0, false),
    ];
    let coordinator = client.broker(*node).await?;
    let cells = vec![
        group.group.clone(),
        format!("{}  ({node})", coordinator.address()),
        cell(Some(&group.protocol)),
        group.state.clone(),
        cell(group.group_epoch),
        cell(group.assignment_epoch),
        group.members.len().to_string(),
    ];
    table(COLUMNS, if verbose { &[] } else { &["GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH"] }, vec![cells])
}

fn members(group: &Group, verbose: bool) -> Result<(), CliError> {
    let columns: &[Column] = &[
        GROUP,
        CONSUMER_ID,
        ("GROUP-INSTANCE-ID", 17, true),
        HOST,
        ("CLIENT-ID", 15, true),
        ("#PARTITIONS", if verbose { 15 } else { 16 }, false),
        ("CURRENT-EPOCH", 15, false),
        ("CURRENT-ASSIGNMENT", 20, true),
        ("TARGET-EPOCH", 15, false),
        ("TARGET-ASSIGNMENT", 20, true),
    ];
    let assignment = |partitions: &Partitions| {
        joined(partitions.iter().map(|(topic, indexes)| format!("{topic}:{}", joined(indexes, ","))), ";")
    };
    let cells = |member: &Member| {
        vec![
            abbreviate(&group.group),
            member.member.clone(),
            member.instance.clone().unwrap_or_default(),
            format!("/{}", member.host),
            member.client.clone(),
            count(member).to_string(),
            cell(member.epoch),
            cell(Some(assignment(&member.partitions))),
            cell(group.assignment_epoch),
            cell(member.target_partitions.as_ref().map(assignment)),
        ]
    };
    let mut hidden = Vec::new();
    if !verbose {
        hidden.extend(["CURRENT-EPOCH", "CURRENT-ASSIGNMENT", "TARGET-EPOCH", "TARGET-ASSIGNMENT"]);
    }
    if group.members.iter().all(|member| member.instance.is_none()) {
        hidden.push("GROUP-INSTANCE-ID");
    }
    table(columns, &hidden, group.members.iter().map(cells).collect())
}

async fn offsets(
    client: &Client,
    Found { group, committed, .. }: &Found,
    owners: &Owners<'_>,
    ends: &Offsets,
    verbose: bool,
) -> Result<(), CliError> {
    const COLUMNS: &[Column] = &[
        GROUP,
        ("TOPIC", 15, true),
        ("PARTITION", 10, false),
        ("LEADER-EPOCH", 15, false),
        ("CURRENT-OFFSET", 15, false),
        ("LOG-END-OFFSET", 15, false),
        ("LAG", 15, false),
        CONSUMER_ID,
        HOST,
        ("CLIENT-ID", 0, false),
    ];
    if owners.by_topic.is_empty() {
        return Ok(());
    }
    let epochs = if verbose { leader_epochs(client, &group.group).await? } else { Offsets::new() };
    // Members with more partitions come first, and unassigned partitions last.
    let mut members = Vec::from_iter(group.members.iter().enumerate());
    members.sort_by_cached_key(|&(_, member)| (Reverse(count(member)), &member.member));
    let places: BTreeMap<usize, usize> = members.iter().enumerate().map(|(place, it)| (it.0, place)).collect();
    let mut rows = Vec::new();
    for (&topic, owned) in &owners.by_topic {
        rows.extend(owned.iter().map(|(&index, &owner)| (topic, index, owner)));
    }
    rows.sort_by_key(|&(.., owner)| owner.map_or(usize::MAX, |owner| places[&owner]));
    let cells = |(topic, index, owner): (&str, i32, Option<usize>)| {
        let (key, owner) = ((topic.to_owned(), index), owner.map(|owner| &group.members[owner]));
        let (offset, end) = (committed.get(&key), ends.get(&key));
        vec![
            abbreviate(&group.group),
            key.0.clone(),
            key.1.to_string(),
            cell(epochs.get(&key)),
            cell(offset),
            cell(end),
            cell(offset.zip(end).map(|(offset, end)| end - offset)),
            cell(owner.map(|member| abbreviate(&member.member))),
            cell(owner.map(|member| format!("/{}", member.host))),
            cell(owner.map(|member| abbreviate(&member.client))),
        ]
    };
    table(COLUMNS, if verbose { &[] } else { &["LEADER-EPOCH"] }, rows.into_iter().map(cells).collect())
}

/// The end offsets of a group's partitions, except those that are deleted or have no leader.
async fn end_offsets(bulk: &Bulk<'_>, owners: &Owners<'_>, topics: &Topics) -> Result<Offsets, ClientError> {
    let mut ends = Offsets::new();
    for (&name, owned) in &owners.by_topic {
        let found = bulk.in_topic(name, &with_leader(topics, name, owned), LATEST).await?;
        ends.extend(found.into_iter().map(|(index, end)| ((name.to_owned(), index), end)));
    }
    Ok(ends)
}

/// The leader epochs that were committed with the offsets.
async fn leader_epochs(client: &Client, group: &str) -> Result<Offsets, ClientError> {
    let (coordinator, mut epochs) = (client.coordinator(group).await?, Offsets::new());
    for request in jackdaw_client::all_committed_requests(coordinator.version::<OffsetFetchRequest>()?, &[group]) {
        for topic in coordinator.send(&request).await?.groups.into_iter().flat_map(|group| group.topics) {
            for it in topic.partitions.iter().filter(|it| it.committed_leader_epoch >= 0) {
                epochs.insert((topic.name.to_string(), it.partition_index), it.committed_leader_epoch.into());
            }
        }
    }
    Ok(epochs)
}
