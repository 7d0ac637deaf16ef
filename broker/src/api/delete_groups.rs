//! DeleteGroups, 0 to 2: removes groups without members, and their offsets or share state.

use jackdaw_protocol::messages::delete_groups_response::DeletableGroupResult;
use jackdaw_protocol::messages::{DeleteGroupsRequest, DeleteGroupsResponse, GroupId};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors;
use super::shared::group::{owned, reply};
use super::{Context, Handler, Reply};
use crate::coordinator::Outcome;
use crate::share_state::jobs;

impl Handler for DeleteGroupsRequest {
    const MAX: i16 = 2;

    fn handle(self, ctx: &Context<'_>) -> Reply<DeleteGroupsResponse> {
        let delete = |group: &GroupId| match ctx.check(Operation::Delete, ResourceType::Group, group) {
            Err(denied) => Outcome::Now(Err(denied.error)),
            Ok(()) => {
                let deleted = match ctx.broker.groups.is_share_group(group) {
                    true => Outcome::Later(Box::pin(jobs::delete_group(ctx.broker.clone(), owned(group)))),
                    false => ctx.broker.groups.delete_group(&owned(group)),
                };
                deleted.map(|answer| answer.map_err(|error| errors::group(&error).error))
            }
        };
        let outcome = Outcome::all(self.groups_names.iter().map(delete).collect());
        reply(outcome, move |answers| {
            let results = self.groups_names.into_iter().zip(answers).map(|(group_id, answer)| {
                let code = answer.err().map_or(0, |error| error.code());
                DeletableGroupResult::default().with_group_id(group_id).with_error_code(code)
            });
            DeleteGroupsResponse::default().with_results(results.collect())
        })
    }
}
