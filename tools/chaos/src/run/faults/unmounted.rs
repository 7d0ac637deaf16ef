//! Restarts a majority of the voters with empty directories, as if their disks were not mounted.

use std::time::{Duration, Instant};

use super::multi_step::{LOOK, STEP};
use super::nemesis::Nemesis;
use crate::run::exit::RunError;

/// What a node logs when it waits for the other voters, and what it prints when it serves.
const WAITS: &str = "has an empty metadata log";
const SERVES: &str = "ready: ";

impl Nemesis {
    /// Restarts `nodes` without their data, and gives the data back after `lasts`. None may serve meanwhile. Returns how many of
    /// them logged why they wait.
    pub(crate) async fn start_empty(&mut self, nodes: &[usize], lasts: Duration) -> Result<usize, RunError> {
        self.kill(nodes)?;
        let mut started = Vec::new();
        for &id in nodes {
            self.node(id).hide_data()?;
            started.push((id, self.node(id).log_len()));
            self.start(id)?;
        }
        tokio::time::sleep(lasts).await;
        let deadline = Instant::now() + STEP;
        while self.logged(&started, &[WAITS, SERVES]).len() < nodes.len() && Instant::now() < deadline {
            tokio::time::sleep(LOOK).await;
        }
        self.kill(nodes)?;
        for id in self.logged(&started, &[SERVES]) {
            self.complaints.push(format!("node {id} served clients although a majority of the voters had no data"));
        }
        nodes.iter().try_for_each(|id| self.node(*id).restore_data())?;
        Ok(self.logged(&started, &[WAITS]).len())
    }

    /// Of nodes with the lengths that their logs had, those that have logged one of the texts since.
    fn logged(&self, started: &[(usize, u64)], texts: &[&str]) -> Vec<usize> {
        started.iter().filter(|(id, length)| self.nodes[id - 1].said_since(*length, texts)).map(|(id, _)| *id).collect()
    }
}
