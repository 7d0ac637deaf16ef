//! Applies quotas to a request: sets the throttle time of the response, during which the connection is not read
//! (KIP-219).
//!
//! As in Kafka, the response is sent immediately in every version. A client that ignores the throttle time is still
//! delayed, because its next request is not read.

use std::sync::Arc;

use jackdaw_broker_core::quota::Who;
use jackdaw_protocol::messages::*;
use jackdaw_security::acl::{CLUSTER, Operation, ResourceType};

use crate::api::errors::Failure;
use crate::api::{ConnectionInfo, Context, Serving};
use crate::broker::Broker;
use crate::cluster::channel::is_node_client_id;

/// Bytes of a request's header beside the client id.
const HEADER_BYTES: usize = 10;

/// An answer that can tell how long its client is to wait.
pub(crate) trait Throttled {
    /// Has the answer say so many milliseconds, if it does not say more; what is in effect then.
    fn throttle(&mut self, at_least_ms: i32) -> i32;
}

macro_rules! throttled {
    (with: $($with:ident),* ; without: $($without:ident),* $(,)?) => {
        $(impl Throttled for $with {
            fn throttle(&mut self, at_least_ms: i32) -> i32 {
                self.throttle_time_ms = self.throttle_time_ms.max(at_least_ms);
                self.throttle_time_ms
            }
        })*
        $(impl Throttled for $without {
            fn throttle(&mut self, at_least_ms: i32) -> i32 {
                at_least_ms
            }
        })*
        #[cfg(test)]
        fn each_in_every_version(mut check: impl FnMut(&str, i16, bool, bool)) {
            $(for version in $with::VERSIONS.min..=$with::VERSIONS.max {
                let is_encoded = |answer: $with| answer.encode(&mut bytes::BytesMut::new(), version).is_ok();
                let mut answer = $with::default();
                answer.throttle(7);
                check(stringify!($with), version, is_encoded($with::default()), is_encoded(answer));
            })*
        }
    };
}

// Every answer of the codec, so that a new API needs no line here.
throttled! {
    with:
        AddOffsetsToTxnResponse, AddPartitionsToTxnResponse, AddRaftVoterResponse,
        AdvanceTieredHeadsResponse,
        SyncSchemasResponse, PrepareHandoverResponse, AlterDeletedTopicResponse, DescribeDeletedTopicsResponse,
        AllocateProducerIdsResponse, AlterClientQuotasResponse, AlterConfigsResponse,
        AlterPartitionReassignmentsResponse, AlterPartitionResponse, AlterReplicaLogDirsResponse,
        AlterShareGroupOffsetsResponse, AlterUserScramCredentialsResponse, ApiVersionsResponse,
        AssignReplicasToDirsResponse, BrokerHeartbeatResponse, BrokerRegistrationResponse,
        ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatResponse, ControllerRegistrationResponse,
        CreateAclsResponse, CreateDelegationTokenResponse, CreatePartitionsResponse, CreateTopicsResponse,
        DeleteAclsResponse, DeleteGroupsResponse, DeleteRecordsResponse, DeleteShareGroupOffsetsResponse,
        DeleteTopicsResponse, DescribeAclsResponse, DescribeClientQuotasResponse, DescribeClusterResponse,
        DescribeClientsResponse, DescribeNodeResponse,
        DescribeTieringResponse,
        AlterMirrorResponse, DescribeMirrorsResponse, ReportMirrorPartitionsResponse,
        DescribeConfigsResponse, DescribeDelegationTokenResponse, DescribeGroupsResponse,
        DescribeLogDirsResponse, DescribeProducersResponse, DescribeShareGroupOffsetsResponse,
        DescribeTopicPartitionsResponse, DescribeTransactionsResponse, DescribeUserScramCredentialsResponse,
        ElectLeadersResponse, EndTxnResponse, ExpireDelegationTokenResponse, FetchResponse,
        FetchSnapshotResponse, FindCoordinatorResponse, GetTelemetrySubscriptionsResponse, HeartbeatResponse,
        IncrementalAlterConfigsResponse, InitProducerIdResponse, JoinGroupResponse, LeaveGroupResponse,
        ListConfigResourcesResponse, ListGroupsResponse, ListOffsetsResponse,
        ListPartitionReassignmentsResponse, ListTransactionsResponse, MetadataResponse, OffsetCommitResponse,
        OffsetDeleteResponse, OffsetFetchResponse, OffsetForLeaderEpochResponse, ProduceResponse,
        PushTelemetryResponse, RemoveRaftVoterResponse, RenewDelegationTokenResponse,
        ShareAcknowledgeResponse, ShareFetchResponse, ShareGroupDescribeResponse, ShareGroupHeartbeatResponse,
        StreamsGroupDescribeResponse, StreamsGroupHeartbeatResponse, StreamsGroupTopologyDescriptionUpdateResponse,
        SyncGroupResponse, TxnOffsetCommitResponse, UnregisterBrokerResponse, UnregisterControllerResponse,
        UpdateFeaturesResponse, UpdateRaftVoterResponse;
    without:
        BeginQuorumEpochResponse, DeleteShareGroupStateResponse, DescribeQuorumResponse,
        EndQuorumEpochResponse, EnvelopeResponse, InitializeShareGroupStateResponse,
        ReadShareGroupStateResponse, ReadShareGroupStateSummaryResponse, SaslAuthenticateResponse,
        SaslHandshakeResponse, VoteResponse, WriteShareGroupStateResponse, WriteTxnMarkersResponse
}

/// Whose request it is.
fn who<'a>(ctx: &Context<'a>) -> Who<'a> {
    Who { user: &ctx.connection.principal().name, client_id: ctx.client_id.map_or("", |id| id.as_str()) }
}

fn now_ms(broker: &Broker) -> u64 {
    broker.clock.monotonic().as_millis() as u64
}

fn clamp(ms: u64) -> i32 {
    i32::try_from(ms).unwrap_or(i32::MAX)
}

/// Whether no request or byte quota applies: before authentication, and for other nodes. A forwarded request is charged by the
/// broker that received it.
pub(crate) fn is_exempt(ctx: &Context<'_>) -> bool {
    let connection = ctx.connection;
    connection.serving == Serving::Controller && (is_forwarded(connection) || is_own_request_of_node(ctx))
        || connection.login.as_ref().is_some_and(|login| !login.has_been_open())
        || ctx.broker.is_also_for_nodes(&connection.listener)
            && ctx.client_id.is_some_and(|name| ctx.broker.is_name_of_node(name))
            && may_act_as_node(ctx)
}

/// Any client can send a node's client id, but with an authorizer only nodes have CLUSTER_ACTION.
fn may_act_as_node(ctx: &Context<'_>) -> bool {
    ctx.would_be_allowed(Operation::ClusterAction, ResourceType::Cluster, CLUSTER)
}

/// Whether a request came in an Envelope. It then has the client's address, without a port.
fn is_forwarded(connection: &ConnectionInfo) -> bool {
    connection.peer.port() == 0 && connection.authenticated.get().is_some()
}

/// Whether a node sends the controller a request of its own. Admin clients use the controller listener too.
fn is_own_request_of_node(ctx: &Context<'_>) -> bool {
    let connection = ctx.connection;
    // Not looked up in the metadata: the node may not be registered yet.
    let has_node_id = || is_node_client_id(ctx.client_id());
    connection.is_this_node()
        || connection.serving == Serving::Controller
            && !is_forwarded(connection)
            && has_node_id()
            && may_act_as_node(ctx)
}

/// Charges the thread time since the last request to whom this one is from; how long he is to wait.
pub(crate) fn of_request(ctx: &Context<'_>) -> i32 {
    if !ctx.broker.quotas.is_on() {
        return 0;
    }
    let time = ctx.connection.worked.take();
    if is_exempt(ctx) { 0 } else { clamp(ctx.broker.quotas.worked(who(ctx), time, now_ms(ctx.broker))) }
}

/// Charges a Produce. Without an answer no client would learn of thread time: then its bytes count alone.
pub(crate) fn of_produce(ctx: &Context<'_>, body_bytes: usize, has_answer: bool) -> i32 {
    if !ctx.broker.quotas.is_on() || is_exempt(ctx) {
        return 0;
    }
    let who = who(ctx);
    let bytes = HEADER_BYTES + who.client_id.len() + body_bytes;
    let of_bytes = clamp(ctx.broker.quotas.produced(who, bytes, now_ms(ctx.broker)));
    if has_answer { of_bytes.max(of_request(ctx)) } else { of_bytes }
}

/// The quotas of one Fetch.
pub(crate) struct FetchQuota {
    connection: Arc<ConnectionInfo>,
    user: String,
    client_id: String,
    /// What thread time alone asks for.
    request_ms: i32,
}

impl FetchQuota {
    /// None where there is no quota, and for replicas.
    pub(crate) fn of(ctx: &Context<'_>, is_replica: bool) -> Option<FetchQuota> {
        if !ctx.broker.quotas.is_on() {
            return None;
        }
        if is_replica {
            // The time of replication is nobody's.
            ctx.connection.worked.take();
            return None;
        }
        let Who { user, client_id } = who(ctx);
        let (user, client_id) = (user.to_owned(), client_id.to_owned());
        Some(FetchQuota { connection: ctx.connection.clone(), user, client_id, request_ms: of_request(ctx) })
    }

    fn who(&self) -> Who<'_> {
        Who { user: &self.user, client_id: &self.client_id }
    }

    /// The most that it can get.
    pub(crate) fn most_bytes(&self, broker: &Broker) -> usize {
        broker.quotas.most_fetched(self.who())
    }

    /// How long the client is to wait, with an empty answer, instead of getting so many bytes of records.
    pub(crate) fn excess_ms(&self, broker: &Broker, bytes: usize) -> i32 {
        // A client that waits for thread time gets nothing, and uses nothing.
        let bytes = if self.request_ms > 0 { 0 } else { bytes };
        if self.request_ms > 0 {
            // Else its empty answers would use up the time that it waits for.
            self.connection.worked.let_off();
        }
        clamp(broker.quotas.fetched(self.who(), bytes, now_ms(broker))).max(self.request_ms)
    }
}

/// The quota of one request for changes of topics (KIP-599).
pub(crate) struct MutationQuota<'a> {
    ctx: &'a Context<'a>,
    /// Whether the client knows that it may be refused.
    is_strict: bool,
    pub(crate) throttle_ms: i32,
}

impl<'a> MutationQuota<'a> {
    pub(crate) fn of(ctx: &'a Context<'a>, strict_since: i16) -> MutationQuota<'a> {
        MutationQuota { ctx, is_strict: ctx.api_version >= strict_since, throttle_ms: 0 }
    }

    /// A quota that rejects the changes beyond it, whatever the request's version.
    pub(crate) fn strict(ctx: &'a Context<'a>) -> MutationQuota<'a> {
        MutationQuota::of(ctx, i16::MIN)
    }

    /// Whether the client has such a quota.
    pub(crate) fn applies(&self) -> bool {
        self.ctx.broker.quotas.has_mutations(who(self.ctx)) && !is_own_request_of_node(self.ctx)
    }

    /// Parts what may be changed now from what may not. `partitions` tells how many each of them creates or deletes; 0 is free.
    pub(crate) fn admit<T>(&mut self, wanted: Vec<T>, partitions: impl FnOnce(&[T]) -> Vec<usize>) -> (Vec<T>, Vec<T>) {
        let (quotas, who) = (&self.ctx.broker.quotas, who(self.ctx));
        if !self.applies() {
            return (wanted, Vec::new());
        }
        let now_ms = now_ms(self.ctx.broker);
        let (are_refused, excess_ms) = quotas.changed(who, &partitions(&wanted), self.is_strict, now_ms);
        self.throttle_ms = self.throttle_ms.max(clamp(excess_ms));
        let (mut admitted, mut refused) = (Vec::new(), Vec::new());
        for (is_refused, wanted) in are_refused.into_iter().zip(wanted) {
            if is_refused { refused.push(wanted) } else { admitted.push(wanted) }
        }
        (admitted, refused)
    }

    /// The error for those that are refused.
    pub(crate) fn failure() -> Failure {
        Failure::with(ResponseError::ThrottlingQuotaExceeded, "The throttling quota has been exceeded.")
    }
}

#[cfg(test)]
mod tests;
