//! `deletion.protection.enable`

use jackdaw_test_support::Cluster;
use jackdaw_test_support::ClusterOptions;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::alter_configs_request::{AlterConfigsResource, AlterableConfig};
use jackdaw_test_support::messages::delete_topics_request::DeleteTopicState;
use jackdaw_test_support::messages::{AlterConfigsRequest, DeleteTopicsRequest};
use jackdaw_test_support::requests::{self, text};

use crate::configs::{BROKER, TOPIC};

const ENABLE: &str = "deletion.protection.enable";
const FIX: &str = "topic alter kept --config deletion.protection.enable=false";
const INVALID_CONFIG: i16 = 40;
const INVALID_REQUEST: i16 = 42;
const POLICY_VIOLATION: i16 = 44;

fn run(cluster: &Cluster, line: &str) -> Result<String, String> {
    cluster.try_jackdaw(&Vec::from_iter(line.split(' ')))
}

#[track_caller]
fn assert_rejected(cluster: &Cluster, line: &str, cause: &str) {
    let error = run(cluster, line).unwrap_err();
    assert!(error.contains(cause) && error.contains(FIX), "{line}: {error}");
}

/// The error code of AlterConfigs.
fn replace(cluster: &Cluster, kind: i8, name: &str, configs: &[(&str, &str)]) -> i16 {
    let config =
        |(key, value): &(&str, &str)| AlterableConfig::default().with_name(text(key)).with_value(Some(text(value)));
    let resource = AlterConfigsResource::default().with_resource_type(kind).with_resource_name(text(name));
    let resources = vec![resource.with_configs(configs.iter().map(config).collect())];
    cluster.client(1).call(0, &AlterConfigsRequest::default().with_resources(resources)).responses[0].error_code
}

#[test]
fn a_super_user_deletes_nothing_until_the_protection_is_removed_alone() {
    let cluster = ClusterOptions::nodes(1)
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:ANONYMOUS")
        .start();
    let forever = ("retention.ms", "-1");
    cluster.create_topic("kept", 1, 1, &[(ENABLE, "TRUE"), forever]);
    cluster.produce("kept", 0, &Batch::of(["a", "b"]));

    let mut client = cluster.client(1);
    let by_name = DeleteTopicsRequest::default().with_topic_names(vec![requests::topic("kept")]);
    for version in 1..=5 {
        assert_eq!(client.call(version, &by_name).responses[0].error_code, POLICY_VIOLATION);
    }
    let oldest = jackdaw_protocol::messages::DeleteTopicsRequest::default().with_topic_names(by_name.topic_names);
    assert_eq!(client.call(0, &oldest).responses[0].error_code, INVALID_REQUEST);
    let id =
        DeleteTopicState::default().with_name(None).with_topic_id(requests::topic_id(&mut client, "kept").topic_id);
    assert_eq!(
        client.call(6, &DeleteTopicsRequest::default().with_topics(vec![id])).responses[0].error_code,
        POLICY_VIOLATION
    );
    for line in
        ["topic trim kept --offset 1 --yes", "topic trim kept --offset 1 --dry-run", "topic delete kept --dry-run"]
    {
        assert!(run(&cluster, line).unwrap_err().contains(ENABLE), "{line}");
    }
    cluster.wait_for("the log to name the fix", |cluster| cluster.said(1).contains(FIX).then_some(()));
    for (line, cause) in [
        ("topic delete kept --yes", "cannot be deleted"),
        ("topic delete kept --purge --yes", "cannot be deleted"),
        ("topic alter kept -c retention.ms=1 --dry-run", "from '-1' to '1'"),
        ("topic alter kept -d retention.ms", "from '-1' to '604800000'"),
        ("topic alter kept -c retention.bytes=1", "its retention.bytes"),
        ("topic alter kept -c cleanup.policy=compact", "its cleanup.policy"),
        ("topic alter kept -c retention.ms=1 -d deletion.protection.enable", "retention.ms cannot change together"),
        ("config set --broker 1 log.retention.bytes=1", "inherits on broker 1"),
    ] {
        assert_rejected(&cluster, line, cause);
    }
    for configs in [&[][..], &[forever], &[(ENABLE, "true")], &[(ENABLE, "false")]] {
        assert_eq!(replace(&cluster, TOPIC, "kept", configs), INVALID_CONFIG, "{configs:?}");
    }
    assert_eq!(cluster.read_all("kept", 0).len(), 2);

    assert_eq!(replace(&cluster, TOPIC, "kept", &[(ENABLE, "false"), forever]), 0);
    run(&cluster, "topic trim kept --offset 1 --yes").unwrap();
    run(&cluster, "topic alter kept -c deletion.protection.enable=true -c retention.ms=1d").unwrap();
    run(&cluster, "topic alter kept -d retention.ms -c segment.ms=1h -p 2").unwrap();
    run(&cluster, FIX).unwrap();
    run(&cluster, "topic delete kept --yes").unwrap();
}

#[test]
fn the_inherited_retention_cannot_fall_on_any_broker() {
    let mut cluster = ClusterOptions::nodes(1).and_brokers(1).set_of(2, "log.retention.hours", 30 * 24).start();
    cluster.start_node(2);
    cluster.wait_for("both brokers", |cluster| (cluster.metadata(None)?.brokers.len() == 2).then_some(()));
    cluster.create_topic("kept", 1, 2, &[(ENABLE, "true")]);
    assert_rejected(&cluster, "topic alter kept -c retention.ms=10d", "from '2592000000'");
    assert_rejected(&cluster, "config set --all-brokers log.retention.ms=10d", "on broker 2");
    assert_rejected(&cluster, "config set --broker 2 log.retention.ms=10d", "on broker 2");
    assert_rejected(&cluster, "config set --all-brokers log.cleanup.policy=compact", "the cleanup.policy");
    run(&cluster, "config set --broker 1 log.retention.ms=10d").unwrap();
    assert_eq!(replace(&cluster, BROKER, "1", &[]), INVALID_CONFIG);
    run(&cluster, "config set --all-brokers log.retention.ms=40d").unwrap();
    assert_rejected(&cluster, "config unset --all-brokers log.retention.ms", "on broker 2");

    run(&cluster, "topic alter kept -c retention.ms=40d").unwrap();
    run(&cluster, "config set --all-brokers log.retention.ms=1h").unwrap();
}
