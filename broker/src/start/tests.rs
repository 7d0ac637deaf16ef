use std::sync::atomic::Ordering;
use std::sync::mpsc;

use futures_util::FutureExt;
use jackdaw_broker_core::config::testing::config;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::DescribeNodeRequest;
use jackdaw_protocol::task_report::TaskReport;
use jackdaw_storage::Operation;
use parking_lot::Mutex;
use tokio::runtime::Builder;

use super::*;
use crate::testing::{TestBroker, until};
use crate::topics::log_dirs::tests::inject;

#[test]
fn heartbeats_continue_while_all_workers_and_the_blocking_pool_are_occupied() {
    let runtime = Builder::new_multi_thread().worker_threads(1).max_blocking_threads(4).enable_all().build().unwrap();
    let test = runtime.block_on(TestBroker::start(&[("broker.heartbeat.interval.ms", "20")]));
    let occupy = || {
        let (release, released) = mpsc::channel::<()>();
        (release, move || assert!(released.recv().is_err()))
    };
    let mut releases = Vec::new();
    for _ in 0..4 {
        let (release, wait) = occupy();
        releases.push(release);
        runtime.spawn_blocking(wait);
    }
    let ((release, wait), (occupied, is_occupied)) = (occupy(), mpsc::channel());
    releases.push(release);
    runtime.spawn(async move {
        occupied.send(()).unwrap();
        wait();
    });
    is_occupied.recv().unwrap();
    let heartbeats = || test.broker().lifecycle.turn.load(Ordering::Relaxed);
    let (before, observer) = (heartbeats(), Builder::new_current_thread().enable_all().build().unwrap());
    observer.block_on(until("heartbeats are sent", || heartbeats() > before + 3));
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_are_refused_and_the_port_is_held_while_the_logs_are_opened() {
    let temp = tempfile::tempdir().unwrap();
    let address = std::net::SocketAddr::from(([127, 0, 0, 1], jackdaw_test_support::ports::reserve()));
    let seen = Arc::new(Mutex::new(None));
    let while_opening = seen.clone();
    inject(
        temp.path(),
        Arc::new(move |_: Operation, _: &std::path::Path| {
            let connect = || std::net::TcpStream::connect(address).err().map(|error| error.kind());
            let bind = || std::net::TcpListener::bind(address).err().map(|error| error.kind());
            while_opening.lock().get_or_insert_with(|| (connect(), bind()));
            Ok(())
        }),
    );
    let listeners = format!("PLAINTEXT://{address}");
    let settings = [("log.dirs", temp.path().to_str().unwrap()), ("listeners", &listeners)];
    let running = Broker::start(config(&settings), StartOptions::default()).await.unwrap();
    let expected = (Some(std::io::ErrorKind::ConnectionRefused), Some(std::io::ErrorKind::AddrInUse));
    assert_eq!(*seen.lock(), Some(expected));
    std::net::TcpStream::connect(address).unwrap();
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shutdown_does_not_wait_forever_for_a_disk_that_hangs() {
    let (test, hang) = TestBroker::with_two_dirs(&[("log.dir.io.timeout.ms", "1000")]).await;
    let (running, _dir) = test.into_parts();
    hang.begin(Operation::Rename, "b/.kafka_cleanshutdown");
    let stopped = tokio::time::timeout(Duration::from_secs(20), running.stop_within(Duration::ZERO)).await;
    assert!(matches!(stopped, Ok(Err(shutdown::Abandoned::HungDir(_)))), "{stopped:?}");
}

/// The tasks that DescribeNode reports as failed, each with its count and whether it is stopped.
async fn failed_tasks(test: &TestBroker) -> Vec<(String, u64, bool)> {
    let response = test.ask(0, DescribeNodeRequest::default()).await;
    let tasks: Vec<TaskReport> = response.field(fields::FAILED_TASKS).map_or_else(Vec::new, |it| it.parse().unwrap());
    tasks.into_iter().map(|task| (task.name, task.failures, task.is_stopped)).collect()
}

async fn fail(test: &TestBroker, name: &str) {
    let supervisor = &test.broker().supervisor;
    supervisor.inject_panic(name);
    until("the task has failed", || supervisor.reports().iter().any(|it| it.name == name && it.failures > 0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_continues_after_a_panic_which_is_reported() {
    let test = TestBroker::start(&[("log.retention.check.interval.ms", "10")]).await;
    assert_eq!(failed_tasks(&test).await, []);
    fail(&test, "retention").await;
    fail(&test, "tiered-replicas").await;

    test.create("t", 1, &[("retention.ms", "1")]);
    test.append("t", &[1]);
    let partition = test.broker().topics.find("t", 0).unwrap();
    until("the record has expired", || partition.log().log_start_offset() == 1).await;

    assert_eq!(failed_tasks(&test).await, [("retention".into(), 1, false), ("tiered-replicas".into(), 1, true)]);
    let metrics = crate::http::metrics::text(test.broker()).unwrap();
    for line in [r#"task_failures_total{task="retention"} 1"#, r#"task_stopped{task="tiered-replicas"} 1"#] {
        assert!(metrics.contains(line), "{line}: {metrics}");
    }
    assert!(test.broker().lifecycle.refused().now_or_never().is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_shuts_down_without_a_task_that_it_needs() {
    let test = TestBroker::start(&[]).await;
    fail(&test, "isr-changes").await;
    let refused = tokio::time::timeout(Duration::from_secs(20), test.broker().lifecycle.refused()).await.unwrap();
    assert!(refused.reason.contains("background task isr-changes has failed"), "{refused}");
}
