use super::*;
use crate::testing::TestBroker;

#[tokio::test(flavor = "multi_thread")]
async fn only_voter_asks_for_the_reports_again_after_a_restart() {
    let session = |broker: &Broker| report(broker, (broker.node_id(), broker.lifecycle.epoch()), &[]).unwrap().unwrap();
    let node = TestBroker::start(&[]).await;
    let before = session(node.broker());
    assert_eq!(session(node.broker()), before);
    let node = node.restart(&[]).await;
    assert_ne!(session(node.broker()), before);
}
