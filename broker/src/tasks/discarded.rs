//! Removes discarded records: when they expire or exceed their budget, and when they are deleted from their partition. Also expires
//! the report of possible losses, and on the active controller the deleted topics.
//!
//! Deletions are found by comparing each entry with the present state, so those that this broker has missed count too. The
//! exception is what a shortened retention has set aside. That is below the log start offset from the beginning, so only a
//! DeleteRecords request that the partition's leader remembers erases it early.
//!
//! Strays arise at startup, so their retention begins there, and an operator has that long to notice those of an earlier release.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::controller::deleted_topics::{due_purges, retention_ms};
use jackdaw_broker_core::controller::recovery::is_recovered;
use jackdaw_broker_core::metadata::image::{Image, TopicImage};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::{deleted_topics, losses};
use jackdaw_storage::discard::{Entry, Kept, Reason, Severity};
use jackdaw_storage::{LogDir, StorageError};
use uuid::Uuid;

use crate::broker::Broker;
use crate::cluster::channel::Channel;
use crate::replication::leader_offsets::{ByPartition, Leaders};
use crate::spawn;

const INTERVAL: Duration = Duration::from_secs(1);
/// Every so many rounds, the log start offsets of partitions that this broker does not host are requested from their leaders.
const REMOTE_ROUNDS: u64 = 5;
const REMOTE_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs until its task is dropped. The metadata must have caught up before, because an unknown topic counts as deleted.
pub(crate) async fn run(broker: Arc<Broker>) {
    let dirs = join_all(broker.dir_handles().iter().map(|handle| tend(&broker, handle.dir())));
    tokio::join!(dirs, expire_loss_report(&broker), expire_deleted_topics(&broker));
}

async fn expire_deleted_topics(broker: &Arc<Broker>) {
    let is_due = || !due_purges(&broker.topics.image(), &broker.config(), broker.clock.now_ms()).is_empty();
    loop {
        if broker.cluster.is_active_controller() && is_due() {
            let here = broker.clone();
            // The panic hook reports a panic.
            let _ = spawn::blocking(move || purge_expired(&here)).await;
        }
        broker.pause(INTERVAL).await;
    }
}

fn purge_expired(broker: &Broker) {
    let purged = broker.topics.store().change(|catalog| {
        let due = due_purges(catalog.image(), &broker.config(), broker.clock.now_ms());
        let names = due.iter().filter_map(|id| Some((*id, deleted_topics::get(catalog.image(), *id)?.name.clone())));
        (due.iter().map(|id| Record::TopicPurged { id: *id }).collect(), Vec::from_iter(names))
    });
    // After an error, the next round retries.
    for (id, topic) in purged.unwrap_or_default() {
        tracing::info!(%topic, %id, "purged a deleted topic that has expired");
    }
}

async fn expire_loss_report(broker: &Arc<Broker>) {
    loop {
        if broker.topics.loss_report().partitions() > 0 {
            let here = broker.clone();
            // The panic hook reports a panic.
            let _ = spawn::blocking(move || here.topics.loss_report().expire(here.clock.now_ms())).await;
        }
        broker.pause(INTERVAL).await;
    }
}

/// Each log directory has its own loop, so a slow disk delays no other.
async fn tend(broker: &Broker, dir: &Arc<LogDir>) {
    let (mut known_topics, mut has_warned, began) = (HashSet::new(), false, broker.clock.monotonic());
    let mut image = Arc::<Image>::default();
    for round in (0..REMOTE_ROUNDS).cycle() {
        let limits = broker.config().discard_limits;
        dir.set_discard_limits(limits);
        let before = std::mem::replace(&mut image, broker.topics.image());
        for id in deleted_topics::changed_since(&image, &before) {
            dir.hold_soft_deleted(id, deleted_topics::get(&image, id).is_some());
        }
        // Before the image is read again, which then knows the topics of all these entries.
        let entries = dir.discarded();
        let ids = entries.iter().filter(|kept| kept.entry.reason != Reason::Stray).map(|kept| kept.entry.topic_id);
        known_topics.extend(ids.filter(|id| deleted_topics::get(&before, *id).is_some()));
        drop(before);
        if (!entries.is_empty() || dir.deleted_topic_bytes() > 0) && dir.is_online() {
            let mut deletions = deletions(broker, &entries, &mut known_topics, round == 0).await;
            let uptime = broker.clock.monotonic().saturating_sub(began);
            if uptime >= Duration::from_millis(limits.retention_ms.unsigned_abs()) {
                deletions.extend(replaced_strays(broker, &entries));
            }
            let (on_thread, now_ms) = (dir.clone(), broker.clock.now_ms());
            let removed = spawn::blocking(move || remove(&on_thread, &deletions, now_ms)).await;
            // The panic hook reports a panic, and the directory reports that it is full or offline.
            let error = removed.ok().and_then(Result::err).filter(|error| !error.is_full_disk() && dir.is_online());
            if let Some(error) = error.as_ref().filter(|_| !has_warned) {
                tracing::warn!(dir = %dir.path().display(), %error, "cannot remove discarded records; retrying");
            }
            has_warned = error.is_some();
        }
        broker.pause(INTERVAL).await;
    }
}

/// An entry's name, and the offset below which its records are deleted.
type Deletion = (Arc<str>, i64);

fn remove(dir: &LogDir, deletions: &[Deletion], now_ms: i64) -> Result<(), StorageError> {
    let deleted = deletions.iter().map(|(name, offset)| dir.delete_discarded_before(name, *offset));
    deleted.fold(Ok(()), Result::and).and(dir.expire_discarded(now_ms))
}

/// `known_topics` are those of the entries that have existed at some time since startup.
async fn deletions(
    broker: &Broker,
    entries: &[Arc<Kept>],
    known_topics: &mut HashSet<Uuid>,
    asks_leaders: bool,
) -> Vec<Deletion> {
    let (image, mut deletions, mut remote) = (broker.topics.image(), Vec::new(), Vec::new());
    let mut shortened = Vec::new();
    let expired_ms = broker.clock.now_ms().saturating_sub(retention_ms(&image, &broker.config()));
    for kept in entries {
        let (entry, is_stray) = (&kept.entry, kept.entry.reason == Reason::Stray);
        if deleted_topics::get(&image, entry.topic_id).is_some() {
            continue;
        }
        // An undeletion may not have reached it yet, so it gets the cluster's period, not this broker's.
        if entry.reason == Reason::SoftDeleted && entry.time_ms <= expired_ms {
            deletions.push((kept.name.clone(), i64::MAX));
            continue;
        }
        let Some(topic) = topic_of(&image, entry) else {
            // With a stray, the metadata may have been rolled back, and these be the only copies.
            let has_stray =
                || broker.dir_handles().iter().any(|it| it.dir().has_strays_of(entry.topic_id, entry.partition));
            if known_topics.contains(&entry.topic_id) || !(is_stray || has_stray()) {
                if entry.severity == Severity::Incident {
                    let (topic, partition) = (&*entry.topic, entry.partition);
                    tracing::info!(
                        topic,
                        partition,
                        entry = &*kept.name,
                        "removing discarded records, because their topic is deleted"
                    );
                }
                deletions.push((kept.name.clone(), i64::MAX));
            }
            continue;
        };
        if topic.id == entry.topic_id {
            known_topics.insert(topic.id);
        }
        // A stray may be taken back whole, the offsets of a recreated mirror topic are those of other records, and restored
        // records have returned after their deletion.
        if is_stray || matches!(entry.reason, Reason::MirrorRecreated | Reason::Restored) {
            continue;
        }
        if entry.is_of_shortened_retention() {
            let key = (topic.id, entry.partition);
            // The request may also have reached this broker before it stopped leading.
            let local = broker.topics.partition_by_id(topic.id, entry.partition);
            deletions.extend(local.as_ref().and_then(|it| deletion(kept, it.retention_history().deleted_end())));
            if asks_leaders && !local.is_some_and(|it| it.is_leader()) {
                shortened.push((key, kept));
            }
            continue;
        }
        if entry.severity > Severity::Ordinary && may_be_trimmed_by_size(broker, topic, entry.partition) {
            continue;
        }
        match broker.topics.partition_by_id(topic.id, entry.partition) {
            Some(local) => deletions.extend(deletion(kept, local.log().log_start_offset())),
            None if asks_leaders => remote.push(((topic.id, entry.partition), kept)),
            None => {}
        }
    }
    let listed: HashSet<Uuid> = entries.iter().map(|kept| kept.entry.topic_id).collect();
    known_topics.retain(|id| listed.contains(id));
    let leaders = Leaders { broker, connection: Channel::broker, timeout: REMOTE_TIMEOUT };
    let partitions: HashSet<_> = remote.iter().map(|(partition, _)| *partition).collect();
    let starts: ByPartition<i64> = leaders.log_start_offsets(partitions).await;
    deletions.extend(remote.iter().filter_map(|(partition, kept)| deletion(kept, *starts.get(partition)?)));
    let partitions: HashSet<_> = shortened.iter().map(|(partition, _)| *partition).collect();
    let ends = leaders.deleted_ends(partitions).await;
    deletions.extend(shortened.iter().filter_map(|(partition, kept)| deletion(kept, *ends.get(partition)?)));
    deletions
}

fn replaced_strays(broker: &Broker, entries: &[Arc<Kept>]) -> Vec<Deletion> {
    let image = broker.topics.image();
    let deletion = |kept: &Arc<Kept>| {
        tracing::info!(entry = &*kept.name, "removing an expired stray, because its partition has a full ISR");
        (kept.name.clone(), i64::MAX)
    };
    entries.iter().filter(|kept| is_replaced_stray(&image, broker.node_id(), &kept.entry)).map(deletion).collect()
}

/// Whether the entry is a stray whose committed records another broker has. After a recovery of the quorum or an unclean
/// election, a full ISR does not show that. Nor does it for an only replica, which may have restarted empty.
fn is_replaced_stray(image: &Image, node: i32, entry: &Entry) -> bool {
    let topic = image.topic_by_id(entry.topic_id).filter(|_| entry.reason == Reason::Stray && !is_recovered(image));
    topic.and_then(|topic| topic.partitions.get(usize::try_from(entry.partition).ok()?)).is_some_and(|partition| {
        partition.replicas.len() > 1
            && partition.isr.len() == partition.replicas.len()
            && partition.isr.iter().any(|replica| *replica != node && image.is_active(*replica))
            && losses::last_uncertain_election(image, entry.topic_id, entry.partition).is_none()
    })
}

/// Whether `retention.bytes` may have moved the log start offset. The records that reuse the offsets of lost ones must not displace
/// those, and a follower cannot tell that from DeleteRecords, unless no record is left.
fn may_be_trimmed_by_size(broker: &Broker, topic: &TopicImage, index: i32) -> bool {
    let config = broker.topics.topic_by_id(topic.id).map(|topic| topic.config.shared_log());
    let state = usize::try_from(index).ok().and_then(|index| topic.partitions.get(index));
    let is_in_isr = state.is_some_and(|state| state.isr.contains(&broker.node_id()));
    let is_emptied = broker.topics.partition_by_id(topic.id, index).is_some_and(|local| {
        let log = local.log();
        is_in_isr && log.log_start_offset() == log.log_end_offset()
    });
    config.is_none_or(|config| config.delete && config.retention_bytes >= 0) && !is_emptied
}

fn deletion(kept: &Kept, log_start: i64) -> Option<Deletion> {
    (log_start > kept.entry.kept_from).then(|| (kept.name.clone(), log_start))
}

/// The topic with which the entry is deleted.
fn topic_of<'a>(image: &'a Image, entry: &Entry) -> Option<&'a Arc<TopicImage>> {
    if entry.topic_id.is_nil() || entry.reason == Reason::MirrorRecreated {
        image.topic(&entry.topic)
    } else {
        image.topic_by_id(entry.topic_id)
    }
}
