//! Kafka's access rules: who may, or may not, do what to which resources from which host.
//!
//! Each enum has Kafka's number on the wire, its name in Kafka's tools, and its form in the metadata. [`Index`] authorizes
//! requests; [`Lookup`] finds the ACLs that a [`Filter`] matches.

mod filter;
mod host;
mod index;
mod lookup;
mod trie;

use std::fmt;

use serde::{Deserialize, Serialize};

pub use filter::{Filter, PatternFilter};
pub use host::{Host, HostError, Subnet};
pub use index::{Index, Rights};
pub use lookup::Lookup;

use crate::principal::Principal;

/// An enum of Kafka's: variants with their numbers and names.
macro_rules! coded {
    ($(#[$meta:meta])* $name:ident { $($(#[$doc:meta])* $variant:ident = $code:literal $text:literal,)* }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum $name { $($(#[$doc])* $variant,)* }

        impl $name {
            /// All of them.
            pub const ALL: &[$name] = &[$($name::$variant),*];

            /// Its number on the wire.
            pub fn code(self) -> i8 {
                match self { $($name::$variant => $code,)* }
            }

            /// The one of that number; none for those that stand for several, or for none.
            pub fn from_code(code: i8) -> Option<$name> {
                match code { $($code => Some($name::$variant),)* _ => None }
            }

            /// Its name in Kafka's tools.
            pub fn name(self) -> &'static str {
                match self { $($name::$variant => $text,)* }
            }

            /// The one of that name, as Kafka's tools take it: `DescribeConfigs`, `describe_configs`.
            pub fn from_name(name: &str) -> Option<$name> {
                let plain = |name: &str| name.replace(['_', '-'], "").to_ascii_lowercase();
                Self::ALL.iter().copied().find(|one| plain(one.name()) == plain(name))
            }
        }
    };
}

coded! {
    /// What is guarded.
    ResourceType {
        Topic = 2 "TOPIC",
        Group = 3 "GROUP",
        /// There is one, named [`CLUSTER`].
        Cluster = 4 "CLUSTER",
        TransactionalId = 5 "TRANSACTIONAL_ID",
        DelegationToken = 6 "DELEGATION_TOKEN",
        User = 7 "USER",
    }
}

coded! {
    /// Which names of resources a rule means.
    PatternType {
        /// That name, or any with [`WILDCARD`].
        Literal = 3 "LITERAL",
        /// All that begin so.
        Prefixed = 4 "PREFIXED",
    }
}

coded! {
    /// What is done to a resource.
    Operation {
        /// All of the others.
        All = 2 "ALL",
        Read = 3 "READ",
        Write = 4 "WRITE",
        Create = 5 "CREATE",
        Delete = 6 "DELETE",
        Alter = 7 "ALTER",
        Describe = 8 "DESCRIBE",
        ClusterAction = 9 "CLUSTER_ACTION",
        DescribeConfigs = 10 "DESCRIBE_CONFIGS",
        AlterConfigs = 11 "ALTER_CONFIGS",
        IdempotentWrite = 12 "IDEMPOTENT_WRITE",
        CreateTokens = 13 "CREATE_TOKENS",
        DescribeTokens = 14 "DESCRIBE_TOKENS",
        TwoPhaseCommit = 15 "TWO_PHASE_COMMIT",
    }
}

coded! {
    /// Whether a rule lets somebody do something, or forbids it.
    Permission {
        Deny = 2 "DENY",
        Allow = 3 "ALLOW",
    }
}

impl ResourceType {
    /// What can be done to a resource of that type, besides [`Operation::All`].
    pub fn operations(self) -> &'static [Operation] {
        use Operation::*;
        match self {
            ResourceType::Topic => &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs],
            ResourceType::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            ResourceType::Cluster => {
                &[Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite]
            }
            ResourceType::TransactionalId => &[Write, Describe, TwoPhaseCommit],
            ResourceType::DelegationToken => &[Describe],
            ResourceType::User => &[CreateTokens, DescribeTokens],
        }
    }
}

impl Operation {
    /// It alone as a set, by Kafka's numbers.
    pub const fn bit(self) -> u32 {
        match self {
            Operation::All => 1 << 2,
            Operation::Read => 1 << 3,
            Operation::Write => 1 << 4,
            Operation::Create => 1 << 5,
            Operation::Delete => 1 << 6,
            Operation::Alter => 1 << 7,
            Operation::Describe => 1 << 8,
            Operation::ClusterAction => 1 << 9,
            Operation::DescribeConfigs => 1 << 10,
            Operation::AlterConfigs => 1 << 11,
            Operation::IdempotentWrite => 1 << 12,
            Operation::CreateTokens => 1 << 13,
            Operation::DescribeTokens => 1 << 14,
            Operation::TwoPhaseCommit => 1 << 15,
        }
    }
}

/// The name of the one resource of type [`ResourceType::Cluster`].
pub const CLUSTER: &str = "kafka-cluster";
/// Any host, any user, or any name of a literal pattern.
pub const WILDCARD: &str = "*";

/// One rule.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Acl {
    pub resource_type: ResourceType,
    /// The resource's name, or what names begin with.
    pub resource: String,
    pub pattern: PatternType,
    /// `User:*` is everybody.
    pub principal: Principal,
    /// The text of a [`Host`], as it was given. Any other text matches no client.
    pub host: String,
    pub operation: Operation,
    pub permission: Permission,
}

impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Acl { resource_type, resource, pattern, principal, host, operation, permission } = self;
        let (resource_type, pattern) = (resource_type.name(), pattern.name());
        let (operation, permission) = (operation.name(), permission.name());
        write!(f, "{permission} {operation} on {resource_type}:{pattern}:{resource} for {principal} from host {host}")
    }
}

#[cfg(test)]
mod tests;
