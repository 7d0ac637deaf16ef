//! A producer that remembers what was acknowledged, and compares it with what is there later.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use jackdaw_checker::ledger::{self, Records};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{MetadataRequest, ProduceRequest};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::batch::{Batch, Record};
use crate::cluster::Cluster;
use crate::requests::{self, PRODUCE};
use crate::wire::Client;

const IN_FLIGHT: usize = 5;
/// KAFKA_STORAGE_ERROR: what a broker answers whose disk has failed.
const STORAGE_ERROR: i16 = 56;
/// OUT_OF_ORDER_SEQUENCE_NUMBER, DUPLICATE_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH, UNKNOWN_PRODUCER_ID: a leader that answers so to
/// a producer that sends one batch at a time lacks what was acknowledged.
const FORGOTTEN: [i16; 4] = [45, 46, 47, 59];
/// How long a node may take to answer before another one is asked.
const ANSWER: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(5);

/// Sets a flag when it goes out of scope, also by a failed assertion: threads of the same scope that run until it is set
/// would be waited for without end.
pub struct Over<'a>(pub &'a AtomicBool);

impl Drop for Over<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

/// Consecutive numbers, sent as one batch.
#[derive(Clone, Copy)]
struct Numbers {
    first: u64,
    count: u64,
}

/// Produces numbered records with acks=all, several requests in flight. An idempotent one sends again what was not
/// acknowledged; another one leaves it, so a record without an answer may be there or not.
pub struct Ledger {
    topic: &'static str,
    partition: i32,
    /// Id and epoch of an idempotent one.
    id: Option<(i64, i16)>,
    next: u64,
    unanswered: VecDeque<Numbers>,
    /// The key of each is its number.
    acknowledged: Records,
    random: StdRng,
}

impl Ledger {
    /// For one partition; with the id and epoch of an idempotent producer.
    pub fn new(topic: &'static str, partition: i32, id: Option<(i64, i16)>) -> Ledger {
        let random = StdRng::seed_from_u64(partition as u64);
        Ledger { topic, partition, id, next: 0, unanswered: VecDeque::new(), acknowledged: Records::new(), random }
    }

    /// Produces until the broker is gone, or answers that its disk is; counts what it acknowledged. Answers that arrive after
    /// `over` was set count as none.
    pub fn run(&mut self, address: SocketAddr, acks: &AtomicU64, over: &AtomicBool) {
        let Some(mut client) = Client::try_connect(address) else { return };
        let mut again = match self.id {
            Some(_) => std::mem::take(&mut self.unanswered),
            None => VecDeque::new(),
        };
        self.unanswered.clear();
        let mut ids = VecDeque::new();
        loop {
            while self.unanswered.len() < IN_FLIGHT {
                let numbers = again.pop_front().unwrap_or_else(|| self.fresh());
                self.unanswered.push_back(numbers);
                let Some(id) = self.send(&mut client, numbers) else {
                    self.unanswered.extend(again);
                    return;
                };
                ids.push_back(id);
            }
            let id = ids.pop_front().unwrap();
            let Some(response) = client.try_recv::<ProduceRequest>(PRODUCE, id) else {
                self.unanswered.extend(again);
                return;
            };
            let answer = &response.responses[0].partition_responses[0];
            if answer.error_code == STORAGE_ERROR || over.load(Ordering::SeqCst) {
                self.unanswered.extend(again);
                return;
            }
            assert_eq!(answer.error_code, 0, "partition {}: {:?}", self.partition, answer.error_message);
            let numbers = self.unanswered.pop_front().unwrap();
            self.acknowledge(numbers, answer.base_offset);
            acks.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// The same in a cluster, with one batch at a time: each goes to whoever leads, again and again until it is acknowledged.
    /// Ends when `over` is set.
    pub fn run_in(&mut self, nodes: &[SocketAddr], acks: &AtomicU64, over: &AtomicBool) {
        assert!(self.id.is_some(), "what is sent again needs an id");
        let mut leader: Option<Client> = None;
        while !over.load(Ordering::SeqCst) {
            let numbers = self.unanswered.pop_front().unwrap_or_else(|| self.fresh());
            self.unanswered.push_front(numbers);
            let request = self.request(numbers);
            let answer = leader.as_mut().and_then(|leader| leader.try_call(PRODUCE, &request, ANSWER));
            let answer = answer.map(|mut answer| answer.responses.remove(0).partition_responses.remove(0));
            match answer {
                _ if over.load(Ordering::SeqCst) => return,
                Some(answer) if answer.error_code == 0 => {
                    self.unanswered.clear();
                    self.acknowledge(numbers, answer.base_offset);
                    acks.fetch_add(1, Ordering::Relaxed);
                }
                other => {
                    let code = other.map_or(0, |answer| answer.error_code);
                    assert!(!FORGOTTEN.contains(&code), "partition {}: error {code}", self.partition);
                    std::thread::sleep(PAUSE);
                    leader = self.leader(nodes);
                }
            }
        }
    }

    /// A connection to the leader, as the first node has it that answers.
    fn leader(&self, nodes: &[SocketAddr]) -> Option<Client> {
        let wanted = MetadataRequestTopic::default().with_name(Some(requests::topic(self.topic)));
        let request = MetadataRequest::default().with_topics(Some(vec![wanted]));
        let ask = |node: &SocketAddr| Client::try_connect(*node)?.try_call(12, &request, ANSWER);
        let known = nodes.iter().find_map(ask)?;
        let mut partitions = known.topics.first()?.partitions.iter();
        let leader = partitions.find(|partition| partition.partition_index == self.partition)?.leader_id;
        let port = known.brokers.iter().find(|broker| broker.node_id == leader)?.port;
        Client::try_connect(*nodes.iter().find(|node| i32::from(node.port()) == port)?)
    }

    fn acknowledge(&mut self, numbers: Numbers, offset: i64) {
        for i in 0..numbers.count {
            self.acknowledged.insert(self.entry(numbers.first + i, offset + i as i64));
        }
    }

    fn entry(&self, number: u64, offset: i64) -> ledger::Record {
        ledger::Record { topic: self.topic, partition: self.partition, offset, key: number, is_tombstone: false }
    }

    fn fresh(&mut self) -> Numbers {
        let numbers = Numbers { first: self.next, count: self.random.random_range(1..10) };
        self.next += numbers.count;
        numbers
    }

    fn send(&self, client: &mut Client, numbers: Numbers) -> Option<i32> {
        client.try_send(PRODUCE, &self.request(numbers))
    }

    fn request(&self, numbers: Numbers) -> ProduceRequest {
        let padding = "x".repeat(300);
        let mut batch = Batch::of((0..numbers.count).map(|i| format!("{} {padding}", numbers.first + i)));
        if let Some((id, epoch)) = self.id {
            batch = batch.producer(id, epoch, i32::try_from(numbers.first).unwrap());
        }
        requests::produce_request(self.topic, self.partition, -1, batch.bytes())
    }

    /// How many records were acknowledged so far.
    pub fn acknowledged(&self) -> usize {
        self.acknowledged.len()
    }

    /// Reads the partition and compares it with what was acknowledged: each record at its offset, in order, none twice.
    pub fn check(&self, client: &mut Client) {
        let records = requests::read_all(client, self.topic, self.partition);
        self.compare(&records);
    }

    /// The same in a cluster, from whoever leads.
    pub fn check_in(&self, cluster: &Cluster) {
        self.compare(&cluster.read_all(self.topic, self.partition));
    }

    fn compare(&self, records: &[Record]) {
        let partition = self.partition;
        let number = |record: &Record| record.text().split(' ').next().unwrap().parse::<u64>().unwrap();
        for pair in records.windows(2) {
            assert_eq!(pair[0].offset + 1, pair[1].offset, "partition {partition} has a gap");
            assert!(
                number(&pair[0]) < number(&pair[1]),
                "partition {partition}: out of order, or twice, at {:?}",
                pair[1]
            );
        }
        let found: Records = records.iter().map(|record| self.entry(number(record), record.offset)).collect();
        if let Err(lost) = ledger::expect_none(self.acknowledged.difference(&found)) {
            panic!("acknowledged records are missing or at other offsets: {lost}");
        }
        if self.id.is_some() {
            // Every number was sent again until it was acknowledged, in order: no hole can be left below the last.
            assert_eq!(found.len() as u64, found.last().map_or(0, |last| last.key + 1), "partition {partition}");
        }
    }
}
