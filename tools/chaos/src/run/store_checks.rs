//! The workloads and the final checks that `--tiered`, `--diskless` and `--backup` add to a run.

use std::collections::BTreeSet;
use std::sync::Arc;

use jackdaw_log_tools::bucket::AuditBucket;

use super::environment::node::Target;
use super::exit::RunError;
use super::faults::nemesis::Nemesis;
use super::report::bucket;
use super::report::restores::{self, Snapshot};
use super::report::verdict::Ended;
use super::workloads::consumer::Read;
use super::workloads::diskless::{self, Activity};
use super::workloads::load::{Load, key_name};
use super::workloads::replayer::{self, Replayed};
use super::workloads::side_topics::Side;
use super::workloads::table::{self, Model};
use super::workloads::{compacted_topic, offset_checks};

/// The running workloads. Each is missing without its option.
pub(super) struct StoreChecks {
    replayer: Option<Side<Replayed>>,
    diskless: Option<Side<Activity>>,
    /// The result of `diskless`, which ends before the others.
    activity: Option<Activity>,
    table: Option<Side<Model>>,
    snapshots: Option<Side<Vec<Snapshot>>>,
}

/// What they have observed.
pub(super) struct Observed {
    replayed: Replayed,
    diskless: Option<Activity>,
    table: Option<Model>,
    snapshots: Vec<Snapshot>,
}

impl StoreChecks {
    pub(super) async fn start(nemesis: &mut Nemesis, load: &Arc<Load>, seconds: u64) -> Result<StoreChecks, RunError> {
        let Load { drawn, bootstrap, seed, .. } = &**load;
        let table = if drawn.backup { Some(table::start(&mut nemesis.admin, bootstrap, *seed).await?) } else { None };
        let listeners = (1..=drawn.nodes).map(|id| nemesis.plan.metrics_address(id)).collect();
        let topics = topics(load).into_iter().map(str::to_owned).collect();
        let backups = nemesis.store.as_ref().filter(|_| drawn.backup);
        Ok(StoreChecks {
            replayer: drawn.tiered.then(|| replayer::start(load)),
            diskless: drawn.diskless.then(|| diskless::start(bootstrap, topics, listeners)),
            activity: None,
            table,
            snapshots: backups.map(|store| restores::take_snapshots(Arc::clone(&store.s3), seconds)),
        })
    }

    /// Waits until diskless topics replicate through the store again. That needs healed faults and running producers.
    pub(super) async fn await_recovery(&mut self) -> Result<(), RunError> {
        self.activity = stop(self.diskless.take(), "switching diskless.enable").await?;
        Ok(())
    }

    pub(super) async fn stop(self, nemesis: &mut Nemesis) -> Result<Observed, RunError> {
        if nemesis.store.is_some() {
            bucket::delete_topic(&mut nemesis.admin).await?;
        }
        Ok(Observed {
            replayed: stop(self.replayer, "the replayer").await?.unwrap_or_default(),
            diskless: self.activity,
            table: stop(self.table, "a producer of the table").await?,
            snapshots: stop(self.snapshots, "copying the bucket").await?.unwrap_or_default(),
        })
    }
}

impl Observed {
    /// Adds its findings to `ended`, which has the high watermarks. `read` is the final read of all records.
    pub(super) async fn judge(
        mut self,
        audit: AuditBucket,
        nemesis: &mut Nemesis,
        load: &Load,
        read: &Read,
        ended: &mut Ended,
    ) {
        let Some(store) = &nemesis.store else { return };
        ended.complaints.append(&mut self.replayed.judge(read));
        ended.complaints.extend(self.diskless.as_ref().and_then(Activity::complaint));
        ended.diskless = self.diskless;
        if load.drawn.tiered {
            ended.left_out.extend(bucket::not_exercised(&mut nemesis.admin, &load.keys).await);
        }
        let ends = uploaded_ends(load, ended);
        ended.bucket = Some(bucket::check(audit, &store.s3.config(), &ends, &mut ended.complaints).await);

        let (Some(model), Target::Jackdaw(program)) = (&self.table, &nemesis.plan.target) else { return };
        let end = ends.iter().find(|(name, _)| *name == key_name(table::TOPIC, 0)).map_or(i64::MAX, |(_, end)| *end);
        self.snapshots.push(store.s3.objects());
        ended.restores =
            restores::check(program, &nemesis.plan.out, self.snapshots, (model, end), &mut ended.complaints);
        if ended.restores.iter().all(|restored| restored.compacted == 0) {
            ended.left_out.push("no restored backup had been replaced after a compaction".to_owned());
        }
    }
}

async fn stop<T: Send + 'static>(side: Option<Side<T>>, what: &str) -> Result<Option<T>, RunError> {
    let Some(side) = side else { return Ok(None) };
    side.stop().await.map(Some).ok_or_else(|| RunError::Broken(format!("{what} failed")))
}

/// The topics that have load throughout the run.
fn topics(load: &Load) -> BTreeSet<&str> {
    let side = [offset_checks::RECENT, offset_checks::MIXED, compacted_topic::TOPIC];
    load.all_keys().map(|key| key.topic.as_str()).chain(side).chain(load.drawn.backup.then_some(table::TOPIC)).collect()
}

/// The high watermarks of the partitions that are tiered or backed up.
fn uploaded_ends(load: &Load, ended: &Ended) -> Vec<(String, i64)> {
    let mut uploaded = topics(load);
    uploaded.retain(|topic| load.drawn.backup || load.drawn.tiered && *topic != compacted_topic::TOPIC);
    let is_uploaded = |name: &str| name.rsplit_once('-').is_some_and(|(topic, _)| uploaded.contains(topic));
    ended.ends.iter().filter(|(name, ..)| is_uploaded(name)).map(|(name, end, _)| (name.clone(), *end)).collect()
}
