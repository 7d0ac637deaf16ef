use std::sync::atomic::Ordering;
use std::sync::mpsc;

use jackdaw_broker_core::config::testing::config;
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
    let running = Broker::start(config(&settings)).await.unwrap();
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
