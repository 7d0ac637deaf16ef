use super::*;

fn small(logs: impl IntoIterator<Item = usize>) -> Vec<Unflushed<usize>> {
    logs.into_iter().map(|log| (log, "orders".into(), 0)).collect()
}

/// A scheduler whose journal job has left `count` logs that need a flush.
fn with_left(count: usize) -> FlushScheduler<usize> {
    let mut turns = FlushScheduler::default();
    turns.ask(0);
    turns.take();
    turns.end(&SyncJob::Journal, Vec::new(), small(0..count));
    turns
}

#[test]
fn logs_that_ask_during_a_sync_of_the_journal_share_the_next_one() {
    let mut turns = FlushScheduler::default();
    turns.ask(1);
    assert_eq!(turns.take(), Some((SyncJob::Journal, vec![1])));
    turns.ask(2);
    turns.ask(3);
    assert_eq!(turns.take(), None);
    turns.end(&SyncJob::Journal, Vec::new(), Vec::new());
    assert_eq!(turns.take(), Some((SyncJob::Journal, vec![2, 3])));
}

#[test]
fn the_journal_has_its_turn_however_many_flushes_are_under_way() {
    let mut turns = with_left(SYNC_THREADS);
    for log in 0..SYNC_THREADS {
        assert_eq!(turns.take(), Some((SyncJob::Flush, vec![log])));
    }
    for log in [77, 78] {
        turns.ask(log);
        assert_eq!(turns.take(), Some((SyncJob::Journal, vec![log])));
        turns.end(&SyncJob::Journal, Vec::new(), small([log]));
    }
    assert_eq!((turns.take(), turns.ready(), turns.under_way()), (None, 0, SYNC_THREADS));
    turns.end(&SyncJob::Flush, Vec::new(), Vec::new());
    assert_eq!(turns.take(), Some((SyncJob::Flush, vec![77, 78])));
}

#[test]
fn many_logs_are_divided_among_the_threads() {
    for (logs, share) in [(5 * SYNC_THREADS, 5), (10_000, FLUSH_LOGS_MAX)] {
        let mut turns = with_left(logs);
        let shares = Vec::from_iter(std::iter::from_fn(|| turns.take()).map(|(_, logs)| logs.len()));
        assert_eq!(shares, [share; SYNC_THREADS]);
    }
}

#[test]
fn postponed_logs_go_first_in_the_next_sync_of_the_journal() {
    let mut turns = FlushScheduler::default();
    turns.ask(1);
    turns.take();
    turns.ask(2);
    turns.end(&SyncJob::Journal, vec![1], Vec::new());
    assert_eq!(turns.take(), Some((SyncJob::Journal, vec![1, 2])));
}

#[test]
fn heavy_topic_leaves_threads_for_small_flushes_and_for_another_heavy_topic() {
    let mut turns = FlushScheduler::default();
    let mut jobs_for = |left: Vec<Unflushed<usize>>| {
        turns.ask(0);
        turns.take();
        turns.end(&SyncJob::Journal, Vec::new(), left);
        Vec::from_iter(std::iter::from_fn(|| turns.take()).map(|(job, _)| job))
    };
    let heavy = |topic: &str| Vec::from_iter((0..1_000).map(|log| (log, topic.into(), 1024)));
    for topic in ["import", "replay"] {
        assert_eq!(jobs_for(heavy(topic)), vec![SyncJob::Bulk(vec![topic.into()]); TOPIC_THREADS]);
    }
    assert_eq!(jobs_for([heavy("third"), small([1])].concat()), [SyncJob::Flush]);
}

/// The number of logs in each job that starts after the journal has left logs of 1 MiB of these topics.
fn bulk_jobs(turns: &mut FlushScheduler<usize>, topics: impl IntoIterator<Item = usize>) -> Vec<usize> {
    turns.ask(0);
    turns.take();
    let left = topics.into_iter().map(|topic| (0, topic.to_string().into(), 1 << 20));
    turns.end(&SyncJob::Journal, Vec::new(), left.collect());
    Vec::from_iter(std::iter::from_fn(|| turns.take()).map(|(_, logs)| logs.len()))
}

#[test]
fn next_logs_of_a_heavy_topic_do_not_wait_for_the_sync_of_the_last_ones() {
    let mut turns = FlushScheduler::default();
    for _ in 0..3 {
        assert_eq!(bulk_jobs(&mut turns, [7; 4]), [4]);
    }
}

#[test]
fn many_heavy_topics_share_the_threads() {
    assert_eq!(bulk_jobs(&mut FlushScheduler::default(), 0..8 * SYNC_THREADS), [8; SYNC_THREADS]);
}
