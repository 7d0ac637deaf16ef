//! Lowers `min.insync.replicas` under load. Records that a single replica acknowledged must survive its crash.

use std::time::{Duration, Instant};

use super::cluster_changes::Whose;
use super::multi_step::{LOOK, Missed, STEP, Undo};
use super::nemesis::Nemesis;

pub(crate) const MINIMUM: &str = "min.insync.replicas";

impl Nemesis {
    /// One of two replicas dies, the minimum becomes 1, the other one acknowledges alone and dies; the first comes back
    /// before it, and must not lead.
    pub(crate) async fn lower_minimum(&mut self, lasts: Duration) -> Result<String, Missed> {
        let pair = self.pair().await?;
        let topic = pair.key.topic.clone();
        let before = self.admin.own_setting(&topic, MINIMUM, STEP).await?;
        self.leave_alone(&pair).await?;
        let end = self.admin.end(&topic, pair.key.partition, STEP).await?;
        // First of all that is undone: until then nothing is acknowledged by fewer than before.
        self.undo.insert(0, Undo::Setting(Whose::Topic(topic.clone()), MINIMUM, before));
        self.admin.configure(&Whose::Topic(topic.clone()), &[(MINIMUM, Some("1".to_owned()))], STEP).await?;
        let deadline = Instant::now() + STEP;
        let alone = loop {
            let now = self.admin.end(&topic, pair.key.partition, STEP).await?;
            if now > end {
                break now - end;
            }
            if Instant::now() > deadline {
                return Err(Missed(format!("{} acknowledged no records with min.insync.replicas=1", pair.key.name)));
            }
            tokio::time::sleep(LOOK).await;
        };
        let (key, leader) = (&pair.key.name, pair.leader);
        let who = self.who_follows(&pair, lasts.min(Duration::from_secs(4))).await?;
        Ok(format!(
            "node {leader} acknowledged {alone} records of {key} as the only in-sync replica and was killed; {who}"
        ))
    }
}
