//! What a partition's leader keeps for share groups: the sessions of members, and the share partitions that they fetch.
//!
//! - `partition`: one share partition, with its reads from the log.
//! - `session`: the partitions of one member.
//! - `turns`: the order in which waiting members get records.
//!
//! `tasks::share_partition` loads and stores each share partition. Locks are taken in this order: a session, the table
//! of share partitions, a share partition, an inbox.

pub(crate) mod partition;
pub(crate) mod session;
pub(crate) mod turns;

use std::collections::HashMap;
use std::sync::Arc;

use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::metadata::features::{DEAD_LETTERS_LEVEL, SHARE_VERSION};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::share::partition::Limits;
use jackdaw_broker_core::share::session::Sessions;
use jackdaw_broker_core::share::state::ShareKey;
use parking_lot::Mutex;

use partition::{Attachment, LedPartition, Settings, ShareError};
use session::Session;
use turns::Inbox;

/// The share partitions that one broker keeps in memory.
pub(crate) const MAX_SHARE_PARTITIONS: usize = 100_000;

#[derive(Default)]
pub(crate) struct ShareLeader {
    pub(crate) sessions: Mutex<Sessions<Arc<Session>>>,
    partitions: Mutex<HashMap<ShareKey, Arc<LedPartition>>>,
}

/// The current settings of a share group.
pub(crate) fn settings(config: &Config, image: &Image, group: &str) -> Settings {
    let config = config.share_groups.of_group(image.group_configs.get(group));
    let limits = Limits {
        delivery_count: config.delivery_count_limit,
        record_locks: config.partition_max_record_locks.into(),
        lock_duration_ms: u64::try_from(config.record_lock_duration_ms).unwrap_or(0),
        has_dead_letters: config.dead_letter_topic.is_some() && SHARE_VERSION.level(image) >= DEAD_LETTERS_LEVEL,
    };
    Settings { limits, config }
}

impl ShareLeader {
    pub(crate) fn partition(&self, key: &ShareKey) -> Option<Arc<LedPartition>> {
        self.partitions.lock().get(key).cloned()
    }

    /// Attaches a session to the share partition of this leader epoch. If there is none, it is created and passed to `start`.
    pub(crate) fn attach(
        &self,
        key: ShareKey,
        leader_epoch: i32,
        inbox: &Arc<Inbox>,
        start: impl FnOnce(Arc<LedPartition>),
    ) -> Result<Attachment, ShareError> {
        let mut partitions = self.partitions.lock();
        match partitions.get(&key) {
            Some(led) if led.leader_epoch > leader_epoch => return Err(ShareError::Unloaded),
            Some(led) if led.leader_epoch == leader_epoch && !led.is_closed() => return Ok(led.attach(inbox)),
            Some(led) => led.close(None),
            None if partitions.len() >= MAX_SHARE_PARTITIONS => return Err(ShareError::TooManyPartitions),
            None => {}
        }
        let led = Arc::new(LedPartition::new(key.clone(), leader_epoch));
        let attachment = led.attach(inbox);
        partitions.insert(key, led.clone());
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
        if partitions.get(&led.key).is_some_and(|current| Arc::ptr_eq(current, led)) {
            partitions.remove(&led.key);
        }
    }

    /// Ends the sessions of a connection, and releases their records.
    pub(crate) fn connection_closed(&self, connection: u64) {
        let sessions = self.sessions.lock().connection_closed(connection);
        sessions.iter().for_each(|session| session.lock().close());
    }
}
