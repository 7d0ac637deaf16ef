//! Fails the disk under a running leader, and fetches records that are not in its page cache.

use std::time::Duration;

use rustix::process::Signal;

use super::cluster_changes::read_numbers;
use super::multi_step::Missed;
use super::nemesis::Nemesis;
use crate::run::workloads::client::{ChaosClient, attempt};
use crate::run::workloads::load::Key;

/// How long the fetch gets to reach the frozen node, so that it competes with the first failing write.
const FETCH_ARRIVES: Duration = Duration::from_millis(200);
const LASTS_MAX: Duration = Duration::from_secs(6);

impl Nemesis {
    /// The broker must keep running, and serve no record that it could not read. Afterwards it is shut down, and its disk
    /// returns with everything that was synced.
    pub(crate) async fn fail_reads(&mut self, drawn: usize, lasts: Duration) -> Result<String, Missed> {
        let (node, key) = self.leader_on_last_disk(drawn).await?;
        let mut client = ChaosClient::new(&[self.plan.address(node)], 0);
        let mut fetch =
            async || attempt(async { read_numbers(client.get().await?, &key.topic, key.partition, 0).await }).await;
        // It connects. The result is of no use: the workloads check the records.
        let _ = fetch().await;
        let before = self.node(node).log_len();
        self.node(node).signal(Signal::STOP)?;
        let failed = self.node(node).fail_last_disk();
        let resume = async {
            tokio::time::sleep(FETCH_ARRIVES).await;
            self.node(node).signal(Signal::CONT)
        };
        let (_, resumed) = tokio::join!(fetch(), resume);
        tokio::time::sleep(lasts.min(LASTS_MAX)).await;
        let is_offline = self.node(node).said_since(before, &["offline", "Stopping serving"]);
        self.stop(node)?;
        self.node(node).note_lost_writes();
        self.node(node).last_disk()?.mount_again()?;
        failed.and(resumed)?;
        if !is_offline {
            return Err(Missed(format!("node {node} did not take the directory of {} offline", key.name)));
        }
        Ok(format!("node {node}, the leader of {}, took that log directory offline", key.name))
    }

    /// A node that leads a partition under load from the disk without its metadata: `drawn`, if it does.
    async fn leader_on_last_disk(&mut self, drawn: usize) -> Result<(usize, Key), Missed> {
        let topics = self.admin.topics().await?;
        let led = self.keys.iter().filter_map(|key| {
            let leader = usize::try_from(topics.get(&key.topic)?.partitions.get(&key.partition)?.leader).ok()?;
            self.nodes.get(leader.checked_sub(1)?)?.last_disk_holds(&key.name).then(|| (leader, key.clone()))
        });
        let found = led.min_by_key(|(leader, _)| *leader != drawn);
        found.ok_or_else(|| Missed("no partition under load is led from a second disk".to_owned()))
    }
}
