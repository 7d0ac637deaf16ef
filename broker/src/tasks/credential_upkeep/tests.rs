#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_broker_core::metadata::access::{AccessChange, DelegationToken};
use jackdaw_security::Principal;

use super::*;
use crate::testing::{TestBroker, until};

#[tokio::test(flavor = "multi_thread")]
async fn a_token_that_has_expired_is_removed_at_the_next_look() {
    let test = TestBroker::start(&[("delegation.token.expiry.check.interval.ms", "1")]).await;
    let (topics, alice) = (&test.broker().topics, Principal::user("alice"));
    let (requester, renewers) = (alice.clone(), Vec::new());
    let token = DelegationToken { owner: alice, requester, renewers, issue_ms: 0, expiry_ms: 0, max_ms: 0 };
    let change = AccessChange::DelegationToken { id: "t".to_owned(), token: Some(token) };
    topics.change(|_| (vec![Record::AccessChanged { change }], ())).unwrap();
    let is_removed = || topics.change(|catalog| (Vec::new(), catalog.image().access.tokens.is_empty())).unwrap();
    until("the token to be removed", is_removed).await;
}
