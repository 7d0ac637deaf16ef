//! TLS listeners, and who is turned away from them.

use std::process::Command;
use std::time::{Duration, Instant};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::{binary, repository};
use jackdaw_test_support::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_test_support::messages::{
    DescribeConfigsRequest, FetchRequest, IncrementalAlterConfigsRequest, MetadataRequest,
    incremental_alter_configs_request,
};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Broker, Client, ClusterOptions, commands};
use rcgen::{CertificateParams, DnType, KeyPair, date_time_ymd};
use rustls::crypto::ring::kx_group::{SECP256R1, SECP384R1, X25519};
use rustls::crypto::{CryptoProvider, SupportedKxGroup};
use rustls::{NamedGroup, ProtocolVersion};

use crate::support::{Authority, Files, Identity, address_of, handshake, options, over_tls, start};

const BOTH: &[&str] = &["PLAINTEXT", "SSL"];

/// A broker whose certificate this authority signed, with these settings more.
pub(crate) fn with_certificate(files: &Files, authority: &Authority, settings: &[(&str, &str)]) -> Broker {
    let keystore = files.write("keystore.pem", authority.issue("broker").pem());
    let truststore = files.write("truststore.pem", authority.pem());
    let of_all = [
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", keystore.as_str()),
        ("ssl.truststore.type", "PEM"),
        ("ssl.truststore.location", truststore.as_str()),
    ];
    start(BOTH, &[&of_all[..], settings].concat())
}

fn count(broker: &Broker, words: &str) -> usize {
    broker.said().matches(words).count()
}

/// Waits until new connections get this certificate.
fn wait_for_certificate(broker: &Broker, authority: &Authority, wanted: &Identity) {
    broker.wait_for("the new certificate", || {
        let shown = handshake(address_of(broker, "SSL"), &authority.client(None)).unwrap();
        shown.peer_certificates().unwrap()[0] == wanted.certificate()
    });
}

#[test]
fn records_of_every_size_go_there_and_back_over_tls() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let broker = with_certificate(&files, &authority, &[]);
    let mut client = over_tls(address_of(&broker, "SSL"), authority.client(None));
    requests::create_topic(&mut client, "t", 1);
    let values: Vec<Vec<u8>> = [1, 16_000, 17_000, 900_000].map(|len| vec![b'x'; len]).into();
    for value in &values {
        requests::produce(&mut client, "t", 0, &Batch::of([value]));
    }
    let read = requests::read_all(&mut client, "t", 0);
    assert_eq!(read.iter().map(|record| record.text().len()).collect::<Vec<_>>(), [1, 16_000, 17_000, 900_000]);
    let mut plain = broker.client();
    assert_eq!(requests::read_all(&mut plain, "t", 0).len(), 4);
    let all = requests::fetch_request("t", 0, 0, 0, 0);
    let [encrypted, from_file] =
        [&mut client, &mut plain].map(|client| requests::fetched(&client.call(requests::FETCH, &all)));
    assert!(encrypted.len() > 900_000 && encrypted == from_file);
}

#[test]
fn the_metrics_have_the_expiry_of_the_certificate() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let identity = authority.issue_with("broker", |params| params.not_after = date_time_ymd(2100, 1, 1));
    let keystore = files.write("keystore.pem", identity.pem());
    let broker = start(BOTH, &[("ssl.keystore.type", "PEM"), ("ssl.keystore.location", keystore.as_str()), LISTENER]);
    broker.wait_for_log("serving Prometheus metrics");
    let expiry = Scrape::of(&broker.said()).all("jackdaw_certificate_expiry_timestamp_seconds{listener=\"SSL\"");
    assert_eq!(expiry, [4_102_444_800.0]);
}

#[test]
fn the_metrics_and_the_doctor_report_an_expired_root_and_a_rejected_renewal() {
    let (files, authority) =
        (Files::new(), Authority::with("root", |params| params.not_after = date_time_ymd(2020, 1, 1)));
    let broker = with_certificate(&files, &authority, &[LISTENER]);
    broker.wait_for_log("serving Prometheus metrics");
    let metric = |series: &str| Scrape::of(&broker.said()).get(series);
    let doctor = || {
        let address = address_of(&broker, "PLAINTEXT").to_string();
        commands::run(Command::new(binary()).args(["doctor", "-b", &address]), "").expect(1).out
    };
    let expiry = metric(r#"jackdaw_certificate_expiry_timestamp_seconds{listener="SSL",subject="CN=root"}"#);
    assert_eq!(expiry, Some(1_577_836_800.0));
    assert!(doctor().contains("CN=root is valid until 2020-01-01"), "{}", doctor());

    for (name, is_rejected) in [("renamed", true), ("broker", false)] {
        files.write("keystore.pem", authority.issue(name).pem());
        let rejected = Some(f64::from(is_rejected));
        broker.wait_for("the reload", || metric(r#"jackdaw_certificate_rejected{listener="SSL"}"#) == rejected);
        assert_eq!(doctor().contains("the new certificate is for CN=renamed"), is_rejected, "{}", doctor());
    }
}

#[test]
fn a_client_that_speaks_tls_to_a_plaintext_listener_is_turned_away_and_the_log_says_why_once() {
    let mut broker = start(&["PLAINTEXT"], &[]);
    let (address, authority) = (address_of(&broker, "PLAINTEXT"), Authority::new("test"));
    for _ in 0..3 {
        handshake(address, &authority.client(None)).unwrap_err();
    }
    assert!(broker.stop().success());
    let reason = "the peer sent a TLS handshake, but this listener is plaintext";
    assert_eq!(count(&broker, reason), 1, "{}", broker.said());
}

#[test]
fn where_a_certificate_is_required_whoever_has_no_good_one_is_refused_and_that_is_logged_once() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let rules = r"RULE:^CN=(alice|old)$/$1/";
    let settings = [("ssl.client.auth", "required"), ("ssl.principal.mapping.rules", rules)];
    let broker = with_certificate(&files, &authority, &settings);
    let address = address_of(&broker, "SSL");
    let issue = |name| authority.issue_with(name, |_| {});
    handshake(address, &authority.client(Some(&issue("alice")))).unwrap();
    let expired = authority.issue_with("old", |params| params.not_after = date_time_ymd(2020, 1, 1));
    let key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "alice");
    let self_signed = Identity { chain: params.self_signed(&key).unwrap().pem(), key: key.serialize_pem() };
    let unvouched = "not signed by a trusted CA";
    for (identity, reason) in [
        (None, "sent no certificate, but ssl.client.auth=required"),
        (Some(expired), "the peer's certificate has expired"),
        (Some(Authority::new("test").issue("alice")), unvouched),
        (Some(self_signed), unvouched),
        (Some(issue("bob")), "matches CN=bob"),
    ] {
        for _ in 0..3 {
            handshake(address, &authority.client(identity.as_ref())).unwrap_err();
        }
        broker.wait_for_log(reason);
        assert_eq!(count(&broker, reason), 1, "{}", broker.said());
    }
    let mut plain = Client::connect(address);
    plain.send_frame(b"\0\x12\0\0\0\0\0\x01\xff\xff");
    plain.expect_closed();
    broker.wait_for_log("the peer does not use TLS");
}

#[test]
fn where_a_certificate_is_requested_a_client_may_come_without_one_but_not_with_a_foreign_one() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let broker = with_certificate(&files, &authority, &[("ssl.client.auth", "requested")]);
    let address = address_of(&broker, "SSL");
    handshake(address, &authority.client(None)).unwrap();
    handshake(address, &authority.client(Some(&authority.issue("alice")))).unwrap();
    handshake(address, &authority.client(Some(&Authority::new("other").issue("alice")))).unwrap_err();
}

/// In KiB.
pub(crate) fn memory(broker: &Broker) -> usize {
    let status = std::fs::read_to_string(format!("/proc/{}/status", broker.pid())).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
    line.trim().trim_end_matches(" kB").parse().unwrap()
}

/// The first record of a hello that has 64 KiB, as it says.
fn begun_hello() -> Vec<u8> {
    [&b"\x16\x03\x01\x3f\xff\x01\x00\xff\xfb"[..], &[0; 0x3ffb]].concat()
}

#[test]
fn a_client_may_show_a_long_certificate_but_not_go_on_and_on() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let broker = with_certificate(&files, &authority, &[("ssl.client.auth", "required")]);
    let address = address_of(&broker, "SSL");
    let hosts: Vec<String> = (0..750).map(|host| format!("host-{host:04}.example.com")).collect();
    let names = CertificateParams::new(hosts).unwrap().subject_alt_names;
    let alice = authority.issue_with("alice", |params| params.subject_alt_names = names);
    assert!(alice.certificate().len() > 16 * 1024);
    handshake(address, &authority.client(Some(&alice))).unwrap();
    let mut endless = Client::connect(address);
    endless.offer_bytes(&begun_hello().repeat(2));
    endless.expect_closed();
    broker.wait_for_log("exceeded the size limit of the TLS handshake (24 KiB)");
}

#[test]
fn who_does_not_finish_the_handshake_holds_little_memory_and_goes_after_ten_seconds() {
    const PEERS: usize = 400;
    let (files, authority) = (Files::new(), Authority::new("test"));
    let broker = with_certificate(&files, &authority, &[]);
    let address = address_of(&broker, "SSL");
    handshake(address, &authority.client(None)).unwrap();
    // A hello of 64 KiB, as it says, of which as much comes as a handshake may have.
    let mut hello = begun_hello();
    hello.extend([&b"\x16\x03\x01\x1f\xf0"[..], &[0; 0x1ff0]].concat());
    let (before, begun) = (memory(&broker), Instant::now());
    let mut peers: Vec<Client> = (0..PEERS).map(|_| Client::connect(address)).collect();
    peers.iter_mut().for_each(|peer| peer.offer_bytes(&hello));
    let mut silent = Client::connect(address);
    broker.wait_for_log("the TLS handshake timed out after 10s");
    assert!(begun.elapsed() >= Duration::from_secs(9));
    let grown = memory(&broker).saturating_sub(before);
    assert!(grown <= PEERS * 64 + 4096, "{PEERS} peers hold {grown} KiB");
    peers.iter_mut().chain([&mut silent]).for_each(Client::drain);
    assert_eq!(count(&broker, "the TLS handshake timed out"), 1);
}

#[test]
fn protocols_and_cipher_suites_are_those_of_the_settings() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let mut before_1_3 = jackdaw_security::tls::cryptography();
    before_1_3.cipher_suites.retain(|suite| suite.tls13().is_none());
    let (new_client, old_client) = (authority.client(None), authority.client_with(before_1_3, None));
    let agreed = |broker: &Broker, client| {
        handshake(address_of(broker, "SSL"), client).map(|shown| shown.protocol_version().unwrap())
    };
    let broker = with_certificate(&files, &authority, &[]);
    assert_eq!(agreed(&broker, &new_client), Ok(ProtocolVersion::TLSv1_3));
    assert_eq!(agreed(&broker, &old_client), Ok(ProtocolVersion::TLSv1_2));
    let broker = with_certificate(&files, &authority, &[("ssl.enabled.protocols", "TLSv1.3")]);
    assert_eq!(agreed(&broker, &new_client), Ok(ProtocolVersion::TLSv1_3));
    agreed(&broker, &old_client).unwrap_err();
    broker.wait_for_log("no TLS protocol or cipher suite in common");
    let suites = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_AES_128_GCM_SHA256,TLS_RSA_WITH_AES_128_CBC_SHA";
    let old = [("ssl.enabled.protocols", "TLSv1.2"), ("ssl.cipher.suites", suites)];
    let broker = with_certificate(&files, &authority, &old);
    let shown = handshake(address_of(&broker, "SSL"), &new_client).unwrap();
    assert_eq!(shown.protocol_version(), Some(ProtocolVersion::TLSv1_2));
    let suite = format!("{:?}", shown.negotiated_cipher_suite().unwrap().suite());
    assert_eq!(suite, "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
}

#[test]
fn a_client_agrees_on_keys_in_the_quickest_way_that_it_knows() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let broker = with_certificate(&files, &authority, &[]);
    let agrees_by = |known: &[&'static dyn SupportedKxGroup]| {
        let provider = CryptoProvider { kx_groups: known.into(), ..jackdaw_security::tls::cryptography() };
        let shown = handshake(address_of(&broker, "SSL"), &authority.client_with(provider, None)).unwrap();
        shown.negotiated_key_exchange_group().unwrap().name()
    };
    assert_eq!(agrees_by(&[SECP384R1, X25519, SECP256R1]), NamedGroup::X25519);
    assert_eq!(agrees_by(&[SECP384R1, SECP256R1]), NamedGroup::secp256r1);
    assert_eq!(agrees_by(&[SECP384R1]), NamedGroup::secp384r1);
}

#[test]
fn a_new_certificate_is_taken_without_a_restart_and_a_bad_one_leaves_the_old() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let broker = with_certificate(&files, &authority, &[]);
    let mut open = over_tls(address_of(&broker, "SSL"), authority.client(None));
    requests::create_topic(&mut open, "t", 1);
    let second = authority.issue("broker");
    files.write("keystore.pem", second.pem());
    wait_for_certificate(&broker, &authority, &second);
    files.write("keystore.pem", Identity { key: authority.issue("broker").key, ..second.clone() }.pem());
    broker.wait_for_log("the private key does not match the first certificate");
    files.write("keystore.pem", authority.issue("somebody else").pem());
    broker.wait_for_log("the new certificate is for CN=somebody else, the one in use for CN=broker");
    wait_for_certificate(&broker, &authority, &second);
    requests::produce(&mut open, "t", 0, &Batch::of(["still open"]));
}

#[test]
fn a_new_truststore_is_taken_without_a_restart() {
    let (files, authority, other) = (Files::new(), Authority::new("test"), Authority::new("other"));
    let broker = with_certificate(&files, &authority, &[("ssl.client.auth", "required")]);
    let (address, alice) = (address_of(&broker, "SSL"), authority.client(Some(&other.issue("alice"))));
    handshake(address, &alice).unwrap_err();
    files.write("truststore.pem", authority.pem() + &other.pem());
    broker.wait_for("the new truststore", || handshake(address, &alice).is_ok());
}

#[test]
fn certificate_is_rejected_once_the_revocation_list_names_it() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let list = files.write("revoked.pem", authority.revocation_list(&[]));
    let broker = with_certificate(&files, &authority, &[("ssl.client.auth", "required"), ("ssl.crl.location", &list)]);
    let address = address_of(&broker, "SSL");
    let alice = authority.client(Some(&authority.issue_with("alice", |params| params.serial_number = Some(7.into()))));
    handshake(address, &alice).unwrap();
    files.write("revoked.pem", authority.revocation_list(&[7]));
    broker.wait_for("the new revocation list", || handshake(address, &alice).is_err());
    broker.wait_for_log("is revoked (ssl.crl.location)");
    handshake(address, &authority.client(Some(&authority.issue("bob")))).unwrap();
}

#[test]
fn keys_and_certificates_may_stand_in_the_settings_themselves() {
    let authority = Authority::new("test");
    let (own, trusted) = (authority.issue("broker"), authority.pem());
    let settings = [
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.key", own.key.as_str()),
        ("ssl.keystore.certificate.chain", own.chain.as_str()),
        ("ssl.truststore.type", "PEM"),
        ("ssl.truststore.certificates", trusted.as_str()),
        ("ssl.client.auth", "required"),
    ];
    let broker = start(BOTH, &settings);
    let address = address_of(&broker, "SSL");
    let shown = handshake(address, &authority.client(Some(&authority.issue("alice")))).unwrap();
    assert_eq!(shown.peer_certificates().unwrap()[0], own.certificate());
    handshake(address, &authority.client(Some(&Authority::new("other").issue("alice")))).unwrap_err();
}

#[test]
fn another_keystore_can_be_named_at_run_time_for_one_listener() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let broker = with_certificate(&files, &authority, &[]);
    let second = authority.issue("broker");
    let path = files.write("second.pem", second.pem());
    let mut client = broker.client();
    let node = client.call(9, &MetadataRequest::default().with_topics(Some(vec![]))).brokers[0].node_id.0;
    let mut set = |name: &str| {
        let config = incremental_alter_configs_request::AlterableConfig::default()
            .with_name(text(name))
            .with_value(Some(text(&path)));
        let resource = incremental_alter_configs_request::AlterConfigsResource::default()
            .with_resource_type(4)
            .with_resource_name(text(&node.to_string()))
            .with_configs(vec![config]);
        client.call(1, &IncrementalAlterConfigsRequest::default().with_resources(vec![resource])).responses.remove(0)
    };
    let refused = set("ssl.keystore.location").error_message.unwrap();
    assert!(refused.contains("listener.name.NAME.ssl.keystore.location"), "{refused:?}");
    assert_eq!(set("listener.name.ssl.ssl.keystore.location").error_code, 0);
    let next = handshake(address_of(&broker, "SSL"), &authority.client(None)).unwrap();
    assert_eq!(next.peer_certificates().unwrap()[0], second.certificate());
}

/// Sets a dynamic setting of one broker: the error code and its message.
pub(crate) fn set(client: &mut Client, node: i32, name: &str, value: &str) -> (i16, String) {
    requests::alter(client, &requests::alter_request(4, &node.to_string(), name, 0, Some(value)))
}

#[test]
fn dynamic_tls_settings_apply_from_the_first_connection_after_a_restart() {
    let (files, authority, removed) = (Files::new(), Authority::new("test"), Authority::new("removed"));
    let both = files.write("both.pem", authority.pem() + &removed.pem());
    let settings = [("ssl.client.auth", "required"), ("listener.name.ssl.ssl.truststore.location", both.as_str())];
    let mut broker = with_certificate(&files, &authority, &settings);
    let (alice, eve) =
        (authority.client(Some(&authority.issue("alice"))), authority.client(Some(&removed.issue("eve"))));
    handshake(address_of(&broker, "SSL"), &eve).unwrap();
    let second = authority.issue("broker");
    for (store, content) in [("keystore", second.pem()), ("truststore", authority.pem())] {
        let path = files.write(&format!("new-{store}.pem"), content);
        assert_eq!(set(&mut broker.client(), 1, &format!("listener.name.ssl.ssl.{store}.location"), &path).0, 0);
    }
    for deletes_old_keystore in [false, true] {
        assert!(broker.stop().success());
        if deletes_old_keystore {
            std::fs::remove_file(files.write("keystore.pem", "")).unwrap();
        }
        broker.start_again();
        handshake(address_of(&broker, "SSL"), &eve).unwrap_err();
        let shown = handshake(address_of(&broker, "SSL"), &alice).unwrap();
        assert_eq!(shown.peer_certificates().unwrap()[0], second.certificate());
    }
}

#[test]
fn unusable_keystore_without_a_dynamic_replacement_fails_a_restart() {
    let (files, authority, data) = (Files::new(), Authority::new("test"), tempfile::tempdir().unwrap());
    let keystore = files.write("keystore.pem", authority.issue("broker").pem());
    let options = || options(BOTH, &[("ssl.keystore.location", keystore.as_str())]).data_dir(data.path());
    assert!(options().start().stop().success());
    std::fs::remove_file(&keystore).unwrap();
    let said = String::from_utf8(options().refused().stderr).unwrap();
    assert!(said.contains(&format!("listener SSL: ssl.keystore.location={keystore}: it cannot be read")), "{said}");
}

#[test]
fn alter_configs_rejects_unusable_tls_settings_on_the_controller_and_on_other_brokers() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let nodes = ClusterOptions::nodes(3)
        .separate_listeners()
        .set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,INTERNAL:SSL,CONTROLLER:PLAINTEXT")
        .set("ssl.keystore.location", files.write("node.pem", authority.issue("node").pem()))
        .set("ssl.truststore.location", files.write("ca.pem", authority.pem()));
    let cluster = nodes.start();
    let keystore = "listener.name.internal.ssl.keystore.location";
    let rejected = [
        (keystore, "/nowhere".to_owned(), "it cannot be read"),
        (keystore, files.write("renamed.pem", authority.issue("other").pem()), "ssl.allow.dn.changes"),
        (keystore, files.write("untrusted.pem", Authority::new("other").issue("node").pem()), "handshake"),
        ("listener.name.internal.ssl.client.auth", "none".to_owned(), "restart the broker"),
    ];
    let renewed = files.write("renewed.pem", authority.issue("node").pem());
    for id in cluster.ids() {
        let mut client = cluster.client(id);
        for (name, value, reason) in &rejected {
            let (code, message) = set(&mut client, id, name, value);
            assert!(code == 42 && message.contains(reason), "node {id}, {value}: {code} {message}");
        }
        assert_eq!(set(&mut client, id, keystore, &renewed), (0, String::new()));
    }
}

#[test]
fn keystores_of_java_are_read_and_their_passwords_are_told_to_nobody() {
    let stores = repository().join("security/tests/fixtures/tls");
    let path = |name: &str| stores.join(name).to_str().unwrap().to_owned();
    for (keystore, key_password) in [("k.jks", "keypass1"), ("k.p12", "storepass")] {
        let (keystore, truststore) = (path(keystore), path("t.jks"));
        let settings = [
            ("ssl.keystore.location", keystore.as_str()),
            ("ssl.keystore.password", "storepass"),
            ("ssl.key.password", key_password),
            ("ssl.truststore.location", truststore.as_str()),
            ("ssl.truststore.password", "trustpass"),
            ("ssl.client.auth", "requested"),
        ];
        let broker = options(BOTH, &settings).environment("JACKDAW_LOG", "debug").start();
        let _ = handshake(address_of(&broker, "SSL"), &Authority::new("other").client(None)).unwrap_err();
        broker.wait_for_log("the peer does not trust the certificate of this node");
        let resource = DescribeConfigsResource::default().with_resource_type(4).with_resource_name(text("1"));
        let described = broker.client().call(4, &DescribeConfigsRequest::default().with_resources(vec![resource]));
        assert_eq!(described.results[0].error_code, 0);
        let told = format!("{described:?}{}", broker.said());
        assert!(told.contains("ssl.keystore.password"));
        for secret in ["storepass", "trustpass", "keypass1"] {
            assert!(!told.contains(secret), "{secret}");
        }
    }
}

#[test]
fn a_listener_without_a_usable_key_is_refused_at_start_with_the_setting_to_correct() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let (one, other) = (authority.issue("broker"), authority.issue("broker"));
    let mixed = files.write("mixed.pem", Identity { key: other.key, ..one }.pem());
    let java = repository().join("security/tests/fixtures/tls/k.p12").to_str().unwrap().to_owned();
    for (settings, words) in [
        (&[][..], "no private key is configured: set ssl.keystore.location"),
        (&[("ssl.keystore.location", mixed.as_str())], "the private key does not match the first certificate"),
        (&[("ssl.keystore.location", "/nowhere")], "ssl.keystore.location=/nowhere: it cannot be read"),
        (
            &[("ssl.keystore.location", java.as_str()), ("ssl.keystore.password", "secret")],
            "correct ssl.keystore.password",
        ),
        (&[("ssl.keystore.location", java.as_str())], "set ssl.keystore.password"),
    ] {
        let output = options(BOTH, settings).refused();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(said.contains("listener SSL") && said.contains(words) && !said.contains("secret"), "{said}");
    }
}

/// The batch fits in one write of rustls, so only the socket can withhold it.
#[test]
fn records_that_become_unreadable_while_they_are_encrypted_are_not_sent() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let broker = with_certificate(&files, &authority, &[]);
    let mut client = over_tls(address_of(&broker, "SSL"), authority.client(None));
    requests::create_topic(&mut client, "t", 1);
    requests::produce(&mut client, "t", 0, &Batch::of(["x".repeat(12_000)]));
    let segment = broker.data_dir().join("t-0/00000000000000000000.log");
    std::fs::File::options().write(true).open(segment).unwrap().set_len(4096).unwrap();
    let sent = client.send(11, &requests::fetch_request("t", 0, 0, 5000, 1));
    let records = client.try_recv::<FetchRequest>(11, sent).map(|response| requests::fetched(&response));
    assert!(records.unwrap_or_default().is_empty(), "zeros were served as records");
    broker.wait_for_log("taking the log directory offline");
}

#[test]
fn client_certificates_are_checked_against_the_cas_of_the_system_only_if_the_truststore_names_them() {
    let files = Files::new();
    let authority = Authority::new("public");
    let keystore = files.write("keystore.pem", authority.issue("broker").pem());
    let bundle = files.write("bundle.pem", authority.pem());
    let with = |client_auth| {
        let settings = [("ssl.keystore.location", keystore.as_str()), ("ssl.client.auth", client_auth)];
        options(BOTH, &settings).environment("SSL_CERT_FILE", &bundle)
    };
    for client_auth in ["required", "requested"] {
        let error = String::from_utf8(with(client_auth).refused().stderr).unwrap();
        assert!(error.contains("client certificates need a truststore"), "{error}");
    }
    let alice = authority.client(Some(&authority.issue("alice")));
    for options in [with("none"), with("required").set("ssl.truststore.location", &bundle)] {
        let broker = options.start();
        handshake(address_of(&broker, "SSL"), &alice).unwrap();
    }
}
