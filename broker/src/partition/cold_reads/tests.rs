use futures_util::FutureExt;

use super::*;
use crate::testing::TestBroker;

#[tokio::test(flavor = "multi_thread")]
async fn consumers_that_fill_a_directory_block_neither_its_followers_nor_other_reads() {
    let test = TestBroker::start(&[]).await;
    let (reads, dir) = (&test.broker().cold_reads, test.broker().dir_handles().first());
    let _taken = reads.permits(dir).take_shared();
    let is_free = |dir, reader| reads.permits(dir).acquire(reader).now_or_never().is_some();
    assert!(!is_free(dir, Reader::Consumer));
    assert!(is_free(dir, Reader::Replica));
    assert!(is_free(None, Reader::Consumer));
}

/// On one thread, the load's task cannot be polled before the load is dropped.
#[tokio::test]
async fn a_dropped_load_runs_unless_it_waits_for_a_permit() {
    for is_queued in [false, true] {
        let permits = Permits::new(None);
        let _taken = is_queued.then(|| permits.take_shared());
        let (sender, has_run) = tokio::sync::oneshot::channel();
        drop(Load::start(permits, Reader::Consumer, 0, FetchWaiter::new(0), move || sender.send(()).unwrap()));
        assert_eq!(has_run.await.is_ok(), !is_queued);
    }
}
