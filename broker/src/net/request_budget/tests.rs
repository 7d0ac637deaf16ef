use std::task::Waker;

use super::*;
use crate::testing::TestBroker;

const MIB: usize = 1024 * 1024;

fn covers(share: &mut Share, budget: &RequestBudget, bytes: usize) -> bool {
    share.poll_cover(&mut Context::from_waker(Waker::noop()), budget, bytes).is_ready()
}

#[test]
fn a_frame_holds_what_has_arrived_of_it_until_it_is_done() {
    let budget = RequestBudget::new(4 * MIB);
    let (mut one, mut two) = (Share::default(), Share::default());
    assert!(covers(&mut one, &budget, MIB) && covers(&mut one, &budget, 3 * MIB));
    assert_eq!(budget.within.available_permits() * PERMIT_BYTES, MIB);
    assert!(covers(&mut two, &budget, MIB));
    drop((one, two));
    assert_eq!(budget.within.available_permits() * PERMIT_BYTES, 4 * MIB);
}

#[test]
fn of_frames_that_hold_everything_and_want_more_one_after_the_other_goes_on() {
    let budget = RequestBudget::new(4 * MIB);
    let mut shares: Vec<Share> = (0..4).map(|_| Share::default()).collect();
    assert!(shares.iter_mut().all(|share| covers(share, &budget, MIB)));
    let mut done = 0;
    while !shares.is_empty() {
        let goes_on: Vec<bool> = shares.iter_mut().map(|share| covers(share, &budget, 2 * MIB)).collect();
        let first = goes_on.iter().position(|goes_on| *goes_on);
        assert!(done > 0 || goes_on == [true, false, false, false], "one is beyond the budget, the others wait");
        drop(shares.remove(first.expect("one of them always goes on")));
        done += 1;
    }
    assert_eq!(budget.within.available_permits() * PERMIT_BYTES, 4 * MIB);
}

#[tokio::test(flavor = "multi_thread")]
async fn all_frames_together_hold_what_is_set() {
    let settings = [("socket.request.max.bytes", "2097152"), ("queued.max.request.bytes", "4194304")];
    let broker = TestBroker::start(&settings).await;
    let budget = &broker.broker().request_budget;
    let mut shares: Vec<Share> = (0..4).map(|_| Share::default()).collect();
    let goes_on: Vec<bool> = shares.iter_mut().map(|share| covers(share, budget, 2 * MIB)).collect();
    assert_eq!(goes_on, [true, true, true, false], "two fill it, and one goes beyond");
}

#[test]
fn a_frame_above_the_whole_budget_passes_alone() {
    let budget = RequestBudget::new(MIB);
    let (mut large, mut other) = (Share::default(), Share::default());
    assert!(covers(&mut large, &budget, 100 * MIB));
    assert!(covers(&mut other, &budget, MIB), "it keeps no small ones from their share");
    assert!(!covers(&mut other, &budget, 2 * MIB));
    drop(large);
    assert!(covers(&mut other, &budget, 2 * MIB));
}
