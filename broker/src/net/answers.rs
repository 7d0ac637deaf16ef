//! Answers in the order of their requests.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll};

use super::outgoing::Outgoing;

/// An answer that comes later.
pub type LaterAnswer = Pin<Box<dyn Future<Output = Outgoing> + Send>>;

enum Slot {
    Ready(Outgoing),
    /// With the bytes of the request that it holds.
    Later(LaterAnswer, usize),
}

impl Slot {
    fn bytes(&self) -> usize {
        match self {
            Slot::Ready(out) => out.len(),
            Slot::Later(_, held) => *held,
        }
    }
}

/// The queue of one connection's answers: what may be written now, and behind it what waits for its turn.
#[derive(Default)]
pub struct Answers {
    out: Outgoing,
    slots: VecDeque<Slot>,
    /// Bytes of all slots but the last, which may still grow.
    settled: usize,
    /// The last slot is that of an exclusive request.
    is_exclusive: bool,
}

impl Answers {
    /// Where the answer to the next request goes: directly to what is written next if nothing waits in front of it.
    pub fn place(&mut self) -> &mut Outgoing {
        if self.slots.is_empty() {
            return &mut self.out;
        }
        if !matches!(self.slots.back(), Some(Slot::Ready(_))) {
            self.push(Slot::Ready(Outgoing::default()));
        }
        match self.slots.back_mut() {
            Some(Slot::Ready(out)) => out,
            _ => &mut self.out,
        }
    }

    /// Queues an answer that comes later.
    pub fn later(&mut self, answer: LaterAnswer) {
        self.later_to(answer, 0);
    }

    /// Queues an answer that comes later, and holds a request of so many bytes until then.
    pub fn later_to(&mut self, answer: LaterAnswer, request_bytes: usize) {
        self.push(Slot::Later(answer, request_bytes));
    }

    /// Queues the response to a request whose future may change state: see [`Answers::blocks_requests`].
    pub(super) fn later_exclusive(&mut self, answer: LaterAnswer, request_bytes: usize) {
        self.later_to(answer, request_bytes);
        self.is_exclusive = true;
    }

    /// Whether an exclusive request is unfinished. Later requests would overtake it, and must wait.
    pub(super) fn blocks_requests(&self) -> bool {
        self.is_exclusive && !self.slots.is_empty()
    }

    fn push(&mut self, slot: Slot) {
        self.is_exclusive = false;
        self.settled += self.slots.back().map_or(0, Slot::bytes);
        self.slots.push_back(slot);
    }

    /// Places in the queue taken by answers that are not ready, or wait behind such.
    pub fn waiting(&self) -> usize {
        self.slots.len()
    }

    /// Whether everything is answered and written.
    pub fn is_empty(&self) -> bool {
        self.slots.is_empty() && self.out.is_empty()
    }

    /// What may be written now.
    pub fn out(&mut self) -> &mut Outgoing {
        &mut self.out
    }

    /// Bytes held here: of answers, whether or not it is their turn, and of requests whose answers are not ready.
    pub fn bytes(&self) -> usize {
        self.out.len() + self.settled + self.slots.back().map_or(0, Slot::bytes)
    }

    /// All of them as one answer, once the last is ready.
    pub async fn into_one(mut self) -> Outgoing {
        std::future::poll_fn(|cx| match self.poll_ready(cx, usize::MAX) {
            Err(reason) => Poll::Ready(Outgoing::broken(reason)),
            Ok(_) if self.slots.is_empty() => Poll::Ready(std::mem::take(&mut self.out)),
            Ok(_) => Poll::Pending,
        })
        .await
    }

    /// Moves what became ready, as far as the order allows, to what may be written, but no more than `enough` bytes and one
    /// answer. Whether that is all; an error is the reason to close, and ends the answers.
    pub fn poll_ready(&mut self, cx: &mut Context<'_>, enough: usize) -> Result<bool, String> {
        while self.out.len() < enough {
            let Some(slot) = self.slots.front_mut() else { return Ok(true) };
            let bytes = slot.bytes();
            let mut ready = match slot {
                Slot::Ready(out) => std::mem::take(out),
                Slot::Later(future, _) => match future.as_mut().poll(cx) {
                    Poll::Ready(out) => out,
                    Poll::Pending => return Ok(true),
                },
            };
            self.slots.pop_front();
            self.settled -= if self.slots.is_empty() { 0 } else { bytes };
            if let Some(reason) = ready.take_broken() {
                (self.slots, self.settled) = (VecDeque::new(), 0);
                return Err(reason);
            }
            self.out.append(ready);
        }
        Ok(self.slots.is_empty())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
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
        answers.later(Box::pin(async move {
            let _ = waits.await;
            let mut out = Outgoing::default();
            put(&mut out, 2);
            out
        }));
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
        answers.later_to(Box::pin(std::future::pending()), 100);
        assert_eq!(answers.bytes(), 109);
        for id in 2..=11 {
            put(answers.place(), id);
        }
        answers.later_to(Box::pin(std::future::pending()), 1_000);
        put(answers.place(), 12);
        assert_eq!((answers.bytes(), answers.waiting()), (9 + 100 + 10 * 9 + 1_000 + 9, 4));
    }

    #[test]
    fn answers_that_become_ready_together_are_taken_as_they_are_written() {
        let mut answers = Answers::default();
        for id in 0..10 {
            answers.later_to(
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
        answers.later(Box::pin(async { Outgoing::broken("why".to_owned()) }));
        put(answers.place(), 2);
        assert_eq!(poll(&mut answers), Err("why".to_owned()));
        assert!(answers.is_empty(), "none may take its place");
    }
}
