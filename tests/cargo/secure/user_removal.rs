//! What the removal of a SCRAM credential, and a password change, do to open connections and delegation tokens.

use std::net::SocketAddr;

use base64::prelude::{BASE64_STANDARD, Engine};
use jackdaw_security::sasl::Mechanism::{self, Plain, ScramSha256, ScramSha512};
use jackdaw_security::sasl::client::Credentials;
use jackdaw_test_support::requests::text;
use jackdaw_test_support::{Broker, Client, Cluster, PATIENCE, commands};
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kafka_protocol::messages::{AlterUserScramCredentialsRequest, CreateDelegationTokenRequest, MetadataRequest};

use crate::sasl::{self, enter, log_in, password, start};
use crate::startup::{WHO, scram};
use crate::support::{Files, address_of};

const POLICY_VIOLATION: i16 = 44;
const SASL_AUTHENTICATION_FAILED: i16 = 58;

fn jackdaw(address: SocketAddr, arguments: &[&str], input: &str) -> commands::Ended {
    let mut command = std::process::Command::new(jackdaw_test_support::broker::binary());
    commands::run(command.args(arguments).args(["-b", &address.to_string()]), input)
}

fn add(broker: &Broker, name: &str, secret: &str) {
    jackdaw(broker.address(), &["user", "add", name], secret).expect(0);
}

fn is_served(client: &mut Client) -> bool {
    client.try_call(12, &MetadataRequest::default(), PATIENCE).is_some()
}

fn connect(address: SocketAddr, mechanism: Mechanism, name: &str, secret: &str) -> Option<Client> {
    let mut client = Client::connect(address);
    (log_in(&mut client, &password(mechanism, name, secret)).error_code == 0).then_some(client)
}

fn create_token(owner: &mut Client) -> Credentials {
    let created = owner.call(3, &CreateDelegationTokenRequest::default());
    let (name, password) = (created.token_id.to_string(), BASE64_STANDARD.encode(&created.hmac).into());
    Credentials::Password { mechanism: ScramSha512, name, password, is_token: true }
}

fn deletion(name: &str) -> AlterUserScramCredentialsRequest {
    let deletion = ScramCredentialDeletion::default().with_name(text(name)).with_mechanism(1);
    AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion])
}

/// Sets the same credential each time.
fn upsertion(name: &str) -> AlterUserScramCredentialsRequest {
    let salted = ScramSha256.hash().unwrap().salted_password(b"pw", b"salt", 4096);
    let upsertion = ScramCredentialUpsertion::default().with_name(text(name)).with_mechanism(1).with_iterations(4096);
    let upsertion = upsertion.with_salt(b"salt"[..].into()).with_salted_password(salted.into());
    AlterUserScramCredentialsRequest::default().with_upsertions(vec![upsertion])
}

#[test]
fn a_removal_closes_only_the_connections_of_that_credential_and_the_last_one_revokes_the_tokens() {
    let broker = start(&[]);
    add(&broker, "alice", "pw");
    add(&broker, "bob", "pw");
    let [mut sha256, mut sha512, mut plain, mut bob] = [
        (ScramSha256, "alice", "pw"),
        (ScramSha512, "alice", "pw"),
        (Plain, "alice", "auch geheim"),
        (ScramSha512, "bob", "pw"),
    ]
    .map(|(mechanism, name, secret)| enter(&broker, &password(mechanism, name, secret)).unwrap());
    let tokens = [&mut sha512, &mut bob].map(create_token);
    let [mut by_token, mut by_bobs_token] = tokens.each_ref().map(|token| enter(&broker, token).unwrap());

    jackdaw(broker.address(), &["user", "remove", "alice", "--mechanism", "SCRAM-SHA-512"], "").expect(0);
    sha512.expect_closed();
    assert!(is_served(&mut sha256) && is_served(&mut by_token));

    jackdaw(broker.address(), &["user", "remove", "alice"], "").expect(0);
    sha256.expect_closed();
    by_token.expect_closed();
    assert_eq!([&mut plain, &mut bob, &mut by_bobs_token].map(is_served), [true; 3]);
    add(&broker, "alice", "pw");
    assert_eq!(tokens.map(|token| enter(&broker, &token).err()), [Some(SASL_AUTHENTICATION_FAILED), None]);
}

#[test]
fn a_user_removes_all_of_its_own_credentials() {
    let (broker, files) = (start(&[]), Files::new());
    for mechanism in [ScramSha256, ScramSha512] {
        add(&broker, "bob", "pw");
        let jaas = scram("bob", "pw");
        let properties =
            format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\nsasl.jaas.config={jaas}");
        let arguments = ["user", "remove", "bob", "--command-config", &files.write("bob.properties", properties)];
        assert_eq!(jackdaw(address_of(&broker, "SASL_PLAINTEXT"), &arguments, "").expect(0).out.lines().count(), 2);
    }
}

#[test]
fn a_password_change_leaves_connections_open_and_marks_them_until_they_reauthenticate() {
    let broker = start(&[]);
    add(&broker, "bob", "old");
    let mut before = enter(&broker, &password(ScramSha256, "bob", "old")).unwrap();
    let list = |options: &[&str]| {
        jackdaw(broker.address(), &[&["client", "list", "--principal", "User:bob"], options].concat(), "").expect(0).out
    };
    assert!(!list(&[]).contains("OLD-PASSWORD"));
    add(&broker, "bob", "new");
    let _after = enter(&broker, &password(ScramSha256, "bob", "new")).unwrap();
    assert!(is_served(&mut before));
    let marked = || {
        let rows: Vec<serde_json::Value> = serde_json::from_str(&list(&["--json"])).unwrap();
        rows.iter().map(|row| row["old_password_connections"].as_u64().unwrap()).sum::<u64>()
    };
    assert!(list(&[]).contains("OLD-PASSWORD"));
    assert_eq!(marked(), 1);
    assert_eq!(log_in(&mut before, &password(ScramSha256, "bob", "new")).error_code, 0);
    assert_eq!(marked(), 0);
}

#[test]
fn every_node_closes_the_connections_of_a_user_that_is_recreated_at_once() {
    // No session expires during the test.
    let nodes = sasl::nodes("SCRAM-SHA-256", &scram("admin", "geheim")).set("connections.max.reauth.ms", 0);
    let cluster = nodes.start();
    let controller = cluster.controller();
    let alter = |request: AlterUserScramCredentialsRequest| {
        assert_eq!(cluster.client(controller).call(0, &request).results[0].error_code, 0)
    };
    alter(upsertion("bob"));
    let addresses = (1..=3).flat_map(|id| [cluster.internal_address(id), cluster.controller_address(id)]);
    let connections = Vec::from_iter(
        addresses.map(|address| cluster.wait_for("the user", |_| connect(address, ScramSha256, "bob", "pw"))),
    );
    // This node receives both changes together.
    let paused = controller % 3 + 1;
    cluster.pause(paused);
    alter(deletion("bob"));
    alter(upsertion("bob"));
    cluster.resume(paused);
    connections.into_iter().for_each(|mut client| client.expect_closed());
}

#[test]
fn the_credential_of_a_node_cannot_be_removed_even_while_that_broker_is_down() {
    let nodes = sasl::nodes("SCRAM-SHA-256", &scram("admin", "geheim")).and_brokers(1);
    let mut cluster = nodes.set_of(4, "sasl.jaas.config", scram("fourth", "pw")).start();
    let alter = |cluster: &Cluster, request: AlterUserScramCredentialsRequest| {
        cluster.client(cluster.controller()).call(0, &request).results[0].error_code
    };
    assert_eq!(["fourth", "voter"].map(|name| alter(&cluster, upsertion(name))), [0, 0]);
    cluster.start_node(4);
    cluster.jackdaw(&["config", "set", "--all-brokers", "log.retention.ms=99999999999"]);
    assert!(cluster.stop(4).success());
    assert_eq!(["admin", "fourth"].map(|name| alter(&cluster, deletion(name))), [POLICY_VIOLATION; 2]);
    let error = cluster.try_jackdaw(&["user", "remove", "fourth"]).unwrap_err();
    assert!(error.contains("A node of the cluster authenticates with this credential"), "{error}");
    cluster.jackdaw(&["cluster", "unregister", "4", "--yes"]);
    assert_eq!(alter(&cluster, deletion("fourth")), 0);

    // A dedicated controller has no registration, only this connection.
    let mut voter = connect(cluster.controller_address(cluster.controller()), ScramSha256, "voter", "pw").unwrap();
    voter.send_frame(WHO);
    voter.recv_frame();
    assert_eq!(log_in(&mut voter, &password(ScramSha256, "voter", "pw")).error_code, 0);
    assert_eq!(alter(&cluster, deletion("voter")), POLICY_VIOLATION);
    drop(voter);
    cluster.wait_for("the removal", |cluster| (alter(cluster, deletion("voter")) == 0).then_some(()));
}
