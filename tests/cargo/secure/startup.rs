//! What a node accepts at startup, before it has the cluster's metadata and with its dynamic settings.

use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use jackdaw_security::sasl::Mechanism;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::messages::ApiVersionsRequest;
use jackdaw_test_support::{Client, Cluster, ClusterOptions, PATIENCE, requests};

use crate::sasl::{self, log_in, password};
use crate::support::{Authority, Files, address_of, handshake};
use crate::tls;

const STANDARD: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
/// API 31000, version 1, which asks a node for its id, its cluster and the voters.
pub(crate) const WHO: &[u8] = b"\x79\x18\0\x01\0\0\0\x01\xff\xff";

pub(crate) fn scram(user: &str, password: &str) -> String {
    format!(
        "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"{user}\" password=\"{password}\";"
    )
}

fn connect(cluster: &Cluster, id: i32) -> Client {
    cluster.wait_for("the controller listener", |cluster| Client::try_connect(cluster.controller_address(id)))
}

fn is_identified_to(mut client: Client) -> bool {
    client.send_frame(WHO);
    client.try_recv_frame().is_some()
}

#[test]
fn early_listener_serves_only_super_users_and_delays_and_logs_wrong_passwords() {
    let nodes = sasl::nodes("PLAIN", sasl::USERS)
        .set("authorizer.class.name", STANDARD)
        .set("super.users", "User:admin")
        .set("connection.failed.authentication.delay.ms", 300);
    // Without the other voters it does not get beyond the early listener.
    let mut cluster = nodes.prepare();
    cluster.launch(1);
    let authenticate = |name, secret| {
        let mut client = connect(&cluster, 1);
        (log_in(&mut client, &password(Mechanism::Plain, name, secret)).error_code == 0).then_some(client)
    };
    assert!(is_identified_to(authenticate("admin", "geheim").unwrap()));
    assert!(!is_identified_to(authenticate("alice", "auch geheim").unwrap()));
    let begun = Instant::now();
    assert!(authenticate("alice", "wrong").is_none());
    assert!(begun.elapsed() >= Duration::from_millis(300));
    for line in ["if User:alice is a node, add it to super.users", "Invalid username or password (user \"alice\")"] {
        cluster.wait_for(line, |cluster| cluster.said(1).contains(line).then_some(()));
    }
}

#[test]
fn single_node_without_super_users_serves_clients_also_after_a_restart() {
    let settings = [("authorizer.class.name", STANDARD), ("allow.everyone.if.no.acl.found", "true")];
    let mut broker = crate::support::start(&["PLAINTEXT"], &settings);
    let create =
        |mut client: Client, name| client.call(7, &requests::create_request(name, 1, &[])).topics[0].error_code;
    assert_eq!(create(broker.client(), "first"), 0);
    assert!(broker.stop().success());
    broker.start_again();
    assert_eq!(create(broker.client(), "second"), 0);
}

/// A process that ends with the test.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn controller_without_metadata_does_not_allow_everyone() {
    let nodes = sasl::nodes("PLAIN", sasl::USERS)
        .set("authorizer.class.name", STANDARD)
        .set("super.users", "User:admin")
        .set("allow.everyone.if.no.acl.found", true);
    let cluster = nodes.prepare();
    // With a cluster id it opens the controller listener, and then waits for a quorum.
    let mut serve = Command::new(binary());
    serve.args(["serve", "--config"]).arg(cluster.config(1)).env("CLUSTER_ID", "MkU3OEVBNTcwNTJENDM2Qg");
    let log = tempfile::NamedTempFile::new().unwrap();
    let _node = Process(serve.stdout(Stdio::null()).stderr(log.reopen().unwrap()).spawn().unwrap());
    // The early listener does not serve ApiVersions.
    cluster.wait_for("the end of the early listener", |cluster| {
        connect(cluster, 1).try_call(0, &ApiVersionsRequest::default(), PATIENCE)
    });
    for (name, secret, is_served) in [("admin", "geheim", true), ("alice", "auch geheim", false)] {
        let mut client = connect(&cluster, 1);
        assert_eq!(log_in(&mut client, &password(Mechanism::Plain, name, secret)).error_code, 0);
        assert_eq!(is_identified_to(client), is_served, "{name}");
    }
    cluster.wait_for("the reason for the rejection", |_| {
        let is_reason = |line: &str| line.contains("metadata is loaded") && line.contains("User:alice is a node");
        std::fs::read_to_string(log.path()).unwrap().lines().any(is_reason).then_some(())
    });
}

#[test]
fn controller_with_a_new_disk_rejects_a_removed_bootstrap_user() {
    let nodes = sasl::nodes("SCRAM-SHA-256", &scram("admin", "geheim"));
    let mut cluster = nodes.argument("--add-scram").argument("SCRAM-SHA-256=[name=removed,password=old]").start();
    let accepts = |cluster: &Cluster, name, secret| {
        log_in(&mut connect(cluster, 3), &password(Mechanism::ScramSha256, name, secret)).error_code == 0
    };
    assert!(accepts(&cluster, "removed", "old"));
    cluster.wait_for("the user to be removed", |cluster| cluster.try_jackdaw(&["user", "remove", "removed"]).ok());
    cluster.kill_all(&[1, 2, 3]);
    cluster.wipe(3);
    cluster.launch(3);
    assert!(accepts(&cluster, "admin", "geheim"));
    assert!(!accepts(&cluster, "removed", "old"));
}

#[test]
fn new_cluster_forms_with_one_scram_user_per_node() {
    let mut nodes: ClusterOptions = sasl::nodes("SCRAM-SHA-256", &scram("admin", "geheim"));
    for id in 1..=3 {
        let (user, secret) = (format!("node{id}"), format!("secret{id}"));
        nodes = nodes.set_of(id, "sasl.jaas.config", scram(&user, &secret));
        nodes = nodes.argument("--add-scram").argument(&format!("SCRAM-SHA-256=[name={user},password={secret}]"));
    }
    nodes.start().create_topic("t", 1, 3, &[]);
}

/// Users as `kafka-storage format` stores them. The passwords are `secret1` to `secret3`, and `old`.
const SALTED: [&str; 4] = [
    "SCRAM-SHA-256=[name=node1,salt=c2FsdC0x,saltedpassword=ytSFtJ9/p1KBeUf83C5em0+OAifdmVAqQRDG2aRZ8G4=]",
    "SCRAM-SHA-256=[name=node2,salt=c2FsdC0y,saltedpassword=sWidJ1NivpGdh5sM6CiNXpurVwvMPktf6fZrzo+26jM=]",
    "SCRAM-SHA-256=[name=node3,salt=c2FsdC0z,saltedpassword=wzN8pRGc7NJXarps9R0RaoyVv+kqyS/AR3ZRI8IR08I=]",
    "SCRAM-SHA-256=[name=removed,salt=c2FsdC00,saltedpassword=2c7N0xtI+z6MFLLPbE691LdOND2WKRlJGg1w5wUSI9c=]",
];

#[test]
fn controller_with_a_new_disk_accepts_salted_users_only_as_the_cluster_has_them() {
    let mut nodes = sasl::nodes("SCRAM-SHA-256", &scram("admin", "geheim"));
    for id in 1..=3 {
        nodes = nodes.set_of(id, "sasl.jaas.config", scram(&format!("node{id}"), &format!("secret{id}")));
    }
    let mut cluster = SALTED.iter().fold(nodes, |nodes, user| nodes.argument("--add-scram").argument(user)).start();
    let accepts = |cluster: &Cluster, node, name, secret| {
        log_in(&mut connect(cluster, node), &password(Mechanism::ScramSha256, name, secret)).error_code == 0
    };
    assert!(accepts(&cluster, 3, "removed", "old"));
    cluster.wait_for("the user to be removed", |cluster| cluster.try_jackdaw(&["user", "remove", "removed"]).ok());
    for node in [1, 2] {
        cluster
            .wait_for("the removal on every node", |cluster| (!accepts(cluster, node, "removed", "old")).then_some(()));
    }
    cluster.kill_all(&[1, 2, 3]);
    cluster.wipe(3);
    cluster.launch(3);
    assert!(accepts(&cluster, 3, "node3", "secret3"));
    assert!(!accepts(&cluster, 3, "removed", "old") && !accepts(&cluster, 3, "node1", "secret1"));

    // After a kill, node 1 does not know that the removal was committed.
    cluster.launch(1);
    cluster
        .wait_for("node 1 to respond", |cluster| cluster.said(3).contains("controller listener started").then_some(()));
    assert!(!accepts(&cluster, 3, "removed", "old"));
    cluster.launch(2);
    cluster.wait_for("the other nodes' users", |cluster| {
        let mut client = Client::try_connect(cluster.controller_address(3))?;
        (log_in(&mut client, &password(Mechanism::ScramSha256, "node2", "secret2")).error_code == 0).then_some(())
    });
    assert!(!accepts(&cluster, 3, "removed", "old"));
}

#[test]
fn a_missing_dynamic_truststore_trusts_no_client_until_it_is_repaired() {
    let (files, authority, removed) = (Files::new(), Authority::new("test"), Authority::new("removed"));
    let (name, both) =
        ("listener.name.ssl.ssl.truststore.location", files.write("both.pem", authority.pem() + &removed.pem()));
    let mut broker =
        tls::with_certificate(&files, &authority, &[("ssl.client.auth", "required"), (name, both.as_str())]);
    let (alice, eve) =
        (authority.client(Some(&authority.issue("alice"))), authority.client(Some(&removed.issue("eve"))));
    let dynamic = files.write("dynamic.pem", authority.pem());
    assert_eq!(tls::set(&mut broker.client(), 1, name, &dynamic).0, 0);
    assert!(broker.stop().success());
    std::fs::remove_file(&dynamic).unwrap();
    broker.start_again();
    let address = address_of(&broker, "SSL");
    handshake(address, &eve).unwrap_err();
    handshake(address, &alice).unwrap_err();
    broker.wait_for_log("every peer's certificate is rejected");

    files.write("dynamic.pem", authority.pem());
    broker.wait_for("the restored truststore", || handshake(address, &alice).is_ok());
    handshake(address, &eve).unwrap_err();
}

#[test]
fn restarted_controllers_authorize_each_other_by_their_stored_acls() {
    let nodes = ClusterOptions::nodes(3).set("authorizer.class.name", STANDARD).set("super.users", "User:ANONYMOUS");
    let mut cluster = nodes.start();
    cluster.jackdaw(&["acl", "add", "--allow-principal", "User:ANONYMOUS", "--operation", "all", "--cluster"]);
    // Each node has applied the ACL once it knows a later change.
    cluster.create_topic("t", 1, 3, &[]);
    for id in cluster.ids() {
        let has_topic =
            |cluster: &Cluster| cluster.metadata_of(id, Some("t")).filter(|known| known.topics[0].error_code == 0);
        cluster.wait_for("the topic on every node", has_topic);
    }
    for id in cluster.ids() {
        cluster.configure(id, "super.users", "User:admin");
        cluster.stop(id);
    }
    cluster.ids().into_iter().for_each(|id| cluster.launch(id));
    cluster.ids().into_iter().for_each(|id| cluster.wait_ready(id));
}
