//! ShareAcknowledge, 1 and 2: acknowledges records of a share group, and may close the session.
//!
//! Version 2 renews locks (KIP-1222). The response waits until the share coordinator has stored the acknowledgements.

use jackdaw_broker_core::share::partition::AckBatch;
use jackdaw_broker_core::share::session::{FINAL_EPOCH, INITIAL_EPOCH};
use jackdaw_protocol::messages::share_acknowledge_response::{
    LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareAcknowledgeTopicResponse,
};
use jackdaw_protocol::messages::{ResponseError, ShareAcknowledgeRequest, ShareAcknowledgeResponse};
use jackdaw_protocol::produce::Node;

use super::errors::Failure;
use super::shared::share_session::{self, Member, Results, Status};
use super::{ConnectionInfo, Context, Handler, Reply};
use crate::broker::Broker;
use crate::share::leader::partition::SessionEnd;

impl Handler for ShareAcknowledgeRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<ShareAcknowledgeResponse> {
        let (mut results, lock_duration_ms) = match acknowledge(self, ctx) {
            Ok(applied) => applied,
            Err(failure) => {
                let Status { code, message } = failure.into();
                return Reply::Now(
                    ShareAcknowledgeResponse::default().with_error_code(code).with_error_message(message),
                );
            }
        };
        if !results.awaits_writes() {
            return Reply::Now(response(results, lock_duration_ms, ctx.broker, ctx.connection));
        }
        let (broker, connection) = (ctx.broker.clone(), ctx.connection.clone());
        Reply::later(async move {
            results.wait_for_writes().await;
            response(results, lock_duration_ms, &broker, &connection)
        })
    }
}

/// Also returns the group's lock duration.
fn acknowledge(request: ShareAcknowledgeRequest, ctx: &Context<'_>) -> Result<(Results, i32), Failure> {
    let count = request.topics.iter().map(|topic| topic.partitions.len()).sum();
    let key = share_session::authorize(ctx, request.group_id.as_ref(), request.member_id.as_ref(), count)?;
    if request.share_session_epoch == INITIAL_EPOCH {
        return Err(Failure::with(
            ResponseError::InvalidShareSessionEpoch,
            "Only ShareFetch can open a share session.",
        ));
    }
    share_session::check_distinct(request.topics.iter().flat_map(|topic| {
        let acknowledged = topic.partitions.iter().filter(|it| !it.acknowledgement_batches.is_empty());
        acknowledged.map(|partition| (topic.topic_id, partition.partition_index))
    }))?;
    let (member, mut results) = (Member::enter(ctx, key, request.share_session_epoch)?, Results::default());
    for topic in request.topics {
        for partition in topic.partitions {
            let batches = partition.acknowledgement_batches.into_iter();
            let batches: Vec<_> = batches
                .map(|it| AckBatch { first: it.first_offset, last: it.last_offset, types: it.acknowledge_types })
                .collect();
            let id = (topic.topic_id, partition.partition_index);
            results.acknowledge(ctx, &member, id, &batches, request.is_renew_ack);
        }
    }
    if request.share_session_epoch == FINAL_EPOCH {
        member.session.lock().close(SessionEnd::Closed, share_session::now_ms(ctx.broker));
    }
    Ok((results, member.settings.config.record_lock_duration_ms))
}

fn response(
    results: Results,
    lock_duration_ms: i32,
    broker: &Broker,
    connection: &ConnectionInfo,
) -> ShareAcknowledgeResponse {
    let (topics, nodes) = results.into_topics(broker, connection, |index, result, (leader, epoch)| {
        PartitionData::default()
            .with_partition_index(index)
            .with_error_code(result.acknowledge.code)
            .with_error_message(result.acknowledge.message)
            .with_current_leader(LeaderIdAndEpoch::default().with_leader_id(leader).with_leader_epoch(epoch))
    });
    let topic =
        |(id, partitions)| ShareAcknowledgeTopicResponse::default().with_topic_id(id).with_partitions(partitions);
    let endpoint = |node: Node| {
        NodeEndpoint::default()
            .with_node_id(node.id.into())
            .with_host(node.host)
            .with_port(node.port)
            .with_rack(node.rack)
    };
    ShareAcknowledgeResponse::default()
        .with_acquisition_lock_timeout_ms(lock_duration_ms)
        .with_responses(topics.into_iter().map(topic).collect())
        .with_node_endpoints(nodes.into_iter().map(endpoint).collect())
}
