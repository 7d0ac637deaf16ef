//! The described messages against `kafka-protocol`, in the versions that both have.

use std::fmt::Debug;

use bytes::Bytes;
use jackdaw_protocol::codec::Described;
use jackdaw_protocol::messages::{self as ours, Decodable, Encodable, Message, Request};
use kafka_protocol::messages as theirs;

use super::bodies;

/// The fields that only removed versions have, with their defaults.
const REMOVED: [&str; 5] = [
    " max_num_offsets: 1,",
    " old_style_offsets: [],",
    " commit_timestamp: -1,",
    " is_default: false,",
    " partition_max_bytes: 0,",
];

fn shown(message: &impl Debug) -> String {
    REMOVED
        .iter()
        .fold(format!("{message:?}").replace("generation_id_or_member_epoch", "generation_id"), |text, field| {
            text.replace(field, "")
        })
}

fn compare<Ours, Theirs>()
where
    Ours: Described + Decodable + Encodable + Debug,
    Theirs: Message + Decodable + Default + Debug,
{
    assert_eq!(shown(&Ours::default()), shown(&Theirs::default()));
    for version in Theirs::VERSIONS.min..=Theirs::VERSIONS.max {
        for round in jackdaw_test_seeds::seeds(12) {
            let seed = bodies::seed().wrapping_add(round);
            let body = Bytes::from(bodies::valid(&Ours::SHAPE, version, seed).bytes);
            let (ours, theirs) = (Ours::decode(&mut body.clone(), version), Theirs::decode(&mut body.clone(), version));
            assert_eq!(shown(&ours.unwrap()), shown(&theirs.unwrap()), "version {version} seed {seed}");
        }
    }
}

macro_rules! compare {
    ($($request:ident,)*) => {$(
        assert_eq!(ours::$request::KEY, theirs::$request::KEY);
        compare::<ours::$request, theirs::$request>();
        compare::<<ours::$request as Request>::Response, <theirs::$request as Request>::Response>();
    )*};
}

#[test]
fn described_messages_have_the_fields_defaults_and_values_of_the_crate() {
    compare! {
        ListOffsetsRequest,
        OffsetForLeaderEpochRequest,
        OffsetCommitRequest,
        OffsetFetchRequest,
        CreateTopicsRequest,
        DeleteTopicsRequest,
        DescribeConfigsRequest,
        DescribeAclsRequest,
        CreateAclsRequest,
        DeleteAclsRequest,
        AlterReplicaLogDirsRequest,
        DescribeLogDirsRequest,
        CreateDelegationTokenRequest,
        RenewDelegationTokenRequest,
        ExpireDelegationTokenRequest,
        DescribeDelegationTokenRequest,
        ApiVersionsRequest,
        AddRaftVoterRequest,
        DeleteGroupsRequest,
        WriteTxnMarkersRequest,
        TxnOffsetCommitRequest,
        ShareFetchRequest,
        ShareAcknowledgeRequest,
        WriteShareGroupStateRequest,
        ReadShareGroupStateSummaryRequest,
        DescribeShareGroupOffsetsRequest,
    }
}
