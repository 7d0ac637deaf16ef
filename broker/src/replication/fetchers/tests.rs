#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::partition::DirHandle;
use crate::testing::{TestBroker, until};
use crate::topics::absolute;

async fn of_sixteen_partitions() -> (TestBroker, Fetchers) {
    of_sixteen_partitions_with(&[]).await
}

/// A broker with sixteen partitions, all assigned to fetchers of broker 2.
async fn of_sixteen_partitions_with(settings: &[(&str, &str)]) -> (TestBroker, Fetchers) {
    let broker = TestBroker::start(settings).await;
    broker.create("t", 16, &[]);
    let mut fetchers = Fetchers::new(broker.broker().clone());
    for index in 0..16 {
        let partition = broker.broker().topics.partition("t", index).unwrap();
        fetchers.assign(partition, RoleTask::Follow { leader: 2, epoch: 0 });
    }
    (broker, fetchers)
}

#[tokio::test(flavor = "multi_thread")]
async fn as_many_fetchers_follow_a_leader_as_are_set() {
    let (_broker, fetchers) = of_sixteen_partitions_with(&[("num.replica.fetchers", "2")]).await;
    assert_eq!(fetchers.by_place.len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn another_number_of_fetchers_holds_for_partitions_that_keep_their_leader_too() {
    let (_broker, mut fetchers) = of_sixteen_partitions().await;
    let sizes = |fetchers: &Fetchers| {
        let sizes = fetchers.by_place.iter().map(|(place, assigned)| ((place.0, place.2), assigned.len()));
        sizes.filter(|(_, len)| *len > 0).collect::<HashMap<_, _>>()
    };
    assert_eq!(sizes(&fetchers), HashMap::from([((2, 0), 16)]));
    fetchers.spread(2);
    let spread = sizes(&fetchers);
    assert_eq!((spread.len(), spread.values().sum::<usize>()), (2, 16), "{spread:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partition_is_followed_by_its_next_fetcher_when_the_round_of_the_last_one_is_over() {
    let (_broker, mut fetchers) = of_sixteen_partitions().await;
    let dir = fetchers.places.values().next().unwrap().1;
    let of = |fetchers: &Fetchers, index| {
        fetchers.by_place.get(&(2, dir, index, Traffic::InSync)).map_or_else(Vec::new, |at| at.all())
    };
    let round = of(&fetchers, 0);
    // Move the partitions to the second fetcher, back, and to the second again, before the round ends.
    [2, 1, 2].into_iter().for_each(|count| fetchers.spread(count));
    let moved = of(&fetchers, 1);
    assert!(!moved.is_empty() && moved.iter().all(|followed| !followed.turn.has_come()));
    drop(round);
    // The rounds of the running fetchers end without help from the test.
    while !moved.iter().all(|followed| followed.turn.has_come()) {
        tokio::task::yield_now().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_log_directory_has_its_own_fetcher_also_after_a_replica_moves() {
    let (broker, _) = TestBroker::with_two_dirs(&[]).await;
    broker.create("t", 16, &[]);
    let (topics, mut fetchers) = (&broker.broker().topics, Fetchers::new(broker.broker().clone()));
    for index in 0..16 {
        fetchers.assign(topics.partition("t", index).unwrap(), RoleTask::Follow { leader: 2, epoch: 0 });
    }
    let sizes = |fetchers: &Fetchers| {
        let size = |handle: &Arc<DirHandle>| {
            fetchers.by_place.get(&(2, Arc::as_ptr(handle).addr(), 0, Traffic::InSync)).map(|fetcher| fetcher.len())
        };
        topics.dirs().iter().map(size).collect::<Vec<_>>()
    };
    assert_eq!(sizes(&fetchers), [Some(8), Some(8)]);

    let (moved, to) = (topics.partitions_in(0).remove(0), &topics.dirs()[1]);
    topics.move_partition("t", moved.index(), absolute(to.dir().path()).to_str().unwrap()).unwrap();
    until("the move ends", || Arc::ptr_eq(&moved.dir_handle(), to)).await;
    let (key, cause) = tokio::time::timeout(Duration::from_secs(20), fetchers.moved.recv()).await.unwrap().unwrap();
    fetchers.relocate(key, cause);
    assert_eq!(sizes(&fetchers), [Some(7), Some(9)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_leave_for_their_catch_up_and_return_at_once() {
    let (_broker, mut fetchers) = of_sixteen_partitions().await;
    let keys: Vec<Key> = fetchers.places.keys().copied().take(3).collect();
    let catching_up = |fetchers: &Fetchers| -> usize {
        fetchers.by_place.iter().filter(|(place, _)| place.3 == Traffic::CatchUp).map(|(_, it)| it.len()).sum()
    };
    keys.iter().for_each(|key| fetchers.note_move(*key, Move::To(Traffic::CatchUp)));
    assert_eq!(catching_up(&fetchers), 3);
    keys[..2].iter().for_each(|key| fetchers.note_move(*key, Move::To(Traffic::InSync)));
    assert_eq!(catching_up(&fetchers), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn replica_that_lags_again_before_its_return_stays_with_its_fetcher() {
    let (_broker, mut fetchers) = of_sixteen_partitions().await;
    let key = *fetchers.places.keys().next().unwrap();
    fetchers.note_move(key, Move::To(Traffic::CatchUp));
    let assigned = fetchers.by_place[&fetchers.places[&key]].clone();
    [Traffic::InSync, Traffic::CatchUp].into_iter().for_each(|traffic| assigned.report_traffic(key, traffic));
    while let Ok((key, cause)) = fetchers.moved.try_recv() {
        fetchers.note_move(key, cause);
    }
    assert_eq!(fetchers.places[&key].3, Traffic::CatchUp);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fetcher_that_panics_is_replaced_by_one_that_takes_over_its_partitions() {
    let (broker, fetchers) = of_sixteen_partitions_with(&[("num.replica.fetchers", "1")]).await;
    let assigned = fetchers.by_place.values().next().unwrap();
    until("the fetcher has taken its partitions", || assigned.pending_changes() == 0).await;
    // Hold the partitions, as the failed fetcher's append jobs would if they were still running.
    let in_jobs = assigned.all();
    broker.broker().supervisor.inject_panic("replica-fetcher");
    let waiting = || assigned.all().iter().filter(|followed| !followed.turn.has_come()).count();
    until("the next fetcher waits for the jobs", || waiting() == 16 && assigned.pending_changes() == 0).await;
    drop(in_jobs);
    until("the next fetcher may continue", || waiting() == 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_partitions_of_a_heavy_topic_move_to_its_lane_except_those_that_catch_up() {
    let (broker, mut fetchers) = of_sixteen_partitions().await;
    let key = *fetchers.places.keys().next().unwrap();
    broker.create("quiet", 1, &[]);
    fetchers.assign(broker.broker().topics.partition("quiet", 0).unwrap(), RoleTask::Follow { leader: 2, epoch: 0 });
    let sizes = |fetchers: &Fetchers| {
        let size = |traffic| fetchers.places.values().filter(|place| place.3 == traffic).count();
        [Traffic::InSync, Traffic::Lane(0), Traffic::CatchUp].map(size)
    };
    fetchers.note_move(key, Move::To(Traffic::CatchUp));
    fetchers.note_move(key, Move::Heavy(10 << 20));
    assert_eq!(sizes(&fetchers), [1, 15, 1]);
    fetchers.relocate(key, Move::To(Traffic::InSync));
    assert_eq!(sizes(&fetchers), [1, 16, 0]);
    fetchers.lanes.take_quiet(Duration::MAX).into_iter().for_each(|topic| fetchers.relocate_topic(topic));
    assert_eq!(sizes(&fetchers), [17, 0, 0]);
}
