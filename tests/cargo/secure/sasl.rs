//! Logins: by every mechanism, by who may and who may not, again and again, and between the nodes of a cluster.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use jackdaw_security::sasl::client::{Credentials, Next};
use jackdaw_security::sasl::{Mechanism, scram};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::requests::text;
use jackdaw_test_support::{Broker, Client, ClusterOptions};
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kafka_protocol::messages::{
    AlterUserScramCredentialsRequest, ApiVersionsRequest, CreateDelegationTokenRequest, DescribeAclsRequest,
    DescribeDelegationTokenRequest, DescribeUserScramCredentialsRequest, ExpireDelegationTokenRequest, MetadataRequest,
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
};

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConnection, ServerConfig, ServerConnection};

use crate::support::{Authority, Files, Identity, UNSIGNED_TOKENS, address_of, handshake, options, over_tls};
use crate::tls::memory;

const LISTENER: &str = "SASL_PLAINTEXT";
const ADMIN: &str = "SCRAM-SHA-256=[name=admin,password=geheim]";
pub(crate) const USERS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"geheim\" \
                     user_admin=\"geheim\" user_alice=\"auch geheim\";";

pub(crate) fn start(settings: &[(&str, &str)]) -> Broker {
    let usual = [
        ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER"),
        ("sasl.jaas.config", USERS),
        UNSIGNED_TOKENS,
        ("delegation.token.secret.key", "key"),
    ];
    options(&["PLAINTEXT", LISTENER], &[&usual, settings].concat()).environment("JACKDAW_ADD_SCRAM", ADMIN).start()
}

fn connect(broker: &Broker) -> Client {
    Client::connect(address_of(broker, LISTENER))
}

pub(crate) fn password(mechanism: Mechanism, name: &str, password: &str) -> Credentials {
    Credentials::Password { mechanism, name: name.to_owned(), password: password.into(), is_token: false }
}

pub(crate) fn log_in(client: &mut Client, credentials: &Credentials) -> SaslAuthenticateResponse {
    let handshake = SaslHandshakeRequest::default().with_mechanism(text(credentials.mechanism().name()));
    assert_eq!(client.call(1, &handshake).error_code, 0);
    let (mut exchange, mut token) = credentials.begin();
    loop {
        let answer = client.call(2, &SaslAuthenticateRequest::default().with_auth_bytes(token.into()));
        match exchange.take(&answer.auth_bytes) {
            Ok(Next::Send(next)) if answer.error_code == 0 => token = next,
            _ => return answer,
        }
    }
}

pub(crate) fn enter(broker: &Broker, credentials: &Credentials) -> Result<Client, i16> {
    let mut client = connect(broker);
    match log_in(&mut client, credentials).error_code {
        0 => Ok(client),
        code => Err(code),
    }
}

fn serves(client: &mut Client) -> bool {
    !client.call(12, &MetadataRequest::default()).brokers.is_empty()
}

#[test]
fn only_who_logs_in_is_served() {
    // Three times the default.
    let broker = start(&[("connection.failed.authentication.delay.ms", "300")]);
    let alice = password(Mechanism::Plain, "alice", "auch geheim");
    assert!(serves(&mut enter(&broker, &alice).unwrap()));
    // Any request before a login closes the connection, but for ApiVersions.
    let mut client = connect(&broker);
    assert_eq!(client.call(3, &software()).error_code, 0);
    client.send(12, &MetadataRequest::default());
    assert!(client.try_recv_frame().is_none());
    // Clients of old send tokens without requests around them.
    let mut client = connect(&broker);
    assert_eq!(client.call(0, &SaslHandshakeRequest::default().with_mechanism(text("PLAIN"))).error_code, 0);
    client.send_frame(b"\0alice\0auch geheim");
    assert!(client.recv_frame().is_empty());
    assert!(serves(&mut client));
    // A wrong password is answered late, and ends the connection.
    let (mut client, begun) = (connect(&broker), Instant::now());
    let refused = log_in(&mut client, &password(Mechanism::Plain, "alice", "falsch"));
    let message = "Authentication failed: Invalid username or password";
    assert_eq!((refused.error_code, refused.error_message), (58, Some(text(message))));
    assert!(begun.elapsed() >= Duration::from_millis(300));
    assert!(client.try_recv_frame().is_none());
    // So does a mechanism that is not to be had.
    let mut client = connect(&broker);
    let refused = client.call(1, &SaslHandshakeRequest::default().with_mechanism(text("GSSAPI")));
    assert_eq!((refused.error_code, refused.mechanisms.len()), (33, 4));
    assert!(client.try_recv_frame().is_none());
    // On a listener without logins there is nothing to begin.
    let mut client = broker.client();
    assert_eq!(client.call(1, &SaslHandshakeRequest::default().with_mechanism(text("PLAIN"))).error_code, 34);
    assert_eq!(client.call(2, &SaslAuthenticateRequest::default()).error_code, 34);
    assert!(serves(&mut client));
}

#[test]
fn api_versions_after_the_handshake_fails_the_authentication() {
    let broker = start(&[]);
    let mut client = connect(&broker);
    assert_eq!(client.call(1, &SaslHandshakeRequest::default().with_mechanism(text("PLAIN"))).error_code, 0);
    assert_eq!(client.call(3, &software()).error_code, 34);
    assert!(client.try_recv_frame().is_none());
    let mut client = enter(&broker, &password(Mechanism::Plain, "alice", "auch geheim")).unwrap();
    assert_eq!(client.call(3, &software()).error_code, 0);
}

fn software() -> ApiVersionsRequest {
    ApiVersionsRequest::default().with_client_software_name(text("x")).with_client_software_version(text("1"))
}

#[test]
fn users_by_scram_come_and_go_while_the_broker_runs() {
    let mut broker = start(&[]);
    let mut admin = enter(&broker, &password(Mechanism::ScramSha256, "admin", "geheim")).unwrap();
    let (salt, iterations) = (b"0123456789".to_vec(), 4096);
    let salted = scram::Hash::Sha512.salted_password(b"neu", &salt, iterations);
    let upsertion =
        ScramCredentialUpsertion::default().with_name(text("bob")).with_mechanism(2).with_iterations(iterations);
    let upsertion = upsertion.with_salt(salt.into()).with_salted_password(salted.into());
    let altered = admin.call(0, &AlterUserScramCredentialsRequest::default().with_upsertions(vec![upsertion]));
    assert_eq!((altered.results.len(), altered.results[0].error_code), (1, 0));
    let bob = password(Mechanism::ScramSha512, "bob", "neu");
    assert!(serves(&mut enter(&broker, &bob).unwrap()));
    let described = admin.call(0, &DescribeUserScramCredentialsRequest::default().with_users(None));
    let users: Vec<_> =
        described.results.iter().map(|user| (&*user.user, user.credential_infos[0].mechanism)).collect();
    assert_eq!(users, [("admin", 1), ("bob", 2)]);
    assert!(broker.stop().success());
    broker.start_again();
    assert!(enter(&broker, &bob).is_ok());
    let mut admin = enter(&broker, &password(Mechanism::ScramSha256, "admin", "geheim")).unwrap();
    let deletion = ScramCredentialDeletion::default().with_name(text("bob")).with_mechanism(2);
    let request = AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion]);
    assert_eq!(admin.call(0, &request).results[0].error_code, 0);
    assert_eq!(admin.call(0, &request).results[0].error_code, 91);
    assert_eq!(enter(&broker, &bob).err(), Some(58));
}

#[test]
fn a_thousand_wrong_passwords_are_told_once_and_keep_nobody_out() {
    let broker = start(&[("connection.failed.authentication.delay.ms", "0")]);
    let wrong = password(Mechanism::Plain, "alice", "beinahe");
    for _ in 0..1000 {
        assert_eq!(enter(&broker, &wrong).err(), Some(58));
    }
    assert!(enter(&broker, &password(Mechanism::Plain, "alice", "auch geheim")).is_ok());
    let said = broker.said();
    assert_eq!(said.matches("authentication failed; repeats").count(), 1, "{said}");
    assert!(!said.contains("geheim") && !said.contains("beinahe"), "{said}");
}

#[test]
fn unknown_requests_before_a_login_are_logged_once_and_hide_no_client_with_wrong_settings() {
    let mut broker = start(&[]);
    for key in 900u16..905 {
        let mut client = connect(&broker);
        client.send_frame(&[&key.to_be_bytes()[..], b"\0\0\0\0\0\x01\xff\xff"].concat());
        assert!(client.try_recv_frame().is_none());
    }
    handshake(address_of(&broker, LISTENER), &Authority::new("test").client(None)).unwrap_err();
    assert!(broker.stop().success());
    let said = broker.said();
    assert_eq!(said.matches("invalid or unsupported Kafka request").count(), 2, "{said}");
    assert_eq!(said.matches("the peer sent a TLS handshake").count(), 1, "{said}");
}

#[test]
fn a_scram_listener_without_a_user_logs_how_to_add_the_first() {
    let options = options(&["PLAINTEXT", LISTENER], &[("sasl.enabled.mechanisms", "SCRAM-SHA-256")]);
    options.clone().start().wait_for_log("restart with --add-scram");
    let said = options.environment("JACKDAW_ADD_SCRAM", ADMIN).start().said();
    assert!(!said.contains("no SCRAM user"), "{said}");
}

const AUDIENCE: (&str, &str) = ("sasl.oauthbearer.expected.audience", "kafka");
const ANY_ISSUER: (&str, &str) = ("sasl.oauthbearer.allow.unverified.issuer", "true");

#[test]
fn who_says_too_much_or_nothing_is_disconnected() {
    let broker = start(&[("internal.authentication.step.max.ms", "4000")]);
    let mut silent = connect(&broker);
    let mut slow = connect(&broker);
    slow.send_bytes(&[0, 0, 0, 100, 0]);
    let mut long = connect(&broker);
    long.offer_bytes(&(32 * 1024u32).to_be_bytes());
    assert!(long.try_recv_frame().is_none());
    broker.wait_for_log("sasl.server.max.receive.size");
    for client in [&mut silent, &mut slow] {
        assert!(client.try_recv_frame().is_none());
    }
    broker.wait_for_log("authentication timed out");
}

#[test]
fn a_request_before_the_login_may_be_as_long_as_is_set() {
    let broker = start(&[("sasl.server.max.receive.size", "1000")]);
    let mut long = connect(&broker);
    long.offer_bytes(&1001u32.to_be_bytes());
    assert!(long.try_recv_frame().is_none());
    broker.wait_for_log("sasl.server.max.receive.size=1000");
    assert!(enter(&broker, &password(Mechanism::Plain, "alice", "auch geheim")).is_ok());
}

#[test]
fn who_has_not_logged_in_holds_little_memory_whatever_he_sends_and_leaves_unread() {
    let broker = start(&[]);
    assert!(enter(&broker, &password(Mechanism::ScramSha256, "admin", "geheim")).is_ok());
    let before = memory(&broker);
    let mut peers: Vec<Client> = (0..103).map(|_| connect(&broker)).collect();
    let (verbose, deaf) = peers.split_at_mut(100);
    let begin = SaslHandshakeRequest::default().with_mechanism(text("SCRAM-SHA-256"));
    let first = format!("n,,n=admin,r={}", "x".repeat(31_000));
    let first = SaslAuthenticateRequest::default().with_auth_bytes(first.into());
    for peer in verbose {
        assert_eq!(peer.call(1, &begin).error_code, 0);
        peer.send(2, &first);
    }
    // The system holds some megabytes of answers for each connection: these are more.
    let api_versions = b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff".repeat(40_000);
    deaf.iter_mut().for_each(|peer| peer.offer_bytes(&api_versions));
    let mut most = before;
    broker.wait_for("the end of their time", || {
        most = most.max(memory(&broker));
        broker.said().contains("authentication timed out")
    });
    assert!(most - before <= peers.len() * 64 + 4096, "{} peers hold {} KiB", peers.len(), most - before);
}

/// A broker at which clients log in over TLS.
fn start_over_tls(files: &Files, authority: &Authority) -> Broker {
    let keystore = files.write("keystore.pem", authority.issue("broker").pem());
    let settings = [
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", keystore.as_str()),
        ("sasl.enabled.mechanisms", "OAUTHBEARER"),
        UNSIGNED_TOKENS,
    ];
    options(&["PLAINTEXT", "SASL_SSL"], &settings).start()
}

#[test]
fn a_token_that_fills_the_longest_request_is_taken_over_tls() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let broker = start_over_tls(&files, &authority);
    let claims = format!(r#"{{"sub":"alice","exp":9999999999,"groups":"{}"}}"#, "x".repeat(24_400));
    let token = format!("{}.{}.", base64(br#"{"alg":"none"}"#), base64(claims.as_bytes()));
    assert!((32_500..32_700).contains(&token.len()), "{}", token.len());
    let mut client = over_tls(address_of(&broker, "SASL_SSL"), authority.client(None));
    let answer = log_in(&mut client, &Credentials::Bearer(token.into()));
    assert_eq!((answer.error_code, &answer.auth_bytes[..]), (0, &b""[..]));
    assert!(serves(&mut client));
}

#[test]
fn who_stops_within_a_long_login_over_tls_holds_little_memory() {
    const PEERS: usize = 200;
    let (files, authority) = (Files::new(), Authority::new("test"));
    let broker = start_over_tls(&files, &authority);
    let (address, config) = (address_of(&broker, "SASL_SSL"), authority.client(None));
    handshake(address, &config).unwrap();
    let request = [&(32 * 1024 - 4u32).to_be_bytes()[..], &[0; 32 * 1024 - 4]].concat();
    let begin = |_| {
        let mut stream = TcpStream::connect(address).unwrap();
        let mut tls = ClientConnection::new(config.clone(), ServerName::try_from("localhost").unwrap()).unwrap();
        while tls.is_handshaking() {
            tls.complete_io(&mut stream).unwrap();
        }
        tls.writer().write_all(&request).unwrap();
        let mut records = Vec::new();
        while tls.wants_write() {
            tls.write_tls(&mut records).unwrap();
        }
        // The last record lacks its end.
        stream.write_all(&records[..records.len() - 1]).unwrap();
        stream
    };
    let before = memory(&broker);
    let peers: Vec<TcpStream> = (0..PEERS).map(begin).collect();
    let mut most = before;
    broker.wait_for("the end of their time", || {
        most = most.max(memory(&broker));
        broker.said().contains("authentication timed out")
    });
    assert!(most - before <= PEERS * 64 + 4096, "{} peers hold {} KiB", peers.len(), most - before);
}

/// A set of keys; a token that its key has signed for alice, to be used with `kafka`; and one to be used with `others`.
const KEYS: &str = r#"{"keys":[{"kty":"EC","x":"uFeTrKJ0pdaIHwg60JLHsJLYiDajbD5FnynX-j9WrH8","y":"diKNhXN5Mo8Qp90WUdS10Z-FTMzlxoV8UyW9DdNBjQY","crv":"P-256","kid":"one","alg":"ES256","use":"sig"}]}"#;
const TOKEN: &str = "eyJhbGciOiJFUzI1NiIsImtpZCI6Im9uZSJ9.eyJzdWIiOiJhbGljZSIsImF1ZCI6ImthZmthIiwiaWF0IjoxLCJleHAiOjk5OTk5OTk5OTl9.7Ol2xWx8Uiw65FL70UFtS1PztWKaYc0z3Flw-hwH_DBsE6Njda2znHuIqbfYZWLhYnKTD16HMMaYWAVr-cQgmw";
const FOREIGN: &str = "eyJhbGciOiJFUzI1NiIsImtpZCI6Im9uZSJ9.eyJzdWIiOiJhbGljZSIsImF1ZCI6Im90aGVycyIsImlhdCI6MSwiZXhwIjo5OTk5OTk5OTk5fQ.Hqqu8BZ4xb7nSOf2DKECJLRyRpjnHJobhd7v74IhEOoRlp2D7oOEV72OmIvXcUayT8CgulIKqXdic_ABvULoAw";

/// The set of somebody whose key has another name.
fn other_keys() -> String {
    KEYS.replace("\"one\"", "\"two\"")
}

/// Serves the keys, over TLS if there is a certificate; where. The first request gets the `first` set.
fn serve_keys(identity: Option<&Identity>, first: &str) -> SocketAddr {
    fn answer(mut stream: impl Read + Write, keys: &str) {
        let _ = stream.read(&mut [0; 4096]);
        let _ = write!(stream, "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{keys}", keys.len());
    }
    let config = identity.map(|Identity { chain, key }| {
        let builder = ServerConfig::builder_with_provider(Arc::new(jackdaw_security::tls::cryptography()));
        let builder = builder.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let chain = CertificateDer::pem_slice_iter(chain.as_bytes()).map(Result::unwrap).collect();
        Arc::new(builder.with_single_cert(chain, PrivateKeyDer::from_pem_slice(key.as_bytes()).unwrap()).unwrap())
    });
    let issuer = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = issuer.local_addr().unwrap();
    let mut keys = first.to_owned();
    std::thread::spawn(move || {
        for stream in issuer.incoming() {
            let mut stream = stream.unwrap();
            match &config {
                None => answer(stream, &keys),
                Some(config) => {
                    let mut tls = ServerConnection::new(config.clone()).unwrap();
                    answer(rustls::Stream::new(&mut tls, &mut stream), &keys);
                }
            }
            KEYS.clone_into(&mut keys);
        }
    });
    address
}

/// Whether who has the token is let in. A refusal is no error yet: the client is told why first.
fn is_taken(broker: &Broker, token: &str) -> bool {
    let answer = log_in(&mut connect(broker), &Credentials::Bearer(token.into()));
    answer.error_code == 0 && answer.auth_bytes.is_empty()
}

/// Comes with the token until it is taken, or is no longer.
fn wait_until_taken(broker: &Broker, expected: bool) {
    broker.wait_for("other keys", || is_taken(broker, TOKEN) == expected);
}

#[test]
fn keys_are_read_over_tls_from_who_is_trusted() {
    let (authority, files) = (Authority::new("issuer"), Files::new());
    let url = format!("https://{}/keys.json", serve_keys(Some(&authority.issue("issuer")), KEYS));
    let url = ("sasl.oauthbearer.jwks.endpoint.url", &url[..]);
    let module = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";
    let trust = format!("{module} ssl.truststore.location=\"{}\";", files.write("trust.pem", authority.pem()));
    let broker =
        start(&[url, ("listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config", &trust), AUDIENCE, ANY_ISSUER]);
    assert!(is_taken(&broker, TOKEN));
    let wary = start(&[url, AUDIENCE, ANY_ISSUER]);
    wary.wait_for_log("cannot load the OAUTHBEARER signing keys");
}

#[test]
fn a_token_is_taken_if_a_key_of_the_set_has_signed_it_for_this_cluster() {
    let url = format!("http://{}/keys.json", serve_keys(None, KEYS));
    let broker = start(&[("sasl.oauthbearer.jwks.endpoint.url", &url), AUDIENCE, ANY_ISSUER]);
    assert!(serves(&mut enter(&broker, &Credentials::Bearer(TOKEN.into())).unwrap()));
    let mut client = connect(&broker);
    let told = log_in(&mut client, &Credentials::Bearer(FOREIGN.into()));
    assert_eq!((told.error_code, &told.auth_bytes[..]), (0, &b"{\"status\":\"invalid_token\"}"[..]));
    // A login ends with the client's acknowledgement that it was told why.
    let acknowledged = SaslAuthenticateRequest::default().with_auth_bytes(vec![1].into());
    assert_eq!(client.call(2, &acknowledged).error_code, 58);
    broker.wait_for_log("its audience [\"others\"]");
    assert!(!broker.said().contains(&FOREIGN[40..]));
}

#[test]
fn keys_are_read_again_when_a_token_names_a_new_one() {
    let url = format!("http://{}/keys.json", serve_keys(None, &other_keys()));
    let broker = start(&[("sasl.oauthbearer.jwks.endpoint.url", &url), AUDIENCE, ANY_ISSUER]);
    assert!(!is_taken(&broker, TOKEN));
    wait_until_taken(&broker, true);
}

#[test]
fn keys_that_leave_their_file_count_no_more() {
    let files = Files::new();
    let url = format!("file://{}", files.write("keys.json", KEYS));
    let refresh = ("sasl.oauthbearer.jwks.endpoint.refresh.ms", "100");
    let broker = start(&[("sasl.oauthbearer.jwks.endpoint.url", &url), refresh, AUDIENCE, ANY_ISSUER]);
    assert!(is_taken(&broker, TOKEN));
    files.write("keys.json", other_keys());
    wait_until_taken(&broker, false);
    files.write("keys.json", KEYS);
    wait_until_taken(&broker, true);
}

#[test]
fn a_login_that_is_not_renewed_ends() {
    let broker = start(&[("connections.max.reauth.ms", "2500")]);
    let alice = password(Mechanism::Plain, "alice", "auch geheim");
    let mut client = connect(&broker);
    assert_eq!(log_in(&mut client, &alice).session_lifetime_ms, 2500);
    std::thread::sleep(Duration::from_millis(1100));
    assert_eq!(log_in(&mut client, &alice).session_lifetime_ms, 2500);
    assert!(serves(&mut client));
    // The broker looks at its coarse clock.
    std::thread::sleep(Duration::from_millis(4000));
    client.send(12, &MetadataRequest::default());
    assert!(client.try_recv_frame().is_none());
    broker.wait_for_log("session expired");
}

#[test]
fn a_delegation_token_stands_for_its_owner() {
    let broker = start(&[]);
    let mut alice = enter(&broker, &password(Mechanism::Plain, "alice", "auch geheim")).unwrap();
    let create = CreateDelegationTokenRequest::default().with_max_lifetime_ms(-1);
    let created = alice.call(3, &create);
    assert_eq!((created.error_code, &*created.principal_name), (0, "alice"));
    let token = Credentials::Password {
        mechanism: Mechanism::ScramSha256,
        name: created.token_id.to_string(),
        password: base64(&created.hmac).into(),
        is_token: true,
    };
    let mut by_token = enter(&broker, &token).unwrap();
    assert!(serves(&mut by_token));
    assert_eq!(by_token.call(3, &create).error_code, 64, "a token is not for getting others");
    assert_eq!(broker.client().call(3, &create).error_code, 64, "nor does who has not logged in get one");
    let described = alice.call(3, &DescribeDelegationTokenRequest::default().with_owners(None));
    assert_eq!((described.tokens.len(), &described.tokens[0].hmac), (1, &created.hmac));
    let expire = ExpireDelegationTokenRequest::default().with_hmac(created.hmac.clone()).with_expiry_time_period_ms(-1);
    let mut admin = enter(&broker, &password(Mechanism::Plain, "admin", "geheim")).unwrap();
    assert_eq!(admin.call(2, &expire).error_code, 63, "it is not theirs");
    assert_eq!(alice.call(2, &expire).error_code, 0);
    assert_eq!(alice.call(2, &expire).error_code, 62);
    assert_eq!(enter(&broker, &token).err(), Some(58));
}

#[test]
fn reauthentication_with_a_token_loses_the_permissions_of_the_password() {
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let broker = start(&[authorizer, ("super.users", "User:admin")]);
    let mut admin = enter(&broker, &password(Mechanism::ScramSha256, "admin", "geheim")).unwrap();
    let create = CreateDelegationTokenRequest::default().with_max_lifetime_ms(-1);
    let created = admin.call(3, &create);
    let token = Credentials::Password {
        mechanism: Mechanism::ScramSha256,
        name: created.token_id.to_string(),
        password: base64(&created.hmac).into(),
        is_token: true,
    };
    assert_eq!(log_in(&mut admin, &token).error_code, 0);
    assert_eq!(admin.call(3, &create).error_code, 64);

    let mut admin = enter(&broker, &password(Mechanism::Plain, "admin", "geheim")).unwrap();
    let expire = ExpireDelegationTokenRequest::default().with_hmac(created.hmac.clone()).with_expiry_time_period_ms(-1);
    assert_eq!(admin.call(2, &expire).error_code, 0);
    for event in [
        "authenticated with SCRAM-SHA-256 on listener SASL_PLAINTEXT".to_owned(),
        format!("created delegation token {} of User:admin", created.token_id),
        format!("expired delegation token {} of User:admin", created.token_id),
    ] {
        broker.wait_for_log(&format!("Principal = User:admin from host = 127.0.0.1 {event}"));
    }
}

#[test]
fn jwks_url_is_logged_without_its_secrets() {
    let url = format!("http://user:geheim@{}/keys.json?key=geheim", serve_keys(None, "no keys"));
    let broker = start(&[("sasl.oauthbearer.jwks.endpoint.url", &url), AUDIENCE, ANY_ISSUER]);
    broker.wait_for_log("cannot load the OAUTHBEARER signing keys");
    assert!(broker.said().contains("/keys.json") && !broker.said().contains("geheim"), "{}", broker.said());
}

#[test]
fn custom_class_that_restricts_access_fails_startup() {
    let errors = startup_errors(&[("principal.builder.class", "org.example.Builder"), UNSIGNED_TOKENS]);
    assert!(errors.contains("principal.builder.class=org.example.Builder"), "{errors}");
}

#[test]
fn misspelled_jwks_setting_fails_startup() {
    for more in [&[][..], &[AUDIENCE, UNSIGNED_TOKENS]] {
        let errors = startup_errors(&[&[("sasl.oauthbearer.jwks.endpoint.uri", "file:///keys.json")], more].concat());
        assert!(errors.contains("may be a misspelling of sasl.oauthbearer.jwks.endpoint.url"), "{errors}");
    }
}

#[test]
fn misspelled_issuer_setting_fails_startup() {
    let keys = ("sasl.oauthbearer.jwks.endpoint.url", "file:///keys.json");
    let errors = startup_errors(&[keys, AUDIENCE, ("sasl.oauthbearer.expected.isuer", "me")]);
    assert!(errors.contains("may be a misspelling of sasl.oauthbearer.expected.issuer"), "{errors}");
}

/// Why a broker with OAUTHBEARER and these settings does not start.
fn startup_errors(settings: &[(&str, &str)]) -> String {
    let options = options(&["PLAINTEXT", LISTENER], settings).set("sasl.enabled.mechanisms", "OAUTHBEARER");
    String::from_utf8(options.refused().stderr).unwrap()
}

fn base64(bytes: &[u8]) -> String {
    const DIGITS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let digits = |group: &[u8]| {
        let bits = group.iter().fold(0u32, |bits, byte| bits << 8 | u32::from(*byte)) << (8 * (3 - group.len()));
        let text = (0..4).map(|at| char::from(DIGITS[(bits >> (18 - 6 * at) & 63) as usize]));
        text.take(group.len() + 1).chain("==".chars()).take(4).collect::<String>()
    };
    bytes.chunks(3).map(digits).collect()
}

/// Three nodes that log in at each other for everything.
pub(crate) fn nodes(mechanism: &str, jaas: &str) -> ClusterOptions {
    let map = "PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT";
    ClusterOptions::nodes(3)
        .separate_listeners()
        .set("listener.security.protocol.map", map)
        .set("sasl.enabled.mechanisms", mechanism)
        .set("sasl.mechanism.inter.broker.protocol", mechanism)
        .set("sasl.mechanism.controller.protocol", mechanism)
        .set("sasl.jaas.config", jaas)
        // Nodes log in again while they work.
        .set("connections.max.reauth.ms", 3000)
        .argument("--add-scram")
        .argument(ADMIN)
}

/// A topic whose records all of these have, one of which dies and comes back.
fn keep_records(nodes: ClusterOptions) {
    let mut cluster = nodes.start();
    let batch = Batch::of(["v"]);
    cluster.create_topic("t", 1, 3, &[("min.insync.replicas", "3")]);
    cluster.produce("t", 0, &batch);
    cluster.kill(1);
    cluster.start_node(1);
    cluster.wait_isr("t", 0, &[1, 2, 3]);
    cluster.produce("t", 0, &batch);
    // A controller serves this request, but only after authentication.
    let mut unauthenticated = Client::connect(cluster.controller_address(2));
    unauthenticated.send(3, &DescribeAclsRequest::default());
    assert!(unauthenticated.try_recv_frame().is_none());
}

#[test]
fn the_nodes_of_a_cluster_log_in_at_each_other_by_plain() {
    keep_records(nodes("PLAIN", USERS));
}

#[test]
fn the_nodes_of_a_new_cluster_log_in_at_each_other_by_scram() {
    let module = "org.apache.kafka.common.security.scram.ScramLoginModule";
    keep_records(nodes("SCRAM-SHA-256", &format!("{module} required username=\"admin\" password=\"geheim\";")));
}

#[test]
fn the_nodes_of_a_cluster_log_in_at_each_other_by_tokens() {
    let files = Files::new();
    let module = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;";
    let nodes = nodes("OAUTHBEARER", module)
        .set("sasl.oauthbearer.jwks.endpoint.url", format!("file://{}", files.write("keys.json", KEYS)))
        .set(AUDIENCE.0, AUDIENCE.1)
        .set(ANY_ISSUER.0, ANY_ISSUER.1)
        .set("sasl.oauthbearer.token.endpoint.url", format!("file://{}", files.write("token", TOKEN)));
    keep_records(nodes);
}

#[test]
fn nodes_without_a_token_endpoint_authenticate_with_unsigned_tokens() {
    let module = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";
    keep_records(nodes("OAUTHBEARER", &format!("{module} required unsecuredLoginStringClaim_sub=\"admin\";")));
}
