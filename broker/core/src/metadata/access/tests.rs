#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_security::acl::{Operation, PatternType, Permission, ResourceType};

use super::*;
use crate::metadata::catalog::Catalog;
use crate::metadata::record::Record;
use crate::metadata::snapshot;

fn acl() -> Acl {
    Acl {
        resource_type: ResourceType::Topic,
        resource: "t".into(),
        pattern: PatternType::Prefixed,
        principal: Principal::user("alice"),
        host: "*".into(),
        operation: Operation::DescribeConfigs,
        permission: Permission::Deny,
    }
}

/// Each change, and what takes it back.
fn changes() -> Vec<(AccessChange, AccessChange)> {
    let id = Uuid::from_u128(7);
    let credential = ScramCredential { salt: vec![0, 255], stored_key: vec![1], server_key: vec![2], iterations: 4096 };
    let scram = |credential| AccessChange::ScramCredential {
        user: "alice".into(),
        mechanism: "SCRAM-SHA-256".into(),
        credential,
    };
    let entity = vec![("client-id".to_owned(), None), ("user".to_owned(), Some("alice".to_owned()))];
    let quotas = |limits| AccessChange::Quotas { entity: entity.clone(), limits };
    let alice = Principal::user("alice");
    let token = DelegationToken {
        owner: alice.clone(),
        requester: alice,
        renewers: vec![],
        issue_ms: 1,
        expiry_ms: 2,
        max_ms: 3,
    };
    let with_token = |token| AccessChange::DelegationToken { id: "t".into(), token };
    vec![
        (AccessChange::AclCreated { id, acl: acl() }, AccessChange::AclDeleted { id }),
        (scram(Some(credential)), scram(None)),
        (quotas(BTreeMap::from([("producer_byte_rate".to_owned(), Limit(1024.5))])), quotas(BTreeMap::new())),
        (with_token(Some(token)), with_token(None)),
    ]
}

#[test]
fn changes_survive_the_way_to_disk_and_back_and_so_does_what_they_add_up_to() {
    let mut catalog = Catalog::default();
    for (change, _) in changes() {
        let record = Record::AccessChanged { change };
        assert_eq!(Record::decode(&record.encode()).unwrap(), record);
        catalog.apply(&record).unwrap();
    }
    let image = catalog.image();
    assert!(!image.access.is_empty());
    assert_eq!(&snapshot::decode(&snapshot::encode(image)).unwrap(), image);
}

#[test]
fn what_is_taken_back_leaves_nothing_behind() {
    let mut access = Access::default();
    for (change, back) in changes() {
        access.apply(&change);
        assert!(!access.is_empty(), "{change:?}");
        access.apply(&back);
        assert!(access.is_empty(), "{back:?}");
    }
}

#[test]
fn running_totals_count_a_replaced_entry_once_and_a_removed_one_not_at_all() {
    let totals = |access: &Access| {
        let Access { acls, scram, quotas, tokens } = access;
        acls.summary().bytes + scram.summary().0 + quotas.0.summary().0 + tokens.summary().bytes
    };
    let mut access = Access::default();
    for (change, back) in changes() {
        access.apply(&change);
        let once = totals(&access);
        access.apply(&change);
        assert!(once > 0 && totals(&access) == once, "{change:?}");
        assert!(access.tokens.values().all(|token| access.tokens.summary().of_owner(&token.owner) == once));
        access.apply(&back);
        assert_eq!(totals(&access), 0, "{back:?}");
    }
}

#[test]
fn a_credential_is_not_told_by_a_log_line() {
    let (change, _) = changes().swap_remove(1);
    assert!(!format!("{change:?}").contains("salt"));
}
