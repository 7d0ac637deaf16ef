use rcgen::{CertificateParams, DnType, KeyPair};

use super::*;

fn certificate(attributes: &[(DnType, &str)]) -> CertificateDer<'static> {
    let mut params = CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    attributes.iter().for_each(|(kind, value)| params.distinguished_name.push(kind.clone(), *value));
    params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().clone()
}

fn named(name: &str) -> CertificateDer<'static> {
    certificate(&[
        (DnType::CountryName, "DE"),
        (DnType::OrganizationName, "Example"),
        (DnType::OrganizationalUnitName, "shop"),
        (DnType::CommonName, name),
    ])
}

#[test]
fn a_subject_is_written_as_java_writes_it() {
    assert_eq!(subject(&named("alice")).unwrap(), "CN=alice,OU=shop,O=Example,C=DE");
    assert_eq!(subject(&certificate(&[(DnType::CommonName, " a,b=\"c\" ")])).unwrap(), r#"CN=\ a\,b\=\"c\"\ "#);
    let email = DnType::CustomDnType(vec![1, 2, 840, 113_549, 1, 9, 1]);
    assert_eq!(subject(&certificate(&[(email, "a@b")])).unwrap(), "1.2.840.113549.1.9.1=#0c03614062");
}

#[test]
fn the_first_rule_that_fits_makes_the_principal() {
    let rules = r"RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/, RULE:^CN=(.*?),OU=(.*?),O=(.*?),C=(.*?)$/$1@$2/L,DEFAULT";
    let principal = |rules: &str, name: &str| Rules::parse(rules).unwrap().principal(&named(name)).unwrap().to_string();
    assert_eq!(principal(rules, "Alice"), "User:alice@shop");
    assert_eq!(principal("DEFAULT", "Alice"), "User:CN=Alice,OU=shop,O=Example,C=DE");
    assert_eq!(principal(r"RULE:CN=([^,]+),.*/\$$1$10$9/U", "Alice"), "User:$ALICEALICE0$9");
    assert_eq!(principal(r"RULE:^CN=a\/b.*$/a\/b/", "a/b"), "User:a/b");
}

#[test]
fn a_name_that_no_rule_fits_has_no_principal() {
    let error = Rules::parse("RULE:^CN=bob$/bob/").unwrap().principal(&named("alice")).unwrap_err();
    assert!(error.to_string().contains("matches CN=alice,OU=shop"), "{error}");
}

#[test]
fn what_is_no_rule_is_refused() {
    for text in ["default", "RULE:a", "RULE:a/b", "RULE:(/b/", "DEFAULT DEFAULT", "RULE:a/b/X"] {
        assert!(Rules::parse(text).is_err(), "{text}");
    }
    assert_eq!(Rules::parse(" , DEFAULT,").unwrap().rules.len(), 1);
}

#[test]
fn named_groups_are_expanded_and_an_undefined_one_yields_no_principal() {
    let principal = |rules: &str| Rules::parse(rules).unwrap().principal(&named("alice"));
    let rule = "RULE:^CN=(?<cn>[^,]+),OU=(?<unit>[^,]+)(?<none>x)?.*$/${cn}@${unit}${none}/";
    assert_eq!(principal(rule), Ok(Principal::user("alice@shop")));
    for rules in ["RULE:^CN=(?<cn>[^,]+).*$/${nc}/,DEFAULT", "RULE:^CN=(?<cn>[^,]+).*$/${cn/"] {
        assert!(principal(rules).unwrap_err().to_string().contains("does not define"), "{rules}");
    }
}

#[test]
fn unparsable_certificate_or_extension_is_no_authority() {
    assert!(!is_authority(&CertificateDer::from(&b"not a certificate"[..])));
    let mut params = CertificateParams::default();
    let basic_constraints = rcgen::CustomExtension::from_oid_content(&[2, 5, 29, 19], vec![0xff]);
    params.custom_extensions.push(basic_constraints);
    assert!(!is_authority(params.self_signed(&KeyPair::generate().unwrap()).unwrap().der()));
}
