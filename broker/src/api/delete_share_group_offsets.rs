//! DeleteShareGroupOffsets, 0: deletes the state that a share group without members has for some topics.

use jackdaw_broker_core::group::GroupError;
use jackdaw_protocol::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic as ResponseTopic;
use jackdaw_protocol::messages::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse, ResponseError};
use jackdaw_security::acl::Operation;

use super::errors::{self, Failure};
use super::shared::group::{owned, wire};
use super::shared::response_budget::Room;
use super::shared::share_offsets::{check_group, readable_topic};
use super::{Context, Handler, Reply};
use crate::share::state::jobs;

impl Handler for DeleteShareGroupOffsetsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DeleteShareGroupOffsetsResponse> {
        if let Err(failure) = check_group(ctx, Operation::Delete, &self.group_id) {
            return Reply::Now(rejected(&failure));
        }
        let found: Vec<_> = self.topics.iter().map(|topic| readable_topic(ctx, &topic.topic_name)).collect();
        let ids = found.iter().flatten().map(|topic| topic.id).collect();
        let deleted = jobs::delete_topics(ctx.broker.clone(), owned(&self.group_id), ids);
        Reply::later(async move {
            let report = match deleted.await {
                Ok(report) => report,
                // Kafka's tools print this message.
                Err(GroupError::NonEmptyGroup) => {
                    return rejected(&Failure::with(ResponseError::NonEmptyGroup, "The group is not empty."));
                }
                Err(error) => return rejected(&errors::group(&error)),
            };
            let mut messages = Room::for_messages();
            let topics = self.topics.into_iter().zip(found).map(|(requested, found)| {
                let id = found.as_ref().map(|topic| topic.id).unwrap_or_default();
                let result = found.and_then(|_| match report.deletions.get(&id) {
                    Some(result) => result.as_ref().copied().map_err(errors::share_state),
                    None => Err(Failure::with(
                        ResponseError::UnknownTopicOrPartition,
                        "the group has no offsets in the topic",
                    )),
                });
                let topic = ResponseTopic::default().with_topic_name(requested.topic_name).with_topic_id(id);
                match result {
                    Ok(()) => topic,
                    Err(failure) => {
                        topic.with_error_code(failure.error.code()).with_error_message(messages.message(&failure))
                    }
                }
            });
            DeleteShareGroupOffsetsResponse::default().with_responses(topics.collect())
        })
    }
}

fn rejected(failure: &Failure) -> DeleteShareGroupOffsetsResponse {
    DeleteShareGroupOffsetsResponse::default()
        .with_error_code(failure.error.code())
        .with_error_message(failure.message.as_deref().map(wire))
}
