//! Limits the bytes that an unauthenticated TLS peer can send, and controls when rustls receives them.
//!
//! Rustls reserves up to twice the received size of a record, and buffers the fragments of a handshake message for as
//! long as more arrive. It is therefore given only whole records, and no more bytes than a handshake or authentication
//! needs, so a peer's memory use is bounded by the bytes it has sent.

use jackdaw_broker_core::limits;

/// The size of a TLS record header: content type, version and length.
const HEADER_BYTES: usize = 5;
/// The maximum overhead that encryption adds to the payload of a TLS record.
const SEAL_BYTES: usize = 24;
/// The bytes of padding and TLS control messages that are allowed during SASL authentication.
const MUTE_BYTES: usize = 2048;

/// The peer sent more bytes than a handshake or authentication needs.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the peer exceeded the size limit of the TLS handshake ({} KiB) or of authentication: shorten its certificate \
     chain, or raise sasl.server.max.receive.size",
    limits::TLS_HANDSHAKE_BYTES / 1024
)]
pub(crate) struct LimitExceeded;

/// What the socket must do next with the bytes received.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// Pass this many bytes to rustls.
    Take(usize),
    /// Read more: the record needs this many bytes in total.
    Read(usize),
    /// The next record exceeds the limit, but may be the first after the handshake or authentication. Yield once: if the limit
    /// still applies at the next call, that call fails.
    Pause,
}

/// The byte limits of an unauthenticated TLS peer.
pub(crate) struct PreAuthLimit {
    /// The bytes that the peer may still send, including record headers.
    left: usize,
    /// The bytes of the current record that rustls has yet to read; 0 while that record is incomplete.
    ready: usize,
    /// The bytes that rustls has read without yielding plaintext for them.
    mute: usize,
    has_paused: bool,
}

impl PreAuthLimit {
    /// The limits for a peer that has not completed the TLS handshake.
    pub(crate) fn new() -> PreAuthLimit {
        PreAuthLimit { left: limits::TLS_HANDSHAKE_BYTES, ready: 0, mute: 0, has_paused: false }
    }

    /// The limits for a peer that has completed the handshake, and must authenticate with requests of at most `longest` bytes.
    /// Rustls already holds `waiting` bytes of its plaintext.
    pub(crate) fn at_login(longest: usize, waiting: usize) -> PreAuthLimit {
        // Allow for the overhead of each TLS record, which adds up if the records are small.
        let left = longest.saturating_add(longest / 32).saturating_add(limits::LOGIN_REST_BYTES);
        PreAuthLimit { left: left.saturating_sub(waiting), ..PreAuthLimit::new() }
    }

    /// Decides the next step for the bytes in `ahead`, which were received but not yet passed to rustls.
    pub(crate) fn next(&mut self, ahead: &[u8]) -> Result<Next, LimitExceeded> {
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
            return if has_paused { Err(LimitExceeded) } else { Ok(Next::Pause) };
        }
        if ahead.len() < record {
            return Ok(Next::Read(record));
        }
        (self.left, self.ready) = (self.left - record, record);
        self.mute += sealed.saturating_sub(SEAL_BYTES);
        Ok(Next::Take(record))
    }

    /// Records that rustls has read `bytes` of the current record.
    pub(crate) fn took(&mut self, bytes: usize) {
        self.ready = self.ready.saturating_sub(bytes);
    }

    /// Records that rustls yielded `bytes` of plaintext after the handshake; `is_all` is true if it had no more. Fails if the
    /// peer has begun a long TLS control message without completing it.
    pub(crate) fn said(&mut self, bytes: usize, is_all: bool) -> Result<(), LimitExceeded> {
        self.mute = self.mute.saturating_sub(bytes);
        if is_all && self.mute > MUTE_BYTES { Err(LimitExceeded) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests;
