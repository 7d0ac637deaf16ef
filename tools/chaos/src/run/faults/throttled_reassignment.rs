//! Kills the source or the target of a throttled partition reassignment.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt;

use super::cluster_changes::{Whose, numbers};
use super::multi_step::{Missed, STEP, Undo};
use super::nemesis::Nemesis;
use crate::run::report::loss;
use crate::run::workloads::load::{Key, key_name};

const TOPIC: &str = "moved";
/// Large enough to be under way for a while at [`RATE`].
const BATCHES: i64 = 16;
const BATCH: usize = 512 << 10;
/// Bytes a second.
const RATE: &str = "500000";
const RATES: [&str; 2] = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const LISTS: [&str; 2] = ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];

impl Nemesis {
    /// Gives a partition of two replicas another second one, slowly; the leader or the new one is killed meanwhile, and comes
    /// back.
    pub(crate) async fn move_throttled(&mut self, lasts: Duration) -> Result<String, Missed> {
        let key = Key { name: key_name(TOPIC, 0), topic: TOPIC.to_owned(), partition: 0 };
        self.admin.create(TOPIC, 1, 2, &[], STEP).await?;
        self.until(&key, "a full ISR", |found| found.in_sync.len() == 2).await?;
        while self.admin.end(TOPIC, 0, STEP).await? < BATCHES {
            self.admin.send(TOPIC, 0, &numbers(0..1, BATCH, None), STEP).await?;
        }
        let end = self.admin.end(TOPIC, 0, STEP).await?;
        for rate in RATES {
            self.undo.push(Undo::Setting(Whose::AllBrokers, rate, None));
            self.admin.configure(&Whose::AllBrokers, &[(rate, Some(RATE.to_owned()))], STEP).await?;
        }
        for list in LISTS {
            self.undo.push(Undo::Setting(Whose::Topic(TOPIC.to_owned()), list, None));
            self.admin.configure(&Whose::Topic(TOPIC.to_owned()), &[(list, Some("*".to_owned()))], STEP).await?;
        }
        let before = self.until(&key, "a leader", |found| found.leader > 0).await?;
        let new = (1..=self.nodes.len()).find(|id| !before.replicas.iter().any(|old| usize::try_from(*old) == Ok(*id)));
        let (source, target) =
            (usize::try_from(before.leader)?, new.ok_or(Missed("every node already has a replica".to_owned()))?);
        let to = vec![before.leader, i32::try_from(target)?];
        self.admin.reassign(TOPIC, &BTreeMap::from([(0, to.clone())])).await?;
        tokio::time::sleep(Duration::from_millis(self.random.random_range(500..3_000))).await;
        let is_moving = |replicas: &[i32]| replicas.len() > 2;
        let there = self.until(&key, "metadata", |_| true).await?;
        let (who, victim) = if self.random.random_bool(0.5) { ("source", source) } else { ("target", target) };
        self.kill(&[victim])?;
        tokio::time::sleep(lasts / 2).await;
        self.start(victim)?;
        tokio::time::sleep(lasts / 4).await;
        let now = self.admin.end(TOPIC, 0, STEP).await?;
        if now < end {
            self.complaints.push(loss::mark(format!(
                "{} had {end} records before a reassignment and has {now} after it",
                key.name
            )));
        }
        if !is_moving(&there.replicas) {
            return Err(Missed(format!("the reassignment of {} completed before a node was killed", key.name)));
        }
        Ok(format!(
            "{} was moving from node {source} to {target} at {RATE} bytes/s when the {who} was killed",
            key.name
        ))
    }
}
