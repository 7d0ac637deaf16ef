//! Full disks and exhausted file descriptors, and the check that every node can create partitions again afterwards.

use std::time::{Duration, Instant};

use super::cluster_changes::numbers;
use super::multi_step::{Missed, STEP, Undo};
use super::nemesis::Nemesis;
use crate::run::admin::View;

/// What a log says when the system had no room, or no descriptors.
const NO_ROOM: &[&str] = &["os error 28", "No space left on device"];
const NO_FILES: &[&str] = &["os error 24", "Too many open files"];
/// Descriptors beyond those that are open.
const SPARE_FILES: u64 = 6;
/// Of one batch: blocks that were reserved ahead are soon used up.
const BATCH: usize = 256 << 10;
const BETWEEN: Duration = Duration::from_millis(200);
/// What the topics are called that show that a node is of use.
const OF_USE: &str = "of-use-";

impl Nemesis {
    /// Nothing more fits on the disk of a node, and it is asked for more: new topics and large records.
    pub(crate) async fn want_room(&mut self, node: usize, lasts: Duration) -> Result<String, Missed> {
        let before = self.node(node).log_len();
        self.want_more(node, lasts).await;
        let met = self.node(node).said_since(before, NO_ROOM);
        if met {
            Ok("the node ran out of disk space".to_owned())
        } else {
            Err(Missed("the node did not run out of disk space".to_owned()))
        }
    }

    /// A node may open hardly any file or connection more, and is asked to.
    pub(crate) async fn want_files(&mut self, node: usize, lasts: Duration) -> Result<String, Missed> {
        let before = self.node(node).log_len();
        let limit = self.node(node).limit_files(Some(SPARE_FILES))?;
        self.want_more(node, lasts).await;
        let met = self.node(node).said_since(before, NO_FILES);
        if met {
            Ok(format!("the node reached its limit of {limit} file descriptors"))
        } else {
            Err(Missed(format!("the node did not reach its limit of {limit} file descriptors")))
        }
    }

    async fn want_more(&mut self, node: usize, lasts: Duration) {
        let (deadline, other) = (Instant::now() + lasts, node % self.nodes.len() + 1);
        let bytes = numbers(0..1, BATCH, None);
        let mut names = Vec::new();
        while Instant::now() < deadline {
            self.topics_made += 1;
            let name = format!("wanted-{}", self.topics_made);
            // One half is asked of the node itself, the other of another one.
            let by = if self.topics_made.is_multiple_of(2) { node } else { other };
            let made = self.admin.create_by(by, &name, &[vec![node, other], vec![other, node]]).await;
            names.push(name.clone());
            if made.is_ok() {
                let _ = self.admin.send(&name, 0, &bytes, Duration::ZERO).await;
            }
            tokio::time::sleep(BETWEEN).await;
        }
        self.undo.push(Undo::Topics(names));
    }

    /// Whether each node, as it runs now, can have a topic made, and serve it; what is wrong with those that cannot.
    pub(crate) async fn each_is_of_use(&mut self) -> Vec<String> {
        let mut wrong = Vec::new();
        for node in 1..=self.nodes.len() {
            if let Err(why) = self.is_of_use(node).await {
                wrong.push(format!("node {node} cannot create a topic after all faults were healed: {why}"));
            }
        }
        // Whoever asks for all topics next must not be told of these.
        let deadline = Instant::now() + STEP;
        let lists = |view: &View| view.topics.keys().any(|name| name.starts_with(OF_USE));
        while self.admin.views().await.is_ok_and(|views| views.iter().any(lists)) && Instant::now() < deadline {
            tokio::time::sleep(BETWEEN).await;
        }
        wrong
    }

    async fn is_of_use(&mut self, node: usize) -> Result<(), String> {
        self.topics_made += 1;
        let name = format!("{OF_USE}{}", self.topics_made);
        let deadline = Instant::now() + STEP;
        while let Err(error) = self.admin.create_by(node, &name, &[vec![node]]).await {
            if Instant::now() > deadline {
                return Err(error.to_string());
            }
            tokio::time::sleep(BETWEEN).await;
        }
        // One replica cannot be two in sync: what is asked is whether it leads.
        let led = self.admin.end(&name, 0, STEP).await;
        let deleted = self.admin.delete(&[name], STEP).await;
        led.and(deleted.map(|()| 0)).map(drop).map_err(|error| error.to_string())
    }
}
