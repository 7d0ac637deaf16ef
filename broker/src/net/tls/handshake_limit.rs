//! Limits the bytes that an unauthenticated TLS peer can send, and controls when rustls receives them.
//!
//! Rustls reserves up to twice the received size of a record, and buffers the fragments of a handshake message for as
//! long as more arrive. It is therefore given only whole records, and no more bytes than a handshake or authentication
//! needs, so a peer's memory use is bounded by the bytes it has sent.

use jackdaw_broker_core::limits;

/// Kind, version and length of a record.
const HEADER_BYTES: usize = 5;
/// What encryption adds to a record behind its header, at the most.
const SEAL_BYTES: usize = 24;
/// Padding, and messages of TLS itself, that may come during a login.
const MUTE_BYTES: usize = 2048;

/// It sends more than it needs to say who it is.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the peer exceeded the size limit of the TLS handshake ({} KiB) or of authentication: shorten its certificate \
     chain, or raise sasl.server.max.receive.size",
    limits::TLS_HANDSHAKE_BYTES / 1024
)]
pub(crate) struct TooMuch;

/// What is to be done with the bytes that have come.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// Rustls takes so many of them.
    Take(usize),
    /// The record needs so many in all.
    Read(usize),
    /// The next record may be the first behind the handshake or the login. Who asks again says that it is not.
    Pause,
}

/// What such a peer may still do.
pub(crate) struct Stranger {
    /// Send so many bytes, headers included.
    left: usize,
    /// Of the record in front, rustls has yet to take so many; 0 if that record is not whole.
    ready: usize,
    /// Bytes that rustls has taken, and of which nothing has come out.
    mute: usize,
    has_paused: bool,
}

impl Stranger {
    /// One that has to shake hands.
    pub(crate) fn new() -> Stranger {
        Stranger { left: limits::TLS_HANDSHAKE_BYTES, ready: 0, mute: 0, has_paused: false }
    }

    /// One that has shaken hands, and has to log in by requests of no more than `longest` bytes. Of its records, rustls has `waiting`
    /// bytes already.
    pub(crate) fn at_login(longest: usize, waiting: usize) -> Stranger {
        // Small records have more headers.
        let left = longest.saturating_add(longest / 32).saturating_add(limits::LOGIN_REST_BYTES);
        Stranger { left: left.saturating_sub(waiting), ..Stranger::new() }
    }

    /// Looks at what has come and was not taken.
    pub(crate) fn next(&mut self, ahead: &[u8]) -> Result<Next, TooMuch> {
        if self.ready > 0 {
            return Ok(Next::Take(self.ready));
        }
        let Some(&[_, _, _, high, low]) = ahead.first_chunk::<HEADER_BYTES>() else {
            return Ok(Next::Read(HEADER_BYTES));
        };
        let sealed = usize::from(u16::from_be_bytes([high, low]));
        let record = HEADER_BYTES + sealed;
        if record > self.left {
            let has_paused = std::mem::replace(&mut self.has_paused, true);
            return if has_paused { Err(TooMuch) } else { Ok(Next::Pause) };
        }
        if ahead.len() < record {
            return Ok(Next::Read(record));
        }
        (self.left, self.ready) = (self.left - record, record);
        self.mute += sealed.saturating_sub(SEAL_BYTES);
        Ok(Next::Take(record))
    }

    /// Rustls has taken so many bytes.
    pub(crate) fn took(&mut self, bytes: usize) {
        self.ready = self.ready.saturating_sub(bytes);
    }

    /// After the handshake: so many bytes came out of rustls, and whether that is all that it had. Who begins a long message of
    /// TLS itself, and does not end it, is found out here.
    pub(crate) fn said(&mut self, bytes: usize, is_all: bool) -> Result<(), TooMuch> {
        self.mute = self.mute.saturating_sub(bytes);
        if is_all && self.mute > MUTE_BYTES { Err(TooMuch) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests;
