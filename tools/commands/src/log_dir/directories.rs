//! Describes the log directories of a broker, with the future replicas of moves in progress.

use std::collections::BTreeMap;

use jackdaw_admin::disks::{self, Disk};
use jackdaw_admin::members::{self, Broker};
use jackdaw_client::{Client, ClientError, Topic};
use jackdaw_protocol::messages::DescribeNodeRequest;
use jackdaw_terminal::output::CliError;

pub(super) type TopicPartition = (String, i32);

pub(super) struct Directory {
    pub(super) disk: Disk,
    pub(super) is_cordoned: bool,
    pub(super) current: BTreeMap<TopicPartition, Replica>,
    /// The copies that replace a replica in another directory once they have caught up.
    pub(super) future: BTreeMap<TopicPartition, Replica>,
}

pub(super) struct Replica {
    pub(super) bytes: Option<u64>,
    /// Offsets behind the high watermark; for a future replica, behind the current one.
    pub(super) lag: i64,
}

/// The broker with this id, or all, including fenced ones.
pub(super) async fn brokers(client: &Client, only: Option<i32>) -> Result<Vec<Broker>, CliError> {
    let mut brokers = members::members(client).await?.brokers;
    brokers.retain(|broker| only.is_none_or(|id| id == broker.id));
    match only.filter(|_| brokers.is_empty()) {
        Some(id) => Err(CliError::Failed(format!("broker {id} does not exist; `jackdaw broker list` shows all"))),
        None => Ok(brokers),
    }
}

/// The directories by path, with the replicas of one topic or of all.
pub(super) async fn describe(
    client: &Client,
    broker: i32,
    only: Option<&Topic>,
) -> Result<Vec<Directory>, ClientError> {
    let response = client.broker(broker).await?.send(&disks::request(only)).await?;
    let mut directories = Vec::new();
    for (disk, result) in disks::in_response(&response)?.into_iter().zip(&response.results) {
        let (mut current, mut future) = (BTreeMap::new(), BTreeMap::new());
        for topic in &result.topics {
            for log in &topic.partitions {
                let replica = Replica { bytes: log.partition_size.try_into().ok(), lag: log.offset_lag };
                let replicas = if log.is_future_key { &mut future } else { &mut current };
                replicas.insert((topic.name.to_string(), log.partition_index), replica);
            }
        }
        directories.push(Directory { disk, is_cordoned: result.is_cordoned, current, future });
    }
    directories.sort_by(|one, other| one.disk.path.cmp(&other.disk.path));
    Ok(directories)
}

/// The size of the stray partitions in each directory. Apache Kafka and earlier releases report none.
pub(super) async fn stray_bytes(client: &Client, broker: i32) -> Result<BTreeMap<String, u64>, ClientError> {
    let response = match client.broker(broker).await?.send(&DescribeNodeRequest::default().with_max_topics(0)).await {
        Err(ClientError::Unsupported { .. }) => return Ok(BTreeMap::new()),
        response => response?,
    };
    ClientError::check("stray partitions", response.error_code, response.error_message.as_deref())?;
    Ok(response.strays.iter().map(|it| (it.log_dir.to_string(), it.bytes.unsigned_abs())).collect())
}
