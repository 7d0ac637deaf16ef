use proptest::prelude::*;

use super::*;
use crate::clients::telemetry::subscriptions::tests::client;

/// A length-delimited protobuf field.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    let (mut bytes, mut length) = (vec![number << 3 | 2], content.len());
    while length >= 0x80 {
        bytes.push(length as u8 | 0x80);
        length >>= 7;
    }
    bytes.push(length as u8);
    [&bytes[..], content].concat()
}

fn attribute(number: u8, key: &str, value: &str) -> Vec<u8> {
    field(number, &[field(1, key.as_bytes()), field(2, &field(1, value.as_bytes()))].concat())
}

fn point(value: f64, attributes: &[(&str, &str)]) -> Vec<u8> {
    let mut bytes = [&[4 << 3 | 1][..], &value.to_le_bytes()].concat();
    bytes.extend(attributes.iter().flat_map(|(key, value)| attribute(7, key, value)));
    field(1, &bytes)
}

fn gauge(name: &str, points: &[u8]) -> Vec<u8> {
    field(2, &[field(1, name.as_bytes()), field(5, points)].concat())
}

fn counter(name: &str, temporality: u8, value: f64) -> Vec<u8> {
    let sum = [point(value, &[]), vec![2 << 3, temporality, 3 << 3, 1]].concat();
    field(2, &[field(1, name.as_bytes()), field(7, &sum)].concat())
}

fn payload(metrics: &[Vec<u8>]) -> Vec<u8> {
    field(1, &[field(1, &attribute(1, "group.id", "g")), field(2, &metrics.concat())].concat())
}

fn decode(payload: &[u8], previous: Option<&Report>) -> Result<Report, Error> {
    let subscription = Subscription { id: 0, interval_ms: 100, metrics: vec!["a.".to_owned()] };
    Report::decode(payload, &client("app"), &subscription, previous)
}

#[test]
fn subscribed_metrics_become_series_whose_attributes_cannot_replace_a_label() {
    let attributes = [("Client-Id", "other"), ("__name__", "up"), ("node id", "1"), ("node.id", "2"), ("rack", "")];
    let metrics =
        [gauge("a.x", &point(1.5, &attributes)), gauge("b.x", &point(1.0, &[])), gauge("a.y", &point(f64::NAN, &[]))];
    let labels = Labels::new(&[
        ("client_id", &"app"),
        ("client_instance_id", &"AAAAAAAAAAAAAAAAAAAABw"),
        ("principal", &"User:ann"),
        ("name", &"a.x"),
        ("attribute___name__", &"up"),
        ("attribute_client_id", &"other"),
        ("group_id", &"g"),
        ("node_id", &"2"),
    ]);
    assert_eq!(decode(&payload(&metrics), None).unwrap().gauges, BTreeMap::from([(labels, 1.5)]));
}

#[test]
fn a_delta_is_added_to_the_previous_value_and_a_cumulative_sum_replaces_it() {
    let push = payload(&[counter("a.cumulative", 2, 5.0), counter("a.delta", 1, 5.0), counter("a.negative", 2, -1.0)]);
    let report = decode(&push, Some(&decode(&push, None).unwrap())).unwrap();
    assert_eq!(report.counters.into_values().collect::<Vec<_>>(), [5.0, 10.0]);
}

#[test]
fn series_past_a_limit_are_omitted_and_counted() {
    let mut points = point(1.0, &[("long", &"x".repeat(300))]);
    points.extend((0..1_200).flat_map(|number| point(1.0, &[("n", &number.to_string())])));
    let report = decode(&payload(&[gauge("a.x", &points)]), None).unwrap();
    assert_eq!((report.series(), report.omitted), (999, 202));
}

#[test]
fn a_truncated_payload_is_an_error() {
    let push = payload(&[counter("a.x", 2, 5.0)]);
    assert!((1..push.len()).all(|length| decode(&push[..length], None).is_err()));
}

proptest! {
    #[test]
    fn a_corrupt_payload_never_panics(changes in prop::collection::vec((any::<usize>(), any::<u8>()), 1..5)) {
        let mut push = payload(&[counter("a.x", 1, 5.0), gauge("a.y", &point(1.0, &[("topic", "t")]))]);
        for (at, byte) in changes {
            let at = at % push.len();
            push[at] = byte;
        }
        prop_assert!(decode(&push, None).map_or(0, |report| report.series()) <= 2);
    }
}
