//! WriteTxnMarkers, 1 to 2: the coordinator of a transaction ends it in the partitions that this broker leads. Administrators end
//! hanging ones in the same way (KIP-664). Version 2 adds the transaction version (KIP-1228).
//!
//! It is answered when the markers are on the disks that an acknowledgement needs: the coordinator forgets what has ended.
//!
//! Every coordinator sends the tagged field `TRANSACTION_VERSION`, so a marker without it is an administrator's. Such an abort
//! marker waits for [`manual_abort`], and later requests of its connection can overtake it.

mod manual_abort;

use std::future::ready;
use std::sync::Arc;

use futures_util::future::Either;
use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::metadata::names::TRANSACTION_STATE;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use jackdaw_protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use jackdaw_protocol::messages::{
    ProducerId, ResponseError, StrBytes, TopicName, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use jackdaw_security::acl::{CLUSTER, Operation, ResourceType};

use super::shared::response_budget::once;
use super::{Context, Handler, Reply};
use crate::broker::Broker;
use crate::transactions::write_marker::{Marker, write_markers};

impl Handler for WriteTxnMarkersRequest {
    const ASKS_QUOTAS: bool = true;

    fn handle(self, ctx: &Context<'_>) -> Reply<WriteTxnMarkersResponse> {
        // Coordinators have no quotas.
        ctx.connection.worked.take();
        // Coordinators send markers, and administrators end what hangs.
        let is_allowed = ctx.would_be_allowed(Operation::Alter, ResourceType::Cluster, CLUSTER)
            || ctx.is_allowed(Operation::ClusterAction, ResourceType::Cluster, CLUSTER);
        if !is_allowed {
            let markers = self.markers.into_iter().map(denied).collect();
            return Reply::Now(WriteTxnMarkersResponse::default().with_markers(markers));
        }
        let is_manual_abort = |requested: &WritableTxnMarker| {
            !requested.transaction_result && requested.field(fields::TRANSACTION_VERSION).is_none()
        };
        let needs_coordinators =
            self.markers.iter().any(is_manual_abort) && ctx.broker.topics.image().topic(TRANSACTION_STATE).is_some();
        let markers = self.markers.into_iter().map(read);
        if needs_coordinators {
            return Reply::later(write_manual(ctx.broker.clone(), markers.collect()));
        }
        let begin = |(marker, partitions): (Marker, Vec<TopicPartition>)| {
            let results = write_markers(ctx.broker.clone(), marker, &partitions);
            (marker, partitions, results)
        };
        Reply::later(respond(markers.map(begin).collect()))
    }
}

/// A marker and its partitions, without duplicates.
fn read(requested: WritableTxnMarker) -> (Marker, Vec<TopicPartition>) {
    let marker = Marker::read(&requested);
    let topics = once(
        requested.topics,
        |topic| topic.name.clone(),
        |first, again| first.partition_indexes.extend(again.partition_indexes),
    );
    let mut partitions = Vec::new();
    for topic in topics {
        let name: Arc<str> = topic.name.as_str().into();
        let indexes = once(topic.partition_indexes, |index| *index, |_, _| {});
        partitions.extend(indexes.into_iter().map(|index| TopicPartition::new(name.clone(), index)));
    }
    (marker, partitions)
}

/// Writes an administrator's markers, except for those that would abort a part of a live transaction.
async fn write_manual(broker: Arc<Broker>, markers: Vec<(Marker, Vec<TopicPartition>)>) -> WriteTxnMarkersResponse {
    let live = manual_abort::find_live(&broker, markers.iter().map(|(marker, _)| marker.producer_id).collect()).await;
    let mut begun = Vec::with_capacity(markers.len());
    for (marker, partitions) in markers {
        let results = match live.as_ref().map(|live| live.get(&marker.producer_id)) {
            Err(error) => Some(vec![Err(*error); partitions.len()]),
            Ok(Some(live)) if !marker.commit => live.abort_instead(&broker, marker, &partitions).await,
            Ok(_) => None,
        };
        let results = match results {
            Some(results) => Either::Left(ready(results)),
            None => Either::Right(write_markers(broker.clone(), marker, &partitions)),
        };
        begun.push((marker, partitions, results));
    }
    respond(begun).await
}

/// Waits for the results of each marker in its partitions.
async fn respond(
    begun: Vec<(Marker, Vec<TopicPartition>, impl Future<Output = Vec<Result<(), ResponseError>>>)>,
) -> WriteTxnMarkersResponse {
    let mut markers = Vec::with_capacity(begun.len());
    for (marker, partitions, results) in begun {
        let result = WritableTxnMarkerResult::default().with_producer_id(ProducerId(marker.producer_id));
        markers.push(result.with_topics(answer(&partitions, results.await)));
    }
    WriteTxnMarkersResponse::default().with_markers(markers)
}

fn denied(asked: WritableTxnMarker) -> WritableTxnMarkerResult {
    let code = ResponseError::ClusterAuthorizationFailed.code();
    let partition =
        |index| WritableTxnMarkerPartitionResult::default().with_partition_index(index).with_error_code(code);
    let topic = |topic: WritableTxnMarkerTopic| {
        let partitions = topic.partition_indexes.into_iter().map(partition).collect();
        WritableTxnMarkerTopicResult::default().with_name(topic.name).with_partitions(partitions)
    };
    let topics = asked.topics.into_iter().map(topic).collect();
    WritableTxnMarkerResult::default().with_producer_id(asked.producer_id).with_topics(topics)
}

fn answer(partitions: &[TopicPartition], results: Vec<Result<(), ResponseError>>) -> Vec<WritableTxnMarkerTopicResult> {
    let mut results = results.into_iter();
    let topics = partitions.chunk_by(|a, b| Arc::ptr_eq(&a.topic, &b.topic)).map(|partitions| {
        let name = partitions.first().map_or("", |first| &first.topic);
        let partitions = partitions.iter().zip(results.by_ref()).map(|(written, result)| {
            let code = result.err().map_or(0, |error| error.code());
            WritableTxnMarkerPartitionResult::default().with_partition_index(written.partition).with_error_code(code)
        });
        let name = TopicName(StrBytes::from_string(name.to_owned()));
        WritableTxnMarkerTopicResult::default().with_name(name).with_partitions(partitions.collect())
    });
    topics.collect()
}

#[cfg(test)]
mod tests;
