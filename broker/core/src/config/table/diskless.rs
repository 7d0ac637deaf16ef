//! Settings of diskless topics and of the traffic between racks, which Kafka does not know.

use super::rows::row;
use crate::config::definition::Importance::{Low, Medium};
use crate::config::definition::Type::{Boolean, List, Long};
use crate::config::definition::Update::{ClusterWide, ReadOnly};
use crate::config::definition::{Check, Def};

pub(super) const TOPIC_DEFS: &[Def] = &[row(
    "diskless.enable",
    Boolean,
    Some("false"),
    Check::Any,
    Medium,
    ClusterWide,
    "Jackdaw only. Followers get new records through the object store instead of from the leader. A write waits for an \
     upload and a download, also with acks=1. Brokers keep the records on their disks.",
)];

pub(super) const BROKER_DEFS: &[Def] = &[
    row(
        "client.rack.networks",
        List,
        Some(""),
        Check::Any,
        Low,
        ReadOnly,
        "Jackdaw only. The racks of clients, for the metrics of traffic between racks: RACK=ADDRESS/BITS, separated by \
         commas. The longest matching prefix applies.",
    ),
    row(
        "diskless.fallback.ms",
        Long,
        Some("2000"),
        Check::Range(100, 10_000),
        Low,
        ReadOnly,
        "Jackdaw only. If an upload for diskless topics takes longer, followers fetch from the leader until the object \
         store has recovered.",
    ),
    row(
        "diskless.upload.interval.ms",
        Long,
        Some("250"),
        Check::Range(10, 5000),
        Medium,
        ReadOnly,
        "Jackdaw only. The time between a broker's uploads for its diskless topics, unless 8 MiB arrive sooner.",
    ),
    row(
        "log.diskless.enable",
        Boolean,
        Some("false"),
        Check::Any,
        Low,
        ClusterWide,
        "Jackdaw only. The default of diskless.enable. It does not apply to internal topics.",
    ),
];
