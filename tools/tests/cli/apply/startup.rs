//! `KAFKA_CREATE_TOPICS`, and what a startup does not apply.

use super::*;

#[test]
fn each_entry_of_the_variable_stands_alone() {
    let entries = [
        "Topic1:1:3",
        "Topic2:1:1:compact",
        "delete",
        "a:2:1:compact --config=compression.type=snappy --config retention.ms=60000",
        "a:5:1",
        "b:0:1",
        "c:1:1:compcat",
        "d:1:2 --config=min.insync.replicas=2",
        "e f:1:1",
        "g:1:1:'delete':ignored",
        "h:1:1:delete --verbose",
    ];
    let cli = start(Options::new().environment("KAFKA_CREATE_TOPICS", &entries.join(",")));
    let expected = [
        topic("Topic1", "partitions: 1, replicas: 1"),
        topic("Topic2", "config: {cleanup.policy: compact}"),
        topic("a", "partitions: 2, config: {cleanup.policy: compact, compression.type: snappy, retention.ms: 60000}"),
        topic("d", "config: {min.insync.replicas: 1}"),
        topic("g", "config: {cleanup.policy: delete}"),
    ];
    apply(&cli, &["--check"], &expected.concat()).expect(0);
    assert_eq!(cli.ok(&["export"]).matches("KafkaTopic").count(), expected.len());
    for text in
        ["set KAFKA_CREATE_TOPICS_SEPARATOR", "`b:0:1`", "topic c: INVALID_CONFIG", "`--verbose`", "Topic1 to 1"]
    {
        cli.broker.wait_for_log(text);
    }
    assert!(!cli.broker.said().contains("waiting for the cluster"));
}

#[test]
fn an_entry_that_waits_for_a_broker_delays_no_other() {
    let mut cluster = ClusterOptions::nodes(1).and_brokers(1).set("offsets.topic.replication.factor", 2).prepare();
    cluster.environment("KAFKA_CREATE_TOPICS", "a:1:2,b:1:1");
    cluster.launch(1);
    cluster.wait_for("the second entry", |it| it.said(1).contains("create topic b").then_some(()));
    cluster.launch(2);
    cluster.wait_ready(1);
    let arguments = ["export", "-b", &cluster.address(1).to_string()];
    let exported = commands::run(Command::new(binary()).args(arguments), "").expect(0).out;
    assert_has(&exported, &["name: a\nspec:\n  partitions: 1\n  replicas: 2"]);
}

#[test]
fn a_standalone_broker_takes_the_file_of_a_larger_cluster() {
    let declared = file(topic("events", "replicas: 3, config: {min.insync.replicas: 2}"));
    let cli = start(Options::new().environment("JACKDAW_APPLY", path(&declared)));
    cli.broker.wait_for_log("this broker is standalone");
    apply(&cli, &["--check"], &topic("events", "replicas: 1, config: {min.insync.replicas: 1}")).expect(0);
}

#[test]
fn a_restart_removes_no_password_and_reports_a_typo_as_one() {
    let text =
        topic("events", "config: {retention.ms: 1h}") + &user("billing", "authentication: {type: scram-sha-512}");
    let declared = file(text.clone() + &secret("billing"));
    let mut broker = Options::new().environment("JACKDAW_APPLY", path(&declared)).start();
    broker.stop();
    std::fs::write(&declared, text.replace("retention.ms", "retention.mss").replace("scram-sha-512", "tls-external"))
        .unwrap();
    broker.start_again();
    broker.wait_for_log("still has a SCRAM-SHA-512 password");
    broker.wait_for_log("topic events: INVALID_CONFIG");
    assert!(!broker.said().contains("--allow-record-deletion"));
    apply(&Cli { broker: Arc::new(broker) }, &["--check"], &text).expect(0);
}
