//! The check of each message's codec. Our codecs also encode; those of `kafka-protocol` only decode.

use bytes::{Bytes, BytesMut};
use jackdaw_protocol::messages::*;

/// Takes a body that the guard has accepted, and its version.
type Check = fn(Bytes, i16);

pub(super) fn decoded<M: Decodable>(mut body: Bytes, version: i16) -> M {
    M::decode(&mut body, version).expect("the codec decodes what the guard accepts")
}

fn decode<M: Decodable>(body: Bytes, version: i16) {
    decoded::<M>(body, version);
}

fn round_trip<M: Decodable + Encodable>(body: Bytes, version: i16) {
    let recode = |body| {
        let (message, mut out) = (decoded::<M>(body, version), BytesMut::new());
        message.encode(&mut out, version).expect("a decoded message can be encoded");
        assert_eq!(message.compute_size(version).ok(), Some(out.len()));
        out.freeze()
    };
    // The input may have overlong integers or repeated tags, so only the second encoding must be identical.
    let encoded = recode(body);
    assert_eq!(recode(encoded.clone()), encoded);
}

macro_rules! checks {
    ($($check:ident: $($request:ident)*;)*) => {
        /// The checks of an API's request and response.
        pub(super) fn of(key: i16) -> [Check; 2] {
            match key {
                $($($request::KEY => [$check::<$request>, $check::<<$request as Request>::Response>],)*)*
                _ => panic!("add the API with key {key} to this file"),
            }
        }
    };
}

checks! {
    round_trip:
        ListOffsetsRequest OffsetCommitRequest OffsetFetchRequest ApiVersionsRequest CreateTopicsRequest
        DeleteTopicsRequest OffsetForLeaderEpochRequest WriteTxnMarkersRequest TxnOffsetCommitRequest
        DescribeAclsRequest CreateAclsRequest DeleteAclsRequest DescribeConfigsRequest AlterReplicaLogDirsRequest
        DescribeLogDirsRequest CreateDelegationTokenRequest RenewDelegationTokenRequest ExpireDelegationTokenRequest
        DescribeDelegationTokenRequest DeleteGroupsRequest ShareFetchRequest ShareAcknowledgeRequest AddRaftVoterRequest
        WriteShareGroupStateRequest ReadShareGroupStateSummaryRequest StreamsGroupHeartbeatRequest
        StreamsGroupDescribeRequest DescribeShareGroupOffsetsRequest StreamsGroupTopologyDescriptionUpdateRequest
        UnregisterControllerRequest DescribeClientsRequest DescribeNodeRequest AdvanceTieredHeadsRequest
        SyncSchemasRequest PrepareHandoverRequest DescribeDeletedTopicsRequest AlterDeletedTopicRequest
        AlterMirrorRequest DescribeMirrorsRequest ReportMirrorPartitionsRequest DescribeTieringRequest;
    decode:
        ProduceRequest FetchRequest MetadataRequest FindCoordinatorRequest JoinGroupRequest HeartbeatRequest
        LeaveGroupRequest SyncGroupRequest DescribeGroupsRequest ListGroupsRequest SaslHandshakeRequest
        DeleteRecordsRequest InitProducerIdRequest AddPartitionsToTxnRequest AddOffsetsToTxnRequest EndTxnRequest
        AlterConfigsRequest SaslAuthenticateRequest CreatePartitionsRequest ElectLeadersRequest
        IncrementalAlterConfigsRequest AlterPartitionReassignmentsRequest ListPartitionReassignmentsRequest
        OffsetDeleteRequest DescribeClientQuotasRequest AlterClientQuotasRequest DescribeUserScramCredentialsRequest
        AlterUserScramCredentialsRequest VoteRequest BeginQuorumEpochRequest EndQuorumEpochRequest DescribeQuorumRequest
        AlterPartitionRequest UpdateFeaturesRequest EnvelopeRequest FetchSnapshotRequest DescribeClusterRequest
        DescribeProducersRequest BrokerRegistrationRequest BrokerHeartbeatRequest UnregisterBrokerRequest
        DescribeTransactionsRequest ListTransactionsRequest AllocateProducerIdsRequest ConsumerGroupHeartbeatRequest
        ConsumerGroupDescribeRequest ControllerRegistrationRequest GetTelemetrySubscriptionsRequest PushTelemetryRequest
        AssignReplicasToDirsRequest ListConfigResourcesRequest DescribeTopicPartitionsRequest ShareGroupHeartbeatRequest
        ShareGroupDescribeRequest RemoveRaftVoterRequest UpdateRaftVoterRequest InitializeShareGroupStateRequest
        ReadShareGroupStateRequest DeleteShareGroupStateRequest AlterShareGroupOffsetsRequest
        DeleteShareGroupOffsetsRequest;
}
