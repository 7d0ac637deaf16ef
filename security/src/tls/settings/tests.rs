use rcgen::{CertificateParams, DnType, KeyPair};
use rustls::{CertificateError, Error, HandshakeKind};

use super::*;
use crate::tls::reload::handshake;

fn shake_hands(server: &Server, dialer: &Dialer) -> Result<(), Error> {
    handshake(server, dialer).map(drop)
}

#[test]
fn sessions_that_rest_on_a_certificate_are_not_resumed() {
    let own = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let (chain, key) = (own.cert.pem(), own.signing_key.serialize_pem());
    for protocol in ["TLSv1.2", "TLSv1.3"] {
        let is_resumed = |client_auth: &str, client_resumes: bool| {
            let stores = [(CHAIN, &*chain), (KEY, &*key), (TRUSTED, &*chain)];
            let values = stores.into_iter().chain([(CLIENT_AUTH, client_auth), ("ssl.enabled.protocols", protocol)]);
            let settings = Settings::new(values, |path| Err(path.to_owned()));
            let (server, mut dialer) = (settings.server().unwrap(), settings.dialer().unwrap());
            if client_resumes {
                Arc::make_mut(&mut dialer.config).resumption = Resumption::default();
            }
            handshake(&server, &dialer).unwrap();
            handshake(&server, &dialer).unwrap().handshake_kind() == Some(HandshakeKind::Resumed)
        };
        assert!(is_resumed("none", true));
        assert!(!is_resumed("required", true) && !is_resumed("requested", true));
        assert!(!is_resumed("none", false), "the dialer never resumes");
    }
}

#[test]
fn certificates_without_extensions_are_shown_and_taken_if_an_authority_has_signed_them() {
    let read = |path: &str| {
        let bytes: &[u8] = match path {
            "own.pem" => include_bytes!("../../../tests/fixtures/tls/version-1.pem"),
            "authority.pem" => include_bytes!("../../../tests/fixtures/tls/authority.pem"),
            _ => include_bytes!("../../../tests/fixtures/tls/certificate.pem"),
        };
        Ok::<_, String>(bytes.to_vec())
    };
    for protocol in ["TLSv1.2", "TLSv1.3"] {
        let of = |truststore| {
            let both = [(KEYSTORE, "own.pem"), (TRUSTSTORE, truststore), (CLIENT_AUTH, "required")];
            Settings::new(both.into_iter().chain([("ssl.enabled.protocols", protocol)]), read)
        };
        let (good, other) = (of("authority.pem"), of("certificate.pem"));
        let unknown = Err(Error::InvalidCertificate(CertificateError::UnknownIssuer));
        assert_eq!(shake_hands(&good.server().unwrap(), &good.dialer().unwrap()), Ok(()));
        assert_eq!(shake_hands(&good.server().unwrap(), &other.dialer().unwrap()), unknown);
        assert_eq!(shake_hands(&other.server().unwrap(), &good.dialer().unwrap()), unknown);
    }
}

/// With a new certificate of this name, for these hosts.
fn with_certificate(settings: &[(&str, &str)], name: &str, hosts: &[&str]) -> Settings {
    let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
    let mut params = CertificateParams::new(hosts).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    let key = KeyPair::generate().unwrap();
    let (chain, key) = (params.self_signed(&key).unwrap().pem(), key.serialize_pem());
    let own = [(CHAIN, chain.as_str()), (KEY, key.as_str())];
    Settings::new(own.into_iter().chain(settings.iter().copied()), |path| Err(path.to_owned()))
}

#[test]
fn a_truststore_is_opened_by_its_password() {
    let dialer = |password| {
        let settings = [(TRUSTSTORE, "t.p12"), ("ssl.truststore.password", password)];
        Settings::new(settings, |_| Ok(include_bytes!("../../../tests/fixtures/tls/t.p12").to_vec())).dialer()
    };
    dialer("trustpass").unwrap();
    let refused = dialer("other").unwrap_err().to_string();
    assert!(refused.contains("ssl.truststore.password"), "{refused}");
}

#[test]
fn a_certificate_for_another_name_or_fewer_hosts_takes_over_only_where_that_is_allowed() {
    let before = with_certificate(&[], "a", &["x", "y"]).certificates().unwrap();
    let check = |next: Settings| next.check_names(&next.certificates().unwrap(), &before);
    for (setting, name, hosts) in
        [("ssl.allow.dn.changes", "b", &["x", "y"][..]), ("ssl.allow.san.changes", "a", &["x"])]
    {
        let refused = check(with_certificate(&[], name, hosts)).unwrap_err();
        assert!(refused.to_string().contains(setting), "{refused}");
        check(with_certificate(&[(setting, "true")], name, hosts)).unwrap();
    }
}

#[test]
fn only_a_listener_that_requests_client_certificates_needs_a_truststore() {
    let server = |client_auth| with_certificate(&[(CLIENT_AUTH, client_auth)], "a", &["x"]).server();
    server("none").unwrap();
    for client_auth in ["required", "requested"] {
        let error = server(client_auth).unwrap_err().to_string();
        assert!(error.contains("set ssl.truststore.location"), "{error}");
    }
}

#[test]
fn a_listener_that_loses_its_truststore_trusts_no_client() {
    use crate::tls::reload::{Active, Usage};
    let own = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let chain = own.cert.pem();
    let key = own.signing_key.serialize_pem();
    let trusting = |trusted| {
        let values = [(CHAIN, &*chain), (KEY, &*key), (CLIENT_AUTH, "required"), (TRUSTED, trusted)];
        Settings::new(values, |path| Err(path.to_owned()))
    };
    let active = Active::new(trusting(&chain), Usage { accepts: true, connects: false }).unwrap();
    active.validate(trusting(""), 0).unwrap_err();
    assert!(active.restore(&trusting("")).active.unwrap().trusts_no_peer());
}
