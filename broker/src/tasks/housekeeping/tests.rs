use super::*;
use crate::testing::TestBroker;

#[test]
fn pages_go_at_the_first_rest_then_once_a_minute_of_silence_and_when_the_last_client_has_left() {
    // Second, whether the broker has rested, whether somebody is connected, whether the pages go.
    let pauses = [
        (1, false, true, false),
        (5, true, true, true),
        (10, true, true, false),
        (30, false, true, false),
        (65, true, true, false),
        (90, true, true, true),
        (91, false, false, false),
        (95, true, false, true),
        (100, true, false, false),
        (155, true, false, true),
    ];
    let mut pages = ProgramPages::default();
    for (second, has_rested, has_clients, are_due) in pauses {
        assert_eq!(pages.are_due(Duration::from_secs(second), has_rested, has_clients), are_due, "at {second} s");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_checkpoint_is_due_as_often_as_is_set() {
    for (every, is_due) in [("1", true), ("3600000", false)] {
        let test = TestBroker::start(&[("replica.high.watermark.checkpoint.interval.ms", every)]).await;
        let (dir, busy) = (test.broker().flushers()[0].dir().clone(), Arc::default());
        let mut upkeep = Upkeep { dir, busy, checkpointed: Duration::ZERO, swept: Duration::ZERO };
        upkeep.tick(test.broker());
        assert_eq!(upkeep.checkpointed > Duration::ZERO, is_due, "every {every} ms");
    }
}
