//! The table of supported APIs. ApiVersions, the version check and the dispatch all read it.
//!
//! A new API is one file with `impl Handler for FooRequest`, its `mod` line and its row. Code that several handlers use
//! is in `shared`.

use jackdaw_broker_core::metadata::features::{GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION};
use jackdaw_protocol::extensions::{QUORUM_KEY, QUORUM_MESSAGE, QUORUM_WHO};
use jackdaw_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, AddRaftVoterRequest, AllocateProducerIdsRequest,
    AlterClientQuotasRequest, AlterConfigsRequest, AlterPartitionReassignmentsRequest, AlterPartitionRequest,
    AlterReplicaLogDirsRequest, AlterUserScramCredentialsRequest, ApiVersionsRequest, BrokerHeartbeatRequest,
    BrokerRegistrationRequest, ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, CreateAclsRequest,
    CreateDelegationTokenRequest, CreatePartitionsRequest, CreateTopicsRequest, DeleteAclsRequest, DeleteGroupsRequest,
    DeleteRecordsRequest, DeleteTopicsRequest, DescribeAclsRequest, DescribeClientQuotasRequest,
    DescribeClusterRequest, DescribeConfigsRequest, DescribeDelegationTokenRequest, DescribeGroupsRequest,
    DescribeLogDirsRequest, DescribeProducersRequest, DescribeQuorumRequest, DescribeTopicPartitionsRequest,
    DescribeTransactionsRequest, DescribeUserScramCredentialsRequest, ElectLeadersRequest, EndTxnRequest,
    EnvelopeRequest, ExpireDelegationTokenRequest, FetchRequest, FindCoordinatorRequest, HeaderVersion,
    HeartbeatRequest, IncrementalAlterConfigsRequest, InitProducerIdRequest, JoinGroupRequest, LeaveGroupRequest,
    ListConfigResourcesRequest, ListGroupsRequest, ListOffsetsRequest, ListPartitionReassignmentsRequest,
    ListTransactionsRequest, MetadataRequest, OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest,
    OffsetForLeaderEpochRequest, ProduceRequest, RemoveRaftVoterRequest, RenewDelegationTokenRequest,
    SaslAuthenticateRequest, SaslHandshakeRequest, StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest,
    StreamsGroupTopologyDescriptionUpdateRequest, SyncGroupRequest, TxnOffsetCommitRequest, UnregisterBrokerRequest,
    UnregisterControllerRequest, UpdateFeaturesRequest, WriteTxnMarkersRequest,
};
use jackdaw_protocol::messages::{
    AdvanceTieredHeadsRequest, AlterMirrorRequest, DescribeMirrorsRequest, PrepareHandoverRequest,
    ReportMirrorPartitionsRequest, SyncSchemasRequest,
};
use jackdaw_protocol::messages::{AlterDeletedTopicRequest, DescribeDeletedTopicsRequest, DescribeTieringRequest};
use jackdaw_protocol::messages::{
    AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest, DeleteShareGroupStateRequest,
    DescribeShareGroupOffsetsRequest, InitializeShareGroupStateRequest, ReadShareGroupStateRequest,
    ReadShareGroupStateSummaryRequest, ShareGroupDescribeRequest, ShareGroupHeartbeatRequest,
    WriteShareGroupStateRequest,
};
use jackdaw_protocol::messages::{
    DescribeClientsRequest, DescribeNodeRequest, GetTelemetrySubscriptionsRequest, PushTelemetryRequest,
};
use jackdaw_protocol::messages::{ShareAcknowledgeRequest, ShareFetchRequest};
use jackdaw_security::acl::Operation::*;
use jackdaw_security::acl::ResourceType::*;

pub(crate) use shared::context::Authenticated;
pub use shared::context::{ConnectionInfo, Context, Serving};
pub(crate) use shared::forward::Forwarded;
pub use shared::handler::Served;
pub(crate) use shared::handler::{Handler, Reply, decode};
pub use shared::row::{Right, Row, Scope, Serve};

pub(crate) use crate::errors;
use shared::row::{Work, forwarded_row, row};

mod add_offsets_to_txn;
mod add_partitions_to_txn;
mod add_raft_voter;
mod advance_tiered_heads;
mod allocate_producer_ids;
mod alter_client_quotas;
mod alter_configs;
mod alter_deleted_topic;
mod alter_mirror;
mod alter_partition;
mod alter_partition_reassignments;
mod alter_replica_log_dirs;
mod alter_share_group_offsets;
mod alter_user_scram_credentials;
pub(crate) mod api_versions;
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
mod describe_clients;
mod describe_cluster;
mod describe_configs;
mod describe_delegation_token;
mod describe_deleted_topics;
mod describe_groups;
mod describe_log_dirs;
mod describe_mirrors;
mod describe_node;
mod describe_producers;
mod describe_quorum;
mod describe_share_group_offsets;
mod describe_tiering;
mod describe_topic_partitions;
mod describe_transactions;
mod describe_user_scram_credentials;
mod elect_leaders;
mod end_txn;
mod envelope;
mod expire_delegation_token;
mod fetch;
mod find_coordinator;
mod get_telemetry_subscriptions;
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
mod prepare_handover;
pub(crate) mod produce;
mod push_telemetry;
mod quorum;
mod read_share_group_state;
mod read_share_group_state_summary;
mod remove_raft_voter;
mod renew_delegation_token;
mod report_mirror_partitions;
pub(crate) mod sasl_authenticate;
pub(crate) mod sasl_handshake;
mod share_acknowledge;
mod share_fetch;
mod share_group_describe;
mod share_group_heartbeat;
pub(crate) mod shared;
mod streams_group_describe;
mod streams_group_heartbeat;
mod streams_group_topology_description_update;
mod sync_group;
mod sync_schemas;
mod txn_offset_commit;
mod unregister_broker;
mod unregister_controller;
mod update_features;
mod write_share_group_state;
mod write_txn_markers;

const PRODUCE: Row = Row {
    key: produce::KEY,
    name: "Produce",
    min: produce::VERSIONS.min,
    max: produce::VERSIONS.max,
    advertised_min: produce::ADVERTISED_MIN,
    scope: Scope::Clients,
    is_forwarded: false,
    is_exclusive: false,
    is_eager: false,
    is_listing: false,
    is_scan: false,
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
    is_eager: false,
    is_listing: false,
    is_scan: false,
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
    row::<OffsetFetchRequest>("OffsetFetch").eager_listing().asks(&[(Describe, Group), (Describe, Topic)]),
    row::<FindCoordinatorRequest>("FindCoordinator").exclusive().asks(&[
        (Describe, Group),
        (Describe, TransactionalId),
        (ClusterAction, Cluster),
    ]),
    row::<JoinGroupRequest>("JoinGroup").eager().asks(&[(Read, Group)]),
    row::<HeartbeatRequest>("Heartbeat").asks(&[(Read, Group)]),
    row::<LeaveGroupRequest>("LeaveGroup").asks(&[(Read, Group)]),
    row::<SyncGroupRequest>("SyncGroup").eager().asks(&[(Read, Group)]),
    row::<DescribeGroupsRequest>("DescribeGroups").eager_listing().asks(&[(Describe, Group)]),
    row::<ListGroupsRequest>("ListGroups").scan().asks(&[(Describe, Group), (Describe, Cluster)]),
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
    row::<DescribeAclsRequest>("DescribeAcls").scan().served_on(Scope::Everywhere).asks(&[(Describe, Cluster)]),
    forwarded_row::<CreateAclsRequest>("CreateAcls").asks(&[(Alter, Cluster)]),
    forwarded_row::<DeleteAclsRequest>("DeleteAcls").asks(&[(Alter, Cluster)]),
    row::<DescribeConfigsRequest>("DescribeConfigs").scan().served_on(Scope::Everywhere).asks(&[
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
    row::<DescribeLogDirsRequest>("DescribeLogDirs").scan().asks(&[(Describe, Cluster)]),
    row::<SaslAuthenticateRequest>("SaslAuthenticate").served_on(Scope::Everywhere).asks(&[]),
    forwarded_row::<CreatePartitionsRequest>("CreatePartitions").asks(&[(Alter, Topic)]),
    forwarded_row::<CreateDelegationTokenRequest>("CreateDelegationToken").asks(&[(CreateTokens, User)]),
    forwarded_row::<RenewDelegationTokenRequest>("RenewDelegationToken").asks(&[]),
    forwarded_row::<ExpireDelegationTokenRequest>("ExpireDelegationToken").asks(&[]),
    row::<DescribeDelegationTokenRequest>("DescribeDelegationToken")
        .scan()
        .asks(&[(Describe, DelegationToken), (DescribeTokens, User)]),
    row::<DeleteGroupsRequest>("DeleteGroups").scan().exclusive().asks(&[(Delete, Group)]),
    forwarded_row::<ElectLeadersRequest>("ElectLeaders").asks(&[(Alter, Cluster)]),
    forwarded_row::<IncrementalAlterConfigsRequest>("IncrementalAlterConfigs").asks(&[
        (AlterConfigs, Topic),
        (AlterConfigs, Group),
        (AlterConfigs, Cluster),
    ]),
    forwarded_row::<AlterPartitionReassignmentsRequest>("AlterPartitionReassignments").asks(&[(Alter, Cluster)]),
    forwarded_row::<ListPartitionReassignmentsRequest>("ListPartitionReassignments").asks(&[(Describe, Cluster)]),
    row::<OffsetDeleteRequest>("OffsetDelete").asks(&[(Delete, Group), (Read, Topic)]),
    row::<DescribeClientQuotasRequest>("DescribeClientQuotas").scan().asks(&[(DescribeConfigs, Cluster)]),
    forwarded_row::<AlterClientQuotasRequest>("AlterClientQuotas").asks(&[(AlterConfigs, Cluster)]),
    row::<DescribeUserScramCredentialsRequest>("DescribeUserScramCredentials").scan().asks(&[(Describe, Cluster)]),
    forwarded_row::<AlterUserScramCredentialsRequest>("AlterUserScramCredentials").asks(&[(Alter, Cluster)]),
    forwarded_row::<DescribeQuorumRequest>("DescribeQuorum").asks(&[(Describe, Cluster)]),
    row::<AlterPartitionRequest>("AlterPartition").served_on(Scope::Controller).asks(&[(ClusterAction, Cluster)]),
    forwarded_row::<UpdateFeaturesRequest>("UpdateFeatures").asks(&[(Alter, Cluster)]),
    row::<EnvelopeRequest>("Envelope").served_on(Scope::Controller).asks(&[(ClusterAction, Cluster)]),
    row::<DescribeClusterRequest>("DescribeCluster")
        .served_on(Scope::Everywhere)
        .asks(&[(Describe, Cluster), (Alter, Cluster)]),
    row::<DescribeProducersRequest>("DescribeProducers").scan().asks(&[(Read, Topic)]),
    row::<BrokerRegistrationRequest>("BrokerRegistration")
        .served_on(Scope::Controller)
        .asks(&[(ClusterAction, Cluster)]),
    row::<BrokerHeartbeatRequest>("BrokerHeartbeat").served_on(Scope::Controller).asks(&[(ClusterAction, Cluster)]),
    forwarded_row::<UnregisterBrokerRequest>("UnregisterBroker").asks(&[(Alter, Cluster)]),
    row::<DescribeTransactionsRequest>("DescribeTransactions")
        .eager_listing()
        .asks(&[(Describe, TransactionalId), (Describe, Topic)]),
    row::<ListTransactionsRequest>("ListTransactions").scan().asks(&[(Describe, TransactionalId)]),
    row::<AllocateProducerIdsRequest>("AllocateProducerIds")
        .served_on(Scope::Controller)
        .asks(&[(ClusterAction, Cluster)]),
    row::<ConsumerGroupHeartbeatRequest>("ConsumerGroupHeartbeat")
        .eager()
        .of_feature(&GROUP_VERSION)
        .asks(&[(Read, Group), (Describe, Topic)]),
    row::<ConsumerGroupDescribeRequest>("ConsumerGroupDescribe")
        .scan()
        .of_feature(&GROUP_VERSION)
        .asks(&[(Describe, Group), (Describe, Topic)]),
    row::<GetTelemetrySubscriptionsRequest>("GetTelemetrySubscriptions").asks(&[]),
    row::<PushTelemetryRequest>("PushTelemetry").asks(&[]),
    row::<ListConfigResourcesRequest>("ListConfigResources").scan().asks(&[(DescribeConfigs, Cluster)]),
    row::<DescribeTopicPartitionsRequest>("DescribeTopicPartitions").scan().asks(&[(Describe, Topic)]),
    row::<ShareGroupHeartbeatRequest>("ShareGroupHeartbeat")
        .eager()
        .of_feature(&SHARE_VERSION)
        .asks(&[(Read, Group), (Describe, Topic)]),
    row::<ShareGroupDescribeRequest>("ShareGroupDescribe")
        .scan()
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
    row::<StreamsGroupHeartbeatRequest>("StreamsGroupHeartbeat").eager().of_feature(&STREAMS_VERSION).asks(&[
        (Read, Group),
        (Describe, Topic),
        (Create, Topic),
        (Create, Cluster),
    ]),
    row::<StreamsGroupDescribeRequest>("StreamsGroupDescribe")
        .scan()
        .of_feature(&STREAMS_VERSION)
        .asks(&[(Describe, Group), (Describe, Topic)]),
    row::<DescribeShareGroupOffsetsRequest>("DescribeShareGroupOffsets")
        .eager_listing()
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
    row::<StreamsGroupTopologyDescriptionUpdateRequest>("StreamsGroupTopologyDescriptionUpdate")
        .of_feature(&STREAMS_VERSION)
        .asks(&[(Read, Group)]),
    forwarded_row::<UnregisterControllerRequest>("UnregisterController").asks(&[(Alter, Cluster)]),
    row::<DescribeClientsRequest>("DescribeClients").served_on(Scope::Everywhere).asks(&[
        (Describe, Cluster),
        (Describe, Topic),
        (Describe, Group),
    ]),
    row::<DescribeNodeRequest>("DescribeNode")
        .served_on(Scope::Everywhere)
        .asks(&[(Describe, Cluster), (Describe, Topic)]),
    forwarded_row::<AlterMirrorRequest>("AlterMirror").asks(&[(Alter, Cluster)]),
    row::<DescribeMirrorsRequest>("DescribeMirrors").served_on(Scope::Everywhere).asks(&[
        (Describe, Cluster),
        (Describe, Topic),
        (Describe, Group),
    ]),
    row::<ReportMirrorPartitionsRequest>("ReportMirrorPartitions")
        .served_on(Scope::Controller)
        .asks(&[(ClusterAction, Cluster)]),
    row::<AdvanceTieredHeadsRequest>("AdvanceTieredHeads")
        .served_on(Scope::Controller)
        .asks(&[(ClusterAction, Cluster)]),
    row::<DescribeTieringRequest>("DescribeTiering")
        .served_on(Scope::Everywhere)
        .asks(&[(Describe, Cluster), (Describe, Topic)]),
    row::<SyncSchemasRequest>("SyncSchemas").exclusive().asks(&[(ClusterAction, Cluster)]),
    row::<PrepareHandoverRequest>("PrepareHandover").asks(&[(ClusterAction, Cluster)]),
    row::<DescribeDeletedTopicsRequest>("DescribeDeletedTopics").asks(&[(Describe, Topic)]),
    forwarded_row::<AlterDeletedTopicRequest>("AlterDeletedTopic").asks(&[
        (Delete, Topic),
        (Delete, Cluster),
        (Create, Topic),
        (Create, Cluster),
        (Read, Topic),
    ]),
    QUORUM,
];

/// The rows that this build advertises and serves.
pub fn supported() -> impl Iterator<Item = &'static Row> {
    TABLE.iter().filter(|row| row.is_supported)
}

/// The row of an API key, if the API is served.
pub fn find(key: i16) -> Option<&'static Row> {
    position(key).map(|position| &TABLE[position])
}

/// The position in [`TABLE`] of an API key's row, if the API is served. It also indexes the API's metrics.
#[inline]
pub(crate) fn position(key: i16) -> Option<usize> {
    match POSITIONS.get(usize::from(key.cast_unsigned())) {
        Some(position) => position.map(usize::from),
        None => TABLE.iter().position(|row| row.key == key && row.is_supported),
    }
}

/// The positions of Kafka's APIs, by key. Our own have larger keys.
static POSITIONS: [Option<u8>; 128] = {
    let (mut positions, mut position) = ([None; 128], 0);
    while position < TABLE.len() {
        let key = TABLE[position].key as usize;
        if key < positions.len() && TABLE[position].is_supported {
            positions[key] = Some(position as u8);
        }
        position += 1;
    }
    positions
};

/// Whether the request header of this API version has tagged fields; `None` for an API that is not served.
pub fn is_flexible(key: i16, version: i16) -> Option<bool> {
    find(key).map(|row| (row.request_header_version)(version.min(row.max)) >= 2)
}

#[cfg(test)]
mod tests;
