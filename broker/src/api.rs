//! The table of supported APIs. ApiVersions, the version check and the dispatch all read it.
//!
//! A new API is one file with `impl Handler for FooRequest`, its `mod` line and its row. Code that several handlers use
//! is in `shared`.

use std::future::Future;
use std::pin::Pin;

use bytes::Bytes;
use jackdaw_broker_core::metadata::features::{Feature, GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION};
use jackdaw_protocol::extensions::{QUORUM_KEY, QUORUM_MESSAGE, QUORUM_WHO};
use jackdaw_protocol::guard;
use jackdaw_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, AddRaftVoterRequest, AllocateProducerIdsRequest,
    AlterClientQuotasRequest, AlterConfigsRequest, AlterPartitionReassignmentsRequest, AlterPartitionRequest,
    AlterReplicaLogDirsRequest, AlterUserScramCredentialsRequest, ApiVersionsRequest, BrokerHeartbeatRequest,
    BrokerRegistrationRequest, ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, CreateAclsRequest,
    CreateDelegationTokenRequest, CreatePartitionsRequest, CreateTopicsRequest, DeleteAclsRequest, DeleteGroupsRequest,
    DeleteRecordsRequest, DeleteTopicsRequest, DescribeAclsRequest, DescribeClientQuotasRequest,
    DescribeClusterRequest, DescribeConfigsRequest, DescribeDelegationTokenRequest, DescribeGroupsRequest,
    DescribeLogDirsRequest, DescribeProducersRequest, DescribeQuorumRequest, DescribeTopicPartitionsRequest,
    DescribeTransactionsRequest, DescribeUserScramCredentialsRequest, ElectLeadersRequest, Encodable, EndTxnRequest,
    EnvelopeRequest, ExpireDelegationTokenRequest, FetchRequest, FindCoordinatorRequest, HeaderVersion,
    HeartbeatRequest, IncrementalAlterConfigsRequest, InitProducerIdRequest, JoinGroupRequest, LeaveGroupRequest,
    ListConfigResourcesRequest, ListGroupsRequest, ListOffsetsRequest, ListPartitionReassignmentsRequest,
    ListTransactionsRequest, MetadataRequest, OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest,
    OffsetForLeaderEpochRequest, ProduceRequest, RemoveRaftVoterRequest, RenewDelegationTokenRequest, Request,
    SaslAuthenticateRequest, SaslHandshakeRequest, StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest,
    SyncGroupRequest, TxnOffsetCommitRequest, UnregisterBrokerRequest, UnregisterControllerRequest,
    UpdateFeaturesRequest, WriteTxnMarkersRequest,
};
use jackdaw_protocol::messages::{
    AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest, DeleteShareGroupStateRequest,
    DescribeShareGroupOffsetsRequest, InitializeShareGroupStateRequest, ReadShareGroupStateRequest,
    ReadShareGroupStateSummaryRequest, ShareGroupDescribeRequest, ShareGroupHeartbeatRequest,
    WriteShareGroupStateRequest,
};
use jackdaw_protocol::messages::{ShareAcknowledgeRequest, ShareFetchRequest};
use jackdaw_protocol::splice::Appender;
use jackdaw_security::acl::Operation::{self, *};
use jackdaw_security::acl::ResourceType::{self, *};

pub use shared::context::{Authenticated, ConnectionInfo, Context, Serving};
pub use shared::forward::Forwarded;
pub use shared::throttle::Throttled;

pub use crate::errors;
use crate::net::Outgoing;
use crate::topics::Caller;
use shared::admission::admit;
use shared::forward::{gave_way, serve_or_forward};
use shared::throttle;

#[doc(hidden)]
pub use crate::compat::api::*;

mod add_offsets_to_txn;
mod add_partitions_to_txn;
mod add_raft_voter;
mod allocate_producer_ids;
mod alter_client_quotas;
mod alter_configs;
mod alter_partition;
mod alter_partition_reassignments;
mod alter_replica_log_dirs;
mod alter_share_group_offsets;
mod alter_user_scram_credentials;
pub mod api_versions;
mod broker_heartbeat;
mod broker_registration;
mod consumer_group_describe;
mod consumer_group_heartbeat;
mod create_acls;
mod create_delegation_token;
mod create_partitions;
mod create_topics;
mod delete_acls;
mod delete_groups;
mod delete_records;
mod delete_share_group_offsets;
mod delete_share_group_state;
mod delete_topics;
mod describe_acls;
mod describe_client_quotas;
mod describe_cluster;
mod describe_configs;
mod describe_delegation_token;
mod describe_groups;
mod describe_log_dirs;
mod describe_producers;
mod describe_quorum;
mod describe_share_group_offsets;
mod describe_topic_partitions;
mod describe_transactions;
mod describe_user_scram_credentials;
mod elect_leaders;
mod end_txn;
mod envelope;
mod expire_delegation_token;
mod fetch;
mod find_coordinator;
mod heartbeat;
mod incremental_alter_configs;
mod init_producer_id;
mod initialize_share_group_state;
mod join_group;
mod leave_group;
mod list_config_resources;
mod list_groups;
mod list_offsets;
mod list_partition_reassignments;
mod list_transactions;
mod metadata;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod offset_for_leader_epoch;
pub mod produce;
mod quorum;
mod read_share_group_state;
mod read_share_group_state_summary;
mod remove_raft_voter;
mod renew_delegation_token;
pub(crate) mod sasl_authenticate;
pub(crate) mod sasl_handshake;
mod share_acknowledge;
mod share_fetch;
mod share_group_describe;
mod share_group_heartbeat;
pub(crate) mod shared;
mod streams_group_describe;
mod streams_group_heartbeat;
mod sync_group;
mod txn_offset_commit;
mod unregister_broker;
mod unregister_controller;
mod update_features;
mod write_share_group_state;
mod write_txn_markers;

/// What a handler answers.
///
/// A handler changes state before it returns, and leaves only the waiting to `Later`: so requests of one connection take
/// effect in order, and one that waits does not hold up the work of those behind it. An API that has to change state in
/// its future is marked `exclusive` in the table.
pub enum Reply<R> {
    /// The answer.
    Now(R),
    /// The answer, once the future is done.
    Later(Pin<Box<dyn Future<Output = R> + Send>>),
    /// No answer at all (Produce with acks=0).
    Silent,
    /// Close the connection, for this reason.
    Close(String),
}

impl<R> Reply<R> {
    /// An answer that waits.
    pub fn later(future: impl Future<Output = R> + Send + 'static) -> Reply<R> {
        Reply::Later(Box::pin(future))
    }
}

/// An API: its versions and what it does.
pub trait Handler: Request<Response: Send + Throttled> + Send + 'static {
    /// Lowest version served.
    const MIN: i16 = <Self as jackdaw_protocol::messages::Message>::VERSIONS.min;
    /// Highest version served.
    const MAX: i16 = <Self as jackdaw_protocol::messages::Message>::VERSIONS.max;
    /// Lowest version named in ApiVersions.
    const ADVERTISED_MIN: i16 = Self::MIN;
    /// Whether it asks the quotas for thread time by itself, or has none.
    const ASKS_QUOTAS: bool = false;

    /// Whether handling this request may create a topic as a side effect. It then waits for a permit, so its API must be
    /// `exclusive`.
    fn auto_creates(&self, _ctx: &Context<'_>) -> bool {
        false
    }

    /// Does the work of one request of version `ctx.api_version`.
    fn handle(self, ctx: &Context<'_>) -> Reply<Self::Response>;

    /// Appends a response to `out`.
    fn encode(response: Self::Response, correlation_id: i32, version: i16, out: &mut Outgoing) -> Result<(), String> {
        let flexible = <Self::Response as HeaderVersion>::header_version(version) >= 1;
        out.frame(correlation_id, flexible, |tail| response.encode(&mut Appender(tail), version))
            .map_err(|error| format!("cannot encode the response in version {version}: {error}"))
    }
}

/// What became of a request.
pub enum Served {
    /// Its answer is in `Outgoing`.
    Answered,
    /// Its answer comes.
    Later(Pin<Box<dyn Future<Output = Outgoing> + Send>>),
    /// It has no answer.
    Silent,
    /// The connection must be closed.
    Close(String),
}

/// An operation on resources of a type.
pub type Right = (Operation, ResourceType);

/// One row of the table.
pub struct Row {
    /// API key.
    pub key: i16,
    /// Name, for logs and metrics.
    pub name: &'static str,
    /// Lowest version served.
    pub min: i16,
    /// Highest version served.
    pub max: i16,
    /// Lowest version named in ApiVersions.
    pub advertised_min: i16,
    /// Where it is served.
    pub scope: Scope,
    /// Whether only the active controller decides, and other brokers pass it on.
    pub is_forwarded: bool,
    /// What it asks for, of the resources that a request names or of the cluster; which of it, depends on the request. None
    /// until somebody has thought about it.
    pub rights: Option<&'static [Right]>,
    /// Whether its future may change state, so that later requests of the connection have to wait for its response.
    pub(crate) is_exclusive: bool,
    /// Whether this build supports the feature that the API belongs to. Otherwise it is neither advertised nor served.
    is_supported: bool,
    request_header_version: fn(i16) -> i16,
    gave_way: GaveWay,
    work: Work,
}

/// On which listeners an API is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Those for clients and brokers.
    Clients,
    /// The controller's.
    Controller,
    /// All.
    Everywhere,
}

impl Scope {
    /// Whether a listener that serves so takes requests of this scope.
    pub fn is_served(self, serving: Serving) -> bool {
        match self {
            Scope::Clients => serving == Serving::Clients,
            Scope::Controller => serving == Serving::Controller,
            Scope::Everywhere => true,
        }
    }
}

/// Guards, decodes and handles one request body.
pub type Serve = fn(&Context<'_>, i32, Bytes, &mut Outgoing) -> Served;

/// Whether the body of a controller's answer, of that version, says that another controller is to be asked.
pub type GaveWay = fn(i16, &Bytes) -> bool;

/// How requests of an API are worked on.
enum Work {
    /// One by one.
    Each(Serve),
    /// Those that arrived together, together: see [`produce::ProduceRun`].
    InRuns,
}

const fn row<H: Handler>(name: &'static str) -> Row {
    Row {
        key: H::KEY,
        name,
        min: H::MIN,
        max: H::MAX,
        advertised_min: H::ADVERTISED_MIN,
        scope: Scope::Clients,
        is_forwarded: false,
        is_exclusive: false,
        is_supported: true,
        rights: None,
        request_header_version: H::header_version,
        gave_way: |_, _| false,
        work: Work::Each(serve::<H>),
    }
}

/// The row of an API that only the controller decides: any broker takes its requests and passes them on.
const fn forwarded_row<H: Forwarded>(name: &'static str) -> Row {
    let work = Work::Each(serve_or_forward::<H>);
    Row {
        scope: Scope::Everywhere,
        is_forwarded: true,
        is_exclusive: true,
        gave_way: gave_way::<H>,
        work,
        ..row::<H>(name)
    }
}

const PRODUCE: Row = Row {
    key: produce::KEY,
    name: "Produce",
    min: produce::VERSIONS.min,
    max: produce::VERSIONS.max,
    advertised_min: produce::ADVERTISED_MIN,
    scope: Scope::Clients,
    is_forwarded: false,
    is_exclusive: false,
    is_supported: true,
    rights: Some(&[(Write, Topic), (Write, TransactionalId)]),
    request_header_version: <ProduceRequest as HeaderVersion>::header_version,
    gave_way: |_, _| false,
    work: Work::InRuns,
};

const QUORUM: Row = Row {
    key: QUORUM_KEY,
    name: "Quorum",
    min: QUORUM_MESSAGE,
    max: QUORUM_WHO,
    advertised_min: QUORUM_MESSAGE,
    scope: Scope::Controller,
    is_forwarded: false,
    is_exclusive: false,
    is_supported: true,
    rights: Some(&[(ClusterAction, Cluster)]),
    request_header_version: |_| 1,
    gave_way: |_, _| false,
    work: Work::Each(quorum::serve),
};

/// Every API served, by key.
pub static TABLE: &[Row] = &[
    PRODUCE,
    row::<FetchRequest>("Fetch").served_by(fetch::serve).asks(&[(Read, Topic), (ClusterAction, Cluster)]),
    row::<ListOffsetsRequest>("ListOffsets").exclusive().asks(&[(Describe, Topic)]),
    row::<MetadataRequest>("Metadata").served_by(metadata::serve).exclusive().asks(&[
        (Describe, Topic),
        (Create, Topic),
        (Create, Cluster),
        (Describe, Cluster),
    ]),
    row::<OffsetCommitRequest>("OffsetCommit").asks(&[(Read, Group), (Read, Topic)]),
    row::<OffsetFetchRequest>("OffsetFetch").asks(&[(Describe, Group), (Describe, Topic)]),
    row::<FindCoordinatorRequest>("FindCoordinator").exclusive().asks(&[
        (Describe, Group),
        (Describe, TransactionalId),
        (ClusterAction, Cluster),
    ]),
    row::<JoinGroupRequest>("JoinGroup").asks(&[(Read, Group)]),
    row::<HeartbeatRequest>("Heartbeat").asks(&[(Read, Group)]),
    row::<LeaveGroupRequest>("LeaveGroup").asks(&[(Read, Group)]),
    row::<SyncGroupRequest>("SyncGroup").asks(&[(Read, Group)]),
    row::<DescribeGroupsRequest>("DescribeGroups").asks(&[(Describe, Group)]),
    row::<ListGroupsRequest>("ListGroups").asks(&[(Describe, Group), (Describe, Cluster)]),
    row::<SaslHandshakeRequest>("SaslHandshake").served_on(Scope::Everywhere).asks(&[]),
    row::<ApiVersionsRequest>("ApiVersions").served_on(Scope::Everywhere).asks(&[]),
    forwarded_row::<CreateTopicsRequest>("CreateTopics").asks(&[
        (Create, Topic),
        (Create, Cluster),
        (DescribeConfigs, Topic),
    ]),
    forwarded_row::<DeleteTopicsRequest>("DeleteTopics").asks(&[(Delete, Topic), (Delete, Cluster)]),
    row::<DeleteRecordsRequest>("DeleteRecords").exclusive().asks(&[(Delete, Topic)]),
    row::<InitProducerIdRequest>("InitProducerId").exclusive().asks(&[
        (Write, TransactionalId),
        (IdempotentWrite, Cluster),
        (Write, Topic),
    ]),
    row::<OffsetForLeaderEpochRequest>("OffsetForLeaderEpoch").asks(&[(Describe, Topic), (ClusterAction, Cluster)]),
    row::<AddPartitionsToTxnRequest>("AddPartitionsToTxn").exclusive().asks(&[
        (Write, TransactionalId),
        (Write, Topic),
        (ClusterAction, Cluster),
    ]),
    row::<AddOffsetsToTxnRequest>("AddOffsetsToTxn").exclusive().asks(&[(Write, TransactionalId), (Read, Group)]),
    row::<EndTxnRequest>("EndTxn").exclusive().asks(&[(Write, TransactionalId)]),
    row::<WriteTxnMarkersRequest>("WriteTxnMarkers").asks(&[(ClusterAction, Cluster), (Alter, Cluster)]),
    row::<TxnOffsetCommitRequest>("TxnOffsetCommit").exclusive().asks(&[
        (Write, TransactionalId),
        (Read, Group),
        (Read, Topic),
    ]),
    row::<DescribeAclsRequest>("DescribeAcls").served_on(Scope::Everywhere).asks(&[(Describe, Cluster)]),
    forwarded_row::<CreateAclsRequest>("CreateAcls").asks(&[(Alter, Cluster)]),
    forwarded_row::<DeleteAclsRequest>("DeleteAcls").asks(&[(Alter, Cluster)]),
    row::<DescribeConfigsRequest>("DescribeConfigs").served_on(Scope::Everywhere).asks(&[
        (DescribeConfigs, Topic),
        (DescribeConfigs, Group),
        (DescribeConfigs, Cluster),
    ]),
    forwarded_row::<AlterConfigsRequest>("AlterConfigs").asks(&[
        (AlterConfigs, Topic),
        (AlterConfigs, Group),
        (AlterConfigs, Cluster),
    ]),
    row::<AlterReplicaLogDirsRequest>("AlterReplicaLogDirs").asks(&[(Alter, Cluster)]),
    row::<DescribeLogDirsRequest>("DescribeLogDirs").asks(&[(Describe, Cluster)]),
    row::<SaslAuthenticateRequest>("SaslAuthenticate").served_on(Scope::Everywhere).asks(&[]),
    forwarded_row::<CreatePartitionsRequest>("CreatePartitions").asks(&[(Alter, Topic)]),
    forwarded_row::<CreateDelegationTokenRequest>("CreateDelegationToken").asks(&[(CreateTokens, User)]),
    forwarded_row::<RenewDelegationTokenRequest>("RenewDelegationToken").asks(&[]),
    forwarded_row::<ExpireDelegationTokenRequest>("ExpireDelegationToken").asks(&[]),
    row::<DescribeDelegationTokenRequest>("DescribeDelegationToken")
        .asks(&[(Describe, DelegationToken), (DescribeTokens, User)]),
    row::<DeleteGroupsRequest>("DeleteGroups").exclusive().asks(&[(Delete, Group)]),
    forwarded_row::<ElectLeadersRequest>("ElectLeaders").asks(&[(Alter, Cluster)]),
    forwarded_row::<IncrementalAlterConfigsRequest>("IncrementalAlterConfigs").asks(&[
        (AlterConfigs, Topic),
        (AlterConfigs, Group),
        (AlterConfigs, Cluster),
    ]),
    forwarded_row::<AlterPartitionReassignmentsRequest>("AlterPartitionReassignments").asks(&[(Alter, Cluster)]),
    forwarded_row::<ListPartitionReassignmentsRequest>("ListPartitionReassignments").asks(&[(Describe, Cluster)]),
    row::<OffsetDeleteRequest>("OffsetDelete").asks(&[(Delete, Group), (Read, Topic)]),
    row::<DescribeClientQuotasRequest>("DescribeClientQuotas").asks(&[(DescribeConfigs, Cluster)]),
    forwarded_row::<AlterClientQuotasRequest>("AlterClientQuotas").asks(&[(AlterConfigs, Cluster)]),
    row::<DescribeUserScramCredentialsRequest>("DescribeUserScramCredentials").asks(&[(Describe, Cluster)]),
    forwarded_row::<AlterUserScramCredentialsRequest>("AlterUserScramCredentials").asks(&[(Alter, Cluster)]),
    forwarded_row::<DescribeQuorumRequest>("DescribeQuorum").asks(&[(Describe, Cluster)]),
    row::<AlterPartitionRequest>("AlterPartition").served_on(Scope::Controller).asks(&[(ClusterAction, Cluster)]),
    forwarded_row::<UpdateFeaturesRequest>("UpdateFeatures").asks(&[(Alter, Cluster)]),
    row::<EnvelopeRequest>("Envelope").served_on(Scope::Controller).asks(&[(ClusterAction, Cluster)]),
    row::<DescribeClusterRequest>("DescribeCluster")
        .served_on(Scope::Everywhere)
        .asks(&[(Describe, Cluster), (Alter, Cluster)]),
    row::<DescribeProducersRequest>("DescribeProducers").asks(&[(Read, Topic)]),
    row::<BrokerRegistrationRequest>("BrokerRegistration")
        .served_on(Scope::Controller)
        .asks(&[(ClusterAction, Cluster)]),
    row::<BrokerHeartbeatRequest>("BrokerHeartbeat").served_on(Scope::Controller).asks(&[(ClusterAction, Cluster)]),
    forwarded_row::<UnregisterBrokerRequest>("UnregisterBroker").asks(&[(Alter, Cluster)]),
    row::<DescribeTransactionsRequest>("DescribeTransactions").asks(&[(Describe, TransactionalId), (Describe, Topic)]),
    row::<ListTransactionsRequest>("ListTransactions").asks(&[(Describe, TransactionalId)]),
    row::<AllocateProducerIdsRequest>("AllocateProducerIds")
        .served_on(Scope::Controller)
        .asks(&[(ClusterAction, Cluster)]),
    row::<ConsumerGroupHeartbeatRequest>("ConsumerGroupHeartbeat")
        .of_feature(&GROUP_VERSION)
        .asks(&[(Read, Group), (Describe, Topic)]),
    row::<ConsumerGroupDescribeRequest>("ConsumerGroupDescribe")
        .of_feature(&GROUP_VERSION)
        .asks(&[(Describe, Group), (Describe, Topic)]),
    row::<ListConfigResourcesRequest>("ListConfigResources").asks(&[(DescribeConfigs, Cluster)]),
    row::<DescribeTopicPartitionsRequest>("DescribeTopicPartitions").asks(&[(Describe, Topic)]),
    row::<ShareGroupHeartbeatRequest>("ShareGroupHeartbeat")
        .of_feature(&SHARE_VERSION)
        .asks(&[(Read, Group), (Describe, Topic)]),
    row::<ShareGroupDescribeRequest>("ShareGroupDescribe")
        .of_feature(&SHARE_VERSION)
        .asks(&[(Describe, Group), (Describe, Topic)]),
    row::<ShareFetchRequest>("ShareFetch").of_feature(&SHARE_VERSION).asks(&[(Read, Group), (Read, Topic)]),
    row::<ShareAcknowledgeRequest>("ShareAcknowledge").of_feature(&SHARE_VERSION).asks(&[(Read, Group), (Read, Topic)]),
    forwarded_row::<AddRaftVoterRequest>("AddRaftVoter").asks(&[(Alter, Cluster)]),
    forwarded_row::<RemoveRaftVoterRequest>("RemoveRaftVoter").asks(&[(Alter, Cluster)]),
    row::<InitializeShareGroupStateRequest>("InitializeShareGroupState")
        .of_feature(&SHARE_VERSION)
        .asks(&[(ClusterAction, Cluster)]),
    row::<ReadShareGroupStateRequest>("ReadShareGroupState")
        .of_feature(&SHARE_VERSION)
        .asks(&[(ClusterAction, Cluster)]),
    row::<WriteShareGroupStateRequest>("WriteShareGroupState")
        .of_feature(&SHARE_VERSION)
        .asks(&[(ClusterAction, Cluster)]),
    row::<DeleteShareGroupStateRequest>("DeleteShareGroupState")
        .of_feature(&SHARE_VERSION)
        .asks(&[(ClusterAction, Cluster)]),
    row::<ReadShareGroupStateSummaryRequest>("ReadShareGroupStateSummary")
        .of_feature(&SHARE_VERSION)
        .asks(&[(ClusterAction, Cluster)]),
    row::<StreamsGroupHeartbeatRequest>("StreamsGroupHeartbeat").of_feature(&STREAMS_VERSION).asks(&[
        (Read, Group),
        (Describe, Topic),
        (Create, Topic),
        (Create, Cluster),
    ]),
    row::<StreamsGroupDescribeRequest>("StreamsGroupDescribe")
        .of_feature(&STREAMS_VERSION)
        .asks(&[(Describe, Group), (Describe, Topic)]),
    row::<DescribeShareGroupOffsetsRequest>("DescribeShareGroupOffsets")
        .of_feature(&SHARE_VERSION)
        .asks(&[(Describe, Group), (Describe, Topic)]),
    row::<AlterShareGroupOffsetsRequest>("AlterShareGroupOffsets")
        .of_feature(&SHARE_VERSION)
        .exclusive()
        .asks(&[(Read, Group), (Read, Topic)]),
    row::<DeleteShareGroupOffsetsRequest>("DeleteShareGroupOffsets")
        .of_feature(&SHARE_VERSION)
        .exclusive()
        .asks(&[(Delete, Group), (Read, Topic)]),
    forwarded_row::<UnregisterControllerRequest>("UnregisterController").asks(&[(Alter, Cluster)]),
    QUORUM,
];

/// The rows that this build advertises and serves.
pub fn supported() -> impl Iterator<Item = &'static Row> {
    TABLE.iter().filter(|row| row.is_supported)
}

/// The row of an API key, if the API is served.
pub fn find(key: i16) -> Option<&'static Row> {
    TABLE.iter().find(|row| row.key == key).filter(|row| row.is_supported)
}

/// Whether the request header of this API version has tagged fields; `None` for an API that is not served.
pub fn is_flexible(key: i16, version: i16) -> Option<bool> {
    find(key).map(|row| (row.request_header_version)(version.min(row.max)) >= 2)
}

impl Row {
    const fn served_on(self, scope: Scope) -> Row {
        Row { scope, ..self }
    }

    /// For an API that encodes its responses itself.
    const fn served_by(self, serve: Serve) -> Row {
        Row { work: Work::Each(serve), ..self }
    }

    const fn exclusive(self) -> Row {
        Row { is_exclusive: true, ..self }
    }

    /// For an API of a feature. Its handler checks the cluster's level with [`Context::check_feature`].
    const fn of_feature(self, feature: &Feature) -> Row {
        Row { is_supported: feature.is_supported(), ..self }
    }

    /// What the API asks for; nothing means that everybody may use it.
    const fn asks(self, rights: &'static [Right]) -> Row {
        Row { rights: Some(rights), ..self }
    }

    /// Whether later requests of the connection have to wait for the response to a request of this version.
    pub(crate) fn is_exclusive_in(&self, version: i16) -> bool {
        // The future of OffsetCommit 0 may relay the commit to the coordinator.
        self.is_exclusive || version == 0 && self.key == OffsetCommitRequest::KEY
    }

    /// What guards, decodes and handles one request body; none for requests that are collected in a
    /// [`produce::ProduceRun`].
    pub fn each(&self) -> Option<Serve> {
        match self.work {
            Work::Each(serve) => Some(serve),
            Work::InRuns => None,
        }
    }
}

/// Guards and decodes a request body of a version in the served range.
pub fn decode<R: Request>(version: i16, body: Bytes) -> Result<R, String> {
    let mut body = guard::readable_request(R::KEY, version, body).map_err(|error| error.to_string())?;
    R::decode(&mut body, version).map_err(|error| error.to_string())
}

fn serve<H: Handler>(ctx: &Context<'_>, correlation_id: i32, body: Bytes, out: &mut Outgoing) -> Served {
    match decode::<H>(ctx.api_version, body) {
        Ok(request) if request.auto_creates(ctx) => {
            admit(Caller::AutoCreation, ctx, out, move |ctx, out| respond(request, ctx, correlation_id, out))
        }
        Ok(request) => respond(request, ctx, correlation_id, out),
        Err(reason) => Served::Close(reason),
    }
}

fn respond<H: Handler>(request: H, ctx: &Context<'_>, correlation_id: i32, out: &mut Outgoing) -> Served {
    let version = ctx.api_version;
    let reply = request.handle(ctx);
    let throttle_ms = if H::ASKS_QUOTAS { 0 } else { throttle::of_request(ctx) };
    match reply {
        Reply::Now(response) => match write::<H>(response, throttle_ms, correlation_id, version, out) {
            Ok(()) => Served::Answered,
            Err(reason) => Served::Close(reason),
        },
        Reply::Later(future) => Served::Later(Box::pin(async move {
            let mut out = Outgoing::default();
            match write::<H>(future.await, throttle_ms, correlation_id, version, &mut out) {
                Ok(()) => out,
                Err(reason) => Outgoing::broken(reason),
            }
        })),
        Reply::Silent => Served::Silent,
        Reply::Close(reason) => Served::Close(reason),
    }
}

/// Writes an answer that tells its client to wait for at least so long, and has the connection not be read meanwhile.
fn write<H: Handler>(
    mut response: H::Response,
    throttle_ms: i32,
    correlation_id: i32,
    version: i16,
    out: &mut Outgoing,
) -> Result<(), String> {
    let throttle_ms = response.throttle(throttle_ms);
    <H as Handler>::encode(response, correlation_id, version, out)?;
    out.pause(throttle_ms);
    Ok(())
}

#[cfg(test)]
mod tests;
