//! A compacted topic under load. The latest value of each key must survive compaction.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_client::ClientError;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::client::{ChaosClient, attempt};
use super::side_topics::{self, PATIENCE, PAUSE, SEGMENT_MS, Side};
use crate::run::admin::Admin;
use crate::run::faults::cluster_changes::{Numbered, numbers, send_once};
use crate::run::report::loss;

pub(crate) const TOPIC: &str = "latest";
const KEYS: i64 = 40;

/// The highest offset that was acknowledged for each key, with its value.
pub(crate) type Acknowledged = BTreeMap<i64, (i64, i64)>;

/// Makes the topic, and begins to write.
pub(crate) async fn start(
    admin: &mut Admin,
    bootstrap: &[String],
    seed: u64,
) -> Result<Side<Acknowledged>, ClientError> {
    let settings = [("cleanup.policy", "compact"), ("segment.ms", SEGMENT_MS), ("min.cleanable.dirty.ratio", "0.01")];
    let settings = settings.map(|(key, value)| (key.to_owned(), value.to_owned()));
    admin.create(TOPIC, 1, 3, &settings, PATIENCE).await?;
    let client = ChaosClient::new(bootstrap, seed);
    Ok(Side::start(|stop| write(client, seed, stop)))
}

async fn write(mut client: ChaosClient, seed: u64, stop: Arc<AtomicBool>) -> Acknowledged {
    let mut random = StdRng::seed_from_u64(seed);
    let mut acknowledged = Acknowledged::new();
    for value in 0.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let key = random.random_range(0..KEYS);
        // An attempt that was given up may be appended later: then that one is the last, at a higher offset.
        let bytes = numbers(value..value + 1, 60, Some(key));
        match attempt(send_once(&mut client, TOPIC, 0, -1, &bytes)).await {
            Ok(sent) => {
                let known = acknowledged.entry(key).or_insert((sent.offset, value));
                *known = (*known).max((sent.offset, value));
            }
            Err(_) => client.forget(),
        }
        tokio::time::sleep(PAUSE).await;
    }
    acknowledged
}

/// Reads what is left; each key whose last value is not there.
pub(crate) async fn judge(bootstrap: &[String], acknowledged: Option<Acknowledged>) -> Vec<String> {
    let Some(acknowledged) = acknowledged else {
        return vec!["the producer of the compacted topic failed".to_owned()];
    };
    match side_topics::read(bootstrap, TOPIC).await {
        Ok(left) => missing(&acknowledged, &left.records),
        Err(error) => vec![loss::unreadable(TOPIC, &error)],
    }
}

fn missing(acknowledged: &Acknowledged, found: &[Numbered]) -> Vec<String> {
    let survives = |key: i64, offset: i64, value: i64| {
        let is_it = |record: &&Numbered| record.key == Some(key) && record.offset >= offset;
        found.iter().find(is_it).is_some_and(|record| record.offset > offset || record.value == value)
    };
    let lost = acknowledged.iter().filter(|(key, (offset, value))| !survives(**key, *offset, *value));
    lost.map(|(key, (offset, value))| {
        format!("compaction lost the latest value of key {key}: {value}, acknowledged at offset {offset} of {TOPIC}-0")
    })
    .map(loss::mark)
    .collect()
}

#[cfg(test)]
mod tests;
