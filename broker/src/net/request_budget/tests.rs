use std::task::Waker;

use super::*;
use crate::testing::TestBroker;

const MIB: usize = 1024 * 1024;

fn covers(share: &mut Share, budget: &RequestBudget, bytes: usize) -> bool {
    covers_for("client", share, budget, bytes)
}

fn covers_for(principal: &str, share: &mut Share, budget: &RequestBudget, bytes: usize) -> bool {
    let frame = || (Client { principal: principal.into(), ..Client::default() }, bytes);
    share.poll_cover(&mut Context::from_waker(Waker::noop()), budget, bytes, frame).is_ready()
}

#[test]
fn one_client_cannot_take_the_whole_reserve() {
    let budget = RequestBudget::new(64 * MIB);
    let mut shares: Vec<Share> = (0..100).map(|_| Share::default()).collect();
    let covered = shares.iter_mut().map(|share| usize::from(covers_for("greedy", share, &budget, MIB)));
    assert_eq!(covered.sum::<usize>(), 64 + 1 + 1, "the budget, one frame beyond it, and its part of the reserve");
    assert!((0..10).all(|_| covers_for("neighbor", &mut Share::default(), &budget, MIB)));
    assert!(!covers_for("neighbor", &mut Share::default(), &budget, 2 * MIB));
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
