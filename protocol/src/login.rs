//! A client's login at a broker, step by step: the handshake about the mechanism, then messages until both are content.
//!
//! The caller sends the requests, and knows what the messages mean. Both APIs are spoken in versions without tags.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use thiserror::Error;

use crate::frame::{Next, Splitter};
use crate::guard;
use crate::messages::{Decodable, Request, ResponseError, SaslAuthenticateRequest, SaslHandshakeRequest, StrBytes};

const HANDSHAKE: i16 = 1;
const AUTHENTICATE: i16 = 1;

/// Why a login ended.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum LoginError {
    /// The listener serves other mechanisms.
    #[error("SASL mechanism {asked} is not enabled on the server, which supports {}", .served.join(", "))]
    Mechanism {
        /// The mechanism that was asked for.
        asked: String,
        /// Those that it serves.
        served: Vec<String>,
    },
    /// The listener takes no login at all, or not now.
    #[error("the listener does not accept SASL authentication (error code {0})")]
    Handshake(i16),
    /// The broker does not believe it.
    #[error("the server rejected the authentication: {message}")]
    Refused {
        /// The error's code.
        code: i16,
        /// The broker's explanation.
        message: String,
    },
    /// The bytes are no answer, or not the proof that a mechanism asks of the broker.
    #[error("{0}")]
    Answer(String),
}

/// A request of a login.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ask {
    /// Which API.
    pub key: i16,
    /// Which version of it.
    pub version: i16,
    /// The message after the header.
    pub body: Bytes,
}

/// What follows an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Send this.
    Ask(Ask),
    /// The client is logged in: for so many milliseconds, or for as long as the connection lives.
    Done(Option<u64>),
}

/// A login that is under way.
#[derive(Debug)]
pub struct Login {
    mechanism: String,
    /// The client's first message, until the mechanism is agreed on.
    first: Option<Vec<u8>>,
}

impl Ask {
    fn new<R: Request>(request: &R, version: i16) -> Result<Ask, LoginError> {
        let mut body = BytesMut::new();
        request.encode(&mut body, version).map_err(|error| LoginError::Answer(error.to_string()))?;
        Ok(Ask { key: R::KEY, version, body: body.freeze() })
    }

    /// The request with its length and header.
    #[must_use]
    pub fn frame(&self, correlation_id: i32, client_id: &str) -> Bytes {
        let len = 10 + client_id.len() + self.body.len();
        let mut frame = BytesMut::with_capacity(4 + len);
        frame.put_u32(len as u32);
        frame.put_i16(self.key);
        frame.put_i16(self.version);
        frame.put_i32(correlation_id);
        frame.put_i16(client_id.len() as i16);
        frame.put_slice(client_id.as_bytes());
        frame.put_slice(&self.body);
        frame.freeze()
    }
}

/// Takes the answer to request `correlation_id` off the front of `input`, if all of it is there. Nothing else was asked.
pub fn answer(input: &mut BytesMut, limit: usize, correlation_id: i32) -> Result<Option<Bytes>, LoginError> {
    match Splitter::new(limit).next(input) {
        Ok(Next::NeedMore { .. }) => Ok(None),
        Ok(Next::Frame(mut frame)) => match frame.try_get_i32() {
            Ok(id) if id == correlation_id => Ok(Some(frame)),
            _ => Err(LoginError::Answer("the server sent an unexpected response".to_owned())),
        },
        Err(error) => Err(LoginError::Answer(error.to_string())),
    }
}

impl Login {
    /// Begins with what is to be sent first. `message` is the client's first one in this mechanism.
    pub fn begin(mechanism: &str, message: Vec<u8>) -> Result<(Login, Ask), LoginError> {
        let handshake = SaslHandshakeRequest::default().with_mechanism(StrBytes::from_string(mechanism.to_owned()));
        let ask = Ask::new(&handshake, HANDSHAKE)?;
        Ok((Login { mechanism: mechanism.to_owned(), first: Some(message) }, ask))
    }

    /// Takes the answer to what was sent last. `exchange` takes the broker's message, and gives the client's next one, if any.
    pub fn take(
        &mut self,
        answer: Bytes,
        exchange: impl FnOnce(&[u8]) -> Result<Option<Vec<u8>>, String>,
    ) -> Result<Step, LoginError> {
        if let Some(first) = self.first.take() {
            self.check_handshake(answer)?;
            return say(first);
        }
        let answer = decode::<SaslAuthenticateRequest>(answer, AUTHENTICATE)?;
        if answer.error_code != 0 {
            let message = answer.error_message.unwrap_or_default().to_string();
            return Err(LoginError::Refused { code: answer.error_code, message });
        }
        match exchange(&answer.auth_bytes).map_err(LoginError::Answer)? {
            Some(next) => say(next),
            None => Ok(Step::Done(u64::try_from(answer.session_lifetime_ms).ok().filter(|ms| *ms > 0))),
        }
    }

    fn check_handshake(&self, answer: Bytes) -> Result<(), LoginError> {
        let agreed = decode::<SaslHandshakeRequest>(answer, HANDSHAKE)?;
        match ResponseError::try_from_code(agreed.error_code) {
            None => Ok(()),
            Some(ResponseError::UnsupportedSaslMechanism) => {
                let served = agreed.mechanisms.iter().map(|name| name.to_string()).collect();
                Err(LoginError::Mechanism { asked: self.mechanism.clone(), served })
            }
            Some(_) => Err(LoginError::Handshake(agreed.error_code)),
        }
    }
}

fn say(message: Vec<u8>) -> Result<Step, LoginError> {
    Ask::new(&SaslAuthenticateRequest::default().with_auth_bytes(message.into()), AUTHENTICATE).map(Step::Ask)
}

fn decode<R: Request>(mut answer: Bytes, version: i16) -> Result<R::Response, LoginError> {
    let garbled = |error: String| LoginError::Answer(error);
    guard::check_response(R::KEY, version, &answer).map_err(|error| garbled(error.to_string()))?;
    R::Response::decode(&mut answer, version).map_err(|error| garbled(error.to_string()))
}

#[cfg(test)]
mod tests;
