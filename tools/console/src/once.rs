//! Applies a form once, however often it is submitted.
//!
//! Each rendering of a form has a random token (`once.html`), so a submission with the same session, URL and body as an
//! earlier one is a double click or a reload. It gets the response of the first. A browser closes the connection of
//! the first click when it sends the second, so a submission runs in a task of its own.
//!
//! Only the response to a change is retained (`Visit::begin_change`): a preview is read again. A request without a token,
//! as from a script, is never a repetition.

use std::collections::VecDeque;
use std::hash::{BuildHasher, Hash, RandomState};
use std::pin::Pin;
use std::sync::Arc;

use axum::http::{self, StatusCode};
use axum::response::Response;
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::visit::Problem;

/// Beyond this number, the oldest finished submission is evicted.
const MAX_SUBMISSIONS: usize = 4096;
/// A running submission holds its body, and no connection limits their number.
const MAX_RUNNING: usize = 32;
/// Beyond this size of all responses, the oldest are dropped. Their submissions are still recognized.
const MAX_RETAINED_BYTES: usize = 4 << 20;

/// The value of the field `once` for a new rendering of a form.
pub(crate) fn token() -> String {
    format!("{:032x}", rand::random::<u128>())
}

/// Handles a submission. It returns the response, and whether it has begun a change.
pub(crate) type Handler = Pin<Box<dyn Future<Output = (Response, bool)> + Send>>;
type Buffered = http::Response<Bytes>;
/// It has `None` until the handler has finished.
type Receiver = watch::Receiver<Option<Buffered>>;

struct Submission {
    /// A keyed hash, because a body may have a password.
    key: u64,
    /// `None` once the response has been dropped.
    response: Option<Receiver>,
    /// The size of the retained response. `None` while the handler runs.
    bytes: Option<usize>,
}

/// The latest submissions, the oldest first.
#[derive(Default)]
pub(crate) struct Submissions {
    hasher: RandomState,
    all: Arc<Mutex<VecDeque<Submission>>>,
}

impl Submissions {
    /// Runs `handler`, unless `body` was already submitted to `target`, which identifies the session and the URL.
    pub(crate) async fn submit(&self, target: impl Hash, body: &[u8], handler: Handler) -> Result<Response, Problem> {
        let has_token = body.split(|byte| *byte == b'&').any(|field| field.starts_with(b"once="));
        let key = if has_token { self.hasher.hash_one((target, body)) } else { rand::random() };
        let mut receiver = self.join_or_start(key, has_token, handler)?;
        let response = receiver.wait_for(Option::is_some).await.ok().and_then(|response| response.clone());
        response.map(|response| response.map(Into::into)).ok_or_else(already_submitted)
    }

    fn join_or_start(&self, key: u64, has_token: bool, handler: Handler) -> Result<Receiver, Problem> {
        let mut all = self.all.lock();
        if let Some(first) = all.iter().find(|it| it.key == key) {
            return first.response.clone().ok_or_else(already_submitted);
        }
        if all.iter().filter(|it| it.bytes.is_none()).count() >= MAX_RUNNING {
            let detail =
                format!("Nothing was changed, because {MAX_RUNNING} other forms are in progress. Retry later.");
            return Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "The console is busy", detail));
        }
        let (sender, receiver) = watch::channel(None);
        all.push_back(Submission { key, response: Some(receiver.clone()), bytes: None });
        let all = Arc::clone(&self.all);
        tokio::spawn(async move {
            // A handler that has panicked may have begun a change.
            let handled = tokio::spawn(buffer(handler)).await.unwrap_or((None, true));
            let (response, is_change) = handled;
            let bytes = response.as_ref().map_or(0, |response| response.body().len());
            finish(&mut all.lock(), key, (has_token && is_change).then_some(bytes));
            sender.send_replace(response);
        });
        Ok(receiver)
    }
}

async fn buffer(handler: Handler) -> (Option<Buffered>, bool) {
    let (response, is_change) = handler.await;
    let (head, body) = response.into_parts();
    // The handler has rendered it into memory.
    let body = axum::body::to_bytes(body, usize::MAX).await;
    (body.ok().map(|body| Buffered::from_parts(head, body)), is_change)
}

/// Retains the response of a submission, which has `bytes`, or else forgets the submission.
fn finish(all: &mut VecDeque<Submission>, key: u64, bytes: Option<usize>) {
    let finished = all.iter().position(|it| it.key == key).and_then(|index| all.remove(index));
    all.extend(finished.filter(|_| bytes.is_some()).map(|it| Submission { bytes, ..it }));
    if all.len() > MAX_SUBMISSIONS
        && let Some(oldest) = all.iter().position(|it| it.bytes.is_some())
    {
        all.remove(oldest);
    }
    let mut budget = MAX_RETAINED_BYTES;
    for submission in all.iter_mut().rev() {
        match budget.checked_sub(submission.bytes.unwrap_or(0)) {
            Some(rest) => budget = rest,
            None => (submission.response, submission.bytes) = (None, Some(0)),
        }
    }
}

fn already_submitted() -> Problem {
    let detail = "This form was submitted, and is not applied again. Its result is not available; check the cluster.";
    Problem::new(StatusCode::CONFLICT, "Already submitted", detail)
}

#[cfg(test)]
mod tests;
