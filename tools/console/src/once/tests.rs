use std::sync::atomic::{AtomicUsize, Ordering};

use axum::response::IntoResponse;
use futures_util::FutureExt;

use super::*;

/// A handler that counts its runs, and responds with `bytes` bytes.
fn counting(runs: &Arc<AtomicUsize>, bytes: usize, is_change: bool) -> Handler {
    let runs = Arc::clone(runs);
    Box::pin(async move {
        runs.fetch_add(1, Ordering::Relaxed);
        (vec![0_u8; bytes].into_response(), is_change)
    })
}

#[tokio::test]
async fn only_the_same_change_with_the_same_token_is_a_repetition() {
    let (submissions, runs) = (Submissions::default(), Arc::default());
    for (session, body, is_change, expected_runs) in [
        ("a", "once=1&x=1", true, 1),
        ("b", "once=1&x=1", true, 1),
        ("a", "once=1&x=2", true, 1),
        ("a", "once=2&x=1", false, 2),
        ("a", "x=1", true, 2),
    ] {
        for _ in 0..2 {
            submissions.submit(session, body.as_bytes(), counting(&runs, 1, is_change)).await.unwrap();
        }
        assert_eq!(runs.swap(0, Ordering::Relaxed), expected_runs, "{session} {body}");
    }
}

#[tokio::test]
async fn a_change_finishes_after_its_connection_has_closed() {
    let (submissions, runs) = (Submissions::default(), Arc::default());
    assert!(submissions.submit("a", b"once=1", counting(&runs, 1, true)).now_or_never().is_none());
    let second = Box::pin(async { (StatusCode::CONFLICT.into_response(), true) });
    assert_eq!(submissions.submit("a", b"once=1", second).await.unwrap().status(), StatusCode::OK);
    assert_eq!(runs.load(Ordering::Relaxed), 1);
}

#[tokio::test]
async fn a_change_whose_response_was_dropped_is_not_repeated() {
    let (submissions, runs) = (Submissions::default(), Arc::default());
    let submit = |body: &'static [u8]| submissions.submit("a", body, counting(&runs, MAX_RETAINED_BYTES, true));
    submit(b"once=1").await.unwrap();
    submit(b"once=2").await.unwrap();
    assert_eq!(submit(b"once=1").await.unwrap_err().status, StatusCode::CONFLICT);
    submit(b"once=2").await.unwrap();
    assert_eq!(runs.load(Ordering::Relaxed), 2);
}

#[tokio::test]
async fn running_and_finished_submissions_are_bounded() {
    let (submissions, runs) = (Submissions::default(), Arc::default());
    for session in 0..=MAX_SUBMISSIONS {
        submissions.submit(session, b"once=1", counting(&runs, 0, true)).await.unwrap();
    }
    assert_eq!(submissions.all.lock().len(), MAX_SUBMISSIONS);
    let hanging = || submissions.submit("a", b"", Box::pin(std::future::pending())).now_or_never();
    assert!((0..MAX_RUNNING).all(|_| hanging().is_none()));
    assert_eq!(hanging().unwrap().unwrap_err().status, StatusCode::SERVICE_UNAVAILABLE);
}
