//! Users by SCRAM in the metadata: what may be changed, and the records of a change. Pure.

use std::collections::{BTreeMap, HashMap, HashSet};

use jackdaw_broker_core::metadata::access::{Access, AccessChange, ScramCredential};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_security::Principal;
use jackdaw_security::sasl::Mechanism;
use jackdaw_security::sasl::scram::users::{MAX_NAME_BYTES, ScramUser, is_name_too_long};
use jackdaw_security::sasl::scram::{Credential, MAX_ITERATIONS, MIN_ITERATIONS, random_bytes};

use super::tokens;

/// No user has this name. Its credentials are what those of users who do not exist are made from, the same on all brokers.
pub(crate) const NOBODY: &str = "";

/// What AlterUserScramCredentials asks for one user.
#[derive(Clone, Debug)]
pub(crate) enum ScramChange {
    /// The user is to have none any more.
    Delete,
    /// The user is to have this one.
    Upsert { iterations: i32, salt: Vec<u8>, salted_password: Vec<u8> },
    /// The user is to have that of another cluster, unless it has one. `keys` are the stored key and the server key.
    Import { iterations: i32, salt: Vec<u8>, keys: Vec<u8> },
}

/// Why a change is not made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NotAltered {
    #[error("A user credential cannot be altered twice in the same request")]
    Twice,
    #[error("Username must not be empty")]
    NoName,
    #[error("Username is too long to authenticate with SCRAM: it can have {MAX_NAME_BYTES} bytes")]
    NameTooLong,
    #[error("Unknown SCRAM mechanism")]
    UnknownMechanism,
    #[error("Too few iterations")]
    TooFew,
    #[error("Too many iterations")]
    TooMany,
    #[error("The imported keys do not have the size of the mechanism's hash")]
    WrongKeySize,
    #[error("An import does not replace a credential")]
    Exists,
    #[error("Attempt to delete a user credential that does not exist")]
    NotThere,
    #[error(
        "A node of the cluster authenticates with this credential: first restart each such node with another user in its \
         sasl.jaas.config, or unregister it"
    )]
    UsedByNode,
}

/// Kafka's numbers of the mechanisms.
pub(crate) fn mechanism(code: i8) -> Option<Mechanism> {
    match code {
        1 => Some(Mechanism::ScramSha256),
        2 => Some(Mechanism::ScramSha512),
        _ => None,
    }
}

/// What the security crate makes of a stored credential.
pub(crate) fn credential(stored: &ScramCredential) -> Credential {
    let ScramCredential { salt, stored_key, server_key, iterations } = stored.clone();
    Credential { salt, stored_key, server_key, iterations }
}

fn stored(credential: Credential) -> ScramCredential {
    let Credential { salt, stored_key, server_key, iterations } = credential;
    ScramCredential { salt, stored_key, server_key, iterations }
}

fn record(user: &str, mechanism: Mechanism, credential: Option<ScramCredential>) -> Record {
    let (user, mechanism) = (user.to_owned(), mechanism.name().to_owned());
    Record::AccessChanged { change: AccessChange::ScramCredential { user, mechanism, credential } }
}

/// The result of each user's change, the deletions first, and the records of those that are made. Each is for a user and
/// the number of a mechanism. A user that loses its last credential also loses the delegation tokens that it owns.
pub(crate) fn alter(
    access: &Access,
    changes: Vec<(String, i8, ScramChange)>,
    is_node_credential: impl Fn(&str, Mechanism) -> bool,
) -> (Vec<Record>, BTreeMap<String, Result<(), NotAltered>>) {
    let mut times: HashMap<&str, usize> = HashMap::new();
    changes.iter().for_each(|(user, ..)| *times.entry(user).or_default() += 1);
    let twice: HashSet<String> =
        times.iter().filter(|(_, times)| **times > 1).map(|(user, _)| (*user).to_owned()).collect();
    let (mut records, mut results) = (Vec::new(), BTreeMap::new());
    let (mut new, mut removed_users) = (BTreeMap::new(), HashSet::new());
    for (user, code, change) in changes {
        let made = if twice.contains(&user) { Err(NotAltered::Twice) } else { grant(access, &user, code, change) };
        let made = match made {
            Ok((mechanism, None)) if is_node_credential(&user, mechanism) => Err(NotAltered::UsedByNode),
            other => other,
        };
        if let Ok((mechanism, credential)) = &made {
            if let Some(credential) = credential {
                new.entry(*mechanism).or_insert_with(|| credential.clone());
            } else if access.scram.get(&user).is_some_and(|credentials| credentials.len() == 1) {
                removed_users.insert(Principal::user(user.clone()));
            }
            records.push(record(&user, *mechanism, credential.clone()));
        }
        results.insert(user, made.map(drop));
    }
    records.extend(new.into_iter().filter_map(|(mechanism, like)| nobody(access, mechanism, &like)));
    if !removed_users.is_empty() {
        records.extend(tokens::removals(access, |token| removed_users.contains(&token.owner)));
    }
    (records, results)
}

fn grant(
    access: &Access,
    user: &str,
    code: i8,
    change: ScramChange,
) -> Result<(Mechanism, Option<ScramCredential>), NotAltered> {
    if user == NOBODY {
        return Err(NotAltered::NoName);
    }
    let known = mechanism(code).and_then(|mechanism| Some((mechanism, mechanism.hash()?)));
    let (mechanism, hash) = known.ok_or(NotAltered::UnknownMechanism)?;
    let exists = access.scram.get(user).is_some_and(|of_user| of_user.contains_key(mechanism.name()));
    let credential = match change {
        ScramChange::Delete => return if exists { Ok((mechanism, None)) } else { Err(NotAltered::NotThere) },
        ScramChange::Upsert { iterations, salt, salted_password } => {
            Credential::of_salted(hash, &salted_password, salt, iterations)
        }
        ScramChange::Import { .. } if exists => return Err(NotAltered::Exists),
        ScramChange::Import { keys, .. } if keys.len() != 2 * hash.size() => return Err(NotAltered::WrongKeySize),
        ScramChange::Import { iterations, salt, keys } => {
            let (stored_key, server_key) = keys.split_at(hash.size());
            Credential { salt, stored_key: stored_key.to_vec(), server_key: server_key.to_vec(), iterations }
        }
    };
    match credential.iterations {
        _ if is_name_too_long(user) => Err(NotAltered::NameTooLong),
        iterations if iterations < MIN_ITERATIONS => Err(NotAltered::TooFew),
        iterations if iterations > MAX_ITERATIONS => Err(NotAltered::TooMany),
        _ => Ok((mechanism, Some(stored(credential)))),
    }
}

/// With the first user of a mechanism comes what users who do not exist are to look like.
fn nobody(access: &Access, mechanism: Mechanism, like: &ScramCredential) -> Option<Record> {
    if access.scram.get(NOBODY).is_some_and(|nobody| nobody.contains_key(mechanism.name())) {
        return None;
    }
    let secret = ScramCredential { stored_key: random_bytes(64), server_key: Vec::new(), ..like.clone() };
    Some(record(NOBODY, mechanism, Some(secret)))
}

/// The records of users that a cluster is to have from its beginning; none once it ever had a user.
pub(crate) fn first(access: &Access, users: &[ScramUser]) -> Vec<Record> {
    if !access.scram.is_empty() || users.is_empty() {
        return Vec::new();
    }
    let mut new = BTreeMap::new();
    let mut records = Vec::new();
    for user in users {
        let credential = stored(user.credential.clone());
        new.entry(user.mechanism).or_insert_with(|| credential.clone());
        records.push(record(&user.name, user.mechanism, Some(credential)));
    }
    records.extend(new.into_iter().filter_map(|(mechanism, like)| nobody(access, mechanism, &like)));
    records
}

#[cfg(test)]
mod tests;
