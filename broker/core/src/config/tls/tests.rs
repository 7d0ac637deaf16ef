use crate::config::testing::config;

#[test]
fn a_setting_with_the_name_of_a_listener_stands_over_that_of_all() {
    let of = |settings: &[(&str, &str)], listener: &str| {
        let all = [("listeners", "SSL://:1,OTHER://:2,PLAINTEXT://:3"), ("inter.broker.listener.name", "PLAINTEXT")];
        let map = ("listener.security.protocol.map", "SSL:SSL,OTHER:SSL,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT");
        config(&[&all[..], &[map], settings].concat()).tls_of(listener)
    };
    let (all, own) = (("ssl.client.auth", "required"), ("listener.name.other.ssl.client.auth", "none"));
    assert!(of(&[all, own], "OTHER") == of(&[("ssl.client.auth", "none")], "SSL"));
    assert!(of(&[all, own], "SSL") == of(&[all], "SSL"));
    assert!(of(&[all, own], "SSL") != of(&[all, own], "OTHER"));
    assert!(of(&[], "PLAINTEXT").is_none());
    let unchecked = ("ssl.endpoint.identification.algorithm", "");
    assert!(of(&[unchecked], "SSL") != of(&[], "SSL"), "an empty one says that hosts are not checked");
}

#[test]
fn where_clients_log_in_only_the_listeners_own_setting_asks_for_their_certificates() {
    let of = |settings: &[(&str, &str)]| {
        let login = [("listeners", "SASL_SSL://:1"), ("sasl.enabled.mechanisms", "SCRAM-SHA-256")];
        config(&[&login, settings].concat()).tls_of("SASL_SSL")
    };
    assert!(of(&[("ssl.client.auth", "required")]) == of(&[]));
    assert!(of(&[("listener.name.sasl_ssl.ssl.client.auth", "required")]) != of(&[]));
}
