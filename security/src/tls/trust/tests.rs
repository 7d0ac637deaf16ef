#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use super::*;

fn named(name: &str, is_ca: IsCa) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = is_ca;
    params
}

/// Whether a client and a server with this certificate are taken where that one is listed.
fn are_taken(certificate: &CertificateDer<'_>, listed: &CertificateDer<'static>) -> [bool; 2] {
    let now = UnixTime::since_unix_epoch(Duration::from_secs(1_800_000_000));
    let trust = || Trust::new(vec![listed.clone()], Revocations::default());
    let client = Clients { trust: trust(), is_required: true }.verify_client_cert(certificate, &[], now);
    let (servers, host) = (Servers { trust: trust(), checks_host: false }, ServerName::try_from("a").unwrap());
    [client.is_ok(), servers.verify_server_cert(certificate, &[], &host, &[], now).is_ok()]
}

#[test]
fn who_is_listed_vouches_for_others_only_if_he_is_an_authority() {
    for (is_ca, may_sign) in
        [(IsCa::Ca(BasicConstraints::Unconstrained), true), (IsCa::NoCa, false), (IsCa::ExplicitNoCa, false)]
    {
        let alice = CertifiedIssuer::self_signed(named("alice", is_ca), KeyPair::generate().unwrap()).unwrap();
        let admin = named("admin", IsCa::NoCa).signed_by(&KeyPair::generate().unwrap(), &alice).unwrap();
        assert_eq!(are_taken(alice.der(), alice.der()), [true, true]);
        assert_eq!(are_taken(admin.der(), alice.der()), [may_sign, may_sign]);
    }
}

#[test]
fn a_certificate_is_for_the_hosts_that_it_lists_and_without_any_for_its_common_name() {
    let is_for = |listed: &[&str], host: &str| {
        let listed: Vec<String> = listed.iter().map(|host| (*host).to_owned()).collect();
        let mut params = CertificateParams::new(listed).unwrap();
        params.distinguished_name.push(DnType::CommonName, "common");
        let certificate = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
        check_host(certificate.der(), &ServerName::try_from(host).unwrap()).is_ok()
    };
    assert!(is_for(&["listed", "127.0.0.1"], "listed") && is_for(&["listed", "127.0.0.1"], "127.0.0.1"));
    assert!(!is_for(&["listed"], "common") && !is_for(&["listed"], "127.0.0.1"));
    assert!(is_for(&[], "Common") && !is_for(&[], "other"));
}
