//! The settings of a node. Pure. Its intervals are short, so that background tasks run during the faults.

use crate::plan::{METADATA_DISK, Setup, mount_point};

const COMMON: &str = "\
controller.listener.names=CONTROLLER
auto.create.topics.enable=false
min.insync.replicas=2
offsets.topic.replication.factor=3
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=3
transaction.state.log.num.partitions=1
share.coordinator.state.topic.replication.factor=3
share.coordinator.state.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
log.dir.io.timeout.ms=5000
log.retention.check.interval.ms=2000
metadata.log.max.record.bytes.between.snapshots=16384";

const STORE: &str = "\
log.remote.backup.enable=true
log.remote.backup.interval.ms=2000";

const BALANCER: &str = "\
balancer.mode=on
balancer.broker.lost.timeout.ms=2000
balancer.stabilization.ms=1000
balancer.report.interval.ms=1000";

pub(crate) fn of(setup: &Setup, node: usize) -> Vec<String> {
    let voters = Vec::from_iter(setup.voters().map(|voter| format!("{voter}@127.0.{voter}.1:9093")));
    let dirs = Vec::from_iter((0..setup.log_dirs).map(|disk| mount_point(node, disk)));
    let broker = (node <= setup.brokers).then(|| ("broker", format!("PLAINTEXT://127.0.{node}.1:9092")));
    let controller =
        setup.voters().contains(&node).then(|| ("controller", format!("CONTROLLER://127.0.{node}.1:9093")));
    let (roles, listeners): (Vec<_>, Vec<_>) = broker.into_iter().chain(controller).unzip();
    let (metadata_disk, session) = (if setup.has_metadata_disk { METADATA_DISK } else { 0 }, setup.session_timeout_ms);
    let mut settings = vec![
        COMMON.to_owned(),
        format!("node.id={node}"),
        format!("process.roles={}", roles.join(",")),
        format!("listeners={}", listeners.join(",")),
        format!("controller.quorum.voters={}", voters.join(",")),
        format!("log.dirs={}", dirs.join(",")),
        format!("metadata.log.dir={}", mount_point(node, metadata_disk)),
        format!("broker.session.timeout.ms={session}"),
        format!("broker.heartbeat.interval.ms={}", session / 4),
        format!("replica.lag.time.max.ms={}", session * 3 / 2),
    ];
    settings.extend(setup.has_store.then(|| STORE.to_owned()));
    settings.extend(setup.has_balancer.then(|| BALANCER.to_owned()));
    settings
}
