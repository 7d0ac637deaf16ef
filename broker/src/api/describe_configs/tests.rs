#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_broker_core::config::Config;

use super::*;
use crate::testing::TestBroker;

fn timeout(synonyms: bool, documentation: bool) -> DescribeConfigsResourceResult {
    let entries = describe::broker(&Config::default(), describe::ClusterState::default());
    let entry = entries.into_iter().find(|entry| entry.name == "request.timeout.ms").expect("a known setting");
    wire(entry, synonyms, documentation, 4)
}

#[test]
fn synonyms_and_documentation_are_sent_only_when_asked_for() {
    let bare = timeout(false, false);
    assert_eq!((bare.synonyms.len(), bare.documentation), (0, None));
    let full = timeout(true, true);
    assert_eq!(full.synonyms.len(), 1);
    assert!(full.documentation.is_some_and(|doc| !doc.is_empty()));
    assert_eq!((full.config_type, full.config_source, full.read_only), (3, 5, true));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_that_is_too_long_for_the_wire_hides_no_other() {
    const REPLICAS: &str = "leader.replication.throttled.replicas";
    let test = TestBroker::start(&[]).await;
    test.create("t", 1, &[]);
    // As it comes to be where one list after the other is appended.
    test.configure("t", REPLICAS, &["0:1"; 10_000].join(","));
    let topic = DescribeConfigsResource::default().with_resource_type(2);
    let topic = topic.with_resource_name(StrBytes::from_static_str("t")).with_configuration_keys(None);
    for version in 1..=4 {
        let request = DescribeConfigsRequest::default().with_resources(vec![topic.clone()]);
        let answer = test.ask(version, request.with_include_synonyms(true)).await;
        let configs = &answer.results[0].configs;
        let unseen: Vec<&str> =
            configs.iter().filter(|config| config.value.is_none()).map(|config| config.name.as_str()).collect();
        assert_eq!(unseen, [REPLICAS], "version {version}");
    }
}

#[test]
fn a_resource_asked_for_again_is_told_once_with_all_that_was_asked() {
    let asked = |name: &'static str, keys: Option<&[&'static str]>| {
        let keys = keys.map(|keys| keys.iter().copied().map(StrBytes::from_static_str).collect());
        DescribeConfigsResource::default()
            .with_resource_type(2)
            .with_resource_name(StrBytes::from_static_str(name))
            .with_configuration_keys(keys)
    };
    let all = [asked("a", Some(&["x"])), asked("b", Some(&["x"])), asked("a", Some(&["y"])), asked("b", None)];
    assert_eq!(resources(all.to_vec()), [asked("a", Some(&["x", "y"])), asked("b", None)]);
}

#[test]
fn only_this_brokers_number_names_it() {
    assert_eq!(check_node("1", 1, ""), Ok(()));
    assert_eq!(check_node("2", 1, ""), Err("Unexpected broker id, expected 1 but received 2".to_owned()));
    assert_eq!(check_node("one", 1, ""), Err("Broker id must be an integer, but it is: one".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topics_overrides_reach_no_other_topic_of_the_request() {
    let test = TestBroker::start(&[]).await;
    for name in ["short", "usual"] {
        test.create(name, 1, &[]);
    }
    test.configure("short", "retention.ms", "1000");
    let topic = |name| {
        let resource = DescribeConfigsResource::default().with_resource_type(2).with_configuration_keys(None);
        resource.with_resource_name(StrBytes::from_static_str(name))
    };
    let request = DescribeConfigsRequest::default().with_resources(vec![topic("short"), topic("usual")]);
    let response = test.ask(4, request.with_include_synonyms(true)).await;
    for (result, name) in response.results.iter().zip(["short", "usual"]) {
        let image = test.broker().topics.image();
        let described = describe::topic(&image.topic(name).unwrap().configs, &test.broker().config());
        assert_eq!(result.configs, Vec::from_iter(described.into_iter().map(|entry| wire(entry, true, false, 4))));
    }
}
