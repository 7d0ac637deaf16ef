//! DescribeAcls, 0 to 3: the rules that a filter finds, by the resources that they are about.

use std::collections::BTreeMap;

use jackdaw_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use jackdaw_protocol::messages::{DescribeAclsRequest, DescribeAclsResponse, ResponseError, StrBytes};
use jackdaw_security::acl::{Acl, Filter, Operation, PatternType, ResourceType};

use super::errors::Failure;
use super::shared::group::wire;
use super::shared::response_budget::ResponseLimit;
use super::{Context, Handler, Reply};

impl Handler for DescribeAclsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeAclsResponse> {
        Reply::Now(match found(&self, ctx) {
            Ok(resources) => DescribeAclsResponse::default().with_error_message(None).with_resources(resources),
            Err(failure) => DescribeAclsResponse::default()
                .with_error_code(failure.error.code())
                .with_error_message(failure.message.map(|message| StrBytes::from_string(message.into_owned()))),
        })
    }
}

fn found(request: &DescribeAclsRequest, ctx: &Context<'_>) -> Result<Vec<DescribeAclsResource>, Failure> {
    if ctx.broker.authorizer.is_none() {
        return Err(Failure::with(ResponseError::SecurityDisabled, "No Authorizer is configured on the broker"));
    }
    ctx.check_cluster(Operation::Describe)?;
    let codes = [request.resource_type_filter, request.pattern_type_filter, request.operation, request.permission_type];
    let texts = [&request.resource_name_filter, &request.principal_filter, &request.host_filter];
    let filter = filter(codes, texts)?;
    let image = ctx.broker.topics.image();
    let mut resources: BTreeMap<(ResourceType, &str, PatternType), Vec<AclDescription>> = BTreeMap::new();
    for (_, acl) in image.access.acls.summary().lookup.find(&filter) {
        resources.entry((acl.resource_type, &acl.resource, acl.pattern)).or_default().push(described(acl));
    }
    let resource = |((resource_type, name, pattern), acls): ((ResourceType, &str, PatternType), _)| {
        DescribeAclsResource::default()
            .with_resource_type(resource_type.code())
            .with_resource_name(wire(name))
            .with_pattern_type(pattern.code())
            .with_acls(acls)
    };
    Ok(ResponseLimit::new(ctx).collect(resources.into_iter().map(resource))?)
}

/// Which rules a request means, by the types of resource and pattern, operation and permission, and by resource, principal and host.
pub(super) fn filter(
    [resource_type, pattern, operation, permission]: [i8; 4],
    texts: [&Option<StrBytes>; 3],
) -> Result<Filter, Failure> {
    let filter = Filter::from_codes(resource_type, pattern, operation, permission);
    let filter = filter.map_err(|reason| Failure::with(ResponseError::InvalidRequest, reason))?;
    let [resource, principal, host] = texts.map(|text| text.as_ref().map(ToString::to_string));
    Ok(Filter { resource, principal, host, ..filter })
}

fn described(acl: &Acl) -> AclDescription {
    AclDescription::default()
        .with_principal(wire(&acl.principal.to_string()))
        .with_host(wire(&acl.host))
        .with_operation(acl.operation.code())
        .with_permission_type(acl.permission.code())
}
