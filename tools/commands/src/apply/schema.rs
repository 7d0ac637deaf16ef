//! The words of Strimzi's documents, and which parts of a cluster they can express.

use jackdaw_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};

pub(super) const API_VERSION: &str = "kafka.strimzi.io/v1";
/// The annotation that lists a user's SCRAM mechanisms, because Strimzi has only SCRAM-SHA-512.
pub(super) const MECHANISMS: &str = "jackdaw/scram-mechanisms";
/// What precedes the name of a TLS user in its principal.
pub(super) const TLS_PREFIX: &str = "CN=";

pub(super) const MIN_ISR: &str = "min.insync.replicas";
pub(super) const REGISTRY_MANAGED: &str = "schema.registry.managed";
/// The topic configs that reassignments and the Schema Registry set. They are neither exported nor reset.
pub(super) const AUTOMATIC_CONFIGS: [&str; 3] =
    ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas", REGISTRY_MANAGED];

pub(super) const QUOTAS: [(&str, &str); 4] = [
    ("producerByteRate", "producer_byte_rate"),
    ("consumerByteRate", "consumer_byte_rate"),
    ("requestPercentage", "request_percentage"),
    ("controllerMutationRate", "controller_mutation_rate"),
];
pub(super) const RESOURCES: &[(&str, ResourceType)] = &[
    ("topic", ResourceType::Topic),
    ("group", ResourceType::Group),
    ("cluster", ResourceType::Cluster),
    ("transactionalId", ResourceType::TransactionalId),
];
pub(super) const PATTERNS: &[(&str, PatternType)] =
    &[("literal", PatternType::Literal), ("prefix", PatternType::Prefixed)];
pub(super) const PERMISSIONS: &[(&str, Permission)] = &[("allow", Permission::Allow), ("deny", Permission::Deny)];
pub(super) const OPERATIONS: &[(&str, Operation)] = &[
    ("All", Operation::All),
    ("Read", Operation::Read),
    ("Write", Operation::Write),
    ("Create", Operation::Create),
    ("Delete", Operation::Delete),
    ("Alter", Operation::Alter),
    ("Describe", Operation::Describe),
    ("ClusterAction", Operation::ClusterAction),
    ("DescribeConfigs", Operation::DescribeConfigs),
    ("AlterConfigs", Operation::AlterConfigs),
    ("IdempotentWrite", Operation::IdempotentWrite),
];

/// Strimzi's word for a value.
pub(super) fn word<T: PartialEq>(words: &[(&'static str, T)], value: T) -> Option<&'static str> {
    words.iter().find(|(_, meaning)| *meaning == value).map(|(word, _)| *word)
}

/// Whether a `KafkaUser` can have this ACL.
pub(super) fn can_express(acl: &Acl) -> bool {
    acl.principal.kind == "User"
        && !acl.principal.name.is_empty()
        && word(RESOURCES, acl.resource_type).is_some()
        && word(OPERATIONS, acl.operation).is_some()
}
