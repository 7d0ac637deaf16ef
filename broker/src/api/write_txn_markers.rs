//! WriteTxnMarkers, 1 to 2: the coordinator of a transaction ends it in the partitions that this broker leads. Administrators end
//! hanging ones in the same way (KIP-664). Version 2 adds the transaction version (KIP-1228).
//!
//! It is answered when the markers are on the disks that an acknowledgement needs: the coordinator forgets what has ended.

use std::sync::Arc;

use jackdaw_broker_core::TopicPartition;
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
        let begin = |asked: WritableTxnMarker| {
            let marker = Marker::read(&asked);
            let topics = once(
                asked.topics,
                |topic| topic.name.clone(),
                |first, again| first.partition_indexes.extend(again.partition_indexes),
            );
            let mut partitions = Vec::new();
            for topic in topics {
                let name: Arc<str> = topic.name.as_str().into();
                let indexes = once(topic.partition_indexes, |index| *index, |_, _| {});
                partitions.extend(indexes.into_iter().map(|index| TopicPartition::new(name.clone(), index)));
            }
            let written = write_markers(ctx.broker.clone(), marker, &partitions);
            (marker.producer_id, partitions, written)
        };
        let begun: Vec<_> = self.markers.into_iter().map(begin).collect();
        Reply::later(async move {
            let mut markers = Vec::with_capacity(begun.len());
            for (producer_id, partitions, written) in begun {
                let topics = answer(&partitions, written.await);
                markers.push(
                    WritableTxnMarkerResult::default().with_producer_id(ProducerId(producer_id)).with_topics(topics),
                );
            }
            WriteTxnMarkersResponse::default().with_markers(markers)
        })
    }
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
