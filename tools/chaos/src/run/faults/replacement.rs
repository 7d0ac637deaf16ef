//! Replaces a broker or a disk with an empty one.

use std::time::{Duration, Instant};

use super::multi_step::{LOOK, Missed, Pair, STEP};
use super::nemesis::Nemesis;

impl Nemesis {
    /// A broker is struck off, and a new machine takes its id; the only replica that has everything dies before the new one
    /// could copy it.
    pub(crate) async fn replace_broker(&mut self, lasts: Duration) -> Result<String, Missed> {
        let pair = self.pair().await?;
        let Pair { leader, follower, .. } = pair;
        self.leave_alone(&pair).await?;
        self.take_out_or_complain(follower).await?;
        self.admin.unregister(follower, STEP).await?;
        self.node(follower).wipe()?;
        let between =
            move |from: usize, to: usize| (from, to) == (leader, follower) || (from, to) == (follower, leader);
        self.links.change(between, |link| link.cut = true);
        self.start(follower)?;
        self.bring_in().await;
        self.until_there(follower).await?;
        let who = self.who_follows(&pair, lasts.min(Duration::from_secs(4))).await?;
        let key = &pair.key.name;
        Ok(format!(
            "broker {follower} was replaced by an empty broker, then broker {leader}, with the only complete replica of {key}, was killed; {who}"
        ))
    }

    /// One disk of several fails while the broker runs, and is replaced by an empty one.
    pub(crate) async fn replace_disk(&mut self, node: usize, lasts: Duration) -> Result<String, Missed> {
        let held = self.node(node).held_by_last_disk();
        let before = self.node(node).log_len();
        self.node(node).last_disk()?.cut_power()?;
        tokio::time::sleep(lasts.min(Duration::from_secs(6))).await;
        let noticed = self.node(node).said_since(before, &["offline", "Input/output error", "Stopping serving"]);
        self.stop(node)?;
        self.node(node).last_disk()?.replace()?;
        if held == 0 {
            return Err(Missed(format!("the disk of node {node} held no partition")));
        }
        let noticed = if noticed { "" } else { "; the broker did not log the failure" };
        Ok(format!("the disk held {held} partitions{noticed}"))
    }

    /// Waits until a broker is one of the cluster's.
    async fn until_there(&mut self, node: usize) -> Result<(), Missed> {
        let deadline = Instant::now() + STEP;
        while !self.admin.brokers().await.unwrap_or_default().iter().any(|id| usize::try_from(*id) == Ok(node)) {
            if Instant::now() > deadline {
                return Err(Missed(format!("broker {node} did not register again within {} s", STEP.as_secs())));
            }
            tokio::time::sleep(LOOK).await;
        }
        Ok(())
    }
}
