//! What ShareFetch and ShareAcknowledge have in common: sessions, acknowledgements, and the results for each partition.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use jackdaw_broker_core::metadata::features::SHARE_VERSION;
use jackdaw_broker_core::share::partition::{AckBatch, AckError, Acquired};
use jackdaw_broker_core::share::session::{FINAL_EPOCH, INITIAL_EPOCH, MAX_PARTITIONS, SessionError, SessionKey};
use jackdaw_broker_core::share::state::{ShareKey, StateError};
use jackdaw_protocol::messages::{GroupId, ResponseError, StrBytes};
use jackdaw_protocol::produce::Node;
use jackdaw_security::acl::{Operation, ResourceType};
use uuid::Uuid;

use super::leader_hints::LeaderHints;
use crate::api::errors::{self, Failure};
use crate::api::{ConnectionInfo, Context};
use crate::broker::Broker;
use crate::partition::Partition;
use crate::share;
use crate::share::leader::MAX_SHARE_PARTITIONS;
use crate::share::leader::partition::{Settings, ShareError, Stored};
use crate::share::leader::session::Session;
use crate::share::leader::turns::PartitionId;

/// The length of a UUID as text.
const MAX_MEMBER_ID_LEN: usize = 36;
/// The partitions of one response that get error messages. Further ones get only codes.
const MAX_MESSAGES: usize = 1000;

/// A request in its session.
pub(crate) struct Member {
    pub(crate) key: SessionKey,
    pub(crate) session: Arc<Session>,
    pub(crate) settings: Settings,
    closes_session: bool,
}

/// Authorizes a request that names `partitions` partitions, and returns the key of its session.
pub(crate) fn authorize(
    ctx: &Context<'_>,
    group: Option<&GroupId>,
    member: Option<&StrBytes>,
    partitions: usize,
) -> Result<SessionKey, Failure> {
    ctx.check_feature(&SHARE_VERSION)?;
    let invalid = |message: &'static str| Failure::with(ResponseError::InvalidRequest, message);
    let group = group.map(|group| group.as_str()).filter(|group| !group.is_empty());
    let group = group.ok_or_else(|| invalid("The group id must not be empty."))?;
    ctx.check(Operation::Read, ResourceType::Group, group)?;
    let member = member.map(StrBytes::as_str).filter(|member| (1..=MAX_MEMBER_ID_LEN).contains(&member.len()));
    let member = member.ok_or_else(|| invalid("The member id must have 1 to 36 characters."))?;
    if partitions > MAX_PARTITIONS {
        return Err(session_failure(SessionError::TooManyPartitions));
    }
    Ok(SessionKey { group: group.into(), member: member.into() })
}

impl Member {
    /// Opens or continues a session. [`FINAL_EPOCH`] removes it, and the caller closes it after the acknowledgements.
    pub(crate) fn enter(ctx: &Context<'_>, key: SessionKey, epoch: i32) -> Result<Member, Failure> {
        let (broker, connection) = (ctx.broker, ctx.connection.id);
        let config = broker.config();
        let mut sessions = broker.share_leader.sessions.lock();
        let session = match epoch {
            INITIAL_EPOCH => {
                let (principal, limit) = (ctx.connection.share_holder(broker), config.share_groups.max_share_sessions);
                sessions.open(principal.as_deref(), &key, connection, limit, Session::new)
            }
            FINAL_EPOCH => sessions.close(&key),
            _ => sessions.resume(&key, connection, epoch),
        };
        drop(sessions);
        let session = session.map_err(session_failure)?;
        let settings = share::leader::settings(&config, &broker.topics.glance().image, &key.group);
        Ok(Member { key, session, settings, closes_session: epoch == FINAL_EPOCH })
    }

    pub(crate) fn share_key(&self, (topic_id, partition): PartitionId) -> ShareKey {
        ShareKey { group: self.key.group.clone(), topic_id, partition }
    }

    fn acknowledge(
        &self,
        ctx: &Context<'_>,
        id: PartitionId,
        batches: &[AckBatch],
        declares_renew: bool,
    ) -> Result<Option<Stored>, Failure> {
        ctx.check_topic_id(Operation::Read, id.0)?;
        led_partition(ctx.broker, id)?;
        let rejected = |error| failure(ShareError::Ack(error));
        AckBatch::validate(batches, declares_renew, self.settings.config.renew_acknowledge_enable).map_err(rejected)?;
        let Some(first) = batches.first() else { return Ok(None) };
        let led = ctx.broker.share_leader.partition(&self.share_key(id));
        let led = led.ok_or_else(|| rejected(AckError::NotAcquired(first.first)))?;
        let owner = self.session.inbox.owner;
        led.acknowledge(batches, owner, &self.settings, self.closes_session, now_ms(ctx.broker)).map_err(failure)
    }
}

/// Rejects a request with several lists of acknowledgements for one partition. Each list costs a copy of its state.
pub(crate) fn check_distinct(acknowledged: impl Iterator<Item = PartitionId>) -> Result<(), Failure> {
    let mut ids: Vec<_> = acknowledged.collect();
    ids.sort_unstable();
    let Some(&[(topic, index), _]) = ids.windows(2).find(|pair| pair[0] == pair[1]) else { return Ok(()) };
    Err(Failure::with(
        ResponseError::InvalidRequest,
        format!("Partition {index} of topic {topic} has acknowledgements in several entries: send them in one."),
    ))
}

pub(crate) fn now_ms(broker: &Broker) -> u64 {
    broker.clock.monotonic().as_millis() as u64
}

/// A partition that this broker leads.
pub(crate) fn led_partition(broker: &Broker, (topic_id, index): PartitionId) -> Result<Arc<Partition>, ResponseError> {
    let registry = broker.topics.glance();
    let topic = registry.topic_by_id(topic_id).ok_or(ResponseError::UnknownTopicId)?;
    let partition = topic.partition(index).map_err(errors::find)?;
    if partition.log().is_deleted() {
        return Err(ResponseError::UnknownTopicOrPartition);
    }
    partition.check_leader(-1).map_err(|error| errors::not_served(&error))?;
    Ok(partition.clone())
}

pub(crate) fn session_failure(error: SessionError) -> Failure {
    let code = match error {
        SessionError::NotFound => ResponseError::ShareSessionNotFound,
        SessionError::InvalidEpoch { .. } => ResponseError::InvalidShareSessionEpoch,
        SessionError::TooManySessions(_) | SessionError::TooManyPartitions => ResponseError::ShareSessionLimitReached,
    };
    Failure::with(code, error.to_string())
}

/// The error of one partition. Java's consumer throws on a fetch error that it does not expect, such as a coordinator's.
pub(crate) fn failure(error: ShareError) -> Failure {
    use ResponseError::*;
    match error {
        ShareError::Read(failure) => match ResponseError::try_from_code(errors::read_failure(&failure)) {
            Some(error @ (UnknownTopicOrPartition | KafkaStorageError | CorruptMessage)) => error.into(),
            _ => NotLeaderOrFollower.into(),
        },
        ShareError::State(error) => {
            let code = match error {
                StateError::FencedLeaderEpoch | StateError::FencedStateEpoch => NotLeaderOrFollower,
                StateError::Uninitialized | StateError::UnknownPartition => UnknownTopicOrPartition,
                _ => errors::unexpected(&error),
            };
            Failure::with(code, error.to_string())
        }
        ShareError::Ack(error @ (AckError::NotAcquired(_) | AckError::RenewDisabled)) => {
            Failure::with(InvalidRecordState, error.to_string())
        }
        ShareError::Ack(error) => Failure::with(InvalidRequest, error.to_string()),
        ShareError::Unloaded => NotLeaderOrFollower.into(),
        ShareError::TooManyPartitions => {
            let message = format!(
                "The principal has used its share of this broker's {MAX_SHARE_PARTITIONS} share partitions: add brokers."
            );
            Failure::with(errors::without_code(&message), message)
        }
    }
}

/// An error code and its message.
#[derive(Default)]
pub(crate) struct Status {
    pub(crate) code: i16,
    pub(crate) message: Option<StrBytes>,
}

impl From<Failure> for Status {
    fn from(failure: Failure) -> Status {
        let message = failure.message.map(|message| StrBytes::from_string(message.into_owned()));
        Status { code: failure.error.code(), message }
    }
}

/// The result for one partition.
#[derive(Default)]
pub(crate) struct PartitionResult {
    pub(crate) fetch: Status,
    pub(crate) acknowledge: Status,
    pub(crate) records: Bytes,
    pub(crate) acquired: Vec<Acquired>,
}

/// The results of one request.
#[derive(Default)]
pub(crate) struct Results {
    partitions: BTreeMap<PartitionId, PartitionResult>,
    writes: Vec<(PartitionId, Stored)>,
    failures: usize,
    has_fetch_errors: bool,
}

impl Results {
    /// Adds a partition to the response.
    pub(crate) fn entry(&mut self, id: PartitionId) -> &mut PartitionResult {
        self.partitions.entry(id).or_default()
    }

    pub(crate) fn fail_fetch(&mut self, id: PartitionId, failure: Failure) {
        (self.entry(id).fetch, self.has_fetch_errors) = (self.status(failure), true);
    }

    pub(crate) fn has_fetch_error(&self, id: PartitionId) -> bool {
        self.has_fetch_errors && self.partitions.get(&id).is_some_and(|result| result.fetch.code != 0)
    }

    fn status(&mut self, mut failure: Failure) -> Status {
        self.failures += 1;
        if self.failures > MAX_MESSAGES {
            failure.message = None;
        }
        failure.into()
    }

    /// Applies the acknowledgements of one partition.
    pub(crate) fn acknowledge(
        &mut self,
        ctx: &Context<'_>,
        member: &Member,
        id: PartitionId,
        batches: &[AckBatch],
        declares_renew: bool,
    ) {
        self.entry(id);
        match member.acknowledge(ctx, id, batches, declares_renew) {
            Ok(write) => self.writes.extend(write.map(|write| (id, write))),
            Err(failure) => self.entry(id).acknowledge = self.status(failure),
        }
    }

    pub(crate) fn awaits_writes(&self) -> bool {
        !self.writes.is_empty()
    }

    /// Waits until the acknowledgements are stored or rolled back.
    pub(crate) async fn wait_for_writes(&mut self) {
        for (id, write) in std::mem::take(&mut self.writes) {
            let failure = match write.await {
                Ok(Ok(())) => continue,
                Ok(Err(error @ StateError::NotAvailable(_))) => {
                    Failure::with(ResponseError::CoordinatorNotAvailable, error.to_string())
                }
                Ok(Err(error)) => failure(ShareError::State(error)),
                Err(_) => failure(ShareError::Unloaded),
            };
            self.entry(id).acknowledge = self.status(failure);
        }
    }

    /// Groups the partitions by topic, and returns the endpoints of the leaders that they name. `convert` gets a
    /// partition's index, its result, and its leader and leader epoch, which are -1 without a hint.
    pub(crate) fn into_topics<P>(
        self,
        broker: &Broker,
        connection: &ConnectionInfo,
        convert: impl Fn(i32, PartitionResult, (i32, i32)) -> P,
    ) -> (Vec<(Uuid, Vec<P>)>, Vec<Node>) {
        let (mut topics, mut hints) = (Vec::<(Uuid, Vec<P>)>::new(), None);
        for ((topic_id, index), result) in self.partitions {
            let mut leader = None;
            if [result.fetch.code, result.acknowledge.code].contains(&ResponseError::NotLeaderOrFollower.code()) {
                leader = hints.get_or_insert_with(|| LeaderHints::new(broker, connection)).leader("", topic_id, index);
            }
            let partition = convert(index, result, leader.unwrap_or((-1, -1)));
            match topics.last_mut() {
                Some((id, partitions)) if *id == topic_id => partitions.push(partition),
                _ => topics.push((topic_id, vec![partition])),
            }
        }
        (topics, hints.map_or_else(Vec::new, LeaderHints::nodes))
    }
}
