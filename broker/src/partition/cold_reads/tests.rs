use futures_util::FutureExt;

use super::*;
use crate::testing::TestBroker;

#[tokio::test(flavor = "multi_thread")]
async fn consumers_that_fill_a_directory_block_neither_its_followers_nor_other_reads() {
    let test = TestBroker::start(&[]).await;
    let (reads, dir) = (ColdReads::new(test.broker().flushers()), test.broker().flushers().first());
    let _taken = reads.permits(dir).take_shared();
    let is_free = |dir, reader| reads.permits(dir).acquire(reader).now_or_never().is_some();
    assert!(!is_free(dir, Reader::Consumer));
    assert!(is_free(dir, Reader::Replica));
    assert!(is_free(None, Reader::Consumer));
}
