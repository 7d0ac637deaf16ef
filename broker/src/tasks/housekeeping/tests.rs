use super::*;
use crate::testing::TestBroker;

#[tokio::test(flavor = "multi_thread")]
async fn a_checkpoint_is_due_as_often_as_is_set() {
    for (every, is_due) in [("1", true), ("3600000", false)] {
        let test = TestBroker::start(&[("replica.high.watermark.checkpoint.interval.ms", every)]).await;
        let (handle, busy) = (test.broker().dir_handles()[0].clone(), Arc::default());
        let mut upkeep =
            Upkeep { handle, busy, purging: Arc::default(), checkpointed: Duration::ZERO, swept: Duration::ZERO };
        upkeep.tick(test.broker());
        assert_eq!(upkeep.checkpointed > Duration::ZERO, is_due, "every {every} ms");
    }
}
