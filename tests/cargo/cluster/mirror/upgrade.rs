//! A rewind in a cluster that still has a broker of the previous release.

use jackdaw_protocol::extensions::fields::EXTRAS;
use jackdaw_protocol::messages::broker_registration_request::Listener;
use jackdaw_protocol::messages::{BrokerId, BrokerRegistrationRequest, ResponseError, UnregisterBrokerRequest};
use jackdaw_test_support::requests::text;
use jackdaw_test_support::{Client, Cluster};
use uuid::Uuid;

use super::scripted::{Scripted, TOPIC, ten};
use super::support::{Destination, request};

#[test]
fn a_dry_run_and_a_forwarding_broker_reject_a_rewind_until_all_brokers_are_upgraded() {
    let (source, target) = (Scripted::with(&[ten(0, 0), ten(10, 0)]), Cluster::start(2));
    target.create_mirror(source.proxy.address(), TOPIC);
    target.wait_end(TOPIC, 0, 20);
    let controller = target.controller();
    target.jackdaw(&["feature", "disable", "jackdaw.election.version", "--yes"]);
    // It sends no heartbeat, so it stays fenced and gets no request.
    let listener = Listener::default().with_name(text("PLAINTEXT")).with_host(text("127.0.0.1"));
    let earlier = BrokerRegistrationRequest::default()
        .with_broker_id(BrokerId(9))
        .with_cluster_id(target.metadata(None).unwrap().cluster_id.unwrap())
        .with_incarnation_id(Uuid::from_u128(900))
        .with_log_dirs(vec![Uuid::from_u128(901)])
        .with_listeners(vec![listener.with_port(source.proxy.address().port())])
        .with_unknown_tagged_field(EXTRAS.tag, r#"{"message_max_bytes":1048588,"reads":4}"#.into());
    let response = Client::connect(target.controller_address(controller)).call(3, &earlier);
    assert_eq!(response.error_code, 0, "{response:?}");
    source.change(|log| (log.leader_epoch, log.batches[1]) = (1, ten(10, 1)));
    target.wait_state(TOPIC, "failed");

    let other = crate::another(&target, controller);
    for (node, message) in [(controller, "node 9 cannot read"), (other, "node 9 would not lower")] {
        let response = target.client(node).call(0, &request("rewind").with_validate_only(true));
        assert_eq!(response.error_code, ResponseError::UnsupportedVersion.code(), "{response:?}");
        assert!(response.error_message.unwrap().contains(message));
    }
    target.client(controller).call(0, &UnregisterBrokerRequest::default().with_broker_id(BrokerId(9)));
    target.until("the rewind", || (target.client(other).call(0, &request("rewind")).error_code == 0).then_some(()));
    target.wait_state(TOPIC, "mirroring");
}
