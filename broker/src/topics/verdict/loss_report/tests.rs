#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::testing::TestBroker;

#[tokio::test(flavor = "multi_thread")]
async fn reports_of_all_directories_are_merged_into_one_that_expires_after_the_latest_finding() {
    let (test, _) = TestBroker::with_two_dirs(&[]).await;
    let (dirs, report) = (test.broker().dir_handles(), LossReport::default());
    let has_file = || dirs.iter().map(|it| it.dir().read_loss_report().unwrap().is_some()).collect::<Vec<_>>();
    LossReport::default().add(&dirs[..1], vec![("a-0".to_owned(), 7)], 1_000);
    dirs[1].dir().write_loss_report(Some(b"{ corrupt")).unwrap();
    report.add(dirs, vec![("a-0".to_owned(), 9), ("b-0".to_owned(), 0)], 2_000);
    assert_eq!(report.state.lock().content.end_offsets["a-0"], 7);
    report.expire(1_999 + RETENTION_MS);
    assert_eq!((report.partitions(), has_file()), (3, vec![true, false]));
    report.expire(2_000 + RETENTION_MS);
    assert_eq!((report.partitions(), has_file()), (0, vec![false, false]));
}
