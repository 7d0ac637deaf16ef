#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use futures_util::FutureExt as _;
use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};
use jackdaw_broker_core::metadata::record::{Endpoint, PartitionState, Record, Registration};
use jackdaw_protocol::messages::Encodable;
use jackdaw_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_storage::Operation;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use uuid::Uuid;

use super::super::assigned::Move;
use super::super::round::{FetcherToken, LastLoggedFailure};
use super::super::session::Ask;
use super::*;
use crate::testing::{Hang, TestBroker, damage, on_full_disk};

async fn broker_with(configs: &[(&str, &str)]) -> (TestBroker, Key, Followed) {
    broker_and_topic(&[("follower.replication.throttled.rate", "1")], configs).await
}

/// A broker whose throttle applies as soon as the replica has left the ISR.
async fn throttled_broker() -> (TestBroker, Key, Followed) {
    let settings = [("replica.lag.time.max.ms", "0"), ("replica.fetch.wait.max.ms", "0")];
    broker_and_topic(&settings, &[("follower.replication.throttled.replicas", "*")]).await
}

/// Starts a broker with `settings`, and creates a topic with `configs`.
async fn broker_and_topic(settings: &[(&str, &str)], configs: &[(&str, &str)]) -> (TestBroker, Key, Followed) {
    let broker = TestBroker::start(settings).await;
    broker.create("t", 1, configs);
    let partition = broker.broker().topics.partition("t", 0).unwrap();
    let followed = Followed {
        epoch: partition.leader_epoch(),
        partition,
        turn: FetcherToken::default(),
        last_failure: LastLoggedFailure::default(),
    };
    (broker, (followed.partition.topic_id(), 0), followed)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_was_taken_away_and_given_back_is_followed_though_the_round_of_the_old_one_ends_late() {
    let (_broker, key, old) = broker_with(&[]).await;
    let assigned = Assigned::default();
    let new = {
        let Followed { partition, epoch, .. } = &old;
        let (log, config) = (partition.log().clone(), partition.topic_config());
        let partition =
            Partition::new(partition.topic().clone(), key.0, 0, log, config, partition.dir_handle(), Arc::default());
        Followed { partition, epoch: *epoch, turn: FetcherToken::default(), last_failure: LastLoggedFailure::default() }
    };
    assigned.put(key, new.clone());
    assigned.remove_same(&key, &old);
    assert_eq!(assigned.len(), 1);
    assigned.remove_same(&key, &new);
    assert_eq!(assigned.len(), 0);
}

/// A fetcher of these partitions, whose rounds the test drives.
fn fetcher_of(broker: &TestBroker, partitions: impl IntoIterator<Item = (Key, Followed)>) -> Fetcher {
    let mut fetcher = Fetcher::new(broker.broker().clone(), 2, Arc::default(), Arc::default());
    partitions.into_iter().for_each(|(key, followed)| fetcher.assigned.put(key, followed));
    fetcher.apply_changes();
    fetcher
}

fn partition_of(broker: &TestBroker, index: i32) -> (Key, Followed) {
    let partition = broker.broker().topics.partition("t", index).unwrap();
    let (key, epoch) = ((partition.topic_id(), index), partition.leader_epoch());
    (key, Followed { epoch, partition, turn: FetcherToken::default(), last_failure: LastLoggedFailure::default() })
}

impl Fetcher {
    /// The next request, once no sync is pending.
    async fn prepare(&mut self) -> Ask<Key> {
        loop {
            self.apply_changes();
            self.update_session().await;
            if !self.has_deferred {
                return self.session.next_request();
            }
            self.rest(Some(FIRST_PAUSE)).await;
        }
    }

    fn is_throttled(&mut self, key: &Key) -> bool {
        is_throttled(&self.broker, key, self.replicas.get(key).unwrap())
    }
}

/// A response in session 7 with one record at offset 0 of partition 0.
fn one_record(topic: Uuid) -> FetchResponse {
    let mut records = BatchBuilder::new(Codec::None);
    records.push(1, None, Some(b"x"), &[]);
    let mut response = answer_for(topic, 1).with_session_id(7);
    response.responses[0].partitions[0].records = Some(records.build());
    response
}

/// A Fetch response without records for partition 0.
fn answer_for(topic: Uuid, high_watermark: i64) -> FetchResponse {
    let data = PartitionData::default().with_high_watermark(high_watermark).with_log_start_offset(0);
    let topic = FetchableTopicResponse::default().with_topic_id(topic).with_partitions(vec![data]);
    FetchResponse::default().with_responses(vec![topic])
}

/// Starts a mock leader that responds after 30 ms, and returns its port.
async fn far_away(topic: Uuid) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                while let Ok(len) = stream.read_u32().await {
                    let mut request = vec![0; len as usize];
                    stream.read_exact(&mut request).await.unwrap();
                    tokio::time::sleep(Duration::from_millis(30)).await;
                    // The response consists of the correlation id, an empty list of tagged fields, and the body.
                    let mut answer = bytes::BytesMut::from(&request[4..8]);
                    answer.extend_from_slice(&[0]);
                    answer_for(topic, 0).encode(&mut answer, FETCH_VERSION).unwrap();
                    let _ = stream.write_u32(answer.len() as u32).await;
                    let _ = stream.write_all(&answer).await;
                }
            });
        }
    });
    port
}

/// A fetcher for a mock leader with high latency.
async fn fetcher_from_far(broker: &TestBroker, topic: Uuid) -> Fetcher {
    let here = broker.broker();
    let name = here.config().inter_broker_listener_name.clone();
    let listener = Endpoint { name, host: "127.0.0.1".to_owned(), port: far_away(topic).await, security_protocol: 0 };
    let leader = Registration { listeners: vec![listener], ..registration(2, far_epoch(2)) };
    here.topics.change(|_| (registered(2, leader).to_vec(), ())).unwrap();
    Fetcher::new(here.clone(), 2, Arc::default(), Arc::default())
}

#[tokio::test(flavor = "multi_thread")]
async fn partitions_that_come_one_after_the_other_do_not_keep_the_rest_from_a_leader_that_is_far_away() {
    let (broker, key, own) = broker_with(&[]).await;
    let mut fetcher = fetcher_from_far(&broker, key.0).await;
    for _ in 0..10 {
        let assigned = fetcher.assigned.clone();
        assigned.put(key, own.clone());
        // The second change arrives while the request is in flight.
        tokio::join!(biased; fetcher.round(), async { assigned.put(key, own.clone()) });
    }
    assert!(fetcher.replicas.get(&key).unwrap().caught_up, "no request got a response");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_request_on_a_new_connection_closes_the_previous_session() {
    let (broker, key, _) = broker_with(&[]).await;
    let mut fetcher = fetcher_from_far(&broker, key.0).await;
    fetcher.session.answered(7);
    fetcher.update_peer().unwrap();
    let request = fetcher.session.next_request();
    assert_eq!((request.session_id, request.session_epoch), (7, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_takes_longer_than_the_timeout_is_given_up_for_a_while() {
    let settings = [("replica.fetch.wait.max.ms", "1"), ("replica.socket.timeout.ms", "1")];
    let (broker, key, own) = broker_and_topic(&settings, &[]).await;
    let mut fetcher = fetcher_from_far(&broker, key.0).await;
    fetcher.assigned.put(key, own);
    fetcher.round().await;
    assert_eq!(fetcher.pause.failures, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fetcher_asks_for_as_much_and_rests_as_long_as_is_set() {
    let settings = [
        ("replica.fetch.min.bytes", "77"),
        ("replica.fetch.response.max.bytes", "7777777"),
        ("replica.fetch.backoff.ms", "30"),
    ];
    let broker = TestBroker::start(&settings).await;
    let mut fetcher = Fetcher::new(broker.broker().clone(), 2, Arc::default(), Arc::default());
    let ask = fetcher.session.next_request();
    let request = request::fetch(&fetcher.broker, ask, Duration::ZERO);
    assert_eq!((request.min_bytes, request.max_bytes), (77, 7_777_777));
    let error = |pause: Pause, _| pause.after_error(Duration::ZERO, fetcher.longest_pause(), u32::MAX);
    assert_eq!((0..5).fold(Pause::default(), error).until, Duration::from_millis(30));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fetcher_asks_for_no_more_than_it_takes_as_an_answer_whatever_is_set() {
    let broker = TestBroker::start(&[("replica.fetch.response.max.bytes", "2147483647")]).await;
    let mut fetcher = Fetcher::new(broker.broker().clone(), 2, Arc::default(), Arc::default());
    let ask = fetcher.session.next_request();
    let asked = usize::try_from(request::fetch(&fetcher.broker, ask, Duration::ZERO).max_bytes).unwrap();
    let taken = broker.broker().channel.peer_config().max_response_bytes;
    assert!(asked <= taken / 2, "{asked} bytes are asked for, and {taken} taken");
}

/// Makes broker 2 the partition's leader, and removes this broker from the ISR.
fn leave_in_sync(broker: &TestBroker, followed: Followed) -> Followed {
    follow_with_isr(broker, followed, vec![2])
}

/// The same with this broker in the ISR.
fn follow_in_sync(broker: &TestBroker, followed: Followed) -> Followed {
    follow_with_isr(broker, followed, vec![2, broker.broker().node_id()])
}

fn follow_with_isr(broker: &TestBroker, followed: Followed, isr: Vec<i32>) -> Followed {
    let (topics, node) = (&broker.broker().topics, broker.broker().node_id());
    let id = followed.partition.topic_id();
    let before = topics.image().topic_by_id(id).unwrap().partitions[0].state();
    let (leader_epoch, partition_epoch) = (before.leader_epoch + 1, before.partition_epoch + 1);
    let replicas = vec![2, node];
    let state = PartitionState { replicas, isr, leader: 2, leader_epoch, partition_epoch, ..before };
    topics.change(|_| (vec![Record::PartitionChanged { id, partition: 0, state }], ())).unwrap();
    Followed { epoch: leader_epoch, ..followed }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_in_sync_is_held_up_by_no_throttle_though_its_leader_is_new() {
    let (broker, key, own) = throttled_broker().await;
    let mut fetcher = fetcher_of(&broker, [(key, own.clone())]);
    assert!(!fetcher.is_throttled(&key));
    leave_in_sync(&broker, own);
    assert!(fetcher.is_throttled(&key));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_has_everything_is_held_up_by_no_throttle() {
    let (broker, key, own) = throttled_broker().await;
    let own = leave_in_sync(&broker, own);
    let mut fetcher = fetcher_of(&broker, [(key, own)]);
    let answer = |high_watermark| answer_for(key.0, high_watermark);
    assert!(fetcher.is_throttled(&key), "nobody knows yet what it lacks");
    fetcher.take(answer(0)).await;
    assert!(!fetcher.is_throttled(&key));
    fetcher.take(answer(5)).await;
    assert!(fetcher.is_throttled(&key));
}

/// Simulates a disk failure by renaming the log directory while the broker runs.
fn fail_disk(broker: &TestBroker) -> Arc<jackdaw_storage::LogDir> {
    let data = broker.data_dir();
    let removed = std::process::Command::new("mv").args([&data, &data.with_extension("gone")]).status();
    assert!(removed.unwrap().success());
    let dir = broker.broker().dir_handles()[0].dir();
    dir.check_place();
    dir.clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_whose_disk_has_failed_does_not_say_that_it_has_everything_though_nothing_is_written_to_it() {
    let (broker, key, own) = broker_with(&[]).await;
    let mut fetcher = fetcher_of(&broker, [(key, own)]);
    assert_eq!(fetcher.prepare().await.partitions.len(), 1);
    fetcher.session.answered(7);
    fail_disk(&broker);
    assert_eq!(
        fetcher.prepare().await.forgotten,
        [key],
        "it would be in sync again and again, as often as its broker reports the disk"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_disk_did_not_take_before_it_failed_is_not_tried_to_be_synced_for_ever() {
    let (broker, _, own) = broker_with(&[]).await;
    broker.append("t", &[1]);
    let is_unsynced = || matches!(round::position(&own, |largest| largest), Position::Unsynced);
    assert!(is_unsynced());
    let dir = fail_disk(&broker);
    assert!(!dir.is_online() && !is_unsynced());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_whose_log_is_damaged_does_not_say_that_it_has_everything() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 1, &[]);
    (0..4).for_each(|_| broker.append("t", &[1]));
    let asks = |broker: &TestBroker| {
        matches!(round::position(&partition_of(broker, 0).1, |largest| largest), Position::Synced(_))
    };
    broker.broker().topics.partition("t", 0).unwrap().log().flush().unwrap();
    assert!(asks(&broker));
    let broker = broker.restart_after(&[], |data| damage(data, "t-0")).await;
    assert!(!asks(&broker));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_tells_of_no_replica_that_catches_up_with_another_leader_by_now() {
    let (broker, key, own) = broker_with(&[]).await;
    let mut fetcher = fetcher_of(&broker, [(key, own)]);
    fetcher.take(answer_for(key.0, 5)).await;
    assert!(fetcher.progress.is_behind(&key));
    fetcher.assigned.forget(&key);
    fetcher.apply_changes();
    assert!(!fetcher.progress.is_behind(&key));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_in_sync_that_has_no_room_for_what_the_leader_sends_tells_the_controller() {
    let (broker, key, own) = broker_with(&[]).await;
    let (_disk, partition) = on_full_disk(&own.partition);
    let handle = partition.dir_handle();
    let followed = Followed {
        epoch: partition.leader_epoch(),
        partition,
        turn: FetcherToken::default(),
        last_failure: LastLoggedFailure::default(),
    };
    fetcher_of(&broker, [(key, followed)]).take(one_record(key.0)).await;
    assert_eq!(broker.broker().topics.view().full_partitions(|_, _| true), [key]);
    handle.stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_visits_as_many_partitions_among_many_idle_ones_as_alone() {
    let mut visits = Vec::new();
    for count in [1, 200] {
        let broker = TestBroker::start(&[]).await;
        broker.create("t", count, &[("write.caching", "true")]);
        let mut fetcher = fetcher_of(&broker, (0..count).map(|index| partition_of(&broker, index)));
        let (key, _) = partition_of(&broker, 0);
        assert_eq!(fetcher.prepare().await.partitions.len(), count as usize);
        fetcher.replicas.visits = 0;
        fetcher.take(one_record(key.0)).await;
        let offsets: Vec<_> =
            fetcher.prepare().await.partitions.iter().map(|(key, p)| (*key, p.fetch_offset)).collect();
        assert_eq!(offsets, [(key, 1)]);
        visits.push(std::mem::take(&mut fetcher.replicas.visits));
        fetcher.take(FetchResponse::default().with_session_id(7)).await;
        assert!(fetcher.prepare().await.partitions.is_empty());
        assert_eq!(fetcher.replicas.visits, 0, "an empty round visits nothing");
    }
    assert_eq!(visits[0], visits[1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fetch_offset_is_sent_only_after_the_records_below_it_are_synced() {
    let (broker, key, own) = broker_with(&[]).await;
    let mut fetcher = fetcher_of(&broker, [(key, own.clone())]);
    fetcher.take(one_record(key.0)).await;
    assert_eq!(fetcher.prepare().await.partitions[0].1.fetch_offset, 1);
    assert_eq!(own.partition.log().durable_offset(), 1);
}

/// A response with one record of this size at `offset` of partition 0, from a leader that reads synced offsets.
fn sized_record(topic: Uuid, offset: i64, bytes: usize) -> FetchResponse {
    let mut records = BatchBuilder::new(Codec::None).base_offset(offset);
    records.push(1, None, Some(&vec![0; bytes]), &[]);
    let mut response = answer_for(topic, 0).with_session_id(7).with_field(fields::READS_SYNCED_OFFSET, ());
    response.responses[0].partitions[0].records = Some(records.build());
    response
}

const HEAVY: usize = 200_000;

impl Fetcher {
    /// The fetch offset and the synced offset of the next request's partition; `None` if the round waits for a sync.
    fn offsets_without_waiting(&mut self) -> Option<(i64, i64)> {
        self.update_session().now_or_never()?;
        self.session.next_request().partitions.first().map(|(_, params)| (params.fetch_offset, params.synced_offset))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_heavy_topic_is_fetched_during_its_sync_and_only_from_a_leader_that_reads_synced_offsets() {
    for (bytes, is_read, expected) in [(HEAVY, true, Some((1, 0))), (HEAVY, false, None), (1000, true, None)] {
        let (broker, _hang) = broker_with_hung_syncs().await;
        let (key, followed) = partition_of(&broker, 0);
        let mut fetcher = fetcher_of(&broker, [(key, follow_in_sync(&broker, followed))]);
        let mut response = sized_record(key.0, 0, bytes);
        response.unknown_tagged_fields.retain(|_, _| is_read);
        fetcher.take(response).await;
        assert_eq!(fetcher.offsets_without_waiting(), expected, "{bytes} bytes");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replica_stops_fetching_when_its_overlapped_sync_is_late() {
    let (broker, _hang) = broker_with_hung_syncs().await;
    let (key, followed) = partition_of(&broker, 0);
    let mut fetcher = fetcher_of(&broker, [(key, follow_in_sync(&broker, followed))]);
    for offset in 0..overlap::RESPONSES_MAX as i64 {
        assert!(!fetcher.overlap.is_full());
        fetcher.take(sized_record(key.0, offset, HEAVY)).await;
    }
    assert!(fetcher.overlap.is_full());
    fetcher.rest(None).await;
    fetcher.apply_changes();
    assert_eq!(fetcher.update_session().now_or_never(), Some(Session::Current));
    assert!(fetcher.session.is_empty() && fetcher.overlap.is_empty(), "the leader would count it as caught up");
}

#[tokio::test(flavor = "multi_thread")]
async fn replica_outside_the_isr_is_fetched_during_its_sync_only_below_the_high_watermark() {
    for (high_watermark, expected) in [(2, Some((1, 0))), (1, None)] {
        let (broker, _hang) = broker_with_hung_syncs().await;
        let (key, followed) = partition_of(&broker, 0);
        let mut fetcher = fetcher_of(&broker, [(key, leave_in_sync(&broker, followed))]);
        let mut response = sized_record(key.0, 0, HEAVY);
        response.responses[0].partitions[0].high_watermark = high_watermark;
        fetcher.take(response).await;
        assert_eq!(fetcher.offsets_without_waiting(), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn overlap_ends_with_the_assignment() {
    let (broker, _hang) = broker_with_hung_syncs().await;
    let (key, followed) = partition_of(&broker, 0);
    let mut fetcher = fetcher_of(&broker, [(key, follow_in_sync(&broker, followed))]);
    fetcher.take(sized_record(key.0, 0, HEAVY)).await;
    let followed = fetcher.assigned.take(&key).unwrap();
    let turn = followed.turn.next();
    fetcher.assigned.put(key, Followed { turn: turn.clone(), ..{ followed } });
    fetcher.apply_changes();
    assert!(turn.has_come());
    assert_eq!(fetcher.offsets_without_waiting(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_partition_is_requested_again_when_its_topic_accepts_larger_batches() {
    let (broker, key, own) = broker_with(&[]).await;
    let mut fetcher = fetcher_of(&broker, [(key, own.clone())]);
    fetcher.prepare().await;
    fetcher.session.answered(7);
    let mut config = jackdaw_broker_core::config::TopicConfig::clone(&own.partition.topic_config());
    config.max_message_bytes = 30 << 20;
    own.partition.update_config(Arc::new(config));
    assert!(fetcher.prepare().await.partitions[0].1.max_bytes >= 30 << 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn other_partitions_are_fetched_while_one_is_truncated() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 2, &[]);
    (0..3).for_each(|_| broker.append("t", &[1]));
    let (key, own) = partition_of(&broker, 0);
    let mut fetcher = fetcher_of(&broker, [(key, leave_in_sync(&broker, own)), partition_of(&broker, 1)]);
    fetcher.prepare().await;
    let delay = fetcher.truncation_permits.clone().acquire_many_owned(TRUNCATIONS_MAX as u32).await;
    let mut response = answer_for(key.0, 2).with_session_id(7);
    let diverging = &mut response.responses[0].partitions[0].diverging_epoch;
    (diverging.epoch, diverging.end_offset) = (0, 2);
    fetcher.take(response).await;
    assert_eq!(fetcher.prepare().await.forgotten, [key]);
    assert!(!fetcher.session.is_empty());
    drop(delay);
    fetcher.rest(None).await;
    let offsets: Vec<_> = fetcher.prepare().await.partitions.iter().map(|(key, p)| (*key, p.fetch_offset)).collect();
    assert_eq!(offsets, [(key, 2)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn records_of_a_later_leader_epoch_than_the_request_are_discarded() {
    let (broker, key, own) = broker_with(&[]).await;
    let mut fetcher = fetcher_of(&broker, [(key, own.clone())]);
    for (epoch, end) in [(own.epoch + 1, 0), (own.epoch, 1)] {
        let mut records = BatchBuilder::new(Codec::None).leader_epoch(epoch);
        records.push(1, None, Some(b"x"), &[]);
        let mut response = one_record(key.0);
        response.responses[0].partitions[0].records = Some(records.build());
        fetcher.take(response).await;
        assert_eq!(own.partition.log().log_end_offset(), end);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_start_is_reported_once_it_is_durable_and_fetching_continues_meanwhile() {
    let settings = [("replica.high.watermark.checkpoint.interval.ms", "3600000")];
    let (broker, key, own) = broker_and_topic(&settings, &[]).await;
    let mut fetcher = fetcher_of(&broker, [(key, own.clone())]);
    fetcher.take(one_record(key.0)).await;
    fetcher.prepare().await;
    // Without a session, every request names the partition.
    fetcher.session.forget();
    own.partition.log().set_high_watermark(1);
    own.partition.log().delete_records_before(1).unwrap();
    fetcher.replicas.mark_stale(key);
    assert_eq!(fetcher.prepare().await.partitions[0].1.log_start_offset, 0);
    let reported = async {
        while fetcher.prepare().await.partitions[0].1.log_start_offset == 0 {
            fetcher.rest(Some(FIRST_PAUSE)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(20), reported).await.unwrap();
    assert_eq!(own.partition.log().durable_log_start(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn replica_that_is_far_behind_is_handed_to_another_fetcher_until_it_has_caught_up() {
    let (broker, key, followed) = broker_with(&[]).await;
    let moves_after = |traffic, bytes, lag| {
        let (report_move, mut moves) = tokio::sync::mpsc::unbounded_channel();
        let assigned = Arc::new(Assigned::for_dir(dir_of(&followed.partition), traffic, report_move));
        let mut fetcher = Fetcher::new(broker.broker().clone(), 2, assigned, Arc::default());
        fetcher.assigned.put(key, followed.clone());
        fetcher.apply_changes();
        let followed = fetcher.replicas.get(&key).unwrap().followed.clone();
        fetcher.apply((key, followed, RoundResult::Fine { bytes, lag }), Duration::ZERO);
        moves.try_recv().ok().map(|(_, cause)| cause)
    };
    assert_eq!(moves_after(Traffic::InSync, 1 << 20, 5), Some(Move::To(Traffic::CatchUp)));
    assert_eq!(moves_after(Traffic::InSync, 0, 5), None);
    assert_eq!(moves_after(Traffic::InSync, 1 << 20, 0), None);
    assert_eq!(moves_after(Traffic::CatchUp, 100, 5), Some(Move::To(Traffic::CatchUp)));
    assert_eq!(moves_after(Traffic::CatchUp, 100, 0), Some(Move::To(Traffic::InSync)));
}

#[tokio::test(flavor = "multi_thread")]
async fn replica_that_joins_the_isr_is_not_appended_with_those_that_catch_up() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 2, &[]);
    let [(key, joining), (other, behind)] = [0, 1].map(|index| partition_of(&broker, index));
    let (report_move, mut moves) = tokio::sync::mpsc::unbounded_channel();
    let assigned = Arc::new(Assigned::for_dir(dir_of(&behind.partition), Traffic::CatchUp, report_move));
    assigned.put(key, leave_in_sync(&broker, joining));
    assigned.put(other, behind);
    let mut fetcher = Fetcher::new(broker.broker().clone(), 2, assigned, Arc::default());
    fetcher.apply_changes();
    let mut response = one_record(key.0);
    let partitions = &mut response.responses[0].partitions;
    let backlog = partitions[0].clone().with_partition_index(1).with_records(Some(vec![0; 1 << 20].into()));
    partitions[0].high_watermark = 0;
    partitions.push(backlog);
    let for_threads = fetcher.take_inline(response, Duration::ZERO, 1);
    assert_eq!(Vec::from_iter(for_threads.values().flatten().map(|(key, ..)| *key)), [other]);
    assert_eq!(moves.try_recv(), Ok((key, Move::To(Traffic::InSync))));
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_replica_leaves_a_fetcher_that_is_waiting_for_the_appends_of_others() {
    let (broker, key, followed) = broker_with(&[]).await;
    let mut fetcher = fetcher_of(&broker, [(key, followed)]);
    let endless = (0, fetcher.jobs.spawn(std::future::pending()));
    let next_turn = fetcher.assigned.take(&key).unwrap().turn.next();
    assert!(!next_turn.has_come());
    tokio::select! {
        biased;
        () = fetcher.await_jobs(vec![endless]) => {}
        () = std::future::ready(()) => {}
    }
    assert!(next_turn.has_come());
}

/// A broker on which the syncs of the topic `t` hang.
async fn broker_with_hung_syncs() -> (TestBroker, Hang) {
    let (broker, hang) = TestBroker::with_two_dirs(&[]).await;
    broker.create("t", 1, &[]);
    hang.begin(Operation::Sync, "");
    (broker, hang)
}

#[tokio::test(flavor = "multi_thread")]
async fn replica_leaves_a_fetcher_that_is_waiting_for_syncs() {
    let (broker, _hang) = broker_with_hung_syncs().await;
    let (key, followed) = partition_of(&broker, 0);
    let mut fetcher = fetcher_of(&broker, [(key, followed)]);
    fetcher.take(one_record(key.0)).await;
    let next_turn = fetcher.assigned.take(&key).unwrap().turn.next();
    assert_eq!(fetcher.update_session().now_or_never(), None);
    assert!(next_turn.has_come());
}

#[tokio::test(flavor = "multi_thread")]
async fn fetcher_of_the_isr_does_not_wait_for_the_sync_of_a_replica_that_has_just_caught_up() {
    let (broker, _hang) = broker_with_hung_syncs().await;
    let (key, followed) = partition_of(&broker, 0);
    let followed = leave_in_sync(&broker, followed);
    fetcher_of(&broker, [(key, followed.clone())]).take(one_record(key.0)).await;
    assert_eq!(followed.partition.log().log_end_offset(), 1);
    let mut fetcher = fetcher_of(&broker, [(key, followed)]);
    assert_eq!(fetcher.update_session().now_or_never(), Some(Session::Current));
    assert!(fetcher.session.is_empty(), "an unsynced offset would be reported");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_replica_in_a_lane_fetches_more_than_the_default() {
    let cases = [
        (&[][..], Traffic::Lane(0), 10 << 20),
        (&[], Traffic::InSync, 1_048_588),
        (&[], Traffic::CatchUp, 1_048_588),
        (&[("replica.fetch.max.bytes", "2000000")], Traffic::Lane(0), 2_000_000),
    ];
    for (settings, traffic, expected) in cases {
        let (broker, key, followed) = broker_and_topic(settings, &[]).await;
        let (report_move, _moves) = tokio::sync::mpsc::unbounded_channel();
        let assigned = Arc::new(Assigned::for_dir(dir_of(&followed.partition), traffic, report_move));
        assigned.put(key, followed);
        let mut fetcher = Fetcher::new(broker.broker().clone(), 2, assigned, Arc::default());
        assert_eq!(fetcher.prepare().await.partitions[0].1.max_bytes, expected, "{settings:?} {traffic:?}");
    }
}
