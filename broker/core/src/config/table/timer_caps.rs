//! Internal settings that shorten fixed timers, so that tests do not wait for them. Kafka does not have them.

use super::rows::{MAX_LONG, row};
use crate::config::definition::Importance::Low;
use crate::config::definition::Type::Long;
use crate::config::definition::Update::{ClusterWide, ReadOnly};
use crate::config::definition::{Check, Def, Update};

const fn cap(name: &'static str, update: Update, doc: &'static str) -> Def {
    row(name, Long, None, Check::Range(1, MAX_LONG), Low, update, doc).internal()
}

pub(super) const DEFS: &[Def] = &[
    cap(
        "internal.authentication.step.max.ms",
        ReadOnly,
        "For tests. Shortens the time that a client has for each step of the TLS handshake and of SASL authentication.",
    ),
    cap(
        "internal.handover.silence.max.ms",
        ReadOnly,
        "For tests. Shortens the time that a leader waits for a silent follower before a planned change of leader.",
    ),
    cap(
        "internal.mirror.hold.warning.max.ms",
        ClusterWide,
        "For tests. Shortens the time after which a group that a mirror holds back is logged.",
    ),
    cap(
        "internal.schema.registry.read.max.ms",
        ClusterWide,
        "For tests. Shortens the time that a request to the Schema Registry waits for a read of _schemas.",
    ),
    cap(
        "internal.symptom.silence.max.ms",
        ClusterWide,
        "For tests. Shortens the time for which a recurring error is still reported after its last occurrence.",
    ),
];
