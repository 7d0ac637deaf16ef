//! Settings of one subscription to client metrics (KIP-714).

use super::rows::row;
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
        "The interval at which clients push these metrics. Client telemetry needs metrics.listener.",
    ),
    row(
        "match",
        List,
        Some(""),
        Check::Any,
        Medium,
        ClusterWide,
        "Selects the clients of this subscription, as NAME=REGULAR EXPRESSION. Names are \
         client_instance_id, client_id, client_software_name, client_software_version, client_source_address and \
         client_source_port. Empty selects all clients.",
    ),
    row(
        "metrics",
        List,
        Some(""),
        Check::Any,
        Medium,
        ClusterWide,
        "The name prefixes of the subscribed metrics, or * for all.",
    ),
];
