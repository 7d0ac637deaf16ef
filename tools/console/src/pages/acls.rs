//! Lists, adds and deletes ACLs.

use axum::Extension;
use axum::extract::Query;
use jackdaw_client::{Client, ClientError};
use jackdaw_commands::acl::{self, Shown, flags};
use jackdaw_commands::unmatched;
use jackdaw_protocol::messages::DeleteAclsRequest;
use jackdaw_security::acl::{
    Acl, CLUSTER, Filter, Operation, PatternFilter, PatternType, Permission, ResourceType, WILDCARD,
};

use super::change::{Applied, Change, Effect, Field, Halt, invalid, warning_sentence};
use super::listing::Listing;
use super::security::{self, Tab};
use super::table::Row;
use crate::show::Text;
use crate::visit::{Outcome, Visit};

const BACK: (&str, &str) = ("ACLs", "/security");
/// The names of the fields and URL parameters, in the order of [`Shown::row`].
const KEYS: [&str; 7] = ["type", "name", "pattern", "permission", "operation", "principal", "host"];
const TAB: Tab = Tab {
    noun: "ACLs",
    headings: &["Resource", "Name", "Pattern", "Permission", "Operation", "Principal", "Host"],
    add_label: "Add ACL",
    add_link: "/security/acls/add",
};

pub(super) async fn list(Extension(visit): Extension<Visit>, Query(listing): Query<Listing>) -> Outcome {
    let client = visit.viewer.client().await?;
    let found = acl::find(&client, &[Filter::any()]).await;
    let row = |acl: &Shown| {
        let cells = acl.row();
        let query = Vec::from_iter(KEYS.iter().zip(&cells).map(|(key, value)| format!("{key}={}", value.url())));
        Row { cells, actions: vec![("Delete", format!("/security/acls/delete?{}", query.join("&")))] }
    };
    security::page(&visit, &listing, &TAB, found.map(Vec::from_iter), &row)
}

pub(super) async fn add(change: &mut Change) -> Applied {
    let fields = vec![
        Field::choice("type", "Resource", ResourceType::ALL.iter().map(|it| it.name()).collect()),
        Field::text("name", "Name", "* for all. Empty for the cluster."),
        Field::choice("pattern", "Pattern", PatternType::ALL.iter().map(|it| it.name()).collect()),
        Field::choice("permission", "Permission", vec![Permission::Allow.name(), Permission::Deny.name()]),
        Field::choice(
            "operation",
            "Operation",
            [""].into_iter().chain(Operation::ALL.iter().map(|it| it.name())).collect(),
        ),
        Field::text("principal", "Principal", "User:alice, or User:* for all."),
        Field::text("host", "Host", "An IP address or a subnet. Empty for all."),
    ];
    change.form(TAB.add_label, BACK, fields)?;
    let acl = validated(parse(KEYS.map(|key| change.value(key)))?)?;
    let client = change.client_with_controller().await?;
    let existing = covering(&client, &acl).await?;
    if existing.contains(&Shown::of(&acl)) {
        return Err(invalid("This ACL already exists."));
    }
    let mut effect = effect(&acl, "This ACL will be added.");
    effect.warnings.extend(unmatched::acl_warnings(&acl).into_iter().map(warning_sentence));
    if existing.is_empty() {
        let warning = "This is the first ACL for this resource. If allow.everyone.if.no.acl.found is true, every \
                       principal that no ACL allows will lose access to it, except super users. That can include you \
                       and the brokers.";
        effect.warnings.push(warning.to_owned());
    }
    if acl.permission == Permission::Deny {
        effect.warnings.push("A DENY overrides every ACL that allows the operation.".to_owned());
    }
    change.confirm(effect)?;
    let request = acl::creation_request(&[&acl]);
    for result in client.controller().await?.send(&request).await?.results {
        ClientError::check("the ACL", result.error_code, result.error_message.as_deref())?;
    }
    Ok(format!("Added the ACL: {acl}."))
}

pub(super) async fn delete(change: &mut Change) -> Applied {
    change.form("Delete ACL", BACK, Vec::new())?;
    let acl = parse(KEYS.map(|key| change.parameter(key)))?;
    let client = change.client_with_controller().await?;
    let existing = covering(&client, &acl).await?;
    if !existing.contains(&Shown::of(&acl)) {
        return Err(invalid("This ACL does not exist."));
    }
    let summary = match acl.permission {
        Permission::Allow => "The principal will lose this permission, unless another ACL allows it.",
        Permission::Deny => "The principal will gain this permission if another ACL allows it.",
    };
    let mut effect = Effect { name_to_confirm: Some(acl.resource.clone()), ..effect(&acl, summary) };
    if existing.len() == 1 {
        let warning = "This is the last ACL for this resource. If allow.everyone.if.no.acl.found is true, every \
                       principal will have full access to it.";
        effect.warnings.push(warning.to_owned());
    }
    change.confirm(effect)?;
    let filter = acl::deletion_filter(&Filter {
        resource_type: Some(acl.resource_type),
        resource: Some(acl.resource.clone()),
        pattern: PatternFilter::Is(acl.pattern),
        principal: Some(acl.principal.to_string()),
        host: Some(acl.host.clone()),
        operation: Some(acl.operation),
        permission: Some(acl.permission),
    });
    let request = DeleteAclsRequest::default().with_filters(vec![filter]);
    for result in client.controller().await?.send(&request).await?.filter_results {
        ClientError::check("the ACL", result.error_code, result.error_message.as_deref())?;
        for deleted in result.matching_acls {
            ClientError::check("the ACL", deleted.error_code, deleted.error_message.as_deref())?;
        }
    }
    Ok(format!("Deleted the ACL: {acl}."))
}

fn effect(acl: &Acl, summary: &str) -> Effect {
    let rows = vec![Row { cells: Shown::of(acl).row(), actions: Vec::new() }];
    Effect { summary: summary.to_owned(), headings: TAB.headings, rows, ..Effect::default() }
}

/// The existing ACLs that apply to every resource that `acl` applies to.
async fn covering(client: &Client, acl: &Acl) -> Result<Vec<Shown>, ClientError> {
    let (resource_type, resource) = (Some(acl.resource_type), Some(acl.resource.clone()));
    let filter = Filter { resource_type, resource, pattern: PatternFilter::Match, ..Filter::any() };
    let mut found = Vec::from_iter(acl::find(client, &[filter]).await?);
    if acl.pattern == PatternType::Prefixed {
        found.retain(|other| other.pattern_type == acl.pattern.name() || other.resource == WILDCARD);
    }
    Ok(found)
}

fn parse([kind, name, pattern, permission, operation, principal, host]: [&str; 7]) -> Result<Acl, Halt> {
    Ok(Acl {
        resource_type: ResourceType::from_name(kind).ok_or_else(|| invalid("Select a resource type."))?,
        resource: name.to_owned(),
        pattern: PatternType::from_name(pattern).ok_or_else(|| invalid("Select a pattern."))?,
        principal: principal.parse().map_err(|_| invalid("Enter the principal with its type, such as User:alice."))?,
        host: host.to_owned(),
        operation: Operation::from_name(operation).ok_or_else(|| invalid("Select an operation."))?,
        permission: Permission::from_name(permission).ok_or_else(|| invalid("Select a permission."))?,
    })
}

/// Fills in the defaults of a new ACL, and rejects one that could match no request.
fn validated(mut acl: Acl) -> Result<Acl, Halt> {
    if acl.resource_type == ResourceType::Cluster {
        if !["", WILDCARD, CLUSTER].contains(&acl.resource.as_str()) {
            return Err(invalid(
                "An ACL of the cluster cannot be limited to a name. Remove it, or select another resource.",
            ));
        }
        (acl.resource, acl.pattern) = (CLUSTER.to_owned(), PatternType::Literal);
    }
    if acl.host.is_empty() {
        acl.host.push_str(WILDCARD);
    }
    if acl.resource.is_empty() {
        return Err(invalid("Enter the name of the resource, or * for all."));
    }
    if acl.resource == WILDCARD && acl.pattern == PatternType::Prefixed {
        return Err(invalid("The name * matches all resources only with the pattern LITERAL."));
    }
    flags::check(acl.resource_type, acl.operation).map_err(invalid)?;
    let entries = flags::Entries { allowed_hosts: vec![acl.host.clone()], ..flags::Entries::default() };
    entries.check_hosts().map_err(invalid)?;
    Ok(acl)
}
