//! The active controller's part in owning the bucket: it claims the bucket, accepts one that is handed over, and fences the
//! cluster if the bucket is another's.

use std::sync::Arc;

use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_broker_core::metadata::{checkpoint, lineage};
use jackdaw_tiered::checkpoint::CheckpointId;
use jackdaw_tiered::owner::{self, Fenced, is_of_same_cluster};
use jackdaw_tiered::ownership::{Claim, Standing};
use jackdaw_tiered::{Error, probe};
use uuid::Uuid;

use super::{advice, claim, renewal};
use crate::broker::Broker;
use crate::spawn;
use crate::tiering::Tiering;

/// A token, a claim, the next owner number and its acceptance take one step each.
const MAX_STEPS: usize = 8;

/// The result of one comparison of the metadata with the store.
enum Step {
    Owned,
    Fenced(Fenced),
    /// Commit this owner, and compare again.
    Become(Owner),
}

/// What one node knows between its checks.
pub(super) struct Ownership<'a> {
    broker: &'a Arc<Broker>,
    tiering: &'a Tiering,
    /// The token that this node has drawn for its store, and has not stored there yet.
    unused_token: Option<Uuid>,
}

impl<'a> Ownership<'a> {
    pub(super) fn new(broker: &'a Arc<Broker>, tiering: &'a Tiering) -> Ownership<'a> {
        Ownership { broker, tiering, unused_token: None }
    }

    /// Commits whether the cluster is fenced, and returns the owner if it is not. `uploaded` is this node's last checkpoint.
    pub(super) async fn check(&mut self, uploaded: Option<CheckpointId>) -> Result<Owner, String> {
        let mut owner = self.broker.topics.quorum().catalog().image().tiered.owner;
        let was_fenced = owner.fenced;
        for _ in 0..MAX_STEPS {
            let step = match self.compare_claim(owner).await.map_err(|error| error.to_string())? {
                Step::Owned => match self.compare_history(owner, uploaded).await? {
                    Step::Owned if owner.fenced || uploaded.is_none() => {
                        self.supersede_undone(owner).await.map_err(|error| error.to_string())?
                    }
                    step => step,
                },
                step => step,
            };
            match step {
                Step::Become(next) => owner = self.commit(owner, next).await?,
                Step::Owned => {
                    if owner.fenced {
                        renewal::renew(self.broker, self.tiering, owner).await?;
                    }
                    return self.commit(owner, Owner { fenced: false, ..owner }).await;
                }
                Step::Fenced(reason) => {
                    self.commit(owner, Owner { fenced: true, ..owner }).await?;
                    let reason = advice::explain(self.broker, self.tiering, owner, reason).await;
                    if !was_fenced {
                        advice::log_fenced(self.tiering, &reason);
                    }
                    if let Err(error) = self.respond_to_probe(owner).await {
                        return Err(format!("{reason}. Cannot respond to abandon-bucket: {error}"));
                    }
                    return Err(reason);
                }
            }
        }
        Err("the store does not list the owner object that it has accepted".to_owned())
    }

    async fn compare_claim(&mut self, owner: Owner) -> Result<Step, Error> {
        let store = self.tiering.remote.store();
        if owner.token.is_nil() {
            return Ok(Step::Become(Owner { token: *self.unused_token.insert(Uuid::new_v4()), ..owner }));
        }
        if owner::check(store, owner.number, owner.token).await?.is_ok() {
            self.unused_token = None;
            return Ok(Step::Owned);
        }
        let owners = owner::list(store).await?;
        let offered = match owners.standing(claim::claim_of(owner)) {
            Standing::Owner => return Ok(Step::Become(owner)),
            Standing::Fenced(reason) => return Ok(Step::Fenced(reason)),
            Standing::Offered(Claim { number, token }) => Some(Owner { number, token, ..owner }),
            Standing::Unclaimed => None,
        };
        // `claim-bucket` has offered an empty store, to which the leaders upload their backups again.
        let is_move = offered.is_some_and(|it| it.number > owner.number && it.token != owner.token)
            && !advice::has_tiered_records(self.broker)
            && CheckpointId::list(store).await?.is_empty();
        // A directory that is not mounted, or a wrong URL, also looks like a new bucket.
        if !is_move && !advice::missing_records(self.broker, &self.tiering.remote, offered.is_some()).await?.is_empty()
        {
            return Ok(Step::Fenced(Fenced::Missing(owner.number)));
        }
        if let Some(offered) = offered {
            return Ok(Step::Become(offered));
        }
        // Each store gets its own token, so controllers with different URLs never make two stores valid at once. It is
        // committed before its object is created.
        if self.unused_token != Some(owner.token) {
            let token = owner::token_for_another_store(owner.token);
            return Ok(Step::Become(Owner { token: *self.unused_token.insert(token), ..owner }));
        }
        if !owners.is_empty() {
            // The cluster returns to an earlier store, in which an undone restore may have used its number.
            owner::hand_over(store, &owners, owner.number, owner.token).await?;
            return Ok(Step::Become(owner));
        }
        Ok(owner::claim(store, owner.number, owner.token).await?.map_or_else(Step::Fenced, |()| Step::Become(owner)))
    }

    /// Checks that this cluster has written the newest checkpoint of its owner number.
    async fn compare_history(&self, owner: Owner, uploaded: Option<CheckpointId>) -> Result<Step, String> {
        let quorum = self.broker.topics.quorum();
        let Some(newest) = claim::newest_checkpoint(self.tiering.remote.store(), owner, uploaded).await? else {
            return Ok(Step::Owned);
        };
        let is_own = is_of_same_cluster(newest.tiered.owner.token, owner.token);
        if is_own && lineage::descends_from(quorum.catalog().image(), &newest) {
            return Ok(Step::Owned);
        }
        // A deposed controller lacks the changes in its successor's checkpoint.
        if !quorum.is_confirmed().await {
            return Err("this node is no longer the active controller".to_owned());
        }
        if !is_own {
            // The owner object was deleted by hand. The next number sorts this cluster's objects after the abandoned ones.
            self.create_successor(owner, owner.token).await?;
            return Ok(Step::Become(owner));
        }
        if lineage::descends_from(quorum.catalog().image(), &newest) {
            return Ok(Step::Owned);
        }
        if uploaded.is_some_and(|id| id.owner == owner.number) {
            // An outdated copy ends here. Otherwise the other copy runs a release without stamps, and both have written, so
            // either may have records that the other would sweep. The successor fences the other.
            renewal::renew(self.broker, self.tiering, owner).await?;
            self.create_successor(owner, Uuid::new_v4()).await?;
        }
        // Another token keeps the cluster fenced, whatever its metadata becomes.
        Ok(Step::Become(Owner { token: Uuid::new_v4(), fenced: true, ..owner }))
    }

    /// Takes a number above the checkpoints of a restore whose owner object was deleted by hand. The sweeper and the reports of
    /// coverage expect the last checkpoint to be the owner's.
    async fn supersede_undone(&self, owner: Owner) -> Result<Step, Error> {
        let store = self.tiering.remote.store();
        if CheckpointId::list(store).await?.last().is_none_or(|(id, _)| id.owner <= owner.number) {
            return Ok(Step::Owned);
        }
        let owners = owner::list(store).await?;
        if owners.standing(claim::claim_of(owner)) == Standing::Owner {
            owner::hand_over(store, &owners, owner.number, owner.token).await?;
        }
        Ok(Step::Become(owner))
    }

    async fn create_successor(&self, owner: Owner, token: Uuid) -> Result<(), String> {
        let claimed = owner::claim(self.tiering.remote.store(), owner.number.saturating_add(1), token).await;
        claimed.map(drop).map_err(|error| error.to_string())
    }

    /// Sends the metadata to a command that checks it before it hands the bucket over.
    async fn respond_to_probe(&self, owner: Owner) -> Result<(), String> {
        let store = self.tiering.remote.store();
        let Some(id) = probe::pending(store, owner.token).await.map_err(|error| error.to_string())? else {
            return Ok(());
        };
        let catalog = self.broker.topics.quorum().catalog();
        let encoded =
            spawn::blocking(move || checkpoint::encode(catalog.image())).await.map_err(|error| error.to_string())?;
        probe::respond(store, owner.token, id, &encoded).await.map_err(|error| error.to_string())
    }

    /// Replaces the owner `before`, and fails if that is no longer the current one.
    async fn commit(&self, before: Owner, owner: Owner) -> Result<Owner, String> {
        if owner == before {
            return Ok(owner);
        }
        let broker = self.broker.clone();
        let commit = move || {
            broker.topics.change(|catalog| {
                let is_current = catalog.image().tiered.owner == before;
                (if is_current { vec![Record::TieredOwnerChanged { owner }] } else { Vec::new() }, is_current)
            })
        };
        let is_committed =
            spawn::blocking(commit).await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
        if is_committed { Ok(owner) } else { Err("another controller has changed the owner".to_owned()) }
    }
}
