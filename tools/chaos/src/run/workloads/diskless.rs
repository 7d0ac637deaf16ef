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
/// After the last fault, replication must use only the store for [`STABLE_FOR`] within this time. A leader backs off for up to 30 s.
const RESUME_WITHIN: Duration = Duration::from_secs(90);
const STABLE_FOR: Duration = Duration::from_secs(2);

/// What a run has exercised.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Activity {
    /// The phases that all topics have entered.
    pub(crate) switches: u32,
    /// The sum of each `jackdaw_diskless_NAME_total` over all nodes, without what a node counted just before it was killed.
    counters: BTreeMap<String, u64>,
    /// Whether all followers used the store again after the last fault.
    has_resumed: bool,
    /// The last sample, by node and name.
    #[serde(skip)]
    samples: BTreeMap<(usize, String), u64>,
}

impl Activity {
    pub(crate) fn count(&self, name: &str) -> u64 {
        self.counters.get(name).copied().unwrap_or(0)
    }

    /// The complaint of a run that has not tested diskless topics, or whose fallback has outlasted the faults.
    pub(crate) fn complaint(&self) -> Option<String> {
        let (switches, bytes) = (self.switches, self.count("downloaded_bytes"));
        if switches < 3 || bytes == 0 {
            return Some(format!(
                "diskless topics were not exercised: {switches} switches, and followers downloaded {bytes} bytes"
            ));
        }
        let seconds = RESUME_WITHIN.as_secs();
        (!self.has_resumed)
            .then(|| format!("replication through the store has not resumed {seconds} s after the last fault"))
    }

    /// Returns whether all nodes have responded.
    async fn scrape_all(&mut self, listeners: &[String]) -> bool {
        let mut is_complete = true;
        for (node, listener) in listeners.iter().enumerate() {
            match tokio::time::timeout(SCRAPE_EVERY, scrape(listener)).await {
                Ok(Ok(text)) => self.add_scrape(node, &text),
                _ => is_complete = false,
            }
        }
        is_complete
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

/// `listeners` has the metrics listener of each node. Stop it after the last fault, and before the producers.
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
        activity.scrape_all(&listeners).await;
    }
    let (deadline, mut is_enabled) = (Instant::now() + RESUME_WITHIN, false);
    while !activity.has_resumed && Instant::now() < deadline {
        let (downloaded, direct) = (activity.count("downloaded_bytes"), activity.count("fallback_bytes"));
        tokio::time::sleep(STABLE_FOR).await;
        activity.has_resumed = activity.scrape_all(&listeners).await
            && is_enabled
            && activity.count("downloaded_bytes") > downloaded
            && activity.count("fallback_bytes") == direct;
        is_enabled = is_enabled || switch(&mut client, &topics, true).await;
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
