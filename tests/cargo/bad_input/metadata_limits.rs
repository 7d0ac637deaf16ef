//! The limits on what clients can add to the cluster's metadata. Each broker runs under a memory cap.

use jackdaw_test_support::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use jackdaw_test_support::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use jackdaw_test_support::messages::create_acls_request::AclCreation;
use jackdaw_test_support::messages::create_delegation_token_request::CreatableRenewers;
use jackdaw_test_support::messages::*;
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::{Broker, Client, Options};

use crate::serves;
use crate::state_limits::{MIB, POLICY_VIOLATION, accepted_until, long_name, set, start_capped};

const LIMIT: &str = "metadata.max.bytes.per.type";
const UNACCEPTABLE_CREDENTIAL: i16 = 93;

pub(crate) fn with_authorizer() -> Options {
    let options =
        Options::new().set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    options.set("super.users", "User:ANONYMOUS")
}

fn create_acls(client: &mut Client, numbers: std::ops::Range<usize>) -> create_acls_response::AclCreationResult {
    let acl = |number| {
        let acl = AclCreation::default().with_resource_type(2).with_resource_name(text(&long_name(number)));
        acl.with_principal(text("User:a")).with_host(text("*")).with_operation(3).with_permission_type(3)
    };
    client.call(2, &CreateAclsRequest::default().with_creations(numbers.map(acl).collect())).results.remove(0)
}

fn describe_acls(client: &mut Client) -> DescribeAclsResponse {
    let any = DescribeAclsRequest::default().with_resource_type_filter(1).with_pattern_type_filter(1);
    let any = any.with_resource_name_filter(None).with_principal_filter(None).with_host_filter(None);
    client.call(2, &any.with_operation(1).with_permission_type(1))
}

/// Sets the same password for all users, and returns the first error code.
fn set_users(client: &mut Client, names: impl IntoIterator<Item = String>, salt_bytes: usize) -> i16 {
    let user = ScramCredentialUpsertion::default().with_mechanism(1).with_iterations(4096);
    let user = user.with_salt(vec![1; salt_bytes].into()).with_salted_password(vec![2; 32].into());
    let users = names.into_iter().map(|name| user.clone().with_name(text(&name))).collect();
    client.call(0, &AlterUserScramCredentialsRequest::default().with_upsertions(users)).results[0].error_code
}

fn set_quotas(client: &mut Client, users: impl IntoIterator<Item = String>) -> i16 {
    let entry = |user: String| {
        let entity = EntityData::default().with_entity_type(text("user")).with_entity_name(Some(text(&user)));
        let op = OpData::default().with_key(text("producer_byte_rate")).with_value(1000.0);
        EntryData::default().with_entity(vec![entity]).with_ops(vec![op])
    };
    let request = AlterClientQuotasRequest::default().with_entries(users.into_iter().map(entry).collect());
    client.call(1, &request).entries[0].error_code
}

#[test]
fn each_type_of_metadata_has_its_own_limit_in_bytes() {
    let mut broker = start_capped(with_authorizer().set(LIMIT, 100_000));
    let client = &mut broker.client();
    let alter = |client: &mut Client, kind, name: &str, key, value: &str| {
        requests::alter(client, &requests::alter_request(kind, name, key, 0, Some(value))).0
    };
    accepted_until(POLICY_VIOLATION, 4, |number| create_acls(client, number..number + 1).error_code);
    accepted_until(POLICY_VIOLATION, 4, |number| set_users(client, [number.to_string()], 30_000));
    accepted_until(POLICY_VIOLATION, 4, |number| set_quotas(client, [long_name(number)]));
    accepted_until(POLICY_VIOLATION, 4, |n| alter(client, 32, &long_name(n), "consumer.session.timeout.ms", "50000"));
    accepted_until(POLICY_VIOLATION, 4, |number| alter(client, 16, &number.to_string(), "metrics", &long_name(0)));
    accepted_until(POLICY_VIOLATION, 4, |number| {
        requests::create_topic(client, &number.to_string(), 1);
        alter(client, 2, &number.to_string(), "retention.hold.groups", &long_name(0))
    });
    assert!(create_acls(client, 9..10).error_message.unwrap().contains(&format!("{LIMIT} is 100000")));
    assert_eq!(set_users(client, ["0".to_owned()], 30_000), 0, "a password can change, because that adds nothing");
    serves(&mut broker);
}

#[test]
fn metadata_above_the_limit_loads_and_the_limit_can_be_raised() {
    let mut broker = start_capped(with_authorizer());
    assert_eq!(create_acls(&mut broker.client(), 0..5).error_code, 0);
    broker.stop();
    broker.start_again_with(with_authorizer().set(LIMIT, 65_536));
    let client = &mut broker.client();
    assert_eq!(describe_acls(client).resources.len(), 5);
    assert_eq!(create_acls(client, 5..6).error_code, POLICY_VIOLATION);
    set(client, LIMIT, MIB);
    assert_eq!(create_acls(client, 5..6).error_code, 0);
    set(client, "admin.response.max.bytes", 65_536);
    assert_eq!(describe_acls(client).error_code, POLICY_VIOLATION);
}

#[test]
fn partitions_are_limited_except_those_of_internal_topics() {
    let mut broker = start_capped(Options::new().set("max.partitions.per.broker", 4));
    let client = &mut broker.client();
    requests::create_topic(client, "a", 3);
    for validate_only in [true, false] {
        let request = requests::create_request("b", 2, &[]).with_validate_only(validate_only);
        assert_eq!(client.call(5, &request).topics[0].error_code, POLICY_VIOLATION);
    }
    requests::coordinator(client, "g");
    assert_eq!(requests::commit(client, "g", "a", 7, ""), 0);
    serves(&mut broker);
}

#[test]
fn requests_with_too_many_users_or_quotas_and_names_that_cannot_authenticate_are_rejected() {
    let mut broker = start_capped(Options::new());
    let client = &mut broker.client();
    let too_many = || (0..10_001).map(|number| number.to_string());
    assert_eq!(set_users(client, too_many(), 16), POLICY_VIOLATION);
    assert_eq!(set_quotas(client, too_many()), POLICY_VIOLATION);
    assert_eq!(set_users(client, ["x".repeat(1_100)], 16), UNACCEPTABLE_CREDENTIAL);
    serves(&mut broker);
}

pub(crate) fn authenticate(broker: &Broker, user: &str) -> Client {
    let log = broker.said();
    let ready = log.lines().find(|line| line.starts_with("ready: ")).unwrap();
    let address = ready.split("SASL_PLAINTEXT://").nth(1).unwrap().split([',', ' ']).next().unwrap();
    let mut client = Client::connect(address.parse().unwrap());
    assert_eq!(client.call(1, &SaslHandshakeRequest::default().with_mechanism(text("PLAIN"))).error_code, 0);
    let request = SaslAuthenticateRequest::default().with_auth_bytes(format!("\0{user}\0secret").into());
    assert_eq!(client.call(2, &request).error_code, 0);
    client
}

#[test]
fn delegation_tokens_are_limited_in_size_and_for_each_owner() {
    let users =
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"secret\" user_bob=\"secret\";";
    let options = with_authorizer().set(LIMIT, MIB).set("delegation.token.secret.key", "key");
    let options = options.set("sasl.enabled.mechanisms", "PLAIN").set("sasl.jaas.config", users);
    let listen = |options: Options, name| options.argument("--listen").argument(format!("{name}://127.0.0.1:0"));
    let mut broker = start_capped(["PLAINTEXT", "SASL_PLAINTEXT"].into_iter().fold(options, listen));
    let create = |client: &mut Client, renewers: usize, name: &str| {
        let renewer = CreatableRenewers::default().with_principal_type(text("User")).with_principal_name(text(name));
        client.call(2, &CreateDelegationTokenRequest::default().with_renewers(vec![renewer; renewers])).error_code
    };
    let alice = &mut authenticate(&broker, "alice");
    assert_eq!(create(alice, 101, "r"), POLICY_VIOLATION);
    assert_eq!(create(alice, 3, &long_name(0)), POLICY_VIOLATION);
    accepted_until(POLICY_VIOLATION, 10, |_| create(alice, 1, &long_name(0)));
    assert_eq!(create(&mut authenticate(&broker, "bob"), 100, "r"), 0);
    serves(&mut broker);
}
