use jackdaw_security::acl::{Operation, Permission};

use super::*;

#[track_caller]
fn assert_warns(warnings: &[String], expected: &str) {
    assert_eq!(warnings.len(), usize::from(!expected.is_empty()), "{warnings:?}");
    assert!(warnings.concat().contains(expected), "{warnings:?}");
}

#[test]
fn only_an_acl_that_looks_mistyped_gets_a_warning() {
    use PatternType::{Literal, Prefixed};
    use ResourceType::{Group, Topic};
    for (resource_type, resource, pattern, principal, expected) in [
        (Topic, "*", Literal, "User:*", ""),
        (Topic, "shop-", Prefixed, "User:CN=alice, O=shop", ""),
        (Group, "nightly report", Literal, "Group:ops", ""),
        (Topic, "shop-*", Literal, "User:alice", "use the name \"shop-\""),
        (Group, "shop-*", Prefixed, "User:alice", "use the name \"shop-\""),
        (Topic, "*", Prefixed, "User:alice", "only the LITERAL name"),
        (Topic, "a,b", Literal, "User:alice", "matches no topic"),
        (Topic, "shop", Literal, "user:alice", "use \"User:alice\""),
        (Topic, "shop", Literal, "User: alice", "includes its spaces"),
        (Topic, "shop", Literal, "User:User:alice", "remove \"User:\""),
        (Topic, "shop", Literal, "User:app-*", "not a wildcard"),
    ] {
        let (resource, principal, host) = (resource.to_owned(), principal.parse().unwrap(), WILDCARD.to_owned());
        let (operation, permission) = (Operation::Read, Permission::Allow);
        let acl = Acl { resource_type, resource, pattern, principal, host, operation, permission };
        assert_warns(&acl_warnings(&acl), expected);
    }
}

#[test]
fn only_a_quota_that_looks_mistyped_gets_a_warning() {
    for (kind, name, expected) in [
        (USER, None, ""),
        (USER, Some("alice"), ""),
        ("client-id", Some("user:7"), ""),
        (USER, Some("User:alice"), "remove \"User:\""),
        ("client-id", Some("*"), "the default client-id"),
    ] {
        assert_warns(&quota_warnings(&[(kind, name)]), expected);
    }
}
