//! Kills a voter while it installs a metadata snapshot.

use std::time::{Duration, Instant, SystemTime};

use rand::RngExt;

use super::cluster_changes::Whose;
use super::multi_step::{Missed, STEP, Undo};
use super::nemesis::Nemesis;
use crate::run::environment::node::NO_SNAPSHOT_BYTES;

/// A setting of any length that does nothing while no rate is set.
const LONG: &str = "follower.replication.throttled.replicas";
/// So many changes of so many items are more than what controllers keep beside a snapshot: see [`crate::run::environment::node::SNAPSHOT_BYTES`].
const CHANGES: usize = 30;
const ITEMS: usize = 2_000;
/// How long a node may take from its start to the snapshot.
const ARRIVAL: Duration = Duration::from_secs(10);
const LOOK: Duration = Duration::from_millis(1);

impl Nemesis {
    /// While a node is down, the metadata change so much that it needs a snapshot; it is killed as soon as that arrives,
    /// again and again.
    pub(crate) async fn kill_installing(&mut self, node: usize, lasts: Duration) -> Result<String, Missed> {
        let deadline = Instant::now() + lasts;
        let whose = Whose::Topic(self.keys[0].topic.clone());
        self.undo.push(Undo::Setting(whose.clone(), LONG, None));
        let (mut tried, mut met) = (0, 0);
        self.node(node).snapshot_bytes = NO_SNAPSHOT_BYTES;
        while tried == 0 || Instant::now() < deadline {
            tried += 1;
            self.kill(&[node])?;
            for change in 0..CHANGES {
                let items: Vec<String> = (0..ITEMS).map(|item| format!("{item}:{}", change + 1)).collect();
                self.admin.configure(&whose, &[(LONG, Some(items.join(",")))], STEP).await?;
            }
            let started = SystemTime::now();
            self.start(node)?;
            let waits = Instant::now() + ARRIVAL;
            while !self.node(node).has_new_snapshot(started) && Instant::now() < waits {
                tokio::time::sleep(LOOK).await;
            }
            met += usize::from(self.node(node).has_new_snapshot(started));
            tokio::time::sleep(LOOK * self.random.random_range(0..10)).await;
        }
        self.kill(&[node])?;
        let said = format!("killed during a snapshot installation in {met} of {tried} attempts");
        if met > 0 { Ok(said) } else { Err(Missed(said)) }
    }
}
