//! Settings of the Schema Registry and of the validation of records, which Kafka does not know.

use super::rows::{MAX_LONG, row};
use crate::config::definition::Importance::{Low, Medium};
use crate::config::definition::Type::{Boolean, Long, String};
use crate::config::definition::Update::{ClusterWide, ReadOnly};
use crate::config::definition::{Check, Def};

/// Marks `_schemas` as the built-in registry's. It is in the metadata, so nodes without the listener protect the topic too.
pub(in crate::config) const MANAGED: &str = "schema.registry.managed";
/// The address of the registry's HTTP API.
pub const LISTENER: &str = "schema.registry.listener";
pub(in crate::config) const SECURITY_LISTENER: &str = "schema.registry.security.listener";
pub(in crate::config) const MAX_BYTES: &str = "schema.registry.max.bytes";

const STRATEGIES: &[&str] = &[
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
    "TopicNameStrategy",
    "RecordNameStrategy",
    "TopicRecordNameStrategy",
];

pub(super) const TOPIC_DEFS: &[Def] = &[
    row(
        "confluent.key.schema.validation",
        Boolean,
        Some("false"),
        Check::Any,
        Low,
        ClusterWide,
        "Jackdaw only. Rejects a record whose key has no schema id of the topic's subject.",
    ),
    row(
        "confluent.key.subject.name.strategy",
        String,
        Some(STRATEGIES[0]),
        Check::OneOf(STRATEGIES),
        Low,
        ClusterWide,
        "Jackdaw only. The subject of keys: TOPIC-key, the name of the record type, or TOPIC-NAME.",
    ),
    row(
        "confluent.value.schema.validation",
        Boolean,
        Some("false"),
        Check::Any,
        Low,
        ClusterWide,
        "Jackdaw only. Rejects a record whose value has no schema id of the topic's subject.",
    ),
    row(
        "confluent.value.subject.name.strategy",
        String,
        Some(STRATEGIES[0]),
        Check::OneOf(STRATEGIES),
        Low,
        ClusterWide,
        "Jackdaw only. The subject of values: TOPIC-value, the name of the record type, or TOPIC-NAME.",
    ),
    row(
        MANAGED,
        Boolean,
        Some("false"),
        Check::Any,
        Low,
        ClusterWide,
        "Jackdaw only. The built-in Schema Registry sets it on _schemas. Clients then cannot produce to that topic, \
         delete it or change its cleanup.policy.",
    ),
    row(
        "schema.validation.action",
        String,
        Some("reject"),
        Check::OneOf(&["reject", "log"]),
        Low,
        ClusterWide,
        "Jackdaw only. With log, records that fail the schema validation are counted, logged and stored.",
    ),
    row(
        "schema.validation.level",
        String,
        Some("id"),
        Check::OneOf(&["id", "payload"]),
        Low,
        ClusterWide,
        "Jackdaw only. With payload, confluent.key.schema.validation and confluent.value.schema.validation also \
         check that the data decodes with its schema.",
    ),
];

pub(super) const BROKER_DEFS: &[Def] = &[
    row(
        LISTENER,
        String,
        Some(""),
        Check::Any,
        Medium,
        ReadOnly,
        "Jackdaw only. The [http://|https://]HOST:PORT that serves the Schema Registry's API; empty disables it.",
    ),
    row(
        MAX_BYTES,
        Long,
        Some("268435456"),
        Check::Range(0, MAX_LONG),
        Low,
        ClusterWide,
        "Jackdaw only. The most bytes in all schemas together, including soft-deleted ones. Each version counts with \
         512 more bytes than its text.",
    ),
    row(
        SECURITY_LISTENER,
        String,
        Some(""),
        Check::Any,
        Low,
        ReadOnly,
        "Jackdaw only. The name of the listener whose TLS settings and SASL users apply to the Schema Registry. If \
         empty, it is the first with SASL_SSL, or else with SASL_PLAINTEXT, SSL or PLAINTEXT.",
    ),
];
