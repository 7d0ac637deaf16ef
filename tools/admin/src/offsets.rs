//! Offset lookups for many topics, with one ListOffsets request for each leader.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use jackdaw_client::{Client, ClientError, Offsets, READ_UNCOMMITTED, Topic, topic_name};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::ListOffsetsRequest;
use jackdaw_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};

use crate::survey::Survey;

/// Topics by name.
pub type Topics = BTreeMap<String, Topic>;
/// A topic and the index of one of its partitions.
pub type Key = (String, i32);
/// Partitions, each with a timestamp, `EARLIEST` or `LATEST`.
pub type Lookups = BTreeSet<(Key, i64)>;

/// The first record at or after a time. Both fields are -1 if there is none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Located {
    pub(crate) offset: i64,
    pub(crate) timestamp: i64,
}

/// The results of the lookups that succeeded, and the errors of the others.
#[derive(Debug, Default)]
pub(crate) struct Listed {
    pub(crate) found: BTreeMap<(Key, i64), Located>,
    pub(crate) errors: Vec<ClientError>,
}

impl Listed {
    /// The offsets that were found for `EARLIEST` or `LATEST`.
    pub(crate) fn offsets(&self, time: i64) -> Offsets {
        let found = self.found.iter().filter(|((_, at), located)| *at == time && located.offset >= 0);
        found.map(|((key, _), located)| (key.clone(), located.offset)).collect()
    }
}

/// The offsets of many topics, for a command that waits for leaders and reports errors by topic.
pub struct Bulk<'a> {
    client: &'a Client,
    found: BTreeMap<(Key, i64), Located>,
}

impl<'a> Bulk<'a> {
    /// Tries all lookups once, in one round trip.
    pub async fn request(client: &'a Client, topics: &Topics, lookups: &Lookups) -> Bulk<'a> {
        Bulk { client, found: list(&Survey::new(client), topics, lookups).await.found }
    }

    /// The result of [`Client::list_offsets`], which is called only for the lookups that have not succeeded yet.
    pub async fn in_topic(&self, name: &str, partitions: &[i32], time: i64) -> Result<BTreeMap<i32, i64>, ClientError> {
        let (mut offsets, mut missing) = (BTreeMap::new(), Vec::new());
        let mut lookup = ((name.to_owned(), 0), time);
        for &index in partitions {
            lookup.0.1 = index;
            match self.found.get(&lookup) {
                Some(located) => drop(offsets.insert(index, located.offset)),
                None => missing.push((index, time)),
            }
        }
        offsets.extend(self.client.list_offsets(name, &missing, READ_UNCOMMITTED).await?);
        Ok(offsets)
    }
}

/// The lookups of these times in every partition of the topics.
pub fn everywhere(topics: &Topics, times: &[i64]) -> Lookups {
    let mut lookups = Lookups::new();
    for (name, topic) in topics {
        for &index in topic.partitions.keys() {
            lookups.extend(times.iter().map(|&time| ((name.clone(), index), time)));
        }
    }
    lookups
}

/// The timestamps of one request, by topic and partition.
type Batch<'a> = BTreeMap<&'a str, BTreeMap<i32, i64>>;

/// Runs the lookups in one round trip. A request may name a partition only once, so further lookups in the same
/// partition go into further requests, which are pipelined.
pub(crate) async fn list(survey: &Survey<'_>, topics: &Topics, lookups: &Lookups) -> Listed {
    list_with(survey, topics, lookups, false).await
}

/// Finds the first records whose retention counts from the given times or later. Jackdaw includes the records that have arrived since
/// then, and Apache Kafka responds by timestamps, which is its own rule.
pub(crate) async fn list_retained(survey: &Survey<'_>, topics: &Topics, lookups: &Lookups) -> Listed {
    list_with(survey, topics, lookups, true).await
}

async fn list_with(survey: &Survey<'_>, topics: &Topics, lookups: &Lookups, by_arrival: bool) -> Listed {
    let mut listed = Listed::default();
    let batches = batches(topics, lookups, &mut listed.errors);
    let requests: Vec<(i32, ListOffsetsRequest)> =
        batches.iter().map(|((leader, _), batch)| (*leader, request(batch, by_arrival))).collect();
    let responses = join_all(requests.iter().map(|(leader, request)| survey.send(*leader, request))).await;
    for (((_, layer), batch), response) in batches.iter().zip(responses) {
        let response = match response {
            Ok(response) => response,
            Err(error) => {
                listed.errors.extend((*layer == 0).then_some(error));
                continue;
            }
        };
        for topic in &response.topics {
            let name = topic.name.as_str();
            for partition in &topic.partitions {
                let index = partition.partition_index;
                let Some(&time) = batch.get(name).and_then(|times| times.get(&index)) else { continue };
                if partition.error_code == 0 {
                    let located = Located { offset: partition.offset, timestamp: partition.timestamp };
                    listed.found.insert(((name.to_owned(), index), time), located);
                } else if *layer == 0 {
                    let what = format!("offsets of {name}[{index}]");
                    listed.errors.push(ClientError::kafka(what, partition.error_code, None));
                }
            }
        }
    }
    listed
}

/// The requests, by leader and by their position among that leader's requests.
fn batches<'a>(
    topics: &Topics,
    lookups: &'a Lookups,
    errors: &mut Vec<ClientError>,
) -> BTreeMap<(i32, usize), Batch<'a>> {
    let mut batches: BTreeMap<(i32, usize), Batch<'a>> = BTreeMap::new();
    let (mut previous, mut layer) = (None, 0);
    for (key, time) in lookups {
        layer = if previous == Some(key) { layer + 1 } else { 0 };
        previous = Some(key);
        let (name, index) = key;
        match topics.get(name).map(|topic| topic.leader(*index)) {
            Some(Ok(leader)) => {
                batches.entry((leader, layer)).or_default().entry(name.as_str()).or_default().insert(*index, *time);
            }
            Some(Err(error)) if layer == 0 => errors.push(error),
            _ => {}
        }
    }
    batches
}

fn request(batch: &Batch<'_>, by_arrival: bool) -> ListOffsetsRequest {
    let topics = batch.iter().map(|(name, times)| {
        let partitions = times
            .iter()
            .map(|(&index, &time)| ListOffsetsPartition::default().with_partition_index(index).with_timestamp(time))
            .map(|partition| partition.with_field(fields::BY_ARRIVAL, by_arrival.then_some(())));
        ListOffsetsTopic::default().with_name(topic_name(name)).with_partitions(partitions.collect())
    });
    ListOffsetsRequest::default()
        .with_replica_id((-1).into())
        .with_isolation_level(READ_UNCOMMITTED)
        .with_topics(topics.collect())
}
