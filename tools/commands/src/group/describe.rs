//! `jackdaw group describe`: the state, members and lag of a group of any type.

use std::time::Duration;

use jackdaw_admin::groups;
use jackdaw_admin::groups::find::{Group, GroupType, Member, Partitions, Tasks};
use jackdaw_admin::groups::lag::{self, GroupLag, PartitionLag};
use jackdaw_client::{Client, escape};
use jackdaw_terminal::output::{self, CliError, OutputArgs, Tally};

/// How long to wait for partitions without a leader. A failed broker is replaced sooner, when its 9 s session expires.
const LEADERS_WITHIN: Duration = Duration::from_secs(10);
/// The longest subtopology id that is repeated in full for each task. Kafka Streams uses small numbers.
const MAX_SUBTOPOLOGY_BYTES: usize = 64;

pub(super) async fn describe(client: &Client, names: &[String], output: OutputArgs) -> Result<(), CliError> {
    let patience = client.wait_limit(LEADERS_WITHIN);
    let (described, errors) = groups::describe_named(client, names, patience, output.is_json()).await;
    let mut tally = Tally::default();
    errors.iter().for_each(|error| tally.failed(error));
    described.iter().flat_map(|group| &group.unknown).for_each(|unknown| tally.failed(unknown));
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
    warn_of_offsets_beyond_end(&described);
    tally.finish()
}

pub(super) fn warn_of_offsets_beyond_end<'a>(groups: impl IntoIterator<Item = &'a GroupLag>) {
    for warning in groups.into_iter().filter_map(GroupLag::beyond_end_warning) {
        let fix = "The topic may have been recreated; `jackdaw doctor` shows the command that resets the group";
        output::complain(&output::visible(&format!("warning: {warning}. {fix}")));
    }
}

fn print(GroupLag { group, offsets, .. }: &GroupLag) -> Result<(), CliError> {
    output::field("group     ", &group.group)?;
    if group.kind != GroupType::Classic {
        output::field("type      ", group.kind.name())?;
    }
    output::field("state     ", &group.state)?;
    if !group.protocol.is_empty() {
        output::field("protocol  ", &group.protocol)?;
    }
    if let Some((epoch, assignment)) = group.group_epoch.zip(group.assignment_epoch) {
        let topology = group.topology_epoch.map(|epoch| format!(", topology {epoch}")).unwrap_or_default();
        output::field("epochs    ", format!("group {epoch}, assignment {assignment}{topology}"))?;
    }
    output::field("members   ", group.members.len())?;
    if group.kind == GroupType::Share {
        output::field(
            "lag       ",
            if offsets.is_empty() { "unknown (no start offsets)".to_owned() } else { lag::total(offsets) },
        )?;
        print_share_offsets(group, offsets)?;
    } else {
        output::field("lag       ", lag::total(offsets))?;
        print_offsets(group, offsets)?;
    }
    if group.kind == GroupType::Classic || group.members.is_empty() {
        return Ok(());
    }
    output::line("")?;
    print_members(group)
}

fn number(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

fn offset_cells(offset: &PartitionLag) -> Vec<String> {
    let numbers = [Some(i64::from(offset.partition)), offset.current_offset, offset.log_end_offset, offset.lag];
    std::iter::once(offset.topic.to_string()).chain(numbers.map(number)).collect()
}

fn print_offsets(group: &Group, offsets: &[PartitionLag]) -> Result<(), CliError> {
    let cells = |it: &Member| vec![escape::abbreviate(&it.member), it.host.clone(), escape::abbreviate(&it.client)];
    let row = |offset: &PartitionLag| {
        let owner = offset.member_index.map(|index| &group.members[index]);
        [offset_cells(offset), owner.map_or_else(|| vec![String::new(); 3], cells)].concat()
    };
    let unassigned = group.members.iter().filter(|member| member.partitions.is_empty());
    let unassigned = unassigned.map(|member| [vec![String::new(); 5], cells(member)].concat());
    output::table(
        &["TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "MEMBER", "HOST", "CLIENT-ID"],
        &offsets.iter().map(row).chain(unassigned).collect::<Vec<_>>(),
    )
}

fn print_share_offsets(group: &Group, offsets: &[PartitionLag]) -> Result<(), CliError> {
    let row = |offset: &PartitionLag| {
        let assigned = group.members.iter().filter_map(|member| member.partitions.get(&*offset.topic));
        let members = assigned.filter(|partitions| partitions.binary_search(&offset.partition).is_ok()).count();
        [offset_cells(offset), vec![members.to_string()]].concat()
    };
    output::table(
        &["TOPIC", "PARTITION", "START-OFFSET", "LOG-END-OFFSET", "LAG", "MEMBERS"],
        &offsets.iter().map(row).collect::<Vec<_>>(),
    )
}

fn print_members(group: &Group) -> Result<(), CliError> {
    let mut headings = vec!["MEMBER", "HOST", "CLIENT-ID", "EPOCH", "ASSIGNMENT"];
    if group.kind != GroupType::Share {
        headings.push("TARGET-ASSIGNMENT");
    }
    let row = |member: &Member| {
        let current = member.tasks.as_ref().map_or_else(|| partitions_text(&member.partitions), tasks_text);
        let mut row =
            vec![member.member.clone(), member.host.clone(), member.client.clone(), number(member.epoch), current];
        row.extend(member.target_partitions.iter().map(partitions_text));
        row.extend(member.target_tasks.iter().map(tasks_text));
        row
    };
    output::table(&headings, &group.members.iter().map(row).collect::<Vec<_>>())
}

/// For example `orders:0,1;refunds:2`. Cells have no spaces, so that scripts can split the rows.
fn partitions_text(partitions: &Partitions) -> String {
    let list = |(name, ids): (&String, &Vec<i32>)| {
        format!("{name}:{}", ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(","))
    };
    partitions.iter().map(list).collect::<Vec<_>>().join(";")
}

/// For example `active=0_0,1_0;standby=0_1`, with task ids as Kafka Streams logs them.
fn tasks_text(tasks: &Tasks) -> String {
    let mut roles = Vec::new();
    for (role, tasks) in [("active", &tasks.active), ("standby", &tasks.standby), ("warmup", &tasks.warmup)] {
        let ids = tasks.iter().flat_map(|(subtopology, ids)| {
            let subtopology = escape::abbreviate_above(subtopology, MAX_SUBTOPOLOGY_BYTES);
            ids.iter().map(move |id| format!("{subtopology}_{id}"))
        });
        if !tasks.is_empty() {
            roles.push(format!("{role}={}", ids.collect::<Vec<_>>().join(",")));
        }
    }
    roles.join(";")
}
