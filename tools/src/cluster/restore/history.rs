//! Reads the facts for the rule of ownership (`storage/tiered/src/ownership.rs`): which owners are confirmed, and whether one runs.

use std::collections::BTreeMap;
use std::time::Duration;

use jackdaw_broker_core::config::remote::{DELETION_HOLD, HOLD_NOT_STARTED};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::stamps;
use jackdaw_client::human;
use jackdaw_terminal::output::{self, CliError};
use jackdaw_tiered::checkpoint::CheckpointId;
use jackdaw_tiered::ownership::{self, Claim, Owners};
use jackdaw_tiered::stamps::Stamps;
use jackdaw_tiered::{Error, Store, owner};

use super::source::{self, Checkpoint, failed};
use crate::cluster::handover::POLL;

/// The newest intact checkpoint of an owner.
pub(crate) struct Newest {
    pub(crate) id: CheckpointId,
    time_ms: i64,
    pub(crate) image: Image,
}

/// The owners of a bucket with their checkpoints.
pub(crate) struct History<'a> {
    owners: &'a Owners,
    newest: BTreeMap<u32, Newest>,
}

impl<'a> History<'a> {
    pub(crate) async fn read(store: &Store, owners: &'a Owners) -> Result<History<'a>, CliError> {
        let (listed, mut newest) = (CheckpointId::list(store).await.map_err(failed)?, BTreeMap::new());
        for claim in owners.claims() {
            for &(id, time_ms) in listed.iter().rev().filter(|(id, _)| id.owner == claim.number) {
                let image = match source::image(store, id).await {
                    Err(Error::NotFound { .. } | Error::Corrupt { .. }) => continue,
                    image => image.map_err(failed)?,
                };
                if owner::is_of_same_cluster(image.tiered.owner.token, claim.token) {
                    newest.insert(claim.number, Newest { id, time_ms, image });
                    break;
                }
            }
        }
        Ok(History { owners, newest })
    }

    pub(crate) fn newest(&self, claim: Claim) -> Option<&Newest> {
        self.newest.get(&claim.number)
    }

    /// Whether this owner renews its claim while the command watches. An owner's first checkpoint lacks the interval of its
    /// renewals, so `assumed_ms` applies then.
    pub(crate) async fn is_running(&self, store: &Store, claim: Claim, assumed_ms: u64) -> Result<bool, CliError> {
        let stamp = self.newest(claim).and_then(|it| stamps::current(&it.image));
        renews_claim(store, claim, stamp.map_or(assumed_ms, |it| it.interval_ms)).await
    }

    /// See [`Owners::fallbacks`].
    pub(crate) fn fallbacks(&self, of: Claim) -> Vec<Claim> {
        self.owners.fallbacks(of, |claim| self.newest(claim).is_some_and(|it| !is_held(&it.image, it.time_ms)))
    }
}

fn is_held(image: &Image, time_ms: i64) -> bool {
    let until_ms = image.cluster_configs.get(DELETION_HOLD).and_then(|it| it.trim().parse::<i64>().ok());
    until_ms.is_some_and(|until_ms| until_ms == HOLD_NOT_STARTED || time_ms < until_ms)
}

/// The choice that the operator has, if `newest` is the checkpoint of an unconfirmed restore.
pub(super) async fn choice(store: &Store, newest: &Checkpoint) -> Result<Option<String>, CliError> {
    if !is_held(&newest.image, newest.time_ms) {
        return Ok(None);
    }
    let describe = |id: CheckpointId, time_ms: i64, image: &Image| {
        let offsets: i64 = image.topics().map(|topic| source::stored_offsets(image, topic.id)).sum();
        format!("--checkpoint {id} ({offsets} offsets, uploaded at {})", human::time_text(time_ms))
    };
    let history = History::read(store, &newest.owners).await?;
    let earlier = history.fallbacks(newest.writer()).into_iter().filter_map(|claim| history.newest(claim));
    let earlier: Vec<String> = earlier.map(|it| describe(it.id, it.time_ms, &it.image)).collect();
    Ok((!earlier.is_empty()).then(|| {
        format!(
            "the newest checkpoint is of an unconfirmed restore or recovery, so a restore requires a choice: pass {} to continue \
             that cluster, or {} for the state before it",
            describe(newest.id, newest.time_ms, &newest.image),
            earlier.join(" or ")
        )
    }))
}

/// How long ago this owner last renewed its claim, if it ever has.
pub(super) async fn stamp_age_ms(store: &Store, claim: Claim) -> Result<Option<i64>, CliError> {
    let latest = Stamps::of(store, claim.number, claim.token).latest_object().await.map_err(failed)?;
    Ok(latest.map(|it| (human::now_ms() - it.modified_ms).max(0)))
}

async fn renews_claim(store: &Store, claim: Claim, interval_ms: u64) -> Result<bool, CliError> {
    if stamp_age_ms(store, claim).await?.is_none_or(ownership::has_stopped) {
        return Ok(false);
    }
    let stamps = Stamps::of(store, claim.number, claim.token);
    let (first, deadline_ms) =
        (stamps.latest(None).await.map_err(failed)?, ownership::renewal_deadline_ms(interval_ms));
    if output::is_interactive() {
        output::complain(&format!("checking for {} s that the bucket's owner has stopped", deadline_ms.div_ceil(1000)));
    }
    // A timeout would take a slow store for a stopped owner.
    for _ in 0..Duration::from_millis(deadline_ms).as_millis().div_ceil(POLL.as_millis()) {
        tokio::time::sleep(POLL).await;
        if stamps.latest(first).await.map_err(failed)? > first {
            return Ok(true);
        }
    }
    Ok(false)
}
