#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_protocol::messages::IncrementalAlterConfigsRequest;
use jackdaw_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};

use super::*;
use crate::testing::TestBroker;

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

async fn listed(broker: &TestBroker, version: i16, kinds: &[i8]) -> (i16, Vec<(i8, String)>) {
    let request = ListConfigResourcesRequest::default().with_resource_types(kinds.to_vec());
    let answer = broker.ask(version, request).await;
    let found = |found: &ConfigResource| (found.resource_type, found.resource_name.to_string());
    (answer.error_code, answer.config_resources.iter().map(found).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_settings_can_be_asked_of_is_listed_by_kind() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 1, &[]);
    let config =
        AlterableConfig::default().with_name(text("consumer.session.timeout.ms")).with_value(Some(text("50000")));
    let group = AlterConfigsResource::default()
        .with_resource_type(GROUP)
        .with_resource_name(text("g"))
        .with_configs(vec![config]);
    let altered = broker.ask(1, IncrementalAlterConfigsRequest::default().with_resources(vec![group])).await;
    assert_eq!(altered.responses[0].error_code, 0);
    let of = |kind: i8, name: &str| (kind, name.to_owned());
    assert_eq!(listed(&broker, 1, &[GROUP, TOPIC]).await, (0, vec![of(TOPIC, "t"), of(GROUP, "g")]));
    assert_eq!(listed(&broker, 0, &[]).await, (0, Vec::new()), "version 0 asks for client metrics");
    let all = vec![of(TOPIC, "t"), of(BROKER, "1"), of(BROKER_LOGGER, "1"), of(GROUP, "g")];
    assert_eq!(listed(&broker, 1, &[]).await, (0, all));
    assert_eq!(listed(&broker, 1, &[3]).await, (ResponseError::UnsupportedVersion.code(), Vec::new()));
}
