//! The start offsets and the lag of a share group.

use jackdaw_protocol::messages::DescribeShareGroupOffsetsRequest;
use jackdaw_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use jackdaw_protocol::messages::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponseGroup;

use crate::{Client, ClientError, Offsets, escape, group_id};

/// The progress of a share group.
#[derive(Debug, Default)]
pub struct ShareOffsets {
    /// All partitions for which the group has state.
    pub partitions: Vec<(String, i32)>,
    /// The lowest unfinished offsets. A partition has none before its first fetch or reset.
    pub starts: Offsets,
    /// The numbers of unfinished records, where the broker reports them (KIP-1226).
    pub lags: Offsets,
    /// The errors of partitions whose state is unavailable.
    pub errors: Vec<ClientError>,
}

impl ShareOffsets {
    /// The request for all partitions of these groups.
    pub fn request(groups: &[&str]) -> DescribeShareGroupOffsetsRequest {
        let all = |group: &&str| {
            DescribeShareGroupOffsetsRequestGroup::default().with_group_id(group_id(group)).with_topics(None)
        };
        DescribeShareGroupOffsetsRequest::default().with_groups(groups.iter().map(all).collect())
    }

    /// The progress of one group in a response.
    pub fn new(found: &DescribeShareGroupOffsetsResponseGroup) -> Result<ShareOffsets, ClientError> {
        let (group, mut offsets) = (escape::abbreviate(found.group_id.as_str()), ShareOffsets::default());
        ClientError::check(format!("offsets of group {group}"), found.error_code, found.error_message.as_deref())?;
        for topic in &found.topics {
            for partition in &topic.partitions {
                let key = (topic.topic_name.to_string(), partition.partition_index);
                if partition.error_code != 0 {
                    let what = format!("offset of group {group} in {}[{}]", key.0, key.1);
                    let message = partition.error_message.as_deref();
                    offsets.errors.push(ClientError::kafka(what, partition.error_code, message));
                } else if partition.start_offset >= 0 {
                    offsets.starts.insert(key.clone(), partition.start_offset);
                    offsets.lags.extend((partition.lag >= 0).then(|| (key.clone(), partition.lag)));
                }
                offsets.partitions.push(key);
            }
        }
        Ok(offsets)
    }
}

impl Client {
    /// The progress of a share group in all of its partitions.
    pub async fn share_offsets(&self, group: &str) -> Result<ShareOffsets, ClientError> {
        let response = self.coordinator(group).await?.send(&ShareOffsets::request(&[group])).await?;
        response.groups.first().map_or_else(|| Ok(ShareOffsets::default()), ShareOffsets::new)
    }
}
