//! One request to a registry, retried at each of its URLs in turn.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::Full;
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST};
use hyper::{Method, Request, StatusCode};
use jackdaw_oauth::connection::{self, Connection, HttpError, Response};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::Instant;
use tokio_rustls::rustls;

use super::error::RegistryError;
use super::settings::{Endpoint, Settings};
use crate::escape::abbreviate_above;
use crate::{dial, security};

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
const MAX_RESPONSE_BYTES: usize = 32 << 20;
const MAX_MESSAGE_BYTES: usize = 32 << 10;
const MIN_BACKOFF: Duration = Duration::from_millis(50);
const MAX_BACKOFF: Duration = Duration::from_secs(1);
/// An older idle connection is not reused, because a firewall may have dropped it silently.
const MAX_IDLE: Duration = Duration::from_secs(2);

pub(super) struct Transport {
    settings: Settings,
    timeout: Duration,
    /// The index of the endpoint that responded last.
    preferred: AtomicUsize,
    /// A connection with the index of its endpoint and the time of its last response.
    idle: Mutex<Option<(Connection, usize, Instant)>>,
}

enum Failure {
    Retriable(String),
    /// Only another URL can succeed.
    Unusable(String),
    Final(RegistryError),
}

impl Transport {
    pub(super) fn new(settings: Settings, timeout: Duration) -> Transport {
        Transport { settings, timeout, preferred: AtomicUsize::new(0), idle: Mutex::new(None) }
    }

    /// Returns the body of a successful response. The request must be safe to repeat.
    pub(super) fn send<'a>(
        &'a self,
        method: Method,
        path: &'a str,
        body: Option<Value>,
    ) -> BoxFuture<'a, Result<Bytes, RegistryError>> {
        Box::pin(self.retry(method, path, body.map(|body| body.to_string().into()).unwrap_or_default()))
    }

    async fn retry(&self, method: Method, path: &str, body: Bytes) -> Result<Bytes, RegistryError> {
        let (count, first) = (self.settings.endpoints.len(), self.preferred.load(Ordering::Relaxed));
        let (deadline, mut backoff, mut failures) = (Instant::now() + self.timeout, MIN_BACKOFF, BTreeMap::new());
        loop {
            let mut unusable = 0;
            for index in (first..count).chain(0..first) {
                // A silent server leaves time for the others.
                let limit = deadline.min(Instant::now() + self.timeout / count as u32);
                let reason = match tokio::time::timeout_at(limit, self.attempt(index, &method, path, &body)).await {
                    Ok(Ok(response)) => return Ok(response),
                    Ok(Err(Failure::Final(error))) => return Err(error),
                    Ok(Err(Failure::Retriable(reason))) => reason,
                    Ok(Err(Failure::Unusable(reason))) => {
                        unusable += 1;
                        reason
                    }
                    Err(_) if failures.contains_key(&index) => continue,
                    Err(_) => "no response".to_owned(),
                };
                failures.insert(index, format!("{}: {reason}", self.settings.endpoints[index].url));
            }
            let reasons = || failures.values().cloned().collect::<Vec<_>>().join("; ");
            if unusable == count {
                return Err(RegistryError::Connect(reasons()));
            }
            if Instant::now() + backoff >= deadline {
                return Err(RegistryError::Unavailable { timeout: self.timeout, reasons: reasons() });
            }
            tokio::time::sleep(backoff).await;
            backoff = MAX_BACKOFF.min(backoff * 2);
        }
    }

    async fn attempt(&self, index: usize, method: &Method, path: &str, body: &Bytes) -> Result<Bytes, Failure> {
        let endpoint = &self.settings.endpoints[index];
        let request = self.request(endpoint, method, path, body).await.map_err(Failure::Unusable)?;
        let mut connection = match self.reusable(index).await {
            Some(connection) => connection,
            None => connect(endpoint).await?,
        };
        let Response { status, body } = connection.send(request, MAX_RESPONSE_BYTES).await.map_err(failure)?;
        *self.idle.lock() = Some((connection, index, Instant::now()));
        self.preferred.store(index, Ordering::Relaxed);
        if status.is_success() { Ok(body) } else { Err(rejection(status, &body)) }
    }

    async fn reusable(&self, index: usize) -> Option<Connection> {
        let (mut connection, endpoint, since) = self.idle.lock().take()?;
        (endpoint == index && since.elapsed() < MAX_IDLE && connection.is_usable().await).then_some(connection)
    }

    async fn request(
        &self,
        endpoint: &Endpoint,
        method: &Method,
        path: &str,
        body: &Bytes,
    ) -> Result<Request<Full<Bytes>>, String> {
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", endpoint.url.path().trim_end_matches('/')))
            .header(HOST, endpoint.url.authority().map_or("", |authority| authority.as_str()))
            .header(ACCEPT, MEDIA_TYPE)
            .header(CONTENT_TYPE, MEDIA_TYPE);
        if let Some(authorization) = endpoint.authorization().await? {
            request = request.header(AUTHORIZATION, authorization);
        }
        for (name, value) in &self.settings.headers {
            request = request.header(*name, value);
        }
        request.body(Full::new(body.clone())).map_err(|error| format!("the subject or the token is invalid: {error}"))
    }
}

async fn connect(Endpoint { url, tls, .. }: &Endpoint) -> Result<Connection, Failure> {
    let address = connection::address(url, tls.is_some());
    let socket = dial::connect(&address).await.map_err(|error| io_failure(&error))?;
    socket.set_nodelay(true).map_err(|error| io_failure(&error))?;
    Connection::open(socket, &address, tls.as_ref().map(|tls| tls.config.clone())).await.map_err(failure)
}

fn failure(error: HttpError) -> Failure {
    match error {
        HttpError::HostName(_) => Failure::Unusable(error.to_string()),
        HttpError::Tls(error) => io_failure(&error),
        HttpError::Exchange(error) => broken(&error),
        HttpError::TooLarge(limit) => Failure::Final(RegistryError::Malformed(format!("it exceeds {limit} bytes"))),
        HttpError::Body(reason) => Failure::Retriable(reason),
    }
}

fn io_failure(error: &std::io::Error) -> Failure {
    if security::is_disconnect(error) {
        return Failure::Retriable(error.to_string());
    }
    Failure::Unusable(match security::of_tls(error) {
        Some(rustls::Error::InvalidMessage(_)) => "the server does not use TLS; use http".to_owned(),
        _ => format!("TLS failed: {} (schema.registry.ssl.* overrides ssl.*)", security::explain(error)),
    })
}

fn broken(error: &hyper::Error) -> Failure {
    match std::error::Error::source(error).and_then(|cause| cause.downcast_ref()) {
        Some(cause) => io_failure(cause),
        None if error.is_parse() => {
            Failure::Unusable("the response is not HTTP; check the port, or use https".to_owned())
        }
        None => Failure::Retriable(format!("{error}; check the URL's scheme and port")),
    }
}

fn rejection(status: StatusCode, body: &[u8]) -> Failure {
    #[derive(Deserialize)]
    struct Body {
        error_code: u32,
        message: String,
    }
    // Any other body comes from a proxy or another server, and may repeat the request's headers.
    let (code, message) = match serde_json::from_slice::<Body>(body) {
        Ok(body) => (body.error_code, abbreviate_above(&body.message, MAX_MESSAGE_BYTES)),
        Err(_) => (status.as_u16().into(), format!("the HTTP status is {status}; check the URL")),
    };
    if status.is_server_error() || matches!(status, StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS) {
        return Failure::Retriable(format!("error {code}: {message}"));
    }
    Failure::Final(RegistryError::Rejected { status: status.as_u16(), code, message })
}
