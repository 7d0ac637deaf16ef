//! The flags of `kafka-acls.sh`, and their conversion to ACLs and ACL filters.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use jackdaw_security::Principal;
use jackdaw_security::acl::{
    Acl, CLUSTER, Filter, Host, Operation, PatternFilter, PatternType, Permission, ResourceType, WILDCARD,
};

/// The ACLs of a subject are those of a topic with this prefix, which no real topic can have.
const SUBJECT_PREFIX: &str = "_schemas:";

/// The resources that ACLs apply to.
#[derive(Clone, Debug, Default, Args)]
pub struct Resources {
    /// Topic resource; * matches all topics; may be repeated
    #[arg(long = "topic", value_name = "TOPIC")]
    pub topics: Vec<String>,
    /// Consumer group resource; may be repeated
    #[arg(long = "group", value_name = "GROUP")]
    pub groups: Vec<String>,
    /// The cluster resource
    #[arg(long)]
    pub cluster: bool,
    /// Transactional id resource; may be repeated
    #[arg(long = "transactional-id", value_name = "ID")]
    pub transactional_ids: Vec<String>,
    /// Delegation token resource; may be repeated
    #[arg(long = "delegation-token", value_name = "TOKEN")]
    pub delegation_tokens: Vec<String>,
    /// User resource, which controls access to that user's delegation tokens; may be repeated
    #[arg(long = "user-principal", value_name = "USER:NAME")]
    pub users: Vec<String>,
    /// Schema Registry subject, which is the topic resource _schemas:SUBJECT; * matches all subjects; may be repeated
    #[arg(long = "subject", value_name = "SUBJECT", value_parser = NonEmptyStringValueParser::new())]
    pub subjects: Vec<String>,
    /// How resource names match: `literal` or `prefixed`. For list and remove also `any` (both types) and `match` (all
    /// ACLs that apply to the name)
    #[arg(long, value_name = "TYPE", default_value = "literal", value_parser = pattern)]
    pub resource_pattern_type: Option<PatternFilter>,
}

/// The principals, hosts and operations that ACLs allow or deny.
#[derive(Debug, Default, Args)]
pub struct Entries {
    /// Principal to allow, such as User:alice; 'User:*' matches all users; may be repeated
    #[arg(long = "allow-principal", value_name = "USER:NAME")]
    pub allowed: Vec<Principal>,
    /// Principal to deny, which overrides any ACL that allows; may be repeated
    #[arg(long = "deny-principal", value_name = "USER:NAME")]
    pub denied: Vec<Principal>,
    /// IP address or subnet, such as 10.0.0.0/8, from which the principals are allowed [default: all hosts]
    #[arg(long = "allow-host", value_name = "ADDRESS", requires = "allowed")]
    pub allowed_hosts: Vec<String>,
    /// IP address or subnet from which the principals are denied [default: all hosts]
    #[arg(long = "deny-host", value_name = "ADDRESS", requires = "denied")]
    pub denied_hosts: Vec<String>,
    /// Operation to allow or deny: read, write, create, delete, alter, describe, describe-configs, alter-configs, ...;
    /// may be repeated [default: all]
    #[arg(long = "operation", value_name = "OPERATION", value_parser = operation)]
    pub operations: Vec<Operation>,
    /// The ACLs for a producer: write, describe and create on the topics, write and describe on the transactional ids
    #[arg(long, conflicts_with_all = ["operations", "denied"])]
    pub producer: bool,
    /// With --producer: also the IdempotentWrite permission, for brokers before 3.0
    #[arg(long, requires = "producer")]
    pub idempotent: bool,
    /// The ACLs for a consumer: read and describe on the topics, read on the groups
    #[arg(long, conflicts_with_all = ["operations", "denied"])]
    pub consumer: bool,
}

/// Parses the value of `--resource-pattern-type`.
pub fn pattern(text: &str) -> Result<PatternFilter, String> {
    match text.to_ascii_lowercase().as_str() {
        "any" => Ok(PatternFilter::Any),
        "match" => Ok(PatternFilter::Match),
        name => {
            let known = PatternType::from_name(name).map(PatternFilter::Is);
            known.ok_or_else(|| "expected literal, prefixed, any or match".to_owned())
        }
    }
}

/// Parses the value of `--operation`.
pub fn operation(text: &str) -> Result<Operation, String> {
    let names = || Operation::ALL.iter().map(|known| known.name().to_ascii_lowercase()).collect::<Vec<_>>().join(", ");
    Operation::from_name(text).ok_or_else(|| format!("expected one of {}", names()))
}

impl Resources {
    fn pattern(&self) -> PatternFilter {
        self.resource_pattern_type.unwrap_or(PatternFilter::Is(PatternType::Literal))
    }

    /// The topic resources of the subjects. The wildcard is the bare prefix.
    fn subject_resources(&self) -> impl Iterator<Item = String> {
        self.subjects.iter().map(|name| format!("{SUBJECT_PREFIX}{}", if name == WILDCARD { "" } else { name }))
    }

    fn is_subject(&self, resource_type: ResourceType, name: &str) -> bool {
        resource_type == ResourceType::Topic && self.subject_resources().any(|subject| subject == name)
    }

    /// The pattern type that finds the ACLs of one resource.
    fn pattern_of(&self, resource_type: ResourceType, name: &str) -> PatternFilter {
        match self.pattern() {
            // There is one cluster, and its rules are literal.
            _ if resource_type == ResourceType::Cluster => PatternFilter::Any,
            PatternFilter::Is(_) if name == SUBJECT_PREFIX && self.is_subject(resource_type, name) => {
                PatternFilter::Is(PatternType::Prefixed)
            }
            pattern => pattern,
        }
    }

    /// Each with its type and name.
    fn all(&self) -> Vec<(ResourceType, String)> {
        let named = [
            (ResourceType::Topic, &self.topics),
            (ResourceType::Group, &self.groups),
            (ResourceType::TransactionalId, &self.transactional_ids),
            (ResourceType::DelegationToken, &self.delegation_tokens),
            (ResourceType::User, &self.users),
        ];
        let named = named.into_iter().flat_map(|(kind, names)| names.iter().map(move |name| (kind, name.clone())));
        let named = named.chain(self.subject_resources().map(|name| (ResourceType::Topic, name)));
        named.chain(self.cluster.then(|| (ResourceType::Cluster, CLUSTER.to_owned()))).collect()
    }

    /// Finds the rules about them; about anything, if none is named.
    pub fn filters(&self) -> Vec<Filter> {
        let all = self.all();
        if all.is_empty() {
            return vec![Filter::any()];
        }
        let filter = |(resource_type, name): (ResourceType, String)| {
            let pattern = self.pattern_of(resource_type, &name);
            Filter { resource_type: Some(resource_type), resource: Some(name), pattern, ..Filter::any() }
        };
        all.into_iter().map(filter).collect()
    }
}

impl Entries {
    /// Operations that are meant for a resource of that type.
    fn operations(&self, resource_type: ResourceType, is_subject: bool) -> Vec<Operation> {
        use Operation::{All, Create, Describe, IdempotentWrite, Read, Write};
        let mut operations = Vec::new();
        if self.producer {
            operations.extend_from_slice(match resource_type {
                ResourceType::Topic if is_subject => &[Read, Write, Describe],
                ResourceType::Topic => &[Write, Describe, Create],
                ResourceType::TransactionalId => &[Write, Describe],
                ResourceType::Cluster if self.idempotent => &[IdempotentWrite],
                _ => &[],
            });
        }
        if self.consumer {
            operations.extend_from_slice(match resource_type {
                ResourceType::Topic => &[Read, Describe],
                ResourceType::Group => &[Read],
                _ => &[],
            });
        }
        if !self.producer && !self.consumer {
            operations.extend(if self.operations.is_empty() { &[All][..] } else { &self.operations });
        }
        operations.sort_unstable();
        operations.dedup();
        operations
    }

    /// The rules that the words mean.
    ///
    /// # Errors
    /// Says what is missing, or does not fit together.
    pub fn rules(&self, resources: &Resources) -> Result<Vec<Acl>, String> {
        if !matches!(resources.pattern(), PatternFilter::Is(_)) {
            return Err(
                "a new ACL must be literal or prefixed: --resource-pattern-type any and match are only for list \
                 and remove"
                    .to_owned(),
            );
        }
        if self.allowed.is_empty() && self.denied.is_empty() {
            return Err("specify a principal: --allow-principal User:NAME or --deny-principal User:NAME".to_owned());
        }
        // Half of what they need would be of no use.
        if self.producer && resources.topics.is_empty() {
            return Err("a producer needs --topic".to_owned());
        }
        if self.consumer && (resources.topics.is_empty() || resources.groups.is_empty()) {
            return Err(
                "a consumer needs --topic and --group; without a group, --operation read --topic is enough".to_owned()
            );
        }
        let mut all = resources.all();
        if self.idempotent {
            all.push((ResourceType::Cluster, CLUSTER.to_owned()));
        }
        let mut rules = Vec::new();
        for (resource_type, resource) in all {
            let pattern = match resources.pattern_of(resource_type, &resource) {
                PatternFilter::Is(pattern) => pattern,
                _ => PatternType::Literal,
            };
            for operation in self.operations(resource_type, resources.is_subject(resource_type, &resource)) {
                check(resource_type, operation)?;
                rules.extend(self.who().map(|(permission, principal, host)| Acl {
                    resource_type,
                    resource: resource.clone(),
                    pattern,
                    principal: principal.clone(),
                    host: host.to_owned(),
                    operation,
                    permission,
                }));
            }
        }
        if rules.is_empty() {
            return Err("specify a resource: --topic, --group, --cluster or --transactional-id".to_owned());
        }
        Ok(rules)
    }

    /// Names of hosts are not looked up: a rule for one would be for nobody, and forbid nobody.
    pub fn check_hosts(&self) -> Result<(), String> {
        let mut hosts = self.allowed_hosts.iter().chain(&self.denied_hosts);
        hosts.try_for_each(|host| host.parse::<Host>().map(drop)).map_err(|error| error.to_string())
    }

    fn who(&self) -> impl Iterator<Item = (Permission, &Principal, &str)> {
        fn hosts(named: &[String]) -> Vec<&str> {
            if named.is_empty() { vec![WILDCARD] } else { named.iter().map(String::as_str).collect() }
        }
        let sides = [
            (Permission::Allow, &self.allowed, hosts(&self.allowed_hosts)),
            (Permission::Deny, &self.denied, hosts(&self.denied_hosts)),
        ];
        sides.into_iter().flat_map(|(permission, principals, hosts)| {
            principals
                .iter()
                .flat_map(move |principal| hosts.clone().into_iter().map(move |host| (permission, principal, host)))
        })
    }

    /// Finds the rules to remove: those that the words mean, or, where nobody is named, all about the resources.
    pub fn filters(&self, resources: &Resources) -> Result<Vec<Filter>, String> {
        if resources.all().is_empty() && !self.idempotent {
            return Err("specify a resource: --topic, --group, --cluster or --transactional-id".to_owned());
        }
        if self.allowed.is_empty() && self.denied.is_empty() {
            return match self.producer || self.consumer || !self.operations.is_empty() {
                true => {
                    Err("specify the principal of the ACLs: --allow-principal User:NAME or --deny-principal User:NAME"
                        .to_owned())
                }
                false => Ok(resources.filters()),
            };
        }
        let literal = Resources { resource_pattern_type: None, ..resources.clone() };
        let rules = self.rules(&literal)?;
        let filter = |rule: Acl| Filter {
            resource_type: Some(rule.resource_type),
            pattern: resources.pattern_of(rule.resource_type, &rule.resource),
            resource: Some(rule.resource),
            principal: Some(rule.principal.to_string()),
            host: Some(rule.host),
            operation: Some(rule.operation),
            permission: Some(rule.permission),
        };
        Ok(rules.into_iter().map(filter).collect())
    }
}

/// Rejects an operation that the resource type does not have.
pub fn check(resource_type: ResourceType, operation: Operation) -> Result<(), String> {
    if operation == Operation::All || resource_type.operations().contains(&operation) {
        return Ok(());
    }
    let names: Vec<_> = resource_type.operations().iter().map(|known| known.name()).collect();
    let (kind, operation) = (resource_type.name(), operation.name());
    Err(format!("{operation} is not a valid operation for a {kind}: use {}, or ALL", names.join(", ")))
}

#[cfg(test)]
mod tests;
