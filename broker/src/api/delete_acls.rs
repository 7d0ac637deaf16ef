//! DeleteAcls, 0 to 3: removes the ACLs that match the filters, in one metadata change, and returns the matches of each filter.

use std::collections::BTreeSet;

use jackdaw_broker_core::metadata::access::AccessChange;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_protocol::messages::delete_acls_request::DeleteAclsFilter;
use jackdaw_protocol::messages::delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl};
use jackdaw_protocol::messages::{DeleteAclsRequest, DeleteAclsResponse, ResponseError, StrBytes};
use jackdaw_security::acl::{Acl, Filter, Lookup};
use uuid::Uuid;

use super::create_acls::{MOST, may_change};
use super::errors::{self, Failure};
use super::shared::group::wire;
use super::shared::response_budget::{ResponseLimit, Room};
use super::{Context, Forwarded, Handler, Reply, describe_acls};
use crate::authorizer;

/// What a filter found, or why it finds nothing.
type Found = Result<Vec<DeleteAclsMatchingAcl>, Failure>;

impl Handler for DeleteAclsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DeleteAclsResponse> {
        if let Err(failure) = may_change(ctx, self.filters.len()) {
            return Reply::Now(refused(self.filters.len(), &failure));
        }
        let filters: Vec<Result<Filter, Failure>> = self.filters.iter().map(filter).collect();
        let changed = ctx.broker.blocking(|| {
            ctx.broker.topics.change(|catalog| {
                let acls = &catalog.image().access.acls;
                let (gone, found) = find(&acls.summary().lookup, &filters, ResponseLimit::new(ctx));
                let removed: Vec<Acl> = gone.iter().filter_map(|id| acls.get(id).cloned()).collect();
                let delete = |id| Record::AccessChanged { change: AccessChange::AclDeleted { id } };
                (gone.into_iter().map(delete).collect(), (removed, found))
            })
        });
        match changed {
            Err(error) => Reply::Now(refused(self.filters.len(), &errors::change(&error))),
            Ok((removed, found)) => {
                removed.iter().for_each(|acl| authorizer::tell_change(ctx.requester(), "removed", acl));
                Reply::Now(DeleteAclsResponse::default().with_filter_results(found.into_iter().map(result).collect()))
            }
        }
    }
}

impl Forwarded for DeleteAclsRequest {
    fn refuse(self, _version: i16, error: ResponseError, message: &str) -> DeleteAclsResponse {
        refused(self.filters.len(), &Failure::with(error, message.to_owned()))
    }

    fn is_local(&self, ctx: &Context<'_>) -> bool {
        ctx.broker.authorizer.is_none()
    }
}

fn filter(asked: &DeleteAclsFilter) -> Result<Filter, Failure> {
    let codes = [asked.resource_type_filter, asked.pattern_type_filter, asked.operation, asked.permission_type];
    describe_acls::filter(codes, [&asked.resource_name_filter, &asked.principal_filter, &asked.host_filter])
}

/// The ids of the ACLs to delete, and the result of each filter. Filters can match the same ACLs, and all results together
/// have at most `MOST`. A filter whose matches do not fit into the response deletes nothing.
fn find(acls: &Lookup, filters: &[Result<Filter, Failure>], mut limit: ResponseLimit) -> (BTreeSet<Uuid>, Vec<Found>) {
    let (mut gone, mut left) = (BTreeSet::new(), MOST);
    let look = |filter: &Result<Filter, Failure>| -> Found {
        let filter = filter.as_ref().map_err(Failure::clone)?;
        let found: Vec<_> = acls.find(filter).take(left + 1).collect();
        let Some(after) = left.checked_sub(found.len()) else {
            let message = format!("The request would delete more than {MOST} ACLs: use narrower filters.");
            return Err(Failure::with(ResponseError::PolicyViolation, message));
        };
        let matches = limit.collect(found.iter().map(|(_, acl)| matching(acl)))?;
        left = after;
        gone.extend(found.iter().map(|(id, _)| *id));
        Ok(matches)
    };
    let found = filters.iter().map(look).collect();
    (gone, found)
}

fn refused(count: usize, failure: &Failure) -> DeleteAclsResponse {
    let (mut room, result) =
        (Room::for_messages(), DeleteAclsFilterResult::default().with_error_code(failure.error.code()));
    let results = (0..count).map(|_| result.clone().with_error_message(room.message(failure))).collect();
    DeleteAclsResponse::default().with_filter_results(results)
}

fn result(found: Found) -> DeleteAclsFilterResult {
    match found {
        Ok(found) => DeleteAclsFilterResult::default().with_error_message(None).with_matching_acls(found),
        Err(failure) => DeleteAclsFilterResult::default()
            .with_error_code(failure.error.code())
            .with_error_message(failure.message.map(|message| StrBytes::from_string(message.into_owned()))),
    }
}

fn matching(acl: &Acl) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl::default()
        .with_error_message(None)
        .with_resource_type(acl.resource_type.code())
        .with_resource_name(wire(&acl.resource))
        .with_pattern_type(acl.pattern.code())
        .with_principal(wire(&acl.principal.to_string()))
        .with_host(wire(&acl.host))
        .with_operation(acl.operation.code())
        .with_permission_type(acl.permission.code())
}
