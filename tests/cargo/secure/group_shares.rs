//! A principal that exceeds its share of `group.state.max.bytes` fails, and other principals continue.

use jackdaw_security::sasl::Mechanism;
use jackdaw_test_support::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_test_support::messages::{GroupId, JoinGroupRequest};
use jackdaw_test_support::producer::{Producer, Protocol};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::{Client, share_group};

use crate::sasl::{enter, password, start};

const INVALID_COMMIT_OFFSET_SIZE: i16 = 28;
const GROUP_MAX_SIZE_REACHED: i16 = 81;

/// The error codes of requests that each create a group: two kinds of commits, two kinds of joins, and a reset.
fn create_groups(client: &mut Client) -> [i16; 5] {
    let producer = Producer::begin(client, "producer", Protocol::New, 60_000);
    // A long id makes this group larger than those that have filled the share.
    let join = JoinGroupRequest::default()
        .with_group_id(GroupId(text(&"c".repeat(1000))))
        .with_session_timeout_ms(60_000)
        .with_protocol_type(text("other"))
        .with_protocols(vec![JoinGroupRequestProtocol::default().with_name(text("p"))]);
    [
        requests::commit(client, "simple", "t", 1, ""),
        producer.commit_offset(client, "transactional", "t", 1),
        client.call(3, &join.with_rebalance_timeout_ms(60_000)).error_code,
        client.call(1, &share_group::heartbeat("share", "a", 0, &["t"])).error_code,
        client.call(0, &share_group::alter_offsets("reset", "t", &[0])).error_code,
    ]
}

#[test]
fn a_principal_with_too_many_groups_fails_and_is_named_in_the_log() {
    let broker = start(&[("group.state.max.bytes", "1048576"), ("log.write.caching", "true")]);
    let [mut alice, mut admin] = [("alice", "auch geheim"), ("admin", "geheim")]
        .map(|(name, secret)| enter(&broker, &password(Mechanism::Plain, name, secret)).unwrap());
    requests::create_topic(&mut admin, "t", 1);
    requests::coordinator(&mut broker.client(), "g");
    let mut codes = (0..1000).map(|group| requests::commit(&mut alice, &group.to_string(), "t", 1, ""));
    assert_eq!(codes.find(|code| *code != 0), Some(INVALID_COMMIT_OFFSET_SIZE));
    broker.wait_for_log(r#"largest principals in bytes: "alice" ("#);

    let codes = create_groups(&mut alice);
    assert_eq!(codes[..2], [INVALID_COMMIT_OFFSET_SIZE; 2]);
    assert_eq!(codes[2..], [GROUP_MAX_SIZE_REACHED; 3]);
    assert_eq!(requests::commit(&mut alice, "0", "t", 2, ""), 0);
    assert_eq!(create_groups(&mut admin), [0; 5]);
}
