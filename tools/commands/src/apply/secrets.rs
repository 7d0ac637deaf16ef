//! Finds a user's password in the `Secret` documents.
//!
//! A Secret's data is read only when its password is needed, so the files may have Secrets for other purposes.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};

use super::documents::text_at;
use super::yaml::{Location, Node};

/// The key of the password in a Secret that Strimzi has generated.
const GENERATED_KEY: &str = "password";

/// Where a SCRAM user's password is.
#[derive(Clone)]
pub(super) struct Reference {
    pub(super) at: Location,
    pub(super) namespace: Option<String>,
    pub(super) secret: String,
    /// `None` for the Secret that Strimzi would generate, which may be missing.
    pub(super) key: Option<String>,
}

/// The Secrets with each name.
#[derive(Clone, Default)]
pub(super) struct Secrets(BTreeMap<String, Vec<Node>>);

impl Secrets {
    pub(super) fn add(&mut self, secret: &Node) -> Result<(), String> {
        secret.only(&["apiVersion", "kind", "metadata", "type", "immutable", "data", "stringData"])?;
        if let Some(name) = text_at(secret, &["metadata", "name"])? {
            self.0.entry(name.to_owned()).or_default().push(secret.clone());
        }
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The names and locations of the Secrets that have the key `password`.
    pub(super) fn with_password(&self) -> impl Iterator<Item = (&str, &Location)> {
        let has_password = |secret: &&Node| {
            ["stringData", "data"].into_iter().any(|field| matches!(secret.find(&[field, GENERATED_KEY]), Ok(Some(_))))
        };
        self.0.iter().filter_map(move |(name, all)| Some((name.as_str(), &all.iter().find(has_password)?.at)))
    }

    pub(super) fn password(&self, reference: &Reference) -> Result<Option<String>, String> {
        let (name, key) = (&reference.secret, reference.key.as_deref().unwrap_or(GENERATED_KEY));
        let missing = |message: String| if reference.key.is_some() { Err(message) } else { Ok(None) };
        let Some(secret) = self.find(reference)? else {
            return missing(reference.at.message(format!("the Secret {name} is missing: pass its file too")));
        };
        let (node, password) = match (secret.find(&["stringData", key])?, secret.find(&["data", key])?) {
            (Some(node), _) => (node, node.text()?.to_owned()),
            (None, Some(node)) => (node, decode(node)?),
            (None, None) => return missing(secret.at.message(format!("the Secret {name} has no key `{key}`"))),
        };
        if password.is_empty() { Err(node.at.message("the value is empty")) } else { Ok(Some(password)) }
    }

    /// The user's namespace decides only between Secrets with the same name.
    fn find(&self, reference: &Reference) -> Result<Option<&Node>, String> {
        let is_local =
            |secret: &Node| text_at(secret, &["metadata", "namespace"]) == Ok(reference.namespace.as_deref());
        let mut secrets = Vec::from_iter(self.0.get(&reference.secret).into_iter().flatten());
        if secrets.iter().any(|secret| is_local(secret)) {
            secrets.retain(|secret| is_local(secret));
        }
        secrets.dedup();
        if let [first, second, ..] = secrets[..] {
            let (name, at) = (&reference.secret, &first.at);
            return Err(second
                .at
                .message(format!("Secret {name} collides with the Secret at {at}: remove or rename one")));
        }
        Ok(secrets.pop())
    }
}

fn decode(node: &Node) -> Result<String, String> {
    let bytes = BASE64_STANDARD.decode(node.text()?.replace('\n', "")).ok();
    let password = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
    password.ok_or_else(|| node.at.message("the value is not a password in Base64; `stringData` takes plain text"))
}
