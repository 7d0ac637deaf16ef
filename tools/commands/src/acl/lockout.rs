//! Finds the existing resources that new ACLs would close to other principals.
//!
//! With `allow.everyone.if.no.acl.found=true`, every principal may use a resource until any ACL matches it. From then on, only
//! the principals that an ACL allows may. So even an ACL that allows can stop running applications.

use std::collections::BTreeSet;

use jackdaw_admin::groups;
use jackdaw_client::configs::{describe_request, described};
use jackdaw_client::{Client, ClientError, RESOURCE_BROKER, pattern};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_security::acl::{Acl, CLUSTER, Filter, Operation, PatternType, Permission, ResourceType, WILDCARD};
use jackdaw_terminal::output;

use super::describe;
use crate::txn;

const SETTING: &str = "allow.everyone.if.no.acl.found";
/// A setting that only Jackdaw has. Another broker may omit [`SETTING`] from its response although it is enabled.
const OF_JACKDAW: &str = "authorizer.required";

/// The resource types whose existing resources can be listed, with their names in a warning.
const LISTED_TYPES: [(ResourceType, &str); 4] = [
    (ResourceType::Cluster, "cluster"),
    (ResourceType::Topic, "topics"),
    (ResourceType::Group, "groups"),
    (ResourceType::TransactionalId, "transactional ids"),
];

/// Prints a warning for each type of which `rules` may close existing resources. Returns whether a wildcard ACL does that.
pub(super) async fn warn(client: &Client, rules: &[Acl]) -> bool {
    let setting = allows_everyone(client).await;
    if setting == Some(false) {
        return false;
    }
    let mut has_wildcard = false;
    for (resource_type, noun) in LISTED_TYPES {
        let closing = closing_patterns(rules, resource_type);
        if closing.is_empty() {
            continue;
        }
        let subject = match first_covered(client, resource_type, &closing).await {
            Ok(names) if names.is_empty() => continue,
            Ok(_) if resource_type == ResourceType::Cluster => {
                "this is the first ACL of the cluster resource".to_owned()
            }
            Ok(names) => {
                let examples = pattern::some(&Vec::from_iter(names.iter().map(String::as_str)));
                format!("these {noun} get their first ACL: {examples}")
            }
            // The cluster will reject the new ACLs for the same reason.
            Err(error) if is_rejection(&error) => return false,
            Err(error) => format!("cannot check which {noun} get their first ACL ({error})"),
        };
        let condition = if setting.is_some() { "Because" } else { "If" };
        output::complain(&output::visible(&format!(
            "warning: {subject}. {condition} {SETTING} is true, every principal that no ACL allows loses its access, except \
             super users"
        )));
        has_wildcard |= closing.iter().any(|it| it.is_wildcard());
    }
    has_wildcard
}

fn is_rejection(error: &ClientError) -> bool {
    matches!(error.code(), Some(ResponseError::SecurityDisabled | ResponseError::ClusterAuthorizationFailed))
}

/// The value of [`SETTING`], or `None` if it is unknown: Apache Kafka hides it, and the principal may lack DescribeConfigs.
async fn allows_everyone(client: &Client) -> Option<bool> {
    let node = *client.nodes().await.ok()?.first()?;
    let request = describe_request(RESOURCE_BROKER, &[&node.to_string()], Some(&[SETTING, OF_JACKDAW]));
    let response = client.broker(node).await.ok()?.send(&request).await.ok()?;
    let configs = described(&format!("configs of broker {node}"), response).ok()?;
    let entry = |name: &str| configs.iter().find(|config| config.name.as_str() == name);
    match entry(SETTING) {
        Some(config) => config.value.as_ref().map(|value| value.trim().eq_ignore_ascii_case("true")),
        None => entry(OF_JACKDAW).map(|_| false),
    }
}

/// The resources that an ACL applies to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Pattern<'a> {
    name: &'a str,
    is_prefix: bool,
}

impl Pattern<'_> {
    fn of(acl: &Acl) -> Pattern<'_> {
        Pattern { name: &acl.resource, is_prefix: acl.pattern == PatternType::Prefixed }
    }

    fn is_wildcard(self) -> bool {
        !self.is_prefix && self.name == WILDCARD
    }

    fn covers(self, resource: &str) -> bool {
        if self.is_prefix { resource.starts_with(self.name) } else { self.is_wildcard() || self.name == resource }
    }
}

/// The patterns of `rules` for one resource type, except those for which a rule allows everything to every principal.
fn closing_patterns(rules: &[Acl], resource_type: ResourceType) -> BTreeSet<Pattern<'_>> {
    let keeps_open = |acl: &&Acl| {
        acl.permission == Permission::Allow
            && acl.operation == Operation::All
            && acl.principal.name == WILDCARD
            && acl.host == WILDCARD
    };
    let of_type = || rules.iter().filter(|acl| acl.resource_type == resource_type);
    let open = BTreeSet::from_iter(of_type().filter(keeps_open).map(Pattern::of));
    of_type().map(Pattern::of).filter(|pattern| !open.contains(pattern)).collect()
}

/// The existing resources that one of `new` covers, and no ACL of the cluster does.
async fn first_covered(
    client: &Client,
    resource_type: ResourceType,
    new: &BTreeSet<Pattern<'_>>,
) -> Result<Vec<String>, ClientError> {
    let stored = describe(client, &Filter { resource_type: Some(resource_type), ..Filter::any() }).await?;
    let stored = Vec::from_iter(stored.iter().map(|resource| Pattern {
        name: resource.resource_name.as_str(),
        is_prefix: resource.pattern_type == PatternType::Prefixed.code(),
    }));
    if new.iter().all(|pattern| stored.contains(pattern)) || stored.iter().any(|it| it.is_wildcard()) {
        return Ok(Vec::new());
    }
    let mut names = existing(client, resource_type).await?;
    names.retain(|name| new.iter().any(|it| it.covers(name)) && !stored.iter().any(|it| it.covers(name)));
    // If the setting is off, only a super user can list a topic or transactional id without an ACL. But Describe on the cluster
    // lists all groups, so check that access: if it is denied, the setting is off.
    if resource_type == ResourceType::Group
        && let Some(group) = names.first()
        && let Err(error) = client.find_coordinator(group).await
        && error.code() == Some(ResponseError::GroupAuthorizationFailed)
    {
        names.clear();
    }
    Ok(names)
}

/// The resources that this principal can list.
async fn existing(client: &Client, resource_type: ResourceType) -> Result<Vec<String>, ClientError> {
    Ok(match resource_type {
        ResourceType::Topic => {
            client.topics().await?.into_values().filter(|it| !it.internal).map(|it| it.name).collect()
        }
        ResourceType::Group => groups::list(client).await?.groups.into_iter().map(|it| it.group).collect(),
        ResourceType::TransactionalId => txn::ids(client).await?,
        _ => vec![CLUSTER.to_owned()],
    })
}
