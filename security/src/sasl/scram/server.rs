//! The server's side of SCRAM. It computes a few hashes: the expensive one is in the credential that it keeps.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};

use super::{Credential, Hash, attribute, decode, unescape, xor};
use crate::sasl::{Refusal, is_same};

/// The longest first message. It is held in several copies, with its nonce, before the client has proven anything.
const MOST_BYTES: usize = 1024;

/// What a client's first message says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The user, or the id of a delegation token.
    pub name: String,
    /// It is the id of a delegation token.
    pub is_token: bool,
    /// What precedes the message proper, and comes again in the last one.
    header: String,
    /// The message proper.
    bare: String,
    nonce: String,
}

/// A login whose challenge was sent.
pub struct Challenged {
    hash: Hash,
    credential: Credential,
    header: String,
    nonce: String,
    /// The length of the client's part, with which `nonce` begins.
    client_nonce_bytes: usize,
    /// Both first messages.
    said: String,
}

impl Hello {
    /// Reads a client's first message.
    pub fn parse(message: &[u8]) -> Result<Hello, Refusal> {
        let malformed = |why: &str| Refusal::silent(format!("the first SCRAM message {why}"));
        if message.len() > MOST_BYTES {
            return Err(malformed("is too long"));
        }
        let text = std::str::from_utf8(message).map_err(|_| malformed("is not UTF-8"))?;
        let mut parts = text.splitn(3, ',');
        let (Some(binding), Some(authorization), Some(bare)) = (parts.next(), parts.next(), parts.next()) else {
            return Err(malformed("ends within its header"));
        };
        if !matches!(binding, "n" | "y") {
            return Err(malformed("requests channel binding, which is not supported"));
        }
        let mut attributes = bare.split(',');
        // A mandatory extension (m=) would stand in front of the name, and none is known.
        let name = attributes.next().and_then(|part| unescape(attribute(part, 'n')?)).filter(|name| !name.is_empty());
        let name = name.ok_or_else(|| malformed("has no username"))?;
        let nonce = attributes.next().and_then(|part| attribute(part, 'r'));
        let is_printable = |nonce: &&str| !nonce.is_empty() && nonce.bytes().all(|byte| byte.is_ascii_graphic());
        let nonce = nonce.filter(is_printable).ok_or_else(|| malformed("has no nonce"))?;
        let is_token = attributes.any(|part| {
            part.split_once('=').is_some_and(|(key, value)| key == "tokenauth" && value.eq_ignore_ascii_case("true"))
        });
        if !authorization.is_empty() {
            let other = attribute(authorization, 'a').and_then(unescape).ok_or_else(|| malformed("is malformed"))?;
            if other != name {
                return Err(Refusal::told(
                    "Authentication failed: Client requested an authorization id that is different from username",
                ));
            }
        }
        let header = format!("{binding},{authorization},");
        Ok(Hello { name, is_token, header, bare: bare.to_owned(), nonce: nonce.to_owned() })
    }

    /// Challenges the client to prove that it knows what the credential was made of. `nonce` is the server's part.
    pub fn challenge(self, hash: Hash, credential: Credential, nonce: &str) -> (Challenged, Vec<u8>) {
        let client_nonce_bytes = self.nonce.len();
        let nonce = self.nonce + nonce;
        let salt = BASE64_STANDARD.encode(&credential.salt);
        let challenge = format!("r={nonce},s={salt},i={}", credential.iterations);
        let said = format!("{},{challenge}", self.bare);
        (Challenged { hash, credential, header: self.header, nonce, client_nonce_bytes, said }, challenge.into_bytes())
    }
}

impl Challenged {
    /// Checks the client's proof; the answer proves that this server knows the credential.
    pub fn finish(self, message: &[u8]) -> Result<Vec<u8>, Refusal> {
        let malformed = |why: &str| Refusal::silent(format!("the final SCRAM message {why}"));
        let text = std::str::from_utf8(message).map_err(|_| malformed("is not UTF-8"))?;
        let (without_proof, proof) = text.rsplit_once(",p=").ok_or_else(|| malformed("has no proof"))?;
        let mut attributes = without_proof.split(',');
        let header = attributes.next().and_then(|part| decode(attribute(part, 'c')?));
        if header.as_deref() != Some(self.header.as_bytes()) {
            return Err(malformed("has a different header than the first message"));
        }
        let nonce = attributes.next().and_then(|part| attribute(part, 'r')).unwrap_or_default();
        if nonce.strip_prefix(&self.nonce[..self.client_nonce_bytes]) == Some(self.nonce.as_str()) {
            // Kafka accepted this until the fix of CVE-2024-56128.
            return Err(Refusal::told(
                "Authentication failed: the final SCRAM message repeats the client nonce, as librdkafka before 2.6.1 \
                 does. Upgrade librdkafka, or the client library that contains it",
            ));
        }
        if nonce != self.nonce {
            return Err(malformed("has a nonce that does not match"));
        }
        let proof = decode(proof).filter(|proof| proof.len() == self.hash.size());
        let proof = proof.ok_or_else(|| malformed("has a proof of the wrong length"))?;
        let said = format!("{},{without_proof}", self.said);
        let signature = self.hash.hmac(&self.credential.stored_key, said.as_bytes());
        let client_key = xor(&proof, &signature);
        if !is_same(&self.hash.digest(&client_key), &self.credential.stored_key) {
            return Err(Refusal::silent("unknown user or wrong password"));
        }
        let proof = BASE64_STANDARD.encode(self.hash.hmac(&self.credential.server_key, said.as_bytes()));
        Ok(format!("v={proof}").into_bytes())
    }
}

/// The distinct forms of the users' challenges (salt length, whether the salt is text, iterations), each with an example and
/// its number of users.
#[derive(Clone, Debug, Default)]
pub struct Looks(BTreeMap<(usize, bool, i32), (Credential, usize)>);

impl Looks {
    /// Counts the credential of one user.
    pub fn add(&mut self, salt: &[u8], iterations: i32) {
        let example = || Credential { salt: salt.to_vec(), stored_key: Vec::new(), server_key: Vec::new(), iterations };
        self.0.entry((salt.len(), is_text(salt), iterations)).or_insert_with(|| (example(), 0)).1 += 1;
    }

    /// Reverts [`Looks::add`].
    pub fn remove(&mut self, salt: &[u8], iterations: i32) {
        let form = (salt.len(), is_text(salt), iterations);
        if let Some((example, users)) = self.0.remove(&form).filter(|(_, users)| *users > 1) {
            self.0.insert(form, (example, users - 1));
        }
    }

    /// What a user who does not exist is to look like, for [`made_up`]. A name keeps its look for as long as any user has it
    /// and no new one comes, and nobody without the secret can tell which it is.
    pub fn choose(&self, secret: &[u8], name: &str) -> Option<&Credential> {
        // The salt is made of other messages, which begin with a number.
        let chance = |look: &(usize, bool, i32)| Hash::Sha256.hmac(secret, format!("{look:?},{name}").as_bytes());
        self.0.iter().max_by_key(|(look, _)| chance(look)).map(|(_, (example, _))| example)
    }
}

/// Whether a salt is as Kafka's tools make them.
fn is_text(salt: &[u8]) -> bool {
    salt.iter().all(u8::is_ascii_alphanumeric)
}

/// The credential of a user who does not exist: it looks as `like`, is always the same for the same name, and nobody has its
/// password.
pub fn made_up(hash: Hash, secret: &[u8], name: &str, like: &Credential) -> Credential {
    let mut salt = Vec::with_capacity(like.salt.len() + hash.size());
    for round in 0u32.. {
        if salt.len() >= like.salt.len() {
            break;
        }
        salt.extend(hash.hmac(secret, format!("{round},{name}").as_bytes()));
    }
    salt.truncate(like.salt.len());
    if is_text(&like.salt) {
        // Digits to the base of 36.
        salt.iter_mut().for_each(|byte| *byte = b"0123456789abcdefghijklmnopqrstuvwxyz"[usize::from(*byte) % 36]);
    }
    let key = super::random_bytes(hash.size());
    Credential { salt, stored_key: key.clone(), server_key: key, iterations: like.iterations }
}

#[cfg(test)]
mod tests;
