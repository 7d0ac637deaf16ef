//! The settings of a node. Pure. Its intervals are short, so that background tasks run during the faults.

use jackdaw_chaos::external::NodeSettings;

use crate::plan::{METADATA_DISK, Setup, broker_address, mount_point};

const COMMON: &str = "\
auto.create.topics.enable=false
min.insync.replicas=2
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
    let controller_address = |node: usize| format!("127.0.{node}.1:9093");
    let is_source = setup.source().contains(&node);
    let voters = if is_source { setup.source() } else { setup.voters() };
    let common = NodeSettings {
        id: node,
        broker: (node <= setup.brokers || is_source).then(|| broker_address(node)),
        controller: voters.contains(&node).then(|| controller_address(node)),
        voters: voters.map(|voter| (voter, controller_address(voter))).collect(),
        log_dirs: (0..setup.log_dirs).map(|disk| mount_point(node, disk)).collect(),
        internal_partitions: 1,
        internal_replicas: 3,
    };
    let (metadata_disk, session) = (if setup.has_metadata_disk { METADATA_DISK } else { 0 }, setup.session_timeout_ms);
    let mut settings = vec![
        COMMON.to_owned(),
        common.lines().join("\n"),
        format!("metadata.log.dir={}", mount_point(node, metadata_disk)),
        format!("broker.session.timeout.ms={session}"),
        format!("broker.heartbeat.interval.ms={}", session / 4),
        format!("replica.lag.time.max.ms={}", session * 3 / 2),
    ];
    settings.extend(setup.has_store.then(|| STORE.to_owned()));
    settings.extend(setup.has_balancer.then(|| BALANCER.to_owned()));
    settings
}
