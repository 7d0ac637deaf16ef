//! A cluster replicates the topics that are created without a replication factor, and keeps two of three replicas in sync.

use jackdaw_test_support::messages::alter_configs_request::{AlterConfigsResource, AlterableConfig};
use jackdaw_test_support::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_test_support::messages::metadata_request::MetadataRequestTopic;
use jackdaw_test_support::messages::{AlterConfigsRequest, DescribeConfigsRequest, MetadataRequest};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::{Cluster, ClusterOptions};

use crate::configs::{TOPIC, wait_for_broker};
use crate::numbered;

const MIN_ISR: &str = "min.insync.replicas";
const NOT_ENOUGH_REPLICAS: i16 = 19;

/// The sources of a config in DescribeConfigs.
const OF_TOPIC: i8 = 1;
const OF_CLUSTER: i8 = 3;
const DEFAULT: i8 = 5;

/// Starts node 1, which is the only controller, and brokers 2 and 3. So the metadata can change while both are down.
fn three_brokers(options: impl FnOnce(ClusterOptions) -> ClusterOptions) -> Cluster {
    let mut cluster = options(ClusterOptions::nodes(1).and_brokers(2)).start();
    cluster.start_node(2);
    cluster.start_node(3);
    wait_for_three_brokers(&cluster);
    cluster
}

fn wait_for_three_brokers(cluster: &Cluster) {
    for id in 1..=3 {
        cluster.wait_for("three brokers", |it| (it.metadata_of(id, None)?.brokers.len() == 3).then_some(()));
    }
}

fn run(cluster: &Cluster, line: &str) -> String {
    cluster.jackdaw(&Vec::from_iter(line.split(' ')))
}

fn replicas(cluster: &Cluster, topic: &str) -> usize {
    cluster.wait_for("the topic", |it| it.partition(topic, 0)).replica_nodes.len()
}

/// Waits until the controller describes the topic's minimum with this value and source.
fn wait_for_minimum(cluster: &Cluster, topic: &str, value: &str, source: i8) {
    wait_for_minimum_at(cluster, 1, topic, value, source);
}

fn wait_for_minimum_at(cluster: &Cluster, broker: i32, topic: &str, value: &str, source: i8) {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(TOPIC)
        .with_resource_name(text(topic))
        .with_configuration_keys(Some(vec![text(MIN_ISR)]));
    let request = DescribeConfigsRequest::default().with_resources(vec![resource]).with_include_synonyms(true);
    cluster.wait_for(&format!("{MIN_ISR}={value} from source {source} in {topic}"), |it| {
        let config = it.ask(broker, 4, &request)?.results.pop()?.configs.pop()?;
        let values = [config.value.as_deref(), config.synonyms.first()?.value.as_deref()];
        (values == [Some(value); 2] && config.config_source == source).then_some(())
    });
}

#[test]
fn new_topic_has_a_replica_on_each_uncordoned_broker_and_existing_topics_do_not_change() {
    let mut cluster = ClusterOptions::nodes(1).and_brokers(3).start();
    let expected = [1, 2, 3, 3];
    for (id, factor) in (1..).zip(expected) {
        if id > 1 {
            cluster.start_node(id);
        }
        run(&cluster, &format!("topic create with-{id}"));
        wait_for_broker(&cluster, id, "default.replication.factor", &factor.to_string());
    }
    for (id, factor) in (1..).zip(expected) {
        let topic = format!("with-{id}");
        assert_eq!(replicas(&cluster, &topic), factor, "{topic}");
        match factor {
            3 => wait_for_minimum(&cluster, &topic, "2", DEFAULT),
            _ => wait_for_minimum(&cluster, &topic, "1", OF_CLUSTER),
        }
    }

    run(&cluster, "topic create chosen --replication-factor 3");
    wait_for_minimum(&cluster, "chosen", "1", OF_CLUSTER);

    run(&cluster, "config set --broker 3 cordoned.log.dirs=*");
    run(&cluster, "config set --broker 4 cordoned.log.dirs=*");
    run(&cluster, "topic create cordoned");
    assert_eq!(replicas(&cluster, "cordoned"), 2);
    wait_for_minimum(&cluster, "cordoned", "1", OF_CLUSTER);
}

#[test]
fn auto_created_topic_is_replicated_whichever_broker_gets_the_request() {
    let cluster = three_brokers(|it| it.set("auto.create.topics.enable", true));
    for id in [1, 2] {
        let name = format!("through-{id}");
        let topic = MetadataRequestTopic::default().with_name(Some(requests::topic(&name)));
        let request = MetadataRequest::default().with_topics(Some(vec![topic])).with_allow_auto_topic_creation(true);
        let partition = cluster.wait_for("the topic", |it| it.ask(id, 12, &request)?.topics.remove(0).partitions.pop());
        assert_eq!(partition.replica_nodes.len(), 3);
        wait_for_minimum(&cluster, &name, "2", DEFAULT);
    }
}

#[test]
fn topic_is_created_and_written_with_one_broker_down_and_rejects_writes_with_two_until_the_minimum_is_lowered() {
    let mut cluster = three_brokers(|it| it);
    cluster.stop(3);
    run(&cluster, "topic create orders");
    assert_eq!(replicas(&cluster, "orders"), 3);
    cluster.produce("orders", 0, &numbered(0, 3));

    cluster.stop(2);
    cluster.wait_isr("orders", 0, &[1]);
    cluster.wait_for("a rejected write", |it| {
        (it.try_produce("orders", 0, -1, &numbered(3, 1))?.error_code == NOT_ENOUGH_REPLICAS).then_some(())
    });

    // The cluster has stored this value since its first startup, but no operator had chosen it.
    run(&cluster, "config set min.insync.replicas=1 --all-brokers");
    wait_for_minimum(&cluster, "orders", "1", OF_CLUSTER);
    cluster.produce("orders", 0, &numbered(3, 1));
    run(&cluster, "topic create later");
    assert_eq!(replicas(&cluster, "later"), 3);
    wait_for_minimum(&cluster, "later", "1", OF_CLUSTER);
}

#[test]
fn cluster_wide_minimum_replaces_the_default_but_not_a_topics_own() {
    let cluster = three_brokers(|it| it);
    run(&cluster, "topic create orders");
    run(&cluster, "topic create own --config min.insync.replicas=2");
    wait_for_minimum(&cluster, "orders", "2", DEFAULT);
    run(&cluster, "config set min.insync.replicas=3 --all-brokers");
    wait_for_minimum(&cluster, "orders", "3", OF_CLUSTER);
    wait_for_minimum(&cluster, "own", "2", OF_TOPIC);
}

#[test]
fn settings_in_the_files_give_kafkas_defaults() {
    let cluster = three_brokers(|it| it.set("default.replication.factor", 1));
    run(&cluster, "topic create orders");
    assert_eq!(replicas(&cluster, "orders"), 1);
    drop(cluster);

    // A dedicated controller's file need not have the brokers' settings.
    let cluster = three_brokers(|it| it.set_of(2, MIN_ISR, 1).set_of(3, MIN_ISR, 1));
    run(&cluster, "topic create orders");
    assert_eq!(replicas(&cluster, "orders"), 3);
    wait_for_minimum(&cluster, "orders", "1", OF_CLUSTER);
}

#[test]
fn default_minimum_outlasts_apply_a_replacement_of_all_configs_an_override_and_a_restart() {
    let mut cluster = three_brokers(|it| it);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("orders.yaml");
    let document =
        "apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\nmetadata: {name: orders}\nspec: {partitions: 1}\n";
    std::fs::write(&file, document).unwrap();
    let file = file.to_str().unwrap();
    cluster.jackdaw(&["apply", file]);
    // `apply` may read from any broker.
    (1..=3).for_each(|id| wait_for_minimum_at(&cluster, id, "orders", "2", DEFAULT));
    cluster.jackdaw(&["apply", "--check", file]);
    assert!(!cluster.jackdaw(&["apply", file]).contains(MIN_ISR));
    assert!(!run(&cluster, "export").contains(MIN_ISR));

    let config = AlterableConfig::default().with_name(text("segment.ms")).with_value(Some(text("86400000")));
    let resource = AlterConfigsResource::default().with_resource_type(TOPIC).with_resource_name(text("orders"));
    let request = AlterConfigsRequest::default().with_resources(vec![resource.with_configs(vec![config])]);
    assert_eq!(cluster.client(1).call(2, &request).responses[0].error_code, 0);
    wait_for_minimum(&cluster, "orders", "2", DEFAULT);

    run(&cluster, "config set --topic orders min.insync.replicas=1");
    (1..=3).for_each(|id| wait_for_minimum_at(&cluster, id, "orders", "1", OF_TOPIC));
    assert!(cluster.jackdaw(&["apply", file]).contains("min.insync.replicas from 1 to the default"));
    wait_for_minimum(&cluster, "orders", "2", DEFAULT);

    cluster.restart(1);
    wait_for_minimum(&cluster, "orders", "2", DEFAULT);
}

#[test]
fn topic_that_is_reduced_to_two_replicas_accepts_writes_while_one_is_down() {
    let mut cluster = three_brokers(|it| it);
    for topic in ["orders", "untouched"] {
        run(&cluster, &format!("topic create {topic}"));
        cluster.wait_isr(topic, 0, &[1, 2, 3]);
    }
    run(&cluster, "topic reassign orders --replication-factor 2 --yes");
    let remaining = cluster.wait_for("two replicas", |it| {
        Some(it.partition("orders", 0)?.replica_nodes).filter(|replicas| replicas.len() == 2)
    });
    wait_for_minimum(&cluster, "orders", "1", OF_CLUSTER);
    wait_for_minimum(&cluster, "untouched", "2", DEFAULT);
    cluster.stop(remaining.iter().map(|id| id.0).max().unwrap());
    cluster.produce("orders", 0, &numbered(0, 3));
}

#[test]
fn doctor_prints_the_command_that_applies_the_minimum_of_all_files() {
    const COMMAND: &str = "jackdaw config set min.insync.replicas=2 --all-brokers";
    let diagnosis = |cluster: &Cluster| cluster.try_jackdaw(&["doctor"]).unwrap_or_else(|output| output);
    let mut cluster = three_brokers(|it| it);
    for id in 1..=3 {
        assert!(!diagnosis(&cluster).contains(COMMAND), "before the file of broker {id} has changed");
        cluster.configure(id, MIN_ISR, 2);
        cluster.restart(id);
    }
    cluster.wait_for("the finding", |it| diagnosis(it).contains(COMMAND).then_some(()));
    run(&cluster, "topic create orders");
    wait_for_minimum(&cluster, "orders", "2", DEFAULT);

    run(&cluster, COMMAND.trim_start_matches("jackdaw "));
    (1..=3).for_each(|id| wait_for_broker(&cluster, id, MIN_ISR, "2"));
    assert!(!diagnosis(&cluster).contains("--all-brokers"));
}
