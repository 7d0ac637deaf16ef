//! Switches `diskless.enable` both ways throughout a run, and verifies from the nodes' metrics that followers used the bucket.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use jackdaw_client::RESOURCE_TOPIC;
use serde::Serialize;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::client::{ChaosClient, attempt};
use super::side_topics::Side;

/// Whether the topics are diskless, and for how many milliseconds. The shortest phases end while uploads are in flight.
const PHASES: [(bool, u64); 8] =
    [(true, 1_500), (false, 500), (true, 9_000), (false, 0), (true, 6_000), (false, 3_000), (true, 0), (false, 1_000)];
const SCRAPE_EVERY: Duration = Duration::from_millis(500);

/// What a run has exercised.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Activity {
    /// The phases that all topics have entered.
    pub(crate) switches: u32,
    /// The sum of each `jackdaw_diskless_NAME_total` over all nodes, without what a node counted just before it was killed.
    counters: BTreeMap<String, u64>,
    /// The last sample, by node and name.
    #[serde(skip)]
    samples: BTreeMap<(usize, String), u64>,
}

impl Activity {
    pub(crate) fn count(&self, name: &str) -> u64 {
        self.counters.get(name).copied().unwrap_or(0)
    }

    /// The complaint of a run that has not tested diskless topics.
    pub(crate) fn complaint(&self) -> Option<String> {
        let (switches, bytes) = (self.switches, self.count("downloaded_bytes"));
        (switches < 3 || bytes == 0).then(|| {
            format!("diskless topics were not exercised: {switches} switches, and followers downloaded {bytes} bytes")
        })
    }

    fn add_scrape(&mut self, node: usize, scrape: &str) {
        let counters = scrape.lines().filter_map(|line| line.strip_prefix("jackdaw_diskless_")?.split_once("_total "));
        for (name, value) in counters.filter_map(|(name, value)| Some((name, value.parse::<u64>().ok()?))) {
            let previous = self.samples.insert((node, name.to_owned()), value).unwrap_or(0);
            // A counter decreases when its node restarts.
            *self.counters.entry(name.to_owned()).or_default() += value.checked_sub(previous).unwrap_or(value);
        }
    }
}

/// `listeners` has the metrics listener of each node.
pub(crate) fn start(bootstrap: &[String], topics: Vec<String>, listeners: Vec<String>) -> Side<Activity> {
    let client = ChaosClient::new(bootstrap, 0);
    Side::start(|stop| run(client, topics, listeners, stop))
}

async fn run(mut client: ChaosClient, topics: Vec<String>, listeners: Vec<String>, stop: Arc<AtomicBool>) -> Activity {
    let (mut activity, mut due) = (Activity::default(), Instant::now());
    while !stop.load(Ordering::Relaxed) {
        let (is_enabled, lasts_ms) = PHASES[activity.switches as usize % PHASES.len()];
        if Instant::now() >= due && switch(&mut client, &topics, is_enabled).await {
            activity.switches += 1;
            due = Instant::now() + Duration::from_millis(lasts_ms);
            continue;
        }
        tokio::time::sleep(SCRAPE_EVERY).await;
        for (node, listener) in listeners.iter().enumerate() {
            if let Ok(Ok(text)) = tokio::time::timeout(SCRAPE_EVERY, scrape(listener)).await {
                activity.add_scrape(node, &text);
            }
        }
    }
    activity
}

/// Returns whether all topics have the setting.
async fn switch(client: &mut ChaosClient, topics: &[String], is_enabled: bool) -> bool {
    let change = [("diskless.enable", Some(if is_enabled { "true" } else { "false" }))];
    for topic in topics {
        let resource = (RESOURCE_TOPIC, topic.as_str());
        let altered = async { client.get().await?.controller().await?.alter_configs(resource, &change, false).await };
        if attempt(altered).await.is_err() {
            client.forget();
            return false;
        }
    }
    true
}

async fn scrape(listener: &str) -> std::io::Result<String> {
    let (mut stream, mut response) = (TcpStream::connect(listener).await?, String::new());
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").await?;
    stream.read_to_string(&mut response).await?;
    Ok(response)
}
