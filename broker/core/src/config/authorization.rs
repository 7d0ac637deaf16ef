//! What the configuration says of authorization: which class, who is above the rules, and what holds where there are none.

use jackdaw_security::Principal;

use super::broker::Config;
use super::error::ConfigError;
use super::values::Values;

/// The setting that decides whether a node may start without an authorizer. If it is unset, the cluster's ACLs decide.
pub const REQUIRED: &str = "authorizer.required";
pub(super) const CLASS: &str = "authorizer.class.name";
const SUPER_USERS: &str = "super.users";
pub(super) const ALLOWS_UNRULED: &str = "allow.everyone.if.no.acl.found";
/// Kafka's class whose work is done here.
const STANDARD: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
/// Those of Kafka before version 4, which kept the rules in ZooKeeper.
const OF_OLD: [&str; 2] = ["kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"];

/// Settings of the authorizer, which Kafka's table does not have.
pub(super) const SETTINGS: [&str; 2] = [ALLOWS_UNRULED, SUPER_USERS];

/// The authorizer that is asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Authorization {
    pub super_users: Vec<Principal>,
    /// Whether everybody may do everything with what no rule is about.
    pub allows_unruled: bool,
}

impl Authorization {
    /// None without an authorizer.
    pub(super) fn from_values(values: &Values) -> Option<Authorization> {
        class(values)?;
        Some(Authorization {
            super_users: super_users(values).filter_map(|name| name.parse().ok()).collect(),
            allows_unruled: allows_unruled(values),
        })
    }
}

/// Fails if the cluster requires an authorizer, and this node neither has one nor opts out in its static settings.
pub fn check_required(config: &Config, has_acls: bool) -> Result<(), String> {
    let values = &config.values;
    let opts_out = values.fixed.get(REQUIRED).is_some_and(|given| given.value.trim().eq_ignore_ascii_case("false"));
    let is_required = if values.given(REQUIRED).is_some() { values.flag(REQUIRED) } else { has_acls };
    if !is_required || opts_out || class(values).is_some() {
        return Ok(());
    }
    let cause = if has_acls {
        "the cluster has ACLs".to_owned()
    } else {
        format!("{REQUIRED} is true, as after the restore of a cluster with an authorizer")
    };
    Err(format!(
        "{cause}, but this node has no authorizer: set {CLASS}={STANDARD}, or start it with {REQUIRED}=false to allow \
         all requests"
    ))
}

fn class(values: &Values) -> Option<&str> {
    values.given(CLASS).map(str::trim).filter(|class| !class.is_empty())
}

fn super_users(values: &Values) -> impl Iterator<Item = &str> {
    values.given(SUPER_USERS).unwrap_or_default().split(';').map(str::trim).filter(|name| !name.is_empty())
}

fn allows_unruled(values: &Values) -> bool {
    values.given(ALLOWS_UNRULED).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// Settings that must not be taken for something else: an operator who thinks that the cluster is locked must not have
/// an open one.
pub(super) fn check(values: &Values, warnings: &mut Vec<String>) -> Vec<ConfigError> {
    let Some(class) = class(values) else { return Vec::new() };
    let fault = |key: &str, message: String| ConfigError::new(key, values.given(key), message);
    let mut errors = Vec::new();
    if OF_OLD.contains(&class) {
        let message = format!("{CLASS}={class} was removed in Kafka 4: set {CLASS}={STANDARD}.");
        errors.push(fault(CLASS, message));
    } else if class != STANDARD {
        let message = format!("{CLASS}={class} is a Java class, which Jackdaw cannot load: write {CLASS}={STANDARD}.");
        errors.push(fault(CLASS, message));
    }
    for name in super_users(values) {
        if let Err(error) = name.parse::<Principal>() {
            errors.push(fault(SUPER_USERS, format!("{SUPER_USERS}: {error}. Separate principals with semicolons.")));
        }
    }
    if let Some(value) = values.given(ALLOWS_UNRULED).map(str::trim)
        && !["true", "false"].iter().any(|word| value.eq_ignore_ascii_case(word))
    {
        warnings.push(format!("{ALLOWS_UNRULED}={value} is treated as false: set it to true or false"));
    }
    if super_users(values).next().is_none() && !allows_unruled(values) {
        warnings.push(format!(
            "{CLASS} is set and {SUPER_USERS} is empty: in a cluster without ACLs every request is denied, including \
             those that create ACLs; set {SUPER_USERS}=User:NAME"
        ));
    }
    errors
}
