use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::metadata::access::Limit;

type Names<'a> = &'a [(&'a str, Option<&'a str>)];

fn rules(entries: &[(Names<'_>, &str, f64)]) -> Rules {
    let mut quotas = Quotas::default();
    for (names, key, limit) in entries {
        let entity: QuotaEntity =
            names.iter().map(|(kind, name)| ((*kind).to_owned(), name.map(str::to_owned))).collect();
        let mut limits = quotas.0.get(&entity).cloned().unwrap_or_default();
        limits.insert((*key).to_owned(), Limit(*limit));
        quotas.0.insert(entity, limits);
    }
    Rules::default().updated(&Quotas::default(), &quotas)
}

#[test]
fn the_closest_quota_wins_and_is_shared_by_all_whom_it_names_together() {
    let key = Kind::Produce.key();
    let (alice, someone) = ((USER, Some("alice")), (USER, None));
    let (app, any_app) = ((CLIENT_ID, Some("app")), (CLIENT_ID, None));
    let in_order: [(Names<'_>, (&str, &str)); 8] = [
        (&[alice, app], ("alice", "app")),
        (&[alice, any_app], ("alice", "app")),
        (&[alice], ("alice", "")),
        (&[someone, app], ("alice", "app")),
        (&[someone, any_app], ("alice", "app")),
        (&[someone], ("alice", "")),
        (&[app], ("", "app")),
        (&[any_app], ("", "app")),
    ];
    let who = Who { user: "alice", client_id: "app" };
    for first in 0..in_order.len() {
        let left: Vec<_> =
            in_order.iter().enumerate().skip(first).map(|(at, (names, _))| (*names, key, at as f64)).collect();
        let (user, client_id) = in_order[first].1;
        let found = rules(&left).find(Kind::Produce, who);
        assert_eq!(found, Some((Who { user, client_id }, first as f64)));
        assert_eq!(rules(&left).find(Kind::Fetch, who), None);
    }
    assert_eq!(rules(&[]).find(Kind::Produce, who), None);
}

#[test]
fn who_names_no_client_id_has_the_quota_of_his_user_alone() {
    let key = Kind::Fetch.key();
    let found = rules(&[(&[(CLIENT_ID, None)], key, 1.0), (&[(USER, Some("bob"))], key, 2.0)]);
    assert_eq!(found.find(Kind::Fetch, Who { user: "alice", client_id: "" }), None);
    let bob = Who { user: "bob", client_id: "" };
    assert_eq!(found.find(Kind::Fetch, bob), Some((bob, 2.0)));
}

#[test]
fn an_address_has_its_own_rate_or_that_of_its_name_or_that_of_all() {
    let rate = |address: &str| {
        let rules = rules(&[
            (&[(IP, Some("10.0.0.1"))], CONNECTION_RATE, 1.0),
            (&[(IP, Some("gate"))], CONNECTION_RATE, 2.0),
            (&[(IP, None)], CONNECTION_RATE, 3.0),
        ]);
        let is_gate = |name: &str, address: IpAddr| name == "gate" && address == IpAddr::from([10, 0, 0, 2]);
        rules.connections(address.parse().ok()?, is_gate)
    };
    assert_eq!(["10.0.0.1", "10.0.0.2", "10.0.0.3"].map(rate), [Some(1.0), Some(2.0), Some(3.0)]);
    assert_eq!(rules(&[]).connections(IpAddr::from([10, 0, 0, 1]), |_, _| true), None);
}

/// An entity with its new quotas; none removes it.
fn change() -> impl Strategy<Value = (QuotaEntity, BTreeMap<String, Limit>)> {
    let part = |kind: &'static str, names: &'static str| {
        proptest::option::of(names).prop_map(move |name| (kind.to_owned(), name))
    };
    let limits = |keys: Vec<&'static str>| {
        let limit = (1..4u8).prop_map(|limit| Limit(limit.into()));
        proptest::collection::btree_map(select(keys).prop_map(str::to_owned), limit, 0..2)
    };
    let client = (part(USER, "[ab]"), part(CLIENT_ID, "[xy]"), 0..3usize).prop_map(|(user, client_id, shape)| {
        let parts = [vec![user.clone()], vec![client_id.clone()], vec![user, client_id]];
        QuotaEntity::from_iter(parts[shape].clone())
    });
    let address = part(IP, "::1|0::1|localhost").prop_map(|part| QuotaEntity::from([part]));
    prop_oneof![(client, limits(Kind::ALL.map(Kind::key).to_vec())), (address, limits(vec![CONNECTION_RATE]))]
}

proptest! {
    #[test]
    fn rules_that_follow_changes_equal_rules_built_from_scratch(changes in proptest::collection::vec(change(), 0..40)) {
        let (mut quotas, mut rules) = (Quotas::default(), Rules::default());
        for (entity, limits) in changes {
            let before = quotas.clone();
            if limits.is_empty() {
                quotas.0.remove(&entity);
            } else {
                quotas.0.insert(entity, limits);
            }
            rules = rules.updated(&before, &quotas);
            prop_assert_eq!(&rules, &Rules::default().updated(&Quotas::default(), &quotas));
        }
    }
}
