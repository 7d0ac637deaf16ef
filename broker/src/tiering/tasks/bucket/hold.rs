//! The hold on expiry and sweeping after a restore from the bucket, or from a backup of the directories. Either may have
//! a shorter retention than the original had. The hold is a dynamic setting, so it survives restarts and elections.

use std::io;
use std::sync::Arc;

use jackdaw_broker_core::config::remote::{DELETION_HOLD, HOLD_NOT_STARTED};
use jackdaw_broker_core::metadata::image::{Configs, Image};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::stamps;
use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_tiered::copy_marker::{CopyMarker, Origin};
use jackdaw_tiered::stamps::Stamps;

use super::POLL;
use crate::broker::Broker;
use crate::spawn;
use crate::tiering::{Tiering, stored};

const HOLD_MS: i64 = 24 * 3_600_000;

pub(super) fn is_held(broker: &Broker) -> bool {
    let until_ms = broker.config().log_deletion_hold_until_ms;
    until_ms == HOLD_NOT_STARTED || broker.clock.now_ms() < until_ms
}

/// Commits the end of a hold that has none yet, or a hold for a cluster that runs on copied directories. The day counts from
/// here, because the cluster may start long after the restore.
pub(super) async fn start(broker: &Arc<Broker>, tiering: &Tiering) -> Result<(), String> {
    let until_ms = broker.clock.now_ms() + HOLD_MS;
    let is_copy = with_marker(tiering, CopyMarker::origin).await? == Origin::Copy;
    let record = move |image: &Image| started(image, is_copy, until_ms);
    if record(broker.topics.quorum().catalog().image()).is_some() {
        let broker = broker.clone();
        let commit = move || broker.topics.change(|catalog| (record(catalog.image()).into_iter().collect(), ()));
        spawn::blocking(commit).await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
        let cause = if is_copy { "was started from a copy of its directories" } else { "was restored" };
        tracing::warn!(
            "this cluster {cause}, so for a day no record expires and no object is deleted: check the topics and \
             their retention, then run `jackdaw cluster confirm-restore`"
        );
    }
    if is_copy { with_marker(tiering, CopyMarker::write).await } else { Ok(()) }
}

fn started(image: &Image, is_copy: bool, until_ms: i64) -> Option<Record> {
    let current: i64 = image.cluster_configs.get(DELETION_HOLD).and_then(|it| it.trim().parse().ok()).unwrap_or(0);
    let shares_records = is_copy && stored::heads(image).any(|(_, head)| !head.is_empty());
    (current == HOLD_NOT_STARTED || shares_records).then(|| {
        let mut configs = Configs::clone(&image.cluster_configs);
        configs.insert(DELETION_HOLD.to_owned(), until_ms.max(current).to_string());
        Record::BrokerConfigsChanged { broker: None, configs }
    })
}

/// Returns when this node's directory is marked as an original. Only controllers have a marker, which is stored with the metadata.
pub(super) async fn mark_directory(broker: &Broker, tiering: &Tiering) {
    if !broker.cluster.roles().controller {
        return;
    }
    let mut first_stamp = None;
    loop {
        let result = try_mark(broker, tiering, &mut first_stamp).await;
        let is_marked = result == Ok(true);
        tiering.checkpoints.record("mark this node's directory", result.map(drop));
        if is_marked {
            return;
        }
        tokio::time::sleep(POLL).await;
    }
}

async fn try_mark(broker: &Broker, tiering: &Tiering, first_stamp: &mut Option<(Owner, u64)>) -> Result<bool, String> {
    let origin = with_marker(tiering, CopyMarker::origin).await?;
    match origin {
        Origin::Original => Ok(true),
        Origin::Copy if !follows_owner(broker, tiering, first_stamp).await? => Ok(false),
        Origin::Copy | Origin::Unmarked => with_marker(tiering, CopyMarker::write).await.map(|()| true),
    }
}

/// Whether another controller has renewed the claim since `first_stamp`, the bucket's latest at this node's startup. That
/// controller has placed any hold that is due, so this node must not place one when it is elected later.
async fn follows_owner(
    broker: &Broker,
    tiering: &Tiering,
    first_stamp: &mut Option<(Owner, u64)>,
) -> Result<bool, String> {
    let image = broker.topics.image();
    let owner = image.tiered.owner;
    if broker.cluster.is_active_controller() || !tiering.checkpoints.is_confirmed(owner) {
        return Ok(false);
    }
    let Some((_, first)) = first_stamp.filter(|(of, _)| *of == owner) else {
        let known = stamps::current(&image).map(|stamp| stamp.sequence);
        let latest = Stamps::of(tiering.remote.store(), owner.number, owner.token).latest(known).await;
        *first_stamp = Some((owner, latest.map_err(|error| error.to_string())?.unwrap_or(0)));
        return Ok(false);
    };
    // The metadata of a backup can be one stamp ahead of the bucket.
    Ok(stamps::current(&image).is_some_and(|stamp| stamp.sequence.saturating_sub(first) > 1))
}

async fn with_marker<T: Send + 'static>(
    tiering: &Tiering,
    operation: fn(&CopyMarker) -> io::Result<T>,
) -> Result<T, String> {
    let marker = tiering.copy_marker.clone();
    let run = move || operation(&marker).map_err(|error| format!("{}: {error}", marker.path().display()));
    spawn::blocking(run).await.map_err(|error| error.to_string())?
}
