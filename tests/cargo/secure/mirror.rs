//! A mirror of a source with TLS, SASL and ACLs.

use jackdaw_protocol::messages::alter_mirror_request::MirrorProperty;
use jackdaw_protocol::messages::create_acls_request::AclCreation;
use jackdaw_protocol::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_protocol::messages::{
    AlterMirrorRequest, CreateAclsRequest, DescribeConfigsRequest, DescribeMirrorsRequest, GroupId, OffsetFetchRequest,
};
use jackdaw_security::acl::{Operation, ResourceType};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::{Broker, Client};

use crate::support::{Authority, Files, address_of, start};

const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";

fn allow(client: &mut Client, operation: Operation, resource_type: ResourceType, name: &str) {
    const LITERAL: i8 = 3;
    const ALLOW: i8 = 3;
    let acl = AclCreation::default()
        .with_resource_type(resource_type as i8)
        .with_resource_name(text(name))
        .with_resource_pattern_type(LITERAL)
        .with_principal(text("User:mirror"))
        .with_host(text("*"))
        .with_operation(operation as i8)
        .with_permission_type(ALLOW);
    assert_eq!(client.call(3, &CreateAclsRequest::default().with_creations(vec![acl])).results[0].error_code, 0);
}

#[test]
fn a_mirror_needs_only_the_permissions_of_a_consumer_and_shows_no_password() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let keystore = files.write("keystore.pem", authority.issue("broker").pem());
    let users = format!("{MODULE} required user_mirror=\"geheim\";");
    let settings = [
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", keystore.as_str()),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.jaas.config", users.as_str()),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS"),
    ];
    let (source, target) = (start(&["PLAINTEXT", "SASL_SSL"], &settings), Broker::start());
    let admin = &mut Client::connect(address_of(&source, "PLAINTEXT"));
    for topic in ["readable", "visible", "hidden"] {
        requests::create_topic(admin, topic, 1);
    }
    requests::produce(admin, "readable", 0, &Batch::of(["one", "two"]));
    requests::coordinator(admin, "app");
    assert_eq!(requests::commit(admin, "app", "readable", 1, ""), 0);
    allow(admin, Operation::Read, ResourceType::Topic, "readable");
    allow(admin, Operation::Describe, ResourceType::Topic, "visible");
    allow(admin, Operation::Read, ResourceType::Group, "app");

    let action = |action: &str| AlterMirrorRequest::default().with_name(text("old")).with_action(text(action));
    let create = |password: &str| {
        let properties = [
            ("security.protocol", "SASL_SSL".to_owned()),
            ("ssl.truststore.certificates", authority.pem()),
            ("sasl.mechanism", "PLAIN".to_owned()),
            ("sasl.jaas.config", format!("{MODULE} required username=\"mirror\" password=\"{password}\";")),
        ];
        let properties =
            properties.map(|(name, value)| MirrorProperty::default().with_name(text(name)).with_value(value.into()));
        let request = action("create")
            .with_bootstrap_servers(Some(vec![text(&address_of(&source, "SASL_SSL").to_string())]))
            .with_properties(Some(properties.to_vec()))
            .with_topic_patterns(Some(vec![text("*")]))
            .with_group_patterns(Some(vec![text("*")]));
        target.client().call(0, &request)
    };
    let rejected = create("falsch").error_message.unwrap();
    assert!(rejected.contains("authentication") && !rejected.contains("falsch"), "{rejected}");
    assert_eq!(create("geheim").error_code, 0);

    let client = &mut target.client();
    let mut describe = || client.call(0, &DescribeMirrorsRequest::default()).mirrors.remove(0);
    target.wait_for("the first poll", || !describe().skipped_topics.is_empty());
    let mirror = describe();
    assert!(mirror.poll_error.is_none() && mirror.topics[0].reason.as_ref().unwrap().contains("DescribeConfigs"));
    assert_eq!(mirror.topics.iter().map(|topic| topic.name.as_str()).collect::<Vec<_>>(), ["readable"]);
    assert_eq!(mirror.skipped_topics.iter().map(|topic| topic.name.as_str()).collect::<Vec<_>>(), ["visible"]);
    let resource = DescribeConfigsResource::default().with_resource_type(2).with_resource_name(text("readable"));
    let resources = vec![resource.with_configuration_keys(Some(vec![text("retention.ms")]))];
    let configs = client.call(4, &DescribeConfigsRequest::default().with_resources(resources));
    assert_eq!(configs.results[0].configs[0].value.as_deref(), Some("-1"), "unknown settings delete nothing");

    let promote = action("promote").with_topics(vec![requests::topic("readable")]);
    target.wait_for("the promotion", || client.call(0, &promote).error_code == 0);
    let offsets = client.call(7, &OffsetFetchRequest::default().with_group_id(GroupId(text("app"))).with_topics(None));
    assert_eq!(offsets.topics[0].partitions[0].committed_offset, 1);
    assert!(!format!("{mirror:?}{}", target.said()).contains("geheim"));
}
