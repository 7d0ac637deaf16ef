#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_protocol::records::{BatchBuilder, Codec};
use uuid::Uuid;

use super::*;
use crate::{LogConfig, LogDir, LogDirOptions};

#[test]
fn what_a_new_leader_has_appended_is_not_cut_for_a_batch_of_the_last_one() {
    let temp = tempfile::tempdir().unwrap();
    let dir = LogDir::open(temp.path(), LogDirOptions::new(1), &|_| LogConfig::default(), &|_| {}).unwrap();
    let log = dir.create("t", Uuid::from_u128(7), 0, LogConfig::default()).unwrap();
    log.restart_at(1, 1, Reason::Diverged).unwrap();
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(1, None, Some("one".as_bytes()), &[]);
    builder.push(1, None, Some("two".as_bytes()), &[]);
    let batch = Batch::check(builder.build()).unwrap();
    let flushing = log.hold_flushes();
    let late = std::thread::scope(|scope| {
        let late = scope.spawn(|| log.append_as_follower(4, std::slice::from_ref(&batch), Buffering::Off, 1));
        // Wait until the follower's append is about to truncate the log. It then blocks on the locks that this test holds.
        while !log.compaction.must_abort() {
            std::thread::yield_now();
        }
        log.raise_fence(5);
        let mut results = Vec::new();
        log.append(
            &[Append { batch: &batch, leader_epoch: 5, origin: Origin::Client }],
            AppendOptions::default(),
            1,
            &mut results,
        );
        drop(flushing);
        results.remove(0).unwrap();
        late.join().unwrap()
    });
    assert!(matches!(late, Err(AppendError::Fenced { epoch: 4, current: 5 })), "{late:?}");
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (1, 3));
}
