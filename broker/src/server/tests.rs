//! A broker with two log directories keeps serving while the writes to one file hang.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use jackdaw_broker_core::config::testing::config;
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::catalog::CreateTopic;
use jackdaw_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use jackdaw_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use jackdaw_protocol::messages::{
    ApiVersionsRequest, BrokerId, Decodable, DeleteRecordsRequest, GroupId, ListOffsetsRequest, OffsetCommitRequest,
    ProduceRequest, Request, ResponseError, StrBytes,
};
use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_storage::{FileSystem, Operation};
use parking_lot::{Condvar, Mutex};
use tokio::runtime::{Builder, Runtime};

use crate::broker::Broker;
use crate::start::Running;
use crate::start::StartOptions;
use crate::testing::topic;
use crate::topics::log_dirs::tests::inject;

/// The version of all requests but ApiVersions and DeleteRecords. It is not a flexible version of any of these APIs.
const VERSION: i16 = 3;
const CLIENTS: usize = 200;
const PATIENCE: Duration = Duration::from_secs(30);

/// Blocks one operation on the segments of one partition.
#[derive(Default)]
struct Hanging {
    what: Mutex<Option<(Operation, &'static str)>>,
    released: Condvar,
    blocked: AtomicUsize,
}

impl FileSystem for Hanging {
    fn before(&self, operation: Operation, path: &Path) -> std::io::Result<()> {
        let is_segment_of =
            |partition| path.parent().unwrap().ends_with(partition) && path.extension() == Some("log".as_ref());
        let mut what = self.what.lock();
        while what.is_some_and(|(hanging, partition)| hanging == operation && is_segment_of(partition)) {
            self.blocked.fetch_add(1, Ordering::SeqCst);
            self.released.wait(&mut what);
        }
        Ok(())
    }
}

struct Scene {
    running: Running,
    runtime: Runtime,
    disk: Arc<Hanging>,
    /// The runtime's threads, workers included.
    threads: Arc<AtomicUsize>,
    _root: tempfile::TempDir,
}

impl Scene {
    /// Topics `slow` and `fast` are in different log directories.
    fn new(workers: usize, settings: &[(&str, &str)]) -> Scene {
        let (root, disk, threads) =
            (tempfile::tempdir().unwrap(), Arc::new(Hanging::default()), Arc::new(AtomicUsize::new(0)));
        inject(root.path(), disk.clone());
        let (counted, mut builder) = (threads.clone(), Builder::new_multi_thread());
        builder.on_thread_start(move || {
            counted.fetch_add(1, Ordering::SeqCst);
        });
        let runtime = builder.worker_threads(workers).enable_all().build().unwrap();
        let dirs = format!("{0}/a,{0}/b", root.path().display());
        let own = [("log.dirs", dirs.as_str()), ("listeners", "PLAINTEXT://127.0.0.1:0")];
        let running =
            runtime.block_on(Broker::start(config(&[&own, settings].concat()), StartOptions::default())).unwrap();
        let topics = &running.broker.topics;
        for name in ["slow", "fast"] {
            topics.create(&[CreateTopic::with_defaults(name)], false).remove(0).unwrap();
        }
        let [slow, fast] = ["slow", "fast"].map(|name| topics.find(name, 0).unwrap().dir_handle());
        assert!(!Arc::ptr_eq(&slow, &fast));
        Scene { running, runtime, disk, threads, _root: root }
    }

    fn connect(&self) -> Client {
        Client::new(self.running.listening[0].1)
    }

    /// Makes `operation` hang from now on, and waits until the first of the clients' requests has run into it.
    fn hang<R: Request>(&self, operation: Operation, partition: &'static str, request: &R) -> Vec<Client> {
        let mut clients: Vec<_> = (0..CLIENTS).map(|_| self.connect()).collect();
        // After this pause, the other request workers are parked when the first request arrives.
        self.connect().api_versions();
        *self.disk.what.lock() = Some((operation, partition));
        clients[0].send(request, VERSION);
        while self.disk.blocked.load(Ordering::SeqCst) == 0 {
            std::thread::yield_now();
        }
        clients[1..].iter_mut().for_each(|client| client.send(request, VERSION));
        clients
    }

    fn assert_serves(&self, most_threads: usize) {
        let mut client = self.connect();
        for offset in 0..20 {
            client.api_versions();
            client.send(&produce("fast", -1), VERSION);
            assert_eq!(client.base_offset(), offset);
        }
        let threads = self.threads.load(Ordering::SeqCst);
        assert!(threads <= most_threads, "{threads} threads");
    }

    fn stop(self) {
        self.runtime.block_on(self.running.stop());
    }
}

/// Releases the disk, also after a failed assertion: dropping the runtime waits for its threads.
struct Release(Arc<Hanging>);

impl Drop for Release {
    fn drop(&mut self) {
        *self.0.what.lock() = None;
        self.0.released.notify_all();
    }
}

struct Client(TcpStream);

impl Client {
    fn new(address: SocketAddr) -> Client {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        Client(stream)
    }

    fn send<R: Request>(&mut self, request: &R, version: i16) {
        self.0.write_all(&frame(request, version)).unwrap();
    }

    fn receive<R: Request>(&mut self, version: i16) -> R::Response {
        let mut head = [0; 8];
        self.0.read_exact(&mut head).unwrap();
        let mut body = vec![0; u32::from_be_bytes(*head.first_chunk().unwrap()) as usize - 4];
        self.0.read_exact(&mut body).unwrap();
        R::Response::decode(&mut Bytes::from(body), version).unwrap()
    }

    fn api_versions(&mut self) {
        self.send(&ApiVersionsRequest::default(), 0);
        assert_eq!(self.receive::<ApiVersionsRequest>(0).error_code, 0);
    }

    fn base_offset(&mut self) -> i64 {
        self.receive::<ProduceRequest>(VERSION).responses[0].partition_responses[0].base_offset
    }

    fn listed_offset(&mut self) -> i64 {
        self.receive::<ListOffsetsRequest>(VERSION).topics[0].partitions[0].offset
    }

    fn commit_error(&mut self) -> i16 {
        self.receive::<OffsetCommitRequest>(VERSION).topics[0].partitions[0].error_code
    }
}

fn frame<R: Request>(request: &R, version: i16) -> Vec<u8> {
    let mut body = BytesMut::new();
    body.put_i16(R::KEY);
    body.put_i16(version);
    body.put_i32(1);
    body.put_i16(-1);
    request.encode(&mut body, version).unwrap();
    [&(body.len() as u32).to_be_bytes()[..], &body].concat()
}

fn produce(name: &str, acks: i16) -> ProduceRequest {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.push(5, None, Some(b"v"), &[]);
    let data = PartitionProduceData::default().with_records(Some(batch.build()));
    let data = TopicProduceData::default().with_name(topic(name)).with_partition_data(vec![data]);
    ProduceRequest::default().with_acks(acks).with_topic_data(vec![data])
}

fn list_offsets(timestamp: i64) -> ListOffsetsRequest {
    let partitions = vec![ListOffsetsPartition::default().with_timestamp(timestamp)];
    let topics = vec![ListOffsetsTopic::default().with_name(topic("slow")).with_partitions(partitions)];
    ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(topics)
}

fn assert_all_appended(producers: &mut [Client]) {
    let mut offsets: Vec<_> = producers.iter_mut().map(Client::base_offset).collect();
    offsets.sort_unstable();
    assert_eq!(offsets, (0..CLIENTS as i64).collect::<Vec<_>>());
}

#[test]
fn a_hung_write_delays_only_its_own_producers_and_occupies_few_threads() {
    for workers in [1, 2, 4] {
        let scene = Scene::new(workers, &[]);
        let release = Release(scene.disk.clone());
        let mut producers = scene.hang(Operation::Write, "slow-0", &produce("slow", 1));
        scene.assert_serves(24);
        drop(release);
        assert_all_appended(&mut producers);
        scene.stop();
    }
}

#[test]
fn requests_after_a_queued_append_take_effect_after_it() {
    let scene = Scene::new(2, &[]);
    let release = Release(scene.disk.clone());
    let _producers = scene.hang(Operation::Write, "slow-0", &produce("slow", 1));
    let requests = [frame(&produce("slow", 1), VERSION), frame(&list_offsets(-1), VERSION)];
    let mut client = scene.connect();
    client.0.write_all(&requests.concat().repeat(3)).unwrap();
    scene.assert_serves(24);
    drop(release);
    let mut end = 0;
    for _ in 0..3 {
        let appended = client.base_offset();
        assert!(appended >= end);
        end = client.listed_offset();
        assert!(end > appended, "the log ends at {end} after an append at {appended}");
    }
    scene.stop();
}

#[test]
fn lookups_in_a_hung_log_occupy_few_threads() {
    let scene = Scene::new(2, &[]);
    let release = Release(scene.disk.clone());
    let _producers = scene.hang(Operation::Write, "slow-0", &produce("slow", 1));
    let mut consumers: Vec<_> = (0..CLIENTS).map(|_| scene.connect()).collect();
    consumers.iter_mut().for_each(|consumer| consumer.send(&list_offsets(-2), VERSION));
    scene.assert_serves(24 + limits::DISK_JOB_THREADS);
    drop(release);
    assert!(consumers.iter_mut().all(|consumer| consumer.listed_offset() == 0));
    scene.stop();
}

#[test]
fn producers_that_wait_for_the_sync_of_flush_messages_occupy_a_bounded_number_of_threads() {
    let scene = Scene::new(2, &[("log.flush.interval.messages", "1")]);
    let release = Release(scene.disk.clone());
    let mut producers = scene.hang(Operation::Sync, "slow-0", &produce("slow", 1));
    scene.assert_serves(24 + limits::QUEUED_APPEND_THREADS);
    drop(release);
    assert_all_appended(&mut producers);
    scene.stop();
}

#[test]
fn commits_to_a_hung_coordinator_wait_or_get_a_retriable_error() {
    let scene = Scene::new(2, &[("offsets.topic.num.partitions", "1")]);
    let release = Release(scene.disk.clone());
    let partitions = vec![OffsetCommitRequestPartition::default()];
    let topics = vec![OffsetCommitRequestTopic::default().with_name(topic("fast")).with_partitions(partitions)];
    let commit =
        OffsetCommitRequest::default().with_group_id(GroupId(StrBytes::from_static_str("g"))).with_topics(topics);
    let mut client = scene.connect();
    assert!((0..10_000).any(|_| {
        client.send(&commit, VERSION);
        client.commit_error() == 0
    }));
    let mut consumers = scene.hang(Operation::Write, "__consumer_offsets-0", &commit);
    scene.assert_serves(24 + limits::DISK_WAITER_THREADS);
    drop(release);
    let errors: Vec<_> = consumers.iter_mut().map(Client::commit_error).collect();
    assert!(
        errors.iter().all(|code| [0, ResponseError::CoordinatorLoadInProgress.code()].contains(code)),
        "{errors:?}"
    );
    assert_eq!(errors[0], 0);
    scene.stop();
}

#[test]
fn a_delayed_deletion_up_to_the_high_watermark_spares_later_records() {
    let scene = Scene::new(2, &[]);
    let release = Release(scene.disk.clone());
    let _producers = scene.hang(Operation::Write, "slow-0", &produce("slow", 1));
    let (mut admin, mut producer) = (scene.connect(), scene.connect());
    let mut append = || {
        producer.send(&produce("fast", -1), VERSION);
        producer.base_offset()
    };
    assert_eq!([append(), append()], [0, 1]);
    // The first deletion shows that the request has arrived. The second waits for the hanging disk, which delays the third.
    let topics = [("fast", 1), ("slow", 0), ("fast", -1)].map(|(name, offset)| {
        let partitions = vec![DeleteRecordsPartition::default().with_offset(offset)];
        DeleteRecordsTopic::default().with_name(topic(name)).with_partitions(partitions)
    });
    admin.send(&DeleteRecordsRequest::default().with_topics(topics.into()).with_timeout_ms(10_000), 1);
    let fast = scene.running.broker.topics.find("fast", 0).unwrap();
    while fast.log().log_start_offset() == 0 {
        std::thread::yield_now();
    }
    assert_eq!(append(), 2);
    drop(release);
    admin.receive::<DeleteRecordsRequest>(1);
    assert_eq!(fast.log().log_start_offset(), 2);
    scene.stop();
}
