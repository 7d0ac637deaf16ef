//! The sessions of signed-in browsers: a bounded table, in memory only.

use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use crate::access::is_same_secret;

const MAX_SESSIONS: usize = 100;
const MAX_IDLE: Duration = Duration::from_secs(60 * 60);
const MAX_AGE: Duration = Duration::from_secs(12 * 60 * 60);

struct Session<T> {
    id: String,
    opened: Instant,
    used: Instant,
    value: T,
}

/// Sessions by their secret id, the least recently used one first.
pub(crate) struct Sessions<T>(Vec<Session<T>>);

impl<T: Clone> Sessions<T> {
    pub(crate) fn new() -> Sessions<T> {
        Sessions(Vec::new())
    }

    /// Opens a session and returns its id. A full table evicts the least recently used session.
    pub(crate) fn open(&mut self, value: T, now: Instant) -> String {
        if self.0.len() >= MAX_SESSIONS {
            self.0.remove(0);
        }
        // The generator of `rand::random` is cryptographically secure.
        let id = URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>());
        self.0.push(Session { id: id.clone(), opened: now, used: now, value });
        id
    }

    /// The value of a session that has not expired. This counts as a use.
    pub(crate) fn get(&mut self, id: &str, now: Instant) -> Option<T> {
        self.expire(now);
        let index = self.0.iter().position(|session| is_same_secret(&session.id, id))?;
        let session = Session { used: now, ..self.0.remove(index) };
        let value = session.value.clone();
        self.0.push(session);
        Some(value)
    }

    pub(crate) fn close(&mut self, id: &str) {
        self.0.retain(|session| !is_same_secret(&session.id, id));
    }

    pub(crate) fn expire(&mut self, now: Instant) {
        self.0.retain(|session| now - session.used < MAX_IDLE && now - session.opened < MAX_AGE);
    }
}

#[cfg(test)]
mod tests;
