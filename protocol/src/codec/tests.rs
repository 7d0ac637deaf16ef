use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;

use super::*;
use crate::splice::{Parts, SPLICE_MIN};

crate::structs! {
    versions 0..=2, flexible 1;
    struct Member {
        id: Arc<str>,
        epoch: i32 [since 1] = -1,
        rack: Option<StrBytes> [since 2, ignorable] = None,
        assignment: Option<Assignment> = None,
        timeout_ms: i32 [tag 1] = 30,
        revoked: Vec<Assignment> [since 2, tag 3],
    }
    struct Assignment {
        partitions: Option<Vec<i32>>,
        records: Bytes,
    }
}

fn encoded(member: &Member, version: i16) -> Result<Vec<u8>, CodecError> {
    let mut bytes = Vec::new();
    encode(member, &mut bytes, version)?;
    assert_eq!(encoded_size(member, version), Ok(bytes.len()));
    assert_eq!(decode::<Member>(&mut &bytes[..], version).map(|member| member.id), Ok(member.id.clone()));
    Ok(bytes)
}

#[test]
fn defaults_and_null_structures_are_encoded_as_kafka_encodes_them() {
    let member = Member::default().with_id("m".into());
    assert_eq!(encoded(&member, 0).unwrap(), b"\0\x01m\xff");
    assert_eq!(encoded(&member, 1).unwrap(), b"\x02m\xff\xff\xff\xff\xff\0");
    let member = member.with_assignment(Some(Assignment::default().with_partitions(None)));
    assert_eq!(encoded(&member, 0).unwrap(), b"\0\x01m\x01\xff\xff\xff\xff\0\0\0\0");
    assert_eq!(decode(&mut &encoded(&member, 2).unwrap()[..], 2), Ok(member));
}

#[test]
fn known_and_unknown_tags_are_merged_in_order() {
    let member = Member::default()
        .with_timeout_ms(7)
        .with_revoked(vec![Assignment::default()])
        .with_unknown_tagged_fields([0, 2, 9].map(|tag| (tag, Bytes::from_static(b"u"))).into());
    let bytes = encoded(&member, 2).unwrap();
    assert_eq!(&bytes[7..], b"\x05\0\x01u\x01\x04\0\0\0\x07\x02\x01u\x03\x04\x02\x01\x01\0\x09\x01u");
    assert_eq!(decode(&mut &bytes[..], 2), Ok(member));
}

#[test]
fn a_version_drops_only_ignorable_fields() {
    assert!(encoded(&Member::default().with_rack(Some("r".into())), 1).is_ok());
    let error = encoded(&Member::default().with_epoch(1), 0).unwrap_err();
    assert_eq!(error.to_string(), "epoch is not valid for version 0");
    assert_eq!(encoded(&Member::default().with_timeout_ms(1), 0).unwrap_err().field, Some("timeout_ms"));
    assert_eq!(encoded(&Member::default(), 3).unwrap_err().to_string(), "the message has no version 3");
}

#[test]
fn a_count_beyond_the_bytes_is_rejected_without_an_allocation() {
    let mut bytes = Bytes::from_static(b"\x7f\xff\xff\xff\0\0\0\0");
    let mut result = Ok(Assignment::default());
    let allocated = allocation_counter::measure(|| result = decode(&mut bytes, 0));
    assert_eq!(allocated.bytes_total, 0);
    assert_eq!(result.unwrap_err().to_string(), "partitions reaches past the end");
}

#[test]
fn bytes_fields_are_spliced_without_a_copy() {
    let records = Bytes::from(vec![7; SPLICE_MIN]);
    let mut parts = Parts::with_records([records.clone()]);
    encode(&Assignment::default().with_records(records.clone()), &mut parts, 1).unwrap();
    assert_eq!(parts.into_parts().0[1].as_ptr(), records.as_ptr());
}

proptest! {
    #[test]
    fn any_bytes_are_rejected_or_survive_a_round_trip(
        bytes in prop::collection::vec(prop_oneof![4 => 0..4_u8, 1 => any::<u8>()], 0..40),
        version in 0..=2_i16,
    ) {
        if let Ok(member) = decode::<Member>(&mut &bytes[..], version) {
            prop_assert_eq!(decode(&mut &encoded(&member, version).unwrap()[..], version), Ok(member));
        }
    }
}
