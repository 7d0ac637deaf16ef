//! What a listener answers before there is a broker behind it: one kind of request, one for each connection, after a login where
//! the listener asks for one.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::access::Access;
use jackdaw_protocol::frame::{self, Frame, Next, Splitter};
use jackdaw_protocol::messages::{self, Request, SaslAuthenticateRequest, SaslHandshakeRequest};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::Outgoing;
use super::listener::Bound;
use super::stream::Stream;
use super::tls::Tls;
use crate::api::{self, Authenticated, Handler, sasl_authenticate, sasl_handshake};
use crate::authentication::{Authentication, Login};

/// How long one connection may take.
const PATIENCE: Duration = Duration::from_secs(5);

/// What is answered.
pub struct Early {
    /// Key and version of the only API.
    pub api: (i16, i16),
    /// The answer.
    pub answer: Bytes,
    /// Who may ask.
    pub authentication: Arc<Authentication>,
    /// The longest request of a login.
    pub longest_login: usize,
    /// How the listeners are secured.
    pub tls: Arc<Tls>,
}

/// Answers until the task is dropped; a client that asks anything else is disconnected.
pub async fn serve_early(bound: &Bound, early: Arc<Early>) {
    loop {
        let Ok(stream) = bound.accept().await else {
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };
        let (early, login, listener) = (early.clone(), early.authentication.login(&bound.name), bound.name.clone());
        tokio::spawn(async move {
            let answered = async {
                if let Some(stream) = early.tls.admit_early(stream, &listener).await {
                    answer_one(stream, login, &early).await;
                }
            };
            // Whoever asked asks again.
            let _ = tokio::time::timeout(PATIENCE, answered).await;
        });
    }
}

async fn answer_one(mut stream: Stream, login: Option<Login>, early: &Early) {
    let (mut input, who) = (BytesMut::new(), OnceLock::new());
    let splitter = Splitter::new(early.longest_login.max(limits::LOGIN_BYTES));
    while let Some(request) = next_request(&mut stream, &mut input, splitter).await {
        if let Some(login) = login.as_ref().filter(|login| !login.has_been_open()) {
            let Some(answer) = take_login(login, request, &early.authentication, &who) else { return };
            // Who asked may be gone.
            if send(&mut stream, &answer).await.is_err() || login.barred().is_some() {
                return;
            }
            if login.has_been_open() {
                stream.read_ahead();
            }
            continue;
        }
        if (request.api_key, request.api_version) == early.api {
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

/// The answer to a step of a login. The metadata are not known yet: users by SCRAM are those of the first start.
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
            let answer = sasl_authenticate::answer(login, &request, version, (authentication, &Access::default(), who));
            <SaslAuthenticateRequest as Handler>::encode(answer, id, version, &mut out).ok()?;
        }
        _ => return None,
    }
    Some(out.into_bytes())
}
