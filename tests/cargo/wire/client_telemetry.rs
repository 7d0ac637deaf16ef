//! GetTelemetrySubscriptions and PushTelemetry (KIP-714) on a broker with `metrics.listener`.

use jackdaw_protocol::records::Codec;
use jackdaw_test_support::messages::{
    ApiVersionsRequest, GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse, PushTelemetryRequest,
};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Broker, Client, Options};
use uuid::Uuid;

const CLIENT_METRICS: i8 = 16;
const INVALID_REQUEST: i16 = 42;
const UNSUPPORTED_COMPRESSION_TYPE: i16 = 76;
const INVALID_RECORD: i16 = 87;
const THROTTLING_QUOTA_EXCEEDED: i16 = 89;
const UNKNOWN_SUBSCRIPTION_ID: i16 = 117;
const TELEMETRY_TOO_LARGE: i16 = 118;

fn set(client: &mut Client, key: &str, value: &str) {
    assert_eq!(requests::alter(client, &requests::alter_request(CLIENT_METRICS, "apps", key, 0, Some(value))).0, 0);
}

/// A broker that requests the metrics `app.` of the software `shop`, and a connection of that software.
fn start() -> (Broker, Client) {
    let broker = Options::new().set(LISTENER.0, LISTENER.1).set("telemetry.max.bytes", 200).start();
    for (key, value) in [("match", "client_software_name=sh.*"), ("metrics", "app."), ("interval.ms", "120000")] {
        set(&mut broker.client(), key, value);
    }
    let client = connect(&broker);
    (broker, client)
}

/// A connection of the software `shop`.
fn connect(broker: &Broker) -> Client {
    let mut client = broker.client();
    assert_eq!(advertised_apis(&mut client), 2);
    client
}

/// How many of the two APIs the broker advertises.
fn advertised_apis(client: &mut Client) -> usize {
    let hello = ApiVersionsRequest::default().with_client_software_name(text("shop"));
    let apis = client.call(4, &hello.with_client_software_version(text("1"))).api_keys;
    apis.iter().filter(|api| [71, 72].contains(&api.api_key)).count()
}

fn subscribe(client: &mut Client, instance: Uuid) -> GetTelemetrySubscriptionsResponse {
    client.call(0, &GetTelemetrySubscriptionsRequest::default().with_client_instance_id(instance))
}

/// The first push of a new instance.
fn push(client: &mut Client, codec: Codec, payload: &[u8]) -> PushTelemetryRequest {
    let subscription = subscribe(client, Uuid::nil());
    PushTelemetryRequest::default()
        .with_client_instance_id(subscription.client_instance_id)
        .with_subscription_id(subscription.subscription_id)
        .with_compression_type(codec as i8)
        .with_metrics(codec.compress(payload, None).unwrap().into())
}

/// OTLP with one gauge.
fn gauge(name: &str, value: f64) -> Vec<u8> {
    let field = |number: u8, content: &[u8]| [&[number << 3 | 2, content.len() as u8][..], content].concat();
    let point = [&[4 << 3 | 1][..], &value.to_le_bytes()].concat();
    field(1, &field(2, &field(2, &[field(1, name.as_bytes()), field(5, &field(1, &point))].concat())))
}

#[test]
fn a_matching_client_gets_the_subscription_and_any_other_gets_no_metrics() {
    let (broker, mut client) = start();
    let matching = subscribe(&mut client, Uuid::nil());
    assert!(!matching.client_instance_id.is_nil());
    assert_eq!((matching.error_code, &matching.requested_metrics), (0, &vec![text("app.")]));
    assert_eq!((matching.push_interval_ms, matching.telemetry_max_bytes), (120_000, 200));
    assert_eq!((&matching.accepted_compression_types[..], matching.delta_temporality), (&[4, 3, 1, 2][..], false));
    assert_eq!(subscribe(&mut client, matching.client_instance_id).error_code, THROTTLING_QUOTA_EXCEEDED);
    let other = subscribe(&mut broker.client(), Uuid::nil());
    assert_eq!((other.error_code, other.requested_metrics.len(), other.push_interval_ms), (0, 0, 300_000));
}

#[test]
fn metrics_in_every_codec_are_exposed_and_their_names_stay_text() {
    let (broker, _client) = start();
    for codec in Codec::ALL {
        let mut client = connect(&broker);
        let request = push(&mut client, codec, &gauge(&format!("app.\"{codec}\"\n"), 2.5));
        assert_eq!(client.call(0, &request).error_code, 0, "{codec}");
    }
    let scrape = Scrape::of(&broker.said());
    for codec in Codec::ALL {
        let end = format!(r#",principal="User:ANONYMOUS",name="app.\"{codec}\"\\n"}} 2.5"#);
        let start = r#"jackdaw_client_telemetry_value{client_id="test",client_instance_id=""#;
        assert!(scrape.0.lines().any(|line| line.starts_with(start) && line.ends_with(&end)), "{}", scrape.0);
    }
    assert_eq!(scrape.count(r#"jackdaw_client_telemetry_pushes_total{result="accepted"}"#), 5);
    assert_eq!(scrape.count("jackdaw_client_telemetry_instances"), 5);
}

#[test]
fn invalid_pushes_get_kafkas_errors() {
    let (broker, mut client) = start();
    let valid = gauge("app.x", 1.0);
    let cases = [
        (push(&mut client, Codec::None, &valid).with_client_instance_id(Uuid::nil()), INVALID_REQUEST),
        (push(&mut client, Codec::None, &valid).with_compression_type(5), UNSUPPORTED_COMPRESSION_TYPE),
        (push(&mut client, Codec::None, &[0; 201]), TELEMETRY_TOO_LARGE),
        (push(&mut client, Codec::Zstd, &[0; 100_000]), TELEMETRY_TOO_LARGE),
        (push(&mut client, Codec::None, &valid[..10]), INVALID_RECORD),
        (push(&mut client, Codec::None, &valid).with_compression_type(1), INVALID_RECORD),
    ];
    for (number, (request, code)) in cases.iter().enumerate() {
        assert_eq!(connect(&broker).call(0, request).error_code, *code, "case {number}");
    }
    let request = push(&mut client, Codec::None, &valid);
    let codes =
        [false, false, true, true].map(|last| client.call(0, &request.clone().with_terminating(last)).error_code);
    assert_eq!(codes, [0, THROTTLING_QUOTA_EXCEEDED, 0, INVALID_REQUEST]);
    assert_eq!(subscribe(&mut client, Uuid::nil()).error_code, THROTTLING_QUOTA_EXCEEDED, "a new id after a push");
}

#[test]
fn a_changed_subscription_rejects_the_next_push_and_can_be_fetched_at_once() {
    let (_broker, mut client) = start();
    let request = push(&mut client, Codec::None, &gauge("app.x", 1.0));
    set(&mut client, "metrics", "*");
    assert_eq!(client.call(0, &request).error_code, UNKNOWN_SUBSCRIPTION_ID);
    let changed = subscribe(&mut client, request.client_instance_id);
    assert_eq!((changed.client_instance_id, changed.requested_metrics), (request.client_instance_id, vec![text("*")]));
    assert_eq!(client.call(0, &request.with_subscription_id(changed.subscription_id)).error_code, 0);
}

#[test]
fn the_apis_are_advertised_only_while_a_subscription_exists() {
    let broker = Options::new().set(LISTENER.0, LISTENER.1).start();
    let mut client = broker.client();
    assert_eq!(advertised_apis(&mut client), 0);
    set(&mut client, "metrics", "app.");
    assert_eq!(advertised_apis(&mut client), 2);
    assert_eq!(requests::alter(&mut client, &requests::alter_request(CLIENT_METRICS, "apps", "metrics", 1, None)).0, 0);
    assert_eq!(advertised_apis(&mut client), 0);
}
