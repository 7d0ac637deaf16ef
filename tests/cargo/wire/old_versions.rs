//! The versions that Kafka 4 removed, other than those of Produce and Fetch. Requests are written and responses are read
//! field by field, without the broker's codec.

use bytes::{Buf, Bytes};
use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::fields::{Field, Field::*, call, encode};
use jackdaw_test_support::{Client, Options, requests, wire};

use crate::{client, unique, with_group, with_topic};

/// The fields of one partition, in the arrays of topics and partitions.
fn of_partition<'a>(topic: &'a str, fields: &[Field<'a>]) -> Vec<Field<'a>> {
    [&[I32(1), Text(topic), I32(1)], fields].concat()
}

/// ListOffsets 0: the error code and the offsets.
fn offsets_before(client: &mut Client, topic: &str, time: i64, max: i32) -> (i16, Vec<i64>) {
    let request = [vec![I32(-1)], of_partition(topic, &[I32(0), I64(time), I32(max)])].concat();
    let mut response = call(client, 2, 0, &request);
    let head = encode(&of_partition(topic, &[I32(0)]));
    assert_eq!(response.split_to(head.len()), head);
    let found = (response.get_i16(), (0..response.get_i32()).map(|_| response.get_i64()).collect());
    assert!(response.is_empty());
    found
}

#[test]
fn list_offsets_0_returns_segment_boundaries_in_descending_order() {
    let (mut client, name) = (client(), unique("segments"));
    requests::create_topic_with(&mut client, &name, 1, &[("segment.bytes", "1048576")]);
    assert_eq!(offsets_before(&mut client, &name, -1, 9), (0, vec![0]));
    for _ in 0..3 {
        requests::produce(&mut client, &name, 0, &Batch::of(["a".repeat(300_000), "b".repeat(300_000)]));
    }
    let later = now_ms() + 60_000;
    for (time, max, offsets) in [
        (-1, 1, vec![6]),
        (-1, 3, vec![6, 4, 2]),
        (-1, i32::MAX, vec![6, 4, 2, 0]),
        (-1, 0, vec![]),
        (-1, -5, vec![]),
        (-2, 9, vec![0]),
        (later, 2, vec![6, 4]),
        (1000, 9, vec![]),
        (-3, 9, vec![]),
    ] {
        assert_eq!(offsets_before(&mut client, &name, time, max), (0, offsets), "time {time}, at most {max}");
    }
    requests::delete_records(&mut client, &name, 0, 3);
    assert_eq!(offsets_before(&mut client, &name, -2, 1), (0, vec![3]));
    assert_eq!(offsets_before(&mut client, &name, -1, 9), (0, vec![6, 4, 3]));
    assert_eq!(offsets_before(&mut client, &unique("missing"), -1, 1), (3, vec![]));
}

fn fetch_offset(client: &mut Client, version: i16, group: &str, topic: &str) -> Bytes {
    call(client, 9, version, &[vec![Text(group)], of_partition(topic, &[I32(0)])].concat())
}

#[test]
fn all_versions_commit_and_fetch_the_same_offsets() {
    let ((mut client, group), (_, name)) = (with_group("old-offsets"), with_topic("old-offsets"));
    let fetched =
        |offset, metadata, code| encode(&of_partition(&name, &[I32(0), I64(offset), Text(metadata), I16(code)]));
    assert_eq!(fetch_offset(&mut client, 0, &group, &name), fetched(-1, "", 3));
    assert_eq!(fetch_offset(&mut client, 1, &group, &name), fetched(-1, "", 0));

    let committed = encode(&of_partition(&name, &[I32(0), I16(0)]));
    let version_0 = [vec![Text(&group)], of_partition(&name, &[I32(0), I64(5), Text("zero")])].concat();
    assert_eq!(call(&mut client, 8, 0, &version_0), committed);
    assert_eq!(fetch_offset(&mut client, 1, &group, &name), fetched(5, "zero", 0));

    let partition = of_partition(&name, &[I32(0), I64(6), I64(now_ms()), Null]);
    assert_eq!(call(&mut client, 8, 1, &[vec![Text(&group), I32(-1), Text("")], partition].concat()), committed);
    assert_eq!(fetch_offset(&mut client, 0, &group, &name), fetched(6, "", 0));

    assert_eq!(requests::commit(&mut client, &group, &name, 7, "new"), 0);
    assert_eq!(fetch_offset(&mut client, 0, &group, &name), fetched(7, "new", 0));
}

#[test]
fn topics_are_created_described_and_deleted() {
    let (mut client, name) = (client(), unique("old-admin"));
    let create =
        [I32(1), Text(&name), I32(1), I16(1), I32(0), I32(1), Text("retention.ms"), Text("9000000"), I32(30_000)];
    let validate = [&create[..], &[I8(1)]].concat();
    assert_eq!(call(&mut client, 19, 1, &validate), encode(&[I32(1), Text(&name), I16(0), Null]));
    assert_eq!(call(&mut client, 19, 0, &create), encode(&[I32(1), Text(&name), I16(0)]));
    assert_eq!(call(&mut client, 19, 0, &create), encode(&[I32(1), Text(&name), I16(36)]));

    for (key, value, is_default) in [("retention.ms", "9000000", 0), ("cleanup.policy", "delete", 1)] {
        let response = call(&mut client, 32, 0, &[I32(1), I8(2), Text(&name), I32(1), Text(key)]);
        let resource = [I32(0), I32(1), I16(0), Text(""), I8(2), Text(&name)];
        let entry = [I32(1), Text(key), Text(value), I8(0), I8(is_default), I8(0)];
        assert_eq!(response, encode(&[resource, entry].concat()), "{key}");
    }

    let delete = [I32(1), Text(&name), I32(30_000)];
    assert_eq!(call(&mut client, 20, 0, &delete), encode(&[I32(1), Text(&name), I16(0)]));
    assert_eq!(call(&mut client, 20, 0, &delete), encode(&[I32(1), Text(&name), I16(3)]));
}

#[test]
fn the_end_of_a_leader_epoch_has_the_epoch_from_version_1() {
    let (mut client, name) = with_topic("old-epoch");
    requests::produce(&mut client, &name, 0, &Batch::of(["a", "b"]));
    let request = of_partition(&name, &[I32(0), I32(0)]);
    assert_eq!(call(&mut client, 23, 0, &request), encode(&of_partition(&name, &[I16(0), I32(0), I64(2)])));
    assert_eq!(call(&mut client, 23, 1, &request), encode(&of_partition(&name, &[I16(0), I32(0), I32(0), I64(2)])));
}

#[test]
fn version_0_of_the_log_directory_and_token_apis_is_version_1() {
    let (mut client, name) = with_topic("old-dirs");
    for (key, request) in [
        (34, [vec![I32(1), Text("/missing")], of_partition(&name, &[I32(0)])].concat()),
        (35, of_partition(&name, &[I32(0)])),
        (38, vec![I32(0), I64(-1)]),
        (39, vec![I32(0), I64(-1)]),
        (40, vec![I32(0), I64(-1)]),
        (41, vec![I32(-1)]),
    ] {
        assert_eq!(call(&mut client, key, 0, &request), call(&mut client, key, 1, &request), "API {key}");
    }
}

#[test]
fn version_0_of_the_acl_apis_has_only_literal_patterns() {
    let broker = Options::new()
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:ANONYMOUS")
        .start();
    let client = &mut broker.client();
    let (resource, entry) = ([I8(2), Text("t")], [Text("User:a"), Text("*"), I8(3), I8(3)]);
    let created = encode(&[I32(0), I32(1), I16(0), Null]);
    assert_eq!(call(client, 30, 0, &[&[I32(1)], &resource[..], &entry].concat()), created);
    let prefixed = [&[I32(1)], &resource[..], &[I8(4)], &entry].concat();
    assert_eq!(call(client, 30, 1, &prefixed), created);

    let any = [I8(1), Null, Null, Null, I8(1), I8(1)];
    let described = [&[I32(0), I16(0), Null, I32(1)], &resource[..], &[I32(1)], &entry].concat();
    assert_eq!(call(client, 29, 0, &any), encode(&described));
    let deleted = [&[I32(0), I32(1), I16(0), Null, I32(1), I16(0), Null], &resource[..], &entry].concat();
    assert_eq!(call(client, 31, 0, &[&[I32(1)], &any[..]].concat()), encode(&deleted));

    let left = [&[I32(0), I16(0), Null, I32(1)], &resource[..], &[I8(4), I32(1)], &entry].concat();
    assert_eq!(call(client, 29, 1, &[I8(1), Null, I8(1), Null, Null, I8(1), I8(1)]), encode(&left));
}

#[test]
fn version_0_of_the_offset_apis_is_authorized() {
    let broker =
        Options::new().set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer").start();
    let client = &mut broker.client();
    assert_eq!(offsets_before(client, "t", -1, 1), (29, vec![]));
    let commit = [vec![Text("g")], of_partition("t", &[I32(0), I64(5), Null])].concat();
    assert_eq!(call(client, 8, 0, &commit), encode(&of_partition("t", &[I32(0), I16(30)])));
    assert_eq!(fetch_offset(client, 0, "g", "t"), encode(&of_partition("t", &[I32(0), I64(-1), Text(""), I16(30)])));
}

#[test]
fn a_malformed_old_request_closes_the_connection() {
    let list_offsets = |partition: &[Field<'static>]| [vec![I32(-1)], of_partition("t", partition)].concat();
    let commit =
        |partition: &[Field<'static>]| [vec![Text("g"), I32(-1), Text("")], of_partition("t", partition)].concat();
    for (key, version, valid, malformed) in [
        (2, 0, list_offsets(&[I32(0), I64(-1), I32(1)]), list_offsets(&[I32(0), I64(-1)])),
        (8, 0, vec![Text("g"), I32(0)], vec![Text("g"), I32(i32::MAX)]),
        (8, 1, commit(&[I32(0), I64(5), I64(-1), Null]), commit(&[I32(0), I64(5), Null])),
        (9, 0, vec![Text("g"), I32(0)], vec![Text("g"), I32(-1)]),
        (19, 0, vec![I32(0), I32(0)], vec![I32(-2), I32(0)]),
    ] {
        let mut client = client();
        call(&mut client, key, version, &valid);
        client.send_frame(&[&wire::header(key, version, 1, 1)[..], &encode(&malformed)].concat());
        client.expect_closed();
    }
}
