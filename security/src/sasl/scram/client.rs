//! The client's side of SCRAM.

use base64::prelude::{BASE64_STANDARD, Engine as _};

use super::{Hash, MIN_ITERATIONS, attribute, decode, escape, xor};
use crate::sasl::{Secret, is_same};

/// A server that asks for more only wants to keep us busy.
const MOST_ITERATIONS: i32 = 1_000_000;

/// A client's first message was sent.
pub(crate) struct Greeted {
    hash: Hash,
    password: Secret,
    bare: String,
    nonce: String,
}

/// The proof was sent; the server's is still to come.
pub(crate) struct Proven {
    expected: Vec<u8>,
}

/// Begins a login, of a user or by a delegation token.
pub(crate) fn greet(hash: Hash, name: &str, password: &Secret, is_token: bool, nonce: &str) -> (Greeted, Vec<u8>) {
    let extension = if is_token { ",tokenauth=true" } else { "" };
    let bare = format!("n={},r={nonce}{extension}", escape(name));
    let first = format!("n,,{bare}").into_bytes();
    (Greeted { hash, password: password.clone(), bare, nonce: nonce.to_owned() }, first)
}

impl Greeted {
    /// Answers the server's challenge.
    pub(crate) fn prove(self, challenge: &[u8]) -> Result<(Proven, Vec<u8>), String> {
        let text = std::str::from_utf8(challenge).map_err(|_| "the server's challenge is not UTF-8".to_owned())?;
        let mut attributes = text.split(',');
        let nonce = attributes.next().and_then(|part| attribute(part, 'r'));
        let nonce = nonce.filter(|nonce| nonce.len() > self.nonce.len() && nonce.starts_with(&self.nonce));
        let nonce = nonce.ok_or("the nonce in the server's challenge does not match")?;
        let salt = attributes.next().and_then(|part| decode(attribute(part, 's')?));
        let salt = salt.ok_or("the server's challenge has no salt")?;
        let iterations = attributes.next().and_then(|part| attribute(part, 'i')?.parse::<i32>().ok());
        let iterations = iterations.ok_or("the server's challenge has no iteration count")?;
        if !(MIN_ITERATIONS..=MOST_ITERATIONS).contains(&iterations) {
            return Err(format!(
                "the server requests {iterations} iterations; the supported range is {MIN_ITERATIONS} to \
                 {MOST_ITERATIONS}"
            ));
        }
        let salted = self.hash.salted_password(self.password.reveal().as_bytes(), &salt, iterations);
        let without_proof = format!("c=biws,r={nonce}");
        let said = format!("{},{text},{without_proof}", self.bare);
        let client_key = self.hash.hmac(&salted, b"Client Key");
        let signature = self.hash.hmac(&self.hash.digest(&client_key), said.as_bytes());
        let proof = BASE64_STANDARD.encode(xor(&client_key, &signature));
        let expected = self.hash.hmac(&self.hash.hmac(&salted, b"Server Key"), said.as_bytes());
        Ok((Proven { expected }, format!("{without_proof},p={proof}").into_bytes()))
    }
}

impl Proven {
    /// Checks that the server knows the credential too.
    pub(crate) fn check(self, answer: &[u8]) -> Result<(), String> {
        let text = std::str::from_utf8(answer).unwrap_or_default();
        let first = text.split(',').next().unwrap_or_default();
        if let Some(error) = attribute(first, 'e') {
            return Err(format!("the server returned the error {error}"));
        }
        let proof = attribute(first, 'v').and_then(decode);
        match proof.is_some_and(|proof| is_same(&proof, &self.expected)) {
            true => Ok(()),
            false => {
                Err("the server signature is invalid: the server does not have this user's credentials and may be an \
                 impostor"
                    .to_owned())
            }
        }
    }
}

#[cfg(test)]
mod tests;
