#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_broker_core::config::testing::config;

use super::*;

const DAY: i64 = 86_400_000;

fn tokens() -> Tokens {
    let secret_key = Some("key".into());
    Tokens::new(&DelegationTokens { secret_key, max_lifetime_ms: 7 * DAY, expiry_time_ms: DAY, check_interval_ms: 1 })
}

fn user(name: &str) -> Principal {
    Principal::user(name)
}

fn apply(access: &mut Access, record: &Record) {
    let Record::AccessChanged { change } = record else { panic!("{record:?}") };
    access.apply(change);
}

#[test]
fn a_token_lives_as_long_as_it_is_renewed_and_no_longer_than_its_greatest_age() {
    let (tokens, mut access) = (tokens(), Access::default());
    let renewers = vec![user("renewer")];
    let (described, record) = tokens.create((user("alice"), user("admin")), renewers, 2 * DAY, 0).unwrap();
    assert_eq!((described.token.expiry_ms, described.token.max_ms), (DAY, 2 * DAY));
    apply(&mut access, &record);
    let renew =
        |who, period, now| tokens.renew(&access.tokens, &user(who), (&described.hmac, period), now).map(|it| it.0);
    assert_eq!(renew("alice", 10, 5), Ok(15));
    assert_eq!(renew("renewer", -1, DAY), Ok(2 * DAY));
    assert_eq!(renew("admin", -1, DAY), Err(Refused::NotTheirs));
    assert_eq!(renew("alice", -1, DAY + 1), Err(Refused::Expired));
    assert_eq!(sweep(&access, DAY), []);
    let swept = sweep(&access, DAY + 1);
    apply(&mut access, &swept[0]);
    assert!(access.tokens.is_empty());
}

#[test]
fn no_token_may_become_older_than_is_set() {
    let config = config(&[("delegation.token.secret.key", "key"), ("delegation.token.max.lifetime.ms", "5")]);
    let tokens = Tokens::new(&config.sasl.delegation_tokens);
    let (described, _) = tokens.create((user("alice"), user("alice")), Vec::new(), DAY, 0).unwrap();
    assert_eq!((described.token.expiry_ms, described.token.max_ms), (5, 5));
}

#[test]
fn a_node_with_another_secret_key_knows_no_token_of_this_one() {
    let of = |key| Tokens::new(&config(&[("delegation.token.secret.key", key)]).sasl.delegation_tokens);
    let mut access = Access::default();
    let (described, record) = of("key").create((user("alice"), user("alice")), Vec::new(), 0, 0).unwrap();
    apply(&mut access, &record);
    let renew = |key| of(key).renew(&access.tokens, &user("alice"), (&described.hmac, 10), 5).map(|it| it.0);
    assert_eq!([renew("key"), renew("other")], [Ok(15), Err(Refused::NotFound)]);
}

#[test]
fn who_has_no_part_in_a_token_neither_ends_nor_sees_it() {
    let (tokens, mut access) = (tokens(), Access::default());
    let (described, record) = tokens.create((user("alice"), user("admin")), Vec::new(), 0, 0).unwrap();
    apply(&mut access, &record);
    let expire = |who, period, hmac| tokens.expire(&access.tokens, &user(who), (hmac, period), 5).map(|it| it.0);
    assert_eq!(expire("eve", -1, &described.hmac), Err(Refused::NotTheirs));
    assert_eq!(expire("alice", -1, b"guess"), Err(Refused::NotFound));
    assert_eq!(expire("alice", 10, &described.hmac), Ok(15));
    assert_eq!(expire("alice", -1, &described.hmac), Ok(5));
    let seen = |who: &str, owners: Option<&[Principal]>| {
        tokens.describe(&access.tokens, &user(who), owners, |_, _| false).unwrap().len()
    };
    assert_eq!((seen("alice", None), seen("admin", None), seen("eve", None)), (1, 1, 0));
    assert_eq!((seen("alice", Some(&[user("eve")])), seen("alice", Some(&[user("alice")]))), (0, 1));
}

#[test]
fn without_a_secret_key_there_are_no_tokens() {
    let tokens = Tokens::new(&DelegationTokens::default());
    let created = tokens.create((user("a"), user("a")), Vec::new(), 0, 0);
    assert_eq!(created.unwrap_err(), Refused::Disabled);
    let odd = Principal { kind: "Group".to_owned(), name: "a".to_owned() };
    for (owner, renewers) in [(user("a"), vec![odd.clone()]), (odd, Vec::new())] {
        let created = self::tokens().create((owner, user("a")), renewers, 0, 0);
        assert_eq!(created.unwrap_err(), Refused::NoUser);
    }
}
