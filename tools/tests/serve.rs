//! `jackdaw serve` in a container and under a service manager.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixDatagram;
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::{ClusterOptions, Options, PATIENCE, requests};

const COORDINATOR_NOT_AVAILABLE: i16 = 15;
const INVALID_COMMIT_OFFSET_SIZE: i16 = 28;

/// Runs a script under `jackdaw dev`, in a mount namespace whose mock cgroup files have a limit of 256 MiB.
fn in_small_container(nodes: &str, script: &str) -> Ended {
    let setup = r#"mount -t tmpfs tmpfs /sys/fs/cgroup; cd /sys/fs/cgroup; mkdir memory
        echo 268435456 | tee memory.max >memory/memory.limit_in_bytes
        exec "$0" dev --port 0 --no-console --nodes "$1" -- sh -ec "$2" "$0""#;
    commands::run(Command::new("unshare").args(["-rm", "sh", "-ec", setup]).arg(binary()).args([nodes, script]), "")
}

#[test]
fn default_budgets_fit_the_container_and_doctor_reports_a_setting_that_does_not() {
    let script = r#""$0" config get group.state.max.bytes; "$0" doctor
        "$0" config set group.state.max.bytes=536870912 --all-brokers; "$0" doctor"#;
    let printed = in_small_container("1", script).expect(1).out;
    for expected in ["33554432", "no findings", "of 256.00 MiB: group.state.max.bytes allows 512.00 MiB"] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
}

#[test]
fn the_nodes_of_dev_share_the_memory() {
    let printed = in_small_container("2", r#""$0" config get group.state.max.bytes"#).expect(0).out;
    assert!(printed.contains("16777216"), "{printed}");
}

#[test]
fn a_small_node_rejects_further_groups_and_a_smaller_one_still_loads_them() {
    let options = Options::new().set("log.write.caching", true).set("offsets.topic.num.partitions", 1);
    let with = |mib: u64| options.clone().set("node.memory.bytes", mib << 20);
    let (mut broker, metadata) = (with(96).start(), "m".repeat(4000));
    let mut client = broker.client();
    requests::create_topic(&mut client, "orders", 1);
    let commit = |client: &mut _, group: usize| {
        let group = format!("group-{group:04}");
        requests::coordinator(client, &group);
        requests::commit(client, &group, "orders", 0, &metadata)
    };
    broker.wait_for("the coordinator", || commit(&mut client, 0) == 0);
    let rejected =
        (0..3000).find(|group| commit(&mut client, *group) == INVALID_COMMIT_OFFSET_SIZE).expect("a rejected group");
    broker.wait_for_log("raise group.state.max.bytes");

    broker.stop();
    broker.start_again_with(with(64));
    let mut client = broker.client();
    for group in 0..rejected {
        broker.wait_for("a stored group to commit", || commit(&mut client, group) == 0);
    }
    assert_eq!(commit(&mut client, rejected), COORDINATOR_NOT_AVAILABLE);
}

#[test]
fn a_small_node_accepts_a_request_above_its_request_budget() {
    let broker = Options::new().set("node.memory.bytes", 64 << 20).set("message.max.bytes", 16 << 20).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "large", 1);
    assert_eq!(requests::produce(&mut client, "large", 0, &Batch::of(["x".repeat(12 << 20)])), 0);
    assert_eq!(requests::fetch(&mut client, "large", 0, 0).len(), 1);
}

#[test]
fn the_first_voter_reports_to_the_service_manager_why_it_waits() {
    let directory = tempfile::tempdir().unwrap();
    let [first, _second] = ["1", "2"].map(|name| UnixDatagram::bind(directory.path().join(name)).unwrap());
    first.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut messages = std::iter::repeat_with(|| {
        let mut bytes = [0; 256];
        let length = first.recv(&mut bytes).unwrap();
        String::from_utf8_lossy(&bytes[..length]).into_owned()
    });
    let mut cluster = ClusterOptions::nodes(2).prepare();
    let mut launch = |id: i32| {
        cluster.environment("NOTIFY_SOCKET", directory.path().join(id.to_string()).to_str().unwrap());
        cluster.launch(id);
    };
    launch(1);
    assert_eq!(messages.next().unwrap(), "STATUS=starting: looking for the controllers");
    launch(2);
    let steps: Vec<_> = messages.take_while(|message| message != "READY=1").collect();
    assert!(steps.iter().any(|step| step == "STATUS=starting: opening the partitions"), "{steps:?}");
    assert_eq!(steps.last().unwrap(), "STATUS=");
}

#[test]
fn a_follower_logs_why_its_fetch_from_a_paused_leader_failed() {
    let cluster = ClusterOptions::nodes(3).start();
    cluster.create_topic("orders", 1, 3, &[]);
    cluster.produce("orders", 0, &Batch::of(["order"]));
    cluster.pause(cluster.leader("orders", 0));
    let warning = "replica fetch from the leader failed: no response within";
    cluster.wait_for("the warning", |cluster| cluster.all_said().contains(warning).then_some(()));
}

#[test]
fn the_error_for_an_inaccessible_data_directory_has_the_user_id_and_the_command() {
    for (mode, is_in_image) in [(0o555, false), (0o555, true), (0o000, false)] {
        let data = tempfile::tempdir().unwrap();
        fs::set_permissions(&data, Permissions::from_mode(mode)).unwrap();
        let mut command = Command::new("unshare");
        command.args(["--map-user=10001", "--map-group=10002"]).arg(binary());
        command.args(["serve", "--listen", "127.0.0.1:0", "--data-dir"]).arg(data.path());
        let error =
            commands::run(command.envs(is_in_image.then_some(("JACKDAW_IMAGE_ROOT", data.path()))), "").expect(1).err;
        fs::set_permissions(&data, Permissions::from_mode(0o700)).unwrap();
        let directory = if is_in_image { "DIRECTORY" } else { data.path().to_str().unwrap() };
        assert!(error.ends_with(&format!("sudo chown -R 10001:10002 {directory}\n")), "{error}");
    }
}

#[test]
fn the_image_does_not_create_its_log_directory_next_to_an_unused_volume() {
    let root = tempfile::tempdir().unwrap();
    let (table, data) = (root.path().join("proc/self/mountinfo"), root.path().join("tmp/logs"));
    fs::create_dir_all(table.parent().unwrap()).unwrap();
    fs::write(table, "3 1 8:1 /volumes/named/_data /var/lib/kafka/data rw - ext4 /dev/sda rw\n").unwrap();
    let output =
        Options::new().data_dir(&data).environment("JACKDAW_IMAGE_ROOT", root.path().to_str().unwrap()).refused();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("set KAFKA_LOG_DIRS=/var/lib/kafka/data.") && !data.exists(), "{error}");
}
