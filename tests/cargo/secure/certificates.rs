//! Compares the client certificates that a broker accepts with those that Java accepts. The chains are generated from
//! `certificates/chains.txt`.

use std::process::Command;
use std::sync::Arc;

use jackdaw_test_support::broker::repository;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, CustomExtension, DistinguishedName, DnType, IsCa, KeyPair,
};
use rustls::ClientConfig;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::sign::{CertifiedKey, SingleCertAndKey};

use crate::support::{Authority, Files, address_of, handshake, start};

type Issued = CertifiedIssuer<'static, KeyPair>;

fn der(tag: u8, content: &[u8]) -> Vec<u8> {
    assert!(content.len() < 128);
    [&[tag, content.len() as u8][..], content].concat()
}

fn sequence(content: &[u8]) -> Vec<u8> {
    der(0x30, content)
}

fn general_name(text: &str) -> Vec<u8> {
    match text.split_once(':').unwrap() {
        ("email", name) => der(0x81, name.as_bytes()),
        ("dns", name) => der(0x82, name.as_bytes()),
        ("uri", name) => der(0x86, name.as_bytes()),
        ("ip", name) => der(0x87, &name.split(['.', '/']).map(|byte| byte.parse().unwrap()).collect::<Vec<u8>>()),
        _ => panic!("unknown name {text}"),
    }
}

fn policy(name: &str) -> Vec<u8> {
    if name == "any" { der(6, &[0x55, 0x1d, 0x20, 0]) } else { der(6, &[0x2a, 3, name.parse().unwrap()]) }
}

fn bit_string(names: &str) -> Vec<u8> {
    let bit = |name: &str| match name {
        "sign" | "client" => 0x80u8,
        "server" => 0x40,
        "encipher" => 0x20,
        "issue" => 0x06,
        _ => panic!("unknown bit {name}"),
    };
    let bits: u8 = names.split(',').map(bit).sum();
    der(3, &[bits.trailing_zeros() as u8, bits])
}

fn extension(name: &str, value: &str) -> CustomExtension {
    let each = |encode: fn(&str) -> Vec<u8>| value.split(',').flat_map(encode).collect::<Vec<u8>>();
    let number = |tag| der(tag, &[value.parse().unwrap()]);
    let subtrees = |tag| sequence(&der(tag, &each(|name| sequence(&general_name(name)))));
    let pkix = |arc, last| der(6, &[0x2b, 6, 1, 5, 5, 7, arc, last]);
    let standard = |last, content| CustomExtension::from_oid_content(&[2, 5, 29, last], content);
    match name {
        "usage" => standard(15, bit_string(value)),
        "malformed-usage" => standard(15, der(5, &[])),
        "name" => standard(17, sequence(&each(general_name))),
        "permit" => standard(30, subtrees(0xa0)),
        "exclude" => standard(30, subtrees(0xa1)),
        "policy" => standard(32, sequence(&each(|name| sequence(&policy(name))))),
        "qualified-policy" => {
            let qualifier = sequence(&[pkix(2, 1), der(0x16, b"https://ca.example")].concat());
            standard(32, sequence(&sequence(&[policy("1"), sequence(&qualifier)].concat())))
        }
        "map" => standard(33, sequence(&sequence(&each(policy)))),
        "require" => standard(36, sequence(&number(0x80))),
        "inhibit-mapping" => standard(36, sequence(&number(0x81))),
        "purpose" => standard(37, sequence(&pkix(3, if value == "server" { 1 } else { 2 }))),
        "inhibit-any" => standard(54, number(2)),
        "netscape" => CustomExtension::from_oid_content(&[2, 16, 840, 1, 113_730, 1, 1], bit_string(value)),
        "unknown" => CustomExtension::from_oid_content(&[1, 2, 3, 4], der(5, &[])),
        _ => panic!("unknown word {name}"),
    }
}

fn certificate(common_name: &str, words: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, common_name);
    for word in words.split_whitespace() {
        let subject = &mut params.distinguished_name;
        match word.split_once('=').unwrap_or((word, "")) {
            ("-", _) => {}
            ("ca", "") => params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained),
            ("ca", length) => params.is_ca = IsCa::Ca(BasicConstraints::Constrained(length.parse().unwrap())),
            ("cn", name) => subject.push(DnType::CommonName, name),
            ("email", address) => subject.push(DnType::CustomDnType(vec![1, 2, 840, 113_549, 1, 9, 1]), address),
            ("no-subject", _) => *subject = DistinguishedName::new(),
            ("expired", _) => params.not_after = rcgen::date_time_ymd(2020, 1, 1),
            (name, value) => {
                let mut extension = extension(name.trim_start_matches('!'), value);
                extension.set_criticality(name.starts_with('!'));
                params.custom_extensions.push(extension);
            }
        }
    }
    params
}

/// The client's certificate is first, and the trusted one last.
fn chain(row: usize, text: &str) -> Vec<Issued> {
    let mut chain: Vec<Issued> = Vec::new();
    for (depth, words) in text.split('>').enumerate() {
        let (params, key) = (certificate(&format!("row {row} depth {depth}"), words), KeyPair::generate().unwrap());
        let issued = match chain.first() {
            Some(issuer) => CertifiedIssuer::signed_by(params, key, issuer),
            None => CertifiedIssuer::self_signed(params, key),
        };
        chain.insert(0, issued.unwrap());
    }
    chain
}

/// A client that presents the chain without checking it.
fn presenting(chain: &[Issued], server: &Authority) -> Arc<ClientConfig> {
    let mut config = ClientConfig::clone(&server.client(None));
    let key = PrivatePkcs8KeyDer::from(chain[0].key().serialize_der());
    let key = config.crypto_provider().key_provider.load_private_key(key.into()).unwrap();
    let certified = CertifiedKey::new(chain.iter().map(|issued| issued.der().clone()).collect(), key);
    config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(certified));
    Arc::new(config)
}

#[test]
fn client_certificates_are_accepted_and_rejected_as_in_java() {
    let directory = repository().join("tests/cargo/secure/certificates");
    let table = include_str!("certificates/chains.txt").lines().filter(|it| !it.is_empty() && !it.starts_with('#'));
    let rows: Vec<_> = table.map(|line| line.split_once(' ').unwrap()).collect();
    let chains: Vec<_> = rows.iter().enumerate().map(|(row, (_, text))| chain(row, text)).collect();
    let (files, server) = (Files::new(), Authority::new("server"));
    let trusted: String = chains.iter().map(|chain| chain.last().unwrap().pem()).collect();
    let truststore = files.write("truststore.pem", trusted);

    let mut java = Command::new("java");
    java.arg("-XX:TieredStopAtLevel=1").arg(directory.join("CheckClients.java")).arg(&truststore);
    for (row, chain) in chains.iter().enumerate() {
        java.arg(files.write(&format!("{row}.pem"), chain.iter().map(Issued::pem).collect::<String>()));
    }
    let output = java.output().expect("this test needs a JDK");
    let verdicts = String::from_utf8(output.stdout).unwrap();
    assert_eq!(verdicts.lines().count(), rows.len(), "{}", String::from_utf8_lossy(&output.stderr));

    let keystore = files.write("keystore.pem", server.issue("broker").pem());
    let settings = [
        ("ssl.keystore.location", keystore.as_str()),
        ("ssl.truststore.location", truststore.as_str()),
        ("ssl.client.auth", "required"),
        ("connection.failed.authentication.delay.ms", "0"),
    ];
    let broker = start(&["PLAINTEXT", "SSL"], &settings);
    let mut wrong = Vec::new();
    for (((expected, text), chain), java) in rows.iter().zip(&chains).zip(verdicts.lines()) {
        let jackdaw = handshake(address_of(&broker, "SSL"), &presenting(chain, &server)).map(drop);
        let accepted_by = match (java == "accepted", jackdaw.is_ok()) {
            (true, true) => "both",
            (true, false) => "java",
            (false, true) => "jackdaw",
            (false, false) => "neither",
        };
        if accepted_by != *expected {
            wrong.push(format!("{expected} {text}: accepted by {accepted_by} ({java}; {jackdaw:?})"));
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
    broker.wait_for_log("has a key usage without digitalSignature");
}
