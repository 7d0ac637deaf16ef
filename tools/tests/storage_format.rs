//! `kafka-storage format`, as start scripts use it.

use std::path::Path;
use std::process::Command;

use jackdaw_test_support::ClusterOptions;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::commands::{self, Ended};

const CLUSTER_ID: &str = "MkU3OEVBNTcwNTJENDM2Qg";

fn format(cluster_id: &str, config: &Path, flags: &[&str]) -> Ended {
    let mut command = Command::new(binary());
    commands::run(command.args(["kafka-storage", "format", "-t", cluster_id, "-c"]).arg(config).args(flags), "")
}

#[test]
fn formatting_leaves_the_file_that_scripts_test_for() {
    let scratch = tempfile::tempdir().unwrap();
    let (config, meta) = (scratch.path().join("server"), scratch.path().join("data/meta.properties"));
    std::fs::write(&config, format!("node.id=7\nlog.dirs={}/data\n", scratch.path().display())).unwrap();
    format(CLUSTER_ID, &config, &[]).expect(0);
    let text = std::fs::read_to_string(&meta).unwrap();
    assert!(text.contains(&format!("\ncluster.id={CLUSTER_ID}\nnode.id=7\n")), "{text}");
    assert!(format(CLUSTER_ID, &config, &[]).expect(1).err.contains("already formatted"));

    let other_id = CLUSTER_ID.to_lowercase();
    format(&other_id, &config, &["--ignore-formatted"]).expect(1);

    // After a startup that failed, a script formats again if the file is missing, with a new id.
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let mut serve = Command::new(binary());
    serve.args(["serve", "--listen", &taken.local_addr().unwrap().to_string(), "--config"]).arg(&config);
    commands::run(&mut serve, "").expect(98);
    format(&other_id, &config, &[]).expect(0);
    assert!(std::fs::read_to_string(&meta).unwrap().contains(&other_id));
}

#[test]
fn a_formatted_replacement_of_a_voters_disk_counts_as_empty() {
    let mut cluster = ClusterOptions::nodes(3).start();
    cluster.create_topic("orders", 1, 3, &[]);
    let meta = cluster.data_dir(3).join("meta.properties");
    let before = std::fs::read_to_string(&meta).unwrap();
    let cluster_id = before.lines().find_map(|line| line.strip_prefix("cluster.id=")).unwrap();
    cluster.kill(3);
    std::fs::remove_dir_all(cluster.data_dir(3)).unwrap();
    format(cluster_id, cluster.config(3), &[]).expect(0);
    cluster.launch(3);
    cluster.wait_for("the voter to abstain", |cluster| cluster.said(3).contains("does not vote").then_some(()));
    assert!(std::fs::read_to_string(&meta).unwrap().starts_with("cluster.id="), "the broker has written its own file");
}

#[test]
fn a_file_without_advertised_listeners_is_accepted() {
    let scratch = tempfile::tempdir().unwrap();
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap();
    for (name, quorum, flags) in [
        ("static", "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093".to_owned(), &[][..]),
        ("standalone", format!("controller.quorum.bootstrap.servers={}:9093", host.trim()), &["--standalone"]),
    ] {
        let config = scratch.path().join(name);
        let listeners = "listeners=PLAINTEXT://:9092,CONTROLLER://:9093";
        std::fs::write(&config, format!("{listeners}\n{quorum}\nlog.dirs={}.data\n", config.display())).unwrap();
        format(CLUSTER_ID, &config, flags).expect(0);
    }
}
