//! Certificates, revocation lists, keys and keystores. Jackdaw writes none of them, so the seeds are test fixtures.

use base64::prelude::{BASE64_STANDARD, Engine};
use jackdaw_security::tls::{Settings, explain, fuzzing, key_cost, names, store};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN, digest};

use crate::input::{join, split};

/// A revocation list, a CA certificate, and a peer's chain, in DER.
const CHAIN: u8 = 0;
/// A label and its DER, for each section of a PEM keystore.
const SECTIONS: u8 = 1;
/// A PEM or PKCS12 file with an empty password.
const STORE: u8 = 2;
const JKS: u8 = 3;

const JKS_PASSWORD: &str = "secret";
const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../security/tests/fixtures/tls/generated");

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let read = |name: &str| std::fs::read(format!("{FIXTURES}/{name}")).expect("the fixture exists");
    let (pkcs12, list) = (read("empty-password.p12"), read("team.crl"));
    let list = sections(&list).pop().unwrap_or(list);
    let authorities = store::trusted(&read("cas.pem"), None).expect("the fixture is valid");
    // The MAC is optional, so a store without it needs no repair. The indefinite length selects the BER reader.
    let mac_at = 11 + usize::from(u16::from_be_bytes([pkcs12[9], pkcs12[10]]));
    let without_mac = [&[0x30, 0x80], &pkcs12[4..mac_at], &[0, 0]].concat();
    let mut seeds = vec![join(JKS, &[read("several.jks")])];
    seeds.extend([pkcs12, without_mac, read("empty-password.pem")].map(|file| join(STORE, &[file])));
    for entry in std::fs::read_dir(FIXTURES).expect("the fixtures exist").flatten() {
        let file = read(&entry.file_name().to_string_lossy());
        let Ok(chain) = store::trusted(&file, None) else { continue };
        seeds.push(join(SECTIONS, &sections(&file)));
        for authority in &authorities {
            let mut parts = vec![&[][..], authority];
            parts.extend(chain.iter().map(|certificate| &certificate[..]));
            seeds.push(join(CHAIN, &parts));
            parts[0] = &list;
            seeds.push(join(CHAIN, &parts));
        }
    }
    seeds
}

/// The label and the DER of each section of a PEM file.
fn sections(pem: &[u8]) -> Vec<Vec<u8>> {
    let section = |text: &str| {
        let mut pieces = text.split("-----");
        Some([pieces.next()?.as_bytes().to_vec(), BASE64_STANDARD.decode(pieces.next()?.replace('\n', "")).ok()?])
    };
    String::from_utf8_lossy(pem).split("-----BEGIN ").skip(1).filter_map(section).flatten().collect()
}

pub(crate) fn run(input: &[u8]) {
    let (mode, parts) = split(input);
    match (mode, &parts[..]) {
        (CHAIN, &[list, authority, peer, ref intermediates @ ..]) => {
            let peer = peer.into();
            _ = names::subject(&peer);
            let now = names::validity(&peer).map_or(0, |(from, _)| from + 60);
            let intermediates: Vec<_> = intermediates.iter().map(|&der| der.into()).collect();
            for result in fuzzing::verify(&peer, &intermediates, vec![authority.to_vec().into()], list, now) {
                _ = result.map_err(|error| explain(&error));
            }
            let [untrusted, _] = fuzzing::verify(&peer, &intermediates, Vec::new(), &[], now);
            assert!(untrusted.is_err(), "an empty truststore accepted a chain");
        }
        (SECTIONS, sections) => {
            let section = |[label, der]: &[&[u8]; 2]| {
                let label = String::from_utf8_lossy(label);
                format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64_STANDARD.encode(der))
            };
            open(sections.as_chunks().0.iter().map(section).collect::<String>().as_bytes(), "");
        }
        (STORE, [file]) => open(file, ""),
        (JKS, [file]) => {
            let body = &file[..file.len().saturating_sub(SHA1_OUTPUT_LEN)];
            let password: Vec<u8> = JKS_PASSWORD.encode_utf16().flat_map(u16::to_be_bytes).collect();
            let checksum = digest(&SHA1_FOR_LEGACY_USE_ONLY, &[&password[..], b"Mighty Aphrodite", body].concat());
            open(&[body, checksum.as_ref()].concat(), JKS_PASSWORD);
        }
        _ => {}
    }
}

/// Loads a file as the keystore and the truststore of a listener.
fn open(file: &[u8], password: &str) {
    if key_cost::check_pem(file).is_err() {
        return;
    }
    let values = [
        ("ssl.keystore.location", "file"),
        ("ssl.keystore.password", password),
        ("ssl.truststore.location", "file"),
        ("ssl.truststore.password", password),
        ("ssl.client.auth", "required"),
    ];
    _ = Settings::new(values, |_| Ok(file.to_vec())).server().map_err(|error| error.to_string());
}
