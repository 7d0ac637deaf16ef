//! Samples of the cluster's counters, and the rates between two of them.
//!
//! A broker without DescribeNode, such as Apache Kafka, has only message rates: the growth of its end offsets.

use std::collections::BTreeMap;
use std::time::Instant;

use jackdaw_client::{Client, ClientError, LATEST, human};
use serde::Serialize;

use crate::nodes::{self, ApiCounters, Counters, NodeStats};
use crate::offsets::{self, Key};
use crate::survey::{Cause, Survey, Unknown};

/// The counters of all active brokers at one time.
#[derive(Debug, Clone, Serialize)]
pub struct Sample {
    /// Milliseconds since 1970.
    pub(crate) time_ms: i64,
    /// The brokers that reported their statistics.
    pub(crate) nodes: BTreeMap<i32, NodeStats>,
    pub unknown: Vec<Unknown>,
    #[serde(skip)]
    taken: Instant,
    /// The leader and the end offset of each partition that one of the other brokers leads.
    #[serde(skip)]
    ends: BTreeMap<Key, (i32, i64)>,
}

/// Rates per second between two samples.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Rates {
    /// The time of the later sample, in milliseconds since 1970.
    pub time_ms: i64,
    /// The sum over the brokers whose rates are known.
    pub total: Traffic,
    /// The brokers that are in both samples and have not restarted between them.
    pub nodes: BTreeMap<i32, NodeRates>,
    /// See [`Rates::topic`] for the topics that are missing here.
    pub topics: BTreeMap<String, Traffic>,
    pub unknown: Vec<Unknown>,
    /// The traffic of a topic that no broker has listed.
    #[serde(skip)]
    unlisted: Traffic,
}

impl Rates {
    /// The traffic of any topic: zero if it is idle.
    pub fn topic(&self, name: &str) -> Traffic {
        self.topics.get(name).copied().unwrap_or(self.unlisted)
    }
}

/// The record traffic of clients, per second.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub struct Traffic {
    pub messages_in: Option<f64>,
    pub bytes_in: Option<f64>,
    pub bytes_out: Option<f64>,
}

impl Traffic {
    const IDLE: Traffic = Traffic { messages_in: Some(0.0), bytes_in: Some(0.0), bytes_out: Some(0.0) };

    fn between(earlier: Counters, later: Counters, seconds: f64) -> Traffic {
        Traffic {
            messages_in: Some(rate(earlier.messages_in, later.messages_in, seconds)),
            bytes_in: Some(rate(earlier.bytes_in, later.bytes_in, seconds)),
            bytes_out: Some(rate(earlier.bytes_out, later.bytes_out, seconds)),
        }
    }

    fn add(&mut self, more: Traffic) {
        let add = |sum: Option<f64>, more: Option<f64>| more.map(|more| more + sum.unwrap_or(0.0)).or(sum);
        self.messages_in = add(self.messages_in, more.messages_in);
        self.bytes_in = add(self.bytes_in, more.bytes_in);
        self.bytes_out = add(self.bytes_out, more.bytes_out);
    }
}

/// The rates of one broker, per second.
#[derive(Debug, Clone, Default, Serialize)]
pub struct NodeRates {
    pub traffic: Traffic,
    pub requests: Option<f64>,
    pub errors: Option<f64>,
    /// CPU time per second: 1.0 is one busy core.
    pub cpu: Option<f64>,
    /// The APIs with requests between the samples, by name, such as `Produce`.
    pub(crate) apis: BTreeMap<String, ApiRates>,
}

/// The requests of one API between two samples.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct ApiRates {
    pub(crate) requests: f64,
    pub(crate) errors: f64,
    pub(crate) mean_ms: f64,
    /// The upper bound of the latency bucket with the 99th percentile, or the highest bound if it is above that.
    pub(crate) p99_ms: Option<f64>,
}

/// Reads the counters of all active brokers.
pub async fn sample(client: &Client) -> Result<Sample, ClientError> {
    let (survey, brokers) = (Survey::new(client), client.nodes().await?);
    let nodes = nodes::describe(&survey, &brokers, true).await;
    let mut ends = BTreeMap::new();
    if nodes.len() < brokers.len() {
        let mut topics = client.topics().await?;
        for topic in topics.values_mut() {
            topic.partitions.retain(|_, partition| partition.leader >= 0 && !nodes.contains_key(&partition.leader));
        }
        let listed = offsets::list(&survey, &topics, &offsets::everywhere(&topics, &[LATEST])).await;
        survey.failed_many("the message rates of some partitions", &listed.errors);
        for (key, end) in listed.offsets(LATEST) {
            if let Some(partition) = topics.get(&key.0).and_then(|topic| topic.partitions.get(&key.1)) {
                ends.insert(key, (partition.leader, end));
            }
        }
    }
    Ok(Sample { time_ms: human::now_ms(), nodes, unknown: survey.take_unknown(), taken: Instant::now(), ends })
}

/// The rates between two samples.
pub fn between(earlier: &Sample, later: &Sample) -> Rates {
    let mut rates = Rates { time_ms: later.time_ms, unknown: later.unknown.clone(), ..Rates::default() };
    for (&id, now) in &later.nodes {
        let Some(before) = earlier.nodes.get(&id).filter(|before| before.uptime_ms < now.uptime_ms) else {
            let reason = "it has restarted, or is missing from the previous sample";
            rates.unknown.push(Unknown::because(format!("the rates of broker {id}"), Cause::Unavailable, reason));
            continue;
        };
        let seconds = (now.uptime_ms - before.uptime_ms) as f64 / 1000.0;
        for (name, &counters) in &now.topics {
            // A topic that is new in a complete list had no traffic before.
            let earlier = before.topics.get(name).copied().or((before.omitted_topics == 0).then(Counters::default));
            let traffic = earlier.map(|earlier| Traffic::between(earlier, counters, seconds));
            rates.topics.entry(name.clone()).or_default().add(traffic.unwrap_or_default());
        }
        rates.nodes.insert(id, node_rates(before, now, seconds));
    }
    let is_complete = rates.unknown.is_empty() && later.nodes.values().all(|node| node.omitted_topics == 0);
    if is_complete && !rates.nodes.is_empty() {
        rates.unlisted = Traffic::IDLE;
    }
    let seconds = later.taken.saturating_duration_since(earlier.taken).as_secs_f64();
    for (key, &(leader, end)) in later.ends.iter().filter(|_| seconds > 0.0) {
        // The end offset decreases if the topic was recreated.
        let Some(&(_, before)) = earlier.ends.get(key).filter(|(_, before)| *before <= end) else { continue };
        let traffic = Traffic { messages_in: Some((end - before) as f64 / seconds), ..Traffic::default() };
        rates.topics.entry(key.0.clone()).or_default().add(traffic);
        rates.nodes.entry(leader).or_default().traffic.add(traffic);
    }
    for node in rates.nodes.values() {
        rates.total.add(node.traffic);
    }
    rates
}

/// A counter that has decreased was reset, for example with a recreated topic, and has counted from zero since.
fn growth(earlier: u64, later: u64) -> u64 {
    later.checked_sub(earlier).unwrap_or(later)
}

fn rate(earlier: u64, later: u64, seconds: f64) -> f64 {
    growth(earlier, later) as f64 / seconds
}

fn node_rates(before: &NodeStats, now: &NodeStats, seconds: f64) -> NodeRates {
    let (unused, mut apis) = (ApiCounters::default(), BTreeMap::new());
    for (name, later) in &now.apis {
        let earlier = before.apis.get(name).unwrap_or(&unused);
        let requests = growth(earlier.requests, later.requests);
        if requests > 0 {
            let rates = ApiRates {
                requests: requests as f64 / seconds,
                errors: rate(earlier.errors, later.errors, seconds),
                mean_ms: growth(earlier.latency_sum_us, later.latency_sum_us) as f64 / 1000.0 / requests as f64,
                p99_ms: p99_us(earlier, later, &now.latency_bounds_us).map(|us| us as f64 / 1000.0),
            };
            apis.insert(name.clone(), rates);
        }
    }
    NodeRates {
        traffic: Traffic::between(before.traffic, now.traffic, seconds),
        requests: Some(apis.values().fold(0.0, |sum, api| sum + api.requests)),
        errors: Some(apis.values().fold(0.0, |sum, api| sum + api.errors)),
        cpu: before.cpu_time_ms.zip(now.cpu_time_ms).map(|(before, now)| rate(before, now, seconds) / 1000.0),
        apis,
    }
}

fn p99_us(earlier: &ApiCounters, later: &ApiCounters, bounds: &[u64]) -> Option<u64> {
    let before = |index: usize| earlier.latency_buckets.get(index).copied().unwrap_or(0);
    let counts: Vec<f64> =
        later.latency_buckets.iter().enumerate().map(|(index, &now)| growth(before(index), now) as f64).collect();
    let (wanted, mut seen) = (counts.iter().sum::<f64>() * 0.99, 0.0);
    let bucket = counts.iter().position(|count| {
        seen += count;
        seen > 0.0 && seen >= wanted
    })?;
    bounds.get(bucket).or(bounds.last()).copied()
}

#[cfg(test)]
mod tests;
