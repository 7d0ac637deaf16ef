//! One Fetch request to a broker of the source, with the further requests that its response may need.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jackdaw_protocol::messages::fetch_response::PartitionData;
use jackdaw_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use jackdaw_protocol::messages::metadata_request::MetadataRequestTopic;
use jackdaw_protocol::messages::{
    BrokerId, FetchRequest, FetchResponse, ListOffsetsRequest, MetadataRequest, ResponseError,
};
use uuid::Uuid;

use crate::mirror::led::{Key, Led};
use crate::mirror::source::{SourceConnection, SourceError, topic_name};

/// The last version of Fetch that identifies topics by name.
pub(super) const BY_NAME_VERSION: i16 = 12;
/// Long enough for a large response over a slow link. The connection detects a silent source much earlier.
pub(super) const FETCH_TIMEOUT: Duration = Duration::from_secs(300);
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;

/// A topic in a fetch session.
#[derive(Clone)]
struct SessionTopic {
    local_id: Uuid,
    source_id: Uuid,
    name: Arc<str>,
}

/// The topics of a fetch session, by the two ways in which a response identifies them.
#[derive(Default)]
pub(super) struct SessionTopics {
    by_name: HashMap<Arc<str>, SessionTopic>,
    by_source_id: HashMap<Uuid, SessionTopic>,
}

impl SessionTopics {
    pub(super) fn of<'a>(partitions: impl Iterator<Item = &'a Led>) -> SessionTopics {
        let mut topics = SessionTopics::default();
        for Led { partition, source_id, .. } in partitions {
            let name = partition.topic().clone();
            let topic = SessionTopic { local_id: partition.topic_id(), source_id: *source_id, name: name.clone() };
            topics.by_source_id.insert(*source_id, topic.clone());
            topics.by_name.insert(name, topic);
        }
        topics
    }

    pub(super) fn contains(&self, name: &str, local_id: Uuid) -> bool {
        self.by_name.get(name).is_some_and(|topic| topic.local_id == local_id)
    }

    /// Whether requests must identify topics by name, because one has no id.
    fn needs_names(&self) -> bool {
        self.by_source_id.contains_key(&Uuid::nil())
    }
}

/// What the source has returned for one partition.
pub(super) enum Reply {
    Records {
        records: Bytes,
        high_watermark: i64,
        log_start: i64,
    },
    /// The source's largest leader epoch that is not above the log's last one, and its end offset.
    Diverged {
        epoch: i32,
        end_offset: i64,
    },
    /// The fetch offset is outside of the source's log.
    OutOfRange {
        log_start: i64,
        high_watermark: i64,
    },
}

/// A Fetch response.
pub(super) struct Response {
    pub(super) error: Option<ResponseError>,
    pub(super) session_id: i32,
    /// A response that a quota has emptied proves nothing about its partitions.
    pub(super) is_throttled: bool,
    pub(super) partitions: Vec<(Key, Result<Reply, SourceError>)>,
}

/// Sends a Fetch request of a session with these topics.
pub(super) async fn fetch(
    connection: &SourceConnection,
    request: &FetchRequest,
    topics: &SessionTopics,
) -> Result<Response, SourceError> {
    let max_version = if topics.needs_names() { BY_NAME_VERSION } else { i16::MAX };
    let FetchResponse { error_code, session_id, throttle_time_ms, responses, .. } =
        connection.call_in(request, max_version, FETCH_TIMEOUT).await?;
    let is_by_name = responses.iter().any(|topic| topic.topic_id.is_nil());
    let mut listed: Vec<(&SessionTopic, PartitionData)> = Vec::new();
    for topic in responses {
        let known = if is_by_name {
            topics.by_name.get(topic.topic.as_str())
        } else {
            topics.by_source_id.get(&topic.topic_id)
        };
        listed.extend(known.into_iter().flat_map(std::iter::repeat).zip(topic.partitions));
    }
    let out_of_range = listed.iter().filter(|(_, data)| data.error_code == ResponseError::OffsetOutOfRange.code());
    let out_of_range: Vec<_> = out_of_range.map(|(topic, data)| (&*topic.name, data.partition_index)).collect();
    // That error has no log start offset in a response to a consumer.
    let (starts, ends) = tokio::try_join!(
        list_offsets(connection, &out_of_range, EARLIEST),
        list_offsets(connection, &out_of_range, LATEST)
    )?;
    // Last, so that it also confirms the offsets, which are requested by name in every version.
    let unconfirmed = |topic: &SessionTopic, data: &PartitionData| {
        !topic.source_id.is_nil() && (is_by_name || data.error_code == ResponseError::OffsetOutOfRange.code())
    };
    let names = listed.iter().filter(|(topic, data)| unconfirmed(topic, data)).map(|(topic, _)| &*topic.name);
    let ids = topic_ids(connection, names.collect()).await?;
    let reply = |topic: &SessionTopic, data: PartitionData| {
        if unconfirmed(topic, &data) && ids.get(&*topic.name) != Some(&topic.source_id) {
            return Err(SourceError::Rejected { api: "Fetch", error: ResponseError::UnknownTopicId });
        }
        if data.error_code != ResponseError::OffsetOutOfRange.code() {
            return reply_of(data);
        }
        let key = (topic.name.to_string(), data.partition_index);
        Ok(Reply::OutOfRange { log_start: offset_of(&starts, &key)?, high_watermark: offset_of(&ends, &key)? })
    };
    let partitions =
        listed.into_iter().map(|(topic, data)| ((topic.local_id, data.partition_index), reply(topic, data)));
    let partitions: Vec<_> = partitions.collect();
    let is_throttled = throttle_time_ms > 0 && partitions.is_empty();
    Ok(Response { error: ResponseError::try_from_code(error_code), session_id, is_throttled, partitions })
}

fn reply_of(data: PartitionData) -> Result<Reply, SourceError> {
    SourceError::check("Fetch", data.error_code)?;
    let (epoch, end_offset) = (data.diverging_epoch.epoch, data.diverging_epoch.end_offset);
    if epoch >= 0 && end_offset >= 0 {
        return Ok(Reply::Diverged { epoch, end_offset });
    }
    if data.high_watermark < 0 {
        return Err(SourceError::Unavailable("the source reports no high watermark".to_owned()));
    }
    let (high_watermark, log_start) = (data.high_watermark, data.log_start_offset);
    Ok(Reply::Records { records: data.records.unwrap_or_default(), high_watermark, log_start })
}

/// Error code and offset, by topic name and partition index.
type Offsets = HashMap<(String, i32), (i16, i64)>;

async fn list_offsets(
    connection: &SourceConnection,
    partitions: &[(&str, i32)],
    timestamp: i64,
) -> Result<Offsets, SourceError> {
    if partitions.is_empty() {
        return Ok(Offsets::new());
    }
    let mut topics: BTreeMap<&str, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for (name, index) in partitions {
        let partition = ListOffsetsPartition::default().with_partition_index(*index).with_timestamp(timestamp);
        topics.entry(name).or_default().push(partition);
    }
    let topic =
        |(name, partitions)| ListOffsetsTopic::default().with_name(topic_name(name)).with_partitions(partitions);
    let topics = topics.into_iter().map(topic).collect();
    let request = ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(topics);
    let mut offsets = Offsets::new();
    for topic in connection.call(&request).await?.topics {
        for found in topic.partitions {
            offsets.insert((topic.name.to_string(), found.partition_index), (found.error_code, found.offset));
        }
    }
    Ok(offsets)
}

fn offset_of(offsets: &Offsets, key: &(String, i32)) -> Result<i64, SourceError> {
    let (error_code, offset) = offsets.get(key).copied().unwrap_or((0, -1));
    SourceError::check("ListOffsets", error_code)?;
    if offset < 0 {
        return Err(SourceError::Unavailable("the source returns no offset for ListOffsets".to_owned()));
    }
    Ok(offset)
}

/// The current ids of topics. If one is as expected, the topic was not recreated before the earlier responses.
async fn topic_ids(connection: &SourceConnection, mut names: Vec<&str>) -> Result<HashMap<String, Uuid>, SourceError> {
    if names.is_empty() {
        return Ok(HashMap::new());
    }
    names.sort_unstable();
    names.dedup();
    let topics = names.into_iter().map(|name| MetadataRequestTopic::default().with_name(Some(topic_name(name))));
    let request = MetadataRequest::default().with_topics(Some(topics.collect())).with_allow_auto_topic_creation(false);
    let topics = connection.call(&request).await?.topics.into_iter().filter(|topic| topic.error_code == 0);
    Ok(topics.filter_map(|topic| Some((topic.name?.to_string(), topic.topic_id))).collect())
}
