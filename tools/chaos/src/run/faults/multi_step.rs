//! Helpers for faults with several steps, and the cleanup that reverts their changes.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::{Duration, Instant};

use jackdaw_client::{Partition, Topic};
use rand::RngExt;
use rand::seq::SliceRandom;

use super::cluster_changes::Whose;
use super::nemesis::Nemesis;
use crate::run::workloads::load::Key;

/// How long one step may take before the story is given up.
pub(crate) const STEP: Duration = Duration::from_secs(20);
/// Between two looks at whether it is done.
pub(crate) const LOOK: Duration = Duration::from_millis(50);

/// Why a story did not come to its point.
#[derive(Debug)]
pub(crate) struct Missed(pub(crate) String);

impl<E: Display> From<E> for Missed {
    fn from(error: E) -> Missed {
        Missed(error.to_string())
    }
}

/// What has to be as it was, when all nodes are there again.
#[derive(Debug, Clone)]
pub(crate) enum Undo {
    Setting(Whose, &'static str, Option<String>),
    Replicas(Key, Vec<i32>),
    Topics(Vec<String>),
}

/// A partition that two nodes hold, none of which is the active controller: so a majority remains when one of them is gone.
pub(crate) struct Pair {
    pub(crate) key: Key,
    pub(crate) leader: usize,
    pub(crate) follower: usize,
}

impl Nemesis {
    /// Asks for a partition until it is as wanted.
    pub(crate) async fn until(
        &mut self,
        key: &Key,
        what: &str,
        is_so: impl Fn(&Partition) -> bool,
    ) -> Result<Partition, Missed> {
        let deadline = Instant::now() + STEP;
        loop {
            let topics: BTreeMap<String, Topic> = self.admin.topics().await.unwrap_or_default();
            let found = topics.get(&key.topic).and_then(|topic| topic.partitions.get(&key.partition));
            match found {
                Some(partition) if is_so(partition) => return Ok(partition.clone()),
                _ if Instant::now() > deadline => {
                    let now = found.map_or_else(|| "unknown".to_owned(), |partition| format!("{partition:?}"));
                    return Err(Missed(format!(
                        "timed out waiting for {} to have {what}; its state is {now}",
                        key.name
                    )));
                }
                _ => tokio::time::sleep(LOOK).await,
            }
        }
    }

    /// Leaves one of the partitions under load to two nodes; afterwards it has its replicas again.
    pub(crate) async fn pair(&mut self) -> Result<Pair, Missed> {
        let key = self.keys[self.random.random_range(0..self.keys.len())].clone();
        let controller = self.controller(1).await;
        let before = self.until(&key, "a full ISR", |found| found.in_sync.len() == found.replicas.len()).await?;
        let mut two: Vec<usize> = (1..=self.nodes.len()).filter(|id| *id != controller).collect();
        two.shuffle(&mut self.random);
        let ids: Vec<i32> = two.iter().take(2).filter_map(|id| i32::try_from(*id).ok()).collect();
        self.undo.push(Undo::Replicas(key.clone(), before.replicas));
        self.admin.reassign(&key.topic, &BTreeMap::from([(key.partition, ids.clone())])).await?;
        let is_pair = |found: &Partition| {
            let both = |list: &[i32]| list.len() == 2 && ids.iter().all(|id| list.contains(id));
            both(&found.replicas) && both(&found.in_sync) && ids.contains(&found.leader)
        };
        let found = self.until(&key, "exactly two replicas, both in the ISR", is_pair).await?;
        let is_leader = |id: &usize| i32::try_from(*id) == Ok(found.leader);
        let (leader, follower) = if is_leader(&two[0]) { (two[0], two[1]) } else { (two[1], two[0]) };
        Ok(Pair { key, leader, follower })
    }

    /// Kills the follower of a pair; returns when the leader is the only one in sync.
    pub(crate) async fn leave_alone(&mut self, pair: &Pair) -> Result<(), Missed> {
        self.kill(&[pair.follower])?;
        let leader = i32::try_from(pair.leader)?;
        self.until(&pair.key, "only its leader in the ISR", |found| found.in_sync == [leader]).await?;
        Ok(())
    }

    /// Kills the leader of a pair while the other one is there, and tells who leads afterwards.
    pub(crate) async fn who_follows(&mut self, pair: &Pair, lasts: Duration) -> Result<String, Missed> {
        self.kill(&[pair.leader])?;
        self.start(pair.follower)?;
        let leader = i32::try_from(pair.leader)?;
        self.until(&pair.key, "a different leader or none", |found| found.leader != leader).await?;
        self.leader_after(&pair.key, lasts).await
    }

    /// Waits, and reports which node leads a partition then.
    pub(crate) async fn leader_after(&mut self, key: &Key, wait: Duration) -> Result<String, Missed> {
        tokio::time::sleep(wait).await;
        let found = self.until(key, "metadata", |_| true).await?;
        Ok(if found.leader < 0 {
            "the partition then had no leader".to_owned()
        } else {
            format!("node {} was then the leader", found.leader)
        })
    }

    /// Undoes what stories have changed; what cannot be undone is a complaint.
    pub(crate) async fn undo(&mut self) {
        for undo in std::mem::take(&mut self.undo) {
            let done = match &undo {
                Undo::Setting(whose, key, value) => self.admin.configure(whose, &[(*key, value.clone())], STEP).await,
                Undo::Replicas(key, replicas) => {
                    let to = BTreeMap::from([(key.partition, replicas.clone())]);
                    self.admin.reassign_within(&key.topic, &to, STEP).await
                }
                Undo::Topics(names) => self.admin.delete(names, STEP).await,
            };
            if let Err(error) = done {
                self.complaints
                    .push(format!("could not revert a change within {} s: {undo:?}: {error}", STEP.as_secs()));
            }
        }
    }
}
