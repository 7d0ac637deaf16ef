use rcgen::{
    CertificateRevocationListParams, KeyIdMethod, KeyPair, RevocationReason, RevokedCertParams, date_time_ymd,
};

use crate::tls::Settings;
use crate::tls::reload::{Active, Usage};
use crate::tls::testing::{Ca, assert_rejected, ca, connect, generated, issue, named, named_ca, settings};

/// A list that is overdue for its next update.
fn list(ca: &Ca, serial: u64, reason: RevocationReason) -> String {
    let entry = RevokedCertParams {
        serial_number: serial.into(),
        revocation_time: date_time_ymd(2020, 1, 1),
        reason_code: Some(reason),
        invalidity_date: None,
    };
    let params = CertificateRevocationListParams {
        this_update: date_time_ymd(2020, 1, 1),
        next_update: date_time_ymd(2020, 2, 1),
        crl_number: 1.into(),
        issuing_distribution_point: None,
        revoked_certs: vec![entry],
        key_identifier_method: KeyIdMethod::Sha256,
    };
    params.signed_by(ca).unwrap().pem().unwrap()
}

fn revoking(ca: &Ca, serial: u64) -> String {
    list(ca, serial, RevocationReason::KeyCompromise)
}

fn numbered(ca: &Ca, serial: u64) -> String {
    let mut params = named("node");
    params.serial_number = Some(serial.into());
    issue(ca, &params)
}

fn with_list(keystore: impl AsRef<[u8]>, truststore: impl AsRef<[u8]>, list: impl AsRef<[u8]>) -> Settings {
    let names = ["ssl.keystore.location", "ssl.truststore.location", "ssl.crl.location"];
    settings(&[(names[0], keystore.as_ref()), (names[1], truststore.as_ref()), (names[2], list.as_ref())], &[])
}

#[test]
fn revoked_clients_and_servers_are_rejected_even_if_the_truststore_lists_them() {
    let (ca, other, without_list) = (ca("ca"), ca("other"), ca("without a list"));
    let (revoked, lists) = (numbered(&ca, 200), revoking(&other, 1) + &revoking(&ca, 200));
    for truststore in [ca.pem(), ca.pem() + &revoked] {
        let of = |keystore: &str| with_list(keystore, truststore.clone() + &without_list.pem(), &lists);
        let good = of(&numbered(&ca, 1));
        connect(&of(&numbered(&without_list, 200)), &good).unwrap();
        assert_rejected(connect(&of(&revoked), &good), "is revoked");
        assert_rejected(connect(&good, &of(&revoked)), "is revoked");
    }
}

#[test]
fn version_1_list_in_der_revokes_an_intermediate_ca() {
    let (cas, below) = (generated!("cas.pem"), generated!("version-1.pem"));
    let team = String::from_utf8_lossy(below).rsplit_once("-----BEGIN").map(|(_, last)| format!("-----BEGIN{last}"));
    for truststore in [cas.to_vec(), [cas, team.unwrap().as_bytes()].concat()] {
        let of = |keystore: &[u8]| with_list(keystore, &truststore, generated!("team.crl"));
        let good = of(generated!("by-pss-key.pem"));
        connect(&good, &good).unwrap();
        assert_rejected(connect(&of(below), &good), "is revoked");
    }
}

#[test]
fn revoking_a_ca_revokes_the_certificates_below_it_in_the_truststore() {
    let (root, mut upper) = (ca("root"), named_ca("upper"));
    upper.serial_number = Some(7.into());
    let upper = Ca::signed_by(upper, KeyPair::generate().unwrap(), &root).unwrap();
    let lower = Ca::signed_by(named_ca("lower"), KeyPair::generate().unwrap(), &upper).unwrap();
    let (listed, unlisted) = (numbered(&lower, 1), numbered(&lower, 2));
    let truststore = listed.clone() + &lower.pem() + &upper.pem() + &root.pem();
    for client in [listed, unlisted] {
        let with_revoked = |serial| {
            let of = |keystore: &str| with_list(keystore, &truststore, revoking(&root, serial));
            connect(&of(&client), &of(&numbered(&root, 1)))
        };
        with_revoked(8).unwrap();
        assert_rejected(with_revoked(7), "is revoked");
    }
}

#[test]
fn removal_from_a_list_revokes_nothing() {
    let ca = ca("ca");
    let node = with_list(numbered(&ca, 1), ca.pem(), list(&ca, 1, RevocationReason::RemoveFromCrl));
    connect(&node, &node).unwrap();
}

#[test]
fn unusable_list_is_an_error_that_names_the_setting() {
    let (ca, namesake) = (ca("ca"), ca("ca"));
    let (truncated, foreign) = (&generated!("team.crl")[..100], revoking(&namesake, 1));
    for (list, reason) in [
        (&b""[..], "no certificate revocation list"),
        (ca.pem().as_bytes(), "no certificate revocation list"),
        (&ca.der()[..], "corrupt"),
        (truncated, "corrupt"),
        (foreign.as_bytes(), "not signed by the CA"),
    ] {
        let error = with_list(numbered(&ca, 1), ca.pem(), list).server().unwrap_err().to_string();
        assert!(error.starts_with("ssl.crl.location=") && error.contains(reason), "{error}");
    }
}

#[test]
fn list_is_reloaded_independently_of_the_stores() {
    let (ca, now_s) = (ca("ca"), 1_800_000_000);
    let (own, old, new) = (numbered(&ca, 1), revoking(&ca, 2), revoking(&ca, 3));
    let active = Active::new(with_list(&own, ca.pem(), &old), Usage { accepts: true, connects: true }).unwrap();
    let reloaded = |settings| active.reload(&settings, now_s).active.unwrap().settings().clone();
    assert!(reloaded(with_list("corrupt", "corrupt", &new)) == with_list(&own, ca.pem(), &new));
    let renewed = numbered(&ca, 4);
    assert!(reloaded(with_list(&renewed, ca.pem(), "corrupt")) == with_list(&renewed, ca.pem(), &old));
    let error = active.validate(with_list(&own, ca.pem(), revoking(&ca, 1)), now_s).unwrap_err();
    assert!(error.to_string().contains("is revoked"), "{error}");
}
