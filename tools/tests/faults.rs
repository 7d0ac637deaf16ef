//! `produce` and `consume` while brokers fall silent, leaders and coordinators move, and topics change: fakes in front of a real
//! broker do what seldom happens by itself.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::SocketAddr;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};
use std::time::{Duration, Instant};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::fake::{Asked, FakeBroker, Reply, with_leader, with_nodes};
use jackdaw_test_support::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_test_support::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use jackdaw_test_support::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use jackdaw_test_support::messages::{
    ApiKey, BrokerId, DescribeConfigsRequest, DescribeLogDirsRequest, FetchRequest, FindCoordinatorRequest, GroupId,
    ListGroupsRequest, ListGroupsResponse, ListOffsetsRequest, MetadataRequest, OffsetCommitRequest,
    OffsetCommitResponse, ProduceRequest, ProduceResponse,
};
use jackdaw_test_support::{Broker, Client, requests};
use rustix::process::{Pid, Signal, kill_process};

/// Less than a broker is given for an answer where there is no other one to ask.
const SOON: Duration = Duration::from_secs(20);

/// A topic on the shared broker.
struct Topic {
    broker: Arc<Broker>,
    name: &'static str,
}

impl Topic {
    fn new(name: &'static str, partitions: i32) -> Topic {
        let broker = Broker::shared();
        requests::create_topic(&mut broker.client(), name, partitions);
        Topic { broker, name }
    }

    fn real(&self) -> SocketAddr {
        self.broker.address()
    }

    /// Nodes in front of the real broker. `leader` says who leads a partition; the real one answers what `answer` leaves to it.
    fn behind(
        &self,
        nodes: usize,
        leader: impl Fn(i32) -> i32 + Clone + Send + 'static,
        answer: impl Fn(i32, &mut Asked<'_>) -> Option<Reply> + Clone + Send + 'static,
    ) -> Vec<String> {
        let real = self.real();
        let fakes: Vec<FakeBroker> = (0..nodes).map(|_| FakeBroker::listen()).collect();
        let addresses: Vec<SocketAddr> = fakes.iter().map(FakeBroker::address).collect();
        for (id, fake) in (1..).zip(fakes) {
            let (addresses, leader, answer) = (addresses.clone(), leader.clone(), answer.clone());
            fake.answer(move |asked| match answer(id, asked) {
                Some(reply) => reply,
                None if asked.api == ApiKey::Metadata => asked.forward_changed::<MetadataRequest>(real, |metadata| {
                    with_nodes(metadata, &addresses);
                    (0..4).for_each(|partition| with_leader(metadata, partition, leader(partition)));
                }),
                None if asked.api == ApiKey::FindCoordinator => {
                    asked.forward_changed::<FindCoordinatorRequest>(real, |found| {
                        found.coordinators.iter_mut().for_each(|found| found.node_id = BrokerId(1));
                    })
                }
                None => asked.forward(real),
            });
        }
        addresses.iter().map(ToString::to_string).collect()
    }

    /// A command about this topic, at these brokers.
    fn command(&self, brokers: &str, verb: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(jackdaw_test_support::broker::binary());
        command.args([verb, self.name, "-b", brokers]).args(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    /// A command that is not about one topic.
    fn ask(&self, broker: &str, arguments: &[&str]) -> Ended {
        commands::run(Command::new(jackdaw_test_support::broker::binary()).args(arguments).args(["-b", broker]), "")
    }

    /// Like [`Topic::ask`], for a command that must give up on a leader or a coordinator.
    fn ask_impatiently(&self, broker: &str, arguments: &[&str]) -> Ended {
        let properties = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&properties, "default.api.timeout.ms=3000\n").unwrap();
        self.ask(broker, &[arguments, &["--command-config", properties.path().to_str().unwrap()]].concat())
    }

    fn run(&self, brokers: &str, verb: &str, arguments: &[&str], input: &str) -> Ended {
        commands::run(&mut self.command(brokers, verb, arguments), input)
    }

    /// Writes lines past all fakes.
    fn write(&self, arguments: &[&str], lines: &str) {
        let outcome = self.run(&self.real().to_string(), "produce", arguments, lines);
        assert_eq!((outcome.code, outcome.err.as_str()), (0, ""));
    }

    /// All that is there.
    fn read(&self) -> String {
        let outcome = self.run(&self.real().to_string(), "consume", &["-e"], "");
        assert_eq!((outcome.code, outcome.err.as_str()), (0, ""));
        outcome.out
    }
}

/// A command that runs until the test ends.
struct Running {
    child: Child,
    input: Option<ChildStdin>,
}

impl Running {
    fn new(mut command: Command) -> Running {
        let mut child = command.spawn().unwrap();
        let input = child.stdin.take();
        Running { child, input }
    }

    fn write(&mut self, text: &str) {
        self.input.as_mut().unwrap().write_all(text.as_bytes()).unwrap();
    }

    /// Lines of its output, each when it comes.
    fn printed(&mut self) -> impl Iterator<Item = String> + use<> {
        lines(self.child.stdout.take().unwrap())
    }

    /// Lines of what it complains about.
    fn complaints(&mut self) -> impl Iterator<Item = String> + use<> {
        lines(self.child.stderr.take().unwrap())
    }

    /// Asks it to end, as somebody does who sees that nothing happens; its exit code.
    fn interrupt(&mut self) -> Option<i32> {
        let started = Instant::now();
        loop {
            if let Some(ended) = self.child.try_wait().unwrap() {
                return ended.code();
            }
            assert!(started.elapsed() < SOON, "it hears no interrupt");
            kill_process(Pid::from_child(&self.child), Signal::INT).unwrap();
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// Ends its input, and waits for its end.
    fn exit_code(mut self) -> Option<i32> {
        self.input = None;
        self.child.wait().unwrap().code()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn lines(stream: impl Read) -> impl Iterator<Item = String> {
    BufReader::new(stream).lines().map(Result::unwrap)
}

#[test]
fn a_frozen_leader_costs_no_record() {
    let topic = Topic::new("frozen-leader", 1);
    let is_frozen = Arc::new(AtomicBool::new(false));
    let (for_leader, for_answer) = (is_frozen.clone(), is_frozen);
    let nodes = topic.behind(
        2,
        move |_| if for_leader.load(SeqCst) { 2 } else { 1 },
        move |node, asked| {
            for_answer.fetch_or(node == 1 && asked.api == ApiKey::Produce, SeqCst);
            (node == 1 && for_answer.load(SeqCst)).then_some(Reply::Silence)
        },
    );
    let outcome = topic.run(&nodes[0], "produce", &["--timeout", "20"], "a\nb\n");
    assert_eq!((outcome.code, outcome.err.as_str()), (0, ""));
    assert_eq!(topic.read(), "a\nb\n");
}

#[test]
fn a_leader_that_takes_nothing_more_holds_up_no_record_once_another_one_leads() {
    const LINES: usize = 32;
    let topic = Topic::new("full-leader", 4);
    let is_frozen = Arc::new(AtomicBool::new(false));
    let (for_leader, for_answer) = (is_frozen.clone(), is_frozen);
    let freeze = move |node, asked: &mut Asked<'_>| {
        for_answer.fetch_or(node == 1 && asked.api == ApiKey::Produce, SeqCst);
        (node == 1 && for_answer.load(SeqCst)).then(|| {
            // Meanwhile nothing is read from the connection.
            std::thread::sleep(Duration::from_secs(600));
            Reply::Silence
        })
    };
    let nodes = topic.behind(2, move |_| if for_leader.load(SeqCst) { 2 } else { 1 }, freeze);
    // More than all buffers between two sockets hold.
    let value = "x".repeat(900_000);
    let lines: String =
        (0..LINES).map(|line| format!("{{\"partition\":{},\"value\":\"{value}\"}}\n", line % 4)).collect();
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(lines.as_bytes()).unwrap();
    let (path, started) = (file.path().to_str().unwrap(), Instant::now());
    let arguments = ["--json", "--batch-bytes", "1000000", "--timeout", "60", "--file", path];
    let _producer = Running::new(topic.command(&nodes[0], "produce", &arguments));
    let real = topic.real().to_string();
    while topic.run(&real, "consume", &["-e", "-f", "%p\\n"], "").out.lines().count() < LINES {
        assert!(started.elapsed() < 2 * SOON, "records wait for a leader that is gone");
        std::thread::sleep(Duration::from_millis(200));
    }
}

#[test]
fn a_connection_that_dies_without_a_word_costs_no_record() {
    let topic = Topic::new("dead-connection", 1);
    let (is_dead, was_dead) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicBool::new(false)));
    let answer = move |_, asked: &mut Asked<'_>| {
        match asked.api {
            ApiKey::Produce if !was_dead.swap(true, SeqCst) => is_dead.store(true, SeqCst),
            // A new connection.
            ApiKey::ApiVersions => is_dead.store(false, SeqCst),
            _ => {}
        }
        is_dead.load(SeqCst).then_some(Reply::Silence)
    };
    let nodes = topic.behind(1, |_| 1, answer);
    let outcome = topic.run(&nodes[0], "produce", &["--timeout", "10"], "a\nb\n");
    assert_eq!((outcome.code, outcome.err.as_str()), (0, ""));
    assert_eq!(topic.read(), "a\nb\n");
}

#[test]
fn the_second_batch_does_not_overtake_a_first_one_that_is_retried() {
    let topic = Topic::new("first-batch", 1);
    let was_rejected = Arc::new(AtomicBool::new(false));
    let reject_once = move |_, asked: &mut Asked<'_>| {
        (asked.api == ApiKey::Produce && !was_rejected.swap(true, SeqCst)).then(|| {
            // NOT_LEADER_OR_FOLLOWER, as from a leader that has not created its log yet.
            let partition = PartitionProduceResponse::default().with_error_code(6);
            let name = asked.request::<ProduceRequest>().topic_data[0].name.clone();
            let topic = TopicProduceResponse::default().with_name(name).with_partition_responses(vec![partition]);
            asked.reply::<ProduceRequest>(&ProduceResponse::default().with_responses(vec![topic]))
        })
    };
    let nodes = topic.behind(1, |_| 1, reject_once);
    let lines: String = (0..8).map(|line| format!("{line:0>1500}\n")).collect();
    let outcome = topic.run(&nodes[0], "produce", &["--batch-bytes", "2000", "--timeout", "20"], &lines);
    assert_eq!((outcome.code, outcome.err.as_str()), (0, ""));
    assert_eq!(topic.read(), lines);
}

#[test]
fn many_partitions_share_one_producer_id_and_few_requests() {
    let topic = Topic::new("shared-requests", 300);
    let (ids, requests) = (Arc::new(AtomicU32::new(0)), Arc::new(AtomicU32::new(0)));
    let counters = [(ApiKey::InitProducerId, ids.clone()), (ApiKey::Produce, requests.clone())];
    let count = move |_, asked: &mut Asked<'_>| {
        for (_, counter) in counters.iter().filter(|(api, _)| *api == asked.api) {
            counter.fetch_add(1, SeqCst);
        }
        None
    };
    let nodes = topic.behind(1, |_| 1, count);
    let lines: String = (0..3000).map(|line| format!("{line}:value\n")).collect();
    let outcome = topic.run(&nodes[0], "produce", &["-K:", "--linger-ms", "60000"], &lines);
    assert_eq!((outcome.code, outcome.err.as_str()), (0, ""));
    assert_eq!(topic.read().lines().count(), 3000);
    assert_eq!(ids.load(SeqCst), 1);
    assert!(requests.load(SeqCst) < 150, "{requests:?} requests");
}

#[test]
fn a_partition_that_has_lost_a_batch_continues_with_a_producer_id_that_it_has_not_used() {
    let topic = Topic::new("second-sequence", 1);
    let batches = Arc::new(AtomicU32::new(0));
    let reject_second = move |_, asked: &mut Asked<'_>| {
        (asked.api == ApiKey::Produce && batches.fetch_add(1, SeqCst) == 1).then(|| {
            // MESSAGE_TOO_LARGE
            let partition = PartitionProduceResponse::default().with_error_code(10);
            let topic = TopicProduceResponse::default().with_partition_responses(vec![partition]);
            asked.reply::<ProduceRequest>(&ProduceResponse::default().with_responses(vec![topic]))
        })
    };
    let nodes = topic.behind(1, |_| 1, reject_second);
    let outcome = topic.run(&nodes[0], "produce", &["--batch-bytes", "1"], "first\nsecond\nthird\n");
    assert_eq!(outcome.code, 1, "{}", outcome.err);
    assert_eq!(topic.read(), "first\nthird\n");
}

#[test]
fn records_after_an_outage_are_written() {
    let topic = Topic::new("outage", 1);
    let is_out = Arc::new(AtomicBool::new(true));
    let out = is_out.clone();
    let nodes = topic.behind(
        1,
        |_| 1,
        move |_, asked| (asked.api == ApiKey::Produce && out.load(SeqCst)).then_some(Reply::Silence),
    );
    let mut producer = Running::new(topic.command(&nodes[0], "produce", &["--timeout", "1", "--linger-ms", "0"]));
    let mut complaints = producer.complaints();
    producer.write("lost\n");
    assert!(complaints.next().unwrap().contains("line 1 may not have been written"));
    is_out.store(false, SeqCst);
    producer.write("kept\n");
    assert_eq!(producer.exit_code(), Some(1));
    assert!(complaints.next().unwrap().contains("1 of 2 records were not written"));
    assert_eq!(topic.read(), "kept\n");
}

#[test]
fn records_that_wait_for_replicas_when_their_time_is_up_are_not_said_to_be_missing() {
    const REQUEST_TIMED_OUT: i16 = 7;
    let topic = Topic::new("not-replicated", 1);
    let real = topic.real();
    let late = move |_, asked: &mut Asked<'_>| {
        (asked.api == ApiKey::Produce).then(|| {
            asked.forward_changed::<ProduceRequest>(real, |answer| {
                answer.responses[0].partition_responses[0].error_code = REQUEST_TIMED_OUT;
            })
        })
    };
    let nodes = topic.behind(1, |_| 1, late);
    let outcome = topic.run(&nodes[0], "produce", &["--timeout", "1"], "a\n");
    assert!(outcome.code == 1 && outcome.err.contains("line 1 may not have been written"), "{}", outcome.err);
    assert_eq!(topic.read(), "a\n");
}

#[test]
fn an_interrupt_is_heard_while_no_broker_answers() {
    let topic = Topic::new("interrupted-unanswered", 1);
    topic.write(&[], "a\n");
    let is_out = Arc::new(AtomicBool::new(false));
    let (out, produced) = (is_out.clone(), Arc::new(AtomicU32::new(0)));
    let asked_to_write = produced.clone();
    let silent = move |_, asked: &mut Asked<'_>| {
        // The first batch is sent alone, so it gets a response.
        let is_later_write = asked.api == ApiKey::Produce && asked_to_write.fetch_add(1, SeqCst) > 0;
        (is_later_write || out.load(SeqCst)).then_some(Reply::Silence)
    };
    let nodes = topic.behind(1, |_| 1, silent);

    let arguments = ["--timeout", "600", "--batch-bytes", "1", "--linger-ms", "0"];
    let mut producer = Running::new(topic.command(&nodes[0], "produce", &arguments));
    // More than may be under way: the last ones wait to be sent.
    producer.write(&"b\n".repeat(20));
    while produced.load(SeqCst) < 1 + 5 {
        std::thread::sleep(Duration::from_millis(5));
    }
    assert_eq!(producer.interrupt(), Some(1));

    let arguments = ["-g", "interrupted", "--from-beginning"];
    let mut reader = Running::new(topic.command(&nodes[0], "consume", &arguments));
    assert_eq!(reader.printed().next().unwrap(), "a");
    is_out.store(true, SeqCst);
    assert_eq!(reader.interrupt(), Some(1));
}

#[test]
fn one_dead_broker_does_not_stall_what_goes_to_others() {
    let topic = Topic::new("one-dead", 2);
    let is_dialled = Arc::new(AtomicBool::new(false));
    let dialled = is_dialled.clone();
    let silent = move |node, _: &mut Asked<'_>| {
        dialled.fetch_or(node == 1, SeqCst);
        (node == 1).then_some(Reply::Silence)
    };
    let nodes = topic.behind(2, |partition| partition + 1, silent);
    let started = Instant::now();
    let mut producer = Running::new(topic.command(&nodes[1], "produce", &["--json", "--linger-ms", "0"]));
    producer.write("{\"partition\":0,\"value\":\"a\"}\n");
    while !is_dialled.load(SeqCst) {
        std::thread::sleep(Duration::from_millis(5));
    }
    producer.write("{\"partition\":1,\"value\":\"b\"}\n");
    while topic.read() != "b\n" {}
    assert!(started.elapsed() < SOON, "it took {:?}", started.elapsed());
}

#[test]
fn partitions_that_dial_the_same_broker_at_once_cut_none_off() {
    let topic = Topic::new("dialled-at-once", 4);
    let slow = |node, asked: &mut Asked<'_>| {
        if node == 2 && matches!(asked.api, ApiKey::ApiVersions | ApiKey::Produce) {
            std::thread::sleep(Duration::from_millis(300));
        }
        None
    };
    let nodes = topic.behind(2, |_| 2, slow);
    let lines: String = (0..4).map(|index| format!("{{\"partition\":{index},\"value\":\"{index}\"}}\n")).collect();
    // Every line that is sent again with acks=1 is there twice.
    let outcome = topic.run(&nodes[0], "produce", &["--json", "-a", "1"], &lines);
    assert_eq!((outcome.code, outcome.err.as_str()), (0, ""));
    assert_eq!(topic.read().lines().count(), 4);
}

#[test]
fn another_bootstrap_server_is_tried_while_one_is_silent() {
    let topic = Topic::new("silent-first", 1);
    topic.write(&[], "a\n");
    let silent = FakeBroker::listen();
    let brokers = format!("{},{}", silent.address(), topic.real());
    silent.answer(|_| Reply::Silence);
    let started = Instant::now();
    let outcome = topic.run(&brokers, "consume", &["-e"], "");
    assert_eq!((outcome.code, outcome.out.as_str()), (0, "a\n"));
    assert!(started.elapsed() < SOON, "it took {:?}", started.elapsed());
}

/// NOT_COORDINATOR for each partition of a commit.
fn not_coordinator(asked: &Asked<'_>) -> Reply {
    let topics = asked.request::<OffsetCommitRequest>().topics.into_iter().map(|topic| {
        let partition = |partition: OffsetCommitRequestPartition| {
            OffsetCommitResponsePartition::default().with_partition_index(partition.partition_index).with_error_code(16)
        };
        OffsetCommitResponseTopic::default()
            .with_name(topic.name)
            .with_partitions(topic.partitions.into_iter().map(partition).collect())
    });
    asked.reply::<OffsetCommitRequest>(&OffsetCommitResponse::default().with_topics(topics.collect()))
}

#[test]
fn the_last_commit_outlasts_a_coordinator_that_moves() {
    let topic = Topic::new("last-commit", 1);
    topic.write(&[], "a\nb\nc\n");
    let refused = Arc::new(AtomicU32::new(0));
    let nodes = topic.behind(
        1,
        |_| 1,
        move |_, asked| {
            let moves = asked.api == ApiKey::OffsetCommit && refused.fetch_add(1, SeqCst) < 4;
            moves.then(|| not_coordinator(asked))
        },
    );
    let outcome = topic.run(&nodes[0], "consume", &["-g", "last", "--from-beginning", "-n", "2"], "");
    assert_eq!((outcome.code, outcome.out.as_str(), outcome.err.as_str()), (0, "a\nb\n", ""));
    let outcome = topic.run(&nodes[0], "consume", &["-g", "last", "--from-beginning", "-e"], "");
    assert_eq!((outcome.code, outcome.out.as_str()), (0, "c\n"));
}

#[test]
fn a_member_waits_for_the_others_as_long_as_its_coordinator_does() {
    let topic = Topic::new("slow-join", 1);
    topic.write(&[], "a\n");
    let joins = Arc::new(AtomicU32::new(0));
    let asked_to_join = joins.clone();
    let slow = move |_, asked: &mut Asked<'_>| {
        if asked.api == ApiKey::JoinGroup && asked_to_join.fetch_add(1, SeqCst) == 1 {
            // Another member finishes what it is at.
            std::thread::sleep(Duration::from_secs(8));
        }
        None
    };
    let nodes = topic.behind(1, |_| 1, slow);
    let outcome = topic.run(&nodes[0], "consume", &["-g", "slow-join", "--from-beginning", "-n", "1"], "");
    assert_eq!((outcome.code, outcome.out.as_str(), outcome.err.as_str()), (0, "a\n", ""));
    assert_eq!(joins.load(SeqCst), 2, "one to get an id, and one to join");
}

#[test]
fn partitions_that_are_added_are_read_from_their_beginning() {
    for (name, arguments) in [("grows-alone", &[][..]), ("grows-in-a-group", &["-g", "growing"])] {
        let topic = Topic::new(name, 1);
        topic.write(&[], "first\n");
        let mut reader = Running::new(topic.command(&topic.real().to_string(), "consume", arguments));
        let mut printed = reader.printed();
        // Nobody can tell from outside when it stands at the end: one of these is read.
        let is_over = Arc::new(AtomicBool::new(false));
        let over = is_over.clone();
        let broker = topic.broker.clone();
        let writer = std::thread::spawn(move || {
            while !over.load(SeqCst) {
                requests::produce(&mut broker.client(), name, 0, &Batch::of(["more"]));
            }
        });
        assert_eq!(printed.next().unwrap(), "more");
        is_over.store(true, SeqCst);
        writer.join().unwrap();
        requests::add_partitions(&mut topic.broker.client(), name, 2);
        topic.write(&["-p", "1"], "added\n");
        assert!(printed.any(|line| line == "added"));
    }
}

#[test]
fn a_group_beyond_the_end_goes_on_with_what_comes() {
    let topic = Topic::new("beyond", 1);
    topic.write(&[], "old\n");
    let mut client = topic.broker.client();
    requests::coordinator(&mut client, "beyond");
    let partition = OffsetCommitRequestPartition::default().with_committed_offset(100);
    let commit =
        OffsetCommitRequestTopic::default().with_name(requests::topic("beyond")).with_partitions(vec![partition]);
    let commit =
        OffsetCommitRequest::default().with_group_id(GroupId(requests::text("beyond"))).with_topics(vec![commit]);
    assert_eq!(client.call(8, &commit).topics[0].partitions[0].error_code, 0);
    let mut reader = Running::new(topic.command(&topic.real().to_string(), "consume", &["-g", "beyond"]));
    let told = reader.complaints().next().unwrap();
    topic.write(&[], "new\n");
    assert_eq!(reader.printed().next().unwrap(), "new", "{told}");
}

#[test]
fn a_partition_without_a_leader_holds_up_no_other() {
    let topic = Topic::new("leaderless", 2);
    topic.write(&["-p", "0"], "a\n");
    let nodes = topic.behind(1, |partition| if partition == 0 { 1 } else { -1 }, |_, _| None);
    let outcome = topic.run(&nodes[0], "consume", &["-p", "0", "-e"], "");
    assert_eq!((outcome.code, outcome.out.as_str()), (0, "a\n"));
    let mut reader = Running::new(topic.command(&nodes[0], "consume", &["--from-beginning"]));
    assert_eq!(reader.printed().next().unwrap(), "a");
    let outcome = topic.run(&nodes[0], "produce", &["--batch-bytes", "1"], "b\nc\nd\n");
    assert_eq!((outcome.code, outcome.err.as_str()), (0, ""));
}

#[test]
fn a_partition_without_a_leader_hides_the_lag_of_no_other() {
    let topics = ["lag-a", "lag-b"].map(|name| Topic::new(name, 2));
    let mut client = topics[0].broker.client();
    requests::coordinator(&mut client, "lagging");
    let read = topics.each_ref().map(|topic| {
        topic.write(&["-p", "0"], "a\nb\n");
        let partition = |index| OffsetCommitRequestPartition::default().with_partition_index(index);
        OffsetCommitRequestTopic::default()
            .with_name(requests::topic(topic.name))
            .with_partitions(vec![partition(0), partition(1)])
    });
    let commit =
        OffsetCommitRequest::default().with_group_id(GroupId(requests::text("lagging"))).with_topics(read.to_vec());
    assert_eq!(client.call(8, &commit).topics[0].partitions[0].error_code, 0);
    let nodes = topics[0].behind(1, |partition| if partition == 0 { 1 } else { -1 }, |_, _| None);
    let started = Instant::now();
    let outcome = topics[0].ask_impatiently(&nodes[0], &["group", "describe", "lagging", "--json"]);
    assert!(started.elapsed() < SOON, "it took {:?}", started.elapsed());
    assert!(outcome.code == 1 && outcome.err.contains("lag-b[1]: no leader is available"), "{}", outcome.err);
    let described: serde_json::Value = serde_json::from_str(&outcome.out).unwrap();
    let lags: Vec<_> = described[0]["offsets"].as_array().unwrap().iter().map(|it| it["lag"].as_i64()).collect();
    assert_eq!(lags, [Some(2), None, Some(2), None]);
}

#[test]
fn an_end_whose_records_are_gone_is_reached() {
    // By retention, after the end was asked for.
    let topic = Topic::new("deleted-end", 1);
    topic.write(&[], "a\nb\n");
    let real = topic.real();
    let delete = move |_, asked: &mut Asked<'_>| {
        if asked.api == ApiKey::Fetch {
            requests::delete_records(&mut Client::connect(real), "deleted-end", 0, 2);
        }
        None
    };
    let nodes = topic.behind(1, |_| 1, delete);
    let outcome = topic.run(&nodes[0], "consume", &["-e"], "");
    assert_eq!((outcome.code, outcome.out.as_str()), (0, ""));

    // By compaction: there is nothing from here to the end. Another partition is written to all the time.
    let topic = Topic::new("compacted-end", 2);
    topic.write(&["-p", "0"], "a\nb\n");
    let (real, started) = (topic.real(), Instant::now());
    let empty = move |_, asked: &mut Asked<'_>| {
        (asked.api == ApiKey::Fetch).then(|| {
            if started.elapsed() < SOON {
                requests::produce(&mut Client::connect(real), "compacted-end", 1, &Batch::of(["new"]));
            }
            asked.forward_changed::<FetchRequest>(real, |answer| {
                let partitions = answer.responses.iter_mut().flat_map(|topic| &mut topic.partitions);
                partitions.filter(|it| it.partition_index == 0).for_each(|partition| partition.records = None);
            })
        })
    };
    let nodes = topic.behind(1, |_| 1, empty);
    let outcome = topic.run(&nodes[0], "consume", &["-e"], "");
    assert_eq!((outcome.code, outcome.out.as_str()), (0, ""));
    assert!(started.elapsed() < SOON, "it took {:?}", started.elapsed());
}

#[test]
fn tiered_records_are_awaited_while_the_store_is_slow() {
    let topic = Topic::new("slow-store", 1);
    topic.write(&[], "a\nb\n");
    let (real, fetches) = (topic.real(), Arc::new(AtomicU32::new(0)));
    let slow = move |_, asked: &mut Asked<'_>| match asked.api {
        ApiKey::Fetch if fetches.fetch_add(1, SeqCst) < 5 => Some(
            asked.forward_changed::<FetchRequest>(real, |response| response.responses[0].partitions[0].records = None),
        ),
        // The local log starts after both records.
        ApiKey::ListOffsets if fetches.load(SeqCst) > 0 => Some(
            asked.forward_changed::<ListOffsetsRequest>(real, |response| response.topics[0].partitions[0].offset = 2),
        ),
        _ => None,
    };
    let outcome = topic.run(&topic.behind(1, |_| 1, slow)[0], "consume", &["-e"], "");
    assert_eq!((outcome.code, outcome.out.as_str()), (0, "a\nb\n"));
}

#[test]
fn partitions_that_are_added_are_written_to() {
    let topic = Topic::new("written-grown", 1);
    let mut producer =
        Running::new(topic.command(&topic.real().to_string(), "produce", &["--json", "--linger-ms", "0"]));
    producer.write("{\"value\":\"a\"}\n");
    while topic.read() != "a\n" {}
    requests::add_partitions(&mut topic.broker.client(), "written-grown", 2);
    producer.write("{\"partition\":1,\"value\":\"b\"}\n");
    assert_eq!(producer.exit_code(), Some(0));
}

#[test]
fn a_topic_that_is_made_by_writing_to_it_is_told() {
    let topic = Topic { broker: Broker::shared(), name: "a-tpyo" };
    let outcome = topic.run(&topic.real().to_string(), "produce", &[], "a\n");
    assert_eq!(outcome.code, 0);
    assert!(outcome.err.contains("topic a-tpyo did not exist"), "{}", outcome.err);
    topic.write(&[], "b\n");
}

#[test]
fn binary_headers_survive_both_ways() {
    let topic = Topic::new("binary-headers", 1);
    topic.write(&["--json"], "{\"value\":\"a\",\"headers_base64\":[\"h\",\"AP8=\",\"n\",null]}\n");
    let read = || topic.run(&topic.real().to_string(), "consume", &["-e", "--json", "-o", "-1"], "").out;
    let first = read();
    let record: serde_json::Value = serde_json::from_str(&first).unwrap();
    assert_eq!(record["headers"], serde_json::json!(["h", "\0\u{fffd}", "n", null]));
    assert_eq!(record["headers_base64"], serde_json::json!(["h", "AP8=", "n", null]));
    topic.write(&["--json"], &first);
    assert_eq!(read(), first.replace("\"offset\":0", "\"offset\":1"));
}

#[test]
fn a_reassignment_that_ends_during_the_status_leaves_no_partition_under_replicated() {
    let topic = Topic::new("just-reassigned", 1);
    let (real, has_ended) = (topic.real(), Arc::new(AtomicBool::new(false)));
    let add_replica = move |_, asked: &mut Asked<'_>| {
        let is_for_all = asked.api == ApiKey::Metadata && asked.request::<MetadataRequest>().topics.is_none();
        (is_for_all && !has_ended.swap(true, SeqCst)).then(|| {
            asked.forward_changed::<MetadataRequest>(real, |metadata| {
                metadata.topics[0].partitions[0].replica_nodes.push(BrokerId(2));
            })
        })
    };
    let nodes = topic.behind(1, |_| 1, add_replica);
    let outcome = topic.ask(&nodes[0], &["cluster", "status", "--json"]);
    assert!(outcome.out.contains("\"under_replicated\": 0"), "{}{}", outcome.out, outcome.err);
}

#[test]
fn who_may_see_no_topic_is_not_told_that_no_transaction_hangs() {
    let topic = Topic::new("hidden", 1);
    let real = topic.real();
    let hide = move |_, asked: &mut Asked<'_>| {
        (asked.api == ApiKey::Metadata)
            .then(|| asked.forward_changed::<MetadataRequest>(real, |metadata| metadata.topics.clear()))
    };
    let nodes = topic.behind(1, |_| 1, hide);
    let outcome = topic.ask(&nodes[0], &["txn", "find-hanging"]);
    assert_eq!((outcome.code, outcome.out.as_str()), (1, ""));
    assert!(outcome.err.contains("no topic that this client is authorized to describe"), "{}", outcome.err);
}

#[test]
fn groups_and_transactions_that_no_broker_coordinates_are_said_to_be_missing() {
    let topic = Topic::new("uncoordinated", 1);
    let mut client = topic.broker.client();
    requests::coordinator(&mut client, "uncoordinated");
    let find = FindCoordinatorRequest::default().with_key_type(1).with_key(requests::text("uncoordinated"));
    while client.call(3, &find).error_code == 15 {}
    let nodes = topic.behind(1, |partition| if partition == 0 { -1 } else { 1 }, |_, _| None);
    for (what, kept) in [("group", "__consumer_offsets"), ("txn", "__transaction_state")] {
        let outcome = topic.ask(&nodes[0], &[what, "list"]);
        assert_eq!(outcome.code, 1, "{}", outcome.out);
        assert!(outcome.err.contains(&format!("1 partitions of {kept} have no leader")), "{}", outcome.err);
    }
}

#[test]
fn a_coordinator_that_still_loads_hides_only_its_own_groups() {
    const LOADING: i16 = 14;
    let topic = Topic::new("listed", 1);
    topic.write(&[], "a\n");
    assert_eq!(topic.run(&topic.real().to_string(), "consume", &["-g", "listed-group", "-e"], "").code, 0);
    let load = |node, asked: &mut Asked<'_>| {
        let loading = ListGroupsResponse::default().with_error_code(LOADING);
        (node == 2 && asked.api == ApiKey::ListGroups).then(|| asked.reply::<ListGroupsRequest>(&loading))
    };
    let nodes = topic.behind(2, |_| 1, load);
    let started = Instant::now();
    let outcome = topic.ask_impatiently(&nodes[0], &["group", "list"]);
    assert!(started.elapsed() < SOON, "it ignored default.api.timeout.ms, and took {:?}", started.elapsed());
    assert_eq!(outcome.code, 1);
    assert!(outcome.out.contains("listed-group"), "{}", outcome.out);
    assert!(outcome.err.contains("the groups of broker 2 are not listed"), "{}", outcome.err);
}

#[test]
fn topic_describe_does_not_count_an_unavailable_partition_as_empty() {
    let topic = Topic::new("half-known", 2);
    topic.write(&["-p", "1"], "a\n");
    let nodes = topic.behind(1, |partition| if partition == 0 { 1 } else { -1 }, |_, _| None);
    let described = topic.ask(&nodes[0], &["topic", "describe", topic.name]);
    assert!(described.out.contains("nothing to compact (not counting 1 unavailable partitions)"), "{described:?}");
}

#[test]
fn a_plan_does_not_show_an_unreported_size_as_zero() {
    let topic = Topic::new("unmeasured", 1);
    topic.write(&[], "a\n");
    let real = topic.real();
    let nodes = topic.behind(
        1,
        |_| 1,
        move |_, asked| {
            (asked.api == ApiKey::DescribeLogDirs)
                .then(|| asked.forward_changed::<DescribeLogDirsRequest>(real, |response| response.results.clear()))
        },
    );
    let plan = |broker: &str, more: &[&str]| {
        let arguments = [&["topic", "reassign", topic.name, "--replicas", "2", "--dry-run"], more].concat();
        topic.ask(broker, &arguments).expect(0).out
    };
    let shown = plan(&nodes[0], &[]);
    assert!(shown.contains("1 partitions, an unknown size to copy"), "{shown}");
    assert!(shown.lines().any(|line| line.starts_with("unmeasured ") && line.ends_with(" -")), "{shown}");
    assert!(!shown.contains(" 0 B →"), "{shown}");
    let bytes = |broker: &str| {
        serde_json::from_str::<serde_json::Value>(&plan(broker, &["--json"])).unwrap()[0].get("bytes").cloned().unwrap()
    };
    assert!(bytes(&nodes[0]).is_null());
    assert!(bytes(&real.to_string()).as_u64().unwrap() > 0);
}

#[test]
fn line_breaks_in_the_documentation_of_a_setting_become_spaces() {
    let topic = Topic::new("documented", 1);
    let real = topic.real();
    let nodes = topic.behind(
        1,
        |_| 1,
        move |_, asked| {
            (asked.api == ApiKey::DescribeConfigs).then(|| {
                asked.forward_changed::<DescribeConfigsRequest>(real, |response| {
                    response.results[0].configs.iter_mut().for_each(|config| {
                        config.documentation = Some(requests::text("One.\n Two."));
                    });
                })
            })
        },
    );
    let shown = topic.ask(&nodes[0], &["config", "get", "retention.ms", "--topic", topic.name]).expect(0).out;
    assert!(shown.ends_with("meaning  One. Two.\n"), "{shown}");
}
