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
        "Known, without effect: how often clients would push these metrics. Clients are not asked for any, as on Apache Kafka \
         where no reporter takes them.",
    ),
    row(
        "match",
        List,
        Some(""),
        Check::Any,
        Medium,
        ClusterWide,
        "Known, without effect: whose metrics are meant, as NAME=REGULAR EXPRESSION. Names are client_instance_id, client_id, \
         client_software_name, client_software_version, client_source_address and client_source_port. Clients are not asked for \
         metrics, as on Apache Kafka where no reporter takes them.",
    ),
    row(
        "metrics",
        List,
        Some(""),
        Check::Any,
        Medium,
        ClusterWide,
        "Known, without effect: the beginnings of the names of the metrics that are wanted, * for all. Clients are not asked for \
         metrics, as on Apache Kafka where no reporter takes them.",
    ),
];
