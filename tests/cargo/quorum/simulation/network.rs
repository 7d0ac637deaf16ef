//! A network that loses, delays, repeats and overtakes, and can be cut one way.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use jackdaw_quorum::{Call, CallError, Quorum, Target, Transport};
use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::time::Instant;

use crate::simulation::oracle::Ledger;

/// What the network does to messages.
#[derive(Clone, Copy, Default, Debug)]
pub struct Weather {
    pub loss: f64,
    pub repeat: f64,
    pub delay_ms: u64,
    /// No message takes less.
    pub least_ms: u64,
}

pub struct Net {
    seed: u64,
    created: Instant,
    pub weather: Weather,
    /// Ways that are cut.
    pub cut: BTreeSet<(u64, u64)>,
    /// By how much longer a message takes to or from a node.
    pub far: BTreeMap<u64, Duration>,
    /// The time that each byte of a request takes. It does not count towards the deadline.
    pub time_per_byte: Duration,
    pub nodes: BTreeMap<u64, Quorum<Ledger>>,
    /// A digest of the time, the link and the size of every message so far. It shows whether two runs are the same.
    pub digest: u64,
}

#[derive(Hash)]
enum Leg {
    Request,
    Duplicate,
    Response,
}

/// What happens to one message.
struct Fate {
    lost: bool,
    repeated: bool,
    delay: Duration,
}

impl Net {
    pub fn new(seed: u64) -> Arc<Mutex<Net>> {
        Arc::new(Mutex::new(Net {
            seed,
            created: Instant::now(),
            weather: Weather { delay_ms: 2, ..Weather::default() },
            cut: BTreeSet::new(),
            far: BTreeMap::new(),
            time_per_byte: Duration::ZERO,
            nodes: BTreeMap::new(),
            digest: 0,
        }))
    }

    /// Each message has its own generator, because tokio wakes the tasks of one instant in an order that no seed
    /// controls. With a shared generator, that order would decide which message gets which delay.
    fn fate(&mut self, from: u64, to: u64, leg: Leg, message: &Bytes) -> Fate {
        let mut hasher = DefaultHasher::new();
        (self.seed, self.created.elapsed(), from, to, leg, message.len()).hash(&mut hasher);
        self.digest = self.digest.wrapping_add(hasher.finish());
        let mut rng = SmallRng::seed_from_u64(hasher.finish());
        let Weather { loss, repeat, delay_ms, least_ms } = self.weather;
        let lost = self.cut.contains(&(from, to)) || rng.random_bool(loss);
        let repeated = rng.random_bool(repeat);
        let delay = Duration::from_micros(rng.random_range(50.max(least_ms * 1_000)..=delay_ms.max(1) * 1_000));
        let detour: Duration = [from, to].iter().filter_map(|id| self.far.get(id)).sum();
        Fate { lost, repeated, delay: delay + detour }
    }
}

/// One node's way to the others, for one of its lives.
pub struct Wire {
    pub from: u64,
    pub alive: Arc<AtomicBool>,
    pub net: Arc<Mutex<Net>>,
}

fn lost() -> CallError {
    CallError::NoResponse("lost".to_owned())
}

async fn deliver(net: Arc<Mutex<Net>>, to: u64, request: Bytes, delay: Duration) -> Result<Bytes, CallError> {
    tokio::time::sleep(delay).await;
    let node = net.lock().nodes.get(&to).cloned();
    match node {
        Some(node) => Ok(node.handle(request).await),
        None => Err(CallError::Unreachable(format!("node {to} is off"))),
    }
}

impl Transport for Wire {
    fn call(&self, target: Target, request: Bytes, deadline: Duration) -> Call<'_> {
        let (net, from, to, alive) = (Arc::clone(&self.net), self.from, target.id, Arc::clone(&self.alive));
        Box::pin(async move {
            if !alive.load(Ordering::SeqCst) {
                return Err(CallError::Unreachable("this machine is off".to_owned()));
            }
            let transfer = net.lock().time_per_byte * request.len() as u32;
            if !transfer.is_zero() {
                tokio::time::sleep(transfer).await;
            }
            let way = net.lock().fate(from, to, Leg::Request, &request);
            if way.lost {
                tokio::time::sleep(deadline).await;
                return Err(lost());
            }
            if way.repeated {
                let late = net.lock().fate(from, to, Leg::Duplicate, &request).delay * 20;
                tokio::spawn(deliver(Arc::clone(&net), to, request.clone(), late));
            }
            // The answering node goes on when the asking one has given up.
            let delivered = tokio::spawn(deliver(Arc::clone(&net), to, request, way.delay));
            let answer = tokio::time::timeout(deadline, delivered).await.map_err(|_| lost())?.map_err(|_| lost())??;
            let back = net.lock().fate(to, from, Leg::Response, &answer);
            tokio::time::sleep(back.delay).await;
            if back.lost { Err(lost()) } else { Ok(answer) }
        })
    }
}
