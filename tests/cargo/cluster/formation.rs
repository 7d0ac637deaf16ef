//! Processes become a cluster.

mod recovery;

use jackdaw_test_support::{Cluster, ClusterOptions, Options, requests};

#[test]
fn three_nodes_started_from_the_properties_of_kafkas_example_are_one_cluster() {
    let cluster = Cluster::start(3);
    for id in cluster.ids() {
        let known = cluster.wait_for("a node to know all brokers", |cluster| {
            let known = cluster.metadata_of(id, None)?;
            (known.brokers.len() == 3).then_some(known)
        });
        let mut brokers: Vec<i32> = known.brokers.iter().map(|broker| broker.node_id.0).collect();
        brokers.sort_unstable();
        assert_eq!(brokers, [1, 2, 3]);
        let ports: Vec<u16> = known.brokers.iter().map(|broker| u16::try_from(broker.port).unwrap()).collect();
        assert!(cluster.ids().iter().all(|id| ports.contains(&cluster.address(*id).port())), "{ports:?}");
    }
    let clusters: Vec<_> = cluster.ids().iter().map(|id| cluster.metadata_of(*id, None).unwrap().cluster_id).collect();
    assert!(clusters[0].is_some() && clusters.iter().all(|id| *id == clusters[0]), "{clusters:?}");
    assert!(cluster.ids().contains(&cluster.controller()));
}

/// The other tests add settings to make themselves short. Here stands what somebody does who has Kafka's files.
#[test]
fn three_nodes_with_nothing_but_the_properties_printed_for_kafka_replicate_and_survive_a_kill() {
    let mut cluster = ClusterOptions::just_as_printed(3).start();
    for id in cluster.ids() {
        let printed =
            std::process::Command::new(jackdaw_test_support::broker::repository().join("benches/peers/kafka"))
                .arg("config")
                .arg(cluster.data_dir(id).ancestors().nth(2).unwrap())
                .args([id.to_string(), "3".to_owned(), cluster.address(1).port().to_string()])
                .output()
                .unwrap();
        assert_eq!(std::fs::read(cluster.config(id)).unwrap(), printed.stdout, "node {id} has a setting of its own");
    }
    cluster.create_topic("orders", 3, 3, &[("min.insync.replicas", "2")]);
    let producer = crate::Producer::new(&cluster);
    cluster.produce("orders", 0, &producer.batch(0, 10));
    let leader = cluster.leader("orders", 0);
    cluster.kill(leader);
    cluster.wait_leader("orders", 0, |id| id != leader);
    cluster.produce("orders", 0, &producer.batch(10, 10));
    cluster.start_node(leader);
    for index in 0..3 {
        cluster.wait_isr("orders", index, &[1, 2, 3]);
    }
    assert_eq!(crate::texts(&cluster.read_all("orders", 0)), crate::expected(20));
}

#[test]
fn a_topic_made_at_any_node_is_known_to_all() {
    let cluster = Cluster::start(3);
    for id in cluster.ids() {
        let name = format!("made-at-{id}");
        cluster.wait_for("the topic to be made at this very node", |cluster| {
            let mut request = jackdaw_test_support::requests::create_request(&name, 3, &[]);
            request.topics[0].replication_factor = 3;
            let made = cluster.ask(id, 7, &request)?.topics.pop()?;
            matches!(made.error_code, 0 | 36).then_some(())
        });
        for other in cluster.ids() {
            cluster.wait_for("the topic to be known", |cluster| {
                let known = cluster.metadata_of(other, Some(&name))?.topics.pop()?;
                let is_led = known.partitions.iter().all(|partition| partition.leader_id.0 > 0);
                (known.error_code == 0 && known.partitions.len() == 3 && is_led).then_some(())
            });
        }
    }
}

#[test]
fn a_stopped_cluster_starts_again_with_all_it_had() {
    let mut cluster = ClusterOptions::nodes(3).set("min.insync.replicas", 2).start();
    cluster.create_topic("kept", 2, 3, &[]);
    cluster.produce("kept", 1, &crate::numbered(0, 10));
    let ids = cluster.ids();
    cluster.kill_all(&ids);
    ids.iter().for_each(|id| cluster.launch(*id));
    ids.iter().for_each(|id| cluster.wait_ready(*id));
    cluster.wait_isr("kept", 1, &[1, 2, 3]);
    assert_eq!(crate::texts(&cluster.read_all("kept", 1)), crate::expected(10));
}

#[test]
fn two_voters_with_unmounted_disks_wait_and_nothing_is_lost() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic("kept", 1, 3, &[]);
    cluster.produce("kept", 0, &crate::numbered(0, 10));
    cluster.wait_for("the directories of all voters", |cluster| {
        let response = cluster.ask(1, 2, &crate::voters::describe_quorum())?;
        let voters = &response.topics.first()?.partitions.first()?.current_voters;
        (voters.iter().filter(|it| !it.replica_directory_id.is_nil()).count() == 3).then_some(())
    });
    cluster.kill_all(&[2, 3]);
    let disk = |cluster: &Cluster, id| cluster.data_dir(id).with_extension("unmounted");
    for id in [2, 3] {
        std::fs::rename(cluster.data_dir(id), disk(&cluster, id)).unwrap();
        cluster.launch(id);
    }
    for id in [2, 3] {
        cluster.wait_for("the empty voter to log why it waits", |cluster| {
            let log = cluster.said(id);
            assert!(!log.contains("ready: "), "node {id} serves an empty cluster");
            log.contains("node 1 knows this node with directory").then_some(())
        });
    }
    cluster.kill_all(&[2, 3]);
    for id in [2, 3] {
        cluster.wipe(id);
        std::fs::rename(disk(&cluster, id), cluster.data_dir(id)).unwrap();
        cluster.launch(id);
    }
    [2, 3].into_iter().for_each(|id| cluster.wait_ready(id));
    cluster.wait_isr("kept", 0, &[1, 2, 3]);
    assert_eq!(crate::texts(&cluster.read_all("kept", 0)), crate::expected(10));
}

#[test]
fn founders_that_have_partitions_but_no_metadata_form_no_new_quorum() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic("kept", 1, 1, &[]);
    cluster.produce("kept", 0, &crate::numbered(0, 10));
    let holder = cluster.leader("kept", 0);
    cluster.kill_all(&[1, 2, 3]);
    for id in [1, 2, 3] {
        std::fs::remove_dir_all(cluster.data_dir(id).join("quorum")).unwrap();
        cluster.launch(id);
    }
    for id in [1, 2, 3] {
        cluster.wait_for("the founder to log why it waits", |cluster| {
            let log = cluster.said(id);
            assert!(!log.contains("ready: "), "node {id} serves an empty cluster");
            log.contains(&format!("node {holder} has partitions in its log directories")).then_some(())
        });
    }
    assert!(cluster.data_dir(holder).join("kept-0").is_dir());
}

/// Imports a topic of ten records into the directories of these nodes.
fn import(cluster: &Cluster, ids: &[i32]) {
    let root = tempfile::tempdir().unwrap();
    let (ours, kafkas) = (root.path().join("ours"), root.path().join("kafka"));
    let mut source = Options::new().data_dir(&ours).start();
    requests::create_topic(&mut source.client(), "imported", 1);
    requests::produce(&mut source.client(), "imported", 0, &crate::numbered(0, 10));
    assert!(source.stop().success());
    let run = |args: &[&str]| {
        let mut command = std::process::Command::new(jackdaw_test_support::broker::binary());
        let output = command.arg("log").args(args).arg("--yes").output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    run(&["export", "--data-dir", ours.to_str().unwrap(), "--to", kafkas.to_str().unwrap()]);
    for id in ids {
        let (from, to) = (kafkas.to_str().unwrap(), cluster.data_dir(*id).to_str().unwrap());
        run(&["import", "--from", from, "--data-dir", to, "--node-id", &id.to_string(), "--unclean"]);
    }
}

#[test]
fn an_imported_directory_starts_as_one_of_three_voters() {
    let mut cluster = ClusterOptions::nodes(3).prepare();
    // Not the lowest id, which otherwise chooses the cluster id.
    import(&cluster, &[2]);
    [1, 3, 2].into_iter().for_each(|id| cluster.launch(id));
    [1, 3, 2].into_iter().for_each(|id| cluster.wait_ready(id));
    assert_eq!(crate::texts(&cluster.read_all("imported", 0)), crate::expected(10));
    cluster.wait_for("three brokers", |cluster| (cluster.metadata_of(1, None)?.brokers.len() == 3).then_some(()));
    cluster.wait_for("the topic to be replicated", |cluster| {
        cluster.try_jackdaw(&["topic", "reassign", "imported", "-r", "3", "--yes"]).ok()
    });
    cluster.wait_isr("imported", 0, &[1, 2, 3]);
    cluster.kill(2);
    cluster.wait_leader("imported", 0, |leader| leader > 0 && leader != 2);
    assert_eq!(crate::texts(&cluster.read_all("imported", 0)), crate::expected(10));
    cluster.start_node(2);
}

#[test]
fn an_import_survives_an_interrupted_startup_and_a_waiting_broker() {
    let mut cluster = ClusterOptions::nodes(3).and_brokers(1).prepare();
    import(&cluster, &[2]);
    std::fs::create_dir(cluster.data_dir(2).join("quorum")).unwrap();
    [4, 2, 1, 3].into_iter().for_each(|id| cluster.launch(id));
    [4, 2, 1, 3].into_iter().for_each(|id| cluster.wait_ready(id));
    assert_eq!(crate::texts(&cluster.read_all("imported", 0)), crate::expected(10));
}

#[test]
fn an_imported_directory_does_not_join_a_cluster_that_has_metadata() {
    let mut cluster = Cluster::start(3);
    let ours = cluster.metadata(None).unwrap().cluster_id.unwrap().to_string();
    cluster.kill(3);
    cluster.wipe(3);
    import(&cluster, &[3]);
    // As if both had come from the same Kafka cluster.
    let meta = cluster.data_dir(3).join("meta.properties");
    let text = std::fs::read_to_string(&meta).unwrap();
    let others: Vec<&str> = text.lines().filter(|line| !line.starts_with("cluster.id=")).collect();
    std::fs::write(&meta, format!("{}\ncluster.id={ours}\n", others.join("\n"))).unwrap();
    let log = cluster.refused(3);
    assert!(log.contains("Import into one node only"), "{log}");
    assert!(cluster.data_dir(3).join("imported-0").is_dir());
}

#[test]
fn a_broker_joins_a_sole_controller_whose_listener_has_no_host() {
    let mut cluster = ClusterOptions::nodes(1).and_brokers(1).prepare();
    let (port, controller) = (cluster.address(1).port(), cluster.controller_address(1));
    cluster.configure(1, "advertised.listeners", "");
    cluster.configure(1, "listeners", format!("PLAINTEXT://:{port},CONTROLLER://{controller}"));
    let host_of_first = |cluster: &Cluster, node: i32, brokers: usize| {
        cluster.wait_for("the brokers to be in the metadata", |cluster| {
            let known = cluster.metadata_of(node, None).filter(|known| known.brokers.len() == brokers)?;
            known.brokers.iter().find(|broker| broker.node_id.0 == 1).map(|broker| broker.host.to_string())
        })
    };
    cluster.start_node(1);
    assert_eq!(host_of_first(&cluster, 1, 1), "127.0.0.1");

    cluster.start_node(2);
    let (host, name) = (host_of_first(&cluster, 2, 2), std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap());
    assert!(host.starts_with(name.trim()), "{host}");
    assert_eq!(host_of_first(&cluster, 1, 2), host);
    assert!(cluster.said(1).contains(&format!("Advertising PLAINTEXT://{host}:{port}")), "{}", cluster.said(1));
}

#[test]
fn internal_topics_grow_when_brokers_join_a_single_node() {
    let options = ClusterOptions::nodes(1).and_brokers(2).set("offsets.topic.replication.factor", 3);
    let options = options.set("transaction.state.log.replication.factor", 3).set("transaction.state.log.min.isr", 2);
    let mut cluster = options.set("transaction.state.log.num.partitions", 3).start();
    cluster.create_topic("orders", 1, 1, &[]);
    cluster.jackdaw(&["group", "reset", "billing", "orders", "--offset", "end", "--yes"]);
    let find = jackdaw_test_support::messages::FindCoordinatorRequest::default()
        .with_key_type(1)
        .with_key(requests::text("id"));
    cluster.wait_for("a transaction coordinator", |cluster| (cluster.ask(1, 3, &find)?.error_code == 0).then_some(()));
    [2, 3].into_iter().for_each(|id| cluster.start_node(id));
    for topic in ["__consumer_offsets", "__transaction_state"] {
        (0..3).for_each(|index| cluster.wait_isr(topic, index, &[1, 2, 3]));
    }
    let min_isr = cluster.jackdaw(&["config", "get", "min.insync.replicas", "--topic", "__transaction_state"]);
    assert!(min_isr.contains("value    2"), "{min_isr}");
}
