//! The variables and mounts are those of the compose files that Apache, Confluent and Bitnami document.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]

use std::path::PathBuf;

use jackdaw_security::sasl::Mechanism;

use super::*;
use crate::config::sources::host_name;
use crate::config::{Config, ConfigErrors, ConfigSources, Loaded};
use jackdaw_security::client::Login;

/// The file system of a container of Jackdaw's image.
struct Container(tempfile::TempDir);

impl Container {
    fn with(files: &[(&str, &str)]) -> Container {
        let container = Container(tempfile::tempdir().unwrap());
        for (path, content) in files {
            let path = container.path(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, content).unwrap();
        }
        container
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path.trim_start_matches('/'))
    }

    /// Loads lines of `NAME=VALUE`; a later line overrides an earlier one.
    fn try_load(&self, variables: &[&str]) -> Result<Loaded, ConfigErrors> {
        let pairs = variables.iter().flat_map(|lines| lines.lines()).filter_map(|line| line.trim().split_once('='));
        let mut env: Env = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        for (name, path) in [("JACKDAW_IMAGE_ROOT", "/"), ("JACKDAW_IMAGE_LOG_DIRS", "/var/lib/jackdaw")] {
            env.insert(name.to_owned(), self.path(path).display().to_string());
        }
        env.insert("JACKDAW_IMAGE_ADVERTISED_LISTENERS".to_owned(), "PLAINTEXT://localhost:9092".to_owned());
        Config::load(&ConfigSources { env, ..ConfigSources::default() })
    }

    #[track_caller]
    fn load(&self, variables: &[&str]) -> Config {
        let Loaded { config, warnings, .. } = self.try_load(variables).unwrap();
        assert_eq!(warnings, Vec::<String>::new());
        config
    }

    #[track_caller]
    fn assert_path(&self, config: &Config, key: &str, path: &str) {
        assert_eq!(config.values.effective(key).map(PathBuf::from), Some(self.path(path)), "{key}");
    }
}

fn advertised(config: &Config) -> Vec<String> {
    let address = |own: &crate::config::Listener| {
        format!("{}:{}", own.advertised_host.as_deref().unwrap(), own.advertised_port.unwrap_or(own.port))
    };
    config.listeners.iter().map(address).collect()
}

const APACHE: &str = "
    CLUSTER_ID=4L6g3nShT-eMCtK--X86sw
    KAFKA_NODE_ID=1
    KAFKA_PROCESS_ROLES=broker,controller
    KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
    KAFKA_CONTROLLER_QUORUM_VOTERS=1@broker:29093
    KAFKA_INTER_BROKER_LISTENER_NAME=PLAINTEXT
    KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1
    KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1
    KAFKA_LOG_DIRS=/tmp/kraft-combined-logs";
const PLAIN_LISTENERS: &str = "
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
    KAFKA_LISTENERS=CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19092
    KAFKA_ADVERTISED_LISTENERS=PLAINTEXT_HOST://localhost:9092,PLAINTEXT://broker:19092";
const TLS_LISTENERS: &str = "
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SSL:SSL,CONTROLLER:PLAINTEXT,SSL-INTERNAL:SSL
    KAFKA_LISTENERS=SSL://:9093,CONTROLLER://:29093,SSL-INTERNAL://:19093
    KAFKA_ADVERTISED_LISTENERS=SSL://localhost:9093,SSL-INTERNAL://broker:19093
    KAFKA_INTER_BROKER_LISTENER_NAME=SSL-INTERNAL
    KAFKA_SSL_KEYSTORE_FILENAME=kafka01.keystore.jks
    KAFKA_SSL_KEYSTORE_CREDENTIALS=keystore_creds
    KAFKA_SSL_KEY_CREDENTIALS=key_creds
    KAFKA_SSL_TRUSTSTORE_FILENAME=kafka.truststore.jks
    KAFKA_SSL_TRUSTSTORE_CREDENTIALS=truststore_creds
    KAFKA_SSL_CLIENT_AUTH=required
    KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=";
const THREE_VOTERS: &str = "KAFKA_CONTROLLER_QUORUM_VOTERS=1@broker:29093,2@b:29093,3@c:29093";
const SECRETS: [(&str, &str); 3] = [
    ("/etc/kafka/secrets/keystore_creds", "one\n"),
    ("/etc/kafka/secrets/key_creds", "two"),
    ("/etc/kafka/secrets/truststore_creds", "three\r\n"),
];

#[test]
fn apache_plaintext_nodes_load_alone_combined_and_isolated() {
    let container = Container::with(&[]);
    for voters in ["", THREE_VOTERS] {
        let config = container.load(&[APACHE, PLAIN_LISTENERS, voters]);
        assert_eq!(advertised(&config), ["localhost:9092", "broker:19092"]);
    }
    let controller = "KAFKA_PROCESS_ROLES=controller\nKAFKA_LISTENERS=CONTROLLER://:29093";
    assert_eq!(container.load(&[APACHE, THREE_VOTERS, controller]).controller_listeners.len(), 1);
    let broker =
        "KAFKA_PROCESS_ROLES=broker\nKAFKA_NODE_ID=4\nKAFKA_LISTENERS=PLAINTEXT://:19092,PLAINTEXT_HOST://:9092";
    assert_eq!(container.load(&[APACHE, PLAIN_LISTENERS, THREE_VOTERS, broker]).listeners.len(), 2);
}

#[test]
fn apache_tls_variables_name_files_in_the_secrets_directory() {
    let container = Container::with(&SECRETS);
    for voters in ["", THREE_VOTERS] {
        let config = container.load(&[APACHE, TLS_LISTENERS, voters]);
        container.assert_path(&config, KEYSTORE, "/etc/kafka/secrets/kafka01.keystore.jks");
        container.assert_path(&config, TRUSTSTORE, "/etc/kafka/secrets/kafka.truststore.jks");
        assert_eq!(PASSWORDS.map(|(_, key)| config.values.effective(key).unwrap()), ["one", "two", "three"]);
    }
    let own = container.load(&[APACHE, TLS_LISTENERS, "KAFKA_SSL_KEYSTORE_LOCATION=/own"]);
    assert_eq!(own.values.effective(KEYSTORE), Some("/own"));
    let error = Container::with(&SECRETS[1..]).try_load(&[APACHE, TLS_LISTENERS]).unwrap_err().to_string();
    assert!(error.contains("secrets/keystore_creds") && error.contains("KAFKA_SSL_KEYSTORE_CREDENTIALS"), "{error}");
}

#[test]
fn a_mounted_server_properties_is_read_and_variables_override_it() {
    for dir in ["/mnt/shared/config", "/bitnami/kafka/config", "/opt/bitnami/kafka/config", "/opt/kafka/config"] {
        let path = format!("{dir}/server.properties");
        let config =
            Container::with(&[(&path, "process.roles=broker\nnum.partitions=7")]).load(&[APACHE, PLAIN_LISTENERS]);
        assert_eq!((config.values.effective("num.partitions"), config.process_roles.controller), (Some("7"), true));
    }
}

#[test]
fn confluent_broker_listens_on_its_advertised_ports() {
    let config = Container::with(&[]).load(&["
        KAFKA_NODE_ID=4
        KAFKA_PROCESS_ROLES=broker
        KAFKA_CONTROLLER_QUORUM_VOTERS=1@controller:29093
        KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
        KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092
        KAFKA_JMX_PORT=9101
        KAFKA_JMX_HOSTNAME=localhost"]);
    let listeners: Vec<String> = config.listeners.iter().map(ToString::to_string).collect();
    assert_eq!(listeners, ["PLAINTEXT://:29092", "PLAINTEXT_HOST://:9092"]);
}

#[test]
fn data_goes_to_the_volume_of_another_image_unless_it_is_stored_already() {
    let mounts =
        |point: &str| format!("1 0 0:1 / / rw - overlay overlay rw\n2 1 8:1 /v {point} rw - ext4 /dev/sda rw\n");
    for (point, stored, dir) in [
        ("/bitnami", "/none", "/bitnami/kafka/data"),
        ("/bitnami/kafka", "/none", "/bitnami/kafka/data"),
        ("/var/lib/kafka/data", "/none", "/var/lib/kafka/data"),
        ("/tmp/kafka-logs", "/none", "/tmp/kafka-logs"),
        ("/tmp/kraft-combined-logs", "/none", "/tmp/kraft-combined-logs"),
        ("/tmp", "/none", "/var/lib/jackdaw"),
        ("/bitnami/kafka/config", "/none", "/var/lib/jackdaw"),
        ("/var/lib", "/none", "/var/lib/jackdaw"),
        ("/bitnami", "/var/lib/jackdaw/meta.properties", "/var/lib/jackdaw"),
    ] {
        let container = Container::with(&[("/proc/self/mountinfo", &mounts(point)), (stored, "")]);
        container.assert_path(&container.load(&[]), "log.dirs", dir);
    }
}

/// A container with the image's anonymous volume, and a named volume at each of `points`.
fn with_volumes(points: &[&str], files: &[(&str, &str)]) -> Container {
    let mut table = format!("2 1 8:1 /volumes/{}/_data /var/lib/jackdaw rw - ext4 /dev/sda rw\n", "a".repeat(64));
    table.extend(points.iter().map(|point| format!("3 1 8:1 /volumes/named/_data {point} rw - ext4 /dev/sda rw\n")));
    Container::with(&[&[("/proc/self/mountinfo", table.as_str())], files].concat())
}

#[test]
fn a_formatted_directory_does_not_take_the_broker_from_its_configured_one() {
    let placeholder = ("/var/lib/jackdaw/meta.properties", crate::config::PLACEHOLDER_HEADER);
    let container = Container::with(&[placeholder, ("/mnt/shared/config/server.properties", "log.dirs=/nonexistent")]);
    assert_eq!(container.load(&[]).values.effective("log.dirs"), Some("/nonexistent"));
}

#[test]
fn of_two_volumes_the_one_with_data_is_used() {
    let container =
        with_volumes(&["/var/lib/kafka/data", "/tmp/kafka-logs"], &[("/tmp/kafka-logs/meta.properties", "")]);
    container.assert_path(&container.load(&[]), "log.dirs", "/tmp/kafka-logs");
}

fn unused_volumes(container: &Container, log_dirs: &str) -> Result<String, String> {
    let variable = format!("KAFKA_LOG_DIRS={}", container.path(log_dirs).display());
    let env = [("JACKDAW_IMAGE_ROOT", "/"), ("JACKDAW_IMAGE_LOG_DIRS", "/var/lib/jackdaw")];
    let env = env.map(|(name, path)| (name.to_owned(), container.path(path).display().to_string())).into();
    crate::config::unused_volumes(&container.load(&[&variable]), &env).map(|messages| messages.join("\n"))
}

#[test]
fn an_unused_volume_fails_startup_only_if_it_would_last_and_the_log_directory_would_not() {
    let points = ["/var/lib/kafka/data", "/disk"];
    assert!(unused_volumes(&with_volumes(&points, &[]), "/disk/logs").unwrap().contains("IS NOT USED"));
    for (in_memory, fails) in [("/disk", true), ("/var/lib/kafka/data", false)] {
        let line =
            |point| format!("3 1 8:1 / {point} rw - {} x rw\n", if point == in_memory { "tmpfs" } else { "ext4" });
        let container = Container::with(&[("/proc/self/mountinfo", &points.map(line).concat())]);
        assert_eq!(unused_volumes(&container, "/disk/logs").is_err(), fails, "{in_memory}");
    }
    assert_eq!(unused_volumes(&with_volumes(&[], &[]), "/tmp/kraft-combined-logs").unwrap(), "");
}

#[test]
fn an_unused_volume_for_data_fails_the_first_startup_and_is_reported_later() {
    let unused = |points: &[&str], log_dirs: &str, stored: &str| {
        unused_volumes(&with_volumes(points, &[(stored, "")]), log_dirs)
    };
    for (point, log_dirs, stored, advice) in [
        ("/var/lib/kafka/data", "/tmp/kraft-combined-logs", "/none", "KAFKA_LOG_DIRS=/var/lib/kafka/data."),
        ("/bitnami", "/var/lib/jackdaw", "/none", "KAFKA_LOG_DIRS=/bitnami/kafka/data."),
        ("/var/lib/jackdaw", "/tmp/logs", "/none", "KAFKA_LOG_DIRS=/var/lib/jackdaw."),
        ("/kafka\\040data", "/var/lib/jackdaw", "/none", "KAFKA_LOG_DIRS=/kafka data."),
        ("/tmp", "/var/lib/jackdaw", "/none", "KAFKA_LOG_DIRS=/tmp/kafka-logs."),
        ("/var/lib/jakdaw", "/var/lib/jackdaw", "/var/lib/jakdaw/README", "KAFKA_LOG_DIRS=/var/lib/jakdaw."),
        ("/tmp/kafka_log", "/var/lib/jackdaw", "/none", "KAFKA_LOG_DIRS=/tmp/kafka_log."),
        ("/storage", "/var/lib/jackdaw", "/storage/.gitkeep", "KAFKA_LOG_DIRS=/storage."),
        ("/data", "/var/lib/jackdaw", "/data/kafka/meta.properties", "set KAFKA_LOG_DIRS=/data/kafka."),
        ("/old", "/var/lib/jackdaw", "/old/meta.properties", "set KAFKA_LOG_DIRS=/old."),
    ] {
        let error = unused(&[point], log_dirs, stored).unwrap_err();
        assert!(error.contains(advice) && error.contains("would be lost"), "{error}");
        let with_data = with_volumes(&[point], &[(stored, ""), (&format!("{log_dirs}/meta.properties"), "")]);
        let message = unused_volumes(&with_data, log_dirs).unwrap();
        assert!(message.contains(advice) && message.contains("may be lost") && !message.contains('\n'), "{message}");
    }
    let not_for_data = ["/etc/kafka", "/var/log/kafka", "/opt/kafka/logs", "/bitnami/kafka/config", "/data ro"];
    assert_eq!(unused(&not_for_data, "/logs", "/none").unwrap(), "");
    assert_eq!(unused(&["/disk", "/test-data"], "/disk/kafka", "/none").unwrap(), "");
    assert_eq!(unused(&["/scripts"], "/logs", "/scripts/create-topics.sh").unwrap(), "");
    assert_eq!(unused(&["/opt/kafka/logs"], "/logs", "/opt/kafka/logs/lost+found").unwrap(), "");
}

#[test]
fn a_volume_with_unrelated_data_does_not_fail_startup_and_is_not_advised_for_the_logs() {
    for point in ["/sample-data", "/data", "/app-logs", "/kafka"] {
        let container = with_volumes(&[point], &[(&format!("{point}/orders.csv"), "")]);
        let message = unused_volumes(&container, "/var/lib/jackdaw").unwrap();
        assert!(message.contains("may be lost") && !message.contains("KAFKA_LOG_DIRS"), "{message}");
    }
}

const BITNAMI: &str = "
    KAFKA_CFG_NODE_ID=0
    KAFKA_CFG_PROCESS_ROLES=controller,broker
    KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
    KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
    KAFKA_CFG_INTER_BROKER_LISTENER_NAME=PLAINTEXT";
const BITNAMI_ALONE: &str = "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9093";
const BITNAMI_VOTERS: &str = "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka-0:9093,1@kafka-1:9093,2@kafka-2:9093";
const BITNAMI_SECURED: &str = "
    KAFKA_CFG_LISTENERS=SASL_SSL://:9092,CONTROLLER://:9093
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
    KAFKA_CFG_ADVERTISED_LISTENERS=SASL_SSL://:9092
    KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_SSL
    KAFKA_CLIENT_LISTENER_NAME=SASL_SSL
    KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
    KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
    KAFKA_CONTROLLER_USER=controller_user
    KAFKA_CONTROLLER_PASSWORD=of the \"controller\"
    KAFKA_INTER_BROKER_USER=interbroker_user
    KAFKA_INTER_BROKER_PASSWORD=of,the,broker
    KAFKA_TLS_TYPE=JKS
    KAFKA_CERTIFICATE_PASSWORD=of-the-stores";
const BITNAMI_USERS: &str = "KAFKA_CLIENT_USERS=alice,bob\nKAFKA_CLIENT_PASSWORDS=one,two";
const CERTS: [(&str, &str); 2] = [
    ("/opt/bitnami/kafka/config/certs/kafka.keystore.jks", ""),
    ("/bitnami/kafka/config/certs/kafka.truststore.jks", ""),
];

#[test]
fn bitnami_nodes_advertise_their_host_name() {
    let (container, own) = (Container::with(&[]), [format!("{}:9092", host_name().unwrap())]);
    let empty_host = "KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092";
    for variables in [[BITNAMI_ALONE, empty_host], [BITNAMI_VOTERS, empty_host], [BITNAMI_VOTERS, ""]] {
        assert_eq!(advertised(&container.load(&[BITNAMI, variables[0], variables[1]])), own);
    }
    assert_eq!(advertised(&container.load(&[BITNAMI, BITNAMI_ALONE])), own);
    assert_eq!(advertised(&container.load(&[BITNAMI_BROKER])), own);
}

const BITNAMI_BROKER: &str = "
    KAFKA_CFG_NODE_ID=4
    KAFKA_CFG_PROCESS_ROLES=broker
    KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@controller:9093";

#[test]
fn the_advertised_port_is_that_of_the_listener() {
    let (container, host) = (Container::with(&[]), host_name().unwrap());
    let without_host = "KAFKA_CFG_LISTENERS=PLAINTEXT://:19092,CONTROLLER://:9093";
    let all_addresses = "KAFKA_CFG_LISTENERS=PLAINTEXT://0.0.0.0:19092,CONTROLLER://0.0.0.0:9093";
    for (variables, host) in [
        ([BITNAMI, BITNAMI_ALONE, without_host], host.as_str()),
        ([BITNAMI, BITNAMI_VOTERS, all_addresses], host.as_str()),
        ([BITNAMI, BITNAMI_ALONE, all_addresses], "localhost"),
        (["", "", without_host], "localhost"),
    ] {
        assert_eq!(advertised(&container.load(&variables)), [format!("{host}:19092")], "{variables:?}");
    }
}

#[test]
fn a_mounted_file_without_advertised_listeners_advertises_the_host_name() {
    let file = "process.roles=broker,controller\nlisteners=PLAINTEXT://:19092,CONTROLLER://:9093\n\
                controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093";
    let config = Container::with(&[("/mnt/shared/config/server.properties", file)]).load(&[]);
    assert_eq!(advertised(&config), [format!("{}:19092", host_name().unwrap())]);
}

#[test]
fn a_confluent_broker_with_one_advertised_listener_listens_on_its_port() {
    let port = |variables: &[&str]| Container::with(&[]).load(variables).listeners[0].port;
    let advertised = "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://broker:29092";
    assert_eq!(port(&[&BITNAMI_BROKER.replace("_CFG", ""), advertised]), 29092);
    assert_eq!((port(&[BITNAMI_BROKER, advertised]), port(&[advertised])), (9092, 9092));
}

#[test]
fn bitnami_internal_topics_have_one_replica_unless_three_voters_are_brokers() {
    let of = |variables: &[&str]| {
        let config = Container::with(&[]).load(variables);
        let (transactions, shares) = (config.transactions, config.share_coordinator);
        let factors =
            [config.offsets_topic_replication_factor, transactions.replication_factor, shares.replication_factor];
        (factors, [transactions.min_isr, shares.min_isr])
    };
    assert_eq!(of(&[BITNAMI_BROKER]), ([1; 3], [1; 2]));
    assert_eq!(of(&[BITNAMI_BROKER, "KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR=2"]), ([2, 1, 1], [1; 2]));
    assert_eq!(of(&[BITNAMI, BITNAMI_VOTERS]), ([3; 3], [2; 2]));
    assert_eq!(
        of(&[BITNAMI, BITNAMI_VOTERS, "KAFKA_CFG_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=2"]),
        ([3, 2, 3], [1, 2])
    );
    assert_eq!(of(&[&BITNAMI_BROKER.replace("_CFG", "")]), ([3; 3], [2; 2]));
}

#[test]
fn a_variable_that_shapes_the_cluster_and_cannot_be_applied_stops_the_startup() {
    let container = Container::with(&[]);
    for (variables, expected) in [
        ("KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND=cat /voters", "set KAFKA_CONTROLLER_QUORUM_VOTERS to its result"),
        ("KAFKA_INITIAL_CONTROLLERS_COMMAND=cat /voters", "set KAFKA_INITIAL_CONTROLLERS to its result"),
        ("KAFKA_NODE_ID_COMMAND=hostname", "set KAFKA_NODE_ID to its result"),
        ("BROKER_ID_COMMAND=hostname", "set KAFKA_NODE_ID to its result"),
        ("KAFKA_CFG_CONTROLLER_QUORUM_VOTER=0@a:9093,1@b:9093", "Did you mean controller.quorum.voters?"),
        ("KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=\nCLUSTER_ID=shared", "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS is empty"),
        ("KAFKA_CFG_INITIAL_CONTROLLERS=0@a:9093:id,1@b:9093:id", "Did you mean controller.quorum.voters?"),
        ("KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVER=a:1,b:1", "mean controller.quorum.bootstrap.servers?"),
        ("KAFAK_CONTROLLER_QUORUM_VOTERS=0@a:9093,1@b:9093", "Did you mean KAFKA_CONTROLLER_QUORUM_VOTERS?"),
        ("controller.quorum.bootstrap.servers=a:1", "Did you mean KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS?"),
        ("INITIAL_CONTROLLERS=1@b:9093:id", "Did you mean KAFKA_INITIAL_CONTROLLERS?"),
        ("CONTROLLER_QUORUM_VOTERS_COMMAND=cat /voters", "Did you mean KAFKA_CONTROLLER_QUORUM_VOTERS?"),
        ("KAFKA_CONTROLLER_QUORUM_VOTER=1@b:9093", "Did you mean controller.quorum.voters?"),
        ("KAFKA_CONTROLLER_QUORUM_VOTER=0@a:9093 1@b:9093", "Did you mean controller.quorum.voters?"),
        ("KAFKA_VOTERS=0@a:9093;1@b:9093", "Did you mean controller.quorum.voters?"),
        ("KAFKA_CFG_CONTROLLER_QUORUM_VOTERS_FILE=/voters", "Did you mean controller.quorum.voters?"),
        ("KAFKA_KRAFT_CLUSTER_ID_FILE=/nonexistent", "Cannot read /nonexistent"),
    ] {
        let error = container.try_load(&[BITNAMI, variables]).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    assert!(container.try_load(&[BITNAMI, "KAFKA_START_COMMAND=run\nKAFKA_NODE_ID_COMMAND="]).is_ok());
    for only_this_node in
        ["KAFKA_CONTROLLER_QUORUM_VOTER=0@a:9093", "CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=localhost:9093"]
    {
        assert!(container.try_load(&[BITNAMI, only_this_node]).is_ok(), "{only_this_node}");
    }
    assert!(container.try_load(&[BITNAMI, BITNAMI_VOTERS, "CONTROLLER_QUORUM_VOTERS=0@a:9093,1@b:9093"]).is_ok());
}

#[test]
fn a_controller_that_is_no_initial_controller_joins_them() {
    let initial = "KAFKA_INITIAL_CONTROLLERS=1@a:9093:bcdefghijklmnopqrstuvw,2@b:9093:cdefghijklmnopqrstuvwx";
    let config = Container::with(&[]).load(&[BITNAMI, initial]);
    assert_eq!(config.controller_quorum_bootstrap_servers, ["a:9093", "b:9093"]);
}

#[test]
fn bitnami_reads_the_cluster_id_from_a_file_and_takes_its_old_names() {
    let container = Container::with(&[("/id", "abcdefghijklmnopqrstuv\n")]);
    let file = format!("KAFKA_CLUSTER_ID_FILE={}", container.path("/id").display());
    let config = container.load(&[BITNAMI, &file, "KAFKA_MAX_MESSAGE_BYTES=5000\nKAFKA_LOGS_DIRS=/nonexistent"]);
    assert_eq!(config.cluster_id.as_deref(), Some("abcdefghijklmnopqrstuv"));
    assert_eq!((config.message_max_bytes, config.values.effective("log.dirs")), (5000, Some("/nonexistent")));
}

#[test]
fn initial_controllers_are_the_voters_of_the_nodes_that_they_list() {
    let container = Container::with(&[]);
    let quorum = "
        KAFKA_CLUSTER_ID=abcdefghijklmnopqrstuv
        KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=kafka-0:9093,[::2]:9093
        KAFKA_INITIAL_CONTROLLERS=0@kafka-0:9093:bcdefghijklmnopqrstuvw,1@[::2]:9093:cdefghijklmnopqrstuvwx";
    let first = container.load(&[BITNAMI, quorum]);
    assert_eq!(first.values.effective(VOTERS), Some("0@kafka-0:9093,1@[::2]:9093"));
    assert_eq!(first.controller_quorum_bootstrap_servers, ["[::2]:9093"]);
    assert_eq!(first.cluster_id.as_deref(), Some("abcdefghijklmnopqrstuv"));
    assert_eq!(container.load(&[BITNAMI, quorum, "KAFKA_CFG_NODE_ID=2"]).controller_quorum_voters, []);
    let error = container.try_load(&[BITNAMI, "KAFKA_INITIAL_CONTROLLERS=0@kafka:9093"]).unwrap_err().to_string();
    assert!(error.contains("id@host:port:directory-id"), "{error}");
}

#[test]
fn bitnami_secured_nodes_get_stores_users_and_credentials() {
    let container = Container::with(&CERTS);
    for voters in [BITNAMI_ALONE, BITNAMI_VOTERS] {
        let config = container.load(&[BITNAMI, voters, BITNAMI_SECURED, BITNAMI_USERS]);
        container.assert_path(&config, KEYSTORE, CERTS[0].0);
        container.assert_path(&config, TRUSTSTORE, CERTS[1].0);
        assert_eq!(PASSWORDS.map(|(_, key)| config.values.effective(key).unwrap()), ["of-the-stores"; 3]);
        assert_eq!(config.values.effective("ssl.client.auth"), Some("required"));
        let sasl = config.sasl;
        let users = |listener: &str| sasl.listeners[listener][0].users.keys().cloned().collect::<Vec<_>>();
        assert_eq!(users("SASL_SSL"), ["alice", "bob", "interbroker_user"]);
        assert_eq!(users("CONTROLLER"), ["controller_user"]);
        assert_eq!((sasl.listeners["CONTROLLER"].len(), sasl.first_users.len()), (1, 6));
        let login = |name: &str, password: &str| {
            let (mechanism, name, password) = (Mechanism::Plain, name.to_owned(), password.into());
            Some(Login::With(Credentials::Password { mechanism, name, password, is_token: false }))
        };
        assert_eq!(sasl.to_brokers, login("interbroker_user", "of,the,broker"));
        assert_eq!(sasl.to_controllers, login("controller_user", "of the \"controller\""));
    }
}

#[test]
fn bitnami_has_no_default_password_and_reads_passwords_from_files() {
    let container = Container::with(&[("/run/secrets/passwords", "one\n")]);
    let listener = "
        KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092
        KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_SASL_ENABLED_MECHANISMS=PLAIN";
    let error = |more: &str| container.try_load(&[listener, more]).unwrap_err().to_string();
    assert!(error("").contains("no default password: set KAFKA_CLIENT_PASSWORDS"));
    assert!(error("KAFKA_CLIENT_PASSWORDS=one,two").contains("give each user one password"));
    let file = format!("KAFKA_CLIENT_PASSWORDS_FILE={}", container.path("/run/secrets/passwords").display());
    let sasl = container.load(&[listener, &file]).sasl;
    let [plain] = sasl.listeners["SASL_PLAINTEXT"].as_slice() else { panic!("{sasl:?}") };
    assert_eq!(plain.users["user"].reveal(), "one");
}
