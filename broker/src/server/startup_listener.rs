//! Serves a listener before the broker has started: one request of one type per connection, after authentication if the
//! listener requires it.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use jackdaw_broker_core::limits;
use jackdaw_protocol::frame::{self, Frame, Next, Splitter};
use jackdaw_protocol::messages::{self, Request, SaslAuthenticateRequest, SaslHandshakeRequest};
use jackdaw_security::Principal;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Semaphore;

use super::pre_auth;
use crate::api::{self, Authenticated, Handler, sasl_authenticate, sasl_handshake};
use crate::authentication::{Authentication, Barred, Login};
use crate::authorizer::shown;
use crate::net::Outgoing;
use crate::net::bind::Bound;
use crate::net::stream::Stream;
use crate::net::tls::{Admitted, Tls};
use crate::spawn;

/// The time limit for one connection during startup.
const PATIENCE: Duration = Duration::from_secs(5);
/// Connections that one listener serves at a time.
const MAX_CONNECTIONS: usize = 256;

/// The one request that a listener serves during startup, and its security settings.
pub(crate) struct Early {
    /// Key and version of the only API.
    pub api: (i16, i16),
    /// The encoded body of the response.
    pub answer: Bytes,
    /// Authenticates clients, and decides which principals are served during startup.
    pub authentication: Arc<Authentication>,
    /// The size limit for a request during authentication.
    pub longest_login: usize,
    /// The TLS settings of the listeners.
    pub tls: Arc<Tls>,
}

/// Serves the one API until the task is dropped. Any other request closes its connection.
pub(crate) async fn serve_early(bound: &Bound, early: Arc<Early>) {
    let slots = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    // Further connections wait in the listener's backlog.
    while let Ok(slot) = slots.clone().acquire_owned().await {
        let Ok((stream, peer)) = bound.accept().await else {
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };
        let (early, listener) = (early.clone(), bound.name.clone());
        spawn::task(async move {
            let deadline = tokio::time::sleep(limits::LOGIN).deadline();
            let answered = async {
                if let Some(admitted) = early.tls.admit(stream, peer, &listener, deadline).await {
                    answer_one(admitted, peer, &listener, &early).await;
                }
            };
            // After a timeout, the client retries with a new connection.
            let _ = tokio::time::timeout(PATIENCE, answered).await;
            drop(slot);
        });
    }
}

async fn answer_one((mut stream, principal): Admitted, peer: SocketAddr, listener: &str, early: &Early) {
    let (authentication, mut input, who) = (&*early.authentication, BytesMut::new(), OnceLock::new());
    // These connections are not registered, so they have the id 0.
    let login = authentication.login(listener, 0);
    let splitter = Splitter::new(early.longest_login.max(limits::LOGIN_BYTES));
    while let Some(request) = next_request(&mut stream, &mut input, splitter).await {
        if let Some(login) = login.as_ref().filter(|login| !login.has_been_open()) {
            if let Some(token) = pre_auth::ticket_in(login, &request) {
                login.verify_ticket(token).await;
            }
            let Some(answer) = take_login(login, request, authentication, &who) else { return };
            let barred = login.barred();
            if let Some(barred) = &barred {
                authentication.refused.inc();
                log_rejection(authentication, peer, listener, barred);
                tokio::time::sleep(authentication.failure_delay()).await;
            }
            // The write fails if the client has disconnected.
            if send(&mut stream, &answer).await.is_err() || barred.is_some() {
                return;
            }
            if login.has_been_open() {
                stream.read_ahead();
            }
            continue;
        }
        let principal =
            who.get().map(|known| known.principal.clone()).or(principal).unwrap_or_else(Principal::anonymous);
        if !authentication.is_allowed_early(&principal) {
            let why = format!(
                "only super users are served until the metadata is loaded: if {} is a node, add it to super.users",
                shown(&principal.to_string())
            );
            log_rejection(authentication, peer, listener, &Barred { kind: "not authorized", why });
        } else if (request.api_key, request.api_version) == early.api {
            let body = &early.answer;
            let mut out = BytesMut::with_capacity(8 + body.len());
            out.put_u32(4 + body.len() as u32);
            out.put_i32(request.correlation_id);
            out.put_slice(body);
            let _ = send(&mut stream, &out).await;
        }
        return;
    }
}

fn log_rejection(authentication: &Authentication, peer: SocketAddr, listener: &str, barred: &Barred) {
    if authentication.is_news(peer.ip(), barred.kind) {
        tracing::warn!(%peer, listener, reason = %barred, "connection refused during startup; repeats from this address are not logged for ten minutes");
    }
}

async fn send(stream: &mut Stream, bytes: &[u8]) -> std::io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

async fn next_request(stream: &mut Stream, input: &mut BytesMut, splitter: Splitter) -> Option<Frame> {
    loop {
        if let Next::Frame(bytes) = splitter.next(input).ok()? {
            let is_flexible = |key, version| Some(messages::is_flexible(key, version) == Some(true));
            return frame::parse_header(bytes, is_flexible).ok();
        }
        if stream.read_buf(input).await.ok()? == 0 {
            return None;
        }
    }
}

/// The response to a step of authentication. The metadata is not loaded yet: only the bootstrap users can use SCRAM.
fn take_login(
    login: &Login,
    request: Frame,
    authentication: &Authentication,
    who: &OnceLock<Authenticated>,
) -> Option<Bytes> {
    let (version, id, mut out) = (request.api_version, request.correlation_id, Outgoing::default());
    match request.api_key {
        SaslHandshakeRequest::KEY => {
            let request = api::decode::<SaslHandshakeRequest>(version, request.body).ok()?;
            let answer = sasl_handshake::answer(Some(login), &request, version, authentication.monotonic_ms());
            <SaslHandshakeRequest as Handler>::encode(answer, id, version, &mut out).ok()?;
        }
        SaslAuthenticateRequest::KEY => {
            let request = api::decode::<SaslAuthenticateRequest>(version, request.body).ok()?;
            let answer = sasl_authenticate::answer(login, &request, version, authentication, who);
            <SaslAuthenticateRequest as Handler>::encode(answer, id, version, &mut out).ok()?;
        }
        _ => return None,
    }
    Some(out.into_bytes())
}
