//! A client with short timeouts, which reconnects to any available broker after a failure.

use std::collections::BTreeMap;
use std::time::Duration;

use jackdaw_client::{Client, ClientError};
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

use super::load::Key;

/// How long one request may take, with all that it needs to be sent.
pub(crate) const ATTEMPT: Duration = Duration::from_secs(3);
/// How long it may take to find anybody.
const CONNECT: Duration = Duration::from_secs(1);

/// Connections to the cluster, made when they are needed.
pub struct ChaosClient {
    bootstrap: Vec<String>,
    random: StdRng,
    client: Option<Client>,
    /// The highest leader epoch that is known of each key: whoever names one of before has not heard of it yet.
    epochs: BTreeMap<String, i32>,
}

impl ChaosClient {
    /// One that is given a single broker asks no other: what it hears is what that one says.
    pub fn new(bootstrap: &[String], seed: u64) -> ChaosClient {
        let random = StdRng::seed_from_u64(seed);
        ChaosClient { bootstrap: bootstrap.to_vec(), random, client: None, epochs: BTreeMap::new() }
    }

    /// The client of now; connected first if there is none. Whom it asks first is drawn by lot: the last one may be frozen.
    pub async fn get(&mut self) -> Result<&Client, ClientError> {
        if self.client.is_none() {
            self.bootstrap.shuffle(&mut self.random);
            let connecting = tokio::time::timeout(CONNECT, Client::connect(&self.bootstrap)).await;
            let client = connecting.unwrap_or_else(|_| Err(late(CONNECT)))?;
            self.client = Some(if self.bootstrap.len() == 1 { client.stay() } else { client });
        }
        self.client.as_ref().ok_or_else(|| late(CONNECT))
    }

    /// Who leads a key, never one of an earlier epoch than is known: such a leader lacks what came since, and does not know it.
    pub(crate) async fn leader(&mut self, key: &Key) -> Result<i32, ClientError> {
        let (leader, epoch) = self.get().await?.leader_and_epoch(&key.topic, key.partition).await?;
        self.learn(&key.name, epoch);
        if epoch < self.epoch(&key.name) { Err(ClientError::NoLeader { what: key.name.clone() }) } else { Ok(leader) }
    }

    /// The highest leader epoch that is known of a key; -1 for none.
    pub(crate) fn epoch(&self, key: &str) -> i32 {
        self.epochs.get(key).copied().unwrap_or(-1)
    }

    /// There is a leader of this epoch, or was.
    pub(crate) fn learn(&mut self, key: &str, epoch: i32) {
        let known = self.epoch(key).max(epoch);
        self.epochs.insert(key.to_owned(), known);
    }

    /// Drops all connections, and what is known of leaders.
    pub fn forget(&mut self) {
        self.client = None;
    }
}

pub(crate) fn late(after: Duration) -> ClientError {
    ClientError::Timeout { address: "the cluster".to_owned(), api: "this attempt", after }
}

/// Bounds an attempt.
pub async fn attempt<T>(work: impl Future<Output = Result<T, ClientError>>) -> Result<T, ClientError> {
    tokio::time::timeout(ATTEMPT, work).await.unwrap_or_else(|_| Err(late(ATTEMPT)))
}
