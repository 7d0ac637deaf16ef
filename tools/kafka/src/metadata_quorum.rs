//! `kafka-metadata-quorum`: its command line, and `describe`.

mod voters;

use jackdaw_admin::quorum;
use jackdaw_admin::topics::id_text;
use jackdaw_client::{ClientError, host_in_address, human};
use jackdaw_protocol::messages::describe_quorum_response::{Listener, Node, PartitionData, ReplicaState};
use jackdaw_terminal::output::{CliError, column_width};

use crate::bootstrap::{BROKERS, Bootstrap, CONTROLLERS};
use crate::options::{Flag, Options, Syntax, Tool};
use crate::printing::{joined, print, talk};

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-metadata-quorum",
    about: "Describe the metadata quorum (describe), or change its voters (add-controller, remove-controller)",
    syntax: Syntax::Argparse,
    flags: &[BROKERS, CONTROLLERS, FLAGS],
    run: |options| talk(run(options)),
};

const FLAGS: &[Flag] = &[
    Flag::switch("status", "Describe the leader and the members"),
    Flag::switch("replication", "Describe the lag of each member"),
    Flag::switch("human-readable", "With --replication, print ages instead of timestamps"),
    Flag::value("controller-id", "ID", "The controller to remove; the one to add is that of --command-config")
        .or(&["i"]),
    Flag::value("controller-directory-id", "ID", "The directory id of the controller to remove").or(&["d"]),
    Flag::switch("unregister", "Also unregister the removed controller"),
    Flag::switch("dry-run", "Only print the change of the voters"),
];

const SUBCOMMANDS: &[(&str, &[&str])] = &[
    ("describe", &["status", "replication", "human-readable"]),
    ("add-controller", &["dry-run"]),
    ("remove-controller", &["controller-id", "controller-directory-id", "unregister", "dry-run"]),
];

async fn run(options: &Options) -> Result<(), CliError> {
    let (subcommand, bootstrap) = (options.subcommand(SUBCOMMANDS)?, Bootstrap::new(options)?);
    match subcommand {
        "add-controller" => voters::add(&bootstrap, options).await,
        "remove-controller" => voters::remove(&bootstrap, options).await,
        _ => describe(&bootstrap, options).await,
    }
}

async fn describe(bootstrap: &Bootstrap, options: &Options) -> Result<(), CliError> {
    let is_status = options.action_with_flags(&[("status", &[]), ("replication", &["human-readable"])])? == "status";
    let (cluster_id, (partition, nodes)) = bootstrap
        .read(async |client| {
            let cluster = bootstrap.describe_cluster(&client, false).await?;
            Ok((cluster.cluster_id, quorum::report(&client).await?))
        })
        .await?;
    // A leader that removes itself is no voter until it steps down.
    let mut members = partition.current_voters.iter().chain(&partition.observers);
    let leader = members.find(|member| member.replica_id == partition.leader_id);
    let leader = leader.ok_or_else(|| ClientError::NoLeader { what: "the metadata quorum".to_owned() })?;
    if is_status {
        print_status(cluster_id.as_str(), &partition, leader, &nodes)
    } else {
        print_replication(&partition, leader, options.has("human-readable"))
    }
}

fn lag(leader: &ReplicaState, member: &ReplicaState) -> i64 {
    leader.log_end_offset.saturating_sub(member.log_end_offset)
}

fn print_status(
    cluster_id: &str,
    partition: &PartitionData,
    leader: &ReplicaState,
    nodes: &[Node],
) -> Result<(), CliError> {
    let last = partition.current_voters.iter().min_by_key(|voter| voter.log_end_offset).unwrap_or(leader);
    let lag_ms = match (leader.last_caught_up_timestamp, last.last_caught_up_timestamp) {
        _ if last.replica_id == leader.replica_id => 0,
        (now @ 0.., caught_up @ 0..) => now - caught_up,
        _ => -1,
    };
    let list = |members: &[ReplicaState]| format!("[{}]", joined(members.iter().map(|it| member(it, nodes)), ", "));
    let fields = [
        ("ClusterId:", cluster_id.to_owned()),
        ("LeaderId:", partition.leader_id.0.to_string()),
        ("LeaderEpoch:", partition.leader_epoch.to_string()),
        ("HighWatermark:", partition.high_watermark.to_string()),
        ("MaxFollowerLag:", lag(leader, last).to_string()),
        ("MaxFollowerLagTimeMs:", lag_ms.to_string()),
        ("CurrentVoters:", list(&partition.current_voters)),
        ("CurrentObservers:", list(&partition.observers)),
    ];
    fields.iter().try_for_each(|(label, value)| print(&format!("{label:24}{value}")))
}

fn endpoint(listener: &str, host: &str, port: u16) -> String {
    format!("{listener}://{}:{port}", host_in_address(host))
}

fn member(member: &ReplicaState, nodes: &[Node]) -> String {
    let mut fields = vec![format!("\"id\": {}", member.replica_id.0)];
    if !member.replica_directory_id.is_nil() {
        fields.push(format!("\"directoryId\": \"{}\"", id_text(member.replica_directory_id)));
    }
    if let Some(node) = nodes.iter().find(|node| node.node_id == member.replica_id && !node.listeners.is_empty()) {
        let quoted = |it: &Listener| format!("\"{}\"", endpoint(&it.name, &it.host, it.port));
        fields.push(format!("\"endpoints\": [{}]", joined(node.listeners.iter().map(quoted), ", ")));
    }
    format!("{{{}}}", fields.join(", "))
}

fn print_replication(partition: &PartitionData, leader: &ReplicaState, as_ages: bool) -> Result<(), CliError> {
    let now = human::now_ms();
    let time = |ms: i64| if as_ages && ms >= 0 { format!("{} ms ago", (now - ms).max(0)) } else { ms.to_string() };
    let row = |member: &ReplicaState, status: &str| {
        [
            member.replica_id.0.to_string(),
            id_text(member.replica_directory_id),
            member.log_end_offset.to_string(),
            lag(leader, member).to_string(),
            time(member.last_fetch_timestamp),
            time(member.last_caught_up_timestamp),
            status.to_owned(),
        ]
    };
    let headings =
        ["NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"];
    let mut rows = vec![headings.map(str::to_owned), row(leader, "Leader")];
    for (members, status) in [(&partition.current_voters, "Follower"), (&partition.observers, "Observer")] {
        rows.extend(members.iter().filter(|it| *it != leader).map(|it| row(it, status)));
    }
    let widths: Vec<usize> =
        (0..headings.len()).map(|column| column_width(rows.iter().map(|row| &row[column]))).collect();
    rows.iter().try_for_each(|row| {
        print(&joined(row.iter().zip(&widths).map(|(cell, &width)| format!("{cell:width$}\t")), ""))
    })
}
