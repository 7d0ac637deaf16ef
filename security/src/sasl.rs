//! SASL: how somebody proves who he is. Bytes come in; bytes and a verdict go out.
//!
//! [`plain`], [`scram`] and [`oauth`] have the two sides of each mechanism. [`client`] drives the client's side of any of
//! them. [`jaas`] reads the lines in which Kafka's configurations name users. [`client_credentials`] describes the request for
//! an OAuth token.

pub mod allowed_urls;
pub mod client;
pub mod client_credentials;
pub mod jaas;
pub mod jwt;
pub mod kerberos;
pub mod oauth;
pub mod plain;
pub mod scram;
pub mod token;
pub mod unsigned_token;

use std::fmt;

/// A way to log in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Mechanism {
    Plain,
    ScramSha256,
    ScramSha512,
    OAuthBearer,
    Gssapi,
}

impl Mechanism {
    /// All that are supported.
    pub const ALL: &[Mechanism] =
        &[Mechanism::Plain, Mechanism::ScramSha256, Mechanism::ScramSha512, Mechanism::OAuthBearer, Mechanism::Gssapi];

    /// Its registered name, which clients send.
    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Plain => "PLAIN",
            Mechanism::ScramSha256 => "SCRAM-SHA-256",
            Mechanism::ScramSha512 => "SCRAM-SHA-512",
            Mechanism::OAuthBearer => "OAUTHBEARER",
            Mechanism::Gssapi => "GSSAPI",
        }
    }

    /// The one of that name, written exactly so.
    pub fn from_name(name: &str) -> Option<Mechanism> {
        Mechanism::ALL.iter().copied().find(|mechanism| mechanism.name() == name)
    }

    /// The end of the name of Kafka's login module for it.
    pub const fn login_module(self) -> &'static str {
        match self {
            Mechanism::Plain => "PlainLoginModule",
            Mechanism::ScramSha256 | Mechanism::ScramSha512 => "ScramLoginModule",
            Mechanism::OAuthBearer => "OAuthBearerLoginModule",
            Mechanism::Gssapi => "Krb5LoginModule",
        }
    }

    /// The hash of a SCRAM mechanism.
    pub fn hash(self) -> Option<scram::Hash> {
        match self {
            Mechanism::ScramSha256 => Some(scram::Hash::Sha256),
            Mechanism::ScramSha512 => Some(scram::Hash::Sha512),
            Mechanism::Plain | Mechanism::OAuthBearer | Mechanism::Gssapi => None,
        }
    }
}

impl fmt::Display for Mechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A text that no log and no message shows.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// The text itself.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Secret {
        Secret(text)
    }
}

impl From<&str> for Secret {
    fn from(text: &str) -> Secret {
        Secret(text.to_owned())
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(hidden)")
    }
}

/// Why a login fails.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
pub struct Refusal {
    /// What the client is told; none for the words that all failures of the mechanism share.
    pub told: Option<String>,
    /// What the log says. It holds no secret.
    pub why: String,
}

impl Refusal {
    /// One whose reason is for the log alone.
    pub fn silent(why: impl Into<String>) -> Refusal {
        Refusal { told: None, why: why.into() }
    }

    /// One whose reason the client may know.
    pub fn told(why: impl Into<String>) -> Refusal {
        let why = why.into();
        Refusal { told: Some(why.clone()), why }
    }
}

/// Whether two secrets are equal, in a time that does not tell where they differ.
pub(crate) fn is_same(one: &[u8], other: &[u8]) -> bool {
    let random = ring::rand::SystemRandom::new();
    let Ok(key) = ring::hmac::Key::generate(ring::hmac::HMAC_SHA256, &random) else { return false };
    ring::hmac::verify(&key, one, ring::hmac::sign(&key, other).as_ref()).is_ok()
}

#[cfg(test)]
mod tests;
