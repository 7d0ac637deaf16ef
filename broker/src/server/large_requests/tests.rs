use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::task::Waker;
use std::time::Duration;

use jackdaw_protocol::messages::{DescribeConfigsRequest, FetchRequest, Request};
use tokio::task::JoinHandle;

use super::*;
use crate::api;
use crate::net::Outgoing;

const LARGE: usize = limits::INLINE_REQUEST_BYTES + 1;

fn scan() -> &'static Row {
    api::find(DescribeConfigsRequest::KEY).unwrap()
}

fn fetch() -> &'static Row {
    api::find(FetchRequest::KEY).unwrap()
}

/// Blocks until another task of the runtime has run.
fn wait_for_another_task() {
    let (ran, receiver) = mpsc::channel();
    tokio::spawn(async move { ran.send(()) });
    assert_eq!(receiver.recv_timeout(Duration::from_secs(30)), Ok(()), "the only worker is blocked");
}

/// Serves a large request on a task of its own, as a client's connection does.
fn connect(
    turns: &Arc<Semaphore>,
    row: &'static Row,
    serve: impl FnOnce() -> Served + Send + 'static,
) -> JoinHandle<()> {
    let place = Place::new(turns.clone());
    let shared = place.clone();
    let mut serving = Box::pin(async move {
        let admission = poll_fn(|_| place.admit(row, LARGE, || false).map_or(Poll::Pending, Poll::Ready)).await;
        if let Served::Later(response) = place.serve(row, admission, serve) {
            // Until the task yields, it has no worker.
            tokio::task::yield_now().await;
            response.await;
        }
    });
    tokio::spawn(poll_fn(move |cx| {
        let polled = serving.as_mut().poll(cx);
        shared.after_poll(cx);
        polled
    }))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn more_large_requests_than_workers_take_turns_and_leave_the_worker_free() {
    let (turns, running) = (turns(), Arc::new(AtomicUsize::new(0)));
    let work = move || {
        assert_eq!(running.fetch_add(1, Ordering::SeqCst), 0, "two requests have one turn");
        wait_for_another_task();
        running.fetch_sub(1, Ordering::SeqCst);
    };
    let connections = Vec::from_iter([scan(), fetch()].repeat(10).into_iter().map(|row| {
        let work = work.clone();
        connect(&turns, row, move || {
            work();
            if !row.is_scan {
                return Served::Answered;
            }
            Served::Later(Box::pin(async move {
                work();
                Outgoing::default()
            }))
        })
    }));
    for connection in connections {
        connection.await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_scan_that_waits_for_a_disk_delays_no_other() {
    let turns = turns();
    let ((waits, is_waiting), (resume, resumed)) = (tokio::sync::oneshot::channel(), mpsc::channel());
    let waiting = connect(&turns, scan(), move || {
        off_worker(|| {
            waits.send(()).unwrap();
            assert_eq!(resumed.recv_timeout(Duration::from_secs(30)), Ok(()), "the other scan has no turn");
        });
        Served::Answered
    });
    is_waiting.await.unwrap();
    connect(&turns, scan(), move || resume.send(()).map(|()| Served::Answered).unwrap()).await.unwrap();
    waiting.await.unwrap();
}

#[test]
fn only_small_requests_and_large_frames_of_nodes_need_no_turn() {
    let place = Place::new(Arc::new(Semaphore::new(0)));
    assert!(matches!(place.admit(fetch(), LARGE - 1, || false), Some(Admission::OnWorker)));
    assert!(matches!(place.admit(fetch(), LARGE, || true), Some(Admission::OffWorker(None))));
    assert!(!place.is_waiting());
    assert!(place.admit(fetch(), LARGE, || false).is_none());
    assert!(place.admit(scan(), 1, || true).is_none());
    assert!(place.is_waiting());
}

#[test]
fn a_connection_that_cannot_use_its_turn_passes_it_on() {
    let (turns, mut cx) = (Arc::new(Semaphore::new(0)), Context::from_waker(Waker::noop()));
    let [stalled, next] = [(); 2].map(|()| Place::new(turns.clone()));
    for place in [&stalled, &next] {
        assert!(place.admit(scan(), 1, || false).is_none());
        place.after_poll(&mut cx);
    }
    turns.add_permits(1);
    stalled.after_poll(&mut cx);
    next.after_poll(&mut cx);
    assert!(!stalled.is_waiting() && next.is_waiting());

    stalled.after_poll(&mut cx);
    next.after_poll(&mut cx);
    assert!(next.admit(scan(), 1, || false).is_some());
}
