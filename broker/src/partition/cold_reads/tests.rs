use super::*;

/// Takes every permit that the consumers of "import" can get.
fn fill(readers: &Readers) -> Vec<Acquired> {
    std::iter::from_fn(|| readers.permits(&"import".into(), Reader::Consumer).try_acquire()).collect()
}

#[test]
fn consumers_of_one_topic_block_neither_its_followers_nor_other_topics() {
    let readers = Readers::new();
    let _taken = fill(&readers);
    let is_free = |topic: &str, reader| readers.permits(&topic.into(), reader).try_acquire().is_some();
    assert!(!is_free("import", Reader::Consumer));
    assert!(is_free("import", Reader::Replica));
    assert!(is_free("orders", Reader::Consumer));
}

/// On one thread, the load's task cannot be polled before the load is dropped.
#[tokio::test]
async fn a_dropped_load_runs_unless_it_waits_for_a_permit() {
    for is_queued in [false, true] {
        let readers = Readers::new();
        let _taken = is_queued.then(|| fill(&readers));
        let (sender, has_run) = tokio::sync::oneshot::channel();
        let permits = readers.permits(&"import".into(), Reader::Consumer);
        drop(Load::start(permits, 0, FetchWaiter::new(0), move || {
            sender.send(()).unwrap();
            || ()
        }));
        assert_eq!(has_run.await.is_ok(), !is_queued);
    }
}

#[tokio::test]
async fn a_load_reads_ahead_only_while_its_topic_has_a_free_thread() {
    for free_threads in [1, 2] {
        let readers = Readers::new();
        let mut taken = fill(&readers);
        taken.truncate(TOPIC_READERS - free_threads);
        let (sender, has_read_ahead) = tokio::sync::oneshot::channel();
        let permits = readers.permits(&"import".into(), Reader::Consumer);
        let load = Load::start(permits, 0, FetchWaiter::new(0), move || move || sender.send(()).unwrap());
        assert_eq!((has_read_ahead.await.is_ok(), load.is_done()), (free_threads == 2, true));
    }
}
