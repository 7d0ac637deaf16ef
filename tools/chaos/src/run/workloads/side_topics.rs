//! Shared code for topics that delete records or use weaker acks. Each has one partition, one producer, and its own check at the end
//! of the run.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use jackdaw_client::{Client, ClientError, EARLIEST, LATEST, READ_UNCOMMITTED};
use tokio::task::JoinHandle;

use super::client::late;
use crate::run::faults::cluster_changes::{Numbered, read_numbers};

/// Between two records.
pub(crate) const PAUSE: Duration = Duration::from_millis(50);
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);
/// Segments are closed, and so can be cleaned or deleted, after this time.
pub(crate) const SEGMENT_MS: &str = "2000";

/// A writer, and what it was told: `T`.
pub(crate) struct Side<T> {
    writer: JoinHandle<T>,
    stop: Arc<AtomicBool>,
}

impl<T: Send + 'static> Side<T> {
    /// Begins to write; `write` ends when what it is given is set.
    pub(crate) fn start<W>(write: impl FnOnce(Arc<AtomicBool>) -> W) -> Side<T>
    where
        W: Future<Output = T> + Send + 'static,
    {
        let stop = Arc::new(AtomicBool::new(false));
        Side { writer: tokio::spawn(write(Arc::clone(&stop))), stop }
    }

    /// Stops the writer: what it was told, unless it failed.
    pub(crate) async fn stop(self) -> Option<T> {
        self.stop.store(true, Ordering::Relaxed);
        self.writer.await.ok()
    }
}

/// What is left of a log, from its first offset to the one behind its last.
pub(crate) struct Left {
    pub(crate) start: i64,
    pub(crate) end: i64,
    pub(crate) records: Vec<Numbered>,
}

/// Reads all that is left of such a topic.
pub(crate) async fn read(bootstrap: &[String], topic: &str) -> Result<Left, ClientError> {
    let client = Client::connect(bootstrap).await?;
    let deadline = Instant::now() + PATIENCE;
    loop {
        match read_once(&client, topic, deadline).await {
            // What it begins with may be deleted just now.
            Err(_) if Instant::now() < deadline => {
                client.forget_leader(topic).await;
                tokio::time::sleep(PAUSE).await;
            }
            read => return read,
        }
    }
}

async fn read_once(client: &Client, topic: &str, deadline: Instant) -> Result<Left, ClientError> {
    let (start, end) = (offset(client, topic, EARLIEST).await?, offset(client, topic, LATEST).await?);
    let (mut at, mut records) = (start, Vec::new());
    while at < end {
        if Instant::now() > deadline {
            return Err(late(PATIENCE));
        }
        let (found, next) = read_numbers(client, topic, 0, at).await?;
        records.extend(found);
        at = next;
    }
    Ok(Left { start, end: at, records })
}

async fn offset(client: &Client, topic: &str, which: i64) -> Result<i64, ClientError> {
    let found = client.list_offsets(topic, &[(0, which)], READ_UNCOMMITTED).await?;
    Ok(found.get(&0).copied().unwrap_or(0))
}
