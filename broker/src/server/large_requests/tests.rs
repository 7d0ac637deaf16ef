use std::sync::mpsc;
use std::time::Duration;

use jackdaw_protocol::messages::{DescribeConfigsRequest, HeartbeatRequest, Request};

use super::*;
use crate::api;
use crate::net::Outgoing;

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
        serve(&permits(), heartbeat, limits::INLINE_REQUEST_BYTES + 1, || {
            wait_for_another_task();
            Served::Answered
        });
        // Until the task yields, it has no worker.
        tokio::task::yield_now().await;
        let served = serve(&permits(), scan, 1, || {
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
