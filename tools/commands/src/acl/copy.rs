//! `jackdaw mirror copy-acls`: adds the ACLs of another cluster that this one lacks.

use std::collections::BTreeSet;

use jackdaw_client::Client;
use jackdaw_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use jackdaw_security::acl::{Acl, Filter, Host, Operation, PatternType, Permission, ResourceType};
use jackdaw_terminal::output::{CliError, Confirmation};
use jackdaw_terminal::report::Report;

use super::{HEADINGS, Planned, Shown, add, describe, each_acl, find, lockout};

/// Shows the missing ACLs, and adds them once that is confirmed. It removes none.
pub(crate) async fn copy(
    source: &Client,
    client: &Client,
    confirmation: Confirmation,
    report: &mut Report,
) -> Result<(), CliError> {
    let theirs = describe(source, &Filter::any()).await;
    let theirs = theirs.map_err(|error| CliError::Failed(format!("the source: {error}")))?;
    let ours = find(client, &[Filter::any()]).await?;
    let mut missing = BTreeSet::new();
    for (resource, entry) in each_acl(&theirs) {
        let shown = Shown::read(resource, entry);
        match parse(resource, entry) {
            Some(_) if ours.contains(&shown) => {}
            Some(acl) if Host::check_storable(&acl.host).is_ok() => drop(missing.insert(acl)),
            _ if entry.permission_type == Permission::Allow.code() => {
                report.failed(&format!("cannot copy the unsupported ACL {}", shown.line()));
            }
            // Without it, the others could allow more than they do at the source.
            _ => {
                return Err(CliError::Failed(format!(
                    "cannot copy the unsupported ACL {}; nothing was added",
                    shown.line()
                )));
            }
        }
    }
    let missing = Vec::from_iter(missing);
    if missing.is_empty() {
        return report.say("no ACL of the source is left to copy");
    }
    lockout::warn(client, &missing).await;
    if confirmation.dry_run {
        return missing.iter().try_for_each(|acl| {
            report.done(format!("would add {acl}"), Planned { rule: &Shown::of(acl), result: "would add" })
        });
    }
    if !confirmation.yes {
        report.table(&HEADINGS, &missing.iter().map(|acl| Shown::of(acl).row()).collect::<Vec<_>>())?;
    }
    confirmation.require(&format!("Add these {} ACLs?", missing.len()))?;
    add(client, &missing, report).await
}

/// `None` for an ACL with an unknown code or an invalid principal.
pub(crate) fn parse(resource: &DescribeAclsResource, entry: &AclDescription) -> Option<Acl> {
    Some(Acl {
        resource_type: ResourceType::from_code(resource.resource_type)?,
        resource: resource.resource_name.to_string(),
        pattern: PatternType::from_code(resource.pattern_type)?,
        principal: entry.principal.parse().ok()?,
        host: entry.host.to_string(),
        operation: Operation::from_code(entry.operation)?,
        permission: Permission::from_code(entry.permission_type)?,
    })
}
