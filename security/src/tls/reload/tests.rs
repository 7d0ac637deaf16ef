use rcgen::date_time_ymd;

use super::*;
use crate::tls::testing::{ca, issue, named, stores};

/// In 2027.
const NOW: u64 = 1_800_000_000;
const NODES: Usage = Usage { accepts: true, connects: true };
const OUTGOING: Usage = Usage { accepts: false, connects: true };
const CLIENTS: Usage = Usage { accepts: true, connects: false };

fn settings(keystore: &str, truststore: &str) -> Settings {
    stores(keystore.as_bytes(), truststore.as_bytes(), &[])
}

#[test]
fn renamed_expired_and_future_certificates_are_rejected_in_both_directions() {
    let ca = ca("ca");
    let (mut expired, mut future) = (named("node"), named("node"));
    (expired.not_after, future.not_before) = (date_time_ymd(2020, 1, 1), date_time_ymd(2100, 1, 1));
    for usage in [NODES, OUTGOING, CLIENTS] {
        let active = Active::new(settings(&issue(&ca, &named("node")), &ca.pem()), usage).unwrap();
        for (params, reason) in
            [(&named("other"), "ssl.allow.dn.changes"), (&expired, "expired"), (&future, "not valid for another")]
        {
            let Reloaded { active, rejected } = active.reload(&settings(&issue(&ca, params), &ca.pem()), NOW);
            assert!(active.is_none() && rejected.unwrap().to_string().contains(reason), "{usage:?}: {reason}");
        }
        let renewed = settings(&issue(&ca, &named("node")), &ca.pem());
        assert!(*active.reload(&renewed, NOW).active.unwrap().settings() == renewed);
    }
}

#[test]
fn untrusted_certificate_is_rejected_only_on_listeners_of_nodes() {
    let (ca, other) = (ca("ca"), ca("other"));
    let (own, untrusted) = (issue(&ca, &named("node")), issue(&other, &named("node")));
    let accepts = |usage, truststore: &str, new_truststore: &str| {
        let active = Active::new(settings(&own, truststore), usage).unwrap();
        active.reload(&settings(&untrusted, new_truststore), NOW).rejected.is_none()
    };
    assert!(!accepts(NODES, &ca.pem(), &ca.pem()) && !accepts(OUTGOING, &ca.pem(), &ca.pem()));
    assert!(accepts(CLIENTS, &ca.pem(), &ca.pem()));
    assert!(accepts(NODES, &ca.pem(), &(ca.pem() + &other.pem())));
    let peer = issue(&ca, &named("peer"));
    assert!(accepts(NODES, &peer, &peer), "the truststore never listed this node");
}

#[test]
fn keystore_and_truststore_are_replaced_independently() {
    let (ca, removed) = (ca("ca"), ca("removed"));
    let (own, both) = (issue(&ca, &named("node")), ca.pem() + &removed.pem());
    let active = Active::new(settings(&own, &both), NODES).unwrap();
    let reloaded = active.reload(&settings("corrupt", &ca.pem()), NOW);
    assert!(reloaded.rejected.is_some() && *reloaded.active.unwrap().settings() == settings(&own, &ca.pem()));
    let renewed = issue(&ca, &named("node"));
    let reloaded = active.reload(&settings(&renewed, "corrupt"), NOW);
    assert!(reloaded.rejected.is_some() && *reloaded.active.unwrap().settings() == settings(&renewed, &both));
}

#[test]
fn truststore_without_the_nodes_ca_is_reloaded_from_a_file_but_fails_validation() {
    let (ca, other) = (ca("ca"), ca("other"));
    let own = issue(&ca, &named("node"));
    let active = Active::new(settings(&own, &ca.pem()), NODES).unwrap();
    assert!(active.reload(&settings(&own, &other.pem()), NOW).rejected.is_none());
    let error = active.validate(settings(&own, &other.pem()), NOW).unwrap_err();
    assert!(error.to_string().contains("ssl.truststore.location"), "{error}");
}

#[test]
fn an_unusable_replacement_of_the_truststore_or_the_revocation_list_trusts_no_peer_until_it_is_repaired() {
    let ca = ca("ca");
    let (own, trusted) = (issue(&ca, &named("node")), ca.pem());
    let with = |name, replacement: Option<&str>, ciphers| {
        let values = [
            ("ssl.client.auth", "required"),
            ("ssl.keystore.location", "own"),
            ("ssl.truststore.location", "static"),
            ("ssl.cipher.suites", ciphers),
            (name, "dynamic"),
        ];
        Settings::new(values, |path| match path {
            "own" => Ok(own.clone().into()),
            "static" => Ok(trusted.clone().into()),
            _ => replacement.map(Vec::from).ok_or_else(|| "it is missing".to_owned()),
        })
    };
    let before = Active::new(with("ssl.unused", None, ""), NODES).unwrap();
    let connects =
        |server: &Active, client: &Active| handshake(server.server().unwrap(), client.dialer().unwrap()).is_ok();
    assert!(connects(&before, &before));
    for (name, ciphers) in
        [("ssl.truststore.location", ""), ("ssl.crl.location", ""), ("ssl.truststore.location", "unknown")]
    {
        let missing = with(name, None, ciphers);
        for Reloaded { active, rejected } in [before.restore(&missing), before.reload(&missing, NOW)] {
            let closed = active.unwrap();
            assert!(rejected.is_some() && !connects(&closed, &before) && !connects(&before, &closed), "{name}");
            assert!(closed.reload(&missing, NOW).active.is_none(), "{name}");
            let repaired = with("ssl.truststore.location", Some(&trusted), "");
            closed.validate(repaired.clone(), NOW).unwrap();
            assert!(connects(&closed.reload(&repaired, NOW).active.unwrap(), &before));
        }
    }
}
