//! The balancer's metrics, from the active controller.

use crate::balancer::rounds;
use crate::broker::Broker;
use crate::metrics::scrape::Scrape;

pub(super) fn collect(scrape: &mut Scrape, broker: &Broker) {
    let status = rounds::status(broker);
    let status = status.as_ref();
    let help = "Whether the balancer may start moves: it is in mode heal or on, and neither paused nor waiting";
    scrape.gauge("jackdaw_balancer_active", help, status.map(|it| it.is_enabled() && it.waiting.is_none()));
    let planned = status.filter(|it| !it.brokers.is_empty());
    let help = "Reassignments in progress, also those of users";
    scrape.gauge("jackdaw_balancer_moving_partitions", help, planned.map(|it| it.moving_count));
    let help = "Moves of the balancer's plan that have not started";
    scrape.gauge("jackdaw_balancer_planned_partitions", help, planned.map(|it| it.planned_count));
    scrape.gauge("jackdaw_balancer_planned_bytes", "What those moves copy", planned.map(|it| it.planned_bytes));
    let help = "Replicas on failed disks or on lost or cordoned brokers that the balancer is not moving";
    scrape.gauge("jackdaw_balancer_blocked_replicas", help, planned.map(|it| it.blocked_replicas));
}
