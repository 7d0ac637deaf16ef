//! PLAIN (RFC 4616): the client sends its name and password as they are.

use std::collections::HashMap;

use ring::hmac;
use ring::rand::{SecureRandom, SystemRandom};

use super::{Refusal, Secret};

/// The users that may log in with a password. Of the passwords, only what proves them is kept.
pub struct Passwords {
    key: hmac::Key,
    proofs: HashMap<String, hmac::Tag>,
    /// Nobody's: so that an unknown user takes the time of a wrong password.
    nobody: hmac::Tag,
}

impl Passwords {
    /// Of users with their passwords.
    pub fn new<'a>(users: impl IntoIterator<Item = (&'a String, &'a Secret)>) -> Passwords {
        let mut secret = [0; 64];
        let random = SystemRandom::new();
        random.fill(&mut secret).expect("the system has random bytes");
        let key = hmac::Key::new(hmac::HMAC_SHA256, &secret);
        random.fill(&mut secret).expect("the system has random bytes");
        let users = users.into_iter();
        let proofs = users.map(|(name, password)| (name.clone(), hmac::sign(&key, password.reveal().as_bytes())));
        Passwords { proofs: proofs.collect(), nobody: hmac::sign(&key, &secret), key }
    }

    /// `proves` compares a password with the proof of the right one; it is asked for unknown users too.
    fn is_right(&self, user: &str, password: &str, proves: impl FnOnce(&[u8], &hmac::Tag) -> bool) -> bool {
        let known = self.proofs.get(user);
        proves(password.as_bytes(), known.unwrap_or(&self.nobody)) && known.is_some()
    }

    /// The user whom a client's only message names and proves.
    pub fn check(&self, message: &[u8]) -> Result<String, Refusal> {
        let text = String::from_utf8_lossy(message);
        let parts: Vec<&str> = text.splitn(4, '\0').collect();
        let [authorization, user, password] = parts[..] else {
            let count = parts.len();
            return Err(Refusal::told(format!("Invalid SASL/PLAIN response: expected 3 tokens, got {count}")));
        };
        if user.is_empty() {
            return Err(Refusal::told("Authentication failed: username not specified"));
        }
        if password.is_empty() {
            return Err(Refusal::told("Authentication failed: password not specified"));
        }
        let proves = |password: &[u8], proof: &hmac::Tag| hmac::verify(&self.key, password, proof.as_ref()).is_ok();
        if !self.is_right(user, password, proves) {
            return Err(Refusal::told("Authentication failed: Invalid username or password"));
        }
        if !authorization.is_empty() && authorization != user {
            return Err(Refusal::told(
                "Authentication failed: Client requested an authorization id that is different from username",
            ));
        }
        Ok(user.to_owned())
    }
}

/// The only message of a client.
pub fn message(user: &str, password: &Secret) -> Vec<u8> {
    format!("\0{user}\0{}", password.reveal()).into_bytes()
}

#[cfg(test)]
mod tests;
