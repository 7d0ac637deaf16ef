use super::*;
use crate::Principal;

fn acl(pattern: PatternType, resource: &str) -> Acl {
    Acl {
        resource_type: ResourceType::Topic,
        resource: resource.into(),
        pattern,
        principal: Principal::user("a:b"),
        host: "10.0.0.1".into(),
        operation: Operation::Read,
        permission: Permission::Allow,
    }
}

#[test]
fn a_name_finds_its_own_rules_or_all_that_it_falls_under() {
    use PatternType::{Literal, Prefixed};
    let found = |pattern, name: &str| {
        let filter = Filter { pattern, resource: Some(name.into()), ..Filter::any() };
        let all = [acl(Literal, "orders"), acl(Prefixed, "or"), acl(Literal, "*"), acl(Prefixed, "orders")];
        all.iter().map(|acl| filter.matches(acl)).collect::<Vec<_>>()
    };
    assert_eq!(found(PatternFilter::Any, "orders"), [true, false, false, true]);
    assert_eq!(found(PatternFilter::Match, "orders"), [true, true, true, true]);
    assert_eq!(found(PatternFilter::Match, "order"), [false, true, true, false]);
    assert_eq!(found(PatternFilter::Is(Literal), "orders"), [true, false, false, false]);
    assert_eq!(found(PatternFilter::Is(Prefixed), "or"), [false, true, false, false]);
    assert_eq!(found(PatternFilter::Is(Literal), "*"), [false, false, true, false]);
}

#[test]
fn everything_that_a_filter_names_must_fit() {
    let rule = acl(PatternType::Literal, "t");
    let fits = |change: fn(&mut Filter)| {
        let mut filter = Filter::any();
        change(&mut filter);
        filter.matches(&rule)
    };
    assert!(fits(|_| {}));
    assert!(fits(|filter| filter.principal = Some("User:a:b".into())));
    assert!(!fits(|filter| filter.principal = Some("User:a".into())));
    assert!(!fits(|filter| filter.principal = Some("User:*".into())), "it names the rules for all, not those for each");
    assert!(!fits(|filter| filter.host = Some("*".into())));
    assert!(!fits(|filter| filter.operation = Some(Operation::All)));
    assert!(!fits(|filter| filter.permission = Some(Permission::Deny)));
    assert!(!fits(|filter| filter.resource_type = Some(ResourceType::Group)));
}

#[test]
fn numbers_that_stand_for_nothing_are_refused() {
    assert_eq!(Filter::from_codes(1, 1, 1, 1), Ok(Filter::any()));
    for codes in [(0, 1, 1, 1), (1, 0, 1, 1), (1, 1, 0, 1), (1, 1, 1, 0), (99, 1, 1, 1), (1, 5, 1, 1), (1, 1, 1, 4)] {
        assert!(Filter::from_codes(codes.0, codes.1, codes.2, codes.3).is_err(), "{codes:?}");
    }
}
