//! Subscriptions to client metrics (KIP-714) without `metrics.listener`. As in Apache Kafka 4.3 without a reporter, they are
//! stored, and no metrics are requested.

use jackdaw_test_support::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_test_support::messages::{ApiVersionsRequest, DescribeConfigsRequest, ListConfigResourcesRequest};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::{Client, Options};

use crate::{client, unique};

const BROKER: i8 = 4;
const CLIENT_METRICS: i8 = 16;
const SET: i8 = 0;
const DELETE: i8 = 1;

fn alter(client: &mut Client, name: &str, change: i8, key: &str, value: &str) -> (i16, String) {
    let value = (change == SET).then_some(value);
    requests::alter(client, &requests::alter_request(CLIENT_METRICS, name, key, change, value))
}

/// Whether a subscription of that name is listed.
fn is_listed(client: &mut Client, name: &str) -> bool {
    let answer = client.call(0, &ListConfigResourcesRequest::default());
    assert_eq!(answer.error_code, 0);
    answer.config_resources.iter().any(|found| *found.resource_name == *name)
}

/// Settings with their values and Kafka's numbers of the sources.
fn told(client: &mut Client, kind: i8, name: &str) -> Vec<(String, String, i8)> {
    let resource = DescribeConfigsResource::default().with_resource_type(kind).with_resource_name(text(name));
    let mut answer = client.call(4, &DescribeConfigsRequest::default().with_resources(vec![resource]));
    assert_eq!(answer.results[0].error_code, 0);
    let configs = answer.results.remove(0).configs;
    configs.into_iter().map(|one| (one.name.to_string(), one.value.unwrap().to_string(), one.config_source)).collect()
}

fn setting(name: &str, value: &str, source: i8) -> (String, String, i8) {
    (name.to_owned(), value.to_owned(), source)
}

#[test]
fn a_subscription_is_kept_listed_told_and_removed() {
    const DYNAMIC: i8 = 7;
    const DEFAULT: i8 = 5;
    let (mut client, name) = (client(), unique("metrics"));
    assert!(!is_listed(&mut client, &name));
    assert_eq!(alter(&mut client, &name, SET, "interval.ms", "30000"), (0, String::new()));
    assert_eq!(alter(&mut client, &name, SET, "metrics", "org.apache.kafka.producer."), (0, String::new()));
    assert!(is_listed(&mut client, &name));
    let all = [
        setting("interval.ms", "30000", DYNAMIC),
        setting("match", "", DEFAULT),
        setting("metrics", "org.apache.kafka.producer.", DYNAMIC),
    ];
    assert_eq!(told(&mut client, CLIENT_METRICS, &name), all);
    for key in ["interval.ms", "metrics"] {
        assert_eq!(alter(&mut client, &name, DELETE, key, ""), (0, String::new()));
    }
    assert!(!is_listed(&mut client, &name));
}

#[test]
fn what_no_subscription_can_have_is_refused() {
    let (mut client, name) = (client(), unique("metrics"));
    for (key, value, code, words) in [
        ("interval.ms", "99", 42, "interval must be between 100 and 3600000"),
        ("match", "shoe.size=4", 40, "Illegal client matching pattern: shoe.size=4"),
        ("colour", "red", 42, "Unknown client metrics configuration: colour"),
    ] {
        let (error, message) = alter(&mut client, &name, SET, key, value);
        assert_eq!(error, code, "{message}");
        assert!(message.contains(words), "{message}");
    }
    assert!(!is_listed(&mut client, &name));
}

#[test]
fn no_client_is_asked_for_metrics() {
    let apis = client()
        .call(
            4,
            &ApiVersionsRequest::default()
                .with_client_software_name(text("test"))
                .with_client_software_version(text("1")),
        )
        .api_keys;
    assert!(apis.iter().all(|api| ![71, 72].contains(&api.api_key)));
}

#[test]
fn a_new_cluster_has_one_minimum_of_replicas_in_sync_for_all_brokers() {
    const DYNAMIC_DEFAULT: i8 = 3;
    let broker = Options::new().set("min.insync.replicas", 2).start();
    let all = told(&mut broker.client(), BROKER, "");
    assert_eq!(all, [setting("min.insync.replicas", "2", DYNAMIC_DEFAULT)]);
}
