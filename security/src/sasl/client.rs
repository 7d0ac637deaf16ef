//! The client's side of a login, whatever the mechanism.

use std::collections::BTreeMap;

use super::scram::client::{self, Greeted, Proven};
use super::{Mechanism, Secret, oauth, plain, scram};

/// What a client logs in with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Credentials {
    /// A name and its password; `is_token` where they are a delegation token's id and its HMAC.
    Password { mechanism: Mechanism, name: String, password: Secret, is_token: bool },
    /// A token that somebody else has signed.
    Bearer(Secret),
    /// A token, and the SASL extensions that are sent with it (KIP-342).
    BearerWithExtensions(Secret, BTreeMap<String, Secret>),
}

/// A login that has begun.
pub struct Login(State);

enum State {
    Greeted(Greeted),
    Proven(Proven),
    /// The server has the only message.
    Told,
    Done,
}

/// What follows the server's answer.
#[derive(Debug, PartialEq, Eq)]
pub enum Next {
    /// To be sent.
    Send(Vec<u8>),
    /// The client is logged in.
    Done,
}

impl Next {
    /// What is to be sent, if anything.
    pub fn message(self) -> Option<Vec<u8>> {
        match self {
            Next::Send(message) => Some(message),
            Next::Done => None,
        }
    }
}

impl Credentials {
    /// The mechanism to ask for.
    pub fn mechanism(&self) -> Mechanism {
        match self {
            Credentials::Password { mechanism, .. } => *mechanism,
            Credentials::Bearer(_) | Credentials::BearerWithExtensions(..) => Mechanism::OAuthBearer,
        }
    }

    /// Begins a login with its first message.
    pub fn begin(&self) -> (Login, Vec<u8>) {
        match self {
            Credentials::Password { mechanism, name, password, is_token } => match mechanism.hash() {
                Some(hash) => {
                    let (greeted, first) = client::greet(hash, name, password, *is_token, &scram::fresh_nonce());
                    (Login(State::Greeted(greeted)), first)
                }
                None => (Login(State::Told), plain::message(name, password)),
            },
            Credentials::Bearer(token) => (Login(State::Told), oauth::message(token, &BTreeMap::new())),
            Credentials::BearerWithExtensions(token, extensions) => {
                (Login(State::Told), oauth::message(token, extensions))
            }
        }
    }
}

impl Login {
    /// Takes the server's answer.
    pub fn take(&mut self, answer: &[u8]) -> Result<Next, String> {
        match std::mem::replace(&mut self.0, State::Done) {
            State::Greeted(greeted) => {
                let (proven, proof) = greeted.prove(answer)?;
                self.0 = State::Proven(proven);
                Ok(Next::Send(proof))
            }
            State::Proven(proven) => proven.check(answer).map(|()| Next::Done),
            State::Told if answer.is_empty() => Ok(Next::Done),
            State::Told => Err(format!("the server rejected the token: {}", String::from_utf8_lossy(answer))),
            State::Done => Err("the server sent an unexpected challenge".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests;
