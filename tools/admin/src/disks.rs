//! Log directories: their disks, and the sizes of the logs in them.

use std::collections::BTreeMap;

use jackdaw_client::{ClientError, Topic, code_name, topic_name};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use jackdaw_protocol::messages::describe_log_dirs_response::DescribeLogDirsResult;
use jackdaw_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse, ResponseError};
use serde::Serialize;

use crate::survey::{Cause, Survey, Unknown};

/// A log directory and the file system that it is on.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Disk {
    pub path: String,
    /// The directory has failed, and its replicas are offline.
    pub offline: bool,
    /// The name of the error, if the directory is offline or could not be described.
    pub error: Option<String>,
    /// The size of the file system. Kafka reports it from 3.3 on.
    pub total_bytes: Option<u64>,
    /// The space in the file system that the broker can still use.
    pub usable_bytes: Option<u64>,
    /// The size of the logs in this directory.
    pub log_bytes: Option<u64>,
    /// The disk space of the topics that can be undeleted. Apache Kafka and 0.2.0 do not report it.
    pub deleted_topic_bytes: Option<u64>,
    /// Whether it gets no new logs (`cordoned.log.dirs`).
    #[serde(skip)]
    pub is_cordoned: bool,
    /// The size of each log, by topic and partition.
    #[serde(skip)]
    pub logs: BTreeMap<String, BTreeMap<i32, u64>>,
}

impl Disk {
    fn new(result: &DescribeLogDirsResult) -> Disk {
        let path = result.log_dir.to_string();
        if result.error_code != 0 {
            let offline = result.error_code == ResponseError::KafkaStorageError.code();
            return Disk { path, offline, error: Some(code_name(result.error_code)), ..Disk::default() };
        }
        let mut logs: BTreeMap<String, BTreeMap<i32, u64>> = BTreeMap::new();
        let mut log_bytes = 0_u64;
        for topic in &result.topics {
            let sizes = logs.entry(topic.name.to_string()).or_default();
            for partition in &topic.partitions {
                let Ok(bytes) = u64::try_from(partition.partition_size) else { continue };
                log_bytes = log_bytes.saturating_add(bytes);
                sizes.extend((!partition.is_future_key).then_some((partition.partition_index, bytes)));
            }
        }
        Disk {
            path,
            total_bytes: u64::try_from(result.total_bytes).ok(),
            usable_bytes: u64::try_from(result.usable_bytes).ok(),
            log_bytes: Some(log_bytes),
            is_cordoned: result.is_cordoned,
            deleted_topic_bytes: result.field(fields::DELETED_TOPIC_BYTES),
            logs,
            ..Disk::default()
        }
    }

    /// The share of the file system that is not usable any more, from 0 to 1.
    pub fn used_share(&self) -> Option<f64> {
        let (total, usable) = self.total_bytes.filter(|total| *total > 0).zip(self.usable_bytes)?;
        Some(total.saturating_sub(usable) as f64 / total as f64)
    }
}

/// The log directories of each broker that described them.
pub(crate) type Disks = BTreeMap<i32, Vec<Disk>>;

/// The log directories in a response.
pub fn in_response(response: &DescribeLogDirsResponse) -> Result<Vec<Disk>, ClientError> {
    // Before version 3, a denied request gets no directories and no error code.
    let is_denied = response.error_code == 0 && response.results.is_empty();
    let code = if is_denied { ResponseError::ClusterAuthorizationFailed.code() } else { response.error_code };
    ClientError::check("log directories", code, None)?;
    Ok(response.results.iter().map(Disk::new).collect())
}

/// What is unknown if a broker does not describe its log directories.
pub(crate) fn subject(node: i32) -> String {
    format!("the disks of broker {node}")
}

/// The request for the log directories, with the logs of one topic or of all.
pub fn request(only: Option<&Topic>) -> DescribeLogDirsRequest {
    let topics = only.map(|topic| {
        let partitions = topic.partitions.keys().copied().collect();
        vec![DescribableLogDirTopic::default().with_topic(topic_name(&topic.name)).with_partitions(partitions)]
    });
    DescribeLogDirsRequest::default().with_topics(topics).with_field(fields::WANTS_DELETED_TOPIC_BYTES, ())
}

/// The log directories of these brokers, with the logs of one topic or of all.
pub(crate) async fn describe(survey: &Survey<'_>, brokers: &[i32], only: Option<&Topic>) -> Disks {
    let mut disks = Disks::new();
    for (node, response) in survey.send_to_each(brokers, &request(only)).await {
        match response.and_then(|response| in_response(&response)) {
            Ok(found) => {
                for disk in found.iter().filter(|disk| !disk.offline) {
                    let Some(error) = &disk.error else { continue };
                    survey.note(Unknown::because(subject(node), Cause::Unavailable, format!("{}: {error}", disk.path)));
                }
                disks.insert(node, found);
            }
            Err(error) => survey.failed(subject(node), &error),
        }
    }
    disks
}

/// The size of a replica, if its broker reported it.
pub(crate) fn replica_bytes(disks: &Disks, node: i32, topic: &str, partition: i32) -> Option<u64> {
    disks.get(&node)?.iter().find_map(|disk| disk.logs.get(topic)?.get(&partition).copied())
}
