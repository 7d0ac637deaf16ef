#![allow(clippy::unwrap_used, reason = "a panic is a failed test")]
use std::time::Duration;

use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::testing::config;
use jackdaw_broker_core::config::{Config, TopicConfig};
use jackdaw_protocol::records::{BatchBuilder, Codec, EndTransactionMarker};
use jackdaw_storage::{Appended, LogConfig, LogDir, LogDirOptions, Origin, Ticket, TxnCheck};
use uuid::Uuid;

use super::*;
use crate::partition::Acks;
use crate::partition::DirHandle;
use crate::partition::Records;
use crate::partition::{BrokerView, Brokers};
use crate::testing;

/// Broker 1, with a replica of `t-0`. Brokers 1 to 3 are active, with the broker epochs 10, 20 and 30.
struct Here {
    _temp: tempfile::TempDir,
    handle: Arc<DirHandle>,
    partition: Arc<Partition>,
    view: Arc<View>,
}

impl Drop for Here {
    fn drop(&mut self) {
        self.handle.stop();
    }
}

fn here(min_insync_replicas: i32) -> Here {
    here_with(&Config { node_id: 1, ..Config::default() }, min_insync_replicas)
}

fn here_with(settings: &Config, min_insync_replicas: i32) -> Here {
    let temp = tempfile::tempdir().unwrap();
    let options = LogDirOptions::new(1);
    let dir = Arc::new(LogDir::open(temp.path(), options, &|_| LogConfig::default(), &|_| {}).unwrap());
    let clock = Arc::new(Clock::new());
    let log = dir.create("t", Uuid::from_u128(7), 0, LogConfig::default()).unwrap();
    let handle = testing::dir_handle(dir, clock.clone());
    let mut config: TopicConfig = Config::default().topic_defaults;
    config.min_insync_replicas = min_insync_replicas;
    let partition =
        Partition::new("t".into(), Uuid::from_u128(7), 0, log, Arc::new(config), handle.clone(), Arc::default());
    let view = View::new(settings, clock);
    let broker = |id: i32| (id, BrokerView { epoch: i64::from(id) * 10, is_active: true, rack: None });
    view.set_brokers((1..=3).map(broker).collect::<Brokers>());
    Here { _temp: temp, handle, partition, view }
}

fn image(leader: i32, leader_epoch: i32, isr: &[i32]) -> PartitionImage {
    let new = PartitionImage::new([1, 2, 3].into());
    PartitionImage { leader, leader_epoch, partition_epoch: leader_epoch, isr: isr.into(), ..new }
}

fn update_role(partition: &Arc<Partition>, view: &Arc<View>, image: &PartitionImage) -> RoleTask {
    testing::update_role(partition, view, image);
    partition.task_of(&partition.role.load())
}

impl Here {
    fn is(&self, leader: i32, epoch: i32) -> RoleTask {
        update_role(&self.partition, &self.view, &image(leader, epoch, &[1, 2, 3]))
    }

    fn append(&self, value: &str) -> (Result<Appended, AppendError>, i32) {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(1, None, Some(value.as_bytes()), &[]);
        let batch = Batch::check(builder.build()).unwrap();
        let mut results = Vec::new();
        let epoch = self.partition.append(testing::from_client(&[batch]), None, 1, &mut results);
        (results.remove(0), epoch)
    }

    fn fetch(&self, replica: i32, epoch: i32, offset: i64) {
        self.fetch_in(None, replica, epoch, offset);
    }

    fn fetch_in(&self, session: Option<i32>, replica: i32, epoch: i32, offset: i64) {
        self.partition
            .replica_fetched(epoch, (replica, i64::from(replica) * 10, session), Position::synced(offset, 0))
            .unwrap();
    }
}

/// Awaits `future`, and fails the test if that takes more than 20 seconds.
async fn soon<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(20), future).await.expect("it hangs")
}

#[tokio::test(flavor = "multi_thread")]
async fn acks_all_is_answered_once_every_replica_in_sync_has_the_record_on_its_disk() {
    let here = here(2);
    assert_eq!(here.is(1, 3), RoleTask::Lead);
    let (appended, epoch) = here.append("a");
    assert_eq!((appended.unwrap().last_offset, epoch), (0, 3));
    let durable = here.partition.durable(1, epoch);
    tokio::pin!(durable);
    here.fetch(2, 3, 1);
    let early = tokio::time::timeout(Duration::from_millis(50), &mut durable).await;
    assert!(early.is_err(), "broker 3 is in sync and has not asked");
    assert_eq!(here.partition.log().high_watermark(), 0);
    here.fetch(3, 3, 1);
    soon(durable).await.unwrap();
    assert_eq!(here.partition.log().high_watermark(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_syncs_for_acks_all_when_a_follower_is_sent_the_records() {
    // Stopping the flusher completes every sync that was requested.
    let synced = |here: &Here| {
        here.handle.stop();
        here.partition.log().flushed_offset()
    };
    let waiting = |min_insync_replicas| {
        let here = here(min_insync_replicas);
        here.is(1, 3);
        let (_, epoch) = here.append("a");
        let durable = here.partition.durable(1, epoch);
        (here, durable)
    };
    let (here, _durable) = waiting(2);
    assert_eq!(synced(&here), 0, "nobody was sent it");
    let (here, _durable) = waiting(2);
    here.partition.sent_to_follower(1);
    assert_eq!(synced(&here), 1);
    let (here, _durable) = waiting(2);
    here.fetch(2, 3, 1);
    assert_eq!(synced(&here), 1, "it has it already");
    // The leader also syncs if the follower was sent the record before the producer began to wait.
    let here = self::here(2);
    here.is(1, 3);
    let (_, epoch) = here.append("a");
    here.partition.sent_to_follower(1);
    let _durable = here.partition.durable(1, epoch);
    assert_eq!(synced(&here), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_is_left_alone_in_sync_waits_for_no_follower_to_ask() {
    let here = here(1);
    here.is(1, 3);
    let (_, epoch) = here.append("a");
    let durable = here.partition.durable(1, epoch);
    let left = PartitionImage { partition_epoch: 4, ..image(1, 3, &[1]) };
    update_role(&here.partition, &here.view, &left);
    soon(durable).await.unwrap();
    let (_, epoch) = here.append("b");
    soon(here.partition.durable(2, epoch)).await.unwrap();
    // The wait also ends when the leader becomes the only replica.
    update_role(&here.partition, &here.view, &PartitionImage { partition_epoch: 5, ..image(1, 3, &[1, 2]) });
    here.append("c").0.unwrap();
    let durable = here.partition.durable(3, epoch);
    let only = PartitionImage { leader_epoch: 4, partition_epoch: 6, ..PartitionImage::new([1].into()) };
    update_role(&here.partition, &here.view, &only);
    soon(durable).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn who_waits_is_told_when_another_broker_leads() {
    let here = here(2);
    here.is(1, 3);
    let (_, epoch) = here.append("a");
    let waiting = here.partition.durable(1, epoch);
    assert_eq!(here.is(2, 4), RoleTask::Follow { leader: 2, epoch: 4 });
    assert!(matches!(soon(waiting).await, Err(NotDurable::NotLeader)));
    assert!(matches!(here.append("late").0, Err(AppendError::Fenced { .. })));
    // Broker 1 leads again, but the records that it appended in epoch 3 may have been replaced meanwhile.
    here.is(1, 5);
    assert!(matches!(soon(here.partition.durable(1, epoch)).await, Err(NotDurable::NotLeader)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_is_deleted_follows_nobody_though_its_last_records_were_never_synced() {
    let here = here(1);
    let to_do = async || soon(here.view.role_tasks()).await.into_iter().map(|(_, task)| task).collect::<Vec<_>>();
    here.is(2, 3);
    assert_eq!(to_do().await, [RoleTask::Follow { leader: 2, epoch: 3 }]);
    here.handle.dir().detach(&[here.partition.log().clone()]).unwrap();
    here.partition.gone(&here.view);
    assert_eq!(to_do().await, [RoleTask::Wait]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_does_not_say_what_is_latest_before_its_high_watermark_has_come_to_its_epoch() {
    // KIP-207: the latest offset must not go backwards after a change of leader.
    let here = here(2);
    here.is(1, 3);
    here.append("a").0.unwrap();
    here.is(2, 4);
    here.is(1, 5);
    assert!(matches!(here.partition.check_high_watermark(), Err(NotServed::OffsetNotAvailable { epoch: 5 })));
    here.fetch(2, 5, 1);
    here.fetch(3, 5, 1);
    assert_eq!(here.partition.check_high_watermark(), Ok(()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_that_started_again_does_not_lead_in_the_epochs_of_its_former_life() {
    // A restarted leader may have lost records that its followers have synced, as after a power failure of all nodes. If it
    // appended other records in the same leader epoch, the logs would diverge undetected.
    let here = here(1);
    here.view.set_former_life(true);
    assert_eq!(here.is(1, 3), RoleTask::Wait);
    assert!(matches!(here.append("of another history").0, Err(AppendError::Fenced { .. })));
    assert_eq!(here.partition.check_leader(3), Err(NotServed::NotLeader { leader: -1, epoch: 3 }));
    // The broker has registered again, so every later election has a newer leader epoch.
    here.view.set_former_life(false);
    assert_eq!(here.is(-1, 3), RoleTask::Wait);
    assert_eq!(here.is(1, 4), RoleTask::Lead);
    here.append("a").0.unwrap();
    // A restarted broker also waits if it has the only replica.
    let alone = PartitionImage { leader_epoch: 5, ..PartitionImage::new([1].into()) };
    here.view.set_former_life(true);
    assert_eq!(update_role(&here.partition, &here.view, &alone), RoleTask::Wait);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whom_neither_controller_nor_followers_have_given_a_sign_lately_is_not_sure_to_lead() {
    // A leader that was frozen for longer than its session timeout, for example, has been replaced without knowing it.
    let here = here(1);
    here.is(1, 3);
    assert!(!here.partition.leadership_confirmed());
    for session in [None, Some(7), Some(8), None] {
        here.fetch_in(session, 2, 3, 0);
        assert!(!here.partition.leadership_confirmed(), "this may have been sent before the freeze");
    }
    here.fetch_in(Some(9), 2, 3, 0);
    here.fetch_in(Some(9), 2, 3, 0);
    assert!(here.partition.leadership_confirmed(), "a follower in sync has its answer, and asks again");
    let left = PartitionImage { partition_epoch: 4, ..image(1, 3, &[1, 3]) };
    update_role(&here.partition, &here.view, &left);
    assert!(!here.partition.leadership_confirmed(), "one that is not in sync says nothing");
    here.view.heard(here.view.now());
    assert!(here.partition.leadership_confirmed(), "the controller lets it go on");
    here.is(2, 4);
    assert!(!here.partition.leadership_confirmed());
}

#[tokio::test(flavor = "multi_thread")]
async fn followers_that_do_not_ask_leave_those_in_sync_after_the_time_that_is_set() {
    let settings = [("replica.lag.time.max.ms", "1"), ("replica.fetch.wait.max.ms", "1")];
    let here = here_with(&config(&settings), 1);
    here.is(1, 3);
    here.append("a").0.unwrap();
    let left = async {
        loop {
            here.partition.update_replicas();
            if let Some(asked) = here.view.isr_requests_now().pop() {
                return asked.proposal.removed;
            }
            tokio::task::yield_now().await;
        }
    };
    assert_eq!(soon(left).await, [2, 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn who_waits_at_a_leader_that_nobody_answers_is_told_to_look_for_another_one() {
    let here = here(1);
    here.is(1, 3);
    let (_, epoch) = here.append("a");
    let waiting = here.partition.durable(1, epoch);
    tokio::pin!(waiting);
    here.view.asks_controller(here.view.now());
    here.view.controller_answered();
    assert!(here.partition.look_after_waits());
    assert!(tokio::time::timeout(Duration::from_millis(700), &mut waiting).await.is_err(), "the controller answers");
    assert!(!here.partition.knows_end(), "consumers may have read more at another leader");
    here.view.heard(here.view.now());
    assert!(here.partition.knows_end());
    here.view.asks_controller(here.view.now());
    let told = async {
        while here.partition.look_after_waits() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        waiting.await
    };
    assert!(matches!(soon(told).await, Err(NotDurable::CutOff)));
    assert!(!here.partition.knows_end(), "consumers may have read more at another leader");
    // One follower that continues its fetch session proves that this broker is still the leader.
    let waiting = here.partition.durable(1, epoch);
    here.fetch_in(Some(9), 2, 3, 0);
    here.fetch_in(Some(9), 2, 3, 0);
    assert!(here.partition.look_after_waits());
    here.fetch(2, 3, 1);
    here.fetch(3, 3, 1);
    soon(waiting).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn who_waits_for_a_replica_that_was_about_to_join_waits_no_longer_than_that_one_is_there() {
    let here = here(1);
    update_role(&here.partition, &here.view, &image(1, 3, &[1]));
    here.fetch(2, 3, 0);
    let join = here.view.isr_requests_now().remove(0).proposal;
    let (_, epoch) = here.append("a");
    let waiting = here.partition.durable(1, epoch);
    // The controller already knows that broker 2 has shut down, but the leader learns that only after its proposal.
    here.partition.isr_answered(&join, Answer::Refused);
    let known = |id: i32| (id, BrokerView { epoch: i64::from(id) * 10, is_active: id != 2, rack: None });
    here.view.set_brokers((1..=3).map(known).collect::<Brokers>());
    assert!(here.partition.look_after_waits());
    soon(waiting).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_alone_in_sync_is_sure_to_lead() {
    let here = here(1);
    update_role(&here.partition, &here.view, &image(1, 3, &[1]));
    assert!(here.partition.leadership_confirmed(), "nobody else can be elected");
    update_role(&here.partition, &here.view, &PartitionImage { leader_epoch: 4, ..PartitionImage::new([1].into()) });
    assert!(here.partition.leadership_confirmed());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_alone_below_the_minimum_is_sure_only_while_the_controller_hears_it_for_others_are_eligible() {
    let here = here(2);
    update_role(&here.partition, &here.view, &image(1, 3, &[1]));
    assert!(!here.partition.leadership_confirmed());
    assert!(here.partition.knows_end(), "nothing says that it is cut off");
    here.view.asks_controller(Duration::ZERO);
    soon(async {
        while here.partition.knows_end() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
    .await;
    here.view.heard(here.view.now() + Duration::from_secs(3600));
    assert!(here.partition.leadership_confirmed() && here.partition.knows_end());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_alone_in_sync_is_not_sure_once_it_has_asked_for_another_to_join() {
    let here = here(1);
    update_role(&here.partition, &here.view, &image(1, 3, &[1]));
    here.fetch(2, 3, 0);
    assert_eq!(here.view.isr_requests_now().len(), 1);
    assert!(!here.partition.leadership_confirmed(), "the controller may have let it, and made it leader");
}

#[tokio::test(flavor = "multi_thread")]
async fn too_few_replicas_in_sync_are_told_before_anything_is_appended() {
    let here = here(2);
    update_role(&here.partition, &here.view, &image(1, 3, &[1]));
    assert!(!here.partition.has_min_isr());
    assert_eq!(here.partition.in_sync(), (2, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn what_too_few_replicas_have_is_committed_as_soon_as_fewer_are_asked_for() {
    let here = here(2);
    update_role(&here.partition, &here.view, &image(1, 3, &[1]));
    here.append("a").0.unwrap();
    assert_eq!(here.partition.log().high_watermark(), 0);
    let mut config: TopicConfig = Config::default().topic_defaults;
    config.min_insync_replicas = 1;
    here.partition.update_config(Arc::new(config));
    update_role(&here.partition, &here.view, &image(1, 3, &[1]));
    assert_eq!(here.partition.log().high_watermark(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn epochs_older_and_newer_than_the_partitions_are_told_apart() {
    let here = here(1);
    here.is(2, 4);
    let partition = &here.partition;
    assert_eq!(partition.check_leader(3), Err(NotServed::FencedEpoch { known: 3, epoch: 4 }));
    assert_eq!(partition.check_leader(5), Err(NotServed::UnknownEpoch { known: 5, epoch: 4 }));
    assert_eq!(partition.check_leader(4), Err(NotServed::NotLeader { leader: 2, epoch: 4 }));
    assert_eq!((partition.check_replica(4), partition.check_replica(-1)), (Ok(()), Ok(())));
    here.is(1, 3);
    assert!(!partition.is_leader(), "an older state changes nothing");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_this_broker_leads_is_never_cut_for_a_leader_of_before() {
    // Similar to KAFKA-10706: a late fetcher must not truncate a partition that is no longer assigned to it.
    let here = here(1);
    here.is(1, 3);
    here.append("a").0.unwrap();
    assert!(!here.partition.truncate(2, 0, Reason::Diverged).unwrap());
    here.is(2, 4);
    here.is(1, 5);
    assert!(!here.partition.truncate(4, 0, Reason::Diverged).unwrap());
    assert_eq!(here.partition.log().log_end_offset(), 1);
}

#[test]
fn the_lag_check_visits_a_partition_only_until_its_followers_have_the_whole_log() {
    let here = here(1);
    here.is(1, 1);
    let visits = || [(); 3].map(|()| here.view.check_lags());
    [2, 3].into_iter().for_each(|replica| here.fetch(replica, 1, 0));
    assert_eq!(visits(), [1, 0, 0]);
    here.append("a").0.unwrap();
    here.fetch(2, 1, 1);
    assert_eq!(visits(), [1, 1, 1]);
    here.fetch(3, 1, 1);
    assert_eq!(visits(), [1, 0, 0]);
}

#[test]
fn a_log_that_is_being_cut_holds_up_no_change_that_leaves_its_leader() {
    let here = here(1);
    here.is(2, 3);
    let being_cut = here.partition.changing_role.lock();
    let (tell, told) = std::sync::mpsc::channel();
    let (partition, view) = (here.partition.clone(), here.view.clone());
    let changing = std::thread::spawn(move || {
        let left = PartitionImage { partition_epoch: 4, ..image(2, 3, &[2, 3]) };
        tell.send(update_role(&partition, &view, &left)).unwrap();
    });
    let task = told.recv_timeout(Duration::from_secs(20));
    drop(being_cut);
    changing.join().unwrap();
    assert_eq!(task, Ok(RoleTask::Follow { leader: 2, epoch: 3 }));
}

#[tokio::test(flavor = "multi_thread")]
async fn records_are_deleted_for_good_when_every_replica_in_sync_has_deleted_them() {
    let here = here(2);
    here.is(1, 3);
    here.append("a").0.unwrap();
    for replica in [2, 3] {
        here.fetch(replica, 3, 1);
    }
    assert_eq!(here.partition.log().delete_records_before(1).unwrap(), 1);
    assert_eq!(here.partition.low_watermark(), Ok(0));
    here.partition.replica_fetched(3, (2, 20, None), Position::synced(1, 1)).unwrap();
    assert_eq!(here.partition.low_watermark(), Ok(0));
    here.partition.replica_fetched(3, (3, 30, None), Position::synced(1, 1)).unwrap();
    assert_eq!(here.partition.low_watermark(), Ok(1));
    here.is(2, 4);
    assert_eq!(here.partition.low_watermark(), Err(NotServed::NotLeader { leader: 2, epoch: 4 }));
}

#[tokio::test(flavor = "multi_thread")]
async fn who_leads_goes_on_with_what_it_knows_of_its_followers_when_replicas_are_added() {
    let here = here(1);
    let replicas = |replicas: &[i32], partition_epoch| PartitionImage {
        leader: 1,
        leader_epoch: 3,
        partition_epoch,
        isr: [1].into(),
        ..PartitionImage::new(replicas.into())
    };
    update_role(&here.partition, &here.view, &replicas(&[1, 2], 1));
    let before = here.partition.role.load_full();
    update_role(&here.partition, &here.view, &replicas(&[1, 2, 3], 2));
    let after = here.partition.role.load_full();
    let state = |role: &Role| role.leading().unwrap().state.clone();
    assert!(Arc::ptr_eq(&state(&before), &state(&after)), "who still holds the old role decides on what is known now");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_appended_by_the_only_replica_is_not_committed_once_there_are_others() {
    let here = here(1);
    let alone = PartitionImage { leader_epoch: 3, ..PartitionImage::new([1].into()) };
    update_role(&here.partition, &here.view, &alone);
    here.append("a").0.unwrap();
    assert!(here.partition.raise_alone(&here.partition.location.load(), 1));
    here.is(1, 3);
    assert!(!here.partition.raise_alone(&here.partition.location.load(), 2), "appended before, and raised late");
}

#[test]
fn a_transaction_that_begins_while_the_log_is_moved_may_write_to_the_new_one() {
    let (from, to) = (here(1), here(1));
    to.handle.dir().detach(&[to.partition.log().clone()]).unwrap();
    let future = to.handle.dir().begin_move(&from.partition.log()).unwrap();
    let mut builder = BatchBuilder::new(Codec::None).producer(7, 0, 0).transactional(true);
    builder.push(1, None, Some(b"v"), &[]);
    let batch = Batch::check(builder.build()).unwrap();
    let (begins, begun) = std::sync::mpsc::channel();
    let mut asking = None;
    let moved = future.take_over(|log| {
        let (partition, batch) = (from.partition.clone(), batch.clone());
        asking = Some(std::thread::spawn(move || {
            begins.send(()).unwrap();
            partition.ticket(&batch, true, Ticket::new(1))
        }));
        begun.recv().unwrap();
        // Let the other thread run until it blocks on the old log, which the move has locked.
        (0..1000).for_each(|_| std::thread::yield_now());
        from.partition.move_to(log.clone(), to.handle.clone());
    });
    moved.unwrap();
    let ticket = asking.unwrap().join().unwrap().expect("it has to be confirmed");
    let mut results = Vec::new();
    from.partition.append(Records::new(&[batch], Origin::Client, TxnCheck::Open(ticket)), None, 1, &mut results);
    results.remove(0).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_was_deposed_raises_no_high_watermark_any_more() {
    let here = here(1);
    here.is(1, 3);
    here.append("a").0.unwrap();
    let deposed = here.partition.role.load_full();
    here.is(2, 4);
    here.partition.raise_high_watermark(&deposed, 1);
    assert_eq!(here.partition.log().high_watermark(), 0);
}

#[test]
fn a_log_that_is_moved_while_the_leader_changes_takes_nothing_of_the_last_one() {
    let (from, to) = (here(1), here(1));
    to.handle.dir().detach(&[to.partition.log().clone()]).unwrap();
    from.is(2, 3);
    let future = to.handle.dir().begin_move(&from.partition.log()).unwrap();
    let (begins, begun) = std::sync::mpsc::channel();
    let mut changing = None;
    let moved = future.take_over(|log| {
        let (partition, view) = (from.partition.clone(), from.view.clone());
        changing = Some(std::thread::spawn(move || {
            begins.send(()).unwrap();
            update_role(&partition, &view, &image(3, 4, &[1, 2, 3]))
        }));
        begun.recv().unwrap();
        // Let the other thread run until it blocks on the old log, which the move has locked.
        (0..1000).for_each(|_| std::thread::yield_now());
        from.partition.move_to(log.clone(), to.handle.clone());
    });
    moved.unwrap();
    assert_eq!(changing.unwrap().join().unwrap(), RoleTask::Follow { leader: 3, epoch: 4 });
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(1, None, Some(b"late"), &[]);
    let batch = Batch::check(builder.build()).unwrap();
    let late = from.partition.append_as_follower(3, &[batch], 1);
    assert!(matches!(late, Err(AppendError::Fenced { .. })), "{late:?}");
}

#[test]
fn a_log_that_is_moved_while_its_leader_begins_the_next_epoch_rejects_appends_in_the_last_one() {
    let (from, to) = (here(1), here(1));
    to.handle.dir().detach(&[to.partition.log().clone()]).unwrap();
    from.is(1, 3);
    let future = to.handle.dir().begin_move(&from.partition.log()).unwrap();
    let moved = future.take_over(|log| {
        // The old log's append lock is held, and the new log has already copied the lowest leader epoch that the old log accepts.
        assert!(from.partition.try_update_role(&from.view, &image(1, 4, &[1, 2, 3])));
        from.partition.move_to(log.clone(), to.handle.clone());
    });
    moved.unwrap();
    assert!(from.partition.log().is_fenced(3));
    assert_eq!(from.append("a").1, 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_with_write_caching_syncs_a_marker_before_it_acknowledges_it() {
    let here = here(1);
    let mut cached = TopicConfig::clone(&here.partition.topic_config());
    cached.write_caching = true;
    here.partition.update_config(Arc::new(cached));
    here.is(2, 3);
    assert_eq!(here.partition.on_disk(), i64::MAX);
    let marker = EndTransactionMarker { committed: true, producer_id: 7, producer_epoch: 0, coordinator_epoch: 0 };
    assert_eq!(here.partition.append_as_follower(3, &[Batch::check(marker.to_batch(1)).unwrap()], 1).unwrap(), 1);
    assert_eq!(here.partition.on_disk(), 0);
    here.partition.log().flush().unwrap();
    assert_eq!(here.partition.on_disk(), i64::MAX);
}

#[test]
fn nothing_is_committed_without_an_eligible_replica_until_the_isr_is_confirmed() {
    for leader_epoch in [3, 4] {
        let here = here(1);
        here.is(1, 3);
        here.append("a").0.unwrap();
        let mut fenced = PartitionImage { partition_epoch: 4, ..image(1, leader_epoch, &[1]) };
        fenced.rare.get_or_insert_default().elr = vec![2, 3];
        update_role(&here.partition, &here.view, &fenced);
        assert_eq!(here.partition.log().high_watermark(), 0);
        let proposal = here.view.isr_requests_now().remove(0).proposal;
        assert_eq!((proposal.partition_epoch, &proposal.isr[..]), (4, &[(1, 10)][..]));
        here.partition.isr_answered(&proposal, Answer::Committed { isr: vec![1], partition_epoch: 5 });
        assert_eq!(here.partition.log().high_watermark(), 1);
    }
}

#[test]
fn record_of_acks_all_is_not_readable_before_the_leader_has_synced_it() {
    let here = here(2);
    here.is(1, 3);
    let (_, epoch) = here.append("a");
    let _durable = here.partition.durable(1, epoch);
    // Record the followers' offsets directly, because `fetch` would start the leader's sync.
    here.partition.change_leader_state(|leader| {
        [2, 3]
            .into_iter()
            .for_each(|id| leader.fetched(id, i64::from(id) * 10, Position::synced(1, 0), 1, Duration::ZERO).unwrap());
    });
    here.partition.update_replicas();
    assert_eq!(here.partition.log().high_watermark(), 0);
    here.partition.synced(Ok(here.partition.log().flush().unwrap()));
    assert_eq!(here.partition.log().high_watermark(), 1);
}

#[test]
fn record_of_a_coordinator_is_committed_after_the_leaders_sync_although_nothing_waits_for_it() {
    let here = here(2);
    here.is(1, 3);
    here.partition.set_commits_after_sync(true);
    let (_, epoch) = here.append("a");
    [2, 3].into_iter().for_each(|id| here.fetch(id, epoch, 1));
    let deadline = here.view.now() + Duration::from_secs(30);
    while here.partition.log().high_watermark() == 0 {
        assert!(here.view.now() < deadline, "the record is never committed");
        std::thread::yield_now();
    }
    assert_eq!(here.partition.log().durable_offset(), 1);
}

impl Here {
    /// A final error that waits for a proof of leadership.
    fn final_error(&self) -> Acks {
        let mut acks = Acks::default();
        self.partition.add_confirmation(&mut acks, 0);
        acks
    }

    /// The follower receives a response, and continues its fetch session.
    fn is_followed_by(&self, replica: i32, epoch: i32) {
        self.fetch_in(Some(9), replica, epoch, 0);
        self.fetch_in(Some(9), replica, epoch, 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_final_error_waits_for_a_proof_of_the_controller_that_is_newer_than_the_error() {
    let here = here(2);
    here.is(1, 3);
    let before = here.view.now();
    here.is_followed_by(2, 3);
    here.is_followed_by(3, 3);
    let error = here.final_error();
    here.view.heard(before);
    assert!(here.view.settle_confirmations(), "an election may have followed these proofs");
    here.view.heard(here.view.now());
    assert!(soon(error.failed()).await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_controller_all_followers_in_the_isr_confirm_a_final_error() {
    let here = here(2);
    here.is(1, 3);
    let error = here.final_error();
    here.is_followed_by(2, 3);
    assert!(here.view.settle_confirmations(), "broker 3 may lead");
    here.is_followed_by(3, 3);
    assert!(!here.view.settle_confirmations());
    assert!(soon(error.failed()).await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_final_error_becomes_retriable_if_another_broker_leads_or_no_proof_arrives() {
    let here = here(2);
    here.is(1, 3);
    let error = here.final_error();
    here.is(2, 4);
    // Below `min.insync.replicas`, the replicas outside the ISR may be elected.
    update_role(&here.partition, &here.view, &image(1, 5, &[1]));
    here.view.heard(here.view.now());
    assert_eq!(soon(error.failed()).await, [0]);
    let error = here.final_error();
    testing::until("the wait times out", || !here.view.settle_confirmations()).await;
    assert_eq!(soon(error.failed()).await, [0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_replica_returns_a_final_error_at_once() {
    let here = here(1);
    update_role(&here.partition, &here.view, &PartitionImage::new([1].into()));
    assert!(here.final_error().is_empty());
}
