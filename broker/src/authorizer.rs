//! Who may do what: Kafka's StandardAuthorizer, over the rules that the cluster has agreed on, and its audit log.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::Guard;
use jackdaw_broker_core::config::Config;
use jackdaw_protocol::guard;
use jackdaw_security::Principal;
use jackdaw_security::acl::{Acl, CLUSTER, Index, Operation, Permission, ResourceType};

use crate::topics::{Registry, Topics};

/// The tracing target of the audit log.
pub(crate) const AUDIT: &str = "audit";
/// The API key of requests to the Schema Registry, which have none.
pub(crate) const SCHEMA_REGISTRY_KEY: i16 = i16::MIN;
/// What is shown of a name that a client sent.
const SHOWN: usize = 255;

/// The principal and the address that a request came from, and its API.
#[derive(Clone, Copy, Debug)]
pub struct Requester<'a> {
    pub principal: &'a Principal,
    pub host: IpAddr,
    pub api_key: i16,
}

/// What is done to what.
#[derive(Clone, Copy, Debug)]
pub struct Action<'a> {
    pub operation: Operation,
    pub resource_type: ResourceType,
    pub name: &'a str,
}

/// Judges by the rules; there is one where `authorizer.class.name` asks for it.
pub struct Authorizer {
    super_users: Vec<Principal>,
    /// `allow.everyone.if.no.acl.found`
    allows_unruled: bool,
    /// The node has no metadata yet, so the absence of an ACL means nothing.
    lacks_acls: AtomicBool,
}

/// What a result rests on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Basis {
    SuperUser,
    /// A rule allows it, or forbids it.
    Rule,
    /// No rule says anything.
    Default,
    /// The ACLs are not loaded yet.
    NotLoaded,
}

/// Whether it is allowed, and why.
type AuthorizationResult = (bool, Basis);

impl Authorizer {
    /// The one that the configuration asks for.
    pub fn of(config: &Config) -> Option<Authorizer> {
        let asked = config.authorization.clone()?;
        let lacks_acls = AtomicBool::new(false);
        Some(Authorizer { super_users: asked.super_users, allows_unruled: asked.allows_unruled, lacks_acls })
    }

    /// While the ACLs are not loaded, only super users are authorized.
    pub(crate) fn set_loaded(&self, is_loaded: bool) {
        self.lacks_acls.store(!is_loaded, Ordering::Release);
    }

    /// Whether `super.users` lists the principal.
    #[inline]
    pub(crate) fn is_super_user(&self, principal: &Principal) -> bool {
        // The names come first: nearly all principals are of one kind.
        self.super_users.iter().any(|known| known.name == principal.name && known.kind == principal.kind)
    }

    /// The registry, and whether its ACLs are loaded. The flag is read first: it is cleared after the ACLs are published.
    #[inline]
    fn acls(&self, topics: &Topics) -> (Guard<Arc<Registry>>, bool) {
        let is_loaded = !self.lacks_acls.load(Ordering::Acquire);
        (topics.glance(), is_loaded)
    }

    /// Whether the cluster's rules allow that. The audit log records the result.
    pub fn is_allowed(&self, topics: &Topics, requester: Requester<'_>, action: Action<'_>) -> bool {
        let (registry, is_loaded) = self.acls(topics);
        let rules = registry.rules();
        let result = self.judge(rules, is_loaded, requester, action);
        AuditEntry { requester, action, result, rules }.note();
        result.0
    }

    /// The same where the right to do it to the cluster is one to do it to everything in it.
    pub(crate) fn is_allowed_here_or_everywhere(
        &self,
        topics: &Topics,
        requester: Requester<'_>,
        action: Action<'_>,
    ) -> bool {
        let (registry, is_loaded) = self.acls(topics);
        let rules = registry.rules();
        let everywhere = Action { resource_type: ResourceType::Cluster, name: CLUSTER, ..action };
        let mut result = self.judge(rules, is_loaded, requester, everywhere);
        if !result.0 {
            result = self.judge(rules, is_loaded, requester, action);
        }
        AuditEntry { requester, action, result, rules }.note();
        result.0
    }

    /// Like [`Authorizer::is_allowed`], without the audit log: for a resource that the request did not name.
    pub(crate) fn would_allow(&self, topics: &Topics, requester: Requester<'_>, action: Action<'_>) -> bool {
        let (registry, is_loaded) = self.acls(topics);
        self.judge(registry.rules(), is_loaded, requester, action).0
    }

    /// Whether that may be done to some resource of a type, whatever its name.
    pub(crate) fn allows_somewhere(&self, topics: &Topics, requester: Requester<'_>, action: Action<'_>) -> bool {
        // A name that no rule is about: for super users, for rules about all names, and where nobody has made rules.
        let (registry, is_loaded) = self.acls(topics);
        let Action { operation, resource_type, .. } = action;
        self.judge(registry.rules(), is_loaded, requester, action).0
            || is_loaded
                && registry.rules().allows_somewhere(requester.principal, requester.host, operation, resource_type)
    }

    fn judge(
        &self,
        rules: &Index,
        is_loaded: bool,
        requester: Requester<'_>,
        action: Action<'_>,
    ) -> AuthorizationResult {
        let Requester { principal, host, .. } = requester;
        if self.is_super_user(principal) {
            return (true, Basis::SuperUser);
        }
        if !is_loaded {
            return (false, Basis::NotLoaded);
        }
        let Action { operation, resource_type, name } = action;
        let rights = rules.rights(principal, host, resource_type, name);
        if rights.allows(operation) {
            return (true, Basis::Rule);
        }
        if rights.denies(operation) {
            return (false, Basis::Rule);
        }
        (self.allows_unruled && !rules.is_ruled(resource_type, name), Basis::Default)
    }
}

/// Notes in the audit log that somebody changed the rules.
pub(crate) fn tell_change(requester: Requester<'_>, what: &'static str, acl: &Acl) {
    let (principal, host) = (shown(&requester.principal.to_string()), requester.host);
    tracing::info!(target: AUDIT, "Principal = {principal} from host = {host} {what} ACL {}", shown(&acl.to_string()));
}

/// The same of a setting, a quota or a credential: what it is called, and never its value.
pub(crate) fn tell_set(requester: Requester<'_>, what: &'static str, name: &str, whose: &str) {
    let (principal, host) = (shown(&requester.principal.to_string()), requester.host);
    let (name, whose) = (shown(name), shown(whose));
    tracing::info!(target: AUDIT, "Principal = {principal} from host = {host} {what} {name} of {whose}");
}

/// Records a successful authentication in the audit log. The port is left out, so that repeated lines are counted, not written.
pub(crate) fn log_authenticated(principal: &Principal, host: IpAddr, listener: &str, method: &str) {
    let principal = shown(&principal.to_string());
    tracing::info!(target: AUDIT, "Principal = {principal} from host = {host} authenticated with {method} on listener {listener}");
}

/// A line of the audit log, in the form of Kafka's `kafka.authorizer.logger`.
struct AuditEntry<'a> {
    requester: Requester<'a>,
    action: Action<'a>,
    result: AuthorizationResult,
    rules: &'a Index,
}

impl AuditEntry<'_> {
    /// Denials and what administrators do are at INFO, all else at DEBUG.
    fn note(&self) {
        use Operation::{Alter, AlterConfigs, Create, CreateTokens, Delete};
        if !self.result.0 || matches!(self.action.operation, Alter | AlterConfigs | Create | CreateTokens | Delete) {
            tracing::info!(target: AUDIT, "{self}");
        } else {
            tracing::debug!(target: AUDIT, "{self}");
        }
    }
}

impl fmt::Display for AuditEntry<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Requester { principal, host, api_key } = self.requester;
        let api = match api_key {
            SCHEMA_REGISTRY_KEY => "SchemaRegistry".to_owned(),
            _ => guard::api(api_key).map_or_else(|| api_key.to_string(), |api| api.name.to_owned()),
        };
        let Action { operation, resource_type, name } = self.action;
        let (is_allowed, basis) = self.result;
        let result = if is_allowed { "Allowed" } else { "Denied" };
        write!(
            f,
            "Principal = {} is {result} operation = {} from host = {host} on resource = {}:LITERAL:{} for request = {api} \
             with resourceRefCount = 1 based on rule ",
            shown(&principal.to_string()),
            operation.name(),
            pascal_case(resource_type.name()),
            shown(name),
        )?;
        match (basis, is_allowed) {
            (Basis::SuperUser, _) => f.write_str("SuperUser"),
            (Basis::NotLoaded, _) => f.write_str("NotReady(only super.users are allowed until the metadata is loaded)"),
            (Basis::Default, true) => f.write_str("DefaultAllow"),
            (Basis::Default, false) => f.write_str("DefaultDeny"),
            (Basis::Rule, _) => match self.rule() {
                Some(acl) => write!(f, "MatchingAcl({})", shown(&acl.to_string())),
                None => f.write_str("MatchingAcl"),
            },
        }
    }
}

impl AuditEntry<'_> {
    /// An ACL that explains the result.
    fn rule(&self) -> Option<&Acl> {
        let Requester { principal, host, .. } = self.requester;
        let Action { operation, resource_type, name } = self.action;
        let permission = if self.result.0 { Permission::Allow } else { Permission::Deny };
        self.rules.deciding(permission, principal, host, operation, resource_type, name)
    }
}

/// A name from a client, so that it forges no line.
pub(crate) fn shown(name: &str) -> String {
    name.chars().take(SHOWN).flat_map(char::escape_debug).collect()
}

/// `TRANSACTIONAL_ID` as `TransactionalId`.
fn pascal_case(name: &str) -> String {
    let word = |word: &str| word[..1].to_owned() + &word[1..].to_ascii_lowercase();
    name.split('_').filter(|part| !part.is_empty()).map(word).collect()
}

#[cfg(test)]
mod tests;
