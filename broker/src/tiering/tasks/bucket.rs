//! Keeps the bucket of tiered storage ready for a restore. The active controller uploads checkpoints of the metadata
//! and checks that the cluster still owns the bucket (`ownership`), and every node confirms that in its own store (`claim`).
//! `renewal` decides between copies of one cluster, and `advice` explains a fence.
//! `offsets` uploads the offsets of each group coordinator, and `restore_point` the time from before which a restore takes them.
//! `sweeper` deletes garbage unless there is a `hold`.
//!
//! `jackdaw cluster restore` creates the next *owner* number in the store (`storage/tiered/src/ownership.rs`), turns the newest
//! checkpoint into records (`broker/core/src/controller/restore.rs`), and writes them as an import does. All restored
//! replicas are empty, so each leader restarts at its tiered end.
//!
//! # Invariants
//!
//! - Only the sweeper deletes data (`storage/tiered/src/sweep.rs`). An object is garbage if no head refers to it and no
//!   commit can any more: its generation is used, its leader epoch or owner is over, or its topic is purged. That
//!   stays true, however late a deposed controller acts.
//! - A topic counts as purged only if it was listed in the store before a majority confirmed the metadata that lacks
//!   it. A soft-deleted topic keeps its heads (`tiering/stored.rs`), for the sweeper and for every change of the bucket or its owner.
//! - Garbage is deleted after a checkpoint without it is stored, after the older checkpoints, and after a check that
//!   follows that upload has found no later owner. A restore reads its checkpoint after it has created its owner. So it
//!   never selects objects that the old cluster deletes.
//! - An owner is a number and a random token, so an empty cluster with the same id is fenced too, and so is a recovered
//!   quorum. No head changes while the metadata says so.
//! - A node writes only to a store in which it has read the current token. Each store gets another token.
//! - A cluster whose metadata does not descend from the newest checkpoint is a started backup, and gives up its token.
//!   This covers controllers of earlier releases, which write no stamps.
//! - A broker uploads only after a checkpoint has its registration. A backup lacks every later registration, so it is
//!   recognized even if no checkpoint lists those uploads.
//! - A controller on a copied directory commits the hold before that checkpoint, which retention waits for too.
//! - A broker's settings are in the bucket before its first record, so a restore knows the inherited retention.
//! - A checkpoint contains no password, key or token (`broker/core/src/metadata/checkpoint.rs`).

mod advice;
pub(crate) mod claim;
mod hold;
mod offsets;
mod ownership;
pub(crate) mod renewal;
mod restore_point;
mod sweeper;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::{checkpoint, stamps};
use jackdaw_tiered::checkpoint::CheckpointId;

use self::ownership::Ownership;
use crate::broker::Broker;
use crate::spawn;
use crate::tiering::Tiering;

/// How often a node checks whether it has become the active controller, and the longest pause before a retry.
const POLL: Duration = Duration::from_secs(1);
/// The same while the cluster has no token, because uploads wait for that.
const UNCLAIMED_POLL: Duration = Duration::from_millis(50);
/// An unchanged checkpoint is uploaded again after this time, in case its object was lost.
const REFRESH: Duration = Duration::from_secs(3600);

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>, tiering: Arc<Tiering>) {
    tokio::join!(
        checkpoints(&broker, &tiering),
        claim::run(&broker, &tiering),
        hold::mark_directory(&broker, &tiering),
        renewal::run(&broker, &tiering),
        offsets::run(&broker, &tiering),
        restore_point::run(&broker, &tiering),
        sweeper::run(&broker, &tiering)
    );
}

fn checkpoint_interval(broker: &Broker) -> Duration {
    Duration::from_millis(broker.config().remote.checkpoint_interval_ms)
}

/// Whether tiered records may expire and objects may be deleted: the cluster owns the bucket, and no restore awaits confirmation.
pub(crate) fn may_delete(broker: &Broker, tiering: &Tiering) -> bool {
    tiering.checkpoints.is_confirmed(broker.topics.image().tiered.owner) && !hold::is_held(broker)
}

async fn checkpoints(broker: &Arc<Broker>, tiering: &Tiering) {
    let (mut ownership, mut uploaded) = (Ownership::new(broker, tiering), None);
    loop {
        let epoch = newest_broker_epoch(&broker.topics.image());
        let was_fenced = broker.topics.image().tiered.owner.fenced;
        // The first record of a cluster has to be that of its first broker.
        let is_active = broker.cluster.is_active_controller() && !broker.topics.image().brokers.is_empty();
        let result =
            if is_active { upload_checkpoint(broker, tiering, &mut ownership, &mut uploaded).await } else { Ok(()) };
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
        if is_active {
            // The uploads of a broker that registers wait for the next checkpoint.
            let is_unchanged =
                |image: &Image| newest_broker_epoch(image) == epoch && image.tiered.owner.fenced == was_fenced;
            broker.topics.call_while(is_unchanged, tokio::time::sleep(pause)).await;
        } else {
            tokio::time::sleep(pause).await;
        }
    }
}

fn newest_broker_epoch(image: &Image) -> Option<i64> {
    image.brokers.values().map(|broker| broker.registration.epoch).max()
}

/// Checks the ownership, and uploads the metadata unless it is that of `uploaded`, the last upload with its monotonic time.
async fn upload_checkpoint(
    broker: &Arc<Broker>,
    tiering: &Tiering,
    ownership: &mut Ownership<'_>,
    uploaded: &mut Option<(CheckpointId, Duration)>,
) -> Result<(), String> {
    let store = tiering.remote.store();
    let owner = ownership.check(uploaded.map(|(id, _)| id)).await?;
    hold::start(broker, tiering).await?;
    let (now_ms, catalog) = (broker.clock.now_ms(), broker.topics.quorum().catalog());
    let id = CheckpointId { owner: owner.number, version: stamps::content_version(catalog.image()) };
    if uploaded.is_none_or(|(last, at)| last != id || at + REFRESH <= broker.clock.monotonic()) {
        renewal::renew(broker, tiering, owner).await?;
        let encoded = spawn::blocking(move || checkpoint::encode(catalog.image())).await;
        id.put(store, &encoded.map_err(|error| error.to_string())?).await.map_err(|error| error.to_string())?;
        *uploaded = Some((id, broker.clock.monotonic()));
    }
    tiering.checkpoints.current_at_ms.store(now_ms, Ordering::Relaxed);
    Ok(())
}
