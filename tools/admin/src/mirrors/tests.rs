use jackdaw_client::topic_name;

use super::condition::Condition;
use super::*;
use crate::figure::Figure;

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

#[test]
fn the_lag_of_a_mirror_that_is_not_copying_is_not_zero() {
    type Change = fn(&mut Mirror);
    let shown = |change: Change| {
        let mut mirror = merge(vec![response(1, 7, "mirroring", &[(0, 10, 10), (1, 5, 5)])]).remove(0);
        mirror.topics[0].partitions.iter_mut().for_each(|it| it.progress.last_contact_seconds = Some(0.5));
        change(&mut mirror);
        (mirror.condition(), mirror.progress.lag(mirror.condition()))
    };
    assert_eq!(shown(|_| {}), (Condition::Copying, Figure::Exact(0)));
    let changes: [(Change, Condition); 5] = [
        (|it| it.topics[0].partitions[1].error = Some("no leader".to_owned()), Condition::Stalled),
        (|it| it.topics[0].partitions[1].progress.last_contact_seconds = Some(73.0), Condition::Stalled),
        (|it| it.topics[0].partitions.truncate(1), Condition::Stalled),
        (|it| it.topics[0].state = "paused".to_owned(), Condition::Paused),
        (|it| it.poll_error = Some("timed out".to_owned()), Condition::SourceUnreachable),
    ];
    for (change, condition) in changes {
        assert_eq!(shown(change), (condition, Figure::Unknown));
    }
}
