//! `jackdaw cluster add-voter` and `remove-voter`.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use clap::Args;
use jackdaw_admin::quorum::{QuorumMember, describe};
use jackdaw_client::{Client, ClientError, text};
use jackdaw_protocol::messages::{AddRaftVoterRequest, RemoveRaftVoterRequest, ResponseError, add_raft_voter_request};
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::report::Report;
use serde_json::json;
use uuid::Uuid;

use super::election;

const TIMEOUT_MS: i32 = 60_000;

#[derive(Debug, Args)]
pub struct AddVoterArgs {
    /// node.id of the controller to add
    #[arg(value_name = "NODE")]
    id: i32,
    /// Address of its controller listener
    #[arg(value_name = "HOST:PORT", value_parser = controller_address)]
    address: (String, u16),
    /// Name of its controller listener
    #[arg(long, default_value = "CONTROLLER")]
    listener: String,
    /// Its expected directory id, as shown by `cluster status` [default: any]
    #[arg(long, value_parser = directory_id)]
    directory_id: Option<Uuid>,
    /// Only show what would be done
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
pub struct RemoveVoterArgs {
    /// node.id of the voter
    #[arg(value_name = "NODE")]
    id: i32,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Only show what would be done
    #[arg(long)]
    dry_run: bool,
}

/// Parses `HOST:PORT`. The host of an IPv6 address loses its brackets.
fn controller_address(text: &str) -> Result<(String, u16), String> {
    let address = jackdaw_protocol::address::split(text).map(|(host, port)| (host.to_owned(), port));
    address.ok_or_else(|| format!("{text:?} is not HOST:PORT, with a port from 0 to 65535"))
}

/// Parses a directory id, as Kafka prints it or as a UUID.
pub fn directory_id(text: &str) -> Result<Uuid, String> {
    let decoded = URL_SAFE_NO_PAD.decode(text).ok().and_then(|bytes| Uuid::from_slice(&bytes).ok());
    decoded.or_else(|| Uuid::parse_str(text).ok()).ok_or_else(|| format!("{text:?} is not a directory id"))
}

pub(super) async fn add_voter(client: &Client, args: &AddVoterArgs, report: &mut Report) -> Result<(), CliError> {
    let entry = |result| json!({"node": args.id, "result": result});
    let (host, port) = &args.address;
    let quorum = election::retry(async |_| describe(client).await).await?;
    if quorum.members.iter().any(|member| member.node == args.id && member.role != "observer") {
        return Err(CliError::Failed(format!("node {} is already a voter", args.id)));
    }
    if args.dry_run {
        let line = format!("would add node {} at {host}:{port} to the voters", args.id);
        return report.done(line, entry("would add"));
    }
    let listener = add_raft_voter_request::Listener::default()
        .with_name(text(&args.listener))
        .with_host(text(host))
        .with_port(*port);
    let request = AddRaftVoterRequest::default()
        .with_cluster_id(None)
        .with_timeout_ms(TIMEOUT_MS)
        .with_voter_id(args.id)
        .with_voter_directory_id(args.directory_id.unwrap_or_default())
        .with_listeners(vec![listener]);
    send_add_voter(client, &request).await?;
    report.done(format!("node {} is now a voter", args.id), entry("added"))
}

pub(super) async fn remove_voter(client: &Client, args: &RemoveVoterArgs, report: &mut Report) -> Result<(), CliError> {
    let entry = |result| json!({"node": args.id, "result": result});
    let quorum = election::retry(async |_| describe(client).await).await?;
    let voters: Vec<&QuorumMember> = quorum.members.iter().filter(|member| member.role != "observer").collect();
    let Some(voter) = voters.iter().find(|member| member.node == args.id) else {
        let known = voters.iter().map(|voter| voter.node.to_string()).collect::<Vec<_>>().join(", ");
        return Err(CliError::Failed(format!("node {} is not a voter; the voters are {known}", args.id)));
    };
    let left = voters.len() - 1;
    if args.dry_run {
        return report.done(format!("would remove voter {}; {left} would remain", args.id), entry("would remove"));
    }
    let survive = left.saturating_sub(1) / 2;
    let question = format!("Remove voter {}? The remaining {left} can tolerate {survive} failures [y/N] ", args.id);
    if !args.yes && !output::confirmed(&question)? {
        return Err(CliError::Failed("nothing was changed".to_owned()));
    }
    let request = RemoveRaftVoterRequest::default()
        .with_cluster_id(None)
        .with_voter_id(args.id)
        .with_voter_directory_id(voter.directory);
    send_remove_voter(client, &request).await?;
    report.done(format!("node {} is no longer a voter", args.id), entry("removed"))
}

/// Sends the request, and retries it through an election.
pub async fn send_add_voter(client: &Client, request: &AddRaftVoterRequest) -> Result<(), ClientError> {
    let send = async || {
        let response = client.any().await?.send(request).await?;
        ClientError::check(
            format!("voter {}", request.voter_id),
            response.error_code,
            response.error_message.as_deref(),
        )
    };
    election::change_voters(ResponseError::DuplicateVoter, send).await
}

/// Sends the request, and retries it through an election.
pub async fn send_remove_voter(client: &Client, request: &RemoveRaftVoterRequest) -> Result<(), ClientError> {
    let send = async || {
        let response = client.any().await?.send(request).await?;
        ClientError::check(
            format!("voter {}", request.voter_id),
            response.error_code,
            response.error_message.as_deref(),
        )
    };
    election::change_voters(ResponseError::VoterNotFound, send).await
}

#[cfg(test)]
mod tests;
