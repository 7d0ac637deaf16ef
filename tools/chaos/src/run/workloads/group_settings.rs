//! The sizes and broker settings of the KIP-848 consumer group and the share group.

pub(super) const DELIVERY_LIMIT_SETTING: &str = "group.share.delivery.count.limit=";
/// The highest limit that every broker allows, so that faults alone do not archive a record.
pub(super) const DELIVERY_LIMIT: u16 = 10;

/// The groups that a run has on this cluster.
#[derive(Debug, Default)]
pub(crate) struct BrokerAssigned {
    pub(crate) consumer_members: u32,
    pub(crate) share_members: u32,
    pub(crate) delivery_limit: u16,
}

/// Broker settings with which these groups replace a crashed member as quickly as the classic ones.
pub(crate) fn broker_settings() -> Vec<String> {
    let timeouts = ["consumer", "share"].into_iter().flat_map(|kind| {
        [("session.timeout", 10_000), ("heartbeat.interval", 1_000)].into_iter().flat_map(move |(name, ms)| {
            [format!("group.{kind}.min.{name}.ms={ms}"), format!("group.{kind}.{name}.ms={ms}")]
        })
    });
    let share = [
        "group.share.min.record.lock.duration.ms=10000".to_owned(),
        "group.share.record.lock.duration.ms=10000".to_owned(),
        format!("{DELIVERY_LIMIT_SETTING}{DELIVERY_LIMIT}"),
        // The default pauses of ten deliveries would outlast a run.
        "group.share.redelivery.backoff.ms=50".to_owned(),
        "group.share.redelivery.backoff.max.ms=400".to_owned(),
    ];
    timeouts.chain(share).collect()
}
