//! Decides a request on a state that is current enough for it, and commits its change.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jackdaw_broker_core::config::schemas::{TOPIC, is_managed};
use jackdaw_broker_core::metadata::read_only;
use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_schemas::api::{self, ApiError, Code, Environment, Outcome, Permissions, Request};
use jackdaw_schemas::registry::{Record, Registry};
use tokio::sync::{Mutex, Semaphore};

use super::follower::RETRY_PAUSE;
use super::permissions::{Caller, SubjectAcls};
use super::state::{BRIEF_TIMEOUT, LOG_TIMEOUT, Snapshot};
use super::{leader, topic};
use crate::broker::Broker;
use crate::coordinator::batches;
use crate::spawn;

/// The requests that parse, compare or list at the same time.
const THREADS: usize = 2;
const UPKEEP_INTERVAL: Duration = Duration::from_secs(1);

/// Why records were not committed.
enum WriteError {
    /// Nothing was appended. The request has to be decided again.
    Outdated(String),
    /// They may still be committed.
    Unknown(String),
    Rejected(ApiError),
}

pub(super) struct Requests {
    broker: Arc<Broker>,
    threads: Arc<Semaphore>,
    /// This node's writes would only conflict with each other.
    writing: Mutex<()>,
}

type Call = Arc<(Request, Caller)>;

fn unavailable(reason: String) -> ApiError {
    Code::Store.because(format!("The registry {reason}"))
}

impl Requests {
    pub(super) fn new(broker: Arc<Broker>) -> Requests {
        Requests { broker, threads: Arc::new(Semaphore::new(THREADS)), writing: Mutex::new(()) }
    }

    /// The body of the response.
    pub(super) async fn respond(&self, request: Request, caller: Caller) -> Result<String, ApiError> {
        let (schemas, call) = (&self.broker.schemas, Arc::new((request, caller)));
        if call.0.reads_immutable_data()
            && let Ok(known) = decide(&self.broker, &schemas.snapshot.load().registry, &call)
        {
            return Ok(known.body);
        }
        let snapshot = match schemas.current_if_available(BRIEF_TIMEOUT).await {
            Ok(snapshot) => snapshot,
            Err(_) => {
                if call.0.accepts_outdated_state()
                    && let Ok(known) = self.decide(&schemas.snapshot.load_full(), &call).await
                    && known.records.is_empty()
                {
                    return Ok(known.body);
                }
                let caps = self.broker.config().timer_caps;
                schemas.current(caps).await.map_err(unavailable)?
            }
        };
        let outcome = self.decide(&snapshot, &call).await?;
        if outcome.records.is_empty() { Ok(outcome.body) } else { self.commit(&call, snapshot, outcome).await }
    }

    async fn decide(&self, snapshot: &Arc<Snapshot>, call: &Call) -> Result<Outcome, ApiError> {
        // The work keeps its permit if the client disconnects.
        let permit = self.threads.clone().acquire_owned().await;
        let (broker, snapshot, call) = (self.broker.clone(), snapshot.clone(), call.clone());
        let decided = spawn::blocking(move || {
            let _permit = permit;
            decide(&broker, &snapshot.with_safe_ids(&broker.topics.image()), &call)
        });
        decided.await.map_err(|error| unavailable(format!("has failed: {error}")))?
    }

    async fn commit(&self, call: &Call, snapshot: Arc<Snapshot>, outcome: Outcome) -> Result<String, ApiError> {
        let (schemas, clock) = (&self.broker.schemas, &self.broker.clock);
        let (mut decided, mut is_uncertain) = (Some((snapshot, outcome)), false);
        let _writing = match self.writing.try_lock() {
            Ok(guard) => guard,
            Err(_) => {
                // The other write outdates it, and a queue must not hold its memory.
                decided = None;
                self.writing.lock().await
            }
        };
        let deadline = clock.monotonic() + LOG_TIMEOUT;
        loop {
            let (snapshot, outcome) = match decided.take() {
                Some(decided) => decided,
                None => {
                    let caps = self.broker.config().timer_caps;
                    let snapshot = schemas.current(caps).await.map_err(unavailable)?;
                    // A deletion that did take effect fails when it is repeated.
                    let outcome = self.decide(&snapshot, call).await.map_err(|error| match is_uncertain {
                        true => Code::Timeout.because(format!("The change may have been applied. Now: {error}")),
                        false => error,
                    })?;
                    (snapshot, outcome)
                }
            };
            let reason = match self.write(&snapshot, outcome.records).await {
                Ok(()) => return Ok(outcome.body),
                Err(WriteError::Rejected(error)) => return Err(error),
                Err(WriteError::Outdated(reason)) => reason,
                Err(WriteError::Unknown(reason)) => {
                    is_uncertain = true;
                    tokio::time::sleep(RETRY_PAUSE).await;
                    reason
                }
            };
            if clock.monotonic() > deadline {
                return Err(Code::Timeout.because(format!("The registry cannot write to {TOPIC}: {reason}")));
            }
        }
    }

    /// Commits records directly after those of `snapshot`.
    async fn write(&self, snapshot: &Snapshot, records: Vec<Record>) -> Result<(), WriteError> {
        if records.is_empty() {
            return Ok(());
        }
        let broker = &self.broker;
        let max_bytes = self.prepare_topic(snapshot).await?;
        let rejected = |reason| WriteError::Rejected(Code::TooLarge.because(reason));
        let batches = encode(records, broker.clock.now_ms(), max_bytes).map_err(rejected)?;
        match leader::call(broker, snapshot.request().with_records(batches)).await {
            Ok(_) => {
                // So that this node no longer serves a deleted id. The change is committed even if this fails.
                let _ = broker.schemas.current_if_available(BRIEF_TIMEOUT).await;
                Ok(())
            }
            Err(failure) if failure.error == leader::CONFLICT => {
                tokio::time::sleep(RETRY_PAUSE.mul_f32(rand::random::<f32>() / 4.0)).await;
                Err(WriteError::Outdated(failure.reason()))
            }
            Err(failure) => Err(WriteError::Unknown(failure.reason())),
        }
    }

    /// Creates or adopts the topic if that is needed, and otherwise returns the size of its largest batch.
    async fn prepare_topic(&self, snapshot: &Snapshot) -> Result<usize, WriteError> {
        let broker = &self.broker;
        let prepared = match broker.topics.topic(TOPIC) {
            None => {
                if let Some(reason) = broker.topics.image().mirrors.reservation(TOPIC) {
                    return Err(WriteError::Rejected(
                        Code::NotPermitted.because(format!("{TOPIC} is missing, and {reason}.")),
                    ));
                }
                topic::create(broker).await
            }
            Some(found) if found.id() != snapshot.topic_id => Ok(()),
            Some(found) => {
                let writable = read_only::check_writable(&broker.topics.image(), found.id());
                writable.map_err(|error| WriteError::Rejected(Code::NotPermitted.because(error.to_string())))?;
                if is_managed(&found.image.configs) {
                    return Ok(found.config.max_message_bytes.min(found.config.segment_bytes as usize));
                }
                topic::adopt(broker).await
            }
        };
        // The other brokers of a new cluster may still be starting.
        tokio::time::sleep(if prepared.is_ok() { RETRY_PAUSE } else { UPKEEP_INTERVAL }).await;
        Err(WriteError::Outdated(prepared.err().unwrap_or_else(|| "this node's metadata is outdated".to_owned())))
    }

    /// Protects and repairs a topic that comes from another registry, without waiting for the first write. Never returns.
    pub(super) async fn maintain_topic(&self) {
        let broker = &self.broker;
        broker.schemas.activate();
        let (mut repaired, mut failures) = (None, 0);
        loop {
            broker.pause(UPKEEP_INTERVAL).await;
            let (snapshot, image) = (broker.schemas.snapshot.load_full(), broker.topics.image());
            let Some(found) = image.topic_by_id(snapshot.topic_id) else { continue };
            let position = Some((found.id, snapshot.offset));
            if image.mirrors.read_only(found.id).is_some() {
                continue;
            }
            if !is_managed(&found.configs) {
                let result = topic::adopt(broker).await;
                failures = if result.is_ok() { 0 } else { failures + 1 };
                if let (Err(error), 1) = (result, failures) {
                    tracing::error!(error, "the Schema Registry cannot adopt {TOPIC}, so it is read-only; retrying");
                }
            } else if repaired != position {
                let is_intact = snapshot.registry.repairs().is_empty();
                if is_intact || self.write(&snapshot, snapshot.with_safe_ids(&image).repairs()).await.is_ok() {
                    repaired = position;
                }
            }
        }
    }
}

fn decide(broker: &Broker, registry: &Registry, (request, caller): &(Request, Caller)) -> Result<Outcome, ApiError> {
    let acls = broker.authorizer.as_ref().map(|authorizer| SubjectAcls { authorizer, topics: &broker.topics, caller });
    let environment = Environment {
        permissions: acls.as_ref().map(|it| it as &dyn Permissions),
        cluster_id: broker.cluster_id(),
        max_bytes: broker.config().schema_registry_max_bytes,
    };
    api::respond(registry, request, &environment)
}

/// The records as consecutive batches.
fn encode(records: Vec<Record>, now_ms: i64, max_bytes: usize) -> Result<Bytes, String> {
    let records = records.into_iter().map(|it| (it.key, it.value));
    let packed =
        batches::pack(records, now_ms, &BatchBuilder::new(Codec::None), max_bytes).map_err(|it| it.to_string())?;
    let slices = Vec::from_iter(packed.iter().map(|it| &it.bytes()[..]));
    match slices.iter().map(|it| it.len()).find(|size| *size > max_bytes) {
        Some(size) => Err(format!("The record has {size} bytes: raise max.message.bytes={max_bytes} of {TOPIC}.")),
        None => Ok(slices.concat().into()),
    }
}
