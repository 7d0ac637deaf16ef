//! Invalid message sets of Produce 0 to 2 get an error code that old clients know, and nothing of them is stored.

use jackdaw_test_support::fields::Field::{I16, I32};
use jackdaw_test_support::message_set::{GZIP, LOG_APPEND_TIME, LZ4, Message, SNAPPY, produce};
use jackdaw_test_support::{Broker, PATIENCE, fields, requests, wire};

use crate::serves;

const CORRUPT_MESSAGE: i16 = 2;
const MESSAGE_TOO_LARGE: i16 = 10;
const INVALID_TIMESTAMP: i16 = 32;

#[test]
fn invalid_message_sets_are_rejected_whole() {
    let mut broker = Broker::start();
    let mut client = broker.client();
    requests::create_topic_with(&mut client, "sets", 1, &[("max.message.bytes", "200000")]);
    // A debug build on a busy machine decompresses the bomb slowly.
    client.read_timeout(6 * PATIENCE);
    let mut rejected = |what: &str, code: i16, set: &[u8]| {
        assert_eq!(produce(&mut client, 2, "sets", set), (code, -1, -1), "{what}");
        assert_eq!(requests::list_offset(&mut client, "sets", 0, -1), 0, "{what} was stored");
    };
    for magic in [0, 1] {
        let message = Message::of(magic, 0, "valid");
        let (valid, other) = (message.bytes(), Message::of(1 - magic, 0, "other").bytes());
        let wrapped = |codec, set: &[u8]| Message::wrapping(magic, 0, codec, set).bytes();
        let mut flipped = valid.clone();
        *flipped.last_mut().unwrap() ^= 1;
        let invalid = [
            ("mixed magics", other),
            ("a wrong CRC", flipped),
            ("a truncated message", valid[..valid.len() - 1].to_vec()),
            ("a truncated size", valid[..10].to_vec()),
            ("a negative size", [&[0; 8][..], &[0xff; 30]].concat()),
            ("magic 3", Message { magic: 3, ..message.clone() }.bytes()),
            ("zstd", Message { attributes: 4, ..message.clone() }.bytes()),
            ("invalid gzip", Message { attributes: GZIP, ..message.clone() }.bytes()),
            ("a null wrapper", Message { attributes: GZIP, value: None, ..message.clone() }.bytes()),
            ("an empty wrapper", wrapped(GZIP, &[])),
        ];
        for (what, invalid) in invalid {
            let set = [&valid[..], &invalid].concat();
            rejected(what, CORRUPT_MESSAGE, &set);
            for codec in [GZIP, SNAPPY, LZ4] {
                rejected(what, CORRUPT_MESSAGE, &wrapped(codec, &set));
            }
        }
        rejected("nested compression", CORRUPT_MESSAGE, &wrapped(GZIP, &wrapped(SNAPPY, &valid)));
        rejected("a large message", MESSAGE_TOO_LARGE, &Message::of(magic, 0, vec![0; 200_000]).bytes());
        rejected("a large set", MESSAGE_TOO_LARGE, &Message::of(magic, 0, vec![0; 80_000]).bytes().repeat(3));
    }
    rejected("no messages", CORRUPT_MESSAGE, &[]);
    let stamped = Message { attributes: LOG_APPEND_TIME, ..Message::of(1, 0, "x") };
    rejected("LogAppendTime", INVALID_TIMESTAMP, &stamped.bytes());
    // Gzip members may follow one another.
    let mut bomb = Message::wrapping(1, 0, GZIP, &Message::of(1, 0, vec![0; 1 << 20]).bytes());
    bomb.value = bomb.value.map(|member| member.repeat(140));
    assert!(bomb.bytes().len() < 200_000);
    rejected("a decompression bomb", MESSAGE_TOO_LARGE, &bomb.bytes());
    serves(&mut broker);
}

#[test]
fn the_rules_of_a_topic_apply_to_message_sets() {
    let broker = Broker::start();
    let mut client = broker.client();
    let configs = [("cleanup.policy", "compact"), ("message.timestamp.before.max.ms", "3600000")];
    requests::create_topic_with(&mut client, "rules", 1, &configs);
    let keyed = Message { key: Some(b"key".to_vec()), ..Message::of(1, 0, "x") };
    let expired = Message { timestamp: 1, ..keyed.clone() }.bytes();
    assert_eq!(produce(&mut client, 2, "rules", &Message::of(1, 0, "no key").bytes()).0, CORRUPT_MESSAGE);
    assert_eq!(produce(&mut client, 2, "rules", &expired).0, INVALID_TIMESTAMP);
    assert_eq!(produce(&mut client, 1, "rules", &expired).0, CORRUPT_MESSAGE);
    assert_eq!(produce(&mut client, 0, "rules", &Message { magic: 0, ..keyed }.bytes()), (0, 0, -1));
}

#[test]
fn an_invalid_old_body_closes_the_connection() {
    let mut broker = Broker::start();
    for (key, version, valid) in [
        (0, 0, vec![I16(1), I32(0), I32(0)]),
        (0, 2, vec![I16(1), I32(0), I32(0)]),
        (1, 0, vec![I32(-1), I32(0), I32(0), I32(0)]),
        (1, 3, vec![I32(-1), I32(0), I32(0), I32(1), I32(0)]),
    ] {
        for body in [&[0; 3][..], &[0x7f; 40]] {
            let mut client = broker.client();
            // A valid request for no topics gets a response, so only the body can close the connection.
            fields::call(&mut client, key, version, &valid);
            client.send_frame(&[&wire::header(key, version, 1, 1)[..], body].concat());
            client.expect_closed();
        }
    }
    serves(&mut broker);
}
