//! The tools that change where partitions and voters are, on a cluster.

use jackdaw_test_support::cluster::Cluster;

use super::{Tools, assert_has};

fn reassign(action: &str) -> String {
    format!("kafka-reassign-partitions --reassignment-json-file plan --{action}")
}

fn plan(fields: &str) -> String {
    format!(r#"{{"version":1,"partitions":[{{"topic":"orders","partition":0,{fields}}}]}}"#)
}

#[test]
fn a_throttled_reassignment_is_cancelled_repeated_and_verified() {
    let mut cluster = Cluster::start(3);
    let (tools, controller) = (Tools::new(cluster.address(1)), Tools::of_controller(cluster.controller_address(2)));
    tools.ok("kafka-topics --create --topic orders --replica-assignment 1");
    tools.ok("kafka-producer-perf-test --topic orders --num-records 40 --record-size 100000 --throughput -1");
    for (fields, reason) in [
        (r#""replicas":[2],"log_dir":["/data"]"#, "unknown field `log_dir`"),
        (r#""replicas":[2],"log_dirs":["/missing"]"#, "LogDirNotFoundException: /missing"),
        (r#""replicas":[2],"log_dirs":[]"#, "write a path or \"any\" for each replica"),
        (r#""replicas":["2"]"#, "expected a whole number"),
        (r#""replicas":[]"#, "replica list cannot be empty"),
    ] {
        tools.write("plan", plan(fields));
        assert_has(&tools.run(&reassign("execute --throttle 1")).expect(1).out, reason);
    }
    let throttles =
        || tools.ok("kafka-configs --describe --topic orders") + &tools.ok("kafka-configs --describe --broker 1");
    let wait_for_no_throttles =
        || cluster.wait_for("no throttles", |_| (!throttles().contains("throttled")).then_some(()));
    assert!(!throttles().contains("throttled"));

    [&tools, &controller].iter().for_each(|it| it.write("plan", plan(r#""replicas":[2]"#)));
    tools.ok(&reassign("execute --throttle 1"));
    assert_has(&controller.ok("kafka-reassign-partitions --list"), "orders-0: replicas: 2,1. adding: 2. removing: 1.");
    assert_has(&tools.ok(&reassign("verify")), "orders-0 is still in progress");
    tools.wait_for("kafka-configs --describe --topic orders", "follower.replication.throttled.replicas=0:2 ");
    assert_has(&tools.run(&reassign("execute")).expect(1).out, "Use --additional");
    assert_has(&controller.ok(&reassign("cancel")), "Successfully cancelled partition reassignment for: orders-0");
    wait_for_no_throttles();

    tools.ok(&reassign("execute --throttle 1"));
    tools.ok(&reassign("execute --throttle 100000000 --additional"));
    tools.wait_for(&reassign("verify --preserve-throttles"), "orders-0 is completed");
    assert_has(&throttles(), "leader.replication.throttled.rate=100000000");
    tools.ok(&reassign("verify"));
    wait_for_no_throttles();

    cluster.stop(2);
    cluster.wait_for("broker 2 to be fenced", |cluster| (cluster.metadata(None)?.brokers.len() == 2).then_some(()));
    // Like a broker that has been replaced, it is neither running nor in the plan.
    tools.write("plan", plan(r#""replicas":[1]"#));
    assert_has(&tools.wait_for(&reassign("verify"), "Clearing topic-level"), "on brokers 1,2,3");
    assert_has(&tools.run("kafka-cluster unregister --id 2").expect(0).err, "still have a replica on broker 2");
}

#[test]
fn any_controller_listener_leads_to_the_active_controller() {
    let cluster = Cluster::start(3);
    let (tools, active) = (Tools::new(cluster.address(1)), cluster.controller());
    let standby = active % 3 + 1;
    let controller = Tools::of_controller(cluster.controller_address(standby));
    assert_eq!(controller.ok("kafka-cluster cluster-id"), tools.ok("kafka-cluster cluster-id"));
    let directory = cluster.wait_for("the standby's directory id", |_| {
        let replication = controller.ok("kafka-metadata-quorum describe --replication");
        let row = replication.lines().find(|line| line.starts_with(&format!("{standby} "))).unwrap();
        row.split_whitespace().nth(1).filter(|id| *id != "AAAAAAAAAAAAAAAAAAAAAA").map(str::to_owned)
    });

    controller
        .ok(&format!("kafka-metadata-quorum remove-controller -i {standby} --controller-directory-id={directory}"));
    let config = format!(
        "node.id={standby}\nprocess.roles=controller\ncontroller.listener.names=CONTROLLER\nlisteners=CONTROLLER://{}\n\
         log.dirs={}\n",
        cluster.controller_address(standby),
        cluster.data_dir(standby).display()
    );
    tools.write("controller", config);
    let added = tools.ok("kafka-metadata-quorum --command-config controller add-controller");
    assert_has(
        &added,
        &format!("Added controller {standby} with directory id {directory} and endpoints: CONTROLLER://"),
    );
    assert_has(&tools.ok("kafka-metadata-quorum describe --status"), "CurrentObservers:       []");

    let loggers = "kafka-configs --alter --broker-logger 1 --add-config kafka.log.LogCleaner=WARN";
    Tools::new(cluster.controller_address(1)).ok(loggers);
    let mixed_up = Tools::of_controller(cluster.address(1)).run("kafka-cluster cluster-id").expect(1);
    assert_has(&mixed_up.err, "pass it to --bootstrap-server");
    let mixed_up = Tools::new(cluster.controller_address(1)).run("kafka-cluster cluster-id").expect(1);
    assert_has(&mixed_up.err, "pass it to --bootstrap-controller");
}
