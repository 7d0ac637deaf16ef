//! `kafka-acls`. `jackdaw acl` has the same flags, and its code converts them to ACLs and filters.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use jackdaw_client::{Client, ClientError};
use jackdaw_commands::acl::flags::{self, Entries, Resources};
use jackdaw_commands::acl::{self, Shown};
use jackdaw_protocol::messages::DeleteAclsRequest;
use jackdaw_security::Principal;
use jackdaw_security::acl::{Acl, CLUSTER, Filter, PatternFilter, PatternType, ResourceType};
use jackdaw_terminal::output::{self, CliError};

use crate::bootstrap::{BROKERS, Bootstrap, CONTROLLERS};
use crate::exception;
use crate::options::{Flag, Options, Syntax, Tool, usage};
use crate::printing::{print, print_error, talk};

pub(crate) const TOOL: Tool = Tool {
    name: "kafka-acls",
    about: "List, add and remove ACLs",
    syntax: Syntax::Jopt,
    flags: &[BROKERS, CONTROLLERS, FLAGS],
    run: |options| talk(run(options)),
};

const FLAGS: &[Flag] = &[
    Flag::switch("list", "List all ACLs, or those of the resources"),
    Flag::switch("add", "Add ACLs"),
    Flag::switch("remove", "Remove ACLs; without a principal, all those of the resources"),
    Flag::value("topic", "TOPIC", "A topic, or * for all; may be repeated, like the other resources"),
    Flag::value("group", "GROUP", "A group"),
    Flag::switch("cluster", "The cluster"),
    Flag::value("transactional-id", "ID", "A transactional id"),
    Flag::value("delegation-token", "TOKEN", "A delegation token"),
    Flag::value("user-principal", "USER:NAME", "A user, as the owner of delegation tokens"),
    Flag::value(
        "resource-pattern-type",
        "TYPE",
        "literal (the default) or prefixed; except with --add, also any or match",
    ),
    Flag::value("allow-principal", "USER:NAME", "A principal to allow; may be repeated"),
    Flag::value("deny-principal", "USER:NAME", "A principal to deny; may be repeated"),
    Flag::value("allow-host", "ADDRESS", "An IP address or subnet of the allowed principals; all by default"),
    Flag::value("deny-host", "ADDRESS", "An IP address or subnet of the denied principals; all by default"),
    Flag::value("operation", "OPERATION", "Read, Write, Describe and so on; All by default; may be repeated"),
    Flag::switch("producer", "The operations that a producer needs"),
    Flag::switch("idempotent", "With --producer, also IdempotentWrite on the cluster"),
    Flag::switch("consumer", "The operations that a consumer needs"),
    Flag::optional("principal", "USER:NAME", "List only the ACLs of this principal; may be repeated"),
    Flag::switch("force", "Remove without confirmation"),
];

const ENTRY_FLAGS: &[&str] = &["producer", "consumer", "allow-host", "allow-principal", "deny-host", "deny-principal"];
const ACTIONS: &[(&str, &[&str])] = &[("list", &["principal"]), ("add", ENTRY_FLAGS), ("remove", ENTRY_FLAGS)];
const LITERAL: PatternFilter = PatternFilter::Is(PatternType::Literal);

async fn run(options: &Options) -> Result<(), CliError> {
    let action = options.action_with_flags(ACTIONS)?;
    let (resources, entries) = (resources(options, action)?, entries(options)?);
    // Scripts write `--cluster kafka-cluster`. Other arguments are usually the result of an unquoted `*`.
    if let Some(argument) = options.positional.iter().find(|argument| *argument != CLUSTER) {
        print_error(&format!(
            "WARN: ignoring '{argument}', which belongs to no option; repeat the option, or quote a *"
        ));
    }
    let bootstrap = Bootstrap::new(options)?;
    let result = match action {
        "list" => list(&bootstrap, &resources.filters(), &principals(options, "principal")?).await,
        "add" => {
            if let Err(reason) = entries.check_hosts() {
                print_error(&format!("WARN: an ACL for this host matches no client: {reason}"));
            }
            add(&bootstrap, &entries.rules(&resources).map_err(usage)?).await
        }
        _ => remove(&bootstrap, &entries.filters(&resources).map_err(usage)?, options.has("force")).await,
    };
    let reason = match result {
        Err(CliError::Client(error)) => exception::as_java(&error),
        Err(CliError::Failed(reason)) => reason,
        other => return other,
    };
    print(&format!("Error while executing ACL command: {reason}"))?;
    Err(CliError::Reported)
}

fn trimmed(options: &Options, flag: &str) -> Vec<String> {
    options.values(flag).into_iter().map(|value| value.trim().to_owned()).collect()
}

fn principals(options: &Options, flag: &str) -> Result<Vec<Principal>, CliError> {
    let parse = |text: &String| text.parse().map_err(|error| usage(format!("--{flag}: {error}")));
    trimmed(options, flag).iter().map(parse).collect()
}

fn resources(options: &Options, action: &str) -> Result<Resources, CliError> {
    let parse =
        |text| flags::pattern(text).map_err(|reason| usage(format!("--resource-pattern-type {text}: {reason}")));
    let pattern = options.value("resource-pattern-type")?.map(parse).transpose()?;
    // Kafka's tool leaves the cluster out, so a script that has this mistake must not gain permissions here.
    if action != "list" && options.has("cluster") && !options.has("producer") && pattern.is_some_and(|it| it != LITERAL)
    {
        return Err(usage("The ACLs of --cluster are literal: change them without --resource-pattern-type"));
    }
    Ok(Resources {
        subjects: Vec::new(),
        topics: trimmed(options, "topic"),
        groups: trimmed(options, "group"),
        cluster: options.has("cluster"),
        transactional_ids: options.values("transactional-id").into_iter().map(str::to_owned).collect(),
        delegation_tokens: trimmed(options, "delegation-token"),
        users: trimmed(options, "user-principal"),
        resource_pattern_type: pattern,
    })
}

fn entries(options: &Options) -> Result<Entries, CliError> {
    for role in ["producer", "consumer"] {
        options.exclude(role, &["operation", "deny-principal", "deny-host"])?;
    }
    if !options.has("producer") {
        options.exclude("consumer", &["cluster", "transactional-id"])?;
    }
    for (flag, needed) in
        [("idempotent", "producer"), ("allow-host", "allow-principal"), ("deny-host", "deny-principal")]
    {
        if options.has(flag) && !options.has(needed) {
            return Err(usage(format!("Option --{flag} needs --{needed}")));
        }
    }
    let operation =
        |text: &String| flags::operation(text).map_err(|reason| usage(format!("--operation {text}: {reason}")));
    Ok(Entries {
        allowed: principals(options, "allow-principal")?,
        denied: principals(options, "deny-principal")?,
        allowed_hosts: trimmed(options, "allow-host"),
        denied_hosts: trimmed(options, "deny-host"),
        operations: trimmed(options, "operation").iter().map(operation).collect::<Result<_, _>>()?,
        producer: options.has("producer"),
        idempotent: options.has("idempotent"),
        consumer: options.has("consumer"),
    })
}

fn pattern_text(resource_type: &str, name: &str, pattern_type: &str) -> String {
    format!("ResourcePattern(resourceType={resource_type}, name={name}, patternType={pattern_type})")
}

fn entry_text(principal: &str, host: &str, operation: &str, permission: &str) -> String {
    format!("(principal={principal}, host={host}, operation={operation}, permissionType={permission})")
}

/// The resource and the entry of an ACL, as Kafka prints them.
fn texts(acl: &Shown) -> (String, String) {
    let entry = entry_text(&acl.principal, &acl.host, acl.operation, acl.permission);
    (pattern_text(acl.resource_type, &acl.resource, acl.pattern_type), entry)
}

fn by_resource<'a>(acls: impl Iterator<Item = &'a Shown>) -> BTreeMap<String, Vec<String>> {
    let mut entries = BTreeMap::<String, Vec<String>>::new();
    for (resource, entry) in acls.map(texts) {
        entries.entry(resource).or_default().push(entry);
    }
    entries
}

/// Prints entries under a heading. Except in a list, Kafka puts a space before the first.
fn print_entries(heading: &str, before_first: &str, entries: &[String]) -> Result<(), CliError> {
    print(heading)?;
    let prefixes = std::iter::once(before_first).chain(std::iter::repeat(""));
    entries.iter().zip(prefixes).try_for_each(|(entry, prefix)| print(&format!("{prefix}\t{entry}")))
}

async fn list(bootstrap: &Bootstrap, filters: &[Filter], principals: &[Principal]) -> Result<(), CliError> {
    let acls = acl::find(&bootstrap.client().await?, filters).await?;
    let print_acls = |principal: Option<&String>| {
        let selected = acls.iter().filter(|acl| principal.is_none_or(|it| *it == acl.principal));
        by_resource(selected).iter().try_for_each(|(resource, entries)| {
            print_entries(&format!("Current ACLs for resource `{resource}`:"), "", entries)?;
            print("")
        })
    };
    if principals.is_empty() {
        return print_acls(None);
    }
    principals.iter().map(ToString::to_string).collect::<BTreeSet<_>>().iter().try_for_each(|principal| {
        print(&format!("ACLs for principal `{principal}`"))?;
        print_acls(Some(principal))
    })
}

async fn add(bootstrap: &Bootstrap, acls: &[Acl]) -> Result<(), CliError> {
    let client = bootstrap.client().await?;
    let of_resource = |acl: &Acl| Filter {
        resource_type: Some(acl.resource_type),
        resource: Some(acl.resource.clone()),
        pattern: PatternFilter::Is(acl.pattern),
        ..Filter::any()
    };
    let mut filters: Vec<Filter> = acls.iter().map(of_resource).collect();
    filters.dedup();
    let existing = acl::find(&client, &filters).await?;
    let wanted: BTreeMap<Shown, &Acl> = acls.iter().map(|acl| (Shown::of(acl), acl)).collect();
    for (resource, entry) in wanted.keys().filter(|acl| existing.contains(*acl)).map(texts) {
        print(&format!("Acl (pattern={resource}, entry={entry}) already exists."))?;
    }
    for (resource, entries) in by_resource(wanted.keys().filter(|acl| !existing.contains(*acl))) {
        print_entries(&format!("Adding ACLs for resource `{resource}`: "), " ", &entries)?;
        print("")?;
    }
    // Those that exist are sent too, because the broker may not have applied their removal yet.
    let all: Vec<Acl> = wanted.into_values().cloned().collect();
    for acls in acl::creation_requests(&all) {
        for result in client.controller().await?.send(&acl::creation_request(&acls)).await?.results {
            ClientError::check("ACLs", result.error_code, result.error_message.as_deref())?;
        }
    }
    Ok(())
}

async fn remove(bootstrap: &Bootstrap, filters: &[Filter], is_forced: bool) -> Result<(), CliError> {
    let mut groups = BTreeMap::<String, Vec<&Filter>>::new();
    for filter in filters {
        groups.entry(filter_text(filter)).or_default().push(filter);
    }
    let (mut confirmed, mut declined) = (Vec::new(), 0);
    for (resource, filters) in groups {
        if is_forced || confirm(&resource, &filters)? {
            confirmed.extend(filters);
        } else {
            declined += 1;
        }
    }
    if !confirmed.is_empty() {
        delete(&bootstrap.client().await?, &confirmed).await?;
    }
    if declined > 0 {
        return Err(CliError::Failed(format!("the removal was declined for {declined} of the resources")));
    }
    Ok(())
}

fn filter_text(filter: &Filter) -> String {
    let pattern = match filter.pattern {
        _ if filter.resource_type == Some(ResourceType::Cluster) => PatternType::Literal.name(),
        PatternFilter::Is(pattern) => pattern.name(),
        PatternFilter::Any => "ANY",
        PatternFilter::Match => "MATCH",
    };
    let resource_type = filter.resource_type.map_or("ANY", ResourceType::name);
    pattern_text(resource_type, filter.resource.as_deref().unwrap_or("<any>"), pattern)
}

fn confirm(resource: &str, filters: &[&Filter]) -> Result<bool, CliError> {
    let entry = |it: &&Filter| {
        Some(entry_text(it.principal.as_deref()?, it.host.as_deref()?, it.operation?.name(), it.permission?.name()))
    };
    let entries: Vec<String> = filters.iter().filter_map(entry).collect();
    if entries.is_empty() {
        print(&format!("Are you sure you want to delete all ACLs for resource filter `{resource}`? (y/n)"))?;
    } else {
        print_entries("Are you sure you want to remove ACLs: ", " ", &entries)?;
        print(&format!(" from resource filter `{resource}`? (y/n)"))?;
    }
    if !output::is_interactive() {
        return Err(CliError::Failed(
            "nothing was removed, because confirmation needs a terminal: pass --force".to_owned(),
        ));
    }
    let mut reply = String::new();
    io::stdin().read_line(&mut reply).map_err(CliError::io("the terminal"))?;
    Ok(reply.trim().eq_ignore_ascii_case("y"))
}

async fn delete(client: &Client, filters: &[&Filter]) -> Result<(), ClientError> {
    let mut found = Vec::new();
    for &filter in filters {
        found.push((filter, acl::describe(client, filter).await?));
    }
    for filters in acl::deletion_requests(&found) {
        let response = client.controller().await?.send(&DeleteAclsRequest::default().with_filters(filters)).await?;
        for result in &response.filter_results {
            ClientError::check("ACLs", result.error_code, result.error_message.as_deref())?;
            for acl in &result.matching_acls {
                ClientError::check("ACLs", acl.error_code, acl.error_message.as_deref())?;
            }
        }
    }
    Ok(())
}
