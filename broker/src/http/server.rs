//! The HTTP listener of `metrics.listener`. It serves `/metrics`, `/livez` and `/readyz` on a runtime of its own, from
//! the beginning of the startup to the end of the shutdown.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{ACCEPT, ALLOW, CONTENT_TYPE, HeaderValue};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::table::METRICS_LISTENER;
use jackdaw_broker_core::limits;
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinHandle;

use crate::cluster::dedicated_runtime::DedicatedRuntime;
use crate::http::monitor::Monitor;
use crate::metrics::scrape::Format;
use crate::net::bind::{Bound, ListenError, bind};
use crate::spawn::{self, OnFailure, Supervisor};

const OPEN_METRICS: HeaderValue =
    HeaderValue::from_static("application/openmetrics-text; version=1.0.0; charset=utf-8");
const OLDER_TEXT: HeaderValue = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
const PLAIN: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");

/// Open connections. A further one evicts the oldest that has sent no request, so a health check never waits to be accepted.
const MAX_CONNECTIONS: usize = 256;
/// Scrapes that wait for their turn. Further ones are rejected, so that slow scrapers cannot hold all connections.
const MAX_WAITING_SCRAPES: usize = 64;
/// A connection that has sent no request by then is closed.
const HEADER_TIMEOUT: Duration = Duration::from_secs(3);

struct Connection {
    task: JoinHandle<()>,
    has_request: Arc<AtomicBool>,
}

/// The permits of scrapes. Health checks need none.
struct Scrapes {
    running: Arc<Semaphore>,
    waiting: Semaphore,
}

/// The body of a scrape, which holds its permit until it is sent.
struct ScrapeBody {
    text: String,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for ScrapeBody {
    fn as_ref(&self) -> &[u8] {
        self.text.as_bytes()
    }
}

/// The listener of one node. Dropping it closes its port.
pub(crate) struct MetricsListener {
    pub(crate) monitor: Arc<Monitor>,
    /// `None` without `metrics.listener`.
    serving: Option<(DedicatedRuntime, JoinHandle<()>)>,
}

impl MetricsListener {
    /// Has no port yet. Must be called on the runtime of the request workers.
    pub(crate) fn new(clock: &Clock, progress: fn(&str)) -> MetricsListener {
        MetricsListener { monitor: Arc::new(Monitor::new(clock).reporting_to(progress)), serving: None }
    }

    /// Binds the port, and serves it on `runtime`.
    pub(crate) async fn listen(
        &mut self,
        runtime: DedicatedRuntime,
        supervisor: &Arc<Supervisor>,
        host: String,
        port: u16,
    ) -> Result<(), ListenError> {
        // A socket belongs to the runtime that opened it.
        let binding = runtime.spawn(async move { bind(METRICS_LISTENER, &host, port).await });
        let bound = binding.await.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))?;
        tracing::info!(address = %bound.address, "serving Prometheus metrics at /metrics, and /livez and /readyz");
        let (bound, monitor) = (Arc::new(bound), self.monitor.clone());
        let start = move || accept(bound.clone(), monitor.clone());
        let task = runtime.spawn(supervisor.supervise("metrics-listener", OnFailure::Restart, start));
        self.serving = Some((runtime, task));
        Ok(())
    }

    /// Returns once the port is closed.
    pub(crate) async fn stop(self) {
        if let Some((_runtime, task)) = self.serving {
            task.abort();
            // It ends as cancelled.
            let _ = task.await;
        }
    }
}

async fn accept(bound: Arc<Bound>, monitor: Arc<Monitor>) {
    let running = Arc::new(Semaphore::new(limits::METRICS_CONNECTIONS));
    let scrapes = Arc::new(Scrapes { running, waiting: Semaphore::new(MAX_WAITING_SCRAPES) });
    // Oldest first.
    let mut open: Vec<Connection> = Vec::new();
    loop {
        match bound.accept().await {
            Ok((stream, _)) => {
                open.retain(|connection| !connection.task.is_finished());
                if open.len() >= MAX_CONNECTIONS {
                    let idle = open.iter().position(|connection| !connection.has_request.load(Ordering::Relaxed));
                    open.remove(idle.unwrap_or(0)).task.abort();
                }
                let has_request = Arc::new(AtomicBool::new(false));
                let served = converse(stream, monitor.clone(), scrapes.clone(), has_request.clone());
                let task = spawn::task(async move {
                    // A scrape that takes longer holds a permit that others need.
                    let _ = tokio::time::timeout(limits::METRICS_DEADLINE, served).await;
                });
                open.push(Connection { task, has_request });
                // Its request must be read before a burst of further connections evicts it.
                tokio::task::yield_now().await;
            }
            Err(error) => {
                tracing::warn!(%error, "metrics: cannot accept a connection; retrying");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

async fn converse(stream: TcpStream, monitor: Arc<Monitor>, scrapes: Arc<Scrapes>, has_request: Arc<AtomicBool>) {
    let service = service_fn(move |request: Request<hyper::body::Incoming>| {
        has_request.store(true, Ordering::Relaxed);
        let accepted = request.headers().get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
        let accepted = accepted.collect::<Vec<_>>().join(",");
        let format = if prefers_older_text(&accepted) { Format::Text } else { Format::OpenMetrics };
        let (method, uri, monitor) = (request.method().clone(), request.uri().clone(), monitor.clone());
        let scrapes = scrapes.clone();
        async move { Ok::<_, Infallible>(respond(&method, uri.path(), format, &monitor, &scrapes).await) }
    });
    let mut http = hyper::server::conn::http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(HEADER_TIMEOUT).keep_alive(false);
    if let Err(error) = http.serve_connection(TokioIo::new(stream), service).await {
        tracing::debug!(%error, "metrics: a connection ended early");
    }
}

/// Whether Prometheus' own text format is asked for, and OpenMetrics less or not at all.
fn prefers_older_text(accepted: &str) -> bool {
    let weight = |kind: &str| {
        let weights = accepted.split(',').filter_map(|entry| {
            let mut parts = entry.split(';').map(str::trim);
            let is_kind = parts.next().is_some_and(|name| name.eq_ignore_ascii_case(kind));
            let weight = parts.find_map(|part| part.strip_prefix("q=")).and_then(|weight| weight.parse().ok());
            is_kind.then_some(weight.unwrap_or(1.0))
        });
        weights.fold(0.0, f32::max)
    };
    weight("text/plain") > weight("application/openmetrics-text")
}

async fn scrape(monitor: &Monitor, format: Format, scrapes: &Scrapes) -> Result<Bytes, (StatusCode, String)> {
    let failed = |error: String| (StatusCode::INTERNAL_SERVER_ERROR, error);
    let Ok(waiting) = scrapes.waiting.try_acquire() else {
        return Err((
            StatusCode::SERVICE_UNAVAILABLE,
            format!("{MAX_WAITING_SCRAPES} scrapes are waiting: retry later"),
        ));
    };
    let permit = scrapes.running.clone().acquire_owned().await.map_err(|error| failed(error.to_string()))?;
    drop(waiting);
    Ok(Bytes::from_owner(ScrapeBody { text: monitor.scrape(format).await.map_err(failed)?, _permit: permit }))
}

async fn respond(
    method: &Method,
    path: &str,
    format: Format,
    monitor: &Monitor,
    scrapes: &Scrapes,
) -> Response<Full<Bytes>> {
    let plain = |status, text: &str| (status, PLAIN, Bytes::from(format!("{text}\n")));
    let health = |result: Result<String, String>, good: &str| match result {
        Ok(reason) => plain(StatusCode::OK, &format!("{good}: {reason}")),
        Err(reason) => plain(StatusCode::SERVICE_UNAVAILABLE, &format!("not {good}: {reason}")),
    };
    let is_read = matches!(*method, Method::GET | Method::HEAD);
    let (status, kind, body) = match path {
        "/metrics" | "/livez" | "/readyz" | "/readyz/isr" if !is_read => {
            plain(StatusCode::METHOD_NOT_ALLOWED, "GET only")
        }
        "/metrics" => match scrape(monitor, format, scrapes).await {
            Ok(text) if format == Format::Text => (StatusCode::OK, OLDER_TEXT, text),
            Ok(text) => (StatusCode::OK, OPEN_METRICS, text),
            Err((status, error)) => plain(status, &error),
        },
        "/livez" => health(monitor.liveness().await, "live"),
        "/readyz" => health(monitor.readiness(), "ready"),
        "/readyz/isr" => health(monitor.readiness_in_isr(), "ready"),
        _ => plain(StatusCode::NOT_FOUND, "not found: the paths are /metrics, /livez, /readyz and /readyz/isr"),
    };
    let mut response = Response::new(Full::new(body));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, kind);
    if status == StatusCode::METHOD_NOT_ALLOWED {
        response.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
    }
    response
}

#[cfg(test)]
mod tests;
