#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]

use super::*;
use crate::config::SecurityProtocol;

fn sources(overrides: &[(&str, &str)]) -> ConfigSources {
    let overrides = overrides.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    ConfigSources { overrides, ..ConfigSources::default() }
}

fn loaded(overrides: &[(&str, &str)]) -> Loaded {
    Config::load(&sources(overrides)).unwrap()
}

fn refused(overrides: &[(&str, &str)]) -> ConfigErrors {
    Config::load(&sources(overrides)).unwrap_err()
}

fn file(content: &str) -> (tempfile::TempDir, ConfigSources) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("server.properties");
    std::fs::write(&path, content).unwrap();
    (dir, ConfigSources { file: Some(path), ..ConfigSources::default() })
}

#[track_caller]
fn assert_names(errors: &ConfigErrors, parts: &[&str]) {
    let text = errors.to_string();
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in: {text}");
    }
}

#[test]
fn a_broker_without_a_file_listens_on_loopback_and_keeps_data_beside_it() {
    let Loaded { config, warnings, notes } = loaded(&[]);
    assert_eq!(config.listeners.len(), 1);
    assert_eq!(config.listeners[0].to_string(), "PLAINTEXT://127.0.0.1:9092");
    assert_eq!(config.listeners[0].advertised_host.as_deref(), Some("127.0.0.1"));
    assert_eq!(config.log_dirs, [std::path::PathBuf::from("jackdaw-data")]);
    assert_eq!(config.node_id, 1);
    assert!(config.process_roles.broker && config.process_roles.controller);
    assert_eq!((warnings.len(), notes.len()), (0, 0), "{warnings:?} {notes:?}");
}

#[test]
fn data_is_kept_in_log_dir_where_log_dirs_is_not_set() {
    let kept = |overrides: &[(&str, &str)]| loaded(overrides).config.log_dirs;
    assert_eq!(kept(&[("log.dir", "/one")]), [std::path::PathBuf::from("/one")]);
    let both = [("log.dir", "/one"), ("log.dirs", "/two,/three")];
    assert_eq!(kept(&both), ["/two", "/three"].map(std::path::PathBuf::from));
}

#[test]
fn the_file_of_a_real_single_node_loads() {
    let (_dir, sources) = file(
        "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@127.0.0.1:9193\n\
         controller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9193\n\
         advertised.listeners=PLAINTEXT://127.0.0.1:9092\n\
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\n\
         inter.broker.listener.name=PLAINTEXT\nlog.dirs=/tmp/x/1/data\noffsets.topic.replication.factor=1\n\
         transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n\
         share.coordinator.state.topic.replication.factor=1\nshare.coordinator.state.topic.min.isr=1\n",
    );
    let Loaded { config, warnings, notes } = Config::load(&sources).unwrap();
    assert!(warnings.is_empty(), "{warnings:?}");
    assert_eq!(config.listeners.iter().map(ToString::to_string).collect::<Vec<_>>(), ["PLAINTEXT://127.0.0.1:9092"]);
    assert_eq!(config.controller_listeners.len(), 1);
    assert_eq!(config.offsets_topic_replication_factor, 1);
    assert!(notes.is_empty(), "{notes:?}");
}

#[test]
fn loopback_is_kept_unless_a_listener_or_a_controller_is_named() {
    let bound = |content: &str, variables: &[(&str, &str)]| {
        let (_dir, sources) = file(content);
        let env = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        Config::load(&ConfigSources { env, ..sources }).unwrap().config.listeners[0].to_string()
    };
    let (loopback, all) = ("PLAINTEXT://127.0.0.1:9092", "PLAINTEXT://:9092");
    for content in ["", "num.partitions=3", "listener=PLAINTEXT://:9092", "controller.quorum.voters="] {
        assert_eq!(bound(content, &[]), loopback, "{content}");
    }
    for variable in [("KAFKA_NUM_PARTITIONS", "3"), ("KAFKA_LISTENERS", "")] {
        assert_eq!(bound("node.id=1", &[variable]), loopback, "{variable:?}");
    }
    for content in ["advertised.listeners=PLAINTEXT://h:1", "controller.listener.names=CONTROLLER"] {
        assert_eq!(bound(content, &[]), all, "{content}");
    }
    for controllers in ["controller.quorum.voters=1@c:9093", "controller.quorum.bootstrap.servers=c:9093"] {
        assert_eq!(bound(&format!("process.roles=broker\nnode.id=2\n{controllers}"), &[]), all, "{controllers}");
    }
    for variable in [
        ("KAFKA_LISTENERS", all),
        ("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://h:1"),
        ("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
        ("JACKDAW_IMAGE_ADVERTISED_LISTENERS", "PLAINTEXT://localhost:9092"),
    ] {
        assert_eq!(bound("num.partitions=3", &[variable]), all, "{variable:?}");
    }
}

#[test]
fn a_file_of_kafka_without_listeners_means_every_address() {
    let (_dir, sources) = file("node.id=3\ncontroller.listener.names=CONTROLLER\n");
    let config = Config::load(&sources).unwrap().config;
    assert_eq!(config.listeners[0].to_string(), "PLAINTEXT://:9092");
    assert!(config.listeners[0].is_wildcard());
    assert_eq!(config.listeners[0].advertised_host, None);
    assert_eq!((config.node_id, config.values.effective("broker.id")), (3, Some("3")));
}

#[test]
fn an_unknown_setting_is_warned_about_with_the_nearest_known_one_and_its_place() {
    let (_dir, sources) = file("num.partition=3\nzookeeper.connect=localhost:2181\nfoo=1\n");
    let Loaded { warnings, .. } = Config::load(&sources).unwrap();
    let text = warnings.join("\n");
    for part in [
        "num.partition has no effect; did you mean num.partitions?",
        "server.properties:1",
        "removed in Kafka 4",
        "unknown setting foo has no effect; remove it",
    ] {
        assert!(text.contains(part), "{part:?} is not in: {text}");
    }
}

#[test]
fn settings_of_a_listener_are_known_by_their_base_name() {
    let Loaded { warnings, .. } = loaded(&[
        ("listener.name.plaintext.max.connections", "5"),
        ("listener.name.plaintext.scram-sha-256.sasl.jaas.config", "x"),
    ]);
    assert!(warnings.is_empty(), "{warnings:?}");
    assert_names(
        &refused(&[("listener.name.plaintext.max.connections", "x")]),
        &["listener.name.plaintext.max.connections"],
    );
}

#[test]
fn all_errors_are_found_in_one_go_each_with_value_allowed_range_and_place() {
    let (_dir, sources) =
        file("num.partitions=0\nauto.create.topics.enable=maybe\nlog.cleanup.policy=shred\nlog.roll.ms=0\n");
    let errors = Config::load(&sources).unwrap_err();
    assert_eq!(errors.0.len(), 4, "{errors}");
    assert_names(
        &errors,
        &[
            "4 errors",
            "Invalid value 0 for configuration num.partitions: Value must be at least 1",
            "server.properties:1",
            "Invalid value maybe for configuration auto.create.topics.enable: Expected value to be either true or false",
            "log.cleanup.policy",
            "server.properties:3",
            "log.roll.ms=0 must be at least 1",
        ],
    );
}

#[test]
fn an_empty_value_never_reads_as_0() {
    let nullable = table::broker().values().filter(|def| def.default.is_none() && !def.kind.is_text());
    let empty: Vec<_> = nullable.map(|def| (def.name, " ")).collect();
    assert!(empty.len() > 5 && empty.contains(&("log.retention.ms", " ")), "{empty:?}");
    let Loaded { config, warnings, .. } = loaded(&empty);
    assert_eq!(config, Config::default());
    assert_eq!(warnings.len(), empty.len(), "{warnings:?}");
    assert_eq!((config.topic_defaults.retention_ms, config.topic_defaults.segment_ms), (604_800_000, 604_800_000));
    for def in table::broker().values().filter(|def| def.default.is_some() && !def.kind.is_text()) {
        assert_names(&refused(&[(def.name, "")]), &[def.name]);
    }
}

#[test]
fn an_empty_value_that_was_stored_at_run_time_is_none() {
    let stored = BTreeMap::from([("log.retention.ms".to_owned(), String::new())]);
    let file = loaded(&[("log.retention.hours", "1")]).config;
    assert!(file.with_dynamic(stored.clone(), BTreeMap::new()).is_err(), "it is refused when it is made");
    let (config, refused) = file.with_stored_dynamic(BTreeMap::new(), stored);
    assert_eq!((config.topic_defaults.retention_ms, refused.len()), (3_600_000, 1));
}

#[test]
fn a_boolean_is_one_in_any_case() {
    let config = loaded(&[("controlled.shutdown.enable", "False"), ("unclean.leader.election.enable", "TRUE")]).config;
    assert_eq!(config.values.effective("controlled.shutdown.enable"), Some("false"));
    assert!(config.topic_defaults.unclean_leader_election_enable);
}

#[test]
fn a_wrong_secret_is_not_repeated() {
    // No password of Kafka's has bounds, so one is made up.
    let error = ConfigError::invalid_secret("ssl.key.password", "longer");
    assert_eq!(error.to_string(), "Invalid value (hidden) for configuration ssl.key.password: it must be longer.");
}

#[test]
fn broker_id_stands_for_node_id_and_must_agree_with_it() {
    assert_eq!(loaded(&[("broker.id", "5")]).config.node_id, 5);
    assert_names(&refused(&[("broker.id", "5"), ("node.id", "6")]), &["node.id=6", "broker.id=5", "remove broker.id"]);
    assert_names(&refused(&[("broker.id", "-1")]), &["-1", "node.id"]);
}

#[test]
fn a_listener_advertises_what_it_is_told_to() {
    let config = loaded(&[
        ("listeners", "INTERNAL://0.0.0.0:9092,external://[::1]:0"),
        ("advertised.listeners", "EXTERNAL://broker.example:19092"),
        ("listener.security.protocol.map", "INTERNAL:PLAINTEXT,EXTERNAL:plaintext"),
        ("inter.broker.listener.name", "internal"),
    ])
    .config;
    let [internal, external] = config.listeners.as_slice() else { panic!("{:?}", config.listeners) };
    assert_eq!((&*internal.name, internal.host.as_str(), internal.advertised_host.as_deref()), ("INTERNAL", "", None));
    assert_eq!((&*external.name, external.host.as_str(), external.port), ("EXTERNAL", "::1", 0));
    assert_eq!(external.advertised_host.as_deref(), Some("broker.example"));
    assert_eq!(external.advertised_port, Some(19092));
    assert_eq!(external.protocol, SecurityProtocol::Plaintext);
    assert_eq!(config.inter_broker_listener_name, "INTERNAL");
}

#[test]
fn the_protocol_among_brokers_names_their_listener() {
    let listeners = ("listeners", "PLAINTEXT://127.0.0.1:1,SSL://127.0.0.1:2");
    let chosen =
        |protocol| loaded(&[listeners, ("security.inter.broker.protocol", protocol)]).config.inter_broker_listener_name;
    assert_eq!([chosen("SSL"), chosen("PLAINTEXT")], ["SSL", "PLAINTEXT"]);
}

#[test]
fn what_is_wrong_with_listeners_is_said_with_the_way_out() {
    for (overrides, parts) in [
        (&[("listeners", "127.0.0.1:9092")][..], &["127.0.0.1:9092", "no ://", "NAME://host:port"][..]),
        (&[("listeners", "PLAINTEXT://localhost")], &["no port"]),
        (&[("listeners", "PLAINTEXT://localhost:70000")], &["0 to 65535"]),
        (&[("listeners", "PLAINTEXT://fe80::1:9092")], &["IPv6", "[ ]"]),
        (&[("listeners", "")], &["listeners is empty"]),
        (&[("listeners", "PLAINTEXT://a:1,plaintext://b:2")], &["Two listeners", "PLAINTEXT"]),
        (
            &[("listeners", "A://:1,B://0.0.0.0:1"), ("listener.security.protocol.map", "A:PLAINTEXT,B:PLAINTEXT")],
            &["port 1"],
        ),
        (&[("listeners", "HOME://:9092")], &["HOME has no security protocol", "HOME:PLAINTEXT"]),
        (&[("listener.security.protocol.map", "PLAINTEXT=PLAINTEXT")], &["NAME:PROTOCOL"]),
        (&[("listener.security.protocol.map", "PLAINTEXT:TLS")], &["PLAINTEXT:TLS", "SASL_SSL"]),
        (&[("listeners", "SASL_SSL://:9093")], &["SASL_SSL enables GSSAPI", "SCRAM-SHA-512"]),
        (&[("advertised.listeners", "PLAINTEXT://0.0.0.0:9092")], &["0.0.0.0", "advertised.listeners cannot"]),
        (&[("advertised.listeners", "OTHER://x:9092")], &["OTHER", "use one of PLAINTEXT"]),
        // Alone, a node needs no address that others know.
        (
            &[
                ("process.roles", "broker"),
                ("controller.quorum.bootstrap.servers", "a:9093"),
                ("listeners", "PLAINTEXT://0.0.0.0:1"),
            ],
            &["all addresses of this machine", "Set advertised.listeners=PLAINTEXT://HOST:1"],
        ),
        (&[("inter.broker.listener.name", "X")], &["inter.broker.listener.name=X", "one of PLAINTEXT"]),
        (&[("listeners", "CONTROLLER://:9093")], &["No listener is left for clients"]),
        (
            &[("inter.broker.listener.name", "PLAINTEXT"), ("security.inter.broker.protocol", "PLAINTEXT")],
            &["Only one of inter.broker.listener.name"],
        ),
    ] {
        assert_names(&refused(overrides), parts);
    }
}

#[test]
fn settings_that_contradict_each_other_are_refused_naming_both() {
    for (overrides, parts) in [
        (
            &[("group.min.session.timeout.ms", "10"), ("group.max.session.timeout.ms", "5")][..],
            &["group.min.session.timeout.ms=10", "group.max.session.timeout.ms=5"][..],
        ),
        (
            &[("queued.max.request.bytes", "1000")],
            &["queued.max.request.bytes=1000", "socket.request.max.bytes=104857600"],
        ),
        (&[("max.connections.per.ip", "0")], &["max.connections.per.ip=0"]),
        (&[("max.connections.per.ip.overrides", "localhost")], &["localhost", "address:limit"]),
        (&[("log.retention.ms", "0")], &["log.retention.ms=0", "-1"]),
        (&[("log.cleaner.dedupe.buffer.size", "1048576")], &["log.cleaner.dedupe.buffer.size=1048576"]),
        (
            &[("replica.fetch.wait.max.ms", "40000")],
            &["replica.fetch.wait.max.ms=40000", "replica.lag.time.max.ms=30000"],
        ),
    ] {
        assert_names(&refused(overrides), parts);
    }
}

#[test]
fn a_budget_of_nothing_for_requests_is_none_as_with_kafka() {
    let budget = |bytes: &str| loaded(&[("queued.max.request.bytes", bytes)]).config.queued_max_request_bytes;
    assert_eq!([budget("-1"), budget("0"), budget("200000000")], [None, None, Some(200_000_000)]);
}

#[test]
fn what_would_silently_break_a_promise_is_refused() {
    for (overrides, parts) in [
        (&[("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer")][..], &["StandardAuthorizer"][..]),
        (&[("authorizer.class.name", "com.example.Own")], &["com.example.Own", "StandardAuthorizer"]),
        (
            &[
                ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
                ("super.users", "User:admin;alice"),
            ],
            &["super.users", "alice", "User:alice", "semicolons"],
        ),
        (&[("remote.log.storage.system.enable", "true")], &["tiered storage"]),
        (&[("config.providers", "env"), ("broker.rack", "${env:RACK}")], &["broker.rack", "provider env"]),
    ] {
        assert_names(&refused(overrides), parts);
    }
}

#[test]
fn an_authorizer_has_super_users_and_says_where_it_would_let_nobody_in() {
    const CLASS: (&str, &str) = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    const USERS: (&str, &str) = ("super.users", " User:a:b ; User:CN=x,O=y;");
    let judged = loaded(&[CLASS, USERS, ("allow.everyone.if.no.acl.found", "TRUE")]);
    assert_eq!(judged.warnings, Vec::<String>::new());
    let asked = judged.config.authorization.clone().unwrap();
    assert_eq!(asked.super_users.iter().map(ToString::to_string).collect::<Vec<_>>(), ["User:a:b", "User:CN=x,O=y"]);
    assert!(asked.allows_unruled);
    let locked = loaded(&[CLASS]);
    assert!(locked.warnings.iter().any(|warning| warning.contains("super.users")), "{:?}", locked.warnings);
    let open = loaded(&[USERS]);
    assert!(open.warnings.iter().any(|warning| warning.contains("authorizer.class.name")), "{:?}", open.warnings);
    assert_eq!(open.config.authorization, None);
}

#[test]
fn nonsense_about_the_quorum_is_refused_with_the_way_out() {
    const VOTERS: &str = "controller.quorum.voters";
    const BOOTSTRAP: &str = "controller.quorum.bootstrap.servers";
    const LISTENERS: (&str, &str) = ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093");
    for (overrides, parts) in [
        (&[("process.roles", "controller")][..], &["process.roles=controller", "PLAINTEXT", "broker,controller"][..]),
        (&[("process.roles", "")], &["process.roles must be"]),
        (&[("process.roles", "broker")], &["process.roles=broker needs controllers", BOOTSTRAP]),
        (&[("process.roles", "broker"), (BOOTSTRAP, "a:1"), LISTENERS], &["is not a controller", "CONTROLLER"]),
        (&[("process.roles", "broker"), (VOTERS, "1@a:1")], &["names node.id=1, which is not a controller"]),
        (&[(VOTERS, "1@a:1,2@b:1,3@c:1")], &["listeners has none of", "CONTROLLER://host:port"]),
        (&[(VOTERS, "2@a:1")], &["does not name node.id=1", "1@host:port"]),
        (&[(VOTERS, "a:1")], &["id@host:port"]),
        (&[(VOTERS, "1@a:0")], &["id@host:port"]),
        (&[(VOTERS, "1@a:1,2@b:1,1@c:1"), LISTENERS], &["names node 1 twice"]),
        (&[(VOTERS, "1@a:1,2@a:1"), LISTENERS], &["nodes 1 and 2 the same address a:1"]),
        (&[(BOOTSTRAP, "a:1,b:1")], &["listeners has none of"]),
        (&[(BOOTSTRAP, "a"), LISTENERS], &["host:port"]),
        (
            &[
                (VOTERS, "1@a:1,2@b:1"),
                LISTENERS,
                ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_SSL"),
            ],
            &["CONTROLLER enables GSSAPI"],
        ),
    ] {
        assert_names(&refused(overrides), parts);
    }
}

/// What matters of the server.properties that Apache Kafka 4 ships.
const KAFKA_4: &str = "process.roles=broker,controller\nnode.id=1\n\
    controller.quorum.bootstrap.servers=localhost:9093\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\n\
    inter.broker.listener.name=PLAINTEXT\n\
    advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\ncontroller.listener.names=CONTROLLER\n\
    listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL\nlog.dirs=/tmp/x\n";

#[test]
fn a_quorum_that_is_found_at_this_node_alone_is_one_of_this_node() {
    let (_dir, sources) = file(KAFKA_4);
    let config = Config::load(&sources).unwrap().config;
    assert!(config.controller_quorum_bootstrap_servers.is_empty());
    assert_eq!(config.controller_address().as_deref(), Some("localhost:9093"), "others can come to it later");
    assert!(
        config.with_dynamic(BTreeMap::new(), BTreeMap::new()).unwrap().controller_quorum_bootstrap_servers.is_empty()
    );
    for (own, others) in [
        ("CONTROLLER://0.0.0.0:9093", "127.0.0.1:9093"),
        ("CONTROLLER://[::1]:9093", "localhost:9093"),
        ("CONTROLLER://kafka-1:9093", "Kafka-1:9093"),
    ] {
        let settings = KAFKA_4
            .replace("CONTROLLER://:9093", own)
            .replace("localhost:9093\nlisteners", &format!("{others}\nlisteners"));
        let (_dir, sources) = file(&settings);
        let config = Config::load(&sources).unwrap().config;
        assert!(config.controller_quorum_bootstrap_servers.is_empty(), "{own} {others}");
    }
    for others in ["localhost:9193", "kafka-2:9093"] {
        let (_dir, sources) =
            file(&KAFKA_4.replace("servers=localhost:9093", &format!("servers=localhost:9093,{others}")));
        assert_eq!(Config::load(&sources).unwrap().config.controller_quorum_bootstrap_servers, [others]);
    }
}

#[test]
fn brokers_that_found_each_other_by_zookeeper_are_told_what_to_write_instead() {
    for settings in [
        "broker.id=0\nzookeeper.connect=zk1:2181,zk2:2181/kafka\n",
        "broker.id=2\nzookeeper.connect=localhost:2181\n",
        "zookeeper.connect=zk:2181\n",
    ] {
        let (_dir, sources) = file(settings);
        let parts = [
            "zookeeper.connect",
            "form its own cluster",
            "controller.quorum.voters=",
            "controller.listener.names=CONTROLLER",
        ];
        assert_names(&Config::load(&sources).unwrap_err(), &parts);
    }
    // As shipped for one broker, and where it is said who the controllers are.
    for settings in [
        "broker.id=0\nzookeeper.connect=localhost:2181\n",
        "node.id=1\nprocess.roles=broker,controller\nzookeeper.connect=zk:2181\n",
        "zookeeper.connect=\n",
    ] {
        let (_dir, sources) = file(settings);
        assert!(Config::load(&sources).is_ok(), "{settings}");
    }
}

#[test]
fn who_advertises_an_address_is_reached_at_it() {
    let config = loaded(&[("advertised.listeners", "PLAINTEXT://this-host:9092")]).config;
    assert_eq!(config.listeners[0].to_string(), "PLAINTEXT://:9092");
    assert_eq!(config.listeners[0].advertised_host.as_deref(), Some("this-host"));
}

#[test]
fn each_role_of_a_cluster_is_taken_as_apache_kafka_takes_it() {
    let voters = ("controller.quorum.voters", "1@a:9093,2@b:9093");
    let names = ("controller.listener.names", "QUORUM");
    let both = loaded(&[voters, names, ("listeners", "PLAINTEXT://a:9092,QUORUM://:9093")]).config;
    assert_eq!(both.controller_quorum_voters.len(), 2);
    assert_eq!(both.controller_quorum_voters[1].address, "b:9093");
    assert_eq!((both.listeners.len(), both.controller_listeners.len()), (1, 1));
    let controller = loaded(&[voters, names, ("process.roles", "controller"), ("listeners", "QUORUM://:9093")]).config;
    assert_eq!((controller.listeners.len(), controller.controller_listeners.len()), (0, 1));
    let broker =
        loaded(&[voters, names, ("process.roles", "broker"), ("node.id", "4"), ("listeners", "PLAINTEXT://d:9092")]);
    assert_eq!((broker.config.listeners.len(), broker.config.controller_listeners.len()), (1, 0));
}

#[test]
fn java_classes_and_replication_factors_beyond_one_node_are_remarked_upon_only() {
    let Loaded { warnings, notes, .. } = loaded(&[
        ("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector"),
        ("kafka.metrics.reporters", "org.example.Reporter"),
        ("metric.reporters", "org.apache.kafka.common.metrics.JmxReporter"),
        ("offsets.topic.replication.factor", "3"),
    ]);
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].contains("org.example.Reporter has no effect: Jackdaw loads no Java classes"), "{warnings:?}");
    assert!(notes[0].contains("offsets.topic.replication.factor=3"), "{notes:?}");
}

#[test]
fn default_classes_are_accepted_by_name() {
    let defaults = table::broker().values().filter_map(|def| Some((def.name, def.default?)));
    let mut classes: Vec<_> = defaults.filter(|(_, default)| default.starts_with("org.apache.kafka.")).collect();
    assert!(classes.len() > 3, "{classes:?}");
    classes.extend([
        ("listeners", "SASL_PLAINTEXT://:1"),
        ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
        ("sasl.login.class", "org.apache.kafka.common.security.authenticator.DefaultLogin"),
        (
            "sasl.server.callback.handler.class",
            "org.apache.kafka.common.security.authenticator.SaslServerCallbackHandler",
        ),
    ]);
    assert_eq!(loaded(&classes).warnings, Vec::<String>::new());
}

#[test]
fn an_empty_advertised_host_is_the_name_of_this_machine() {
    let config = loaded(&[("advertised.listeners", "PLAINTEXT://:19092")]).config;
    let name = super::sources::host_name().unwrap();
    assert_eq!(
        (config.listeners[0].advertised_host.clone(), config.listeners[0].advertised_port),
        (Some(name), Some(19092))
    );
}

#[test]
fn custom_classes_that_restrict_access_fail_startup() {
    for key in [
        "sasl.oauthbearer.jwt.validator.class",
        "listener.name.plaintext.oauthbearer.sasl.oauthbearer.jwt.validator.class",
        "security.providers",
        "ssl.engine.factory.class",
        "listener.name.plaintext.ssl.engine.factory.class",
        "ssl.provider",
        "ssl.trustmanager.algorithm",
        "principal.builder.class",
        "listener.name.plaintext.principal.builder.class",
        "listener.name.with.dots.principal.builder.class",
        "alter.config.policy.class.name",
        "create.topic.policy.class.name",
        "client.quota.callback.class",
    ] {
        assert_names(&refused(&[(key, "org.example.Custom")]), &[key, "org.example.Custom", "Remove the setting"]);
    }
    let Loaded { warnings, .. } = loaded(&[
        ("ssl.trustmanager.algorithm", "SunX509"),
        ("sasl.login.callback.handler.class", "org.example.RestrictsNothing"),
        ("sasl.oauthbearer.jwt.validator.class", "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator"),
        ("ssl.engine.factory.class", "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"),
        ("ssl.provider", "SunJSSE"),
        ("security.providers", ""),
        (
            "listener.name.plaintext.principal.builder.class",
            "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
        ),
    ]);
    assert_eq!(warnings, [""; 0]);
}

#[test]
fn prefix_of_an_unknown_or_upper_case_listener_is_warned_about() {
    for key in ["listener.name.plaintxet.ssl.client.auth", "listener.name.PLAINTEXT.ssl.client.auth"] {
        let warnings = loaded(&[(key, "required")]).warnings.join("\n");
        assert!(warnings.contains(key) && warnings.contains("listener.name.plaintext."), "{warnings}");
    }
    assert!(loaded(&[("listener.name.plaintext.ssl.client.auth", "required")]).warnings.is_empty());
}

#[test]
fn command_line_and_environment_reach_the_typed_fields() {
    let config = Config::load(&ConfigSources {
        env: BTreeMap::from([("KAFKA_NUM_PARTITIONS".into(), "7".into()), ("CLUSTER_ID".into(), "abc".into())]),
        data_dir: Some("/data".into()),
        listen: vec!["127.0.0.1:0".into()],
        overrides: vec![("max.connections.per.ip.overrides".into(), "10.0.0.1:3, ::1:4".into())],
        ..ConfigSources::default()
    })
    .unwrap()
    .config;
    assert_eq!(config.num_partitions, 7);
    assert_eq!(config.cluster_id.as_deref(), Some("abc"));
    assert_eq!(config.log_dirs, [std::path::PathBuf::from("/data")]);
    assert_eq!((config.listeners[0].host.as_str(), config.listeners[0].port), ("127.0.0.1", 0));
    assert_eq!(config.max_connections_per_ip_overrides, [("10.0.0.1".to_owned(), 3), ("::1".to_owned(), 4)]);
}
