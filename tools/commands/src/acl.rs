//! `jackdaw acl`: lists, adds and removes ACLs.

mod copy;
pub mod flags;
mod lockout;

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::{Args, Subcommand};
pub(crate) use copy::{copy, parse};
use flags::{Entries, Resources};
use jackdaw_client::{Client, ClientError, text};
use jackdaw_protocol::messages::create_acls_request::AclCreation;
use jackdaw_protocol::messages::delete_acls_request::DeleteAclsFilter;
use jackdaw_protocol::messages::delete_acls_response::DeleteAclsMatchingAcl;
use jackdaw_protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use jackdaw_protocol::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};
use jackdaw_security::Principal;
use jackdaw_security::acl::{Acl, Filter, Operation, PatternType, Permission, ResourceType};
use jackdaw_terminal::output::{self, CliError, Confirmation, ConnectArgs, OutputArgs};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;
use serde::Serialize;

use crate::unmatched;

/// Kafka's number for what does not matter.
const ANY: i8 = 1;
/// How many ACLs one request may create or delete, here and in Apache Kafka.
const MAX_PER_REQUEST: usize = 10_000;
/// A new ACL counts once more for each so many bytes of its names, to stay below the 10 MiB of one metadata change.
const BYTES_PER_ACL: usize = 256;

/// List, add and remove ACLs (authorization), with the options of kafka-acls.sh
///
/// ACLs are enforced only if authorizer.class.name is set. A deny ACL overrides all allow ACLs.
#[derive(Debug, Args)]
pub struct AclArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: AclCommand,
}

#[derive(Debug, Subcommand)]
enum AclCommand {
    /// List all ACLs, or the ACLs of the given resources
    List {
        #[command(flatten)]
        resources: Resources,
        /// Only ACLs of this principal; may be repeated
        #[arg(long = "principal", value_name = "USER:NAME")]
        principals: Vec<Principal>,
    },
    /// Add ACLs
    ///
    /// With allow.everyone.if.no.acl.found=true, the first ACL of a resource closes it to every principal that no ACL
    /// allows. Unless that setting is known to be off, the command warns before an existing resource gets its first ACL,
    /// and asks for confirmation if the ACL's resource name is *.
    Add {
        #[command(flatten)]
        resources: Resources,
        #[command(flatten)]
        entries: Entries,
        /// Do not ask for confirmation
        #[arg(short, long, alias = "force")]
        yes: bool,
    },
    /// Remove the matching ACLs; without a principal, remove all ACLs of the given resources
    Remove {
        #[command(flatten)]
        resources: Resources,
        #[command(flatten)]
        entries: Entries,
        /// Do not ask for confirmation
        #[arg(short, long, alias = "force")]
        yes: bool,
        /// Only show what would be removed
        #[arg(long)]
        dry_run: bool,
    },
}

/// A rule as it is printed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Shown {
    pub resource_type: &'static str,
    pub resource: String,
    pub pattern_type: &'static str,
    pub principal: String,
    pub host: String,
    pub operation: &'static str,
    pub permission: &'static str,
}

impl Shown {
    pub fn of(acl: &Acl) -> Shown {
        Shown {
            resource_type: acl.resource_type.name(),
            resource: acl.resource.clone(),
            pattern_type: acl.pattern.name(),
            principal: acl.principal.to_string(),
            host: acl.host.clone(),
            operation: acl.operation.name(),
            permission: acl.permission.name(),
        }
    }

    pub(crate) fn read(resource: &DescribeAclsResource, acl: &AclDescription) -> Shown {
        const UNKNOWN: &str = "UNKNOWN";
        Shown {
            resource_type: ResourceType::from_code(resource.resource_type).map_or(UNKNOWN, ResourceType::name),
            resource: resource.resource_name.to_string(),
            pattern_type: PatternType::from_code(resource.pattern_type).map_or(UNKNOWN, PatternType::name),
            principal: acl.principal.to_string(),
            host: acl.host.to_string(),
            operation: Operation::from_code(acl.operation).map_or(UNKNOWN, Operation::name),
            permission: Permission::from_code(acl.permission_type).map_or(UNKNOWN, Permission::name),
        }
    }

    fn removed(acl: &DeleteAclsMatchingAcl) -> Shown {
        let resource = DescribeAclsResource::default()
            .with_resource_type(acl.resource_type)
            .with_resource_name(acl.resource_name.clone())
            .with_pattern_type(acl.pattern_type);
        let entry = AclDescription::default()
            .with_principal(acl.principal.clone())
            .with_host(acl.host.clone())
            .with_operation(acl.operation)
            .with_permission_type(acl.permission_type);
        Shown::read(&resource, &entry)
    }

    /// In one line.
    pub(crate) fn line(&self) -> String {
        self.row().join(" ")
    }

    /// The resource's type, name and pattern type, then the permission, operation, principal and host.
    pub fn row(&self) -> Vec<String> {
        let Shown { resource_type, resource, pattern_type, principal, host, operation, permission } = self;
        let own = [resource, principal, host].map(Clone::clone);
        let [resource, principal, host] = own;
        let words = [resource_type, pattern_type, permission, operation].map(|word| (*word).to_owned());
        let [resource_type, pattern_type, permission, operation] = words;
        vec![resource_type, resource, pattern_type, permission, operation, principal, host]
    }
}

const HEADINGS: [&str; 7] = ["RESOURCE", "NAME", "PATTERN", "PERMISSION", "OPERATION", "PRINCIPAL", "HOST"];

/// Runs an `acl` command.
pub fn run(args: AclArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: AclArgs) -> Result<(), CliError> {
    match &args.command {
        AclCommand::List { resources, principals } => {
            let client = args.connect.client().await?;
            let mut found = find(&client, &resources.filters()).await?;
            let names: Vec<String> = principals.iter().map(ToString::to_string).collect();
            found.retain(|rule| names.is_empty() || names.contains(&rule.principal));
            if args.output.is_json() {
                return output::json(&found);
            }
            output::table(&HEADINGS, &found.iter().map(Shown::row).collect::<Vec<_>>())
        }
        AclCommand::Add { resources, entries, yes } => {
            let rules = entries.check_hosts().and_then(|()| entries.rules(resources)).map_err(CliError::Usage)?;
            for warning in BTreeSet::from_iter(rules.iter().flat_map(unmatched::acl_warnings)) {
                output::complain(&format_args!("warning: {warning}"));
            }
            let client = args.connect.client().await?;
            if lockout::warn(&client, &rules).await {
                Confirmation { yes: *yes, dry_run: false }.require("Add the wildcard ACLs anyway?")?;
            }
            let mut report = Report::new(args.output);
            let result = add(&client, &rules, &mut report).await;
            report.end(result)
        }
        AclCommand::Remove { resources, entries, yes, dry_run } => {
            let filters = entries.filters(resources).map_err(CliError::Usage)?;
            let client = args.connect.client().await?;
            let mut report = Report::new(args.output);
            let result = remove(&client, &filters, *yes, *dry_run, &mut report).await;
            report.end(result)
        }
    }
}

/// The rules that any of the filters finds, in order, each once.
pub async fn find(client: &Client, filters: &[Filter]) -> Result<BTreeSet<Shown>, ClientError> {
    let mut found = Vec::new();
    for filter in filters {
        found.extend(each_acl(&describe(client, filter).await?).map(|(resource, acl)| Shown::read(resource, acl)));
    }
    Ok(found.into_iter().collect())
}

/// The ACLs that a filter matches, by resource.
pub async fn describe(client: &Client, filter: &Filter) -> Result<Vec<DescribeAclsResource>, ClientError> {
    let request = DescribeAclsRequest::default()
        .with_resource_type_filter(filter.resource_type.map_or(ANY, ResourceType::code))
        .with_resource_name_filter(filter.resource.as_deref().map(text))
        .with_pattern_type_filter(filter.pattern.code())
        .with_principal_filter(filter.principal.as_deref().map(text))
        .with_host_filter(filter.host.as_deref().map(text))
        .with_operation(filter.operation.map_or(ANY, Operation::code))
        .with_permission_type(filter.permission.map_or(ANY, Permission::code));
    let response = client.ask(&request).await?;
    ClientError::check("ACLs", response.error_code, response.error_message.as_deref())?;
    Ok(response.resources)
}

pub(crate) fn each_acl(
    resources: &[DescribeAclsResource],
) -> impl Iterator<Item = (&DescribeAclsResource, &AclDescription)> {
    resources.iter().flat_map(|resource| resource.acls.iter().map(move |acl| (resource, acl)))
}

/// Splits items into requests, in order. Each item comes with the number of metadata records that it counts for.
pub(crate) fn split<T>(items: impl IntoIterator<Item = (T, usize)>) -> Vec<Vec<T>> {
    let (mut requests, mut current, mut total) = (Vec::new(), Vec::new(), 0);
    for (item, count) in items {
        if total + count > MAX_PER_REQUEST && !current.is_empty() {
            requests.push(std::mem::take(&mut current));
            total = 0;
        }
        current.push(item);
        total += count;
    }
    requests.extend((!current.is_empty()).then_some(current));
    requests
}

/// The requests that create these ACLs. If there are several, the denials come first: until the last request is applied,
/// no principal may have more permissions than afterwards.
pub fn creation_requests(rules: &[Acl]) -> Vec<Vec<&Acl>> {
    let count = |acl: &Acl| 1 + (acl.resource.len() + acl.principal.to_string().len() + acl.host.len()) / BYTES_PER_ACL;
    let mut counted: Vec<(&Acl, usize)> = rules.iter().map(|acl| (acl, count(acl))).collect();
    if counted.iter().map(|(_, count)| count).sum::<usize>() > MAX_PER_REQUEST {
        counted.sort_by_key(|(acl, _)| acl.permission != Permission::Deny);
    }
    split(counted)
}

/// The request for one element of [`creation_requests`].
pub fn creation_request(acls: &[&Acl]) -> CreateAclsRequest {
    let creation = |acl: &&Acl| {
        AclCreation::default()
            .with_resource_type(acl.resource_type.code())
            .with_resource_name(text(&acl.resource))
            .with_resource_pattern_type(acl.pattern.code())
            .with_principal(text(&acl.principal.to_string()))
            .with_host(text(&acl.host))
            .with_operation(acl.operation.code())
            .with_permission_type(acl.permission.code())
    };
    CreateAclsRequest::default().with_creations(acls.iter().map(creation).collect())
}

async fn add(client: &Client, rules: &[Acl], report: &mut Report) -> Result<(), CliError> {
    let mut unsent = rules.len();
    for acls in creation_requests(rules) {
        let response = client.controller().await?.send(&creation_request(&acls)).await?;
        unsent -= acls.len();
        for (acl, result) in acls.iter().zip(&response.results) {
            match ClientError::check(acl.to_string(), result.error_code, result.error_message.as_deref()) {
                Ok(()) => report.done(format!("added {acl}"), Shown::of(acl))?,
                Err(error) => report.failed(&error),
            }
        }
        if unsent > 0 && response.results.iter().any(|result| result.error_code != 0) {
            return Err(CliError::Failed(format!("the remaining {unsent} ACLs were not sent")));
        }
    }
    Ok(())
}

/// A filter as DeleteAcls takes it.
pub fn deletion_filter(filter: &Filter) -> DeleteAclsFilter {
    DeleteAclsFilter::default()
        .with_resource_type_filter(filter.resource_type.map_or(ANY, ResourceType::code))
        .with_resource_name_filter(filter.resource.as_deref().map(text))
        .with_pattern_type_filter(filter.pattern.code())
        .with_principal_filter(filter.principal.as_deref().map(text))
        .with_host_filter(filter.host.as_deref().map(text))
        .with_operation(filter.operation.map_or(ANY, Operation::code))
        .with_permission_type(filter.permission.map_or(ANY, Permission::code))
}

/// The requests that delete what each filter has found. If there are several, the denials come last, in requests of their
/// own: an ACL that allows must not outlast the denial that restricts it.
pub fn deletion_requests(found: &[(&Filter, Vec<DescribeAclsResource>)]) -> Vec<Vec<DeleteAclsFilter>> {
    let total: usize = found.iter().map(|(_, resources)| each_acl(resources).count().max(1)).sum();
    if total <= MAX_PER_REQUEST {
        return vec![found.iter().map(|(filter, _)| deletion_filter(filter)).collect()];
    }
    let requests = |permission: Permission| {
        split(found.iter().flat_map(|(filter, resources)| deletion_filters(filter, resources, permission)))
    };
    [Permission::Allow, Permission::Deny].into_iter().flat_map(requests).collect()
}

/// The filters that delete the ACLs with this permission type which `filter` has `found`, each with the number of ACLs that
/// it counts for. If they are too many for one request, each ACL gets a filter of its own.
fn deletion_filters(
    filter: &Filter,
    found: &[DescribeAclsResource],
    permission: Permission,
) -> Vec<(DeleteAclsFilter, usize)> {
    let acls: Vec<_> = each_acl(found).filter(|(_, acl)| acl.permission_type == permission.code()).collect();
    if (1..=MAX_PER_REQUEST).contains(&acls.len()) {
        return vec![(deletion_filter(filter).with_permission_type(permission.code()), acls.len())];
    }
    let exact = |(resource, acl): (&DescribeAclsResource, &AclDescription)| {
        DeleteAclsFilter::default()
            .with_resource_type_filter(resource.resource_type)
            .with_resource_name_filter(Some(resource.resource_name.clone()))
            .with_pattern_type_filter(resource.pattern_type)
            .with_principal_filter(Some(acl.principal.clone()))
            .with_host_filter(Some(acl.host.clone()))
            .with_operation(acl.operation)
            .with_permission_type(acl.permission_type)
    };
    acls.into_iter().map(|acl| (exact(acl), 1)).collect()
}

/// The JSON entry of a dry run.
#[derive(Serialize)]
struct Planned<'a> {
    #[serde(flatten)]
    rule: &'a Shown,
    result: &'static str,
}

async fn remove(
    client: &Client,
    filters: &[Filter],
    yes: bool,
    dry_run: bool,
    report: &mut Report,
) -> Result<(), CliError> {
    let (mut due, mut found) = (BTreeSet::new(), Vec::new());
    for filter in filters {
        let resources = describe(client, filter).await?;
        due.extend(each_acl(&resources).map(|(resource, acl)| Shown::read(resource, acl)));
        found.push((filter, resources));
    }
    if due.is_empty() {
        return report.say("no matching ACL");
    }
    if dry_run {
        let planned = |rule| Planned { rule, result: "would remove" };
        return due.iter().try_for_each(|rule| report.done(format!("would remove {}", rule.line()), planned(rule)));
    }
    if !yes {
        report.table(&HEADINGS, &due.iter().map(Shown::row).collect::<Vec<_>>())?;
        if !output::confirmed(&format!("Remove these {} ACLs? [y/N] ", due.len()))? {
            return Err(CliError::Failed("nothing was removed".to_owned()));
        }
    }
    let mut requests = deletion_requests(&found).into_iter();
    while let Some(filters) = requests.next() {
        let response = client.controller().await?.send(&DeleteAclsRequest::default().with_filters(filters)).await?;
        let mut gone = BTreeSet::new();
        for result in &response.filter_results {
            match ClientError::check("ACLs", result.error_code, result.error_message.as_deref()) {
                Ok(()) => gone.extend(result.matching_acls.iter().map(Shown::removed)),
                Err(error) => report.failed(&error),
            }
        }
        gone.iter().try_for_each(|rule| report.done(format!("removed {}", rule.line()), rule))?;
        if !requests.as_slice().is_empty() && response.filter_results.iter().any(|result| result.error_code != 0) {
            return Err(CliError::Failed("the remaining ACLs were not removed".to_owned()));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
