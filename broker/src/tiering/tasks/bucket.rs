//! Keeps the bucket of tiered storage ready for a restore. The active controller uploads checkpoints of the metadata
//! and checks that the cluster still owns the bucket; `offsets` uploads the offsets of each group coordinator, and
//! `sweeper` deletes garbage.
//!
//! `jackdaw cluster restore` creates the next *owner* number in the store (`tiered/src/owner.rs`), turns the newest
//! checkpoint into records (`broker/core/src/controller/restore.rs`), and writes them as an import does. All restored
//! replicas are empty, so each leader restarts at its tiered end.
//!
//! # Invariants
//!
//! - Only the sweeper deletes objects (`tiered/src/sweep.rs`). An object is garbage if no head refers to it and no
//!   commit can any more: its generation is used, its leader epoch or owner is over, or its topic is deleted. That
//!   stays true, however late a deposed controller acts.
//! - A topic counts as deleted only if it was listed in the store before a majority confirmed the metadata that lacks
//!   it.
//! - Garbage is deleted after a checkpoint without it is stored, after the older checkpoints, and after a check that
//!   follows that upload has found no later owner. A restore reads its checkpoint after it has created its owner. So it
//!   never selects objects that the old cluster deletes.
//! - An owner is a number and a random token, so an empty cluster with the same id is fenced too, and so is a recovered
//!   quorum. No head changes while the metadata says so.
//! - A checkpoint contains no password, key or token (`broker/core/src/metadata/checkpoint.rs`).

mod offsets;
mod sweeper;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_broker_core::metadata::checkpoint;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_tiered::checkpoint::CheckpointId;
use jackdaw_tiered::owner::{self, Fenced};
use jackdaw_tiered::{Error, Remote, View};
use uuid::Uuid;

use crate::broker::Broker;
use crate::spawn;
use crate::tiering::{Tiering, view};

/// How often a node checks whether it has become the active controller, and the longest pause before a retry.
const POLL: Duration = Duration::from_secs(1);
/// The same while the cluster has no token, because uploads wait for that.
const UNCLAIMED_POLL: Duration = Duration::from_millis(50);
/// An unchanged checkpoint is uploaded again after this time, in case its object was lost.
const REFRESH: Duration = Duration::from_secs(3600);
/// The number of partitions whose records must be in a store before the cluster claims it again.
const SAMPLED_PARTITIONS: usize = 100;

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>, tiering: Arc<Tiering>) {
    tokio::join!(checkpoints(&broker, &tiering), offsets::run(&broker, &tiering), sweeper::run(&broker, &tiering));
}

fn checkpoint_interval(broker: &Broker) -> Duration {
    Duration::from_millis(broker.config().remote.checkpoint_interval_ms)
}

/// Whether the cluster has claimed the bucket and has not lost it.
fn may_write(owner: Owner) -> bool {
    !owner.token.is_nil() && !owner.fenced
}

async fn checkpoints(broker: &Arc<Broker>, tiering: &Tiering) {
    let mut uploaded = None;
    loop {
        // The first record of a cluster has to be that of its first broker.
        let is_active = broker.cluster.is_active_controller() && !broker.topics.image().brokers.is_empty();
        let result = if is_active { upload_checkpoint(broker, tiering, &mut uploaded).await } else { Ok(()) };
        if !is_active {
            tiering.checkpoints.current_at_ms.store(0, Ordering::Relaxed);
        }
        let interval = checkpoint_interval(broker);
        let pause = match (is_active, &result) {
            (true, Ok(())) => interval,
            (false, _) if broker.topics.image().tiered.owner.token.is_nil() => UNCLAIMED_POLL,
            _ => interval.min(POLL),
        };
        tiering.checkpoints.record("upload a checkpoint", result);
        tokio::time::sleep(pause).await;
    }
}

/// Checks the ownership, and uploads the metadata unless it is that of `uploaded`, the last upload with its monotonic time.
async fn upload_checkpoint(
    broker: &Arc<Broker>,
    tiering: &Tiering,
    uploaded: &mut Option<(CheckpointId, Duration)>,
) -> Result<(), String> {
    let store = tiering.remote.store();
    // The token is committed before its object is created, so a crash in between cannot fence the cluster by its own object.
    let claim = |owner: Owner| if owner.token.is_nil() { Owner { token: Uuid::new_v4(), ..owner } } else { owner };
    let before = change_owner(broker, claim).await?;
    let verdict = check_owner(broker, tiering, before).await.map_err(|error| error.to_string())?;
    let fenced = verdict.is_err();
    change_owner(broker, move |owner| Owner { fenced, ..owner }).await?;
    if let Err(reason) = verdict {
        if !before.fenced {
            tracing::error!(url = store.url(), %reason, "this cluster is fenced: it stops uploading and deleting objects");
        }
        return Err(reason.to_string());
    }
    let (now_ms, catalog) = (broker.clock.now_ms(), broker.topics.quorum().catalog());
    let id = CheckpointId { owner: before.number, version: catalog.image().version };
    if uploaded.is_none_or(|(last, at)| last != id || at + REFRESH <= broker.clock.monotonic()) {
        let encoded = spawn::blocking(move || checkpoint::encode(catalog.image())).await;
        id.put(store, &encoded.map_err(|error| error.to_string())?).await.map_err(|error| error.to_string())?;
        *uploaded = Some((id, broker.clock.monotonic()));
    }
    tiering.checkpoints.current_at_ms.store(now_ms, Ordering::Relaxed);
    Ok(())
}

/// Checks the ownership. A missing claim is created only in a store that has the cluster's oldest tiered records: a
/// directory that is not mounted, or a wrong URL, also looks like a new bucket.
async fn check_owner(broker: &Broker, tiering: &Tiering, owner: Owner) -> Result<Result<(), Fenced>, Error> {
    let remote = &tiering.remote;
    let verdict = owner::check(remote.store(), owner.number, owner.token).await?;
    if !matches!(verdict, Err(Fenced::Missing(_))) {
        return Ok(verdict);
    }
    let image = broker.topics.image();
    let views = image.tiered.heads().filter_map(|(topic, partition, head)| view(topic, partition, head));
    let views: Vec<View> = views.take(SAMPLED_PARTITIONS).collect();
    for view in views {
        match verify_oldest(remote, view).await {
            Err(Error::NotFound { .. }) => return Ok(verdict),
            result => result?,
        }
    }
    owner::claim(remote.store(), owner.number, owner.token).await
}

async fn verify_oldest(remote: &Remote, view: View) -> Result<(), Error> {
    match remote.segments_page(view).await?.first() {
        Some(oldest) => remote.verify(view.partition, oldest, false).await,
        None => Ok(()),
    }
}

/// Commits the owner that `change` returns, if it differs from the current one, and returns it.
async fn change_owner(broker: &Arc<Broker>, change: impl Fn(Owner) -> Owner + Send + 'static) -> Result<Owner, String> {
    let current = broker.topics.quorum().catalog().image().tiered.owner;
    if change(current) == current {
        return Ok(current);
    }
    let broker = broker.clone();
    let commit = move || {
        broker.topics.change(|catalog| {
            let before = catalog.image().tiered.owner;
            let owner = change(before);
            (if owner == before { Vec::new() } else { vec![Record::TieredOwnerChanged { owner }] }, owner)
        })
    };
    spawn::blocking(commit).await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}
