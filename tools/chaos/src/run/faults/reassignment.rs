//! Partition reassignments and leader elections under load.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rand::seq::SliceRandom;

use super::multi_step::Missed;
use super::nemesis::Nemesis;
use crate::run::exit::RunError;

impl Nemesis {
    /// New orders of the replicas of all partitions: the first of them is the preferred leader.
    pub(crate) async fn shuffle_leaders(&mut self) -> Result<(), RunError> {
        let topics = self.admin.topics().await.unwrap_or_default();
        let mut names: Vec<String> = self.keys.iter().map(|key| key.topic.clone()).collect();
        names.dedup();
        for name in names {
            let Some(topic) = topics.get(&name) else { continue };
            let mut to = BTreeMap::new();
            for (index, partition) in &topic.partitions {
                let mut replicas = partition.replicas.clone();
                replicas.shuffle(&mut self.random);
                to.insert(*index, replicas);
            }
            let _ = self.admin.reassign(&name, &to).await;
        }
        Ok(())
    }

    /// Moves partitions to fewer nodes and back: replicas are dropped and copied again.
    pub(crate) async fn reassign_all(&mut self, deadline: Instant) -> Result<String, Missed> {
        let mut moved = 0;
        let mut failed = None;
        let all: Vec<i32> = (1..=self.nodes.len()).filter_map(|id| i32::try_from(id).ok()).collect();
        let mut names: Vec<String> = self.keys.iter().map(|key| key.topic.clone()).collect();
        names.dedup();
        while Instant::now() < deadline {
            for size in [2, 3] {
                for name in &names {
                    let topics = self.admin.topics().await.unwrap_or_default();
                    let Some(topic) = topics.get(name) else { continue };
                    let mut to = BTreeMap::new();
                    for index in topic.partitions.keys() {
                        let mut replicas = all.clone();
                        replicas.shuffle(&mut self.random);
                        replicas.truncate(size);
                        to.insert(*index, replicas);
                    }
                    match self.admin.reassign(name, &to).await {
                        Ok(()) => moved += to.len(),
                        Err(error) => failed = Some(error.to_string()),
                    }
                }
                tokio::time::sleep(Duration::from_millis(1500)).await;
            }
        }
        told(moved, failed)
    }
}

fn told(moved: usize, failed: Option<String>) -> Result<String, Missed> {
    let failed = failed.map(|error| format!("; last error: {error}")).unwrap_or_default();
    let said = format!("{moved} reassignments{failed}");
    if moved > 0 { Ok(said) } else { Err(Missed(said)) }
}

#[cfg(test)]
mod tests;
