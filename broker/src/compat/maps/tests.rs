#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_broker_core::metadata::access::{Access, AccessChange, Limit, Quotas};
use jackdaw_security::acl::{Operation, PatternType, Permission, ResourceType};

use super::*;
use crate::testing::TestBroker;

fn acl() -> Acl {
    Acl {
        resource_type: ResourceType::Topic,
        resource: "t".to_owned(),
        pattern: PatternType::Literal,
        principal: Principal::user("alice"),
        host: "*".to_owned(),
        operation: Operation::Read,
        permission: Permission::Allow,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn has_acls_holds_until_the_acls_change() {
    let test = TestBroker::start(&[]).await;
    let topics = &test.broker().topics;
    let image = topics.image();
    let kept: Arc<BTreeMap<Uuid, Acl>> = Arc::clone(&image.access.acls);
    test.create("t", 1, &[]);
    assert!(topics.has_acls(&image.access.acls) && topics.has_acls(&kept));
    let change = AccessChange::AclCreated { id: Uuid::new_v4(), acl: acl() };
    topics.change(|_| (vec![Record::AccessChanged { change }], ())).unwrap();
    assert!(!topics.has_acls(&image.access.acls) && !topics.has_acls(&kept));
    assert!(topics.has_acls(&topics.image().access.acls));
}

#[test]
fn released_fields_change_like_btree_maps_and_keep_the_acl_index() {
    let mut access = Access::default();
    let (acls, id) = (Arc::make_mut(&mut access.acls), Uuid::from_u128(1));
    acls.extend([(id, acl()), (Uuid::from_u128(2), acl())]);
    assert_eq!((acls.insert(id, acl()), acls.remove(&id)), (Some(acl()), Some(acl())));
    acls.retain(|_, acl| {
        acl.resource = "u".to_owned();
        true
    });
    assert_eq!(["t", "u"].map(|name| acls.summary().index.is_ruled(ResourceType::Topic, name)), [false, true]);
    acls.clear();
    assert!(access.is_empty());

    let entry = (BTreeMap::new(), BTreeMap::from([("producer_byte_rate".to_owned(), Limit(1.0))]));
    let quotas = Quotas([entry.clone()].into_iter().collect());
    assert_eq!(quotas.0.into_iter().collect::<Vec<_>>(), [entry]);
}
