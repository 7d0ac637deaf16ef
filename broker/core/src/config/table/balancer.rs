//! Settings of the balancer and of recovery traffic, which Kafka does not know.

use super::rows::{MAX_LONG, row};
use crate::config::definition::Importance::{High, Low, Medium};
use crate::config::definition::Type::{Boolean, Int, List, Long, String};
use crate::config::definition::Update::ClusterWide;
use crate::config::definition::{Check, Def};

pub(super) const TOPIC_DEFS: &[Def] = &[
    row(
        jackdaw_balancer::PINNED,
        Boolean,
        Some("false"),
        Check::Any,
        Low,
        ClusterWide,
        "Jackdaw only. Keeps the balancer and `jackdaw cluster rebalance` from moving the topic's replicas and \
         leaders, even from a lost broker.",
    ),
    row(
        jackdaw_balancer::LEADER_RACKS,
        List,
        Some(""),
        Check::Any,
        Low,
        ClusterWide,
        "Jackdaw only. The racks to which the balancer and `jackdaw cluster rebalance` move the topic's leaders, the \
         most preferred first.",
    ),
];

pub(super) const BROKER_DEFS: &[Def] = &[
    row(
        "balancer.mode",
        String,
        None,
        Check::OneOf(&["off", "plan", "heal", "on"]),
        High,
        ClusterWide,
        "Jackdaw only. plan: the balancer only shows its moves. heal: it spreads replicas over racks, empties lost and \
         cordoned brokers, relieves full disks and fills new brokers. on: it also keeps the load even. Unset: heal, \
         or plan in a cluster that was upgraded from a release without the balancer, or imported.",
    ),
    row(
        jackdaw_balancer::PAUSED,
        Boolean,
        Some("false"),
        Check::Any,
        Medium,
        ClusterWide,
        "Jackdaw only. The balancer starts no moves. `jackdaw cluster balancer pause` sets it for all brokers.",
    ),
    row(
        "balancer.broker.lost.timeout.ms",
        Long,
        Some("900000"),
        Check::Range(1000, MAX_LONG),
        High,
        ClusterWide,
        "Jackdaw only. How long a broker is down, or a log is offline, before the balancer rebuilds those replicas on \
         other brokers.",
    ),
    row(
        "balancer.stabilization.ms",
        Long,
        Some("300000"),
        Check::Range(0, MAX_LONG),
        Medium,
        ClusterWide,
        "Jackdaw only. How long the balancer waits after a broker has started or been cordoned, and after a \
         user's reassignments. It should exceed the pause between the steps of a rolling restart.",
    ),
    row(
        "balancer.disk.max.percent",
        Int,
        Some("85"),
        Check::Range(10, 100),
        Medium,
        ClusterWide,
        "Jackdaw only. The use of a disk above which the balancer moves logs away from it, and none to it.",
    ),
    row(
        "balancer.tolerance.percent",
        Int,
        Some("10"),
        Check::Range(1, 100),
        Medium,
        ClusterWide,
        "Jackdaw only. How far a broker's bytes, traffic, replicas and leaders may be from the mean.",
    ),
    row(
        "balancer.max.moves.per.broker",
        Int,
        Some("20"),
        Check::Range(1, 500),
        Low,
        ClusterWide,
        "Jackdaw only. How many replicas the balancer copies to one broker concurrently. Lost replicas count \
         separately.",
    ),
    row(
        "balancer.load.window.ms",
        Long,
        Some("86400000"),
        Check::Range(1000, MAX_LONG),
        Low,
        ClusterWide,
        "Jackdaw only. The period over which the balancer averages a partition's traffic and takes its largest size. \
         It should cover a whole cycle of the load.",
    ),
    row(
        "balancer.report.interval.ms",
        Long,
        Some("30000"),
        Check::Range(1000, 3_600_000),
        Low,
        ClusterWide,
        "Jackdaw only. How often a broker reports its disks and its changed partitions to the active controller.",
    ),
    row(
        "replica.recovery.max.bytes.per.second",
        Long,
        Some("104857600"),
        Check::Range(1, MAX_LONG),
        High,
        ClusterWide,
        "Jackdaw only. How fast a broker sends, and how fast it receives, the backlog of all replicas outside the \
         ISR. Newly produced records do not count, nor do partitions below min.insync.replicas.",
    ),
    row(
        jackdaw_balancer::THROTTLE,
        Long,
        None,
        Check::Range(1, MAX_LONG),
        Low,
        ClusterWide,
        "Jackdaw only. Overrides replica.recovery.max.bytes.per.second. The option --throttle sets it for all \
         brokers, and the active controller deletes that value after a minute without reassignments.",
    ),
];
