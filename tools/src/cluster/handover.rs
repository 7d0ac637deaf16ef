//! What the commands share that give a bucket to a running, fenced cluster: `abandon-bucket`, `undo-restore` and `claim-bucket`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use jackdaw_client::human;
use jackdaw_terminal::output::{self, CliError, OutputArgs};
use jackdaw_terminal::target;
use jackdaw_tiered::checkpoint::CheckpointId;
use jackdaw_tiered::ownership::Owners;
use jackdaw_tiered::{Error, Store, owner, probe};
use serde_json::json;
use uuid::Uuid;

use super::restore::source::{self, failed};
use super::restore::{load_config, open_store};

/// A fenced controller checks the bucket each second.
pub(super) const ACCEPT_TIMEOUT: Duration = Duration::from_secs(30);
pub(super) const CACHE_BYTES: usize = 16 << 20;
pub(super) const POLL: Duration = Duration::from_millis(200);

#[derive(Debug, Args)]
pub(super) struct BucketArgs {
    /// The remote.log.storage.url of the cluster
    #[arg(long, value_name = "URL")]
    pub(super) url: String,
    /// The cluster id, if the bucket has several or none
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    pub(super) cluster_id: Option<String>,
    /// A node's server.properties, for the endpoint, region and credentials of the object store
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Override one setting of that file; may be repeated
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = human::setting)]
    overrides: Vec<(String, String)>,
}

impl BucketArgs {
    /// The cluster's id and its objects. Later confirmations name this cluster.
    pub(super) async fn open(&self) -> Result<(String, Store), CliError> {
        let bucket = open_store(&load_config(&self.url, self.config.clone(), self.overrides.clone())?)?;
        let (id, store) = match &self.cluster_id {
            Some(id) => (id.clone(), bucket.within(id)),
            None => source::open_cluster(&bucket, None).await?,
        };
        target::set_stored(&id, &self.url);
        Ok((id, store))
    }

    pub(super) fn unclaimed(&self, cluster_id: &str) -> CliError {
        failed(format!("{} has no owner of cluster {cluster_id}: check --url and --cluster-id", self.url))
    }
}

/// The encoded metadata of the fenced cluster with this token, which thereby shows that it can write the bucket.
pub(super) async fn metadata_of(store: &Store, token: Uuid) -> Result<Vec<u8>, CliError> {
    probe::request(store, token, ACCEPT_TIMEOUT).await.map_err(failed)?.map(Vec::from).ok_or_else(|| {
        failed(format!(
            "no fenced cluster with the token {token} has responded, so nothing was changed: check that it runs and can write \
             this bucket, and take the token from `jackdaw doctor`"
        ))
    })
}

/// Creates the next owner number, which fences the `checked` owners.
pub(super) async fn give(store: &Store, checked: &Owners, previous: u32, token: Uuid) -> Result<u32, CliError> {
    owner::hand_over(store, checked, previous, token).await.map_err(|error| match error {
        Error::AlreadyExists { .. } => {
            failed("another restore of this cluster is running, or the bucket's owner has just changed")
        }
        other => failed(other),
    })
}

/// Waits for the first checkpoint of the cluster that was given this number.
pub(super) async fn await_acceptance(store: &Store, number: u32) -> Result<(), CliError> {
    let accepted = async {
        while CheckpointId::list(store).await.map_err(failed)?.iter().all(|(id, _)| id.owner < number) {
            tokio::time::sleep(POLL).await;
        }
        Ok::<_, CliError>(())
    };
    tokio::time::timeout(ACCEPT_TIMEOUT, accepted).await.map_err(|_| {
        failed(format!(
            "the bucket has passed to the cluster (owner {number}), which has not uploaded a checkpoint yet: check the log of \
             its active controller, and repeat this command"
        ))
    })?
}

/// Prints `line`, or the other values as JSON.
pub(super) fn report(
    format: OutputArgs,
    cluster_id: &str,
    owner: u32,
    result: &str,
    line: &str,
) -> Result<(), CliError> {
    if format.is_json() {
        return output::json(&json!({ "cluster_id": cluster_id, "owner": owner, "result": result }));
    }
    output::line(line)
}
