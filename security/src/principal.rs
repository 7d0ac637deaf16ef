//! Who a connection belongs to, by Kafka's names.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The kind of all principals that authentication gives.
pub const USER: &str = "User";

/// A user, written `User:alice`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Principal {
    /// `User`, unless an operator's rule says otherwise.
    pub kind: String,
    /// The name, which may hold any character.
    pub name: String,
}

/// Text that names no principal.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not a valid principal: write KIND:NAME, for example User:alice")]
pub struct NoPrincipal(pub String);

impl Principal {
    /// A user of that name.
    pub fn user(name: impl Into<String>) -> Principal {
        Principal { kind: USER.to_owned(), name: name.into() }
    }

    /// The principal of a client that has not said who it is.
    pub fn anonymous() -> Principal {
        Principal::user("ANONYMOUS")
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.kind, self.name)
    }
}

impl FromStr for Principal {
    type Err = NoPrincipal;

    fn from_str(text: &str) -> Result<Principal, NoPrincipal> {
        match text.split_once(':') {
            Some((kind, name)) if !kind.is_empty() => Ok(Principal { kind: kind.to_owned(), name: name.to_owned() }),
            _ => Err(NoPrincipal(text.to_owned())),
        }
    }
}

impl Serialize for Principal {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Principal {
    /// Takes whatever can be written, also what nobody may type: metadata that cannot be read again would stop every node.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Principal, D::Error> {
        let text = String::deserialize(deserializer)?;
        let Some((kind, name)) = text.split_once(':') else { return Err(serde::de::Error::custom(NoPrincipal(text))) };
        Ok(Principal { kind: kind.to_owned(), name: name.to_owned() })
    }
}

#[cfg(test)]
mod tests;
