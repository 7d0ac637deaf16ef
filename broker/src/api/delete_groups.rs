//! DeleteGroups, 0 to 3: removes groups without members, and their offsets or share state. Version 3 adds an error message.

use jackdaw_protocol::messages::delete_groups_response::DeletableGroupResult;
use jackdaw_protocol::messages::{DeleteGroupsRequest, DeleteGroupsResponse, GroupId, ResponseError};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors::{self, Failure};
use super::shared::group::{owned, reply, wire};
use super::{Context, Handler, Reply};
use crate::coordinator::Outcome;
use crate::share::state::jobs;

impl Handler for DeleteGroupsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DeleteGroupsResponse> {
        let delete = |group: &GroupId| match ctx.check(Operation::Delete, ResourceType::Group, group) {
            Err(denied) => Outcome::Now(Err(denied)),
            Ok(()) => {
                let deleted = match ctx.broker.groups.is_share_group(group) {
                    true => Outcome::Later(Box::pin(jobs::delete_group(ctx.broker.clone(), owned(group)))),
                    false => ctx.broker.groups.delete_group(&owned(group)),
                };
                deleted.map(|answer| answer.map_err(|error| errors::group(&error)))
            }
        };
        let outcome = Outcome::all(self.groups_names.iter().map(delete).collect());
        reply(outcome, move |answers| {
            let results = self.groups_names.into_iter().zip(answers).map(|(group_id, answer)| {
                let result = DeletableGroupResult::default().with_group_id(group_id);
                match answer {
                    Ok(()) => result,
                    Err(failure) => {
                        result.with_error_code(failure.error.code()).with_error_message(cause(&failure).map(wire))
                    }
                }
            });
            DeleteGroupsResponse::default().with_results(results.collect())
        })
    }
}

/// The message of a failure whose error code does not already state the cause. Without one, clients print Kafka's text for the code.
fn cause(failure: &Failure) -> Option<&str> {
    match failure.error {
        ResponseError::GroupIdNotFound | ResponseError::NonEmptyGroup | ResponseError::GroupAuthorizationFailed => None,
        _ => failure.message.as_deref(),
    }
}
