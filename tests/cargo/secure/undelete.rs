//! The permissions to list, undelete and purge deleted topics.

use std::process::Command;

use jackdaw_test_support::{Client, broker, commands, requests};

use crate::support::{Files, address_of, start};

#[test]
fn another_name_needs_the_permission_to_read_the_former_one() {
    const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    let users = format!("{MODULE} user_ann=\"secret\";");
    let settings = [
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.jaas.config", users.as_str()),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS"),
    ];
    let (files, node) = (Files::new(), start(&["PLAINTEXT", "SASL_PLAINTEXT"], &settings));
    let jaas = format!("sasl.jaas.config={MODULE} username=\"ann\" password=\"secret\";");
    let config =
        files.write("ann.properties", format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n{jaas}"));
    let run = |listener, arguments: String| {
        let address = address_of(&node, listener).to_string();
        commands::run(Command::new(broker::binary()).args(arguments.split(' ')).args(["-b", &address]), "")
    };
    let ann = |arguments| run("SASL_PLAINTEXT", format!("topic {arguments} --command-config {config}"));
    let allow = |operation, topic| {
        run("PLAINTEXT", format!("acl add --allow-principal User:ann --operation {operation} --topic {topic}"))
            .expect(0)
    };
    let assert_denied =
        |arguments| assert!(ann(arguments).expect(1).err.contains("AUTHORIZATION_FAILED"), "{arguments}");
    let admin = &mut Client::connect(address_of(&node, "PLAINTEXT"));
    requests::create_topic(admin, "wages", 1);
    requests::delete_topic(admin, "wages");

    assert!(!ann("list --deleted").expect(0).out.contains("wages"));
    allow("describe", "wages");
    assert_denied("purge wages --yes");
    allow("delete", "wages");
    assert_denied("undelete wages");
    allow("all", "own");
    assert_denied("undelete wages --as own");
    allow("read", "wages");
    ann("undelete wages --as own").expect(0);
}
