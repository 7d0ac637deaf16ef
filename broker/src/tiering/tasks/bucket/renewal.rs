//! Renews the claim to the bucket, which decides between copies of one cluster: they have the same owner number and token.
//!
//! The active controller commits a *stamp*, the next sequence number with a random nonce, and then creates its object
//! conditionally. So after any crash, the bucket's latest stamp is the one in the metadata or its predecessor. A cluster that
//! finds any other has been overtaken by a copy, and gives up its token.
//!
//! # Invariants
//!
//! - A renewal comes between an upload and its commit, between reading the metadata and its checkpoint, and between a scan and
//!   its deletions. So whichever copy continues the sequence has those records and that metadata.
//! - No stamp is drawn before the bucket has its predecessor. Restarts and outages do not advance the sequence.
//! - A running owner renews at an interval, and a node waits longer than that after it first reaches the bucket. So a copy
//!   loses to a running owner that can reach it too, even if nothing has changed since the copy was taken.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::stamps::{self, Stamp};
use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_tiered::owner::{self, Fenced};
use jackdaw_tiered::stamps::Stamps;
use jackdaw_tiered::{Error, Store};
use uuid::Uuid;

use super::{POLL, advice};
use crate::broker::Broker;
use crate::spawn;
use crate::tiering::Tiering;
use crate::tiering::checkpoints::Renewal;

const JOB: &str = "write a stamp that renews the claim to the bucket";
const MIN_INTERVAL_MS: u64 = 500;
const MAX_INTERVAL_MS: u64 = jackdaw_tiered::ownership::MAX_RENEWAL_MS;

fn interval_ms(broker: &Broker) -> u64 {
    broker.config().remote.task_interval_ms.clamp(MIN_INTERVAL_MS, MAX_INTERVAL_MS)
}

/// How long a node that has started waits for the writer of the current stamp to renew it.
pub(super) fn startup_wait(image: &Image) -> Duration {
    let interval_ms = stamps::current(image).map_or(0, |stamp| stamp.interval_ms.min(MAX_INTERVAL_MS));
    Duration::from_millis(interval_ms + interval_ms.min(MAX_INTERVAL_MS / 3))
}

/// Renews the claim of an idle cluster.
pub(super) async fn run(broker: &Arc<Broker>, tiering: &Tiering) {
    loop {
        let (image, interval) = (broker.topics.image(), Duration::from_millis(interval_ms(broker)));
        let (owner, mut result) = (image.tiered.owner, Ok(()));
        if broker.cluster.is_active_controller() && !owner.fenced && stamps::current(&image).is_some() {
            let is_recent = |last: &Renewal| last.result.is_ok() && broker.clock.monotonic() < last.began + interval;
            let is_due = !tiering.checkpoints.renewal.lock().await.as_ref().is_some_and(is_recent);
            if is_due {
                result = renew(broker, tiering, owner).await;
            }
        }
        tiering.checkpoints.record(JOB, result);
        tokio::time::sleep(POLL.min(interval / 4)).await;
    }
}

/// Succeeds if the bucket has accepted a stamp that was drawn after this call began. Concurrent callers share one.
pub(crate) async fn renew(broker: &Arc<Broker>, tiering: &Tiering, owner: Owner) -> Result<(), String> {
    let called = broker.clock.monotonic();
    let mut last = tiering.checkpoints.renewal.lock().await;
    let of_owner = last.as_ref().filter(|last| last.owner == owner);
    if let Some(shared) = of_owner.filter(|last| last.began > called) {
        return shared.result.clone().map(drop);
    }
    let accepted = of_owner.and_then(|last| last.result.clone().ok());
    let began = broker.clock.monotonic();
    let result = Renewer { broker, tiering, owner }.renew(accepted).await;
    *last = Some(Renewal { owner, began, result: result.clone() });
    result.map(drop)
}

/// Whether the bucket has a stamp that this node's metadata lacks: the node lags, or a copy has overtaken its cluster.
pub(crate) async fn is_behind(broker: &Broker, store: &Store, owner: Owner) -> Result<bool, Error> {
    let known = || stamps::current(broker.topics.quorum().catalog().image()).map(|stamp| stamp.sequence);
    let latest = Stamps::of(store, owner.number, owner.token).latest(known()).await?;
    Ok(latest > known())
}

/// Whether `stamp` is the bucket's latest, after completing a renewal that was interrupted.
async fn settle(stored: &Stamps<'_>, stamp: Option<Stamp>) -> Result<bool, Error> {
    let latest = stored.latest(stamp.map(|stamp| stamp.sequence)).await?;
    let Some(stamp) = stamp else { return Ok(latest.is_none()) };
    match latest {
        Some(latest) if latest == stamp.sequence => Ok(stored.nonce(latest).await? == stamp.nonce),
        Some(latest) if latest.checked_add(1) != Some(stamp.sequence) => Ok(false),
        Some(latest) if stored.nonce(latest).await? != stamp.previous => Ok(false),
        _ => stored.append(stamp.sequence, stamp.nonce).await,
    }
}

struct Renewer<'a> {
    broker: &'a Arc<Broker>,
    tiering: &'a Tiering,
    owner: Owner,
}

impl Renewer<'_> {
    /// `accepted` is the stamp of this node's last renewal, if that succeeded.
    async fn renew(&self, accepted: Option<Stamp>) -> Result<Stamp, String> {
        let Renewer { broker, tiering, owner } = *self;
        let stored = Stamps::of(tiering.remote.store(), owner.number, owner.token);
        let catalog = broker.topics.quorum().catalog();
        if catalog.image().tiered.owner != owner {
            return Err("the owner has changed".to_owned());
        }
        let current = stamps::current(catalog.image());
        if accepted.is_none() || accepted != current {
            self.check_owner().await?;
            self.conclude(current, settle(&stored, current).await).await?;
        }
        if !tiering.checkpoints.has_waited.swap(true, Relaxed) {
            let now = broker.clock.monotonic();
            let until = *tiering.checkpoints.reached_at.get_or_init(|| now) + startup_wait(catalog.image());
            tokio::time::sleep(until.saturating_sub(now)).await;
        }
        let next = Stamp {
            sequence: current.map_or(0, |stamp| stamp.sequence) + 1,
            // A machine that was cloned with its memory may repeat the random numbers of the original.
            nonce: Uuid::new_v4().as_u64_pair().1 ^ broker.clock.now_ms().unsigned_abs(),
            previous: current.map_or(0, |stamp| stamp.nonce),
            interval_ms: interval_ms(broker),
        };
        self.commit(current, move |image| Record::StampsChanged(stamps::with_current(image, next))).await?;
        self.conclude(Some(next), stored.append(next.sequence, next.nonce).await).await?;
        Ok(next)
    }

    /// Fences the cluster unless `stamp` is the latest.
    async fn conclude(&self, stamp: Option<Stamp>, is_latest: Result<bool, Error>) -> Result<(), String> {
        let is_latest = is_latest.map_err(|error| error.to_string())?;
        // The stamps prove nothing after a restore, or in the directory under a lost mount.
        self.check_owner().await?;
        if is_latest {
            return Ok(());
        }
        // A deposed controller finds its successor's stamps too, but cannot commit this.
        let owner = Owner { token: Uuid::new_v4(), fenced: true, ..self.owner };
        self.commit(stamp, move |_| Record::TieredOwnerChanged { owner }).await?;
        let reason = advice::explain(self.broker, self.tiering, owner, Fenced::OtherCluster(owner.number)).await;
        advice::log_fenced(self.tiering, &reason);
        Err(reason)
    }

    async fn check_owner(&self) -> Result<(), String> {
        let checked = owner::check(self.tiering.remote.store(), self.owner.number, self.owner.token).await;
        checked.map_err(|error| error.to_string())?.map_err(|reason| reason.to_string())
    }

    /// Commits a record, and fails if the owner has changed or its stamp is no longer `expected`.
    async fn commit(
        &self,
        expected: Option<Stamp>,
        record: impl FnOnce(&Image) -> Record + Send + 'static,
    ) -> Result<(), String> {
        let (broker, owner) = (self.broker.clone(), self.owner);
        let commit = move || {
            broker.topics.store().change(|catalog| {
                let image = catalog.image();
                let is_current = image.tiered.owner == owner && stamps::current(image) == expected;
                (if is_current { vec![record(image)] } else { Vec::new() }, is_current)
            })
        };
        let is_committed =
            spawn::blocking(commit).await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
        if is_committed { Ok(()) } else { Err("the claim has changed during its renewal".to_owned()) }
    }
}
