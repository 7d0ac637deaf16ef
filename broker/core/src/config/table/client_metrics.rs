//! Settings of one subscription to client metrics (KIP-714).

use super::row;
use crate::config::definition::Importance::Medium;
use crate::config::definition::Type::{Int, List};
use crate::config::definition::Update::ClusterWide;
use crate::config::definition::{Check, Def};

pub(super) const DEFS: &[Def] = &[
    row(
        "interval.ms",
        Int,
        Some("300000"),
        Check::Range(100, 3_600_000),
        Medium,
        ClusterWide,
        "Has no effect: the interval at which clients would push these metrics. The broker requests no client \
         metrics, like Apache Kafka without a reporter for them.",
    ),
    row(
        "match",
        List,
        Some(""),
        Check::Any,
        Medium,
        ClusterWide,
        "Has no effect: selects the clients of this subscription, as NAME=REGULAR EXPRESSION. Names are \
         client_instance_id, client_id, client_software_name, client_software_version, client_source_address and \
         client_source_port. The broker requests no client metrics, like Apache Kafka without a reporter for them.",
    ),
    row(
        "metrics",
        List,
        Some(""),
        Check::Any,
        Medium,
        ClusterWide,
        "Has no effect: the name prefixes of the subscribed metrics, or * for all. The broker requests no client \
         metrics, like Apache Kafka without a reporter for them.",
    ),
];
