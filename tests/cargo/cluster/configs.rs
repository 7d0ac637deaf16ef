//! Settings described and altered, as admin clients do it.

use jackdaw_test_support::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_test_support::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use jackdaw_test_support::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};
use jackdaw_test_support::requests::text;
use jackdaw_test_support::{Cluster, ClusterOptions};

pub(crate) const TOPIC: i8 = 2;
pub(crate) const BROKER: i8 = 4;

/// Sets one setting, asking this node; error code and message.
pub(crate) fn set(cluster: &Cluster, asked: i32, kind: i8, name: &str, (key, value): (&str, &str)) -> (i16, String) {
    let set = AlterableConfig::default().with_name(text(key)).with_config_operation(0).with_value(Some(text(value)));
    let resource =
        AlterConfigsResource::default().with_resource_type(kind).with_resource_name(text(name)).with_configs(vec![set]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    cluster.wait_for("an answer to a change of settings", |cluster| {
        let answer = cluster.ask(asked, 1, &request)?.responses.pop()?;
        // 41: there is no controller just now.
        let message = answer.error_message.map_or_else(String::new, |message| message.to_string());
        (answer.error_code != 41).then_some((answer.error_code, message))
    })
}

/// A setting of a broker, as it says itself.
pub(crate) fn of_broker(cluster: &Cluster, id: i32, key: &str) -> Option<String> {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(BROKER)
        .with_resource_name(text(&id.to_string()))
        .with_configuration_keys(Some(vec![text(key)]));
    let answer = cluster.ask(id, 4, &DescribeConfigsRequest::default().with_resources(vec![resource]))?;
    Some(answer.results.first()?.configs.first()?.value.as_ref()?.to_string())
}

/// Waits until a broker says so.
pub(crate) fn wait_for_broker(cluster: &Cluster, id: i32, key: &str, wanted: &str) {
    cluster.wait_for(&format!("{key}={wanted} of broker {id}"), |cluster| {
        (of_broker(cluster, id, key)?.as_str() == wanted).then_some(())
    });
}

const LEAST: &str = "log.cleaner.min.compaction.lag.ms";
const MOST: &str = "log.cleaner.max.compaction.lag.ms";

#[test]
fn what_the_file_of_any_broker_contradicts_is_refused_whoever_is_asked_until_that_file_is_mended() {
    let mut cluster = ClusterOptions::nodes(3).and_brokers(1).set_of(4, MOST, 1000).start();
    cluster.start_node(4);
    cluster.wait_for("the broker to be let in", |cluster| (cluster.metadata(None)?.brokers.len() == 4).then_some(()));
    let refused = |cluster: &Cluster, asked: i32, name: &str| {
        let (code, message) = set(cluster, asked, BROKER, name, (LEAST, "2000"));
        assert_eq!(code, 42, "of {name:?}, asked of {asked}: {message}");
        for part in ["Broker 4", "min.compaction.lag.ms=2000", "max.compaction.lag.ms=1000", "lower the first"] {
            assert!(message.contains(part), "{part:?} is missing in: {message}");
        }
    };
    for asked in cluster.ids() {
        refused(&cluster, asked, "");
        refused(&cluster, asked, "4");
    }
    assert_eq!(set(&cluster, 2, BROKER, "1", (LEAST, "2000")), (0, String::new()), "broker 1 can take it");
    assert!(cluster.stop(4).success());
    refused(&cluster, 1, "");
    cluster.configure(4, MOST, 3000);
    cluster.start_node(4);
    cluster.wait_for("the setting to be taken", |cluster| {
        (set(cluster, 1, BROKER, "", (LEAST, "2000")).0 == 0).then_some(())
    });
    wait_for_broker(&cluster, 4, LEAST, "2000");
}

#[test]
fn a_broker_that_comes_with_a_file_that_contradicts_a_setting_of_all_says_so_and_takes_every_other_one() {
    let mut cluster = ClusterOptions::nodes(3).and_brokers(1).set_of(4, MOST, 1000).start();
    assert_eq!(set(&cluster, 1, BROKER, "", (LEAST, "2000")), (0, String::new()));
    assert_eq!(set(&cluster, 1, BROKER, "", ("log.retention.ms", "900000000")), (0, String::new()));
    cluster.start_node(4);
    wait_for_broker(&cluster, 4, "log.retention.ms", "900000000");
    assert_eq!(of_broker(&cluster, 4, LEAST).as_deref(), Some("0"));
    cluster.wait_for("the broker to say which setting it does not take", |cluster| {
        let said = cluster.said(4);
        let parts = [
            "ignoring a dynamic setting",
            "for all brokers",
            "min.compaction.lag.ms=2000",
            "max.compaction.lag.ms=1000",
        ];
        parts.iter().all(|part| said.contains(part)).then_some(())
    });
}
