#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use clap::Parser;

use super::*;

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    resources: Resources,
    #[command(flatten)]
    entries: Entries,
}

fn line(words: &str) -> Line {
    Line::try_parse_from(std::iter::once("acl").chain(words.split(' '))).unwrap()
}

fn rules(words: &str) -> Vec<String> {
    let line = line(words);
    line.entries.rules(&line.resources).unwrap().iter().map(ToString::to_string).collect()
}

fn refused(words: &str) -> String {
    let line = line(words);
    line.entries.rules(&line.resources).unwrap_err()
}

#[test]
fn producers_and_consumers_get_what_kafkas_tool_gives_them() {
    assert_eq!(
        rules("--allow-principal User:a --producer --topic t --transactional-id x --idempotent"),
        [
            "ALLOW WRITE on TOPIC:LITERAL:t for User:a from host *",
            "ALLOW CREATE on TOPIC:LITERAL:t for User:a from host *",
            "ALLOW DESCRIBE on TOPIC:LITERAL:t for User:a from host *",
            "ALLOW WRITE on TRANSACTIONAL_ID:LITERAL:x for User:a from host *",
            "ALLOW DESCRIBE on TRANSACTIONAL_ID:LITERAL:x for User:a from host *",
            "ALLOW IDEMPOTENT_WRITE on CLUSTER:LITERAL:kafka-cluster for User:a from host *",
        ]
    );
    assert_eq!(
        rules("--allow-principal User:a --consumer --topic t --group g --resource-pattern-type prefixed"),
        [
            "ALLOW READ on TOPIC:PREFIXED:t for User:a from host *",
            "ALLOW DESCRIBE on TOPIC:PREFIXED:t for User:a from host *",
            "ALLOW READ on GROUP:PREFIXED:g for User:a from host *",
        ]
    );
}

#[test]
fn principals_hosts_and_operations_are_combined() {
    let rules = rules(
        "--topic t --operation Read --operation describeConfigs --allow-principal User:a --allow-principal User:b \
         --allow-host ::1 --deny-principal User:*",
    );
    assert_eq!(rules.len(), 6);
    assert!(rules.contains(&"ALLOW READ on TOPIC:LITERAL:t for User:b from host ::1".to_owned()));
    assert!(rules.contains(&"DENY DESCRIBE_CONFIGS on TOPIC:LITERAL:t for User:* from host *".to_owned()));
}

#[test]
fn a_rule_is_for_an_address_and_not_for_the_name_of_a_host() {
    let check =
        |host: &str| line(&format!("--topic t --deny-principal User:* --deny-host {host}")).entries.check_hosts();
    assert!(["10.0.0.1", "::1", "10.0.0.0/8", "2001:db8::/32", "*"].iter().all(|host| check(host).is_ok()));
    assert!(check("localhost").is_err_and(|error| error.contains("\"localhost\" is not an IP address")));
}

#[test]
fn what_makes_no_rule_is_refused_with_the_way_out() {
    for (words, part) in [
        ("--topic t", "--allow-principal"),
        ("--allow-principal User:a", "--topic"),
        ("--allow-principal User:a --producer --transactional-id x", "a producer needs --topic"),
        ("--allow-principal User:a --consumer --topic t", "a consumer needs --topic and --group"),
        ("--allow-principal User:a --topic t --resource-pattern-type match", "literal or prefixed"),
        ("--allow-principal User:a --group g --operation write", "READ"),
    ] {
        assert!(refused(words).contains(part), "{words}: {}", refused(words));
    }
    assert!(Line::try_parse_from(["acl", "--allow-principal", "alice", "--topic", "t"]).is_err());
}

#[test]
fn without_a_name_all_rules_about_a_resource_go() {
    let filters = |words: &str| {
        let line = line(words);
        line.entries.filters(&line.resources)
    };
    let all = filters("--topic t --resource-pattern-type match").unwrap();
    assert_eq!((all.len(), all[0].pattern, &all[0].principal), (1, PatternFilter::Match, &None));
    let one = filters("--topic t --allow-principal User:a --operation read --resource-pattern-type any").unwrap();
    assert_eq!((one.len(), one[0].pattern, one[0].operation), (1, PatternFilter::Any, Some(Operation::Read)));
    assert!(filters("--allow-principal User:a").is_err() && filters("--topic t --operation read").is_err());
}
