//! Each node's own proof that its store is the one that the cluster has claimed. A node writes nothing without it.

use std::time::Duration;

use jackdaw_broker_core::config::saved::SavedSettings;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_broker_core::metadata::{lineage, snapshot};
use jackdaw_tiered::checkpoint::{CheckpointId, SettingsId};
use jackdaw_tiered::ownership::Claim;
use jackdaw_tiered::{Error, Store, owner};

use super::{advice, renewal};
use crate::broker::Broker;
use crate::spawn;
use crate::tiering::Tiering;

const FIRST_PAUSE: Duration = Duration::from_millis(50);
/// Failures are reported once the pause has doubled up to this. Before that, the controller may still be claiming.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);
/// The pauses between the checks for a checkpoint with this broker's registration.
const CHECKPOINT_PAUSES_MS: [u64; 10] = [10, 20, 50, 100, 200, 400, 500, 1000, 1000, 1000];

/// Confirms the claim without waiting for an upload, so that `doctor` reports a wrong URL, and keeps the broker's settings
/// in the bucket current.
pub(super) async fn run(broker: &Broker, tiering: &Tiering) {
    let mut pause = FIRST_PAUSE;
    loop {
        let mut result = confirm(broker, tiering).await;
        if result.is_ok() {
            let mut saved = tiering.checkpoints.saved_settings.lock().await;
            result = save_settings(broker, tiering, broker.topics.image().tiered.owner, &mut saved).await;
        }
        let next = if result.is_ok() { FIRST_PAUSE } else { (pause * 2).min(LONGEST_PAUSE) };
        if result.is_ok() {
            pause = LONGEST_PAUSE;
        }
        if pause == LONGEST_PAUSE {
            tiering.checkpoints.record("confirm that this cluster owns the bucket", result);
        }
        tokio::time::sleep(std::mem::replace(&mut pause, next)).await;
    }
}

/// Succeeds if this node's store has the cluster's token, and a newest checkpoint that is this cluster's and knows this broker.
/// After a success it sends no request until the owner changes; the active controller notices a later takeover.
pub(crate) async fn confirm(broker: &Broker, tiering: &Tiering) -> Result<(), String> {
    let status = &tiering.checkpoints;
    if status.is_confirmed(broker.topics.image().tiered.owner) {
        return Ok(());
    }
    // Concurrent uploaders share one check.
    let mut saved = status.saved_settings.lock().await;
    let owner = broker.topics.image().tiered.owner;
    if !status.is_confirmed(owner) {
        check(broker, tiering, owner).await?;
        *saved = None;
        save_settings(broker, tiering, owner, &mut saved).await?;
        test_conditional_writes(tiering, owner).await;
        recheck_backups(broker);
        status.set_confirmed(owner);
    }
    Ok(())
}

pub(super) fn claim_of(owner: Owner) -> Claim {
    Claim { number: owner.number, token: owner.token }
}

/// A store without them stays usable, because only simultaneous claims depend on them.
/// The store reports a failed request itself.
async fn test_conditional_writes(tiering: &Tiering, owner: Owner) {
    let (known, store) = (&tiering.checkpoints.has_conditional_writes, tiering.remote.store());
    if known.get().is_none()
        && let Ok(result) = owner::has_conditional_writes(store, claim_of(owner)).await
        && !*known.get_or_init(|| result)
    {
        tracing::warn!(
            url = store.url(),
            "the object store ignores conditional writes (If-None-Match): never start two restores, or two copies of this \
             cluster, at the same time"
        );
    }
}

/// Since the last confirmation, the bucket may have been emptied, or swept by another owner.
fn recheck_backups(broker: &Broker) {
    let registry = broker.topics.registry();
    for partition in registry.topics().flat_map(|topic| topic.partitions()).filter(|it| it.tier().has_backup()) {
        partition.tier().with_backup(|state| {
            if state.checked.take().is_some() {
                state.started_ms = None;
            }
        });
    }
}

async fn check(broker: &Broker, tiering: &Tiering, owner: Owner) -> Result<(), String> {
    let store = tiering.remote.store();
    if owner.token.is_nil() {
        return Err(
            "the active controller has not claimed it: set remote.log.storage.url on every controller".to_owned()
        );
    }
    match owner::check(store, owner.number, owner.token).await.map_err(|error| error.to_string())? {
        Err(reason) if owner.fenced => return Err(advice::explain(broker, tiering, owner, reason).await),
        Err(_) => {
            return Err(format!(
                "{} lacks this cluster's claim: give all nodes the same remote.log.storage.url, and check that the active \
                 controller can list and write it",
                store.url()
            ));
        }
        Ok(()) if owner.fenced => return Err("this cluster is fenced: the active controller logs why".to_owned()),
        Ok(()) => {}
    }
    tiering.checkpoints.reached_at.get_or_init(|| broker.clock.monotonic());
    if broker.cluster.roles().broker {
        await_registration_checkpoint(broker, store, owner).await?;
    }
    let Some(newest) = newest_checkpoint(store, owner, None).await? else { return Ok(()) };
    if owner::is_of_same_cluster(newest.tiered.owner.token, owner.token)
        && lineage::descends_from(broker.topics.quorum().catalog().image(), &newest)
    {
        return Ok(());
    }
    Err(format!(
        "checkpoint {}-{} has changes that this node lacks: waiting for the active controller",
        owner.number, newest.version
    ))
}

/// Waits for a checkpoint from after this broker's registration. A broker epoch is the metadata version of that registration.
async fn await_registration_checkpoint(broker: &Broker, store: &Store, owner: Owner) -> Result<(), String> {
    // The controller may have started at the same time.
    let extra_seconds = renewal::startup_wait(&broker.topics.image()).as_secs() as usize;
    for pause_ms in CHECKPOINT_PAUSES_MS.into_iter().chain(std::iter::repeat_n(1000, extra_seconds)) {
        if broker.topics.image().tiered.owner != owner {
            return Err("the owner has changed during the check".to_owned());
        }
        if let Ok(epoch) = u64::try_from(broker.lifecycle.epoch()) {
            let listed = CheckpointId::list(store).await.map_err(|error| error.to_string())?;
            if listed.iter().any(|(id, _)| id.owner == owner.number && id.version >= epoch) {
                return Ok(());
            }
        }
        tokio::time::sleep(Duration::from_millis(pause_ms)).await;
    }
    Err("no checkpoint has this broker's registration yet: check that the active controller can write the store"
        .to_owned())
}

/// Uploads the broker's settings unless they are the `saved` ones. Those of a dedicated controller apply to no topic.
async fn save_settings(
    broker: &Broker,
    tiering: &Tiering,
    owner: Owner,
    saved: &mut Option<SavedSettings>,
) -> Result<(), String> {
    let settings = SavedSettings::of(&broker.config());
    if broker.cluster.roles().broker && saved.as_ref() != Some(&settings) {
        let encoded = serde_json::to_vec(&settings).map_err(|error| error.to_string())?;
        let id = SettingsId { owner: owner.number, broker: broker.node_id() };
        id.put(tiering.remote.store(), &encoded).await.map_err(|error| error.to_string())?;
        *saved = Some(settings);
    }
    Ok(())
}

/// The newest intact checkpoint with the number of `owner`, unless that is `known`.
pub(super) async fn newest_checkpoint(
    store: &Store,
    owner: Owner,
    known: Option<CheckpointId>,
) -> Result<Option<Image>, String> {
    let mut listed = CheckpointId::list(store).await.map_err(|error| error.to_string())?;
    listed.retain(|(id, _)| id.owner == owner.number);
    while let Some((id, _)) = listed.pop()
        && Some(id) != known
    {
        let bytes = match id.get(store).await {
            Err(Error::Corrupt { .. }) => continue,
            result => result.map_err(|error| error.to_string())?,
        };
        let decoded = spawn::blocking(move || snapshot::decode(&bytes)).await.map_err(|error| error.to_string())?;
        return decoded.map(Some).map_err(|error| format!("checkpoint {id}: {error}"));
    }
    Ok(None)
}
