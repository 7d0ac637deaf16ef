//! `jackdaw produce` and `jackdaw consume | jackdaw produce` while the cluster is restarted node by node, leaders freeze, the
//! group's coordinator is killed and the topics grow: every record that goes in comes out, once, in order for each key, and all exit
//! codes are 0.
//!
//! One round of all this, or as many as fit into `JACKDAW_PIPE_SECONDS`.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::{Duration, Instant};

use jackdaw_test_support::messages::FindCoordinatorRequest;
use jackdaw_test_support::{Cluster, ClusterOptions, Over, requests};
use rustix::process::{Pid, Signal, kill_process};

const KEYS: u64 = 50;
const PARTITIONS: i32 = 3;
/// Topics stop growing there.
const MOST_PARTITIONS: i32 = 12;
/// Longer than any outage here, also on a busy machine.
const TIMEOUT: &str = "180";
/// Without one more record in the last topic for so long, the rest is lost.
const PATIENCE: Duration = Duration::from_secs(90);

/// A command of the product at this cluster, whose complaints go to a file.
fn jackdaw(cluster: &Cluster, log: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(jackdaw_test_support::broker::binary());
    command.args(arguments).args(["-b", &cluster.bootstrap()]).stderr(File::create(log).unwrap());
    command
}

/// Ends well, or the test shows what it said.
fn assert_success(mut child: Child, log: &Path) {
    let code = child.wait().unwrap().code();
    assert_eq!(code, Some(0), "{}:\n{}", log.display(), std::fs::read_to_string(log).unwrap());
}

/// Writes numbers, each under one of the keys, until all is over; says how many.
fn write_numbers(mut input: impl Write, is_over: &AtomicBool) -> u64 {
    let mut number = 0;
    while !is_over.load(SeqCst) {
        let lines: String = (number..number + KEYS).map(|number| format!("{}:{number}\n", number % KEYS)).collect();
        input.write_all(lines.as_bytes()).unwrap();
        number += KEYS;
        // About a thousand a second: they shall go through all faults, not keep the machine busy.
        std::thread::sleep(Duration::from_millis(50));
    }
    number
}

fn partitions(cluster: &Cluster, topic: &str) -> i32 {
    let there = |cluster: &Cluster| cluster.metadata(Some(topic))?.topics.pop().filter(|topic| topic.error_code == 0);
    cluster.wait_for(topic, there).partitions.len() as i32
}

fn wait_all_in_sync(cluster: &Cluster) {
    for topic in ["from", "to"] {
        (0..partitions(cluster, topic)).for_each(|partition| cluster.wait_isr(topic, partition, &[1, 2, 3]));
    }
}

/// All that may happen to a cluster, once.
fn round(cluster: &mut Cluster) {
    for id in cluster.ids() {
        cluster.restart(id);
        wait_all_in_sync(cluster);
    }
    let frozen = cluster.leader("from", 0);
    cluster.pause(frozen);
    cluster.wait_leader("from", 0, |leader| leader != frozen);
    cluster.resume(frozen);
    wait_all_in_sync(cluster);

    let coordinator = cluster.wait_for("the coordinator", |cluster| {
        let found = cluster.ask_any(3, &FindCoordinatorRequest::default().with_key(requests::text("pipe")))?;
        (found.error_code == 0).then_some(found.node_id.0)
    });
    cluster.kill(coordinator);
    cluster.wait_leader("from", 0, |leader| leader != coordinator);
    cluster.start_node(coordinator);
    wait_all_in_sync(cluster);

    let more = (partitions(cluster, "from") + 1).min(MOST_PARTITIONS).to_string();
    // The second first: each record keeps the partition that it had.
    for topic in ["to", "from"] {
        if partitions(cluster, topic).to_string() != more {
            cluster.jackdaw(&["topic", "alter", topic, "-p", &more]);
        }
    }
    wait_all_in_sync(cluster);
}

/// Waits until so many records are in the last topic, or no more come.
fn wait_for_records(cluster: &Cluster, count: u64) {
    let (mut most, mut since) = (0, Instant::now());
    while most < count && since.elapsed() < PATIENCE {
        let end = |index| cluster.high_watermark(cluster.leader("to", index), "to", index).unwrap_or(0).unsigned_abs();
        let there: u64 = (0..partitions(cluster, "to")).map(end).sum();
        if there > most {
            (most, since) = (there, Instant::now());
        }
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Every number once; and the numbers of a key in order, where they are in one partition.
fn assert_all_there(lines: &str, count: u64) {
    let mut last: BTreeMap<(&str, &str), u64> = BTreeMap::new();
    let mut times = vec![0_u32; count as usize];
    for line in lines.lines() {
        let [partition, key, value] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line:?}") };
        let number: u64 = value.parse().unwrap();
        times[number as usize] += 1;
        assert_eq!(key, (number % KEYS).to_string());
        if let Some(before) = last.insert((partition, key), number) {
            assert!(before < number, "key {key} in partition {partition}: {before} came before {number}");
        }
    }
    let wrong = |expected: fn(u32) -> bool| {
        let found = (0..).zip(&times).filter(|(_, times)| expected(**times)).map(|(number, _): (u64, _)| number);
        found.collect::<Vec<_>>()
    };
    let (lost, doubled) = (wrong(|times| times == 0), wrong(|times| times > 1));
    assert!(lost.is_empty() && doubled.is_empty(), "of {count}: lost {lost:?}, doubled {doubled:?}");
}

#[test]
fn what_goes_into_a_pipe_comes_out_once_and_in_order_whatever_happens_to_the_cluster() {
    let seconds = std::env::var("JACKDAW_PIPE_SECONDS").map_or(0, |seconds| seconds.parse().unwrap());
    let mut cluster = ClusterOptions::nodes(3)
        .set("min.insync.replicas", 2)
        .set("broker.session.timeout.ms", 2000)
        .set("broker.heartbeat.interval.ms", 500)
        .start();
    for topic in ["from", "to"] {
        cluster.create_topic(topic, PARTITIONS, 3, &[]);
    }
    let logs = tempfile::tempdir().unwrap();
    let [first_log, reader_log, second_log] = ["first", "reader", "second"].map(|name| logs.path().join(name));
    let arguments = ["produce", "from", "--key-delimiter=:", "--timeout", TIMEOUT];
    let mut first = jackdaw(&cluster, &first_log, &arguments).stdin(Stdio::piped()).spawn().unwrap();
    let arguments = ["consume", "from", "-g", "pipe", "--from-beginning", "--json"];
    let mut reader = jackdaw(&cluster, &reader_log, &arguments).stdout(Stdio::piped()).spawn().unwrap();
    let arguments = ["produce", "to", "--json", "--timeout", TIMEOUT];
    let second = jackdaw(&cluster, &second_log, &arguments).stdin(reader.stdout.take().unwrap()).spawn().unwrap();

    let (is_over, count) = (AtomicBool::new(false), AtomicU64::new(0));
    let input = first.stdin.take().unwrap();
    std::thread::scope(|scope| {
        scope.spawn(|| count.store(write_numbers(input, &is_over), SeqCst));
        let _over = Over(&is_over);
        let started = Instant::now();
        round(&mut cluster);
        while started.elapsed().as_secs() < seconds {
            round(&mut cluster);
        }
    });
    let count = count.into_inner();
    assert_success(first, &first_log);
    wait_for_records(&cluster, count);
    kill_process(Pid::from_child(&reader), Signal::TERM).unwrap();
    assert_success(reader, &reader_log);
    assert_success(second, &second_log);
    assert_all_there(&cluster.jackdaw(&["consume", "to", "-e", "-f", "%p %k %s\\n"]), count);
}
