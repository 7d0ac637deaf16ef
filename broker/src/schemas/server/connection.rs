//! One HTTP connection: its TLS handshake, and the principal and the response of each request.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::{Body, Incoming};
use hyper::header::{self, HeaderMap, HeaderValue};
use hyper::http::request::Parts;
use hyper::service::service_fn;
use hyper::{Response, StatusCode};
use hyper_util::rt::TokioIo;
use jackdaw_broker_core::config::table::schemas::LISTENER;
use jackdaw_broker_core::limits;
use jackdaw_schemas::api::{ApiError, Code, Request};
use jackdaw_security::Principal;
use parking_lot::Mutex;
use subtle::ConstantTimeEq;
use tokio::net::TcpStream;

use super::{Server, bodies};
use crate::net::stream::Stream;
use crate::schemas::permissions::Caller;
use crate::{authorizer, spawn};

const CONTENT_TYPES: [&str; 4] = [
    "application/vnd.schemaregistry.v1+json",
    "application/vnd.schemaregistry+json",
    "application/json",
    "application/octet-stream",
];
/// It also bounds the head of a request.
const BUFFER_BYTES: usize = 32 << 10;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(25);
/// A connection is closed this long after its last request began.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// For this long, the same credentials are not verified again. A removed user must be rejected within five seconds.
const SESSION_MS: i64 = 3_000;

pub(super) struct Connection {
    server: Arc<Server>,
    pub(super) peer: SocketAddr,
    /// By the monotonic clock.
    used_at: Mutex<Duration>,
    session: Mutex<Option<Session>>,
}

struct Session {
    credentials: Vec<u8>,
    principal: Principal,
    valid_ms: std::ops::Range<i64>,
}

impl Connection {
    pub(super) fn new(server: Arc<Server>, peer: SocketAddr) -> Connection {
        Connection { used_at: Mutex::new(server.broker.clock.monotonic()), session: Mutex::default(), server, peer }
    }

    pub(super) fn used_at(&self) -> Duration {
        *self.used_at.lock()
    }

    pub(super) async fn serve(self: Arc<Self>, stream: TcpStream) {
        let Server { broker, endpoint, .. } = &*self.server;
        // Without it, a response is only slower.
        let _ = stream.set_nodelay(true);
        let admitted = if endpoint.has_tls {
            let deadline = tokio::time::sleep(limits::LOGIN).deadline();
            broker.tls.admit(stream, self.peer, &endpoint.security.name, deadline).await
        } else {
            Some((Stream::Plain(stream), None))
        };
        let Some((mut stream, certified)) = admitted else { return };
        stream.read_ahead();
        let (connection, certified) = (self.clone(), certified.unwrap_or_else(Principal::anonymous));
        let service = service_fn(move |request| spawn::boxed(connection.clone().respond(request, certified.clone())));
        let mut http = hyper::server::conn::http1::Builder::new();
        let mut served = pin!(http.max_buf_size(BUFFER_BYTES).serve_connection(TokioIo::new(stream), service));
        while let Some(remaining) = (self.used_at() + IDLE_TIMEOUT).checked_sub(broker.clock.monotonic()) {
            match tokio::time::timeout(remaining, &mut served).await {
                Ok(Ok(())) => return,
                Ok(Err(error)) => {
                    return tracing::debug!(peer = %self.peer, %error, "a registry connection ended early");
                }
                Err(_) => {}
            }
        }
    }

    async fn respond(
        self: Arc<Self>,
        request: hyper::Request<Incoming>,
        certified: Principal,
    ) -> Result<Response<Full<Bytes>>, Infallible> {
        *self.used_at.lock() = self.server.broker.clock.monotonic();
        let (head, mut body) = request.into_parts();
        let result = tokio::time::timeout(REQUEST_TIMEOUT, self.handle(&head, &mut body, certified)).await;
        let result = result.unwrap_or_else(|_| Err(Code::Timeout.because("The request timed out: retry.")));
        if result.is_err() && !head.headers.contains_key(header::EXPECT) {
            bodies::discard(&mut body).await;
        }
        let (status, body) = result.map_or_else(|error| (error.code.status(), error.body().into()), |body| (200, body));
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let accepted = head.headers.get(header::ACCEPT).and_then(|it| it.to_str().ok()).unwrap_or_default();
        let content_type = CONTENT_TYPES.into_iter().find(|it| accepted.contains(it)).unwrap_or(CONTENT_TYPES[0]);
        let mut response = Response::new(Full::new(body));
        *response.status_mut() = status;
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
        headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"Schema Registry\""));
        }
        Ok(response)
    }

    async fn handle(&self, head: &Parts, body: &mut Incoming, certified: Principal) -> Result<Bytes, ApiError> {
        let Server { endpoint, requests, bodies, .. } = &*self.server;
        let principal =
            if endpoint.security.protocol.has_sasl() { self.authenticate(&head.headers).await? } else { certified };
        if !body.is_end_stream() {
            check_content_type(&head.headers)?;
        }
        let (body, _permit) = bodies.read(body).await?;
        let request =
            Request::parse(head.method.as_str(), head.uri.path(), head.uri.query().unwrap_or_default(), body)?;
        let request = request.with_headers(&|name| head.headers.get(name)?.to_str().ok());
        bodies.response(requests.respond(request, Caller { principal, host: self.peer.ip() }).await?)
    }

    async fn authenticate(&self, headers: &HeaderMap) -> Result<Principal, ApiError> {
        let broker = &self.server.broker;
        let rejected = || Code::Unauthenticated.because("Unauthorized: send valid Basic or Bearer credentials.");
        let credentials = headers.get(header::AUTHORIZATION).ok_or_else(rejected)?.as_bytes().to_vec();
        let now_ms = broker.clock.now_ms();
        // A proxy sends the requests of several users over one connection.
        let is_same = |it: &&Session| it.valid_ms.contains(&now_ms) && bool::from(it.credentials.ct_eq(&credentials));
        if let Some(session) = self.session.lock().as_ref().filter(is_same) {
            return Ok(session.principal.clone());
        }
        let permit = self.server.authentication_threads.clone().acquire_owned().await;
        let (server, header) = (self.server.clone(), String::from_utf8_lossy(&credentials).into_owned());
        let verified = spawn::blocking(move || {
            let (_permit, Server { broker, endpoint, .. }) = (permit, &*server);
            broker.authentication.verify_http(&endpoint.security.name, &broker.topics.image().access, &header)
        });
        match verified.await.unwrap_or_else(|error| Err(error.to_string())) {
            Ok((principal, expiry_ms)) => {
                let valid_ms = now_ms..expiry_ms.unwrap_or(i64::MAX).min(now_ms + SESSION_MS);
                let previous =
                    self.session.lock().replace(Session { credentials, principal: principal.clone(), valid_ms });
                if broker.authorizer.is_some() && previous.is_none_or(|it| it.principal != principal) {
                    authorizer::log_authenticated(&principal, self.peer.ip(), LISTENER, "HTTP credentials");
                }
                Ok(principal)
            }
            Err(reason) => {
                broker.authentication.refused.inc();
                if broker.authentication.is_news(self.peer.ip(), LISTENER) {
                    tracing::warn!(peer = %self.peer.ip(), reason, "authentication to the Schema Registry failed");
                }
                tokio::time::sleep(broker.authentication.failure_delay()).await;
                Err(rejected())
            }
        }
    }
}

/// A web page of another origin can send only other types, or none.
fn check_content_type(headers: &HeaderMap) -> Result<(), ApiError> {
    let is_json = match headers.get(header::CONTENT_TYPE) {
        Some(value) => {
            let name = value.to_str().unwrap_or_default().split(';').next().unwrap_or_default();
            CONTENT_TYPES.iter().any(|it| it.eq_ignore_ascii_case(name.trim()))
        }
        None => !headers.contains_key(header::ORIGIN),
    };
    if is_json { Ok(()) } else { Err(Code::UnsupportedMediaType.because("Send the Content-Type application/json.")) }
}
