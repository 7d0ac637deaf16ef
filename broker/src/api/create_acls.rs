//! CreateAcls, 0 to 3: access rules. A faulty rule gets an error of its own; the others become one change of the metadata. A
//! rule that is there already is not made again.
//!
//! Version notes: 1 adds prefixed patterns, 2 is flexible, 3 names users as resources.

use std::collections::HashSet;

use jackdaw_broker_core::metadata::access::AccessChange;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_protocol::messages::create_acls_request::AclCreation;
use jackdaw_protocol::messages::create_acls_response::AclCreationResult;
use jackdaw_protocol::messages::{CreateAclsRequest, CreateAclsResponse, ResponseError};
use jackdaw_security::acl::{Acl, CLUSTER, Host, Lookup, Operation, PatternType, Permission, ResourceType};
use uuid::Uuid;

use super::errors::{self, Failure};
use super::shared::response_budget::Room;
use super::{Context, Forwarded, Handler, Reply};
use crate::authorizer;

/// In Kafka's words.
pub(super) const NO_AUTHORIZER: &str = "No Authorizer is configured.";
/// What one request may change, as in Kafka.
pub(super) const MOST: usize = 10_000;

impl Handler for CreateAclsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<CreateAclsResponse> {
        let refused = |failure: &Failure| Reply::Now(answer(self.creations.iter().map(|_| Some(failure))));
        if let Err(failure) = may_change(ctx, self.creations.len()) {
            return refused(&failure);
        }
        let asked: Vec<Result<Acl, String>> = self.creations.iter().map(rule).collect();
        let wanted = || asked.iter().flatten();
        let changed = ctx.broker.blocking(|| {
            ctx.broker.topics.change(|catalog| {
                let fresh = fresh(&catalog.image().access.acls.summary().lookup, wanted());
                let create = |acl: &Acl| AccessChange::AclCreated { id: Uuid::new_v4(), acl: acl.clone() };
                let records = fresh.iter().map(|acl| Record::AccessChanged { change: create(acl) }).collect();
                (records, fresh)
            })
        });
        match changed {
            Err(error) => return refused(&errors::change(&error)),
            Ok(fresh) => fresh.into_iter().for_each(|acl| authorizer::tell_change(ctx.requester(), "created", acl)),
        }
        let failure = |reason: String| Failure::with(ResponseError::InvalidRequest, reason);
        let failures: Vec<Option<Failure>> = asked.into_iter().map(|asked| asked.err().map(failure)).collect();
        Reply::Now(answer(failures.iter().map(Option::as_ref)))
    }
}

impl Forwarded for CreateAclsRequest {
    fn refuse(self, _version: i16, error: ResponseError, message: &str) -> CreateAclsResponse {
        let failure = Failure::with(error, message.to_owned());
        answer(self.creations.iter().map(|_| Some(&failure)))
    }

    fn is_local(&self, ctx: &Context<'_>) -> bool {
        ctx.broker.authorizer.is_none()
    }
}

/// Whether rules can be changed at all, by this client, and so many of them.
pub(super) fn may_change(ctx: &Context<'_>, count: usize) -> Result<(), Failure> {
    if ctx.broker.authorizer.is_none() {
        return Err(Failure::with(ResponseError::SecurityDisabled, NO_AUTHORIZER));
    }
    ctx.check_cluster(Operation::Alter)?;
    check_count(count)
}

/// Rejects a request with too many entries, before any work is done for them.
pub(super) fn check_count(count: usize) -> Result<(), Failure> {
    if count > MOST {
        let message =
            format!("The request has {count} entries, but the limit is {MOST}: split it into several requests.");
        return Err(Failure::with(ResponseError::PolicyViolation, message));
    }
    Ok(())
}

/// The ACLs that do not exist yet, without duplicates.
fn fresh<'a>(existing: &Lookup, wanted: impl Iterator<Item = &'a Acl>) -> Vec<&'a Acl> {
    let mut seen = HashSet::new();
    wanted.filter(|acl| !existing.contains(acl) && seen.insert(*acl)).collect()
}

/// Reads one rule; the error says what it cannot be.
fn rule(asked: &AclCreation) -> Result<Acl, String> {
    let unknown = |what: &str, code: i8| format!("Invalid {what} {code}");
    let resource_type =
        ResourceType::from_code(asked.resource_type).ok_or_else(|| unknown("resourceType", asked.resource_type))?;
    let resource = asked.resource_name.to_string();
    if resource_type == ResourceType::Cluster && resource != CLUSTER {
        return Err(format!("The only valid name for the CLUSTER resource is {CLUSTER}"));
    }
    if resource.is_empty() {
        return Err("Invalid empty resource name".to_owned());
    }
    Host::check_storable(&asked.host).map_err(|error| error.to_string())?;
    let pattern = asked.resource_pattern_type;
    Ok(Acl {
        resource_type,
        resource,
        pattern: PatternType::from_code(pattern).ok_or_else(|| unknown("patternType", pattern))?,
        principal: asked
            .principal
            .parse()
            .map_err(|error: jackdaw_security::principal::NoPrincipal| error.to_string())?,
        host: asked.host.to_string(),
        operation: Operation::from_code(asked.operation).ok_or_else(|| unknown("operation", asked.operation))?,
        permission: Permission::from_code(asked.permission_type)
            .ok_or_else(|| unknown("permissionType", asked.permission_type))?,
    })
}

fn answer<'a>(failures: impl Iterator<Item = Option<&'a Failure>>) -> CreateAclsResponse {
    let mut room = Room::for_messages();
    let result = |failure: Option<&Failure>| {
        AclCreationResult::default()
            .with_error_code(failure.map_or(0, |failure| failure.error.code()))
            .with_error_message(failure.and_then(|failure| room.message(failure)))
    };
    CreateAclsResponse::default().with_results(failures.map(result).collect())
}
