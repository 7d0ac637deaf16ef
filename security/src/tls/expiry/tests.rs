use rcgen::{CertificateParams, CertifiedIssuer, KeyPair, date_time_ymd};

use crate::tls::testing::{Ca, issue, named, named_ca, stores};

fn until(year: i32, mut params: CertificateParams) -> CertificateParams {
    params.not_after = date_time_ymd(year, 1, 1);
    params
}

fn root(name: &str, year: i32) -> Ca {
    CertifiedIssuer::self_signed(until(year, named_ca(name)), KeyPair::generate().unwrap()).unwrap()
}

fn intermediate(parent: &Ca, year: i32) -> Ca {
    CertifiedIssuer::signed_by(until(year, named_ca("issuing")), KeyPair::generate().unwrap(), parent).unwrap()
}

/// The subject and the year of the first expiry.
fn first(keystore: &str, truststore: &str) -> (String, u64) {
    let expiry = stores(keystore.as_bytes(), truststore.as_bytes(), &[]).first_expiry().unwrap();
    assert_eq!(expiry.holder, "CN=node");
    (expiry.subject, 1970 + expiry.expires_s / (365 * 86_400))
}

#[test]
fn the_first_expiry_may_be_that_of_the_certificate_its_intermediate_ca_or_its_root() {
    for (subject, years) in
        [("CN=node", [2040, 2050, 2060]), ("CN=issuing", [2050, 2040, 2060]), ("CN=root", [2050, 2060, 2040])]
    {
        let root = root("root", years[2]);
        let issuing = intermediate(&root, years[1]);
        let own = issue(&issuing, &until(years[0], named("node")));
        let expected = (subject.to_owned(), 2040);
        assert_eq!(first(&(own.clone() + &issuing.pem()), &root.pem()), expected);
        assert_eq!(first(&(own.clone() + &issuing.pem() + &root.pem()), "unusable"), expected);
        assert_eq!(first(&own, &(root.pem() + &issuing.pem())), expected);
    }
}

#[test]
fn a_ca_that_the_chain_does_not_need_is_ignored() {
    let (current, replaced, unrelated) = (root("root", 2060), root("root", 2020), root("other", 2020));
    let before_renewal = until(2020, named_ca("root")).self_signed(current.key()).unwrap();
    let cross_signed = until(2020, named_ca("root")).signed_by(current.key(), &unrelated).unwrap();
    let keystore = issue(&current, &until(2050, named("node"))) + &cross_signed.pem();
    let truststore = [replaced.pem(), before_renewal.pem(), current.pem(), unrelated.pem()].concat();
    assert_eq!(first(&keystore, &truststore), ("CN=node".to_owned(), 2050));
}

#[test]
fn a_successor_in_the_truststore_does_not_hide_the_ca_that_peers_still_need() {
    let (old, new) = (root("root", 2040), root("root", 2060));
    let keystore = issue(&old, &until(2050, named("node")));
    assert_eq!(first(&keystore, &(old.pem() + &new.pem())), ("CN=root".to_owned(), 2040));

    let issuing = intermediate(&new, 2040);
    let renewed = until(2060, named_ca("issuing")).signed_by(issuing.key(), &new).unwrap();
    let keystore = issue(&issuing, &until(2050, named("node"))) + &issuing.pem();
    assert_eq!(first(&keystore, &(new.pem() + &renewed.pem())), ("CN=issuing".to_owned(), 2040));
}
