use rcgen::DnType;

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
fn rules_use_javas_syntax() {
    let rules = Rules::parse(r"RULE:(?i)^cn=(?!admin)(\p{Alpha}++),\QOU=shop\E.*$/$1/L,RULE:^.+$/other/").unwrap();
    for (name, principal) in [("Alice", "alice"), ("Admin", "other"), ("Jörg", "other")] {
        assert_eq!(rules.principal(&named(name)), Ok(Principal::user(principal)));
    }
}

#[test]
fn rule_that_backtracks_too_much_yields_no_principal() {
    let rules = Rules::parse(r"RULE:CN=(a|aa|(?=a)a)*\1b.*/x/,DEFAULT").unwrap();
    let error = rules.principal(&named(&"a".repeat(60))).unwrap_err();
    assert!(error.to_string().contains("backtracking limit"), "{error}");
}
