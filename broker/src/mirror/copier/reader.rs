//! Reads one partition of the source outside of its fetch session.

use std::sync::Arc;

use jackdaw_protocol::messages::FetchRequest;
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use jackdaw_protocol::messages::fetch_response::PartitionData;

use super::request::{BY_NAME_VERSION, FETCH_TIMEOUT};
use crate::mirror::led::Led;
use crate::mirror::source::{Isolation, SourceConnection, SourceError, topic_name};

/// The time that the source has to load records from its remote tier.
const MAX_WAIT_MS: i32 = 500;

/// A partition's leader at the source, in one leader epoch. Each replica is compacted separately.
pub(super) struct Reader {
    pub(super) led: Arc<Led>,
    pub(super) connection: Arc<SourceConnection>,
    pub(super) source_epoch: i32,
}

impl Reader {
    /// The first batch is returned whole, even if it exceeds `max_bytes`.
    pub(super) async fn fetch(
        &self,
        offset: i64,
        max_bytes: usize,
        isolation: Isolation,
    ) -> Result<PartitionData, SourceError> {
        let Led { partition, source_id, .. } = &*self.led;
        let wanted = FetchPartition::default()
            .with_partition(partition.index())
            .with_current_leader_epoch(self.source_epoch)
            .with_fetch_offset(offset)
            .with_partition_max_bytes(i32::try_from(max_bytes).unwrap_or(i32::MAX));
        let topic = FetchTopic::default().with_topic(topic_name(partition.topic())).with_topic_id(*source_id);
        let request = FetchRequest::default()
            .with_isolation_level(isolation as i8)
            .with_min_bytes(1)
            .with_max_wait_ms(MAX_WAIT_MS)
            .with_topics(vec![topic.with_partitions(vec![wanted])]);
        let max_version = if source_id.is_nil() { BY_NAME_VERSION } else { i16::MAX };
        while self.led.is_current() {
            let response = self.connection.call_in(&request, max_version, FETCH_TIMEOUT).await?;
            SourceError::check("Fetch", response.error_code)?;
            match response.responses.into_iter().flat_map(|topic| topic.partitions).next() {
                Some(data) => return SourceError::check("Fetch", data.error_code).map(|()| data),
                // A quota has emptied the response, and delays the next request.
                None if response.throttle_time_ms > 0 => {}
                None => return Err(SourceError::Unavailable("the source's response omits the partition".to_owned())),
            }
        }
        Err(SourceError::Unavailable("the partition has changed".to_owned()))
    }
}
