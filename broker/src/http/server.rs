//! The HTTP listener of `metrics.listener`. It serves only `/metrics`.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{ACCEPT, ALLOW, CONTENT_TYPE, HeaderValue};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use jackdaw_broker_core::limits;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;

use crate::broker::Broker;
use crate::http::metrics::render;
use crate::metrics::scrape::Format;
use crate::net::bind::Bound;

const OPEN_METRICS: HeaderValue =
    HeaderValue::from_static("application/openmetrics-text; version=1.0.0; charset=utf-8");
const OLDER_TEXT: HeaderValue = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
const PLAIN: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");

/// Answers until the task is dropped.
pub async fn serve(bound: Bound, broker: Arc<Broker>) {
    let places = Arc::new(Semaphore::new(limits::METRICS_CONNECTIONS));
    loop {
        // Clients beyond the bound wait in the backlog.
        let Ok(place) = places.clone().acquire_owned().await else { return };
        match bound.accept().await {
            Ok((stream, _)) => {
                let broker = broker.clone();
                tokio::spawn(async move {
                    // A connection that takes longer holds a place that others need.
                    let _ = tokio::time::timeout(limits::METRICS_DEADLINE, converse(stream, broker)).await;
                    drop(place);
                });
            }
            Err(error) => {
                tracing::warn!(%error, "metrics: cannot accept a connection; retrying");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

async fn converse(stream: TcpStream, broker: Arc<Broker>) {
    let service = service_fn(move |request: Request<hyper::body::Incoming>| {
        let accepted = request.headers().get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
        let accepted = accepted.collect::<Vec<_>>().join(",");
        let answer = answer(request.method(), request.uri().path(), &accepted, &broker);
        async move { Ok::<_, Infallible>(answer) }
    });
    let mut http = hyper::server::conn::http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(limits::METRICS_DEADLINE).keep_alive(false);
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

fn answer(method: &Method, path: &str, accepted: &str, broker: &Broker) -> Response<Full<Bytes>> {
    let format = if prefers_older_text(accepted) { Format::Text } else { Format::OpenMetrics };
    let (status, kind, body) = match (method, path) {
        (&Method::GET | &Method::HEAD, "/metrics") => match render(broker, format) {
            Ok(text) if format == Format::Text => (StatusCode::OK, OLDER_TEXT, text),
            Ok(text) => (StatusCode::OK, OPEN_METRICS, text),
            Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, PLAIN, error.to_string()),
        },
        (_, "/metrics") => (StatusCode::METHOD_NOT_ALLOWED, PLAIN, "GET only\n".to_owned()),
        _ => (StatusCode::NOT_FOUND, PLAIN, "not found: the only path is /metrics\n".to_owned()),
    };
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, kind);
    if status == StatusCode::METHOD_NOT_ALLOWED {
        response.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
    }
    response
}

#[cfg(test)]
mod tests;
