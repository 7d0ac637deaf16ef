//! `jackdaw log-dir`.

use std::path::Path;

use jackdaw_protocol::messages::{
    AlterReplicaLogDirsRequest, ApiKey, ApiVersionsRequest, DescribeClusterRequest, DescribeLogDirsRequest,
    DescribeLogDirsResponse, MetadataRequest, ResponseError,
};
use jackdaw_test_support::Options;
use jackdaw_test_support::fake::{FakeBroker, with_nodes};
use tempfile::TempDir;

use super::*;

/// A broker with two log directories. `orders-0` has records and is in `source`; `orders-1` is in `target`.
struct TwoDirectories {
    cli: Cli,
    source: String,
    target: String,
    _root: TempDir,
}

impl TwoDirectories {
    fn start() -> TwoDirectories {
        let root = TempDir::new().unwrap();
        let [a, b] = ["a", "b"].map(|name| root.path().join(name).display().to_string());
        let cli = Cli { broker: Arc::new(Options::new().data_dir(Path::new(&format!("{a},{b}"))).start()) };
        cli.ok(&["topic", "create", "orders", "-p", "2"]);
        for _ in 0..4 {
            cli.write(&["produce", "orders", "-p", "0"], &"record\n".repeat(100));
        }
        let (source, target) = if Path::new(&a).join("orders-0").exists() { (a, b) } else { (b, a) };
        TwoDirectories { cli, source, target, _root: root }
    }

    /// The directories that list `orders-0` in this state.
    fn holding(&self, state: &str) -> Vec<Value> {
        let replicas = self.cli.entries("log-dir replicas orders").into_iter();
        replicas.filter(|it| it["partition"] == 0 && it["state"] == state).map(|it| it["path"].clone()).collect()
    }

    /// Starts to move `orders-0` to `target`, at one byte a second.
    fn start_slow_move(&self) {
        self.cli.line("config set --broker 1 replica.alter.log.dirs.io.max.bytes.per.second=1").expect(0);
        self.cli.line(&format!("log-dir move orders -p0 --to {} --no-wait -y", self.target)).expect(0);
        self.cli.broker.wait_for("a future replica", || self.holding("future") == [self.target.as_str()]);
    }

    /// The option that connects through a proxy, which changes descriptions and reports every move as rejected.
    fn proxy(&self, change: fn(&mut DescribeLogDirsResponse)) -> String {
        let (proxy, real) = (FakeBroker::listen(), self.cli.broker.address());
        let address = proxy.address();
        proxy.answer(move |request| match request.api {
            // It forwards only Kafka's APIs.
            ApiKey::ApiVersions => request.forward_changed::<ApiVersionsRequest>(real, |it| {
                it.api_keys.retain(|api| ApiKey::try_from(api.api_key).is_ok());
            }),
            ApiKey::Metadata => request.forward_changed::<MetadataRequest>(real, |it| with_nodes(it, &[address])),
            ApiKey::DescribeCluster => {
                request.forward_changed::<DescribeClusterRequest>(real, |it| it.brokers[0].port = address.port().into())
            }
            ApiKey::DescribeLogDirs => request.forward_changed::<DescribeLogDirsRequest>(real, change),
            ApiKey::AlterReplicaLogDirs => request.forward_changed::<AlterReplicaLogDirsRequest>(real, |it| {
                it.results[0].partitions[0].error_code = ResponseError::KafkaStorageError.code();
            }),
            _ => request.forward(real),
        });
        format!("-b {address}")
    }
}

#[test]
fn replicas_have_moved_when_the_command_ends() {
    let TwoDirectories { cli, source, target, .. } = &TwoDirectories::start();
    let moved = cli.line(&format!("log-dir move orders -p 0 --to {target}/ --yes")).expect(0).out;
    assert_eq!(moved, format!("moved orders-0 from {source} to {target} on broker 1\n"));
    assert!(Path::new(target).join("orders-0").exists());
    cli.broker.wait_for("the deletion of the old log", || !Path::new(source).join("orders-0").exists());
    assert_eq!(cli.entries(&format!("log-dir move orders --to {target}"))[0]["result"], "unchanged");

    assert_eq!(cli.entries(&format!("log-dir move --from {target} --to {source} --broker 1 --yes")).len(), 2);
    let listed = cli.entries("log-dir list");
    let replicas = |path: &String| &listed.iter().find(|it| it["path"] == *path).unwrap()["replicas"];
    assert_eq!([source, target].map(replicas), [2, 0]);
    assert_eq!(cli.line("consume orders --exit").expect(0).out, "record\n".repeat(400));
}

#[test]
fn waiting_fails_if_the_move_is_cancelled() {
    let setup @ TwoDirectories { cli, source, target, .. } = &TwoDirectories::start();
    cli.line("config set --broker 1 replica.alter.log.dirs.io.max.bytes.per.second=1").expect(0);
    let waiting = cli.command(&["log-dir", "move", "orders", "-p0", "--to", target, "--yes"]).spawn().unwrap();
    cli.broker.wait_for("a future replica", || setup.holding("future") == [target.as_str()]);
    assert_eq!(cli.entries(&format!("log-dir move orders -p0 --to {target} --no-wait -y"))[0]["result"], "moving");

    cli.line(&format!("log-dir move orders -p0 --to {source} --yes")).expect(0);
    let ended = finish(waiting, "").expect(1);
    assert!(ended.out.is_empty() && ended.err.contains("orders-0 failed or was cancelled"), "{}", ended.err);
    assert!(setup.holding("future").is_empty() && setup.holding("current") == [source.as_str()]);
}

#[test]
fn emptying_a_directory_cancels_moves_into_it() {
    let setup @ TwoDirectories { cli, source, target, .. } = &TwoDirectories::start();
    setup.start_slow_move();
    cli.line(&format!("log-dir move orders -p0 --from {target} --to {source} -y")).expect(0);
    assert!(setup.holding("future").is_empty() && setup.holding("current") == [source.as_str()]);
    cli.fails(&format!("log-dir move --from {target} --to {target}/ -y"), 2, "another destination");
}

#[test]
fn a_raised_throttle_speeds_up_a_running_move() {
    let setup @ TwoDirectories { cli, target, .. } = &TwoDirectories::start();
    setup.start_slow_move();
    cli.line("config set --broker 1 replica.alter.log.dirs.io.max.bytes.per.second=100000000").expect(0);
    cli.broker.wait_for("the end of the move", || setup.holding("current") == [target.as_str()]);
}

#[test]
fn dry_runs_and_rejected_moves_move_nothing() {
    let setup @ TwoDirectories { cli, source, target, .. } = &TwoDirectories::start();
    let to_target = format!("log-dir move --to {target}");
    assert_eq!(cli.entries(&format!("{to_target} orders -p0 --dry-run"))[0]["result"], "would move");
    let full = setup.proxy(|response| response.results.iter_mut().for_each(|it| it.usable_bytes = 10));
    for (arguments, code, message) in [
        ("orders", 2, "--yes"),
        ("-y", 2, "<TOPIC>"),
        ("missing -y", 1, "UNKNOWN_TOPIC_OR_PARTITION"),
        ("orders -p 0,7 -y", 1, "no partition 7"),
        ("orders --broker 9 -y", 1, "broker 9 does not exist"),
        ("--from /missing -y", 1, "no log directory /missing; it has /"),
        (&format!("orders -y {full}"), 1, "has 10 B free"),
    ] {
        cli.fails(&format!("{to_target} {arguments}"), code, message);
    }
    cli.line(&format!("config set --broker 1 cordoned.log.dirs={target}")).expect(0);
    assert!(cli.line("log-dir list").expect(0).out.contains("cordoned"));
    cli.fails(&format!("{to_target} orders --dry-run"), 1, "cordoned.log.dirs");
    assert!(setup.holding("future").is_empty() && setup.holding("current") == [source.as_str()]);
}

#[test]
fn a_command_that_leaves_out_a_replica_fails() {
    let setup @ TwoDirectories { cli, target, .. } = &TwoDirectories::start();
    let offline = setup.proxy(|response| response.results[0].error_code = ResponseError::KafkaStorageError.code());
    assert_eq!(cli.entries(&format!("log-dir list {offline}"))[0]["state"], "offline");
    cli.fails(&format!("log-dir replicas {offline}"), 1, "cannot list the replicas in");
    let rejecting = setup.proxy(|_| ());
    cli.fails(&format!("log-dir move orders --to {target} -y --no-wait {rejecting}"), 1, "cannot move orders-0");
}
