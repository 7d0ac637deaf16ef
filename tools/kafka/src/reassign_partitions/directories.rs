//! The log directories of replicas, and moves between them (KIP-113).

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use jackdaw_client::{Client, ClientError, text, topic_name};
use jackdaw_protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use jackdaw_protocol::messages::{AlterReplicaLogDirsRequest, ResponseError};
use jackdaw_terminal::output::CliError;

use super::plan::{Paths, Replica, plural};
use crate::printing::{joined, print};
use crate::{exception, log_dirs};

const BACKOFF: Duration = Duration::from_millis(100);

/// The log directories of some brokers.
#[derive(Default)]
pub(super) struct Directories {
    online: BTreeMap<i32, Vec<String>>,
    pub(super) current: Paths,
    /// The destinations of the moves in progress.
    future: Paths,
}

impl Directories {
    pub(super) async fn describe(client: &Client, brokers: BTreeSet<i32>) -> Result<Directories, ClientError> {
        let described = try_join_all(brokers.iter().map(|&broker| log_dirs::describe(client, broker))).await?;
        let mut found = Directories::default();
        for (broker, directories) in brokers.into_iter().zip(described) {
            for directory in directories.iter().filter(|it| it.error_code == 0) {
                let path = directory.log_dir.to_string();
                for topic in &directory.topics {
                    for it in &topic.partitions {
                        let replica =
                            Replica { broker, partition: (topic.name.to_string(), it.partition_index).into() };
                        let paths = if it.is_future_key { &mut found.future } else { &mut found.current };
                        paths.insert(replica, path.clone());
                    }
                }
                found.online.entry(broker).or_default().push(path);
            }
        }
        Ok(found)
    }

    /// Fails if a destination is not an online log directory of its broker.
    pub(super) fn check(&self, targets: &Paths) -> Result<(), CliError> {
        for (Replica { broker, partition }, path) in targets {
            let online = self.online.get(broker).map_or(&[][..], Vec::as_slice);
            if !online.iter().any(|known| is_same(known, path)) {
                let message = format!(
                    "{path} is not an online log directory of broker {broker}: choose one of {} for {partition}; nothing \
                     was changed",
                    online.join(", ")
                );
                return Err(exception::failure(ResponseError::LogDirNotFound, &message));
            }
        }
        Ok(())
    }

    /// Prints the state of each move, and returns whether all have ended.
    pub(super) fn print_progress(&self, targets: &Paths) -> Result<bool, CliError> {
        if targets.is_empty() {
            print("")?;
        }
        for (replica, target) in targets {
            let Replica { broker, partition } = replica;
            print(&match (self.current.get(replica), self.future.get(replica)) {
                (None, _) => format!(
                    "Partition {partition} is not found in any live log dir on broker {broker}. There is likely an offline \
                     log directory on the broker."
                ),
                (_, Some(future)) if is_same(future, target) => {
                    format!("Reassignment of replica {replica} is still in progress.")
                }
                (_, Some(future)) => {
                    format!(
                        "Partition {partition} on broker {broker} is being moved to log dir {future} instead of {target}."
                    )
                }
                (Some(current), None) if is_same(current, target) => {
                    format!("Reassignment of replica {replica} completed successfully.")
                }
                (Some(current), None) => {
                    format!(
                        "Partition {partition} on broker {broker} is not being moved from log dir {current} to {target}."
                    )
                }
            })?;
        }
        Ok(targets.keys().all(|replica| self.current.contains_key(replica) && !self.future.contains_key(replica)))
    }

    /// The current directories of those of these replicas that are moving. A move back to it cancels the move.
    pub(super) fn sources_of_moves(mut self, targets: &Paths) -> Paths {
        self.current.retain(|replica, _| targets.contains_key(replica) && self.future.contains_key(replica));
        self.current
    }
}

fn is_same(one: &str, other: &str) -> bool {
    Path::new(one) == Path::new(other)
}

/// Starts moves. A broker rejects the move of a replica that a reassignment has not created yet, so that is retried.
pub(super) async fn start_moves(client: &Client, mut pending: Paths, timeout: Duration) -> Result<(), CliError> {
    let started = Instant::now();
    loop {
        for broker in pending.keys().map(|replica| replica.broker).collect::<BTreeSet<_>>() {
            start_at(client, broker, &mut pending).await?;
        }
        if pending.is_empty() {
            return Ok(());
        }
        if started.elapsed() >= timeout {
            let (suffix, names) = (plural(pending.len()), joined(pending.keys(), ","));
            print(&format!("Timed out before log directory move{suffix} could be started for: {names}"))?;
            return Err(CliError::Reported);
        }
        tokio::time::sleep(BACKOFF).await;
    }
}

/// Requests the moves of one broker, and removes those that it accepts.
async fn start_at(client: &Client, broker: i32, pending: &mut Paths) -> Result<(), CliError> {
    let mut by_path = BTreeMap::<&str, BTreeMap<&str, Vec<i32>>>::new();
    for (Replica { partition, .. }, path) in pending.iter().filter(|(replica, _)| replica.broker == broker) {
        by_path.entry(path).or_default().entry(&partition.topic).or_default().push(partition.index);
    }
    let topic =
        |(name, indexes)| AlterReplicaLogDirTopic::default().with_name(topic_name(name)).with_partitions(indexes);
    let directories = by_path.into_iter().map(|(path, topics)| {
        AlterReplicaLogDir::default().with_path(text(path)).with_topics(topics.into_iter().map(topic).collect())
    });
    let request = AlterReplicaLogDirsRequest::default().with_dirs(directories.collect());
    let mut codes = BTreeMap::new();
    for topic in client.broker(broker).await?.send(&request).await?.results {
        for it in &topic.partitions {
            codes.insert(
                Replica { broker, partition: (topic.topic_name.to_string(), it.partition_index).into() },
                it.error_code,
            );
        }
    }
    let mut result = Ok(());
    for (replica, code) in codes.into_iter().filter(|(_, code)| *code != ResponseError::ReplicaNotAvailable.code()) {
        let Some(path) = pending.remove(&replica) else { continue };
        result = result.and(ClientError::check(format!("Failed to alter dir for {replica}"), code, None));
        if code == 0 {
            let partition = replica.partition;
            print(&format!(
                "Successfully started moving log directory to {path} for replica {partition} with broker {broker} "
            ))?;
        }
    }
    Ok(result?)
}
