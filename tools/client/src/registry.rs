//! A client of any Schema Registry with Confluent's HTTP API.
//!
//! Reading order: `settings` (URLs, TLS and credentials), `http` (one request, with failover), [`Registry`] (the calls),
//! `codec` (keys and values to JSON) and `encoder` (the reverse). `model` has the data, and `error` the failures.

mod codec;
mod encoder;
mod error;
mod http;
mod model;
mod settings;

use std::collections::HashSet;
use std::time::Duration;

use hyper::Method;
use jackdaw_schemas::framing::SchemaId;
pub use jackdaw_schemas::typed::Typed;
use jackdaw_schemas::{MAX_REFERENCES, MAX_RESOLVED_BYTES};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub use codec::{Codec, Decoded, Decoder, Part, Read, context_prefix};
pub use encoder::Encoder;
pub use error::RegistryError;
use http::Transport;
pub use model::{Definition, Reference, Resolved, Selector, Setting, Verdict, Version, Versioned};
pub use settings::{Settings, URL_PROPERTY, URL_VARIABLE};

/// A registry, as one set of credentials sees it.
pub struct Registry(Transport);

impl Registry {
    /// `timeout` limits each request with its retries.
    pub fn new(settings: Settings, timeout: Duration) -> Registry {
        Registry(Transport::new(settings, timeout))
    }

    async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: String,
        body: Option<Value>,
    ) -> Result<T, RegistryError> {
        let response = self.0.send(method, &path, body).await?;
        serde_json::from_slice(&response).map_err(|error| RegistryError::Malformed(error.to_string()))
    }

    /// Checks the URL, the credentials, and the permission to read a subject, which need not exist.
    pub async fn probe(&self, subject: &str) -> Result<(), RegistryError> {
        optional(self.version(subject, Version::Latest, false).await).map(drop)
    }

    /// The subjects with a prefix, in order. The prefix `:.NAME:` selects a context.
    pub async fn subjects(&self, prefix: Option<&str>, deleted: bool) -> Result<Vec<String>, RegistryError> {
        // An empty one would select only the default context.
        let prefix = prefix.filter(|it| !it.is_empty());
        let prefix = prefix.map(|prefix| format!("&subjectPrefix={}", encoded(prefix))).unwrap_or_default();
        let mut all: Vec<String> = self.call(Method::GET, format!("/subjects?deleted={deleted}{prefix}"), None).await?;
        all.sort_unstable();
        Ok(all)
    }

    /// The versions of a subject, in order; with `deleted`, also the soft-deleted ones.
    pub async fn versions(&self, subject: &str, deleted: bool) -> Result<Vec<i32>, RegistryError> {
        let path = format!("/subjects/{}/versions?deleted={deleted}", encoded(subject));
        let mut all: Vec<i32> = self.call(Method::GET, path, None).await?;
        all.sort_unstable();
        Ok(all)
    }

    pub async fn version(&self, subject: &str, version: Version, deleted: bool) -> Result<Versioned, RegistryError> {
        let path = format!("/subjects/{}/versions/{version}?deleted={deleted}", encoded(subject));
        self.call(Method::GET, path, None).await
    }

    /// The selected version, or else the latest.
    pub async fn selected(&self, selector: &Selector) -> Result<Versioned, RegistryError> {
        self.version(&selector.subject, selector.version.unwrap_or(Version::Latest), false).await
    }

    /// `context` is `:.NAME:`, or empty for the default one.
    pub async fn by_id(&self, id: SchemaId, context: &str) -> Result<Definition, RegistryError> {
        let path = match id {
            SchemaId::Number(id) if context.is_empty() => format!("/schemas/ids/{id}"),
            SchemaId::Number(id) => format!("/schemas/ids/{id}?subject={}", encoded(context)),
            SchemaId::Guid(guid) => format!("/schemas/guids/{guid}"),
        };
        self.call(Method::GET, path, None).await
    }

    /// The version of the subject that has this schema.
    pub async fn lookup(
        &self,
        subject: &str,
        schema: &Definition,
        normalize: bool,
    ) -> Result<Option<Versioned>, RegistryError> {
        let path = format!("/subjects/{}?normalize={normalize}", encoded(subject));
        optional(self.call(Method::POST, path, Some(schema.request())).await)
    }

    /// Returns the schema's id.
    pub async fn register(&self, subject: &str, schema: &Definition, normalize: bool) -> Result<i32, RegistryError> {
        #[derive(Deserialize)]
        struct Registered {
            id: i32,
        }
        let path = format!("/subjects/{}/versions?normalize={normalize}", encoded(subject));
        Ok(self.call::<Registered>(Method::POST, path, Some(schema.request())).await?.id)
    }

    /// Compares a schema with the selected version, or else with those that the subject's level names.
    pub async fn check(&self, old: &Selector, new: &Definition, normalize: bool) -> Result<Verdict, RegistryError> {
        let (subject, version) = (encoded(&old.subject), old.version.map(|it| format!("/{it}")).unwrap_or_default());
        let path = format!("/compatibility/subjects/{subject}/versions{version}?normalize={normalize}");
        // A verbose check would report an invalid schema as incompatible, so it only adds the reasons.
        let verdict: Verdict = self.call(Method::POST, path.clone(), Some(new.request())).await?;
        if verdict.is_compatible {
            return Ok(verdict);
        }
        self.call(Method::POST, format!("{path}&verbose=true"), Some(new.request())).await
    }

    /// Deletes a version or a subject. It succeeds if that is deleted already, as after a lost response. The version is a
    /// number, because a retry with `latest` would delete another one.
    pub async fn delete(&self, subject: &str, version: Option<i32>, permanent: bool) -> Result<(), RegistryError> {
        let version = version.map(|it| format!("/versions/{it}")).unwrap_or_default();
        let path = format!("/subjects/{}{version}?permanent={permanent}", encoded(subject));
        optional(self.0.send(Method::DELETE, &path, None).await).map(drop)
    }

    /// The value that applies to a subject, or the global one.
    pub async fn setting(&self, setting: Setting, subject: Option<&str>) -> Result<String, RegistryError> {
        let path = format!("{}?defaultToGlobal=true", setting_path(setting, subject));
        let response: Value = self.call(Method::GET, path, None).await?;
        let field = if setting == Setting::Mode { "mode" } else { "compatibilityLevel" };
        let value = response[field].as_str().map(str::to_owned);
        value.ok_or_else(|| RegistryError::Malformed(format!("it has no {field}")))
    }

    /// `force` allows the mode IMPORT although schemas exist.
    pub async fn set(
        &self,
        setting: Setting,
        subject: Option<&str>,
        value: &str,
        force: bool,
    ) -> Result<(), RegistryError> {
        let path = setting_path(setting, subject) + if force { "?force=true" } else { "" };
        self.0.send(Method::PUT, &path, Some(json!({ setting.name(): value }))).await.map(drop)
    }

    /// Removes a setting, so that its default applies.
    pub async fn reset(&self, setting: Setting, subject: Option<&str>) -> Result<(), RegistryError> {
        optional(self.0.send(Method::DELETE, &setting_path(setting, subject), None).await).map(drop)
    }

    /// Fetches all that a schema references, directly or not. `subject` determines the context of the references.
    pub async fn resolve(&self, subject: &str, root: &Definition) -> Result<Resolved, RegistryError> {
        enum Step {
            Fetch(Reference),
            Add(String, String),
        }
        let fetches = |subject: &str, schema: &Definition| -> Vec<Step> {
            schema.references.iter().rev().map(|it| Step::Fetch(it.in_context_of(subject))).collect()
        };
        let (mut steps, mut names, mut bytes) = (fetches(subject, root), HashSet::new(), 0);
        let mut dependencies = Vec::new();
        while let Some(step) = steps.pop() {
            let Reference { name, subject, version } = match step {
                Step::Fetch(reference) if names.insert(reference.name.clone()) => {
                    // A direct reference overrides an indirect one of the same name.
                    let direct = root.references.iter().find(|it| it.name == reference.name);
                    direct.map_or(reference, |it| it.in_context_of(subject))
                }
                Step::Fetch(_) => continue,
                Step::Add(name, text) => {
                    dependencies.push((name, text));
                    continue;
                }
            };
            // Old records still need a version that is soft-deleted. The version -1 is the latest.
            let schema = self.version(&subject, Version::Number(version), version > 0).await?.definition;
            bytes += schema.schema.len();
            bytes += schema.references.iter().map(|it| 1 + it.name.len() + it.subject.len()).sum::<usize>();
            if names.len() > MAX_REFERENCES || bytes > 2 * MAX_RESOLVED_BYTES {
                return Err(RegistryError::Schema("the schema's references are too many or too large".to_owned()));
            }
            let nested = fetches(&subject, &schema);
            steps.push(Step::Add(name, schema.schema));
            steps.extend(nested);
        }
        Ok(Resolved { format: root.format, text: root.schema.clone(), dependencies })
    }
}

/// `None` if the registry reports that the subject, version or schema does not exist.
pub fn optional<T>(result: Result<T, RegistryError>) -> Result<Option<T>, RegistryError> {
    result.map(Some).or_else(|error| if error.is_not_found() { Ok(None) } else { Err(error) })
}

fn setting_path(setting: Setting, subject: Option<&str>) -> String {
    let root = if setting == Setting::Mode { "/mode" } else { "/config" };
    subject.map_or_else(|| root.to_owned(), |subject| format!("{root}/{}", encoded(subject)))
}

fn encoded(text: &str) -> PercentEncode<'_> {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    utf8_percent_encode(text, RESERVED)
}
