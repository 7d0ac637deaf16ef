use std::collections::BTreeSet;

use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::acl::index::tests::acls;

fn filter() -> impl Strategy<Value = Filter> {
    let (literal, prefixed) = (PatternFilter::Is(PatternType::Literal), PatternFilter::Is(PatternType::Prefixed));
    let pattern = select(vec![PatternFilter::Any, PatternFilter::Match, literal, prefixed]);
    let resource_type = option::of(select(&ResourceType::ALL[..3]));
    let texts = (option::of("[ab*]{1,2}"), option::of("User:(alice|bob|\\*)|alice"), option::of("\\*|10\\.0\\.0\\.1"));
    (resource_type, pattern, texts).prop_map(|(resource_type, pattern, (resource, principal, host))| Filter {
        resource_type,
        resource,
        pattern,
        principal,
        host,
        ..Filter::any()
    })
}

fn exactly(acl: &Acl) -> Filter {
    Filter {
        resource_type: Some(acl.resource_type),
        resource: Some(acl.resource.clone()),
        pattern: PatternFilter::Is(acl.pattern),
        principal: Some(acl.principal.to_string()),
        host: Some(acl.host.clone()),
        operation: Some(acl.operation),
        permission: Some(acl.permission),
    }
}

proptest! {
    #[test]
    fn a_lookup_finds_what_a_scan_finds(
        kept in acls(),
        removed in acls(),
        filters in proptest::collection::vec(filter(), 16),
    ) {
        let all = (0..).map(Uuid::from_u128).zip(kept.iter().chain(&removed).cloned().map(Arc::new));
        let (all, mut lookup): (Vec<_>, _) = (all.collect(), Lookup::default());
        all.iter().for_each(|(id, acl)| lookup.insert(*id, acl));
        all[kept.len()..].iter().for_each(|(id, acl)| lookup.remove(*id, acl));
        for filter in filters.into_iter().chain(all.iter().map(|(_, acl)| exactly(acl))) {
            let scanned = all[..kept.len()].iter().filter(|(_, acl)| filter.matches(acl));
            let expected: BTreeSet<Uuid> = scanned.map(|(id, _)| *id).collect();
            let mut found: Vec<Uuid> = lookup.find(&filter).map(|(id, _)| id).collect();
            found.sort();
            prop_assert_eq!(found, Vec::from_iter(expected), "{:?}", filter);
        }
        for (_, acl) in &all {
            prop_assert_eq!(lookup.contains(acl), kept.contains(acl));
        }
    }
}

#[test]
fn a_filter_with_exact_names_visits_only_the_acls_that_it_matches() {
    let plain = Acl { resource: "t".into(), principal: Principal::user("u"), host: "h".into(), ..least() };
    let of_resource = |n| Acl { resource: format!("t{n}"), ..plain.clone() };
    let of_principal = |n| Acl { principal: Principal::user(format!("u{n}")), ..plain.clone() };
    let of_host = |n| Acl { host: format!("h{n}"), ..plain.clone() };
    let mut lookup = Lookup::default();
    for acl in (0..1_000).flat_map(|n| [of_resource(n), of_principal(n), of_host(n)]) {
        lookup.insert(Uuid::nil(), &Arc::new(acl));
    }
    let visited = |filter: Filter| lookup.candidates(&filter).count();
    assert_eq!([of_resource(7), of_principal(7), of_host(7)].map(|acl| visited(exactly(&acl))), [1; 3]);
    assert_eq!(visited(exactly(&of_resource(1_000))), 0);
    assert_eq!(visited(Filter { resource: Some("t7".into()), ..Filter::any() }), 1);
    assert_eq!(visited(Filter { principal: Some("User:u7".into()), ..Filter::any() }), 1);
    assert_eq!(visited(Filter::any()), 3_000);
}
