//! `jackdaw cluster status`: the controller, the nodes, and the partitions that lack a leader or replicas.

use indicatif::HumanBytes;
use jackdaw_admin::liveness;
use jackdaw_admin::status::{self, Node, Status, Troubled};
use jackdaw_client::Client;
use jackdaw_terminal::output::{self, CliError, OutputArgs};

use super::id_list;

/// The number of partitions in trouble that are listed; the others are counted.
const NAMED: usize = 10;

pub(super) async fn show(client: &Client, output: OutputArgs) -> Result<(), CliError> {
    let status = status::status_after_election(client).await?;
    if output.is_json() {
        output::json(&status)?;
    } else {
        print(&status)?;
    }
    status.controller_error.map_or(Ok(()), |error| Err(CliError::Failed(liveness::no_controller(&error))))
}

fn print(status: &Status) -> Result<(), CliError> {
    let fenced = match status.fenced_brokers.len() {
        0 => String::new(),
        _ => format!(", fenced (no heartbeat): {}", id_list(&status.fenced_brokers)),
    };
    output::line(&format!("cluster     {}", status.cluster_id))?;
    if status.drill {
        output::line("mode        restore drill: it only reads the bucket, and backs up nothing")?;
    }
    output::line(&format!("controller  {}", controller(status)))?;
    output::line(&format!("brokers     {}{fenced}", status.brokers))?;
    output::line(&format!("topics      {} with {} partitions", status.topics, status.partitions))?;
    let moving = status.moving.map(|moving| format!(", {moving} moving")).unwrap_or_default();
    output::line(&format!(
        "partitions  {} without leader, {} under-replicated, {} not led by their preferred leader{moving}",
        status.without_leader, status.under_replicated, status.not_led_by_preferred
    ))?;
    for node in &status.nodes {
        if let Some(reason) = &node.silent {
            output::line(&format!("silent      broker {}: {reason}", node.id))?;
        }
    }
    output::line("")?;
    let headings = [
        "NODE",
        "ADDRESS",
        "RACK",
        "BROKER",
        "QUORUM",
        "LAG",
        "HEARD",
        "LEADING",
        "REPLICAS",
        "OUT-OF-SYNC",
        "DIRECTORY-ID",
        "VERSION",
        "LOGS",
        "DISK",
    ];
    output::table(&headings, &status.nodes.iter().map(row).collect::<Vec<_>>())?;
    if status.troubled.is_empty() {
        return Ok(());
    }
    output::line("")?;
    let row = |it: &Troubled| {
        let leader = if it.leader < 0 { "none".to_owned() } else { it.leader.to_string() };
        vec![it.topic.clone(), it.partition.to_string(), leader, id_list(&it.replicas), id_list(&it.in_sync)]
    };
    // What nobody leads comes first: nobody can use it.
    let (lost, rest): (Vec<&Troubled>, Vec<&Troubled>) = status.troubled.iter().partition(|it| it.leader < 0);
    let rows: Vec<Vec<String>> = lost.into_iter().chain(rest).take(NAMED).map(row).collect();
    output::table(&["IN-TROUBLE", "PARTITION", "LEADER", "REPLICAS", "IN-SYNC"], &rows)?;
    match status.troubled.len().saturating_sub(NAMED) {
        0 => Ok(()),
        more => output::line(&format!("and {more} more; --json lists all")),
    }
}

fn controller(status: &Status) -> String {
    match &status.quorum {
        Some(quorum) => {
            let voters = quorum.members.iter().filter(|member| member.role != "observer").count();
            let needed = voters / 2 + 1;
            format!("{}, in epoch {}; {voters} voters, {needed} needed for a majority", quorum.leader, quorum.epoch)
        }
        None if status.controller < 0 => "none".to_owned(),
        None => status.controller.to_string(),
    }
}

fn row(node: &Node) -> Vec<String> {
    let number = |n: Option<i64>| n.map_or(String::new(), |n| n.to_string());
    let heard = match (node.heard_ms_ago, node.quorum) {
        (Some(ms), _) => format!("{}.{} s ago", ms / 1000, ms % 1000 / 100),
        // How far observers are is not told; a voter has not been heard by this leader.
        (None, None | Some("observer")) => String::new(),
        (None, Some(_)) => "never".to_owned(),
    };
    vec![
        node.id.to_string(),
        node.address.clone().unwrap_or_default(),
        node.rack.clone().unwrap_or_default(),
        if node.silent.is_some() { "silent" } else { node.broker.unwrap_or_default() }.to_owned(),
        node.quorum.unwrap_or_default().to_owned(),
        number(node.lag),
        heard,
        node.leading.to_string(),
        node.replicas.to_string(),
        node.out_of_sync.to_string(),
        node.directory_id.clone().unwrap_or_default(),
        node.full_version().unwrap_or_default().to_owned(),
        node.log_bytes().map(|bytes| HumanBytes(bytes).to_string().replace(' ', "")).unwrap_or_default(),
        node.disk_used_share().map(|share| format!("{:.0}%", share * 100.0)).unwrap_or_default(),
    ]
}
