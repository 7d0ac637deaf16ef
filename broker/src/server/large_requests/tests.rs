use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::Duration;

use jackdaw_protocol::messages::{DescribeConfigsRequest, HeartbeatRequest, Request};

use super::*;
use crate::api;
use crate::net::Outgoing;
use crate::partition::off_worker;

/// Blocks until another task of the runtime has run.
fn wait_for_another_task() {
    let (ran, receiver) = mpsc::channel();
    tokio::spawn(async move { ran.send(()) });
    assert_eq!(receiver.recv_timeout(Duration::from_secs(30)), Ok(()), "the only worker is blocked");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn other_tasks_run_during_a_large_request_and_during_a_scan_and_its_future() {
    let on_the_worker = async {
        let [heartbeat, scan] = [HeartbeatRequest::KEY, DescribeConfigsRequest::KEY].map(|key| api::find(key).unwrap());
        serve(&RequestThreads::new(), heartbeat, limits::INLINE_REQUEST_BYTES + 1, || {
            wait_for_another_task();
            Served::Answered
        });
        // Until the task yields, it has no worker.
        tokio::task::yield_now().await;
        let served = serve(&RequestThreads::new(), scan, 1, || {
            wait_for_another_task();
            Served::Later(Box::pin(async {
                wait_for_another_task();
                Outgoing::default()
            }))
        });
        let Served::Later(response) = served else { panic!("the response is not pending") };
        tokio::task::yield_now().await;
        response.await;
    };
    tokio::spawn(on_the_worker).await.unwrap();
}

/// Serves a scan on a task of its own.
fn spawn_scan(threads: &Arc<RequestThreads>, work: impl FnOnce() + Send + 'static) -> tokio::task::JoinHandle<()> {
    let (threads, scan) = (threads.clone(), api::find(DescribeConfigsRequest::KEY).unwrap());
    tokio::spawn(async move {
        serve(&threads, scan, 1, || {
            work();
            Served::Answered
        });
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn more_scans_than_workers_take_turns_and_leave_the_worker_free() {
    let (threads, running) = (RequestThreads::new(), Arc::new(AtomicUsize::new(0)));
    let scans = Vec::from_iter((0..10).map(|_| {
        let running = running.clone();
        spawn_scan(&threads, move || {
            assert_eq!(running.fetch_add(1, Ordering::SeqCst), 0, "two scans have one turn");
            wait_for_another_task();
            running.fetch_sub(1, Ordering::SeqCst);
        })
    }));
    for scan in scans {
        scan.await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_scan_that_waits_for_a_disk_delays_no_other() {
    let threads = RequestThreads::new();
    let ((waits, is_waiting), (resume, resumed)) = (tokio::sync::oneshot::channel(), mpsc::channel());
    let waiting = spawn_scan(&threads, move || {
        off_worker(|| {
            waits.send(()).unwrap();
            assert_eq!(resumed.recv_timeout(Duration::from_secs(30)), Ok(()), "the other scan has no turn");
        });
    });
    is_waiting.await.unwrap();
    spawn_scan(&threads, move || resume.send(()).unwrap()).await.unwrap();
    waiting.await.unwrap();
}
