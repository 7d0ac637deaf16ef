//! Feature levels: their defaults, UpdateFeatures, and their effect on the APIs of groups.

use jackdaw_protocol::messages::StreamsGroupHeartbeatRequest;
use jackdaw_test_support::messages::update_features_request::FeatureUpdateKey;
use jackdaw_test_support::messages::{
    ApiVersionsRequest, ConsumerGroupHeartbeatRequest, ShareGroupHeartbeatRequest, UpdateFeaturesRequest,
};
use jackdaw_test_support::requests::text;
use jackdaw_test_support::{Broker, Client, Options};

const FEATURES: [&str; 3] = ["group.version", "share.version", "streams.version"];
const UNSUPPORTED_VERSION: i16 = 35;
const INVALID_UPDATE_VERSION: i16 = 95;
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;

fn levels(client: &mut Client) -> [i16; 3] {
    let request =
        ApiVersionsRequest::default().with_client_software_name(text("test")).with_client_software_version(text("1"));
    let finalized = client.call(4, &request).finalized_features;
    FEATURES.map(|name| finalized.iter().find(|one| one.name.as_str() == name).map_or(0, |one| one.max_version_level))
}

fn update(client: &mut Client, name: &str, level: i16, kind: i8) -> i16 {
    let update =
        FeatureUpdateKey::default().with_feature(text(name)).with_max_version_level(level).with_upgrade_type(kind);
    client.call(2, &UpdateFeaturesRequest::default().with_feature_updates(vec![update])).error_code
}

/// For each kind of groups, whether its heartbeat gets UNSUPPORTED_VERSION.
fn disabled(client: &mut Client) -> [bool; 3] {
    let errors = [
        client.call(1, &ConsumerGroupHeartbeatRequest::default()).error_code,
        client.call(1, &ShareGroupHeartbeatRequest::default()).error_code,
        client.call(0, &StreamsGroupHeartbeatRequest::default()).error_code,
    ];
    errors.map(|error| error == UNSUPPORTED_VERSION)
}

#[test]
fn a_new_broker_has_all_features_and_a_level_that_an_operator_lowers_survives_a_restart() {
    let mut broker = Broker::start();
    let mut client = broker.client();
    assert_eq!((levels(&mut client), disabled(&mut client)), ([1, 2, 1], [false; 3]));
    assert_eq!(update(&mut client, "group.version", 0, UPGRADE), INVALID_UPDATE_VERSION);
    assert_eq!(update(&mut client, "group.version", 2, UPGRADE), INVALID_UPDATE_VERSION);
    assert_eq!(update(&mut client, "kraft.version", 0, SAFE_DOWNGRADE), INVALID_UPDATE_VERSION);
    for (name, level) in FEATURES.into_iter().zip([0, 1, 0]) {
        assert_eq!(update(&mut client, name, level, SAFE_DOWNGRADE), 0, "{name}");
    }
    assert!(broker.stop().success(), "{}", broker.said());
    broker.start_again();
    let mut client = broker.client();
    assert_eq!((levels(&mut client), disabled(&mut client)), ([0, 1, 0], [true, false, true]));
    assert_eq!(update(&mut client, "share.version", 0, SAFE_DOWNGRADE), 0);
    assert_eq!(update(&mut client, "group.version", 1, UPGRADE), 0);
    assert_eq!((levels(&mut client), disabled(&mut client)), ([1, 0, 0], [false, true, true]));
}

#[test]
fn a_protocol_that_the_broker_does_not_list_is_disabled() {
    let broker = Options::new().set("group.coordinator.rebalance.protocols", "classic").start();
    assert_eq!(disabled(&mut broker.client()), [true, false, true]);
}
