use jackdaw_client::topic_name;

use super::*;

/// A broker's response for one topic of two partitions. Each led partition is its index, its end and the source's end.
fn response(node: i32, version: i64, state: &str, led: &[(i32, i64, i64)]) -> DescribeMirrorsResponse {
    let partition = |&(index, end, source_end): &(i32, i64, i64)| {
        DescribedMirrorPartition::default()
            .with_index(index)
            .with_end_offset(end)
            .with_source_high_watermark(source_end)
            .with_lag_ms(end * 100)
    };
    let topic = DescribedMirrorTopic::default()
        .with_name(topic_name("orders"))
        .with_state(text(state))
        .with_partition_count(2)
        .with_partitions(led.iter().map(partition).collect());
    let mirror = DescribedMirror::default().with_name(text("old")).with_topics(vec![topic]);
    DescribeMirrorsResponse::default().with_node_id(node).with_metadata_version(version).with_mirrors(vec![mirror])
}

#[test]
fn the_broker_with_the_latest_metadata_decides_states_and_leaders() {
    let stale = response(1, 7, "mirroring", &[(0, 10, 15), (1, 1, 99)]);
    let mirror = merge(vec![stale, response(2, 8, "paused", &[(1, 20, 22)])]).remove(0);
    assert_eq!(mirror.topic_states(), "1 paused");
    assert_eq!(mirror.topics[0].partitions.iter().map(|it| it.leader).collect::<Vec<_>>(), [1, 2]);
    assert_eq!(mirror.progress, Progress { lag: Some(7), lag_seconds: Some(2.0), last_contact_seconds: None });
}

#[test]
fn the_lag_is_unknown_unless_it_is_known_for_every_partition() {
    for led in [&[(0, 10, 15)][..], &[(0, 10, 15), (1, 0, -1)]] {
        assert_eq!(merge(vec![response(1, 7, "mirroring", led)])[0].progress.lag, None);
    }
}
