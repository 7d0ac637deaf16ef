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

fn poll(answers: &mut Answers) -> Result<bool, String> {
    answers.poll_ready(&mut Context::from_waker(&noop_waker()), usize::MAX)
}

#[test]
fn answers_behind_one_that_waits_wait_too_and_keep_their_order() {
    let mut answers = Answers::default();
    put(answers.place(), 1);
    let (done, waits) = oneshot::channel::<()>();
    answers.later(
        None,
        Box::pin(async move {
            let _ = waits.await;
            let mut out = Outgoing::default();
            put(&mut out, 2);
            out
        }),
        0,
    );
    put(answers.place(), 3);
    put(answers.place(), 4);
    poll(&mut answers).unwrap();
    assert_eq!(answers.out().len(), 9);
    assert_eq!(answers.waiting(), 2);
    done.send(()).unwrap();
    poll(&mut answers).unwrap();
    assert_eq!((answers.out().len(), answers.waiting()), (4 * 9, 0));
}

#[test]
fn what_waits_behind_an_answer_counts_as_what_may_be_written_does() {
    let mut answers = Answers::default();
    put(answers.place(), 1);
    answers.later(None, Box::pin(std::future::pending()), 100);
    assert_eq!(answers.bytes(), 109);
    for id in 2..=11 {
        put(answers.place(), id);
    }
    answers.later(None, Box::pin(std::future::pending()), 1_000);
    put(answers.place(), 12);
    assert_eq!((answers.bytes(), answers.waiting()), (9 + 100 + 10 * 9 + 1_000 + 9, 4));
}

#[test]
fn answers_that_become_ready_together_are_taken_as_they_are_written() {
    let mut answers = Answers::default();
    for id in 0..10 {
        answers.later(
            None,
            Box::pin(async move {
                let mut out = Outgoing::default();
                put(&mut out, id);
                out
            }),
            20,
        );
        put(answers.place(), id);
    }
    let (mut rounds, mut written) = (0, 0);
    while !answers.is_empty() {
        let all = answers.poll_ready(&mut Context::from_waker(&noop_waker()), 40).unwrap();
        assert!(answers.out().len() <= 40 + 9);
        written += answers.out().len();
        assert!(!answers.out().is_empty() || all);
        let len = answers.out().len();
        answers.out().advance(len);
        rounds += 1;
    }
    assert_eq!((rounds, written, answers.bytes()), (4, 20 * 9, 0));
}

#[test]
fn an_answer_that_breaks_closes_the_connection() {
    let mut answers = Answers::default();
    answers.later(None, Box::pin(async { Outgoing::broken("why".to_owned()) }), 0);
    put(answers.place(), 2);
    assert_eq!(poll(&mut answers), Err("why".to_owned()));
    assert!(answers.is_empty(), "none may take its place");
}

#[test]
fn an_eager_response_is_counted_before_its_turn_and_sent_in_order() {
    let response = |id| {
        let mut out = Outgoing::default();
        put(&mut out, id);
        out
    };
    let mut answers = Answers::default();
    let (done, waits) = oneshot::channel::<Outgoing>();
    answers.later(None, Box::pin(async move { waits.await.unwrap() }), 0);
    for id in [2, 3] {
        answers.later_eager(None, Box::pin(std::future::ready(response(id))), 100);
    }
    while answers.poll_eager(&mut Context::from_waker(&noop_waker())) {}
    put(answers.place(), 4);
    assert_eq!((answers.memory(), answers.bytes(), answers.out().len()), (27, 27, 0));
    assert!(done.send(response(1)).is_ok());
    poll(&mut answers).unwrap();
    let sent = std::mem::take(answers.out()).into_bytes();
    assert_eq!(sent.chunks(9).map(|frame| frame[7]).collect::<Vec<_>>(), [1, 2, 3, 4]);
    assert_eq!(answers.bytes(), 0);
}

#[test]
fn a_listing_blocks_later_requests_until_it_is_encoded() {
    let mut answers = Answers::default();
    answers.later(None, Box::pin(std::future::pending()), 0);
    answers.later_eager(None, Box::pin(std::future::ready(Outgoing::default())), 100);
    answers.block_requests();
    assert!(answers.blocks_requests());
    assert!(answers.poll_eager(&mut Context::from_waker(&noop_waker())));
    assert!(!answers.blocks_requests());
}
