//! Jackdaw's additions to Kafka's protocol, for its nodes and tools: APIs, and tagged fields in Kafka's messages.
//!
//! Look here before an upgrade: nodes of two releases speak to each other then. No entry changes its meaning; a new field gets the
//! next free tag of its message.

mod field;
pub mod fields;
pub mod values;

use std::ops::Range;

/// Key of the API Quorum, far from Kafka's. It is served on controller listeners only.
pub const QUORUM_KEY: i16 = 31_000;
/// The version of Quorum that carries what the parts of the metadata quorum say to each other.
pub const QUORUM_MESSAGE: i16 = 0;
/// The version of Quorum that asks a node who it is.
pub const QUORUM_WHO: i16 = 1;

/// The keys of the APIs that only our tools and nodes use: DescribeClients, DescribeNode, and those of mirrors,
/// of tiered storage and of the Schema Registry.
pub const MONITORING_KEYS: Range<i16> = 20_000..20_011;
/// The software name that our tools send in ApiVersions. No other client is offered [`MONITORING_KEYS`].
pub const OWN_SOFTWARE_NAME: &str = "jackdaw";

/// ElectLeaders: the election type that elects [`fields::REPLICA`], uncleanly. It is a type of its own so that a controller that
/// does not know the field rejects the request.
pub const ELECT_REPLICA: i8 = 0x4a;

#[cfg(test)]
mod tests;
