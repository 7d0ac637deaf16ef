use bytes::BufMut;
use futures_util::task::noop_waker;
use tokio::sync::oneshot;

use super::*;

fn put(out: &mut Outgoing, id: i32) {
    out.frame(id, false, |tail| {
        tail.put_u8(0);
        Ok::<_, String>(())
    })
    .unwrap();
}

fn poll(responses: &mut ResponseQueue) -> Result<bool, String> {
    responses.poll_ready(&mut Context::from_waker(&noop_waker()), usize::MAX)
}

#[test]
fn answers_behind_one_that_waits_wait_too_and_keep_their_order() {
    let mut responses = ResponseQueue::default();
    put(responses.place(), 1);
    let (done, waits) = oneshot::channel::<()>();
    responses.later(
        None,
        Box::pin(async move {
            let _ = waits.await;
            let mut out = Outgoing::default();
            put(&mut out, 2);
            out
        }),
        0,
    );
    put(responses.place(), 3);
    put(responses.place(), 4);
    poll(&mut responses).unwrap();
    assert_eq!(responses.out().len(), 9);
    assert_eq!(responses.waiting(), 2);
    done.send(()).unwrap();
    poll(&mut responses).unwrap();
    assert_eq!((responses.out().len(), responses.waiting()), (4 * 9, 0));
}

#[test]
fn what_waits_behind_an_answer_counts_as_what_may_be_written_does() {
    let mut responses = ResponseQueue::default();
    put(responses.place(), 1);
    responses.later(None, Box::pin(std::future::pending()), 100);
    assert_eq!(responses.bytes(), 109);
    for id in 2..=11 {
        put(responses.place(), id);
    }
    responses.later(None, Box::pin(std::future::pending()), 1_000);
    put(responses.place(), 12);
    assert_eq!((responses.bytes(), responses.waiting()), (9 + 100 + 10 * 9 + 1_000 + 9, 4));
}

#[test]
fn answers_that_become_ready_together_are_taken_as_they_are_written() {
    let mut responses = ResponseQueue::default();
    for id in 0..10 {
        responses.later(
            None,
            Box::pin(async move {
                let mut out = Outgoing::default();
                put(&mut out, id);
                out
            }),
            20,
        );
        put(responses.place(), id);
    }
    let (mut rounds, mut written) = (0, 0);
    while !responses.is_empty() {
        let all = responses.poll_ready(&mut Context::from_waker(&noop_waker()), 40).unwrap();
        assert!(responses.out().len() <= 40 + 9);
        written += responses.out().len();
        assert!(!responses.out().is_empty() || all);
        let len = responses.out().len();
        responses.out().advance(len);
        rounds += 1;
    }
    assert_eq!((rounds, written, responses.bytes()), (4, 20 * 9, 0));
}

#[test]
fn an_answer_that_breaks_closes_the_connection() {
    let mut responses = ResponseQueue::default();
    responses.later(None, Box::pin(async { Outgoing::broken("why".to_owned()) }), 0);
    put(responses.place(), 2);
    assert_eq!(poll(&mut responses), Err("why".to_owned()));
    assert!(responses.is_empty(), "none may take its place");
}

#[test]
fn an_eager_response_is_counted_before_its_turn_and_sent_in_order() {
    let response = |id| {
        let mut out = Outgoing::default();
        put(&mut out, id);
        out
    };
    let mut responses = ResponseQueue::default();
    let (done, waits) = oneshot::channel::<Outgoing>();
    responses.later(None, Box::pin(async move { waits.await.unwrap() }), 0);
    for id in [2, 3] {
        responses.later_eager(None, Box::pin(std::future::ready(response(id))), 100);
    }
    while responses.poll_eager(&mut Context::from_waker(&noop_waker())) {}
    put(responses.place(), 4);
    assert_eq!((responses.memory(), responses.bytes(), responses.out().len()), (27, 27, 0));
    assert!(done.send(response(1)).is_ok());
    poll(&mut responses).unwrap();
    let sent = std::mem::take(responses.out()).into_bytes();
    assert_eq!(sent.chunks(9).map(|frame| frame[7]).collect::<Vec<_>>(), [1, 2, 3, 4]);
    assert_eq!(responses.bytes(), 0);
}

#[test]
fn a_listing_blocks_later_requests_until_it_is_encoded() {
    let mut responses = ResponseQueue::default();
    responses.later(None, Box::pin(std::future::pending()), 0);
    responses.later_eager(None, Box::pin(std::future::ready(Outgoing::default())), 100);
    responses.block_requests();
    assert!(responses.blocks_requests());
    assert!(responses.poll_eager(&mut Context::from_waker(&noop_waker())));
    assert!(!responses.blocks_requests());
}
