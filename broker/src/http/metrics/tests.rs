use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::{OffsetCommitRequest, StrBytes};
use tokio::sync::{Notify, oneshot};

use super::probe::Probe;
use super::rates::{Totals, Window};
use super::*;
use crate::http::monitor::Monitor;
use crate::metrics::scrape::Format;
use crate::testing::{TestBroker, topic};

#[tokio::test(flavor = "multi_thread")]
async fn a_scrape_omits_the_groups_of_a_coordinator_whose_lock_is_held() {
    const LAG: &str = "kafka_consumergroup_lag{consumergroup=\"g\",topic=\"t\",partition=\"0\"} 2\n";
    let test = TestBroker::start(&[("offsets.topic.num.partitions", "1")]).await;
    test.create("t", 1, &[]);
    test.append("t", &[1, 2]);
    let partitions = vec![OffsetCommitRequestPartition::default()];
    let offsets = OffsetCommitRequestTopic::default().with_name(topic("t")).with_partitions(partitions);
    let commit = OffsetCommitRequest::default().with_group_id(StrBytes::from_static_str("g").into());
    assert_eq!(test.ask(8, commit.with_topics(vec![offsets])).await.topics[0].partitions[0].error_code, 0);
    let monitor = Monitor::new(&test.broker().clock);
    monitor.attach(test.broker().clone());
    let scrape_until = async |has_lag: bool| {
        let scraping = async {
            loop {
                let text = monitor.scrape(Format::Text).await.unwrap();
                if text.contains(LAG) == has_lag {
                    return text;
                }
            }
        };
        tokio::time::timeout(Duration::from_secs(30), scraping).await.unwrap()
    };
    scrape_until(true).await;

    // An append to a hung disk holds the lock in the same way.
    let (groups, (release, released)) = (test.broker().groups.clone(), oneshot::channel::<()>());
    let holding = tokio::task::spawn_blocking(move || drop(groups.step("g", |_, _| Ok(released.blocking_recv()))));
    let text = scrape_until(false).await;
    assert!(text.contains("kafka_topic_partition_current_offset{topic=\"t\",partition=\"0\"} 2\n"), "{text}");
    drop(release);
    holding.await.unwrap();
    scrape_until(true).await;
}

#[tokio::test(start_paused = true)]
async fn a_reading_that_hangs_is_not_started_again_and_the_previous_value_stays() {
    let (probe, started, release) = (Probe::default(), Arc::new(AtomicUsize::new(0)), Arc::new(Notify::new()));
    probe.refresh(async { Some(1) });
    probe.finished().await;
    for _ in 0..3 {
        let (started, release) = (started.clone(), release.clone());
        probe.refresh(async move {
            started.fetch_add(1, Ordering::Relaxed);
            release.notified().await;
            Some(2)
        });
        assert!(tokio::time::timeout(Duration::from_secs(1), probe.finished()).await.is_err());
    }
    assert_eq!((started.load(Ordering::Relaxed), probe.latest().as_deref()), (1, Some(&1)));
    release.notify_one();
    probe.finished().await;
    assert_eq!(probe.latest().as_deref(), Some(&2));
}

#[test]
fn rates_cover_a_whole_window_however_often_they_are_scraped() {
    let at = |seconds, metadata_end, commits: u64| Totals {
        at: Duration::from_secs(seconds),
        metadata_end,
        commits,
        commit_micros: commits * 4_000,
    };
    let window = Window::new(at(0, 0, 0));
    assert_eq!(window.advance(at(30, 60, 5)), Rates { metadata_entries: Some(2.0), commit_ms: Some(4.0) });
    assert_eq!(window.advance(at(40, 60, 5)).metadata_entries, Some(1.5));
    assert_eq!(window.advance(at(60, 60, 5)), Rates { metadata_entries: Some(0.0), commit_ms: None });
}
