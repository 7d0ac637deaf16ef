//! What a partition's leader keeps for share groups: the sessions of members, and the share partitions that they fetch.
//!
//! - `counters`: the metrics of acknowledgements, expired locks and archived records.
//! - `drops`: the records that were recently archived at the delivery limit without a dead letter.
//! - `partition`: one share partition, with its reads from the log.
//! - `session`: the partitions of one member.
//! - `turns`: the order in which waiting members get records.
//!
//! `share::partition_task` loads and stores each share partition. Locks are taken in this order: a session, the table
//! of share partitions, a share partition, an inbox.
//!
//! # A ShareFetch request
//!
//! 1. `api/share_fetch.rs` finds the member's session (`broker/core/src/share/session.rs`) and applies its
//!    acknowledgements to each *share partition*: the state of one partition for one group
//!    (`broker/core/src/share/partition.rs`, pure), kept as ranges of offsets.
//! 2. Each share partition has a task (`share/partition_task.rs`) that loads its state from the share coordinator,
//!    writes changes, expires locks and writes dead letters. One write is in flight, and the next carries all
//!    acknowledgements since. The request waits for its write.
//! 3. A round visits the session's pending partitions (`share/leader/session.rs`). A visit reads as Fetch does, plans
//!    an acquisition, lets the quota admit it, and then acquires (`share/leader/partition.rs`). The response has slices
//!    of the segments.
//! 4. A member that finds nothing joins the partition's queue (`share/leader/turns.rs`). An append, a release or a
//!    moving window wakes the first member that waits, which wakes the next if it leaves records.
//!
//! # Invariants
//!
//! - Records are acquired only in the round that responds, and only by the latest fetch of an open session.
//! - Until a change is stored, its records can be neither acquired nor passed by the start offset. A failed write
//!   restores the acknowledged locks. The task does both, so they do not depend on the connection.
//! - The first start offset is stored before any record is delivered.
//! - A record is stored as archiving before its dead letter is written, and as archived after that is durable
//!   (`share/partition_task/dead_letters.rs`).
//! - A share partition is dropped with its leader epoch, when a write is fenced, and when it has no session, lock,
//!   backoff or pending write. A new session waits until the loaded state is compared with the stored one, because the group's
//!   offsets may have been altered.

pub(crate) mod counters;
pub(crate) mod drops;
pub(crate) mod partition;
pub(crate) mod session;
pub(crate) mod turns;

use std::collections::HashMap;
use std::sync::Arc;

use jackdaw_broker_core::budget::{Claim, LogThrottle, Shares};
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::metadata::features::{DEAD_LETTERS_LEVEL, SHARE_VERSION};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::share::partition::Limits;
use jackdaw_broker_core::share::session::Sessions;
use jackdaw_broker_core::share::state::ShareKey;
use parking_lot::Mutex;

use counters::Counters;
use drops::Drops;
use partition::{Attachment, LedPartition, SessionEnd, Settings, ShareError};
use session::Session;
use turns::Inbox;

/// The share partitions that one broker keeps in memory.
pub(crate) const MAX_SHARE_PARTITIONS: usize = 100_000;
/// A share partition can have its own copy of the group id, so it counts once more for each multiple of this length.
const GROUP_ID_BYTES: usize = 1024;

fn weight(key: &ShareKey) -> usize {
    1 + key.group.len() / GROUP_ID_BYTES
}

#[derive(Default)]
struct Partitions {
    /// Each counts for the principal that loaded it.
    by_key: HashMap<ShareKey, (Arc<LedPartition>, Option<Claim>)>,
    /// The sum of their weights.
    used: usize,
}

#[derive(Default)]
pub(crate) struct ShareLeader {
    pub(crate) sessions: Mutex<Sessions<Arc<Session>>>,
    pub(crate) counters: Counters,
    pub(crate) drops: Drops,
    partitions: Mutex<Partitions>,
    shares: Arc<Shares>,
    limit_log: LogThrottle,
}

/// The current settings of a share group.
pub(crate) fn settings(config: &Config, image: &Image, group: &str) -> Settings {
    let config = config.share_groups.of_group(image.group_configs.get(group));
    let limits = Limits {
        delivery_count: config.delivery_count_limit,
        record_locks: config.partition_max_record_locks.into(),
        lock_duration_ms: u64::try_from(config.record_lock_duration_ms).unwrap_or(0),
        has_dead_letters: config.dead_letter_topic.is_some() && SHARE_VERSION.level(image) >= DEAD_LETTERS_LEVEL,
        backoff: config.redelivery_backoff,
    };
    Settings { limits, config }
}

impl ShareLeader {
    pub(crate) fn partition(&self, key: &ShareKey) -> Option<Arc<LedPartition>> {
        self.partitions.lock().by_key.get(key).map(|(led, _)| led.clone())
    }

    /// Attaches a session to the share partition of this leader epoch. If there is none, it is created and passed to `start`.
    pub(crate) fn attach(
        &self,
        principal: Option<&str>,
        key: ShareKey,
        leader_epoch: i32,
        inbox: &Arc<Inbox>,
        start: impl FnOnce(Arc<LedPartition>),
    ) -> Result<Attachment, ShareError> {
        let mut partitions = self.partitions.lock();
        let (needed, used) = (weight(&key), partitions.used);
        let is_in_share = |name: &str| self.shares.allows(name, needed, used, MAX_SHARE_PARTITIONS);
        match partitions.by_key.get(&key).map(|(led, _)| led) {
            Some(led) if led.leader_epoch > leader_epoch => return Err(ShareError::Unloaded),
            Some(led) if led.leader_epoch == leader_epoch && !led.is_closed() => return Ok(led.attach(inbox)),
            Some(led) => led.close(None),
            None if used + needed <= MAX_SHARE_PARTITIONS && principal.is_none_or(is_in_share) => {
                partitions.used += needed
            }
            None => return Err(ShareError::TooManyPartitions),
        }
        let led = Arc::new(LedPartition::new(key.clone(), leader_epoch));
        let attachment = led.attach(inbox);
        partitions.by_key.insert(key, (led.clone(), principal.map(|name| self.shares.claim(name, needed))));
        drop(partitions);
        start(led);
        Ok(attachment)
    }

    /// Closes a share partition that has neither sessions nor work, and returns whether it did. Dropping it at once is what
    /// lets the offsets of an empty group be altered without a call to its leaders.
    pub(crate) fn close_if_unused(&self, led: &LedPartition) -> bool {
        let _no_attach = self.partitions.lock();
        led.close_if_unused()
    }

    /// Removes a closed share partition, unless it has been replaced.
    pub(crate) fn remove(&self, led: &Arc<LedPartition>) {
        let mut partitions = self.partitions.lock();
        if partitions.by_key.get(&led.key).is_some_and(|(current, _)| Arc::ptr_eq(current, led)) {
            partitions.by_key.remove(&led.key);
            partitions.used -= weight(&led.key);
        }
    }

    /// Logs which principals fill the limits, at most once a minute. It takes the lock of the sessions.
    pub(crate) fn log_limit(&self, now_ms: u64) {
        if self.limit_log.is_due(now_ms) {
            let holders = self.sessions.lock().holders();
            tracing::warn!(
                %holders,
                share_partitions = %self.shares.largest(),
                "rejected a ShareFetch at a limit of sessions or partitions: close share consumers, add brokers, or raise \
                 group.share.max.share.sessions"
            );
        }
    }

    /// Ends the sessions of a connection, and releases their records.
    pub(crate) fn connection_closed(&self, connection: u64, now_ms: u64) {
        let sessions = self.sessions.lock().connection_closed(connection);
        sessions.iter().for_each(|session| session.lock().close(SessionEnd::Failed, now_ms));
    }
}

#[cfg(test)]
mod tests;
