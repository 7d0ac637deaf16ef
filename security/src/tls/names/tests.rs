use rcgen::{CertificateParams, DnType, KeyPair};

use super::*;
use crate::tls::testing::with_subject;

fn named(name: &str) -> CertificateDer<'static> {
    with_subject(&[
        (DnType::CountryName, "DE"),
        (DnType::OrganizationName, "Example"),
        (DnType::OrganizationalUnitName, "shop"),
        (DnType::CommonName, name),
    ])
}

#[test]
fn a_subject_is_written_as_java_writes_it() {
    assert_eq!(subject(&named("alice")).unwrap(), "CN=alice,OU=shop,O=Example,C=DE");
    assert_eq!(subject(&with_subject(&[(DnType::CommonName, " a,b=\"c\" ")])).unwrap(), r#"CN=\ a\,b\=\"c\"\ "#);
    let email = DnType::CustomDnType(vec![1, 2, 840, 113_549, 1, 9, 1]);
    assert_eq!(subject(&with_subject(&[(email, "a@b")])).unwrap(), "1.2.840.113549.1.9.1=#0c03614062");
}

#[test]
fn unparsable_certificate_or_extension_is_no_authority() {
    assert!(Certificate::parse(b"not a certificate").is_none());
    let mut params = CertificateParams::default();
    let basic_constraints = rcgen::CustomExtension::from_oid_content(&[2, 5, 29, 19], vec![0xff]);
    params.custom_extensions.push(basic_constraints);
    let certificate = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
    assert!(!is_authority(&Certificate::parse(certificate.der()).unwrap()));
}
