//! Where each response has its error codes, so that they are counted before it is encoded.

use jackdaw_protocol::messages::*;

/// A response whose error codes can be listed.
pub(crate) trait ErrorCodes {
    /// Calls `visit` with each error code, including those that are 0.
    fn each_error_code(&self, visit: impl FnMut(i16));
}

/// A field with braces is a list, and the braces have the fields of its items. Any other field is an error code.
macro_rules! error_codes {
    (@field $visit:ident, $value:expr, $code:ident) => { $visit($value.$code) };
    (@field $visit:ident, $value:expr, $list:ident $fields:tt) => {
        for item in &$value.$list {
            error_codes!(@fields $visit, item, $fields);
        }
    };
    (@fields $visit:ident, $value:expr, { $($field:ident $({ $($inner:tt)* })?),* $(,)? }) => {
        $(error_codes!(@field $visit, $value, $field $({ $($inner)* })?);)*
    };
    ($($response:ident $fields:tt)*) => {$(
        impl ErrorCodes for $response {
            #[inline]
            fn each_error_code(&self, mut visit: impl FnMut(i16)) {
                error_codes!(@fields visit, self, $fields);
            }
        }
    )*};
}

// Metadata lists no errors of partitions: its large responses are copied from cached encodings.
error_codes! {
    AddOffsetsToTxnResponse { error_code }
    AddPartitionsToTxnResponse {
        error_code,
        results_by_transaction { topic_results { results_by_partition { partition_error_code } } },
        results_by_topic_v3_and_below { results_by_partition { partition_error_code } },
    }
    AddRaftVoterResponse { error_code }
    SyncSchemasResponse { error_code }
    PrepareHandoverResponse { error_code }
    AlterDeletedTopicResponse { error_code }
    DescribeDeletedTopicsResponse { error_code }
    AdvanceTieredHeadsResponse { error_code, partitions { error_code } }
    AllocateProducerIdsResponse { error_code }
    AlterClientQuotasResponse { entries { error_code } }
    AlterConfigsResponse { responses { error_code } }
    AlterMirrorResponse { error_code, topics { error_code } }
    AlterPartitionReassignmentsResponse { error_code, responses { partitions { error_code } } }
    AlterPartitionResponse { error_code, topics { partitions { error_code } } }
    AlterReplicaLogDirsResponse { results { partitions { error_code } } }
    AlterShareGroupOffsetsResponse { error_code, responses { partitions { error_code } } }
    AlterUserScramCredentialsResponse { results { error_code } }
    ApiVersionsResponse { error_code }
    BrokerHeartbeatResponse { error_code }
    BrokerRegistrationResponse { error_code }
    ConsumerGroupDescribeResponse { groups { error_code } }
    ConsumerGroupHeartbeatResponse { error_code }
    CreateAclsResponse { results { error_code } }
    CreateDelegationTokenResponse { error_code }
    CreatePartitionsResponse { results { error_code } }
    CreateTopicsResponse { topics { error_code } }
    DeleteAclsResponse { filter_results { error_code, matching_acls { error_code } } }
    DeleteGroupsResponse { results { error_code } }
    DeleteRecordsResponse { topics { partitions { error_code } } }
    DeleteShareGroupOffsetsResponse { error_code, responses { error_code } }
    DeleteShareGroupStateResponse { results { partitions { error_code } } }
    DeleteTopicsResponse { responses { error_code } }
    DescribeAclsResponse { error_code }
    DescribeClientQuotasResponse { error_code }
    DescribeClientsResponse { error_code }
    DescribeClusterResponse { error_code }
    DescribeConfigsResponse { results { error_code } }
    DescribeDelegationTokenResponse { error_code }
    DescribeGroupsResponse { groups { error_code } }
    DescribeLogDirsResponse { error_code, results { error_code } }
    DescribeMirrorsResponse { error_code }
    DescribeNodeResponse { error_code }
    DescribeProducersResponse { topics { partitions { error_code } } }
    DescribeQuorumResponse { error_code, topics { partitions { error_code } } }
    DescribeShareGroupOffsetsResponse { groups { topics { partitions { error_code } }, error_code } }
    DescribeTieringResponse { error_code }
    DescribeTopicPartitionsResponse { topics { error_code, partitions { error_code } } }
    DescribeTransactionsResponse { transaction_states { error_code } }
    DescribeUserScramCredentialsResponse { error_code, results { error_code } }
    ElectLeadersResponse { error_code, replica_election_results { partition_result { error_code } } }
    EndTxnResponse { error_code }
    EnvelopeResponse { error_code }
    ExpireDelegationTokenResponse { error_code }
    FetchResponse { error_code, responses { partitions { error_code } } }
    FindCoordinatorResponse { error_code, coordinators { error_code } }
    GetTelemetrySubscriptionsResponse { error_code }
    HeartbeatResponse { error_code }
    IncrementalAlterConfigsResponse { responses { error_code } }
    InitProducerIdResponse { error_code }
    InitializeShareGroupStateResponse { results { partitions { error_code } } }
    JoinGroupResponse { error_code }
    LeaveGroupResponse { error_code, members { error_code } }
    ListConfigResourcesResponse { error_code }
    ListGroupsResponse { error_code }
    ListOffsetsResponse { topics { partitions { error_code } } }
    ListPartitionReassignmentsResponse { error_code }
    ListTransactionsResponse { error_code }
    MetadataResponse { error_code, topics { error_code } }
    OffsetCommitResponse { topics { partitions { error_code } } }
    OffsetDeleteResponse { error_code, topics { partitions { error_code } } }
    OffsetFetchResponse {
        topics { partitions { error_code } },
        error_code,
        groups { topics { partitions { error_code } }, error_code },
    }
    OffsetForLeaderEpochResponse { topics { partitions { error_code } } }
    PushTelemetryResponse { error_code }
    ReadShareGroupStateResponse { results { partitions { error_code } } }
    ReadShareGroupStateSummaryResponse { results { partitions { error_code } } }
    RemoveRaftVoterResponse { error_code }
    RenewDelegationTokenResponse { error_code }
    ReportMirrorPartitionsResponse { error_code }
    SaslAuthenticateResponse { error_code }
    SaslHandshakeResponse { error_code }
    ShareAcknowledgeResponse { error_code, responses { partitions { error_code } } }
    ShareFetchResponse { error_code, responses { partitions { error_code, acknowledge_error_code } } }
    ShareGroupDescribeResponse { groups { error_code } }
    ShareGroupHeartbeatResponse { error_code }
    StreamsGroupDescribeResponse { groups { error_code } }
    StreamsGroupHeartbeatResponse { error_code }
    StreamsGroupTopologyDescriptionUpdateResponse { error_code }
    SyncGroupResponse { error_code }
    TxnOffsetCommitResponse { topics { partitions { error_code } } }
    UnregisterBrokerResponse { error_code }
    UnregisterControllerResponse { error_code }
    UpdateFeaturesResponse { error_code, results { error_code } }
    WriteShareGroupStateResponse { results { partitions { error_code } } }
    WriteTxnMarkersResponse { markers { topics { partitions { error_code } } } }
}
