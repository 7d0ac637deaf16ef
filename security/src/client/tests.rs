#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";

fn read(settings: &[(&str, &str)]) -> Result<ClientSecurity, ClientSecurityError> {
    let properties = settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    ClientSecurity::new(&properties, |path| Err(format!("there is no {path}")))
}

#[test]
fn what_is_not_asked_for_is_not_done() {
    for settings in [&[][..], &[(PROTOCOL, "plaintext"), (JAAS, "nonsense"), ("ssl.keystore.location", "/nowhere")]] {
        let security = read(settings).unwrap();
        assert!(security.tls.is_none() && security.login.is_none());
    }
}

#[test]
fn a_client_logs_in_as_whom_its_login_module_names() {
    let jaas = format!("{SCRAM} required username=\"alice\" password=\"geheim\" tokenauth=true;");
    let sasl = (PROTOCOL, "SASL_PLAINTEXT");
    let security = read(&[sasl, (MECHANISM, "SCRAM-SHA-512"), (JAAS, &jaas)]).unwrap();
    let (mechanism, name, password) = (Mechanism::ScramSha512, "alice".to_owned(), "geheim".into());
    let alice = Credentials::Password { mechanism, name, password, is_token: true };
    assert_eq!(security.login, Some(Login::With(alice)));
    let security = read(&[sasl, (MECHANISM, "OAUTHBEARER"), (TOKEN_URL, "file:///run/token")]).unwrap();
    assert_eq!(security.login, Some(Login::TokenFile("/run/token".to_owned())));
}

#[test]
fn what_cannot_be_used_is_told_with_what_to_write_and_without_a_secret() {
    let sasl = (PROTOCOL, "SASL_PLAINTEXT");
    let plain = (MECHANISM, "PLAIN");
    let two = format!("{SCRAM} required username=a password=geheim; {SCRAM} required username=b password=geheim;");
    for (settings, words) in [
        (&[(PROTOCOL, "TLS")][..], "security.protocol=TLS: set it to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"),
        (&[sasl], "sasl.mechanism=GSSAPI: No serviceName defined in either JAAS or Kafka config"),
        (&[sasl, ("sasl.mechanism", "NTLM")], "sasl.mechanism=NTLM: the mechanism is not supported; set it to PLAIN"),
        (
            &[sasl, plain],
            "sasl.jaas.config is not set: write sasl.jaas.config=org.apache.kafka.common.security.plain.Plain",
        ),
        (
            &[sasl, plain, (JAAS, "a.B required password=geheim")],
            "cannot be parsed, because the entry does not end with a semicolon",
        ),
        (&[sasl, plain, (JAAS, "a.B required password=geheim;")], "has no username"),
        (&[sasl, plain, (JAAS, &two)], "names 2 login modules"),
        (&[sasl, (MECHANISM, "OAUTHBEARER"), (TOKEN_URL, "ftp://a")], "or to file:///PATH"),
        (&[sasl, (MECHANISM, "OAUTHBEARER"), (TOKEN_URL, "https://u:geheim@a")], "=https://a: a token request needs"),
        (&[(PROTOCOL, "SSL"), ("ssl.truststore.location", "/t.jks")], "ssl.truststore.location=/t.jks"),
    ] {
        let error = read(settings).unwrap_err().to_string();
        assert!(error.contains(words) && !error.contains("geheim"), "{error}");
    }
}

#[test]
fn sasl_and_a_client_certificate_are_credentials_but_a_truststore_is_not() {
    for (protocol, setting, expected) in [
        ("sasl_plaintext", "client.id", true),
        ("SASL_SSL", "client.id", true),
        ("SSL", "ssl.keystore.key", true),
        ("SSL", "ssl.keystore.location", true),
        ("SSL", "ssl.truststore.certificates", false),
        ("PLAINTEXT", "ssl.keystore.key", false),
        ("", "client.id", false),
    ] {
        let properties =
            [(PROTOCOL, protocol), (setting, "x")].map(|(name, value)| (name.to_owned(), value.to_owned()));
        assert_eq!(has_credentials(&properties.into()), expected, "{protocol} with {setting}");
    }
}
