//! The command's own connection to the source, and `jackdaw mirror verify`.
//!
//! No response contains the mirror's credentials, so the command needs `--from-config` for this connection.

use std::path::PathBuf;

use clap::Args;
use indicatif::HumanBytes;
use jackdaw_admin::mirrors::Mirror;
use jackdaw_admin::mirrors::verify::{self, Request, Verified};
use jackdaw_client::{Client, ClientError};
use jackdaw_protocol::messages::MetadataRequest;
use jackdaw_protocol::mirror_state::MirrorState;
use jackdaw_terminal::output::{self, CliError, OutputArgs};

use super::{Selection, counted, find, select};

#[derive(Debug, Args)]
pub(super) struct SourceArgs {
    /// Brokers of the source, if this machine reaches them at other addresses than the mirror does
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = output::address)]
    from: Vec<String>,
    /// Kafka client properties with which this command connects to the source
    #[arg(long, value_name = "FILE")]
    from_config: Option<PathBuf>,
}

impl SourceArgs {
    /// Connects to the mirror's source, and checks its cluster id.
    pub(super) async fn connect(&self, mirror: &Mirror) -> Result<Client, CliError> {
        let security =
            self.from_config.as_deref().map(jackdaw_client::read_security).transpose().map_err(CliError::Usage)?;
        if security.is_none() && self.from.is_empty() && mirror.security_protocol != "PLAINTEXT" {
            let protocol = mirror.security();
            return Err(CliError::Usage(format!(
                "the source uses {protocol}: pass its client properties with --from-config"
            )));
        }
        let failed = |mut error: ClientError| {
            if let ClientError::Connect { hint, .. } = &mut error {
                *hint = "; if this machine reaches it at another address, pass that with --from".to_owned();
            }
            CliError::Failed(format!("the source: {error}"))
        };
        let servers = if self.from.is_empty() { &mirror.bootstrap_servers } else { &self.from };
        let source = Client::connect_by(servers, security.unwrap_or_default()).await.map_err(failed)?;
        let metadata = source.ask(&MetadataRequest::default().with_topics(Some(Vec::new()))).await.map_err(failed)?;
        let (found, expected) = (metadata.cluster_id.unwrap_or_default(), &mirror.source_cluster_id);
        if found.as_str() != expected {
            let (servers, name) = (servers.join(","), &mirror.name);
            return Err(CliError::Failed(format!(
                "{servers} is cluster {found}, but the source of mirror {name} is cluster {expected}"
            )));
        }
        Ok(source)
    }
}

pub(super) async fn verify(
    client: &Client,
    selection: &Selection,
    source: &SourceArgs,
    last: Option<i64>,
    output: OutputArgs,
) -> Result<(), CliError> {
    let mirror = find(client, &selection.name).await?;
    let topics = select(&mirror, &selection.topics)?;
    if topics.is_empty() {
        return Err(CliError::Failed(format!("mirror {} has no topic to verify", mirror.name)));
    }
    let source = source.connect(&mirror).await?;
    let (mut all, mut rows, mut is_complete) = (Vec::new(), Vec::new(), true);
    for (topic, reason) in mirror.skipped_topics.iter().filter(|(name, _)| mirror.topic(name).is_none()) {
        if selection.topics.is_empty() {
            output::complain(&output::visible(&format!("topic {topic} is not copied, and was not compared: {reason}")));
            is_complete = false;
        }
    }
    let requests = topics.iter().map(|topic| {
        let is_following = !topic.is(MirrorState::Stopping) && !topic.is(MirrorState::Stopped);
        Request { topic: &topic.name, is_following, last }
    });
    for requests in requests.collect::<Vec<_>>().chunks(verify::TOPICS_AT_ONCE) {
        for (Request { topic, .. }, result) in requests.iter().zip(verify::topics(&source, client, requests).await) {
            match result {
                Ok(partitions) => {
                    for it in &partitions {
                        if let Some(problem) = it.difference.as_ref().or(it.error.as_ref()) {
                            output::complain(&output::visible(&format!("{topic}[{}]: {problem}", it.partition)));
                        }
                    }
                    rows.push(row(topic, &partitions));
                    all.extend(partitions);
                }
                Err(error) => {
                    output::complain(&output::visible(&format!("cannot verify topic {topic}: {error}")));
                    is_complete = false;
                }
            }
        }
    }
    if output.is_json() {
        output::json(&all)?;
    } else {
        output::table(&["TOPIC", "RESULT", "PARTITIONS", "EQUAL-BATCHES", "BYTES", "COMPACTED-BATCHES", "LAG"], &rows)?;
    }
    if all.iter().any(|it| it.difference.is_some()) {
        return Err(CliError::Reported);
    }
    if !is_complete || all.iter().any(|it| it.error.is_some()) {
        return Err(CliError::Incomplete);
    }
    if output.is_json() {
        return Ok(());
    }
    let bytes = HumanBytes(all.iter().map(|it| it.counts.bytes).sum());
    let skipped = match all.iter().map(|it| it.counts.compacted_batches).sum::<u64>() {
        0 => String::new(),
        count => format!("; batches not fully compared because of compaction: {count}"),
    };
    output::line(&format!("no difference in {}; compared {bytes}{skipped}", counted(all.len(), "partition")))
}

fn row(topic: &str, partitions: &[Verified]) -> Vec<String> {
    let is_compacted = partitions.iter().any(|it| it.counts.compacted_batches > 0);
    let result = if partitions.iter().any(|it| it.difference.is_some()) {
        "different"
    } else if partitions.iter().any(|it| it.error.is_some()) {
        if partitions.iter().all(|it| it.counts.batches == 0) { "not compared" } else { "incomplete" }
    } else if is_compacted {
        "partly compared"
    } else {
        "equal"
    };
    let sum = |value: fn(&Verified) -> u64| partitions.iter().map(value).fold(0, u64::saturating_add).to_string();
    vec![
        topic.to_owned(),
        result.to_owned(),
        partitions.len().to_string(),
        sum(|it| it.counts.batches),
        sum(|it| it.counts.bytes),
        sum(|it| it.counts.compacted_batches),
        sum(|it| it.lag.unsigned_abs()),
    ]
}
