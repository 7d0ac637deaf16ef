use super::*;

fn user(rules: &str, name: &str) -> Result<String, String> {
    Rules::parse(rules)?.principal(name, Some("HOME")).map(|principal| principal.name.to_string())
}

#[test]
fn the_first_matching_rule_gives_the_user() {
    for (rules, name, expected) in [
        ("DEFAULT", "alice@HOME", "alice"),
        ("DEFAULT", "kafka/one.example@HOME", "kafka"),
        ("RULE:[1:$1@$0](.*@AWAY)s/@.*//, DEFAULT", "bob@AWAY", "bob"),
        ("RULE:[1:x$1](bob),RULE:[2:$2],DEFAULT", "bob@HOME", "bob"),
        ("RULE:[1:$1],RULE:[2:$2-$1]/U", "etl/night@AWAY", "NIGHT-ETL"),
        ("RULE:[1:$1]s/a/o/", "banana@HOME", "bonana"),
        ("RULE:[1:$1]s/a/o/g/L", "Banana@HOME", "bonono"),
        (r"RULE:[1:$1](svc\..*)s/svc\.(.*)/$1\$/L", "svc.Pay@HOME", "pay$"),
    ] {
        assert_eq!(user(rules, name).as_deref(), Ok(expected), "{rules}");
    }
}

#[test]
fn invalid_rules_and_unmapped_names_give_no_user() {
    for (rules, name, expected) in [
        ("DEFAULT", "alice@AWAY", "No rules apply to alice@AWAY"),
        ("", "alice@HOME", "No rules apply"),
        ("DEFAULT", "a/b/c@HOME", "Malformed"),
        ("DEFAULT", r"kafka\/x@HOME", "Malformed"),
        ("DEFAULT", r"alice\@HOME@AWAY", "Malformed"),
        ("DEFAULT", "WELLKNOWN/ANONYMOUS@HOME", "anonymous"),
        ("RULE:[1:$1@$0],DEFAULT", "alice@HOME", "Non-simple name alice@HOME"),
        ("RULE:[1:$2]", "alice@HOME", "only $0 to $1"),
        ("RULE:[1:$1]s/.+/$1/", "alice@HOME", "does not define"),
        ("RULE:[1:$1]/X", "alice@HOME", "Invalid rule: RULE:[1:$1]/X"),
        ("default", "alice@HOME", "Invalid rule"),
    ] {
        let error = user(rules, name).unwrap_err();
        assert!(error.contains(expected), "{rules}: {error}");
    }
}
