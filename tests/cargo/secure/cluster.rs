//! Clusters where nodes and clients go over TLS and log in: begun so, or locked node after node while clients write to them.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::metadata_request::MetadataRequestTopic;
use jackdaw_test_support::messages::{MetadataRequest, SaslAuthenticateRequest, SaslHandshakeRequest};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::{Client, Cluster, ClusterOptions, PATIENCE};

use crate::support::{Authority, Files, over_tls};

const ANSWER: Duration = Duration::from_secs(5);
const USERS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"broker\" \
                     password=\"between us\" user_broker=\"between us\" user_alice=\"secret\";";

/// What a node listens at. The locked listeners have ports of their own.
struct Places {
    open: SocketAddr,
    locked: SocketAddr,
    open_controller: SocketAddr,
    locked_controller: SocketAddr,
}

fn places(cluster: &Cluster, id: i32) -> Places {
    let open_controller = cluster.controller_address(id);
    let locked_controller = SocketAddr::new(open_controller.ip(), open_controller.port() + 20);
    Places { open: cluster.address(id), locked: cluster.internal_address(id), open_controller, locked_controller }
}

/// Locked listeners beside the open ones.
fn first_step(cluster: &Cluster, id: i32, files: &Files, authority: &Authority) {
    let Places { open, locked, open_controller, locked_controller } = places(cluster, id);
    let listeners = format!(
        "PLAINTEXT://{open},LOCKED://{locked},CONTROLLER://{open_controller},LOCKED_CONTROLLER://{locked_controller}"
    );
    cluster.configure(id, "listeners", listeners);
    cluster.configure(id, "advertised.listeners", format!("PLAINTEXT://{open},LOCKED://{locked}"));
    let map = "PLAINTEXT:PLAINTEXT,LOCKED:SASL_SSL,CONTROLLER:PLAINTEXT,LOCKED_CONTROLLER:SSL";
    cluster.configure(id, "listener.security.protocol.map", map);
    cluster.configure(id, "controller.listener.names", "CONTROLLER,LOCKED_CONTROLLER");
    let keystore = files.write(&format!("{id}.pem"), authority.issue(&format!("node {id}")).pem());
    cluster.configure(id, "ssl.keystore.type", "PEM");
    cluster.configure(id, "ssl.keystore.location", keystore);
    cluster.configure(id, "ssl.truststore.type", "PEM");
    cluster.configure(id, "ssl.truststore.location", files.write("ca.pem", authority.pem()));
    cluster.configure(id, "listener.name.locked_controller.ssl.client.auth", "required");
    cluster.configure(id, "sasl.enabled.mechanisms", "PLAIN");
    cluster.configure(id, "sasl.mechanism.inter.broker.protocol", "PLAIN");
    cluster.configure(id, "sasl.jaas.config", USERS);
}

/// The nodes go by the locked listeners.
fn second_step(cluster: &Cluster, id: i32) {
    let voter = |id| format!("{id}@{}", places(cluster, id).locked_controller);
    let voters: Vec<String> = cluster.ids().into_iter().map(voter).collect();
    cluster.configure(id, "inter.broker.listener.name", "LOCKED");
    cluster.configure(id, "controller.listener.names", "LOCKED_CONTROLLER,CONTROLLER");
    cluster.configure(id, "controller.quorum.voters", voters.join(","));
}

/// The open listeners go, and access rules judge who is left. There are none: only who is above them can do anything.
fn third_step(cluster: &Cluster, id: i32) {
    let Places { locked, locked_controller, .. } = places(cluster, id);
    cluster.configure(id, "listeners", format!("LOCKED://{locked},LOCKED_CONTROLLER://{locked_controller}"));
    cluster.configure(id, "advertised.listeners", format!("LOCKED://{locked}"));
    cluster.configure(id, "controller.listener.names", "LOCKED_CONTROLLER");
    cluster.configure(id, "authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    // Nodes have the names of their certificates at controllers, and log in at brokers.
    let by_certificate: String = cluster.ids().into_iter().map(|id| format!(";User:CN=node {id}")).collect();
    cluster.configure(id, "super.users", format!("User:alice;User:broker{by_certificate}"));
}

/// Who comes to locked listeners.
struct Clients<'a> {
    authority: &'a Authority,
    /// Where these listeners are.
    at: fn(&Cluster, i32) -> SocketAddr,
}

impl Clients<'_> {
    /// None while the node is away.
    fn enter(&self, cluster: &Cluster, id: i32) -> Option<Client> {
        let mut client = over_tls((self.at)(cluster, id), self.authority.client(None));
        client.try_call(1, &SaslHandshakeRequest::default().with_mechanism(text("PLAIN")), ANSWER)?;
        let login = SaslAuthenticateRequest::default().with_auth_bytes(b"\0alice\0secret".to_vec().into());
        (client.try_call(2, &login, ANSWER)?.error_code == 0).then_some(client)
    }

    /// Asks one node after the other until `find` finds something.
    fn ask<T>(&self, cluster: &Cluster, what: &str, find: impl Fn(&mut Client) -> Option<T>) -> T {
        let deadline = Instant::now() + PATIENCE;
        loop {
            if let Some(found) = cluster.ids().into_iter().find_map(|id| find(&mut self.enter(cluster, id)?)) {
                return found;
            }
            assert!(Instant::now() < deadline, "{what}:\n{}", cluster.all_said());
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Enters the leader of `t`, once so many replicas are in sync.
    fn at_leader(&self, cluster: &Cluster, in_sync: usize) -> Client {
        let topic = MetadataRequestTopic::default().with_name(Some(requests::topic("t")));
        let request = MetadataRequest::default().with_topics(Some(vec![topic]));
        self.ask(cluster, &format!("no leader with {in_sync} replicas in sync"), |client| {
            let known = client.try_call(9, &request, ANSWER)?;
            let partition = known.topics.first()?.partitions.first()?;
            let is_led = partition.leader_id.0 > 0 && partition.isr_nodes.len() >= in_sync;
            self.enter(cluster, is_led.then_some(partition.leader_id.0)?)
        })
    }

    fn write(&self, cluster: &Cluster, value: &str) {
        let request = requests::produce_request("t", 0, -1, Batch::of([value]).bytes());
        self.ask(cluster, &format!("{value} is not taken"), |_| {
            let answer = self.at_leader(cluster, 2).try_call(requests::PRODUCE, &request, ANSWER)?;
            (answer.responses.first()?.partition_responses.first()?.error_code == 0).then_some(())
        });
    }

    /// Makes `t`, and writes a record that all three nodes acknowledge.
    fn write_to_all(&self, cluster: &Cluster) {
        let mut request = requests::create_request("t", 1, &[("min.insync.replicas", "3")]);
        request.topics[0].replication_factor = 3;
        self.ask(cluster, "there are too few brokers", |client| {
            let made = client.try_call(5, &request, ANSWER)?;
            matches!(made.topics[0].error_code, 0 | 36).then_some(())
        });
        let mut leader = self.at_leader(cluster, 3);
        requests::produce(&mut leader, "t", 0, &Batch::of(["over TLS"]));
        assert_eq!(requests::read_all(&mut leader, "t", 0).len(), 1);
    }
}

/// Three nodes with TLS and SASL on all their listeners. `node.pem` is the certificate of each, `ca.pem` lists whom they trust.
fn locked_cluster(files: &Files, authority: &Authority) -> Cluster {
    let cluster = ClusterOptions::nodes(3)
        .set("listener.security.protocol.map", "PLAINTEXT:SASL_SSL,CONTROLLER:SASL_SSL")
        .set("ssl.keystore.type", "PEM")
        .set("ssl.keystore.location", files.write("node.pem", authority.issue("node").pem()))
        .set("ssl.truststore.type", "PEM")
        .set("ssl.truststore.location", files.write("ca.pem", authority.pem()))
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .set("sasl.mechanism.controller.protocol", "PLAIN")
        .set("listener.name.plaintext.plain.sasl.jaas.config", USERS)
        .set("listener.name.controller.plain.sasl.jaas.config", USERS);
    let mut cluster = cluster.prepare();
    cluster.ids().into_iter().for_each(|id| cluster.launch(id));
    cluster.ids().into_iter().for_each(|id| cluster.wait_ready(id));
    cluster
}

#[test]
fn a_cluster_has_tls_and_sasl_on_all_its_listeners() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let cluster = locked_cluster(&files, &authority);
    Clients { authority: &authority, at: Cluster::address }.write_to_all(&cluster);
}

#[test]
fn nodes_that_run_take_new_certificates_of_each_other_from_another_authority() {
    let (files, first, second) = (Files::new(), Authority::new("first"), Authority::new("second"));
    let mut cluster = locked_cluster(&files, &first);
    files.write("ca.pem", first.pem() + &second.pem());
    files.write("node.pem", second.issue("node").pem());
    let clients = Clients { authority: &second, at: Cluster::address };
    for id in cluster.ids() {
        cluster.wait_for("a node to show its new certificate", |cluster| clients.enter(cluster, id));
    }
    // The other controllers call it again now; brokers call each other for the first records.
    cluster.restart(1);
    clients.write_to_all(&cluster);
}

#[test]
fn an_open_cluster_is_locked_node_after_node_while_clients_write_to_it() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let mut cluster = ClusterOptions::nodes(3).start();
    cluster.create_topic("t", 1, 3, &[("min.insync.replicas", "2")]);
    let clients = Clients { authority: &authority, at: Cluster::internal_address };
    let mut written = BTreeSet::new();
    for step in 1..=3 {
        for id in cluster.ids() {
            match step {
                1 => first_step(&cluster, id, &files, &authority),
                2 => second_step(&cluster, id),
                _ => third_step(&cluster, id),
            }
            assert!(cluster.stop(id).success(), "{}", cluster.said(id));
            let value = format!("step {step}, without node {id}");
            // Clients move between the second step and the third.
            if step < 3 {
                cluster.produce("t", 0, &Batch::of([value.as_str()]));
            } else {
                clients.write(&cluster, &value);
            }
            written.insert(value);
            cluster.start_node(id);
            if step < 3 { cluster.wait_isr("t", 0, &[1, 2, 3]) } else { drop(clients.at_leader(&cluster, 3)) }
        }
    }
    let read = requests::read_all(&mut clients.at_leader(&cluster, 3), "t", 0);
    assert_eq!(read.iter().map(|record| record.text().to_owned()).collect::<BTreeSet<_>>(), written);
    for id in cluster.ids() {
        let Places { open, open_controller, .. } = places(&cluster, id);
        assert!(Client::try_connect(open).is_none() && Client::try_connect(open_controller).is_none());
    }
}
