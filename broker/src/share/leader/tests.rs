use jackdaw_broker_core::share::partition::Owner;
use uuid::Uuid;

use super::*;

#[test]
fn long_group_ids_count_more_and_a_principal_leaves_share_partitions_for_others() {
    let (leader, inbox) = (ShareLeader::default(), Arc::new(Inbox::new(Owner(1))));
    let group: Arc<str> = "g".repeat(31 * GROUP_ID_BYTES).into();
    let attach = |principal: &str, partition| {
        let key = ShareKey { group: group.clone(), topic_id: Uuid::nil(), partition };
        leader.attach(Some(principal), key, 0, &inbox, drop).ok()
    };
    let loaded: Vec<_> = (0..4_000).map_while(|partition| attach("User:alice", partition)).collect();
    assert_eq!(loaded.len(), MAX_SHARE_PARTITIONS * 8 / 9 / 32);
    assert!(attach("User:bob", 4_000).is_some() && attach("User:alice", 0).is_some());
    loaded[..10].iter().for_each(|attachment| leader.remove(&attachment.led));
    assert!(attach("User:alice", 4_001).is_some());
}
