//! The *restore point* of a metadata checkpoint: a time before which every record that was appended to a tiered or backed-up
//! topic is in that checkpoint. A restore takes the group offsets from before it.
//!
//! The heads do not show that time, because that of an idle partition is as old as that of one whose uploads fail. So the leaders
//! report it for their partitions, and the active controller combines the reports.
//!
//! ```text
//! restore-points/OWNER-TOKEN            the cluster's history
//! restore-points/OWNER-TOKEN-BROKER     a leader's report
//! backup-times/OWNER-BROKER             from an earlier release: a history for the backups that one broker leads
//! ```

use bytes::{Buf, BufMut, Bytes};
use uuid::Uuid;

use crate::checkpoint::OffsetsId;
use crate::layout::envelope::{Malformed, decode, get_list, put_list};
use crate::{Error, Listed, Result, Store, seal};

const DIR: &str = "restore-points";
const EARLIER_DIR: &str = "backup-times";
const HISTORY_MAGIC: [u8; 4] = *b"JDBT";
const REPORT_MAGIC: [u8; 4] = *b"JDRR";
/// More than the checkpoints that the sweeper keeps by default.
const MAX_ENTRIES: usize = 256;
/// After the restore point, the kept copies of the group offsets are at most their age divided by this apart.
pub const AGE_PER_GAP: i64 = 8;
/// The times of objects are by the store's clock, and may be rounded down to seconds.
const CLOCK_MARGIN_MS: i64 = 5_000;

/// Rising versions of the metadata, each with its restore point in milliseconds since the epoch.
type History = Vec<(u64, i64)>;

/// The restore points of the partitions that one broker leads.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The version of the metadata from which it holds.
    pub version: u64,
    /// All topics of which it leads a partition.
    pub topics: Vec<TopicReport>,
}

/// One topic in a [`Report`].
#[derive(Debug, PartialEq, Eq)]
pub struct TopicReport {
    /// The topic's id.
    pub id: Uuid,
    /// The earliest restore point of these partitions; 0 if one is unknown.
    pub time_ms: i64,
    /// Their indexes and leader epochs.
    pub partitions: Vec<(i32, i32)>,
}

/// The objects of one owner. A missing or corrupt one proves nothing, which can only cause an earlier restore point.
pub struct RestorePoints<'a> {
    store: &'a Store,
    owner: u32,
    key: String,
}

impl<'a> RestorePoints<'a> {
    /// The objects of the owner with this number and token.
    pub fn of(store: &'a Store, owner: u32, token: Uuid) -> RestorePoints<'a> {
        RestorePoints { store, owner, key: format!("{DIR}/{owner}-{}", token.simple()) }
    }

    /// The restore point of the checkpoint of this version, if it is known.
    pub async fn at(&self, version: u64) -> Result<Option<i64>> {
        Ok(time_at(&self.history(&self.key).await?, version))
    }

    /// What an earlier release has recorded instead. It accounts for neither tiered topics nor changes of leader.
    pub async fn estimate_at(&self, version: u64) -> Result<Option<i64>> {
        let mut times = Vec::new();
        for object in self.store.list(EARLIER_DIR).await?.iter().filter(|it| owner_in(&it.key) == Some(self.owner)) {
            times.push(time_at(&self.history(&object.key).await?, version));
        }
        Ok(times.into_iter().min().flatten())
    }

    /// Raises the restore point from `version` on. It drops points after `now_ms`, which a wrong clock has written.
    pub async fn raise(&self, version: u64, time_ms: i64, now_ms: i64) -> Result<()> {
        let mut history = self.history(&self.key).await?;
        let entries = history.len();
        history.retain(|entry| entry.1 <= now_ms);
        if time_ms > time_at(&history, version).unwrap_or(0) {
            history.retain(|entry| entry.0 < version);
            history.push((version, time_ms));
        } else if history.len() == entries {
            return Ok(());
        }
        let mut body = Vec::new();
        put_list(&mut body, &history[history.len().saturating_sub(MAX_ENTRIES)..], |(version, time_ms), body| {
            body.put_u64(*version);
            body.put_i64(*time_ms);
        });
        self.store.put(&self.key, seal(HISTORY_MAGIC, &body)).await
    }

    /// Replaces the report of a broker.
    pub async fn put_report(&self, broker: i32, report: &Report) -> Result<()> {
        let mut body = report.version.to_be_bytes().to_vec();
        put_list(&mut body, &report.topics, |topic, body| {
            body.put_u128(topic.id.as_u128());
            body.put_i64(topic.time_ms);
            put_list(body, &topic.partitions, |(index, leader_epoch), body| {
                body.put_i32(*index);
                body.put_i32(*leader_epoch);
            });
        });
        self.store.put(&self.report_key(broker), seal(REPORT_MAGIC, &body)).await
    }

    /// Downloads the report of a broker.
    pub async fn report(&self, broker: i32) -> Result<Report> {
        let topic = |body: &mut Bytes| {
            Ok(TopicReport {
                id: Uuid::from_u128(body.try_get_u128()?),
                time_ms: body.try_get_i64()?,
                partitions: get_list(body, |body| Ok((body.try_get_i32()?, body.try_get_i32()?)))?,
            })
        };
        let report = |body: &mut Bytes| Ok(Report { version: body.try_get_u64()?, topics: get_list(body, topic)? });
        self.get(&self.report_key(broker), REPORT_MAGIC, report).await
    }

    /// The objects that no later owner has written, and that this one does not need. `reporters` are its brokers if it has
    /// backups, and otherwise none.
    pub async fn unused(&self, reporters: &[i32]) -> Result<Vec<Listed>> {
        let mut objects = self.store.list(DIR).await?;
        if reporters.is_empty() || objects.iter().any(|object| object.key == self.key) {
            objects.extend(self.store.list(EARLIER_DIR).await?);
        }
        let is_used = |key: &str| reporters.iter().any(|broker| key == self.key || key == self.report_key(*broker));
        objects.retain(|it| owner_in(&it.key).is_some_and(|owner| owner <= self.owner) && !is_used(&it.key));
        Ok(objects)
    }

    fn report_key(&self, broker: i32) -> String {
        format!("{}-{broker}", self.key)
    }

    async fn history(&self, key: &str) -> Result<History> {
        self.get(key, HISTORY_MAGIC, |body| get_list(body, |body| Ok((body.try_get_u64()?, body.try_get_i64()?)))).await
    }

    async fn get<T: Default>(
        &self,
        key: &str,
        magic: [u8; 4],
        parse: impl FnOnce(&mut Bytes) -> Result<T, Malformed>,
    ) -> Result<T> {
        match self.store.get(key).await.and_then(|sealed| decode(magic, key, sealed, parse)) {
            Err(Error::NotFound { .. } | Error::Corrupt { .. }) => Ok(T::default()),
            result => result,
        }
    }
}

fn time_at(history: &History, version: u64) -> Option<i64> {
    history.iter().rfind(|entry| entry.0 <= version).map(|entry| entry.1)
}

fn owner_in(key: &str) -> Option<u32> {
    key.split_once('/')?.1.split_once('-')?.0.parse().ok()
}

/// The superseded copies of group offsets that a restore needs at this restore point or a later one. `sorted` has all copies,
/// with the times of their uploads.
pub(crate) fn needed_offsets(sorted: &[(OffsetsId, i64)], point_ms: i64) -> impl Iterator<Item = OffsetsId> {
    let series = |id: &OffsetsId| (id.topic_id, id.partition, id.owner);
    let newest_ms = sorted.iter().map(|(_, time_ms)| *time_ms).max().unwrap_or(0);
    sorted.iter().zip(sorted.iter().skip(1)).filter_map(move |((copy, from_ms), (next, until_ms))| {
        // A power of two, so that the copies for longer periods are among those that were kept before.
        let period_ms = 1 << ((newest_ms - until_ms) / (AGE_PER_GAP + 1)).max(1).ilog2();
        let ends_period = from_ms / period_ms != until_ms / period_ms;
        let is_needed = until_ms + CLOCK_MARGIN_MS > point_ms && (*from_ms <= point_ms || ends_period);
        (series(copy) == series(next) && is_needed).then_some(*copy)
    })
}

#[cfg(test)]
mod tests;
