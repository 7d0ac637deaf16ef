//! A new cluster has the defaults of one, whichever metadata command is its first.

use std::process::Command;

use jackdaw_test_support::{Cluster, ClusterOptions};

use crate::numbered;

#[test]
fn cluster_whose_first_command_stores_a_scram_user_has_the_defaults_of_a_new_one() {
    let options = ClusterOptions::nodes(1).and_brokers(1).set_of(2, "min.insync.replicas", 2);
    let mut cluster = options.prepare();
    cluster.environment("JACKDAW_ADD_SCRAM", "SCRAM-SHA-512=[name=first-user,password=example]");
    cluster.configure(1, "process.roles", "controller");
    for name in ["listeners", "advertised.listeners"] {
        cluster.configure(1, name, format!("CONTROLLER://{}", cluster.controller_address(1)));
    }
    cluster.launch(1);
    // A controller's listener does not describe users.
    cluster.wait_for("the user in the metadata log", |cluster| {
        let found = Command::new("grep").args(["-rqs", "first-user"]).arg(cluster.data_dir(1)).status().unwrap();
        found.success().then_some(())
    });
    cluster.start_node(2);
    let jackdaw = |cluster: &Cluster, line: &str| cluster.jackdaw(&Vec::from_iter(line.split(' ')));

    cluster.wait_for("an unfenced broker", |it| it.try_jackdaw(&["topic", "create", "orders", "--if-not-exists"]).ok());
    cluster.produce("orders", 0, &numbered(0, 3));
    jackdaw(&cluster, "topic delete orders --yes");
    jackdaw(&cluster, "topic undelete orders");
    assert_eq!(cluster.read_all("orders", 0).len(), 3);

    let status = jackdaw(&cluster, "cluster balancer status");
    assert!(status.lines().any(|line| line.starts_with("mode") && line.contains("heal")), "{status}");
    let setting = jackdaw(&cluster, "config get min.insync.replicas --json");
    assert!(setting.contains(r#""value": "2""#) && setting.contains("DYNAMIC_DEFAULT_BROKER_CONFIG"), "{setting}");
    let diagnosis = jackdaw(&cluster, "doctor --json");
    assert!(!diagnosis.contains("-off-by-default"), "{diagnosis}");
}
