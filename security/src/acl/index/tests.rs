use proptest::prelude::*;

use super::*;

const HERE: &str = "10.0.0.1";
/// Subnets that contain [`HERE`].
const AROUND_HERE: [&str; 5] = ["0.0.0.0/0", "10.0.0.0/8", "10.9.9.9/8", "10.0.0.0/31", "10.0.0.1/32"];
const ELSEWHERE: [&str; 6] = ["10.0.0.2", "a host", "11.0.0.0/8", "10.0.0.2/31", "::/0", "10.0.0.0/33"];

fn rule(permission: Permission, operation: Operation, pattern: PatternType, name: &str, who: &str) -> Acl {
    Acl {
        resource_type: ResourceType::Topic,
        resource: name.into(),
        pattern,
        principal: Principal::user(who),
        host: WILDCARD.into(),
        operation,
        permission,
    }
}

fn here() -> IpAddr {
    HERE.parse().expect("an address")
}

/// Kafka's rule for one operation, over all rules: none forbids it, one allows it.
fn by_the_book(acls: &[Acl], who: &Principal, host: IpAddr, operation: Operation, name: &str) -> bool {
    let covers = |acl: &&Acl| match acl.pattern {
        PatternType::Literal => acl.resource == name || acl.resource == WILDCARD,
        PatternType::Prefixed => name.starts_with(&acl.resource),
    };
    let is_for = |acl: &&Acl| {
        (acl.principal == *who || acl.principal == Principal::user(WILDCARD))
            && (acl.host == WILDCARD || acl.host == host.to_string() || AROUND_HERE.contains(&acl.host.as_str()))
    };
    let says = |acl: &&Acl, permission| {
        let implies = permission == Permission::Allow
            && match operation {
                Operation::Describe => {
                    [Operation::Read, Operation::Write, Operation::Delete, Operation::Alter].contains(&acl.operation)
                }
                Operation::DescribeConfigs => acl.operation == Operation::AlterConfigs,
                _ => false,
            };
        acl.permission == permission && (acl.operation == operation || acl.operation == Operation::All || implies)
    };
    let of_topic = acls.iter().filter(|acl| acl.resource_type == ResourceType::Topic);
    let relevant: Vec<&Acl> = of_topic.filter(covers).filter(is_for).collect();
    !relevant.iter().any(|acl| says(acl, Permission::Deny)) && relevant.iter().any(|acl| says(acl, Permission::Allow))
}

pub(in crate::acl) fn acls() -> impl Strategy<Value = Vec<Acl>> {
    let resource_type = prop_oneof![4 => Just(ResourceType::Topic), 1 => Just(ResourceType::Group)];
    let pattern = proptest::sample::select(PatternType::ALL);
    let permission = prop_oneof![3 => Just(Permission::Allow), 1 => Just(Permission::Deny)];
    let host = prop_oneof![
        Just("*"),
        Just(HERE),
        proptest::sample::select(&AROUND_HERE[..]),
        proptest::sample::select(&ELSEWHERE[..])
    ];
    let operation = proptest::sample::select(Operation::ALL);
    let name = prop_oneof![4 => "[ab]{1,4}", 2 => "aabaabaab[ab]{0,3}", 1 => Just("*".to_owned())];
    let who = proptest::sample::select(&["*", "alice", "bob"][..]);
    let acl = (resource_type, name, pattern, who, host, operation, permission).prop_map(
        |(resource_type, resource, pattern, who, host, operation, permission)| Acl {
            resource_type,
            resource,
            pattern,
            principal: Principal::user(who),
            host: host.into(),
            operation,
            permission,
        },
    );
    proptest::collection::vec(acl, 0..24)
}

proptest! {
    #[test]
    fn removing_acls_leaves_the_index_of_the_others_and_does_not_change_a_clone(kept in acls(), added in acls()) {
        // Some ACLs are in the index twice, and one of the two is removed.
        let removed: Vec<&Acl> = added.iter().chain(kept.iter().step_by(3)).collect();
        let mut index = Index::new(removed.iter().copied().chain(&kept));
        let before = index.clone();
        removed.iter().for_each(|acl| index.remove(acl));
        let results = |index: &Index| {
            let (alice, topic) = (Principal::user("alice"), ResourceType::Topic);
            let of = |acl: &Acl| {
                let somewhere = index.allows_somewhere(&alice, here(), acl.operation, topic);
                (index.rights(&alice, here(), topic, &acl.resource), index.is_ruled(topic, &acl.resource), somewhere)
            };
            kept.iter().chain(&added).map(of).collect::<Vec<_>>()
        };
        prop_assert_eq!(results(&index), results(&Index::new(&kept)));
        prop_assert_eq!(results(&before), results(&Index::new(kept.iter().chain(&added))));
        kept.iter().for_each(|acl| index.remove(acl));
        prop_assert!(index.principals.is_empty() && index.everybody.iter().all(Patterns::is_empty));
        prop_assert!(index.ruled.iter().all(Patterns::is_empty));
    }

    #[test]
    fn the_index_says_what_the_rules_say(acls in acls(), names in proptest::collection::vec("[ab]{1,5}|aabaabaab[ab]{0,4}", 8)) {
        let index = Index::new(&acls);
        let alice = Principal::user("alice");
        for name in &names {
            let rights = index.rights(&alice, here(), ResourceType::Topic, name);
            for operation in Operation::ALL.iter().filter(|operation| **operation != Operation::All) {
                let expected = by_the_book(&acls, &alice, here(), *operation, name);
                prop_assert_eq!(rights.allows(*operation), expected, "{:?} {}", operation, name);
                let by = |permission| {
                    let mut of_it = acls.iter().filter(|acl| acl.permission == permission);
                    of_it.any(|acl| acl.decides(&alice, here(), *operation, ResourceType::Topic, name))
                };
                prop_assert_eq!(by(Permission::Allow) && !by(Permission::Deny), expected, "{:?} {}", operation, name);
                let denial = index.deciding(Permission::Deny, &alice, here(), *operation, ResourceType::Topic, name);
                prop_assert_eq!(denial.map(|acl| acl.permission), by(Permission::Deny).then_some(Permission::Deny));
                let grant = index.deciding(Permission::Allow, &alice, here(), *operation, ResourceType::Topic, name);
                let decides = grant.map(|acl| acl.decides(&alice, here(), *operation, ResourceType::Topic, name));
                prop_assert_eq!(decides, by(Permission::Allow).then_some(true));
                if expected {
                    prop_assert!(index.is_ruled(ResourceType::Topic, name));
                    prop_assert!(index.allows_somewhere(&alice, here(), *operation, ResourceType::Topic)
                        || *operation == Operation::Describe || *operation == Operation::DescribeConfigs);
                }
            }
        }
    }
}

#[test]
fn what_is_forbidden_wins_and_implies_nothing() {
    use Operation::{Alter, AlterConfigs, Describe, DescribeConfigs, Read, Write};
    let acls = [
        rule(Permission::Allow, Read, PatternType::Prefixed, "or", "alice"),
        rule(Permission::Allow, AlterConfigs, PatternType::Literal, "orders", "alice"),
        rule(Permission::Deny, Alter, PatternType::Literal, "orders", "alice"),
        rule(Permission::Deny, Operation::All, PatternType::Literal, "orders", "eve"),
        rule(Permission::Allow, Operation::All, PatternType::Literal, "*", "eve"),
    ];
    let index = Index::new(&acls);
    let may = |who: &str, operation, name: &str| {
        index.rights(&Principal::user(who), here(), ResourceType::Topic, name).allows(operation)
    };
    assert!(
        may("alice", Read, "orders") && may("alice", Describe, "orders") && may("alice", DescribeConfigs, "orders")
    );
    assert!(!may("alice", Write, "orders") && !may("alice", Alter, "orders") && !may("alice", Read, "o"));
    assert!(may("eve", Write, "order") && !may("eve", Describe, "orders"));
    assert!(!may("bob", Read, "orders"));
}

#[test]
fn an_address_has_one_identity_however_it_is_written() {
    let mut acl = rule(Permission::Allow, Operation::Read, PatternType::Literal, "t", "alice");
    for (written, comes_from) in [
        ("2001:DB8::/32", "2001:db8::7"),
        ("10.0.0.0/8", "::ffff:10.0.0.1"),
        ("0:0:0:0:0:0:0:1", "::1"),
        ("10.0.0.1", "::ffff:10.0.0.1"),
        ("::1", "::1"),
    ] {
        acl.host = written.into();
        let host = comes_from.parse().expect("an address");
        let index = Index::new([&acl]);
        let rights = index.rights(&Principal::user("alice"), host, ResourceType::Topic, "t");
        assert!(rights.allows(Operation::Read), "{written} {comes_from}");
    }
}

#[test]
fn who_may_write_somewhere_is_found_as_kafka_finds_him() {
    use Operation::Write;
    use PatternType::{Literal, Prefixed};
    use Permission::{Allow, Deny};
    let may =
        |acls: &[Acl]| Index::new(acls).allows_somewhere(&Principal::user("alice"), here(), Write, ResourceType::Topic);
    let allow = |pattern, name| rule(Allow, Write, pattern, name, "alice");
    let deny = |pattern, name| rule(Deny, Write, pattern, name, "*");
    assert!(!may(&[]));
    assert!(may(&[allow(Literal, "t")]) && may(&[allow(Prefixed, "t")]) && may(&[allow(Literal, "*")]));
    assert!(!may(&[allow(Literal, "*"), deny(Literal, "*")]) && !may(&[allow(Literal, "t"), deny(Literal, "*")]));
    assert!(!may(&[allow(Literal, "t"), deny(Literal, "t")]) && !may(&[allow(Literal, "topic"), deny(Prefixed, "to")]));
    assert!(may(&[allow(Prefixed, "to"), deny(Prefixed, "topic")]), "other names are left");
    assert!(!may(&[allow(Prefixed, "topic"), deny(Prefixed, "to")]));
    assert!(may(&[allow(Prefixed, "t"), deny(Literal, "t")]), "so are those behind it");
    assert!(!may(&[rule(Allow, Write, Literal, "t", "bob")]));
}
