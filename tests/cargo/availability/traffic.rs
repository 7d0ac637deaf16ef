//! A few writes a second to every partition. Each pair of broker and topic has its own producer, so an outage delays no other.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{JoinHandle, sleep};
use std::time::{Duration, Instant};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::MetadataRequest;
use jackdaw_test_support::messages::metadata_request::MetadataRequestTopic;
use jackdaw_test_support::{Client, Cluster, requests};
use parking_lot::Mutex;

use crate::topic::Topic;

const INTERVAL: Duration = Duration::from_millis(400);
const BUSY_INTERVAL: Duration = Duration::from_millis(10);
const TIMEOUT: Duration = Duration::from_secs(4);

pub(crate) type Partition = (Topic, i32);

#[derive(Clone)]
pub(crate) struct Ack {
    pub(crate) offset: i64,
    pub(crate) value: String,
    pub(crate) sent: Instant,
    pub(crate) received: Instant,
}

#[derive(Default)]
struct Shared {
    /// The partitions that each broker leads, by its own metadata.
    led: Mutex<BTreeMap<(SocketAddr, Topic), Vec<i32>>>,
    acks: Mutex<BTreeMap<Partition, Vec<Ack>>>,
    is_busy: AtomicBool,
    is_over: AtomicBool,
}

pub(crate) struct Traffic {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

impl Traffic {
    pub(crate) fn start(cluster: &Cluster, brokers: &[i32], topics: &[Topic], acks: i16) -> Traffic {
        let mut traffic = Traffic { shared: Arc::default(), threads: Vec::new() };
        for &id in brokers {
            let (address, all) = (cluster.address(id), topics.to_vec());
            traffic.repeat(address, move |shared, client| shared.refresh(client, id, address, &all));
            for &topic in topics {
                traffic.repeat(address, move |shared, client| shared.produce(client, address, topic, acks));
            }
        }
        traffic
    }

    /// Repeats a step on a connection of its own, and reconnects when the step gets no response.
    fn repeat(&mut self, address: SocketAddr, step: impl Fn(&Shared, &mut Client) -> Option<()> + Send + 'static) {
        let shared = self.shared.clone();
        self.threads.push(std::thread::spawn(move || {
            let mut connection = None;
            while !shared.is_over.load(Ordering::SeqCst) {
                let client = connection.or_else(|| Client::try_connect(address));
                connection = client.and_then(|mut client| step(&shared, &mut client).map(|()| client));
                std::thread::park_timeout(if shared.is_busy.load(Ordering::SeqCst) { BUSY_INTERVAL } else { INTERVAL });
            }
        }));
    }

    /// Runs `action` while writes are in flight nearly all the time.
    pub(crate) fn busy_during(&self, action: impl FnOnce()) {
        self.shared.is_busy.store(true, Ordering::SeqCst);
        self.threads.iter().for_each(|it| it.thread().unpark());
        sleep(10 * BUSY_INTERVAL);
        action();
        self.shared.is_busy.store(false, Ordering::SeqCst);
    }

    /// The partition's acknowledgements, in the order of their arrival.
    pub(crate) fn acks(&self, partition: Partition) -> Vec<Ack> {
        self.shared.acks.lock().get(&partition).cloned().unwrap_or_default()
    }

    pub(crate) fn stop(&mut self) {
        self.shared.is_over.store(true, Ordering::SeqCst);
        self.threads.drain(..).for_each(|it| it.join().unwrap());
    }
}

impl Drop for Traffic {
    fn drop(&mut self) {
        self.shared.is_over.store(true, Ordering::SeqCst);
    }
}

impl Shared {
    fn refresh(&self, client: &mut Client, broker: i32, address: SocketAddr, topics: &[Topic]) -> Option<()> {
        let names =
            topics.iter().map(|it| MetadataRequestTopic::default().with_name(Some(requests::topic(&it.name()))));
        let request =
            MetadataRequest::default().with_topics(Some(names.collect())).with_allow_auto_topic_creation(false);
        for described in client.try_call(12, &request, TIMEOUT)?.topics {
            let topic = topics.iter().find(|it| described.name == Some(requests::topic(&it.name()))).unwrap();
            let led = described.partitions.iter().filter(|it| it.leader_id.0 == broker).map(|it| it.partition_index);
            self.led.lock().insert((address, *topic), led.collect());
        }
        Some(())
    }

    fn produce(&self, client: &mut Client, address: SocketAddr, topic: Topic, acks: i16) -> Option<()> {
        let led = self.led.lock().get(&(address, topic)).cloned().unwrap_or_default();
        if led.is_empty() {
            return Some(());
        }
        let (value, sent) = (rand::random::<u64>().to_string(), Instant::now());
        let mut request =
            requests::produce_request(&topic.name(), 0, acks, Batch::of([value.clone()]).bytes()).with_timeout_ms(2000);
        let data = &mut request.topic_data[0].partition_data;
        *data = led.iter().map(|index| data[0].clone().with_index(*index)).collect();
        let response = client.try_call(requests::PRODUCE, &request, TIMEOUT)?;
        let mut all = self.acks.lock();
        for it in response.responses[0].partition_responses.iter().filter(|it| it.error_code == 0) {
            let ack = Ack { offset: it.base_offset, value: value.clone(), sent, received: Instant::now() };
            all.entry((topic, it.index)).or_default().push(ack);
        }
        Some(())
    }
}
