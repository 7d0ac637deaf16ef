use futures_util::FutureExt;

use super::*;

#[test]
fn the_older_text_goes_to_who_asks_for_it() {
    for older in
        ["text/plain", "text/plain;version=0.0.4;q=1,*/*;q=0.1", "application/openmetrics-text;q=0.5, text/plain"]
    {
        assert!(prefers_older_text(older), "{older}");
    }
    let prometheus = "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.3,*/*;q=0.2";
    for open in ["", "*/*", "application/openmetrics-text; version=1.0.0", prometheus] {
        assert!(!prefers_older_text(open), "{open}");
    }
}

#[tokio::test]
async fn scrapes_beyond_the_queue_are_rejected_and_health_checks_still_respond() {
    let monitor = Monitor::new(&Clock::new());
    let scrapes = Scrapes { running: Arc::new(Semaphore::new(0)), waiting: Semaphore::new(1) };
    let method = Method::GET;
    let get = |path: &'static str| respond(&method, path, Format::Text, &monitor, &scrapes);
    let mut waiting = Box::pin(get("/metrics"));
    assert!(waiting.as_mut().now_or_never().is_none());
    assert_eq!(get("/metrics").await.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(get("/livez").await.status(), StatusCode::OK);
    scrapes.running.add_permits(1);
    assert_eq!(waiting.await.status(), StatusCode::OK);
}
