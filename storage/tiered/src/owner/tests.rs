use super::*;
use crate::mock::{Fault, MockS3, Op};

const OLD: Uuid = Uuid::from_u128(1);
const NEW: Uuid = Uuid::from_u128(2);

fn bucket() -> (MockS3, Store) {
    let s3 = MockS3::start().unwrap();
    let store = Store::open(&s3.config()).unwrap();
    (s3, store)
}

#[tokio::test]
async fn a_takeover_fences_the_previous_owner() {
    let (_s3, store) = bucket();
    assert_eq!(check(&store, 0, OLD).await.unwrap(), Err(Fenced::Missing(0)));
    assert_eq!(claim(&store, 0, OLD).await.unwrap(), Ok(()));
    assert_eq!(take_over(&store, 0, NEW).await.unwrap(), 1);
    assert_eq!(check(&store, 0, OLD).await.unwrap(), Err(Fenced::Restored(1)));
    assert_eq!(check(&store, 1, NEW).await.unwrap(), Ok(()));
}

#[tokio::test]
async fn a_new_cluster_with_the_same_id_is_fenced() {
    let (_s3, store) = bucket();
    assert_eq!(claim(&store, 0, OLD).await.unwrap(), Ok(()));
    assert_eq!(claim(&store, 0, NEW).await.unwrap(), Err(Fenced::OtherCluster(0)));
    assert_eq!(check(&store, 0, OLD).await.unwrap(), Ok(()));
}

#[tokio::test]
async fn a_lost_response_does_not_fence_the_owner_itself() {
    let (s3, store) = bucket();
    s3.inject_times(Op::Put, DIR, Fault::LoseResponse, 1);
    // The store may report the lost response, or retry.
    let _ = claim(&store, 0, OLD).await;
    assert_eq!(claim(&store, 0, OLD).await.unwrap(), Ok(()));
}
