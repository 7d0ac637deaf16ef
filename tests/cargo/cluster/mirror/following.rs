//! What follows the source besides records, and what happens when the source is lost, replaced or unsuitable.

use std::time::Duration;

use jackdaw_protocol::messages::alter_mirror_request::MirrorProperty;
use jackdaw_protocol::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_protocol::messages::{
    AlterMirrorRequest, ApiVersionsRequest, DescribeConfigsRequest, FetchRequest, MetadataRequest, Request,
    ResponseError,
};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::{Broker, Client, ClusterOptions};

use super::proxy::Proxy;
use super::support::{Destination, create_request, options, request};
use crate::{expected, numbered};

/// A broker with a topic of five records.
pub(super) fn source_with(topic: &str) -> Broker {
    let source = options().start();
    requests::create_topic(&mut source.client(), topic, 1);
    requests::produce(&mut source.client(), topic, 0, &numbered(0, 5));
    source
}

pub(super) fn setting(broker: &Broker, topic: &str, name: &str) -> Option<String> {
    setting_at(&mut broker.client(), topic, name)
}

fn setting_at(client: &mut Client, topic: &str, name: &str) -> Option<String> {
    let resource = DescribeConfigsResource::default().with_resource_type(2).with_resource_name(text(topic));
    let request = DescribeConfigsRequest::default().with_resources(vec![resource.with_configuration_keys(None)]);
    let configs = client.call(4, &request).results.remove(0).configs;
    Some(configs.into_iter().find(|config| config.name.as_str() == name)?.value?.to_string())
}

#[test]
fn new_topics_added_partitions_and_settings_follow_the_source() {
    let (source, target) = (options().set("log.retention.ms", 123_456_789).start(), options().start());
    let client = &mut source.client();
    requests::create_topic_with(client, "orders", 1, &[("cleanup.policy", "compact"), ("flush.messages", "7")]);
    requests::create_topic(&mut target.client(), "orders-here", 1);
    target.create_mirror(source.address(), "orders*");
    assert_eq!(setting(&target, "orders", "cleanup.policy").unwrap(), "compact");
    assert_eq!(setting(&target, "orders", "retention.ms").unwrap(), "123456789", "the default of the source's broker");
    assert_ne!(setting(&target, "orders", "flush.messages").unwrap(), "7", "a setting that stays local");

    for topic in ["other", "orders-here", "orders-new"] {
        requests::create_topic(client, topic, 1);
    }
    requests::add_partitions(client, "orders", 3);
    requests::produce(client, "orders", 2, &numbered(0, 1).key("k"));
    requests::alter_topic(client, "orders", &[("max.message.bytes", "2000000")]);
    requests::alter(client, &requests::alter_request(2, "orders", "cleanup.policy", 1, None));
    target.wait_end("orders", 2, 1);
    target.wait_end("orders-new", 0, 0);
    target.until("the settings", || (setting(&target, "orders", "cleanup.policy")? == "delete").then_some(()));
    assert_eq!(setting(&target, "orders", "max.message.bytes").unwrap(), "2000000");
    let mirror = target.until("a skipped topic", || target.mirror().filter(|it| !it.skipped_topics.is_empty()));
    assert_eq!(mirror.skipped_topics[0].name.as_str(), "orders-here");
    assert_eq!((mirror.topics.len(), mirror.poll_error), (2, None));
}

#[test]
fn a_topic_that_is_deleted_or_recreated_at_the_source_fails_and_keeps_its_records() {
    let (source, target) = (source_with("recreated"), options().start());
    let (client, proxy) = (&mut source.client(), Proxy::to(source.address()));
    requests::create_topic(client, "deleted", 1);
    requests::produce(client, "deleted", 0, &numbered(0, 5));
    // Its Fetch names topics, so nothing in the response shows that a topic is another one.
    proxy.act_as_kafka_2_8();
    target.create_mirror(proxy.address(), "*");
    for topic in ["deleted", "recreated"] {
        target.wait_end(topic, 0, 5);
    }
    proxy.redirect(None);
    for topic in ["deleted", "recreated"] {
        requests::delete_topic(client, topic);
    }
    requests::create_topic(client, "recreated", 1);
    for from in [100, 105] {
        requests::produce(client, "recreated", 0, &numbered(from, 5));
    }
    proxy.redirect(Some(source.address()));
    for topic in ["deleted", "recreated"] {
        assert_eq!(target.wait_state(topic, "failed").cause.unwrap().as_str(), format!("source_{topic}"));
        assert_eq!(requests::texts(&mut target.client(), topic, 0), expected(5), "{topic}");
    }
    assert!(proxy.requests::<FetchRequest>().iter().all(|(version, _)| *version == 12));
}

#[test]
fn a_topic_that_is_recreated_while_it_is_fetched_by_id_fails_and_keeps_its_records() {
    let (source, target) = (source_with("t"), options().start());
    let (client, proxy) = (&mut source.client(), Proxy::to(source.address()));
    target.create_mirror(proxy.address(), "t");
    target.wait_end("t", 0, 5);
    requests::delete_topic(client, "t");
    requests::create_topic(client, "t", 1);
    for from in [100, 105] {
        requests::produce(client, "t", 0, &numbered(from, 5));
    }
    assert_eq!(target.wait_state("t", "failed").cause.unwrap().as_str(), "source_recreated");
    assert_eq!(requests::texts(&mut target.client(), "t", 0), expected(5));
    assert!(proxy.requests::<FetchRequest>().iter().all(|(version, _)| *version > 12));
}

#[test]
fn an_address_that_leads_to_another_cluster_fails_the_topics_until_they_are_resumed() {
    let (source, other, target) = (source_with("t"), source_with("t"), options().start());
    requests::produce(&mut other.client(), "t", 0, &numbered(100, 5));
    let proxy = Proxy::to(source.address());
    target.create_mirror(proxy.address(), "t");
    target.wait_end("t", 0, 5);

    proxy.redirect(None);
    let mirror = target.until("an error", || target.mirror().filter(|mirror| mirror.poll_error.is_some()));
    assert_eq!(mirror.topics[0].state.as_str(), "mirroring", "an unreachable source is waited for");
    proxy.redirect(Some(other.address()));
    let failed = target.wait_state("t", "failed");
    assert_eq!(failed.cause.unwrap().as_str(), "other_cluster");
    assert!(failed.reason.unwrap().contains(mirror.source_cluster_id.as_str()));

    proxy.redirect(Some(source.address()));
    requests::produce(&mut source.client(), "t", 0, &numbered(5, 1));
    target.alter(&request("resume"));
    target.wait_end("t", 0, 6);
    assert_eq!(requests::texts(&mut target.client(), "t", 0), expected(6));
}

#[test]
fn create_rejects_a_source_that_it_cannot_use_and_gives_the_reason() {
    let (source, target) = (source_with("t"), options().start());
    let proxy = Proxy::to(source.address());
    let rejects = |request: AlterMirrorRequest, reason: &str| {
        let response = target.try_alter(&request);
        assert_ne!(response.error_code, 0);
        assert!(response.error_message.as_ref().unwrap().contains(reason), "{reason}: {response:?}");
    };
    let create = || create_request(proxy.address(), "t");
    let with = |properties: &[(&str, &str)]| {
        let property = |(name, value): &(&str, &str)| {
            MirrorProperty::default().with_name(text(name)).with_value(value.as_bytes().to_vec().into())
        };
        create().with_properties(Some(properties.iter().map(property).collect()))
    };
    let file = target.data_dir().join("meta.properties").display().to_string();
    rejects(create_request(target.address(), "t"), "the id of this cluster");
    rejects(create().with_bootstrap_servers(Some(vec![text("no-port")])), "is not HOST:PORT");
    rejects(with(&[("security.protocol", "SSL"), ("ssl.truststore.location", &file)]), "reads no files");
    let token = [
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "OAUTHBEARER"),
        ("sasl.oauthbearer.token.endpoint.url", &format!("file://{file}")),
    ];
    rejects(with(&token), "reads no files");
    proxy.edit::<ApiVersionsRequest>(|_, response| {
        let fetch = response.api_keys.iter_mut().find(|api| api.api_key == FetchRequest::KEY);
        fetch.unwrap().max_version = 11;
    });
    rejects(create(), "Kafka 2.8 or later");
    proxy.redirect(None);
    rejects(create(), &proxy.address().to_string());
    assert!(target.mirror().is_none());
}

#[test]
fn a_topic_that_the_source_no_longer_shows_to_the_principal_is_not_taken_for_deleted() {
    let (source, target) = (source_with("t"), options().start());
    let proxy = Proxy::to(source.address());
    target.create_mirror(proxy.address(), "t");
    proxy.edit::<MetadataRequest>(|request, response| match request.topics {
        None => response.topics.clear(),
        Some(_) => {
            response.topics.iter_mut().for_each(|it| it.error_code = ResponseError::TopicAuthorizationFailed.code())
        }
    });
    let mirror = target.until("a skipped topic", || target.mirror().filter(|it| !it.skipped_topics.is_empty()));
    assert!(mirror.skipped_topics[0].reason.contains("TopicAuthorizationFailed"), "{mirror:?}");
    assert_eq!(mirror.topics[0].state.as_str(), "mirroring");
}

#[test]
fn the_next_request_waits_for_the_throttle_time_of_a_distant_source() {
    const THROTTLE: Duration = Duration::from_millis(700);
    let (source, target) = (source_with("t"), options().start());
    let proxy = Proxy::to(source.address());
    proxy.delay(Duration::from_millis(200));
    // The response with the permissions is followed by DescribeConfigs on the same connection.
    proxy.edit::<MetadataRequest>(|request, response| {
        if request.include_topic_authorized_operations {
            response.throttle_time_ms = THROTTLE.as_millis() as i32;
        }
    });
    let response = target.try_alter(&create_request(proxy.address(), "t").with_validate_only(true));
    assert_eq!((response.error_code, response.topics.len()), (0, 1), "{response:?}");
    let next_at = proxy.requests::<DescribeConfigsRequest>()[0].1;
    let throttled_at = proxy.requests::<MetadataRequest>().into_iter().rfind(|(_, at)| *at < next_at).unwrap().1;
    assert!(next_at >= throttled_at + THROTTLE);
}

#[test]
fn the_defaults_of_a_dedicated_controller_do_not_count() {
    let source = source_with("t");
    requests::alter_topic(&mut source.client(), "t", &[("min.insync.replicas", "2")]);
    let nodes = ClusterOptions::nodes(1).and_brokers(1).set_of(2, "log.message.timestamp.type", "LogAppendTime");
    let mut target = nodes.set_of(1, "min.insync.replicas", 2).set_of(2, "min.insync.replicas", 1).prepare();
    target.configure(1, "process.roles", "controller");
    for name in ["listeners", "advertised.listeners"] {
        target.configure(1, name, format!("CONTROLLER://{}", target.controller_address(1)));
    }
    target.launch(1);
    target.start_node(2);
    let dry_run = create_request(source.address(), "t").with_validate_only(true);
    target.until("an unfenced broker", || (target.alter(&dry_run).topics[0].error_code == 0).then_some(()));
    let warning = target.create_mirror(source.address(), "t").topics.remove(0).error_message.unwrap();
    assert!(warning.contains("min.insync.replicas is 2 at the source and 1 here"), "{warning}");
    target.wait_end("t", 0, 5);
    assert_eq!(setting_at(&mut target.client(2), "t", "message.timestamp.type").unwrap(), "CreateTime");
}
