//! Judges the open transaction that holds back a partition's last stable offset, for the metrics and for `doctor`.

use std::time::Duration;

use crate::broker::Broker;
use crate::partition::Partition;

/// As in Kafka, a coordinator has this long to abort a transaction that has timed out.
const ABORT_ALLOWANCE: Duration = Duration::from_secs(5 * 60);
/// Five times the clients' default `transaction.timeout.ms`.
const IDLE: Duration = Duration::from_secs(5 * 60);

/// A transaction that has had no record for a long time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Blocking {
    /// Its producer or its coordinator may still end it.
    Idle,
    /// It has outlived `transaction.max.timeout.ms`.
    Late,
}

impl Blocking {
    /// The state of the oldest open transaction of a partition that this broker leads. It takes no lock. A mirror's
    /// transactions do not count, because only their source can end them.
    pub(crate) fn of(broker: &Broker, partition: &Partition) -> Option<Blocking> {
        let written_ms = partition.log().oldest_transaction_written_ms()?;
        if !partition.is_leader() || partition.mirror().is_read_only() {
            return None;
        }
        let idle = Duration::from_millis(broker.clock.now_ms().saturating_sub(written_ms).try_into().ok()?);
        let max_timeout = Duration::from_millis(broker.config().transactions.max_timeout_ms.unsigned_abs().into());
        if idle > max_timeout + ABORT_ALLOWANCE {
            Some(Blocking::Late)
        } else {
            (idle > IDLE).then_some(Blocking::Idle)
        }
    }
}
