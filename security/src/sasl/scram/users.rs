//! Users that a cluster has from its beginning: `SCRAM-SHA-256=[name=admin,password=...]`, as Kafka's storage tool takes them.

use std::collections::BTreeMap;

use super::{Credential, MAX_ITERATIONS, MIN_ITERATIONS, decode, random_bytes};
use crate::sasl::Mechanism;
use crate::sasl::client::Credentials;

/// A user with a credential.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScramUser {
    pub name: String,
    pub mechanism: Mechanism,
    pub credential: Credential,
}

impl ScramUser {
    /// The user that these credentials authenticate; none if their mechanism is not SCRAM.
    pub fn of(credentials: &Credentials) -> Option<ScramUser> {
        let Credentials::Password { mechanism, name, password, .. } = credentials else { return None };
        let hash = mechanism.hash()?;
        let salt = random_bytes(hash.size());
        let credential = Credential::of_password(hash, password.reveal().as_bytes(), salt, MIN_ITERATIONS);
        Some(ScramUser { name: name.clone(), mechanism: *mechanism, credential })
    }
}

/// Reads one such text: the user, and what a client needs to authenticate as that user, unless the text has only a salted
/// password. The errors repeat no password.
pub fn parse(text: &str) -> Result<(ScramUser, Option<Credentials>), String> {
    let example = "write SCRAM-SHA-256=[name=USER,password=PASSWORD]";
    let (mechanism, rest) = text.trim().split_once('=').ok_or_else(|| format!("it has no equals sign: {example}"))?;
    let known = Mechanism::from_name(mechanism).and_then(|known| Some((known, known.hash()?)));
    let (mechanism, hash) =
        known.ok_or_else(|| format!("it does not start with SCRAM-SHA-256 or SCRAM-SHA-512: {example}"))?;
    let inner = rest.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let inner = inner.ok_or_else(|| format!("the text after {mechanism}= is not in brackets: {example}"))?;
    let mut parts = BTreeMap::new();
    for part in inner.split(',') {
        let (key, value) = part.split_once('=').ok_or_else(|| format!("a part has no equals sign: {example}"))?;
        let quoted = value.strip_prefix('"').and_then(|value| value.strip_suffix('"'));
        if parts.insert(key.trim(), quoted.unwrap_or(value)).is_some() {
            return Err("it has a part twice: for several users, repeat --add-scram".to_owned());
        }
    }
    let name =
        parts.remove("name").filter(|name| !name.is_empty()).ok_or_else(|| format!("it has no name: {example}"))?;
    if is_name_too_long(name) {
        return Err(format!("its name is too long to authenticate with SCRAM: it can have {MAX_NAME_BYTES} bytes"));
    }
    let base64 = |value: &str, what: &str| decode(value).ok_or_else(|| format!("its {what} is not base64"));
    let given_salt = parts.remove("salt").map(|salt| base64(salt, "salt")).transpose()?;
    let iterations = match parts.remove("iterations") {
        None => MIN_ITERATIONS,
        Some(text) => match text.parse() {
            Ok(count @ MIN_ITERATIONS..=MAX_ITERATIONS) => count,
            _ => return Err(format!("its iterations must be from {MIN_ITERATIONS} to {MAX_ITERATIONS}")),
        },
    };
    let password = parts.remove("password");
    let credential = match (password, parts.remove("saltedpassword"), given_salt) {
        (Some(password), None, salt) if !password.is_empty() => {
            let salt = salt.unwrap_or_else(|| random_bytes(hash.size()));
            Credential::of_password(hash, password.as_bytes(), salt, iterations)
        }
        (None, Some(salted), Some(salt)) => {
            Credential::of_salted(hash, &base64(salted, "saltedpassword")?, salt, iterations)
        }
        (None, Some(_), None) => return Err("saltedpassword requires salt".to_owned()),
        _ => return Err(format!("it needs either a password or a saltedpassword: {example}")),
    };
    if !parts.is_empty() {
        // The unknown name may be the rest of a password that contains a comma.
        return Err("it has a part other than name, password, salt, iterations and saltedpassword; a password cannot \
                    contain a comma"
            .to_owned());
    }
    let name = name.to_owned();
    let credentials = password.map(|password| Credentials::Password {
        mechanism,
        name: name.clone(),
        password: password.into(),
        is_token: false,
    });
    Ok((ScramUser { name, mechanism, credential }, credentials))
}

/// The longest user name as SCRAM writes it. A client's first message can have 1,024 bytes, and its header and nonce need
/// the rest.
pub const MAX_NAME_BYTES: usize = 960;

/// Whether a user of this name could not authenticate. SCRAM writes three bytes for each `,` and `=`.
pub fn is_name_too_long(name: &str) -> bool {
    name.len() + 2 * name.matches([',', '=']).count() > MAX_NAME_BYTES
}

#[cfg(test)]
mod tests;
