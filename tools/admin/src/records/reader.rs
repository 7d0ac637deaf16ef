//! The requests of a scan to one leader.

use std::collections::BTreeMap;
use std::time::Duration;

use jackdaw_client::consumer::range;
use jackdaw_client::consumer::start::Start;
use jackdaw_client::{Client, ClientError, LATEST, READ_COMMITTED, READ_UNCOMMITTED, topic_name};
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use jackdaw_protocol::messages::fetch_response::PartitionData;
use jackdaw_protocol::messages::{FetchRequest, FetchResponse};
use tokio::time::Instant;

use super::Scan;
use super::lane::{self, Lane};
use super::shortlist::Shortlist;

const MAX_SCAN_TIME: Duration = Duration::from_secs(5);
const FETCH_BYTES: i32 = 4 << 20;
const FETCH_WAIT_MS: i32 = 300;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);

/// Scans the partitions of one leader.
pub(super) struct Reader<'a> {
    pub(super) client: &'a Client,
    pub(super) topic: &'a str,
    pub(super) leader: i32,
    pub(super) scan: &'a Scan<'a>,
    pub(super) lanes: Vec<Lane>,
    pub(super) shortlist: Shortlist,
}

impl Reader<'_> {
    /// The error is the reason why some partitions have no lane.
    pub(super) async fn run(&mut self, partitions: &[i32], mut budget: usize) -> Result<(), ClientError> {
        let deadline = Instant::now() + MAX_SCAN_TIME;
        let opened = tokio::time::timeout(REQUEST_TIMEOUT, self.open_lanes(partitions)).await.unwrap_or_else(|_| {
            let address = format!("broker {}", self.leader);
            Err(ClientError::Timeout { address, api: "ListOffsets", after: REQUEST_TIMEOUT })
        });
        while budget > 0 && Instant::now() < deadline {
            // Only the first partition of a request is sure to get a batch of any size, so they take turns.
            self.lanes.sort_by_key(|lane| lane.fetches);
            // The page may have to withhold the matches of a lane that is ahead, so the budget goes to the others.
            let horizon = lane::horizon(&self.lanes, self.scan, &self.shortlist);
            let is_active = |lane: &&mut Lane| lane.needs_more(&self.shortlist) && lane.time <= horizon;
            let mut active: Vec<&mut Lane> = self.lanes.iter_mut().filter(is_active).collect();
            if active.is_empty() {
                break;
            }
            match fetch(self.client, self.leader, self.topic, &active).await {
                Ok(response) => {
                    apply(response, self.topic, &mut active, self.scan, &mut budget, &mut self.shortlist).await
                }
                Err(error) => active.iter_mut().for_each(|lane| lane.error = Some(error.clone())),
            }
        }
        opened
    }

    async fn open_lanes(&mut self, partitions: &[i32]) -> Result<(), ClientError> {
        let Reader { client, topic, leader, scan, .. } = *self;
        // The high watermarks are read first, so that only an open transaction can keep a last stable offset below one.
        let (latest, mut high_watermarks) =
            (Vec::from_iter(partitions.iter().map(|it| (*it, LATEST))), BTreeMap::new());
        let listed = client.list_offsets_at(leader, topic, &latest, READ_UNCOMMITTED, &mut high_watermarks).await;
        let start = |index: &i32| scan.resume.get(index).copied().map_or(scan.start, Start::Offset);
        let starts = BTreeMap::from_iter(high_watermarks.keys().map(|index| (*index, start(index))));
        if starts.is_empty() {
            return listed;
        }
        let (ranges, found) = range::find(client, leader, topic, &starts, READ_COMMITTED).await;
        let lane = |(index, high_watermark)| Some(Lane::new(index, *ranges.get(&index)?, high_watermark, scan));
        self.lanes = high_watermarks.into_iter().filter_map(lane).collect();
        listed.and(found)
    }
}

async fn fetch(client: &Client, leader: i32, topic: &str, lanes: &[&mut Lane]) -> Result<FetchResponse, ClientError> {
    let share = (FETCH_BYTES / lanes.len() as i32).clamp(32 << 10, 1 << 20);
    let mut partitions = Vec::new();
    for lane in lanes {
        let partition = FetchPartition::default().with_partition(lane.partition).with_fetch_offset(lane.fetch_offset());
        partitions
            .push(partition.with_partition_max_bytes(share.max(i32::try_from(lane.largest_batch).unwrap_or(i32::MAX))));
    }
    let request = FetchRequest::default()
        .with_max_wait_ms(FETCH_WAIT_MS)
        .with_min_bytes(1)
        .with_max_bytes(FETCH_BYTES)
        .with_isolation_level(READ_COMMITTED)
        .with_topics(vec![FetchTopic::default().with_topic(topic_name(topic)).with_partitions(partitions)]);
    let response = client.broker(leader).await?.send_within(&request, REQUEST_TIMEOUT).await?;
    ClientError::check(format!("fetch from broker {leader}"), response.error_code, None)?;
    Ok(response)
}

async fn apply(
    response: FetchResponse,
    topic: &str,
    lanes: &mut [&mut Lane],
    scan: &Scan<'_>,
    budget: &mut usize,
    shortlist: &mut Shortlist,
) {
    let partitions: Vec<_> = response.responses.into_iter().flat_map(|topic| topic.partitions).collect();
    let has_records = |data: &PartitionData| data.records.as_ref().is_some_and(|records| !records.is_empty());
    let mut waiting = partitions.iter().filter(|data| has_records(data)).count();
    let is_empty = response.throttle_time_ms == 0 && waiting == 0;
    let mut lanes: BTreeMap<i32, _> = lanes.iter_mut().map(|lane| (lane.partition, lane)).collect();
    for data in partitions {
        // Compressed records can use up the whole budget, so each later partition keeps its share.
        let reserve = *budget - *budget / waiting.max(1);
        waiting -= usize::from(has_records(&data));
        let Some(lane) = lanes.get_mut(&data.partition_index) else { continue };
        let what = format!("{topic}[{}]", data.partition_index);
        if let Err(error) = ClientError::check(what.as_str(), data.error_code, None) {
            lane.error = Some(error);
        } else if is_empty {
            lane.on_empty_response();
        } else if *budget > 0 {
            let aborted = data.aborted_transactions.unwrap_or_default();
            let aborted: Vec<_> = aborted.iter().map(|it| (it.first_offset, it.producer_id.0)).collect();
            let bytes = data.records.unwrap_or_default();
            if let Err(reason) = lane.on_records(bytes, &aborted, scan, budget, reserve, shortlist).await {
                let address = format!("the leader of {what}");
                lane.error = Some(ClientError::Garbled { address, api: "Fetch", reason });
            }
        }
    }
}
