//! `jackdaw group`: list consumer groups, show how far each has come, and let them go on elsewhere.

mod delete;
mod lag;
mod reset;

use std::collections::BTreeMap;
use std::time::Duration;

use clap::{Args, Subcommand};
use jackdaw_protocol::messages::describe_groups_response::DescribedGroup;
use jackdaw_protocol::messages::{DescribeGroupsRequest, ListGroupsRequest, ResponseError};
use serde::Serialize;

use crate::client::{Client, ClientError, Offsets, committed, group_id};
use crate::consume::assignor;
use crate::output::{self, CliError, ConnectArgs, OutputArgs, Tally};
use crate::report::Report;
use lag::{Lookup, Owners, PartitionLag};

/// What DescribeGroups below version 6 answers for a group that does not exist.
const DEAD: &str = "Dead";
const CONSUMER: &str = "consumer";
/// Where groups are kept.
const CONSUMER_OFFSETS: &str = "__consumer_offsets";
/// How long a description waits for partitions without a leader. A broker that is gone is replaced sooner: its session
/// lasts for 9 s.
const LEADERS_WITHIN: Duration = Duration::from_secs(10);

/// Manage consumer groups: show members, offsets and consumer lag; reset offsets; delete groups
#[derive(Debug, Args)]
pub(crate) struct GroupArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: GroupCommand,
}

#[derive(Debug, Subcommand)]
enum GroupCommand {
    /// List the consumer groups in the cluster
    List,
    /// Show a group's members, and the committed offset and consumer lag of each partition
    Describe {
        #[arg(required = true, value_name = "GROUP")]
        names: Vec<String>,
    },
    /// Reset the committed offsets of an inactive group
    Reset(reset::ResetArgs),
    /// Delete inactive groups and their committed offsets
    Delete(delete::DeleteArgs),
    /// Delete a group's committed offsets for topics that it no longer consumes
    DeleteOffsets(delete::DeleteOffsetsArgs),
}

/// Runs a `group` command.
pub(crate) async fn run(args: GroupArgs) -> Result<(), CliError> {
    let client = args.connect.client().await?;
    let mut report = Report::new(args.output);
    let result = match &args.command {
        GroupCommand::List => return list(&client, args.output).await,
        GroupCommand::Describe { names } => return describe(&client, names, args.output).await,
        GroupCommand::Reset(args) => reset::reset(&client, args, &mut report).await,
        GroupCommand::Delete(args) => delete::delete(&client, args, &mut report).await,
        GroupCommand::DeleteOffsets(args) => delete::delete_offsets(&client, args, &mut report).await,
    };
    report.end(result)
}

#[derive(Serialize)]
struct ListedGroup {
    group: String,
    protocol_type: String,
    state: String,
    #[serde(rename = "type")]
    kind: String,
    coordinator: i32,
}

async fn list(client: &Client, output: OutputArgs) -> Result<(), CliError> {
    let mut listed = BTreeMap::new();
    // A broker lists the groups that it coordinates.
    let mut tally = Tally::default();
    let (nodes, lost) = client.coordinators(CONSUMER_OFFSETS).await?;
    if lost > 0 {
        tally.failed(&format!("{lost} partitions of {CONSUMER_OFFSETS} have no leader: their groups are not listed"));
    }
    for node in nodes {
        let answer = match client.broker(node).await {
            Ok(connection) => connection.send(&ListGroupsRequest::default()).await,
            Err(error) => Err(error),
        };
        let what = || format!("groups of broker {node}");
        let answer = answer.and_then(|answer| ClientError::check(what(), answer.error_code, None).map(|()| answer));
        let answer = match answer {
            Ok(answer) => answer,
            Err(error) => {
                tally.failed(&format!("the groups of broker {node} are not listed: {error}"));
                continue;
            }
        };
        for group in answer.groups {
            let name = group.group_id.to_string();
            let listed_group = ListedGroup {
                group: name.clone(),
                protocol_type: group.protocol_type.to_string(),
                state: group.group_state.to_string(),
                kind: group.group_type.to_string(),
                coordinator: node,
            };
            listed.insert(name, listed_group);
        }
    }
    let listed: Vec<ListedGroup> = listed.into_values().collect();
    if output.is_json() {
        output::json(&listed)?;
        return tally.finish();
    }
    let row = |group: &ListedGroup| {
        vec![
            group.group.clone(),
            group.state.clone(),
            group.kind.clone(),
            group.protocol_type.clone(),
            group.coordinator.to_string(),
        ]
    };
    output::table(
        &["GROUP", "STATE", "TYPE", "PROTOCOL-TYPE", "COORDINATOR"],
        &listed.iter().map(row).collect::<Vec<_>>(),
    )?;
    tally.finish()
}

#[derive(Debug, Serialize)]
struct Described {
    group: String,
    state: String,
    protocol_type: String,
    /// Name of the assignor, of a consumer group.
    protocol: String,
    members: Vec<DescribedMember>,
    offsets: Vec<PartitionLag>,
}

#[derive(Debug, Serialize)]
struct DescribedMember {
    member: String,
    instance: Option<String>,
    client: String,
    host: String,
    partitions: BTreeMap<String, Vec<i32>>,
}

async fn describe(client: &Client, names: &[String], output: OutputArgs) -> Result<(), CliError> {
    let mut described = Vec::new();
    let mut tally = Tally::default();
    let mut lookup = Lookup::new(client, LEADERS_WITHIN);
    for name in names {
        match describe_one(client, name, &mut lookup).await {
            Ok(group) => {
                lookup.errors.drain(..).for_each(|error| tally.failed(&error));
                described.push(group);
            }
            Err(error) => tally.failed(&error),
        }
    }
    if output.is_json() {
        output::json(&described)?;
    } else {
        for (index, group) in described.iter().enumerate() {
            if index > 0 {
                output::line("")?;
            }
            print(group)?;
        }
    }
    tally.finish()
}

/// What a coordinator knows of a group; an error where there is none.
async fn find(client: &Client, name: &str) -> Result<(DescribedGroup, Offsets), ClientError> {
    let coordinator = client.coordinator(name).await?;
    let request = DescribeGroupsRequest::default().with_groups(vec![group_id(name)]);
    let answer = coordinator.send(&request).await?;
    let what = format!("group {name}");
    let missing = || ClientError::kafka(&what, ResponseError::GroupIdNotFound.code(), None);
    let group = answer.groups.into_iter().next().ok_or_else(missing)?;
    let gone = group.error_code == ResponseError::GroupIdNotFound.code();
    if !gone {
        ClientError::check(&what, group.error_code, group.error_message.as_deref())?;
    }
    let committed = committed(&coordinator, name, None).await?;
    // A group that was never more than a name to commit under is dead as well, but has offsets.
    if (gone || group.group_state.as_str() == DEAD) && committed.is_empty() {
        return Err(missing());
    }
    Ok((group, committed))
}

/// Who is in a group, and how far it has come.
#[derive(Default)]
struct GroupState {
    members: Vec<DescribedMember>,
    committed: Offsets,
}

async fn state_of(client: &Client, name: &str) -> Result<GroupState, ClientError> {
    let (group, committed) = find(client, name).await?;
    Ok(GroupState { members: members(&group), committed })
}

/// Why nothing can be done to a group, if it has members.
fn has_members(name: &str, members: &[DescribedMember]) -> Option<String> {
    let first = members.first()?;
    let more = if members.len() > 1 { ", …" } else { "" };
    Some(format!(
        "group {name} has {} active members ({} at {}{more}): stop them first",
        members.len(),
        first.client,
        first.host
    ))
}

async fn describe_one(client: &Client, name: &str, lookup: &mut Lookup<'_>) -> Result<Described, ClientError> {
    let (group, committed) = find(client, name).await?;
    let members = members(&group);
    let offsets = lookup.lags(&committed, &owners(&members)).await;
    Ok(Described {
        group: name.to_owned(),
        state: group.group_state.to_string(),
        protocol_type: group.protocol_type.to_string(),
        protocol: group.protocol_data.to_string(),
        members,
        offsets,
    })
}

fn members(group: &DescribedGroup) -> Vec<DescribedMember> {
    let is_consumer = group.protocol_type.as_str() == CONSUMER;
    let member = |member: &jackdaw_protocol::messages::describe_groups_response::DescribedGroupMember| {
        // Other protocols put other bytes here (Kafka Connect does).
        let partitions =
            if is_consumer { assignor::assigned_partitions(&member.member_assignment) } else { Ok(BTreeMap::new()) };
        DescribedMember {
            member: member.member_id.to_string(),
            instance: member.group_instance_id.as_ref().map(|instance| instance.to_string()),
            client: member.client_id.to_string(),
            host: member.client_host.trim_start_matches('/').to_owned(),
            partitions: partitions.unwrap_or_default(),
        }
    };
    group.members.iter().map(member).collect()
}

fn owners(members: &[DescribedMember]) -> Owners<'_> {
    let mut owners = Owners::new();
    for member in members {
        for (topic, partitions) in &member.partitions {
            owners.extend(partitions.iter().map(|&partition| ((topic.clone(), partition), member.member.as_str())));
        }
    }
    owners
}

fn print(group: &Described) -> Result<(), CliError> {
    output::field("group     ", &group.group)?;
    output::field("state     ", &group.state)?;
    if !group.protocol.is_empty() {
        output::field("protocol  ", &group.protocol)?;
    }
    output::field("members   ", group.members.len())?;
    output::field("lag       ", lag::total(&group.offsets))?;
    let number = |value: Option<i64>| value.map(|value| value.to_string()).unwrap_or_default();
    let of_member = |id: &Option<String>| {
        let found = id.as_ref().and_then(|id| group.members.iter().find(|member| &member.member == id));
        found.map_or([String::new(), String::new(), String::new()], |member| {
            [member.member.clone(), member.host.clone(), member.client.clone()]
        })
    };
    let row = |offset: &PartitionLag| {
        let mut row = vec![
            offset.topic.clone(),
            offset.partition.to_string(),
            number(offset.current_offset),
            number(offset.log_end_offset),
            number(offset.lag),
        ];
        row.extend(of_member(&offset.member));
        row
    };
    let mut rows: Vec<Vec<String>> = group.offsets.iter().map(row).collect();
    for member in group.members.iter().filter(|member| member.partitions.is_empty()) {
        let mut row = vec![String::new(); 5];
        row.extend(of_member(&Some(member.member.clone())));
        rows.push(row);
    }
    output::table(
        &["TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "MEMBER", "HOST", "CLIENT-ID"],
        &rows,
    )
}
