//! Reads where the partitions of the source start and end.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use futures_util::future::try_join_all;
use jackdaw_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use jackdaw_protocol::messages::{BrokerId, ListOffsetsRequest};

use super::{Source, SourceError, SourceMetadata, topic_name};

const LATEST_TIMESTAMP: i64 = -1;
const EARLIEST_TIMESTAMP: i64 = -2;
const CONSUMER: BrokerId = BrokerId(-1);

/// Which end of a partition is read.
#[derive(Clone, Copy)]
pub(crate) enum Isolation {
    /// The high watermark.
    ReadUncommitted = 0,
    /// The last stable offset.
    ReadCommitted = 1,
}

impl Source {
    /// The end of each partition of the topics in `metadata`, by topic and index.
    ///
    /// # Errors
    /// The end of some partition is unknown.
    pub(crate) async fn ends(
        &self,
        metadata: &SourceMetadata,
        isolation: Isolation,
    ) -> Result<HashMap<Arc<str>, Vec<i64>>, SourceError> {
        self.list_offsets(metadata, LATEST_TIMESTAMP, isolation).await
    }

    /// Like [`Source::ends`], for the log start offsets.
    pub(crate) async fn starts(&self, metadata: &SourceMetadata) -> Result<HashMap<Arc<str>, Vec<i64>>, SourceError> {
        self.list_offsets(metadata, EARLIEST_TIMESTAMP, Isolation::ReadUncommitted).await
    }

    async fn list_offsets(
        &self,
        metadata: &SourceMetadata,
        timestamp: i64,
        isolation: Isolation,
    ) -> Result<HashMap<Arc<str>, Vec<i64>>, SourceError> {
        let mut ends = HashMap::new();
        let mut by_leader = BTreeMap::<i32, BTreeMap<&str, Vec<ListOffsetsPartition>>>::new();
        for (name, topic) in &metadata.topics {
            let Ok(topic) = topic else { continue };
            ends.insert(name.clone(), vec![-1; topic.partitions.len()]);
            for (index, partition) in (0..).zip(&topic.partitions) {
                // With the epoch, a former leader rejects the request.
                let request = ListOffsetsPartition::default()
                    .with_partition_index(index)
                    .with_current_leader_epoch(partition.leader_epoch)
                    .with_timestamp(timestamp);
                by_leader.entry(partition.leader).or_default().entry(name).or_default().push(request);
            }
        }
        let mut calls = Vec::new();
        for (leader, topics) in by_leader {
            let Some(connection) = self.broker(leader) else { continue };
            let mut request =
                ListOffsetsRequest::default().with_replica_id(CONSUMER).with_isolation_level(isolation as i8);
            for (name, partitions) in topics {
                request
                    .topics
                    .push(ListOffsetsTopic::default().with_name(topic_name(name)).with_partitions(partitions));
            }
            calls.push(async move { connection.call(&request).await.map(|response| (response, connection)) });
        }
        for (response, connection) in try_join_all(calls).await? {
            for topic in response.topics {
                let Some(ends) = ends.get_mut(topic.name.as_str()) else { continue };
                for partition in topic.partitions {
                    if let Err(error) = SourceError::check("ListOffsets", partition.error_code) {
                        if error.is_wrong_broker() {
                            connection.reconnect();
                        }
                        return Err(error);
                    }
                    if let Some(end) = usize::try_from(partition.partition_index).ok().and_then(|at| ends.get_mut(at)) {
                        *end = partition.offset;
                    }
                }
            }
        }
        match ends.iter().find_map(|(name, ends)| Some((name, ends.iter().position(|end| *end < 0)?))) {
            Some((name, index)) => Err(SourceError::Unavailable(format!("{name}-{index} has no leader at the source"))),
            None => Ok(ends),
        }
    }
}
